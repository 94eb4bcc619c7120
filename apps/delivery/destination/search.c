#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/destination/http.h"
#include "apps/delivery/destination/search.h"
#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/url.h"
#include "lib/objects/exchange.h"

enum {
    RECORDS_MAX = 5000,
    BYTES_MAX = 5 * 1024 * 1024,
    ANSWER_MS = 3 * 60 * 1000,
    ANSWER_MAX = 16 * 1024 * 1024, /* each document has its own verdict */
    INDEX_BYTES = SPEC_TABLE_BYTES + 32,
    TEXT_BYTES = 300,
    ID_BYTES = 513,
    CODE_EXISTS = 409,
    CODE_BAD = 400,
    CODE_TOO_LARGE = 413,
    DAYS = 7,
};

/* ---- the index ---- */

/* Weeks begin on Sunday; the first one of a year has its first Saturday. */
static void write_week(int64_t day, char *out, size_t size)
{
    struct date saturday = date_of_days(day + DAYS - 1 - date_of_days(day).weekday);
    (void)snprintf(out, size, "-%04d-w%02d", (int)saturday.year,
                   (saturday.day_of_year - 1) / DAYS + 1);
}

static void write_index(const struct spec *spec, uint64_t arrival_ms, char out[INDEX_BYTES])
{
    size_t length = (size_t)snprintf(out, INDEX_BYTES, "%s", spec->table);
    if (spec->rotation == SPEC_ROTATE_HOURLY) {
        date_write(out + length, INDEX_BYTES - length, "-%Y-%m-%d-%H", arrival_ms);
    } else if (spec->rotation == SPEC_ROTATE_DAILY) {
        date_write(out + length, INDEX_BYTES - length, "-%Y-%m-%d", arrival_ms);
    } else if (spec->rotation == SPEC_ROTATE_MONTHLY) {
        date_write(out + length, INDEX_BYTES - length, "-%Y-%m", arrival_ms);
    } else if (spec->rotation == SPEC_ROTATE_WEEKLY) {
        write_week((int64_t)(arrival_ms / 1000 / DAY_S), out + length, INDEX_BYTES - length);
    }
}

/* ---- the request ---- */

/* What the response says of one document. */
struct outcome {
    int64_t code;
    char type[TEXT_BYTES / 2], reason[TEXT_BYTES]; /* "mapper_parsing_exception" */
};

/* A pending record. */
struct document {
    size_t at; /* in the group */
    const struct item *item;
    struct bytes record;
    char name[ID_BYTES];
    bool is_sent; /* else it is no JSON object */
    struct outcome outcome;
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

/* The same whenever the record is sent again, and no other record's. */
static void write_id(const struct parcel *parcel, uint32_t *part, struct document *document)
{
    char number[PARCEL_DOCUMENT_BYTES];
    const struct name_origin *origin = &parcel->origin;
    const char *earlier =
        parcel->documents == NULL ? NULL : parcel->documents[document->item->index];
    document_name(parcel, document->at, part, number);
    if (earlier != NULL) {
        (void)snprintf(document->name, ID_BYTES, *part == 0 ? "%s" : "%s.%u", earlier, *part);
    } else if (origin->part > 0) { /* other parts of its record may be there under their numbers */
        (void)snprintf(document->name, ID_BYTES, "%s-%llx-%u@%s", number,
                       (unsigned long long)origin->shard, origin->part, parcel->spec->source);
    } else { /* streams that were made in one second have the same numbers, and may share an index */
        (void)snprintf(document->name, ID_BYTES, "%s@%s", number, parcel->spec->source);
    }
}

/* The pending records from parcel->first on, as many as fit: *count is the room, and then their
 * number. */
static enum status write_body(const struct parcel *parcel, struct document *documents,
                              size_t *count, struct buf *out)
{
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    uint32_t part = UINT32_MAX;
    size_t used = 0;
    enum status status = STATUS_OK;
    for (size_t at = parcel->first;
         at < parcel->group->records && used < *count && status == STATUS_OK; at++) {
        struct document *document = &documents[used];
        document->at = at;
        document->item = group_next(&in, &document->record);
        write_id(parcel, &part, document);
        if (parcel->states[at] != RECORD_PENDING) {
            continue;
        }
        if (out->size > 0 && out->size + document->record.size > BYTES_MAX) {
            break;
        }
        used++;
        document->is_sent = is_object(document->record);
        if (document->is_sent) {
            status = add_action(parcel->spec, document, out);
            status = status == STATUS_OK ? add_line(document->record, out) : status;
        }
    }
    *count = used;
    return status;
}

/* ---- the answer ---- */

static void keep_text(struct bytes text, char *out, size_t size)
{
    size_t length = utf8_cut(text, size - 1).size;
    memcpy(out, text.data, length);
    out[length] = '\0';
}

/* Members of the object in front of which the reader stands; nested ones, too. */
static enum status read_members(struct json_reader *json, struct outcome *out);

/* NOLINTNEXTLINE(misc-no-recursion): create, error */
static enum status read_member(struct json_reader *json, struct bytes name, struct outcome *out)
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
            keep_text(text, is_type ? out->type : out->reason,
                      is_type ? sizeof(out->type) : sizeof(out->reason));
        }
        return status;
    }
    bool is_error = bytes_equal(name, bytes_of_string("error")),
         is_action = bytes_equal(name, bytes_of_string("create"));
    return (is_error || is_action) && json_peek(json) == '{' ? read_members(json, out)
                                                             : json_skip(json);
}

