/* Receiving messages. A retry names the same attempt, so it gets the messages of a lost reply. */
#include "client/queue/call.h"
#include "client/queue/on_behalf.h"
#include "proto/schema/in_arena.h"

void weir_queue_messages_free(struct weir_queue_messages *messages)
{
    result_free(messages);
}

/* It follows the attributes: programs index arrays of messages, so that struct cannot grow. */
const char *weir_queue_trace_header(const struct weir_queue_message *message)
{
    return message->attributes[message->attribute_count].value;
}

static bool decode_message(struct arena *arena, const Weir__QueueMessage *from,
                           struct weir_queue_message *out)
{
    const Weir__QueueMetadata *metadata =
        weir__queue_metadata__unpack(IN_ARENA(arena), from->metadata.len, from->metadata.data);
    struct weir_queue_attribute *attributes =
        metadata == NULL ? NULL
                         : in_arena_take(arena, (metadata->n_attributes + 1) * sizeof(*attributes));
    if (attributes == NULL) {
        return false;
    }
    for (size_t i = 0; i < metadata->n_attributes; i++) {
        const Weir__QueueAttribute *one = metadata->attributes[i];
        attributes[i] =
            (struct weir_queue_attribute){one->name, one->type, one->value.data, one->value.len};
    }
    attributes[metadata->n_attributes] =
        (struct weir_queue_attribute){.value = metadata->trace_header};
    *out = (struct weir_queue_message){
        .id = from->message_id,
        .handle = from->handle,
        .body = from->body.data != NULL ? from->body.data : (const uint8_t *)"",
        .body_size = from->body.len,
        .group = from->group,
        .deduplication_id = from->deduplication_id,
        .sender = metadata->sender,
        .source_queue = from->origin != NULL ? from->origin->source_name : "",
        .attributes = attributes,
        .attribute_count = metadata->n_attributes,
        .sent_ms = from->sent_ms,
        .first_receive_ms = from->first_receive_ms,
        .sequence_number = from->sequence_number,
        .receive_count = from->receive_count,
        .state = (enum weir_message_state)from->state,
        .state_ms = from->state_ms,
    };
    return true;
}

struct weir_queue_message *queue_decode_messages(struct arena *arena,
                                                 Weir__QueueMessage *const *from, size_t count)
{
    struct weir_queue_message *messages = in_arena_take(arena, count * sizeof(*messages));
    for (size_t i = 0; messages != NULL && i < count; i++) {
        if (!decode_message(arena, from[i], &messages[i])) {
            return NULL;
        }
    }
    return messages;
}

static enum status decode(struct queue_call *call, struct bytes packed, void *result)
{
    struct weir_queue_messages *out = result;
    struct arena *arena = result_arena(result);
    const Weir__QueueReceiveReply *reply =
        weir__queue_receive_reply__unpack(IN_ARENA(arena), packed.size, packed.data);
    if (reply == NULL || reply->n_messages > call->request.receive.max_messages) {
        return STATUS_CORRUPT;
    }
    const char **handles = in_arena_take(arena, reply->n_messages * sizeof(*handles));
    for (size_t i = 0; handles != NULL && i < reply->n_messages; i++) {
        handles[i] = reply->messages[i]->handle;
    }
    out->count = reply->n_messages;
    out->handles = handles;
    out->messages = queue_decode_messages(arena, reply->messages, reply->n_messages);
    queue_call_prefer(call, reply->leader);
    return out->messages != NULL ? STATUS_OK : STATUS_CORRUPT;
}

static void deliver(const struct queue_call *call, void *result, const struct weir_error *error)
{
    ((weir_queue_messages_fn *)call->callback)(result, error, call->context);
}

static const struct queue_method method = {.rpc = RPC_QUEUE_RECEIVE,
                                           .request = &weir__queue_receive__descriptor,
                                           .result_size = sizeof(struct weir_queue_messages),
                                           .decode = decode,
                                           .deliver = deliver};

struct queue_call *queue_receive_new(struct weir_client *client, const char *queue,
                                     const struct weir_queue_receive_options *options)
{
    struct queue_call *call = queue_call_new(client, &method, queue);
    if (call == NULL) {
        return NULL;
    }
    Weir__QueueReceive *request = &call->request.receive;
    request->max_messages = options->max_messages == 0 ? 1 : options->max_messages;
    request->has_visibility = options->visibility_ms > 0;
    request->visibility_ms = options->visibility_ms;
    request->has_wait = options->wait_ms > 0 || options->no_wait;
    request->wait_ms = options->wait_ms;
    request->dead = options->dead;
    request->attempt = queue_call_token(call);
    if (options->wait_ms > WEIR_QUEUE_WAIT_MS_MAX) {
        call->error.status =
            error_set(&call->error, STATUS_INVALID, "a receive waits at most 20 s");
    }
    return call;
}

enum weir_status weir_queue_receive(struct weir_client *client, const char *queue,
                                    const struct weir_queue_receive_options *options,
                                    uint32_t timeout_ms, struct weir_queue_messages **out,
                                    struct weir_error *error)
{
    return queue_call_wait(queue_receive_new(client, queue, options), timeout_ms, out, error);
}

enum weir_status queue_receive_on_behalf(struct weir_client *client, const char *queue,
                                         const struct weir_queue_receive_options *options,
                                         uint32_t timeout_ms, struct weir_queue_messages **out,
                                         struct weir_error *error)
{
    struct queue_call *call = queue_receive_new(client, queue, options);
    if (call != NULL) {
        call->request.receive.is_tentative = true;
    }
    return queue_call_wait(call, timeout_ms, out, error);
}

enum weir_status weir_queue_receive_async(struct weir_client *client, const char *queue,
                                          const struct weir_queue_receive_options *options,
                                          uint32_t timeout_ms, weir_queue_messages_fn *done,
                                          void *context)
{
    return queue_call_start(queue_receive_new(client, queue, options), timeout_ms,
                            (queue_callback *)done, context);
}
