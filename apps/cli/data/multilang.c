#include "apps/cli/data/multilang.h"

#include <string.h>

#include "base/json_reader.h"

/* ---- ours ---- */

void multilang_initialize(struct json *json, const char *stream, const char *shard,
                          const char *sequence, uint32_t sub_sequence)
{
    json_object_begin(json, NULL);
    json_string(json, "action", "initialize");
    json_string(json, "streamName", stream);
    json_string(json, "shardId", shard);
    json_string(json, "sequenceNumber", sequence);
    json_number(json, "subSequenceNumber", sub_sequence);
    json_object_end(json);
    json_line_end(json);
}

void multilang_process_records(struct json *json, const struct weir_read_record *records,
                               size_t count, uint64_t behind_ms)
{
    json_object_begin(json, NULL);
    json_string(json, "action", "processRecords");
    json_array_begin(json, "records");
    for (size_t i = 0; i < count; i++) {
        const struct weir_read_record *record = &records[i];
        char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
        weir_sequence_number(&record->position, sequence);
        json_object_begin(json, NULL);
        json_string(json, "action", "record");
        json_base64(json, "data", bytes_of(record->data, record->data_size));
        json_text(json, "partitionKey", bytes_of(record->key, record->key_size));
        json_string(json, "sequenceNumber", sequence);
        json_number(json, "subSequenceNumber", record->sub_sequence);
        json_number(json, "approximateArrivalTimestamp", record->position.arrival_ms);
        json_object_end(json);
    }
    json_array_end(json);
    json_number(json, "millisBehindLatest", behind_ms);
    json_object_end(json);
    json_line_end(json);
}

void multilang_notice(struct json *json, const char *action)
{
    json_object_begin(json, NULL);
    json_string(json, "action", action);
    json_object_end(json);
    json_line_end(json);
}

void multilang_checkpointed(struct json *json, const struct multilang_message *checkpoint,
                            const char *problem)
{
    json_object_begin(json, NULL);
    json_string(json, "action", "checkpoint");
    if (checkpoint->sequence[0] != '\0') {
        json_string(json, "sequenceNumber", checkpoint->sequence);
    } else {
        json_null(json, "sequenceNumber");
    }
    if (checkpoint->has_sub_sequence) {
        json_number(json, "subSequenceNumber", checkpoint->sub_sequence);
    } else {
        json_null(json, "subSequenceNumber");
    }
    if (problem != NULL) {
        json_string(json, "error", problem);
    } else {
        json_null(json, "error");
    }
    json_object_end(json);
    json_line_end(json);
}

/* ---- theirs ---- */

/* A value as text; {NULL, 0}: null. */
NODISCARD static enum status take_value(struct json_reader *json, struct bytes *out)
{
    *out = (struct bytes){0};
    uint8_t begin = json_peek(json);
    if (begin == '"') {
        return json_read_string(json, out);
    }
    const uint8_t *first = json->at;
    enum status status = json_skip(json);
    if (status == STATUS_OK && begin != 'n') {
        *out = bytes_of(first, (size_t)(json->at - first));
    }
    return status;
}

static void copy(char *out, size_t size, struct bytes text)
{
    size = text.size < size ? text.size : size - 1;
    if (size > 0) {
        memcpy(out, text.data, size);
    }
    out[size] = '\0';
}

static uint64_t number_of(struct bytes text)
{
    uint64_t number = 0;
    for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++) {
        number = number * 10 + (uint64_t)(text.data[i] - '0');
    }
    return number;
}

/* What a processor says, member by member. */
struct said {
    struct multilang_message message;
    char action[32];
    bool has_more; /* members that no message has */
};

static void take_member(struct said *said, struct bytes name, struct bytes value)
{
    struct multilang_message *message = &said->message;
    if (bytes_equal(name, bytes_of_string("action"))) {
        copy(said->action, sizeof(said->action), value);
    } else if (bytes_equal(name, bytes_of_string("responseFor"))) {
        copy(message->response_for, sizeof(message->response_for), value);
    } else if (bytes_equal(name, bytes_of_string("sequenceNumber"))) {
        copy(message->sequence, sizeof(message->sequence), value);
    } else if (bytes_equal(name, bytes_of_string("subSequenceNumber"))) {
        message->has_sub_sequence = value.data != NULL;
        message->sub_sequence = number_of(value);
    } else if (!bytes_equal(name, bytes_of_string("error"))) {
        said->has_more = true;
    }
}

NODISCARD static enum status read_object(struct json_reader *json, struct said *said)
{
    if (!json_take(json, '{')) {
        return STATUS_INVALID;
    }
    enum status status = STATUS_OK;
    if (json_peek(json) != '}') {
        do {
            struct bytes name, value;
            status = json_read_name(json, &name);
            status = status == STATUS_OK ? take_value(json, &value) : status;
            if (status == STATUS_OK) {
                take_member(said, name, value);
            }
        } while (status == STATUS_OK && json_take(json, ','));
    }
    bool is_whole = status == STATUS_OK && json_take(json, '}') && json_peek(json) == 0;
    return status != STATUS_OK ? status : is_whole ? STATUS_OK : STATUS_INVALID;
}

enum status multilang_parse(struct bytes line, struct multilang_message *out, struct error *error)
{
    struct arena arena = {0};
    struct json_reader json = {.at = line.data,
                               .end = line.data + line.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    struct said said = {0};
    enum status status = read_object(&json, &said);
    arena_release(&arena);
    bool is_status = strcmp(said.action, "status") == 0;
    if (status != STATUS_OK || said.has_more ||
        (!is_status && strcmp(said.action, "checkpoint") != 0)) {
        return status == STATUS_NO_MEMORY ? status : STATUS_INVALID;
    }
    if (is_status && said.message.response_for[0] == '\0') {
        return error_set(error, STATUS_UNSUPPORTED, "it sends a status without \"responseFor\"");
    }
    said.message.action = is_status ? MULTILANG_STATUS : MULTILANG_CHECKPOINT;
    *out = said.message;
    return STATUS_OK;
}
