#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/sink/exchange.h"
#include "apps/delivery/sink/records.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/json_reader.h"

enum {
    RECORDS_MAX = 5000,
    BYTES_MAX = 5 * 1024 * 1024,
    ANSWER_MS = 3 * 60 * 1000,
    ANSWER_MAX = 16 * 1024 * 1024, /* each document has its own verdict */
    INDEX_BYTES = SPEC_TABLE_BYTES + 32,
    TEXT_BYTES = 300,
    CODE_EXISTS = 409,
    CODE_BAD = 400,
    DAYS = 7,
};

/* ---- the index ---- */

/* Weeks begin on Sunday; the first one of a year has its first Saturday. */
static void write_week(const struct tm *day, char *out, size_t size)
{
    struct tm saturday = *day;
    saturday.tm_mday += DAYS - 1 - day->tm_wday;
    (void)timegm(&saturday); /* which puts its date right */
    (void)snprintf(out, size, "-%04d-w%02d", saturday.tm_year + 1900, saturday.tm_yday / DAYS + 1);
}

static void write_index(const struct spec *spec, uint64_t arrival_ms, char out[INDEX_BYTES])
{
    time_t at = (time_t)(arrival_ms / 1000);
    struct tm tm = {0};
    size_t length = (size_t)snprintf(out, INDEX_BYTES, "%s", spec->table);
    (void)gmtime_r(&at, &tm);
    if (spec->rotation == SPEC_ROTATE_HOURLY) {
        (void)strftime(out + length, INDEX_BYTES - length, "-%Y-%m-%d-%H", &tm);
    } else if (spec->rotation == SPEC_ROTATE_DAILY) {
        (void)strftime(out + length, INDEX_BYTES - length, "-%Y-%m-%d", &tm);
    } else if (spec->rotation == SPEC_ROTATE_MONTHLY) {
        (void)strftime(out + length, INDEX_BYTES - length, "-%Y-%m", &tm);
    } else if (spec->rotation == SPEC_ROTATE_WEEKLY) {
        write_week(&tm, out + length, INDEX_BYTES - length);
    }
}

/* ---- the request ---- */

/* A document on its way, or refused before. */
struct document {
    const struct item *item;
    struct bytes record;
    char name[PARCEL_DOCUMENT_BYTES + SPEC_NAME_BYTES];
    bool is_sent;
};

static bool is_object(struct bytes record)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = record.data,
                               .end = record.data + record.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    return json_peek(&json) == '{' && json_skip(&json) == STATUS_OK && json_peek(&json) == 0 &&
           json.at == json.end;
}

/* On one line: outside of strings, where JSON has none, a line end is a blank. */
static enum status add_line(struct bytes record, struct buf *out)
{
    size_t from = out->size;
    enum status status = buf_append(out, record.data, record.size);
    for (size_t i = from; i < out->size && status == STATUS_OK; i++) {
        out->data[i] = out->data[i] == '\n' || out->data[i] == '\r' ? ' ' : out->data[i];
    }
    return status == STATUS_OK ? buf_append(out, "\n", 1) : status;
}

static enum status add_action(const struct spec *spec, const struct document *document,
                              struct buf *out)
{
    char index[INDEX_BYTES];
    struct json json = {.out = *out, .compact = true};
    write_index(spec, document->item->arrival_ms, index);
    json_object_begin(&json, NULL);
    json_object_begin(&json, "create"); /* data streams take nothing else */
    json_string(&json, "_index", index);
    if (!spec->no_ids) {
        json_string(&json, "_id", document->name);
    }
    json_object_end(&json);
    json_object_end(&json);
    json_line_end(&json);
    *out = json.out;
    return json.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static enum status refuse(const struct parcel *parcel, const struct document *document,
                          const char *code, const char *text, struct receipt *receipt)
{
    char index[INDEX_BYTES];
    write_index(parcel->spec, document->item->arrival_ms, index);
    const struct failure failure = {.type = FAILED_SEARCH,
                                    .code = code,
                                    .text = text,
                                    .record = document->record,
                                    .attempts = parcel->attempts,
                                    .arrival_ms = document->item->arrival_ms,
                                    .ended_ms = clock_unix_ms(),
                                    .document = parcel->spec->no_ids ? "" : document->name,
                                    .index = index};
    receipt->refused++;
    return failure_write(&failure, &receipt->failed);
}

static enum status write_body(const struct parcel *parcel, struct document *documents, size_t count,
                              struct buf *out)
{
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    uint32_t part = UINT32_MAX;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        struct document *document = &documents[i];
        document->item = group_next(&in, &document->record);
        char number[PARCEL_DOCUMENT_BYTES];
        document_name(parcel, parcel->first + i, &part, number);
        /* Streams that were made in one second have the same numbers, and may share an index. */
        (void)snprintf(document->name, sizeof(document->name), "%s@%s", number,
                       parcel->spec->source);
        document->is_sent = is_object(document->record);
        if (document->is_sent) {
            status = add_action(parcel->spec, document, out);
            status = status == STATUS_OK ? add_line(document->record, out) : status;
        }
    }
    return status;
}

/* ---- the answer ---- */

struct verdict_of_one {
    int64_t code;
    char why[TEXT_BYTES]; /* "mapper_parsing_exception: ..." */
};

static void keep_text(struct bytes text, char *out, size_t size)
{
    size_t length = text.size < size - 1 ? text.size : size - 1;
    memcpy(out, text.data, length);
    out[length] = '\0';
}

/* Members of the object in front of which the reader stands; nested ones, too. */
static enum status read_members(struct json_reader *json, struct verdict_of_one *out, char *type,
                                char *reason);

