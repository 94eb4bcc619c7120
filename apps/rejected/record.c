/* Between the records and messages of libweir, and those of a store. */
#include "apps/rejected/internal.h"
#include "proto/schema/in_arena.h"

static Weir__RejectedRecord *record_new(struct arena *arena)
{
    Weir__RejectedRecord *out = arena_take(arena, sizeof(*out));
    if (out != NULL) {
        weir__rejected_record__init(out);
    }
    return out;
}

static Weir__RejectedDetails *details_of(const struct weir_record_details *details,
                                         struct arena *arena)
{
    Weir__RejectedDetails *out = arena_take(arena, sizeof(*out));
    if (out != NULL) {
        weir__rejected_details__init(out);
        out->key = borrow_data(details->key, details->key_size);
        out->has_key = details->key != NULL;
        out->created_ms = details->created_ms;
        out->offset = details->offset;
        out->partition = details->partition;
        out->header_count = details->header_count;
        out->headers = borrow_data(details->headers, details->headers_size);
        out->is_tombstone = details->is_tombstone;
    }
    return out;
}

void rejected_set_record(Weir__RejectedRecord *out, const struct weir_read_record *record,
                         const struct weir_record_details *details, struct arena *arena)
{
    out->shard = record->position.shard;
    out->generation = record->position.generation;
    out->offset = record->position.offset;
    out->sub_sequence = record->sub_sequence;
    out->is_aggregated = record->aggregated;
    out->shard_created_s = record->position.shard_created_s;
    out->arrival_ms = record->position.arrival_ms;
    out->partition_key = borrow_data(record->key, record->key_size);
    out->data = borrow_data(record->data, record->data_size);
    out->details = details != NULL ? details_of(details, arena) : NULL;
}

Weir__RejectedRecord *rejected_of_record(const struct weir_read_record *record,
                                         const struct weir_record_details *details,
                                         struct arena *arena)
{
    Weir__RejectedRecord *out = record_new(arena);
    if (out != NULL) {
        rejected_set_record(out, record, details, arena);
    }
    return arena->failed ? NULL : out;
}

static void own_data(ProtobufCBinaryData *field, struct arena *arena)
{
    const struct bytes copy = arena_copy(arena, bytes_of(field->data, field->len));
    *field = borrow_data(copy.data, copy.size);
}

void rejected_own_content(Weir__RejectedRecord *record, struct arena *arena)
{
    own_data(&record->partition_key, arena);
    own_data(&record->data, arena);
    if (record->details != NULL) {
        own_data(&record->details->key, arena);
        own_data(&record->details->headers, arena);
    }
}

Weir__RejectedRecord *rejected_copy(const Weir__RejectedRecord *record, struct arena *arena)
{
    uint8_t *packed = arena_take_bytes(arena, weir__rejected_record__get_packed_size(record) + 1);
    return packed == NULL
               ? NULL
               : weir__rejected_record__unpack(IN_ARENA(arena),
                                               weir__rejected_record__pack(record, packed), packed);
}

Weir__RejectedRecord *rejected_of_message(const struct weir_queue_message *message,
                                          struct arena *arena)
{
    size_t count = message->attribute_count;
    Weir__RejectedRecord *out = record_new(arena);
    Weir__RejectedMessage *rest = arena_take(arena, sizeof(*rest));
    Weir__RejectedMessage__Attribute *all = arena_take(arena, (count + 1) * sizeof(*all));
    Weir__RejectedMessage__Attribute **list = arena_take(arena, (count + 1) * sizeof(*list));
    if (arena->failed) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        const struct weir_queue_attribute *from = &message->attributes[i];
        weir__rejected_message__attribute__init(list[i] = &all[i]);
        all[i].name = borrow_text(from->name);
        all[i].type = borrow_text(from->type != NULL ? from->type : "String");
        all[i].value = borrow_data(from->value, from->value_size);
    }
    weir__rejected_message__init(rest);
    rest->id = borrow_text(message->id);
    rest->group = borrow_text(message->group);
    rest->deduplication_id = borrow_text(message->deduplication_id);
    rest->sender = borrow_text(message->sender);
    rest->source_queue = borrow_text(message->source_queue);
    rest->trace_header = borrow_text(weir_queue_trace_header(message));
    rest->attributes = list;
    rest->n_attributes = count;
    rest->first_receive_ms = message->first_receive_ms;
    rest->sequence_number = message->sequence_number;
    rest->receive_count = message->receive_count;
    out->arrival_ms = message->sent_ms;
    out->partition_key = borrow_data(rest->group, strlen(rest->group));
    out->data = borrow_data(message->body, message->body_size);
    out->message = rest;
    return out;
}

/* An empty field is unpacked as NULL, which libweir's records have only for a null key. */
static const uint8_t *data_of(ProtobufCBinaryData field)
{
    return field.len > 0 ? field.data : (const uint8_t *)"";
}

struct weir_read_record rejected_as_record(const Weir__RejectedRecord *record)
{
    return (struct weir_read_record){.key = data_of(record->partition_key),
                                     .key_size = record->partition_key.len,
                                     .data = data_of(record->data),
                                     .data_size = record->data.len,
                                     .position = {.shard_created_s = record->shard_created_s,
                                                  .shard = record->shard,
                                                  .generation = record->generation,
                                                  .offset = record->offset,
                                                  .arrival_ms = record->arrival_ms},
                                     .aggregated = record->is_aggregated,
                                     .sub_sequence = record->sub_sequence};
}

struct weir_record_details rejected_details(const Weir__RejectedRecord *record)
{
    const Weir__RejectedDetails *stored = record->details;
    if (stored == NULL) {
        return (struct weir_record_details){.key = data_of(record->partition_key),
                                            .key_size = record->partition_key.len,
                                            .created_ms = (int64_t)record->arrival_ms,
                                            .offset = (int64_t)record->offset,
                                            .partition = (int32_t)record->shard};
    }
    return (struct weir_record_details){.key = stored->has_key ? data_of(stored->key) : NULL,
                                        .key_size = stored->key.len,
                                        .created_ms = stored->created_ms,
                                        .offset = stored->offset,
                                        .partition = stored->partition,
                                        .header_count = stored->header_count,
                                        .headers = stored->headers.data,
                                        .headers_size = stored->headers.len,
                                        .is_tombstone = stored->is_tombstone};
}
