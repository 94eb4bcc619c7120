/* Sending a batch of messages. */
#include <string.h>

#include "base/minmax.h"
#include "client/queue/call.h"
#include "proto/schema/in_arena.h"

enum {
    CALL_BYTES_MAX = 2 * 1024 * 1024,
    ID_BYTES_MAX = 128,
    ATTRIBUTE_OVERHEAD = 24, /* tags, lengths and the default type */
};

static enum status decode(struct queue_call *call, struct bytes packed, void *result)
{
    const Weir__QueueSendReply *reply =
        weir__queue_send_reply__unpack(IN_ARENA(result_arena(result)), packed.size, packed.data);
    struct weir_queue_result *all = queue_results_init(result, call->request.send.n_entries);
    if (reply == NULL || all == NULL || reply->n_results != call->request.send.n_entries) {
        return STATUS_CORRUPT;
    }
    /* In other queues only our own retry is a duplicate. */
    bool is_fifo = weir_queue_kind_of(call->target.name) == WEIR_QUEUE_FIFO;
    for (size_t i = 0; i < reply->n_results; i++) {
        const Weir__QueueSendReply__Result *from = reply->results[i];
        all[i] = (struct weir_queue_result){.status = (enum weir_status)from->status,
                                            .duplicate = from->duplicate && is_fifo,
                                            .error = from->error,
                                            .message_id = from->message_id,
                                            .sequence_number = from->sequence_number};
    }
    queue_call_prefer(call, reply->leader);
    return queue_results_finish(result);
}

static const struct queue_method method = {.rpc = RPC_QUEUE_SEND,
                                           .request = &weir__queue_send__descriptor,
                                           .result_size = sizeof(struct weir_queue_results),
                                           .changes = true,
                                           .decode = decode,
                                           .deliver = queue_results_deliver};

struct queue_call *queue_send_new(struct weir_client *client, const char *queue, size_t capacity)
{
    struct queue_call *call = queue_call_new(client, &method, queue);
    if (call == NULL) {
        return NULL;
    }
    call->request.send.token = queue_call_token(call);
    call->request.send.entries = in_arena_take(&call->arena, capacity * sizeof(void *));
    if (call->arena.failed) {
        queue_call_free(call);
        return NULL;
    }
    return call;
}

static size_t length_of(const char *text)
{
    return text == NULL ? 0 : strlen(text);
}

enum status queue_entry_size(const struct weir_queue_entry *entry, size_t *out, struct error *error)
{
    if (entry->attribute_count > WEIR_QUEUE_ATTRIBUTES_MAX) {
        return error_set(error, STATUS_INVALID, "a message has at most %d attributes",
                         WEIR_QUEUE_ATTRIBUTES_MAX);
    }
    if (length_of(entry->group) > ID_BYTES_MAX ||
        length_of(entry->deduplication_id) > ID_BYTES_MAX) {
        return error_set(error, STATUS_INVALID,
                         "a group or deduplication ID has at most %d characters", ID_BYTES_MAX);
    }
    size_t size = min_u64(entry->body_size, CALL_BYTES_MAX);
    for (size_t i = 0; i < entry->attribute_count; i++) {
        const struct weir_queue_attribute *attribute = &entry->attributes[i];
        size += length_of(attribute->name) + length_of(attribute->type) +
                min_u64(attribute->value_size, CALL_BYTES_MAX);
    }
    *out = size + entry->attribute_count * ATTRIBUTE_OVERHEAD;
    return size <= WEIR_QUEUE_MESSAGE_BYTES_MAX
               ? STATUS_OK
               : error_set(error, STATUS_TOO_LARGE,
                           "a message has at most 1 MiB, including its attributes");
}

static ProtobufCBinaryData pack_metadata(struct arena *arena, const struct weir_queue_entry *entry)
{
    Weir__QueueAttribute attributes[WEIR_QUEUE_ATTRIBUTES_MAX], *list[WEIR_QUEUE_ATTRIBUTES_MAX];
    for (size_t i = 0; i < entry->attribute_count; i++) {
        const struct weir_queue_attribute *from = &entry->attributes[i];
        list[i] = &attributes[i];
        weir__queue_attribute__init(list[i]);
        list[i]->name = (char *)(uintptr_t)from->name;
        list[i]->type = (char *)(uintptr_t)(from->type != NULL ? from->type : "String");
        list[i]->value = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)from->value,
                                               .len = from->value_size};
    }
    Weir__QueueMetadata metadata = WEIR__QUEUE_METADATA__INIT;
    metadata.n_attributes = entry->attribute_count;
    metadata.attributes = list;
    uint8_t *packed = arena_take_bytes(arena, weir__queue_metadata__get_packed_size(&metadata));
    return (ProtobufCBinaryData){
        .data = packed, .len = packed == NULL ? 0 : weir__queue_metadata__pack(&metadata, packed)};
}

bool queue_send_add(struct queue_call *call, const struct weir_queue_entry *entry)
{
    Weir__QueueSend__Entry *to = arena_take(&call->arena, sizeof(*to));
    if (to != NULL) {
        weir__queue_send__entry__init(to);
        to->body = queue_call_bytes(call, entry->body, entry->body_size);
        to->group = queue_call_text(call, entry->group);
        to->deduplication_id = queue_call_text(call, entry->deduplication_id);
        to->has_delay = entry->delay_ms > 0 || entry->no_delay;
        to->delay_ms = entry->delay_ms;
        if (entry->attribute_count > 0) {
            to->metadata = pack_metadata(&call->arena, entry);
        }
    }
    if (call->arena.failed) {
        call->arena.failed = false;
        return false;
    }
    call->request.send.entries[call->request.send.n_entries++] = to;
    return true;
}

NODISCARD static enum status add_all(struct queue_call *call,
                                     const struct weir_queue_entry *entries, size_t count)
{
    if (count == 0 || count > WEIR_QUEUE_BATCH_MAX) {
        return error_set(&call->error, STATUS_INVALID, "a call has 1 to %d messages",
                         WEIR_QUEUE_BATCH_MAX);
    }
    for (size_t i = 0, total = 0, size = 0; i < count; i++) {
        enum status status = queue_entry_size(&entries[i], &size, &call->error);
        if (status != STATUS_OK) {
            return status;
        }
        total += size;
        if (total > CALL_BYTES_MAX) {
            return error_set(&call->error, STATUS_TOO_LARGE,
                             "a call has at most 2 MiB of messages");
        }
        if (!queue_send_add(call, &entries[i])) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}

static struct queue_call *build(struct weir_client *client, const char *queue,
                                const struct weir_queue_entry *entries, size_t count)
{
    struct queue_call *call = queue_send_new(client, queue, min_u64(count, WEIR_QUEUE_BATCH_MAX));
    if (call != NULL) {
        call->error.status = add_all(call, entries, count);
    }
    return call;
}

enum weir_status weir_queue_send(struct weir_client *client, const char *queue,
                                 const struct weir_queue_entry *entries, size_t count,
                                 uint32_t timeout_ms, struct weir_queue_results **out,
                                 struct weir_error *error)
{
    return queue_results_wait(build(client, queue, entries, count), timeout_ms, out, error);
}

enum weir_status weir_queue_send_async(struct weir_client *client, const char *queue,
                                       const struct weir_queue_entry *entries, size_t count,
                                       uint32_t timeout_ms, weir_queue_results_fn *done,
                                       void *context)
{
    return queue_call_start(build(client, queue, entries, count), timeout_ms,
                            (queue_callback *)done, context);
}
