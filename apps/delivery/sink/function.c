/* Records pass through a function as Firehose asks Lambda: a POST of what it would be invoked with,
 * answered by what it would return. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/delivery/sink/exchange.h"
#include "apps/delivery/sink/records.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/text.h"

enum {
    RECORDS_MAX = 5000,
    BYTES_DEFAULT = 1024 * 1024,
    ANSWER_MS = 5 * 60 * 1000,
    ANSWER_MAX = 64 * 1024 * 1024,
    NAME_BYTES = PARCEL_DOCUMENT_BYTES + 24,
};

/* ---- what it is asked ---- */

/* The number behind the last dot is the record's place in the request. */
static void write_record(const struct parcel *parcel, size_t at, uint32_t *part,
                         const struct item *item, struct bytes record, struct json *json)
{
    char document[PARCEL_DOCUMENT_BYTES], name[NAME_BYTES];
    document_name(parcel, at, part, document);
    (void)snprintf(name, sizeof(name), "%s.%zu", document, at - parcel->first);
    json_object_begin(json, NULL);
    json_string(json, "recordId", name);
    json_number(json, "approximateArrivalTimestamp", item->arrival_ms);
    json_base64(json, "data", record);
    json_object_end(json);
}

static enum status write_body(const struct parcel *parcel, const char *id, size_t count,
                              struct buf *out)
{
    const struct spec *spec = parcel->spec;
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    struct json json = {.compact = true};
    struct bytes record;
    uint32_t part = UINT32_MAX;
    json_object_begin(&json, NULL);
    json_string(&json, "invocationId", id);
    json_string(&json, "deliveryStreamArn", spec->arn[0] != '\0' ? spec->arn : parcel->delivery);
    json_string(&json, "region", "us-east-1");
    json_array_begin(&json, "records");
    for (size_t i = 0; i < count; i++) {
        const struct item *item = group_next(&in, &record);
        write_record(parcel, parcel->first + i, &part, item, record, &json);
    }
    json_array_end(&json);
    json_object_end(&json);
    *out = json.out;
    return json.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- what it says ---- */

/* {"partitionKeys": {"user": "ann", ...}} */
static enum status read_keys(struct json_reader *json, struct record_keys *out)
{
    struct bytes name, value;
    if (!json_take(json, '{') || json_take(json, '}')) {
        return STATUS_OK;
    }
    do {
        enum status status = json_read_name(json, &name);
        if (status == STATUS_OK && bytes_equal(name, bytes_of_string("partitionKeys")) &&
            json_peek(json) == '{') {
            status = read_keys(json, out); /* NOLINT(misc-no-recursion): once */
        } else if (status == STATUS_OK && json_peek(json) == '"' && out->count < SPEC_KEYS_MAX) {
            status = json_read_string(json, &value);
            if (status != STATUS_OK) {
                return status;
            }
            struct bytes text = arena_copy(json->arena, name);
            value = arena_copy(json->arena, value); /* the answer itself is gone before the keys */
            if (text.data == NULL || value.data == NULL) {
                return STATUS_NO_MEMORY;
            }
            out->keys[out->count++] =
                (struct prefix_key){.name = (const char *)text.data, .value = value};
        } else if (status == STATUS_OK) {
            status = json_skip(json);
        }
        if (status != STATUS_OK) {
            return status;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_OK : STATUS_INVALID;
}

static enum status read_data(struct json_reader *json, struct bytes *out)
{
    struct bytes text;
    size_t size = 0;
    enum status status = json_read_string(json, &text);
    uint8_t *data = status == STATUS_OK
                        ? arena_take_bytes(json->arena, base64_decoded_max(text.size) + 1)
                        : NULL;
    if (data == NULL) {
        return status == STATUS_OK ? STATUS_NO_MEMORY : status;
    }
    *out = bytes_of(data, size);
    if (base64_decode(text, data, &size) != BASE64_OK) {
        return STATUS_INVALID;
    }
    *out = bytes_of(data, size);
    return STATUS_OK;
}

static enum verdict_kind kind_of(struct bytes result)
{
    return bytes_equal(result, bytes_of_string("Ok"))        ? VERDICT_OK
           : bytes_equal(result, bytes_of_string("Dropped")) ? VERDICT_DROPPED
                                                             : VERDICT_FAILED;
}

static size_t place_of(struct bytes name)
{
    size_t place = 0, at = name.size;
    while (at > 0 && name.data[at - 1] != '.') {
        at--;
    }
    for (; at < name.size && name.data[at] >= '0' && name.data[at] <= '9' && place < RECORDS_MAX;
         at++) {
        place = place * 10 + (size_t)(name.data[at] - '0');
    }
    return at == name.size ? place : SIZE_MAX;
}

static enum status read_record(struct json_reader *json, struct verdicts *out)
{
    struct verdict one = {.kind = VERDICT_FAILED};
    size_t place = SIZE_MAX;
    if (!json_take(json, '{')) {
        return STATUS_INVALID;
    }
    do {
        struct bytes name, text = {0};
        enum status status = json_read_name(json, &name);
        bool is_text = status == STATUS_OK && json_peek(json) == '"';
        if (is_text && bytes_equal(name, bytes_of_string("data"))) {
            status = read_data(json, &one.data);
        } else if (is_text) {
            status = json_read_string(json, &text);
            place = bytes_equal(name, bytes_of_string("recordId")) ? place_of(text) : place;
            one.kind = bytes_equal(name, bytes_of_string("result")) ? kind_of(text) : one.kind;
        } else if (status == STATUS_OK && bytes_equal(name, bytes_of_string("metadata")) &&
                   json_peek(json) == '{') {
            status = read_keys(json, &one.keys);
        } else if (status == STATUS_OK) {
            status = json_skip(json);
        }
        if (status != STATUS_OK) {
            return status;
        }
    } while (json_take(json, ','));
    if (place < out->count) {
        out->list[place] = one;
    }
    return json_take(json, '}') ? STATUS_OK : STATUS_INVALID;
}

/* What is no answer leaves records without a verdict. */
static enum status read_answer(const struct buf *answer, struct verdicts *out)
{
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &out->arena,
                               .depth_max = JSON_DEPTH_MAX};
    bool more = answer->size > 0 && json_take(&json, '{');
    while (more) {
        struct bytes name;
        enum status status = json_read_name(&json, &name);
        if (status == STATUS_OK && bytes_equal(name, bytes_of_string("records")) &&
            json_take(&json, '[') && !json_take(&json, ']')) {
            do {
                status = read_record(&json, out);
            } while (status == STATUS_OK && json_take(&json, ','));
            return status;
        }
        status = status == STATUS_OK ? json_skip(&json) : status;
        if (status != STATUS_OK) {
            return status;
        }
        more = json_take(&json, ',');
    }
    return STATUS_OK;
}

void verdicts_release(struct verdicts *verdicts)
{
    free(verdicts->list);
    arena_release(&verdicts->arena);
    *verdicts = (struct verdicts){0};
}

enum status function_ask(CURL *curl, const struct target *target, const struct parcel *parcel,
                         struct verdicts *out, struct error *error)
{
    AUTO(exchange_release)
    struct exchange x = {
        .method = "POST", .url = target->url, .limit_ms = ANSWER_MS, .answer_max = ANSWER_MAX};
    AUTO(buf_release) struct buf body = {0};
    char id[PARCEL_ID_BYTES];
    uint64_t bytes = parcel->spec->function_bytes;
    size_t count = parcel_count(parcel, RECORDS_MAX, bytes == 0 ? BYTES_DEFAULT : (size_t)bytes);
    out->list = calloc(count, sizeof(*out->list));
    out->count = count;
    enum status status = out->list == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    parcel_id(parcel, count, id);
    status = status == STATUS_OK ? write_body(parcel, id, count, &body) : status;
    status = status == STATUS_OK ? exchange_header(&x, "Content-Type", "application/json") : status;
    status = status == STATUS_OK ? exchange_login(&x, target) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "the request cannot be made: %s", status_text(status));
    }
    x.body = buf_bytes(&body);
    status = exchange_run(curl, target, &x, error);
    if (status == STATUS_OK && x.code != 200) {
        return exchange_refused(&x, target, error);
    }
    if (status == STATUS_OK && read_answer(&x.answer, out) == STATUS_NO_MEMORY) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}
