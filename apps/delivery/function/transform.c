/* Records pass through a function as Firehose asks Lambda: a POST of what it would be invoked with,
 * answered by what it would return. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/function/invoke.h"
#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/text.h"
#include "lib/function/function.h"

enum {
    RECORDS_MAX = 5000,
    EXCEPTION_BYTES = 200,
    BYTES_DEFAULT = 1024 * 1024,
    ANSWER_MAX = 64 * 1024 * 1024,
    RESULT_LIMIT = 32 * 1024 * 1024, /* of one record; in base64 it must fit bundle_add() */
};

/* ---- what it is asked ---- */

/* A request, and what is needed to read its response. */
struct transformation {
    const struct spec *spec;
    struct verdicts *verdicts;
    struct bytes *ids; /* of the records, in the verdicts' arena */
};

/* Part `number` of arn:aws:firehose:REGION:ACCOUNT:deliverystream/NAME; empty: there is none. */
static struct bytes arn_part(const char *arn, int number)
{
    for (; number > 0 && *arn != '\0'; arn++) {
        number -= *arn == ':';
    }
    return bytes_of(arn, strcspn(arn, ":"));
}

/* Records that are put through Firehose's interface are in a stream that the delivery stream owns. */
static bool has_source_stream(const struct parcel *parcel)
{
    static const char own[] = "firehose.";
    const char *source = parcel->spec->source;
    return strncmp(source, own, sizeof(own) - 1) != 0 ||
           strcmp(source + sizeof(own) - 1, parcel->delivery) != 0;
}

static void write_source(const struct parcel *parcel, struct arena *arena, struct json *json)
{
    const struct spec *spec = parcel->spec;
    struct bytes region = arn_part(spec->arn, 3), account = arn_part(spec->arn, 4);
    json_string(json, "deliveryStreamArn", spec->arn[0] != '\0' ? spec->arn : parcel->delivery);
    json_text(json, "region", region.size > 0 ? region : bytes_of_string("us-east-1"));
    if (has_source_stream(parcel)) {
        json_text(json, "sourceKinesisStreamArn",
                  region.size == 0
                      ? bytes_of_string(spec->source)
                      : arena_format(arena, "arn:aws:kinesis:%.*s:%.*s:stream/%s", (int)region.size,
                                     (const char *)region.data, (int)account.size,
                                     (const char *)account.data, spec->source));
    }
}

static void write_metadata(const struct parcel *parcel, const struct item *item, struct bytes id,
                           struct bytes partition_key, struct json *json)
{
    char shard[32];
    (void)snprintf(shard, sizeof(shard), "shardId-%012u", parcel->shard);
    json_object_begin(json, "kinesisRecordMetadata");
    json_text(json, "sequenceNumber", bytes_of(id.data, strcspn((const char *)id.data, ".")));
    json_number(json, "subsequenceNumber", item->sub_sequence);
    json_text(json, "partitionKey", partition_key);
    json_string(json, "shardId", shard);
    json_number(json, "approximateArrivalTimestamp", item->arrival_ms);
    json_object_end(json);
}

static struct bytes next_partition_key(struct reader *keys)
{
    return reader_take(keys, reader_u32(keys));
}