static enum status read_member(struct json_reader *json, struct bytes name,
                               struct verdict_of_one *out, char *type, char *reason)
{
    struct bytes text;
    if (bytes_equal(name, bytes_of_string("status")) && json_peek(json) != '"') {
        struct json_decimal number;
        enum status status = json_read_number(json, &number);
        out->code = status == STATUS_OK ? json_integer(&number, 0) : 0;
        return status;
    }
    bool is_type = bytes_equal(name, bytes_of_string("type")),
         is_reason = bytes_equal(name, bytes_of_string("reason"));
    if ((is_type || is_reason) && json_peek(json) == '"') {
        enum status status = json_read_string(json, &text);
        if (status == STATUS_OK) {
            keep_text(text, is_type ? type : reason, TEXT_BYTES / 2);
        }
        return status;
    }
    bool is_error = bytes_equal(name, bytes_of_string("error")),
         is_action = bytes_equal(name, bytes_of_string("create"));
    return (is_error || is_action) && json_peek(json) == '{'
               ? read_members(json, out, type, reason) /* NOLINT(misc-no-recursion): three deep */
               : json_skip(json);
}

/* NOLINTNEXTLINE(misc-no-recursion): create, error */
static enum status read_members(struct json_reader *json, struct verdict_of_one *out, char *type,
                                char *reason)
{
    bool more = json_take(json, '{') && !json_take(json, '}');
    while (more) {
        struct bytes name;
        enum status status = json_read_name(json, &name);
        status = status == STATUS_OK ? read_member(json, name, out, type, reason) : status;
        if (status != STATUS_OK) {
            return status;
        }
        more = json_take(json, ',');
        if (!more && !json_take(json, '}')) {
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

static enum status read_verdict(struct json_reader *json, struct verdict_of_one *out)
{
    char type[TEXT_BYTES / 2] = "", reason[TEXT_BYTES / 2] = "";
    out->code = 0;
    enum status status = read_members(json, out, type, reason);
    (void)snprintf(out->why, sizeof(out->why), "%s: %s", type, reason);
    return status;
}

/* In front of the first item. */
static bool find_items(struct json_reader *json)
{
    bool more = json_take(json, '{');
    while (more) {
        struct bytes name;
        if (json_read_name(json, &name) != STATUS_OK) {
            return false;
        }
        if (bytes_equal(name, bytes_of_string("items"))) {
            return json_take(json, '[');
        }
        more = json_skip(json) == STATUS_OK && json_take(json, ',');
    }
    return false;
}

/* What is there already was delivered before: that is why documents have names. */
static enum status read_answer(const struct target *target, const struct buf *answer,
                               const struct parcel *parcel, const struct document *documents,
                               size_t count, struct receipt *receipt, struct error *error)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    bool good = answer->size > 0 && find_items(&json);
    for (size_t i = 0; i < count; i++) {
        struct verdict_of_one one = {0};
        if (documents[i].is_sent) {
            good = good && read_verdict(&json, &one) == STATUS_OK && one.code != 0;
            (void)json_take(&json, ',');
        } else {
            one = (struct verdict_of_one){.code = CODE_BAD, .why = "The record is no JSON object"};
        }
        if (documents[i].is_sent && !good) {
            return error_set(error, STATUS_UNAVAILABLE,
                             "%s does not answer as a search service does", target->url);
        }
        if (one.code == CODE_BAD) {
            enum status status = refuse(parcel, &documents[i], "400", one.why, receipt);
            if (status != STATUS_OK) {
                return error_set(error, status, "out of memory");
            }
        } else if (one.code != CODE_EXISTS && (one.code < 200 || one.code >= 300)) {
            return error_set(error,
                             one.code == 403   ? STATUS_DENIED
                             : one.code == 404 ? STATUS_NOT_FOUND
                                               : STATUS_UNAVAILABLE,
                             "%s refuses documents (%lld %s)", target->url, (long long)one.code,
                             one.why);
        }
        receipt->taken = i + 1;
    }
    return STATUS_OK;
}

enum status search_send(CURL *curl, const struct target *target, const struct parcel *parcel,
                        struct receipt *receipt, struct error *error)
{
    char url[TARGET_PATH_BYTES + 8];
    AUTO(exchange_release)
    struct exchange x = {
        .method = "POST", .url = url, .limit_ms = ANSWER_MS, .answer_max = ANSWER_MAX};
    AUTO(buf_release) struct buf body = {0};
    size_t count = parcel_count(parcel, RECORDS_MAX, BYTES_MAX), length = strlen(target->url);
    AUTO(free_pointer) struct document *documents = calloc(count, sizeof(*documents));
    enum status status =
        documents == NULL ? STATUS_NO_MEMORY : write_body(parcel, documents, count, &body);
    (void)snprintf(url, sizeof(url), "%s%s_bulk", target->url,
                   target->url[length - 1] == '/' ? "" : "/");
    x.body = buf_bytes(&body);
    status =
        status == STATUS_OK ? exchange_header(&x, "Content-Type", "application/x-ndjson") : status;
    status = status == STATUS_OK ? exchange_login(&x, target) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "the request cannot be made: %s", status_text(status));
    }
    receipt->tried = count;
    if (body.size == 0) { /* no JSON in all of it */
        return read_answer(target, &x.answer, parcel, documents, count, receipt, error);
    }
    status = exchange_run(curl, target, &x, error);
    if (status == STATUS_OK && x.code != 200) {
        return exchange_refused(&x, target, error);
    }
    return status == STATUS_OK
               ? read_answer(target, &x.answer, parcel, documents, count, receipt, error)
               : status;
}
