#include "apps/delivery/record/failure.h"

#include <string.h>

#include "base/json.h"
#include "base/json_reader.h"
#include "base/text.h"

static void write_processing(const struct failure *f, struct json *json)
{
    json_base64(json, "rawData", f->record);
    json_string(json, "errorCode", f->code);
    json_string(json, "errorMessage", f->text);
    json_number(json, "attemptsMade", f->attempts);
    json_number(json, "arrivalTimestamp", f->arrival_ms);
    json_number(json, "attemptEndingTimestamp", f->ended_ms);
    if (f->function != NULL) {
        json_string(json, "lambdaARN", f->function);
    }
}

static void write_delivery(const struct failure *f, struct json *json)
{
    bool converts = strcmp(f->type, FAILED_CONVERSION) == 0;
    json_number(json, "attemptsMade", f->attempts);
    json_number(json, "arrivalTimestamp", f->arrival_ms);
    json_string(json, converts ? "lastErrorCode" : "errorCode", f->code);
    json_string(json, converts ? "lastErrorMessage" : "errorMessage", f->text);
    json_number(json, "attemptEndingTimestamp", f->ended_ms);
    if (f->document != NULL && strcmp(f->type, FAILED_FUNCTION) == 0) {
        json_string(json, "eventID", f->document);
        json_text(json, "partitionKey", f->partition_key);
    } else if (f->document != NULL) {
        json_string(json, "esDocumentId", f->document);
    }
    if (f->index != NULL) {
        json_string(json, "esIndexName", f->index);
    }
    json_base64(json, "rawData", f->record);
}

enum status failure_write(const struct failure *failure, struct buf *out)
{
    struct json json = {.out = *out, .compact = true};
    json_object_begin(&json, NULL);
    if (strcmp(failure->type, FAILED_PROCESSING) == 0) {
        write_processing(failure, &json);
    } else {
        write_delivery(failure, &json);
    }
    if (failure->origin.size > 0) {
        json_base64(&json, "recordDetails", failure->origin);
    }
    json_object_end(&json);
    json_line_end(&json);
    *out = json.out;
    return json.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static bool decode(struct json_reader *json, struct bytes *out)
{
    struct bytes text;
    size_t size = 0;
    if (json_peek(json) != '"' || json_read_string(json, &text) != STATUS_OK) {
        return false;
    }
    uint8_t *data = arena_take_bytes(json->arena, base64_decoded_max(text.size) + 1);
    bool good = data != NULL && base64_decode(text, data, &size) == BASE64_OK;
    *out = bytes_of(data, size);
    return good;
}

static bool read_text(struct json_reader *json, const char **out)
{
    struct bytes text;
    if (json_peek(json) != '"') {
        return json_skip(json) == STATUS_OK;
    }
    if (json_read_string(json, &text) != STATUS_OK) {
        return false;
    }
    *out = text.size == 0 ? *out : (const char *)arena_copy(json->arena, text).data;
    return text.size == 0 || *out != NULL;
}

static bool is_named(struct bytes name, const char *text)
{
    return bytes_equal(name, bytes_of_string(text));
}

static bool read_member(struct json_reader *json, struct bytes name, struct failure *out)
{
    struct json_decimal number;
    if (is_named(name, "rawData")) {
        return decode(json, &out->record);
    }
    if (is_named(name, "recordDetails")) {
        return decode(json, &out->origin);
    }
    if (is_named(name, "errorCode") || is_named(name, "lastErrorCode")) {
        return read_text(json, &out->code);
    }
    if (is_named(name, "errorMessage") || is_named(name, "lastErrorMessage")) {
        return read_text(json, &out->text);
    }
    if (is_named(name, "partitionKey") && json_peek(json) == '"') {
        return json_read_string(json, &out->partition_key) == STATUS_OK;
    }
    if (is_named(name, "esDocumentId") || is_named(name, "eventID")) {
        return read_text(json, &out->document);
    }
    if (!is_named(name, "arrivalTimestamp") || json_peek(json) == '"') {
        return json_skip(json) == STATUS_OK;
    }
    bool good = json_read_number(json, &number) == STATUS_OK && !number.negative;
    out->arrival_ms = good ? (uint64_t)json_integer(&number, 0) : 0;
    return good;
}

bool failure_read(struct bytes line, struct arena *arena, struct failure *out)
{
    struct json_reader json = {
        .at = line.data, .end = line.data + line.size, .arena = arena, .depth_max = JSON_DEPTH_MAX};
    *out = (struct failure){.code = "", .text = ""};
    bool more = json_take(&json, '{');
    while (more) {
        struct bytes name;
        if (json_read_name(&json, &name) != STATUS_OK || !read_member(&json, name, out)) {
            return false;
        }
        more = json_take(&json, ',');
    }
    return out->record.data != NULL;
}