/* The number behind the last dot of an id is the record's place in the request. */
static enum status write_body(const struct parcel *parcel, const char *id,
                              const struct transformation *call, struct buf *out)
{
    struct arena *arena = &call->verdicts->arena;
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    struct reader keys = reader_of(buf_bytes(&parcel->group->partition_keys));
    struct json json = {.compact = true};
    uint32_t part = UINT32_MAX;
    for (size_t i = 0; i < parcel->first; i++) {
        (void)next_partition_key(&keys);
    }
    json_object_begin(&json, NULL);
    json_string(&json, "invocationId", id);
    write_source(parcel, arena, &json);
    json_array_begin(&json, "records");
    for (size_t i = 0; i < call->verdicts->count; i++) {
        char document[PARCEL_DOCUMENT_BYTES];
        struct bytes record;
        const struct item *item = group_next(&in, &record);
        document_name(parcel, parcel->first + i, &part, document);
        call->ids[i] = arena_format(arena, "%s.%zu", document, i);
        json_object_begin(&json, NULL);
        json_text(&json, "recordId", call->ids[i]);
        json_number(&json, "approximateArrivalTimestamp", item->arrival_ms);
        json_base64(&json, "data", record);
        if (has_source_stream(parcel)) {
            write_metadata(parcel, item, bytes_of_string(document), next_partition_key(&keys),
                           &json);
        }
        if (parcel->spec->details) {
            struct metadata_values values;
            bool is_known = origin_read(origin_of(parcel->group->origins, item), &values);
            details_write(is_known ? &values.details : NULL, &json);
        }
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    *out = json.out;
    return json.failed || arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- what it says ---- */

/* Keeps a key that the definition wants from the function; the last of two counts. */
static void put_key(const struct spec *spec, struct bytes name, struct bytes value,
                    struct record_keys *out)
{
    for (size_t i = 0; i < spec->key_count; i++) {
        const struct spec_key *key = &spec->keys[i];
        if ((key->path[0] == '\0' || spec->routes) &&
            bytes_equal(name, bytes_of_string(key->name))) {
            size_t at = 0;
            while (at < out->count && out->keys[at].name != key->name) {
                at++;
            }
            out->keys[at] = (struct prefix_key){.name = key->name, .value = value};
            out->count += at == out->count;
            return;
        }
    }
}

/* A string's text, or a number or bool as it is written; empty for anything else. */
static enum status read_scalar(struct json_reader *json, struct bytes *out)
{
    uint8_t first = json_peek(json);
    const uint8_t *from = json->at;
    if (first == '"') {
        return json_read_string(json, out);
    }
    enum status status = json_skip(json);
    bool is_scalar = first != '{' && first != '[' && first != 'n';
    *out = bytes_of(from, is_scalar ? (size_t)(json->at - from) : 0);
    return status;
}

/* {"partitionKeys": {"user": "ann", ...}}, or {"otfMetadata": {"operation": "delete", ...}} */
/* NOLINTNEXTLINE(misc-no-recursion): once */
static enum status read_keys(struct json_reader *json, const struct spec *spec, bool is_outer,
                             struct record_keys *out)
{
    if (!json_take(json, '{') || json_take(json, '}')) {
        return STATUS_OK;
    }
    do {
        struct bytes name, value;
        enum status status = json_read_name(json, &name);
        if (status == STATUS_OK && is_outer && json_peek(json) == '{' &&
            bytes_equal(name, bytes_of_string(spec->routes ? "otfMetadata" : "partitionKeys"))) {
            status = read_keys(json, spec, false, out);
        } else if (status == STATUS_OK) {
            status = read_scalar(json, &value);
            if (status == STATUS_OK) { /* the response is gone before the keys */
                put_key(spec, name, arena_copy(json->arena, value), out);
            }
        }
        if (status != STATUS_OK) {
            return status;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_OK : STATUS_INVALID;
}

/* What a response says of one record, before it is checked. */
struct reply {
    struct bytes id, result, data;
    bool has_data;
};

/* Ruby's encode64 and Python's encodebytes write lines. Empty if the arena has failed. */
static struct bytes without_line_ends(struct bytes text, struct arena *arena)
{
    if (text.size == 0 || memchr(text.data, '\n', text.size) == NULL) {
        return text;
    }
    uint8_t *joined = arena_take_bytes(arena, text.size);
    size_t size = 0;
    for (size_t i = 0; joined != NULL && i < text.size; i++) {
        joined[size] = text.data[i];
        size += text.data[i] != '\n' && text.data[i] != '\r';
    }
    return bytes_of(joined, size);
}

static bool decode_data(struct bytes lines, struct arena *arena, struct bytes *out)
{
    struct bytes text = without_line_ends(lines, arena);
    size_t size = 0;
    uint8_t *data = arena_take_bytes(arena, base64_decoded_max(text.size) + 1);
    bool good = data != NULL && base64_decode(text, data, &size) == BASE64_OK;
    *out = bytes_of(data, good ? size : 0);
    return good;
}

static void reject(struct verdict *verdict, const char *code, const char *why)
{
    verdict->kind = VERDICT_FAILED;
    verdict->code = code;
    verdict->why = why;
}

static void judge(const struct reply *reply, struct arena *arena, struct verdict *out)
{
    if (bytes_equal(reply->result, bytes_of_string("Dropped"))) {
        out->kind = VERDICT_DROPPED;
    } else if (bytes_equal(reply->result, bytes_of_string("ProcessingFailed"))) {
        out->kind = VERDICT_FAILED;
    } else if (!bytes_equal(reply->result, bytes_of_string("Ok"))) {
        reject(out, "Lambda.JsonProcessingException",
               "The function's result must be Ok, Dropped or ProcessingFailed");
    } else if (!reply->has_data) {
        reject(out, "Lambda.JsonProcessingException",
               "The function's result is Ok, but it has no string field \"data\"");
    } else if (!decode_data(reply->data, arena, &out->data)) {
        reject(out, "Lambda.JsonProcessingException", "The function's \"data\" is not base64");
    } else if (out->data.size >= RESULT_LIMIT) {
        reject(out, "Lambda.FunctionError", "The function's \"data\" must be below 32 MiB");
    } else {
        out->kind = VERDICT_OK;
    }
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

static enum status read_members(struct json_reader *json, const struct spec *spec,
                                struct reply *reply, struct record_keys *keys)
{
    do {
        struct bytes name, text;
        enum status status = json_read_name(json, &name);
        if (status == STATUS_OK && json_peek(json) == '"') {
            status = json_read_string(json, &text);
            bool is_data = status == STATUS_OK && bytes_equal(name, bytes_of_string("data"));
            if (status == STATUS_OK) {
                reply->id = bytes_equal(name, bytes_of_string("recordId")) ? text : reply->id;
                reply->result = bytes_equal(name, bytes_of_string("result")) ? text : reply->result;
                reply->data = is_data ? text : reply->data;
                reply->has_data = reply->has_data || is_data;
            }
        } else if (status == STATUS_OK && json_peek(json) == '{' &&
                   bytes_equal(name, bytes_of_string("metadata"))) {
            status = read_keys(json, spec, true, keys);
        } else if (status == STATUS_OK) {
            status = json_skip(json);
        }
        if (status != STATUS_OK) {
            return status;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_OK : STATUS_INVALID;
}

/* An element that belongs to no record of the request is passed over. */
static enum status read_record(struct json_reader *json, const struct transformation *call)
{
    struct verdict one = {0};
    struct reply reply = {0};
    if (!json_take(json, '{')) {
        return json_skip(json);
    }
    enum status status =
        json_take(json, '}') ? STATUS_OK : read_members(json, call->spec, &reply, &one.keys);
    size_t place = place_of(reply.id);
    if (status != STATUS_OK || place >= call->verdicts->count ||
        !bytes_equal(reply.id, call->ids[place])) {
        return status;
    }
    judge(&reply, json->arena, &one);
    if (call->verdicts->list[place].kind != VERDICT_MISSING) {
        reject(&one, "Lambda.DuplicatedRecordId",
               "The function's response has the record's id more than once");
    }
    call->verdicts->list[place] = one;
    return STATUS_OK;
}

static void fail_all(struct verdicts *verdicts, struct bytes why)
{
    for (size_t i = 0; i < verdicts->count; i++) {
        reject(&verdicts->list[i], "Lambda.FunctionError", (const char *)why.data);
    }
}

/* Lambda reports an exception with status 200 and {"errorMessage": ...}. */
static enum status read_exception(struct json_reader *json, struct verdicts *verdicts)
{
    struct bytes message;
    enum status status = json_read_string(json, &message);
    if (status != STATUS_OK) {
        return status;
    }
    message = utf8_cut(message, EXCEPTION_BYTES);
    struct bytes why = arena_format(&verdicts->arena, "The function has failed" PRIVATELY "%.*s",
                                    (int)message.size, (const char *)message.data);
    fail_all(verdicts, why);
    return STATUS_OK;
}

/* What is no answer leaves records without a verdict. Of a failure only the message is read. */
static enum status read_answer(const struct buf *answer, bool has_failed,
                               const struct transformation *call)
{
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &call->verdicts->arena,
                               .depth_max = JSON_DEPTH_MAX};
    struct json_reader exception = {0}; /* at its message */
    bool more = answer->size > 0 && json_take(&json, '{');
    while (more) {
        struct bytes name;
        enum status status = json_read_name(&json, &name);
        if (status == STATUS_OK && !has_failed && bytes_equal(name, bytes_of_string("records")) &&
            json_take(&json, '[') && !json_take(&json, ']')) {
            do {
                status = read_record(&json, call);
            } while (status == STATUS_OK && json_take(&json, ','));
            return status;
        }
        if (status == STATUS_OK && bytes_equal(name, bytes_of_string("errorMessage")) &&
            json_peek(&json) == '"') {
            exception = json;
        }
        status = status == STATUS_OK ? json_skip(&json) : status;
        if (status != STATUS_OK) {
            return status;
        }
        more = json_take(&json, ',');
    }
    return exception.at == NULL ? STATUS_OK : read_exception(&exception, call->verdicts);
}

void verdicts_release(struct verdicts *verdicts)
{
    free(verdicts->list);
    arena_release(&verdicts->arena);
    *verdicts = (struct verdicts){0};
}

/* A failure that comes with status 200 is the verdict of all records. Others are worth a retry. */
static enum status transform(CURL *curl, const struct target *target, struct bytes event,
                             const struct transformation *call, struct error *error)
{
    struct arena *arena = &call->verdicts->arena;
    struct invocation invocation = {.http.answer_max = ANSWER_MAX};
    struct error why = {0};
    enum status status =
        invoke_run(curl, target, &invocation,
                   &(struct invoke_batch){.function_arn = "", .event = event}, &why);
    if (invocation.http.code == 200) {
        bool has_failed = status != STATUS_OK;
        if (has_failed) {
            invoke_hide_response(&why);
            fail_all(call->verdicts, arena_format(arena, "%s", why.text));
        }
        status = read_answer(&invocation.http.answer, has_failed, call) == STATUS_NO_MEMORY ||
                         arena->failed
                     ? error_set(&why, STATUS_NO_MEMORY, "out of memory")
                     : STATUS_OK;
    } else if (invocation.is_too_large) {
        status = STATUS_TOO_LARGE;
    } else if (status == STATUS_OK) {
        status = exchange_refused(&invocation.http, target, &why);
    }
    exchange_release(&invocation.http);
    invoke_hide_response(&why);
    return status == STATUS_OK ? status : error_set(error, status, "%s", why.text);
}

static enum status function_ask(CURL *curl, const struct target *target,
                                const struct parcel *parcel, struct verdicts *out,
                                struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    char id[PARCEL_ID_BYTES];
    uint64_t bytes = parcel->spec->function_bytes;
    size_t count = parcel_count(parcel, RECORDS_MAX, bytes == 0 ? BYTES_DEFAULT : (size_t)bytes);
    out->list = calloc(count, sizeof(*out->list));
    out->count = count;
    const struct transformation call = {.spec = parcel->spec,
                                        .verdicts = out,
                                        .ids =
                                            arena_take(&out->arena, count * sizeof(struct bytes))};
    enum status status = out->list == NULL || call.ids == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    parcel_id(parcel, count, id);
    status = status == STATUS_OK ? write_body(parcel, id, &call, &body) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "cannot create the request: %s", status_text(status));
    }
    return transform(curl, target, buf_bytes(&body), &call, error);
}

enum status sink_ask(struct sink *sink, const struct target *target, const struct parcel *parcel,
                     struct verdicts *out, struct error *error)
{
    struct connector *http = sink_connector(sink);
    enum status status = connector_prepare(http, target, error);
    status = status == STATUS_OK ? function_ask(http->curl, target, parcel, out, error) : status;
    return connector_explain(http, target, status, error);
}