/* NOLINTNEXTLINE(misc-no-recursion): create, error */
static enum status read_members(struct json_reader *json, struct outcome *out)
{
    bool more = json_take(json, '{') && !json_take(json, '}');
    while (more) {
        struct bytes name;
        enum status status = json_read_name(json, &name);
        status = status == STATUS_OK ? read_member(json, name, out) : status;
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

/* False: it is no response to this request. */
static bool read_outcomes(const struct buf *answer, struct document *documents, size_t count)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    bool good = answer->size > 0 && find_items(&json);
    for (size_t i = 0; i < count && good; i++) {
        if (documents[i].is_sent) {
            good = read_members(&json, &documents[i].outcome) == STATUS_OK &&
                   documents[i].outcome.code != 0;
            (void)json_take(&json, ',');
        }
    }
    return good;
}

/* ---- whose fault it is ---- */

static bool has_any(const char *text, const char *const *parts)
{
    while (*parts != NULL && strstr(text, *parts) == NULL) {
        parts++;
    }
    return *parts != NULL;
}

static bool names_index(const char *type, const char *reason)
{
    static const char *const of_index[] = {
        "index_",          "_index", "validation_exception", "cluster_block", "alias",
        "routing_missing", NULL};
    /* illegal_argument_exception is both. Of a document: too many fields, an immense term, a field
     * that an ingest processor misses. */
    static const char *const reasons_of_index[] = {
        "no write index",      "pipeline with id",
        "shards open",         "this action would add",
        "only write ops",      "index template",
        "unknown setting",     "Document ID is not supported",
        "more than one index", NULL};
    return has_any(type, of_index) || has_any(reason, reasons_of_index);
}

enum search_blame search_blame(int64_t code, const char *type, const char *reason)
{
    static const char *const of_document[] = {
        "parsing_exception", "parse_exception",  "mapper_exception",         "mapping_exception",
        "x_content",         "script_exception", "fail_processor_exception", NULL};
    if (strstr(reason, "ailed to parse mapping") != NULL) { /* of a template, for a new index */
        return SEARCH_BLAMES_INDEX;
    }
    if (code == CODE_TOO_LARGE ||
        ((code == CODE_BAD || code == 500) && has_any(type, of_document))) {
        return SEARCH_BLAMES_DOCUMENT;
    }
    if (code != CODE_BAD || names_index(type, reason)) {
        return SEARCH_BLAMES_INDEX;
    }
    return strcmp(type, "illegal_argument_exception") == 0 ? SEARCH_BLAMES_DOCUMENT
                                                           : SEARCH_BLAMES_EITHER;
}

/* What is there already was delivered before: that is why documents have ids. */
static bool is_stored(const struct document *document)
{
    int64_t code = document->outcome.code;
    return code == CODE_EXISTS || (code >= 200 && code < 300);
}

/* `stored` is the nearest document that the request has stored, or NULL. When that is in the same
 * index, an error of an unknown type is the document's own. */
static bool is_bad(const struct spec *spec, const struct document *document,
                   const struct document *stored)
{
    const struct outcome *outcome = &document->outcome;
    enum search_blame blame = search_blame(outcome->code, outcome->type, outcome->reason);
    if (blame != SEARCH_BLAMES_EITHER || stored == NULL) {
        return blame == SEARCH_BLAMES_DOCUMENT;
    }
    char index[INDEX_BYTES], other[INDEX_BYTES];
    write_index(spec, document->item->arrival_ms, index);
    write_index(spec, stored->item->arrival_ms, other);
    return strcmp(index, other) == 0;
}

static enum status write_failure(const struct parcel *parcel, const struct document *document,
                                 const char *code, const char *text, struct receipt *receipt)
{
    char index[INDEX_BYTES];
    write_index(parcel->spec, document->item->arrival_ms, index);
    const struct failure failure = {.type = FAILED_SEARCH,
                                    .code = code,
                                    .text = text,
                                    .record = document->record,
                                    .attempts = parcel->attempts,
                                    .item = *document->item,
                                    .ended_ms = clock_unix_ms(),
                                    .document = parcel->spec->no_ids ? "" : document->name,
                                    .index = index};
    enum status status = failure_write(&failure, &receipt->failed);
    receipt->refused += status == STATUS_OK;
    receipt_settle(receipt, document->at, status == STATUS_OK ? 1 : 0, RECORD_REFUSED);
    return status;
}

static enum status refuse(const struct parcel *parcel, const struct document *document,
                          struct receipt *receipt)
{
    char code[24] = "400", text[2 * TEXT_BYTES] = "The record is not a JSON object";
    if (document->is_sent) {
        (void)snprintf(code, sizeof(code), "%lld", (long long)document->outcome.code);
        (void)snprintf(text, sizeof(text), "%s" PRIVATELY "%s", document->outcome.type,
                       document->outcome.reason);
    }
    return write_failure(parcel, document, code, text, receipt);
}

/* The service may have stored some of them, so their errors have the documents' ids for a redrive. */
static enum status search_give_up(const struct parcel *parcel, size_t count, const char *why,
                                  struct receipt *receipt)
{
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    uint32_t part = UINT32_MAX;
    enum status status = STATUS_OK;
    for (size_t at = parcel->first; at < parcel->first + count && status == STATUS_OK; at++) {
        struct document document = {.at = at};
        document.item = group_next(&in, &document.record);
        write_id(parcel, &part, &document);
        if (parcel->states[at] == RECORD_PENDING) {
            status = write_failure(parcel, &document, "Delivery.Refused", why, receipt);
        }
    }
    return status;
}

/* Items are independent of each other: only those that stay pending are sent again. */
static enum status settle(const struct target *target, const struct parcel *parcel,
                          const struct document *documents, size_t count, struct receipt *receipt,
                          struct error *error)
{
    const struct document *stored = NULL;
    const struct outcome *trouble = NULL;
    for (size_t i = 0; i < count && stored == NULL; i++) {
        stored = is_stored(&documents[i]) ? &documents[i] : NULL;
    }
    for (const struct document *at = documents; at < documents + count; at++) {
        stored = is_stored(at) ? at : stored;
        if (is_stored(at) || record_is_blank(at->record)) {
            receipt_settle(receipt, at->at, 1, RECORD_DELIVERED);
        } else if (at->is_sent && !is_bad(parcel->spec, at, stored)) {
            trouble = trouble == NULL ? &at->outcome : trouble;
        } else if (refuse(parcel, at, receipt) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    return trouble == NULL
               ? STATUS_OK
               : error_set(error,
                           trouble->code == 403   ? STATUS_DENIED
                           : trouble->code == 404 ? STATUS_NOT_FOUND
                                                  : STATUS_UNAVAILABLE,
                           "%s rejects documents with %lld %s%s%s", url_shown(target->url).text,
                           (long long)trouble->code, trouble->type,
                           names_index(trouble->type, trouble->reason) ? ": " : PRIVATELY,
                           trouble->reason);
}

static enum status search_send(struct sink *sink, const struct target *target,
                               const struct parcel *parcel, struct receipt *receipt,
                               struct error *error)
{
    CURL *curl = sink_connector(sink)->curl;
    char url[TARGET_PATH_BYTES + 8];
    AUTO(exchange_release)
    struct exchange x = {
        .method = "POST", .url = url, .limit_ms = ANSWER_MS, .answer_max = ANSWER_MAX};
    AUTO(buf_release) struct buf body = {0};
    size_t count = min_u64(parcel->group->records - parcel->first,
                           parcel->most == 0 ? RECORDS_MAX : parcel->most);
    AUTO(free_pointer) struct document *documents = calloc(count, sizeof(*documents));
    enum status status =
        documents == NULL ? STATUS_NO_MEMORY : write_body(parcel, documents, &count, &body);
    (void)snprintf(url, sizeof(url), "%s%s_bulk", target->url,
                   target->url[strlen(target->url) - 1] == '/' ? "" : "/");
    x.body = buf_bytes(&body);
    status =
        status == STATUS_OK ? exchange_header(&x, "Content-Type", "application/x-ndjson") : status;
    status = status == STATUS_OK ? exchange_login(&x, target) : status;
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    receipt->tried = count;
    if (body.size > 0) { /* else there is no JSON in all of it */
        status = exchange_run(curl, target, &x, error);
        if (status == STATUS_OK && x.code != 200) {
            status = exchange_refused(&x, target, error);
            reason_hide_after(error->text, RESPONSE_WORDS);
        }
        if (status == STATUS_OK && !read_outcomes(&x.answer, documents, count)) {
            status = error_set(error, STATUS_UNAVAILABLE,
                               "the response of %s is not that of Elasticsearch or OpenSearch",
                               url_shown(target->url).text);
        }
    }
    return status == STATUS_OK ? settle(target, parcel, documents, count, receipt, error) : status;
}

static enum status search_try(CURL *curl, const struct target *target, struct error *error)
{
    return http_try_get(curl, target, NULL, true, error);
}

static enum status try_search(const struct destination_trial *trial, struct error *error)
{
    return http_try(trial, search_try, error);
}

static enum status send_to_search(const struct sending *s, const struct place *place,
                                  struct progress *progress, struct error *error)
{
    return http_send(s, place, progress, search_send, error);
}

const struct destination search_destination = {.failure_type = FAILED_SEARCH,
                                               .metric = DESTINATION_METRIC(SEARCH),
                                               .give_up = search_give_up,
                                               .try = try_search,
                                               .send = send_to_search};
