#include "apps/delivery/record/failure.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/reason.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/text.h"

/* In hexadecimal: the item's index (16 digits) and sub_sequence (8), and the text's public size (4). */
#define POSITION_NAME  "weirPosition"
#define POSITION_START ",\"" POSITION_NAME "\":\""

enum { POSITION_DIGITS = 28, TEXT_BYTES = 1024 };

static void write_processing(const struct failure *f, struct json *json)
{
    json_base64(json, "rawData", f->record);
    json_string(json, "errorCode", f->code);
    json_string(json, "errorMessage", f->text);
    json_number(json, "attemptsMade", f->attempts);
    json_number(json, "arrivalTimestamp", f->item.arrival_ms);
    json_number(json, "attemptEndingTimestamp", f->ended_ms);
    if (f->function != NULL) {
        json_string(json, "lambdaARN", f->function);
    }
}

static void write_delivery(const struct failure *f, struct json *json)
{
    bool converts = strcmp(f->type, FAILED_CONVERSION) == 0;
    json_number(json, "attemptsMade", f->attempts);
    json_number(json, "arrivalTimestamp", f->item.arrival_ms);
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

enum status failure_write(const struct failure *given, struct buf *out)
{
    char text[TEXT_BYTES], position[POSITION_DIGITS + 1];
    struct failure revealed = *given, *failure = &revealed;
    (void)snprintf(text, sizeof(text), "%s", given->text);
    (void)snprintf(position, sizeof(position), "%016" PRIx64 "%08" PRIx32 "%04x", given->item.index,
                   given->item.sub_sequence, (uint16_t)reason_public_size(text));
    reason_reveal(text);
    revealed.text = text;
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
    json_string(&json, POSITION_NAME, position);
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

static uint64_t hex_at(const char *text, size_t at, int digits)
{
    char part[POSITION_DIGITS];
    (void)snprintf(part, sizeof(part), "%.*s", digits, text + at);
    return strtoull(part, NULL, 16);
}

static bool read_position(struct json_reader *json, struct failure *out)
{
    const char *text = "";
    if (!read_text(json, &text)) {
        return false;
    }
    out->has_position = strlen(text) == POSITION_DIGITS;
    if (out->has_position) {
        out->item.index = hex_at(text, 0, 16);
        out->item.sub_sequence = (uint32_t)hex_at(text, 16, 8);
        out->public_size = strnlen(out->text, hex_at(text, 24, 4));
    }
    return true;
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
    if (is_named(name, POSITION_NAME)) {
        return read_position(json, out);
    }
    if (is_named(name, "sequenceNumber")) {
        return read_text(json, &out->sequence_number);
    }
    bool is_arrival = is_named(name, "arrivalTimestamp");
    if ((!is_arrival && !is_named(name, "subSequenceNumber")) || json_peek(json) == '"') {
        return json_skip(json) == STATUS_OK;
    }
    bool good = json_read_number(json, &number) == STATUS_OK && !number.negative;
    uint64_t value = good ? (uint64_t)json_integer(&number, 0) : 0;
    if (is_arrival) {
        out->item.arrival_ms = value;
    } else {
        out->item.sub_sequence = (uint32_t)value;
    }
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

struct bytes failure_take_line(struct bytes *lines)
{
    const uint8_t *end = lines->size == 0 ? NULL : memchr(lines->data, '\n', lines->size);
    size_t size = end == NULL ? lines->size : (size_t)(end - lines->data);
    struct bytes line = bytes_of(lines->data, size);
    *lines = bytes_of(lines->data + size + (end != NULL), lines->size - size - (end != NULL));
    return line;
}

enum status failure_publish(struct bytes line, const char *sequence_number, uint32_t sub_sequence,
                            struct buf *out)
{
    const size_t own = strlen(POSITION_START) + POSITION_DIGITS + strlen("\"}");
    char end[TEXT_BYTES] = "\n";
    if (line.size > own &&
        memcmp(line.data + line.size - own, POSITION_START, strlen(POSITION_START)) == 0) {
        line.size -= own;
        (void)snprintf(end, sizeof(end),
                       sequence_number == NULL
                           ? "}\n"
                           : ",\"sequenceNumber\":\"%s\",\"subSequenceNumber\":%" PRIu32 "}\n",
                       sequence_number, sub_sequence);
    }
    enum status status = buf_append(out, line.data, line.size);
    return status == STATUS_OK ? buf_append(out, end, strlen(end)) : status;
}
