/* By the contract of Firehose's HTTP endpoints: a POST of JSON with the records in base64, answered
 * by 200 and the request's id. */
#include "apps/delivery/destination/http.h"
#include "apps/delivery/format/format.h"
#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/url.h"
#include "lib/objects/exchange.h"

enum { RECORDS_MAX = 500, BYTES_MAX = 4 * 1024 * 1024, ANSWER_MS = 3 * 60 * 1000 };

static enum status write_body(const struct parcel *parcel, const char *id, size_t count,
                              struct buf *out)
{
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    struct json json = {.compact = true};
    struct bytes record;
    json_object_begin(&json, NULL);
    json_string(&json, "requestId", id);
    json_number(&json, "timestamp", parcel->group->first_ms);
    json_array_begin(&json, "records");
    for (size_t i = 0; i < count && group_next(&in, &record) != NULL; i++) {
        json_object_begin(&json, NULL);
        json_base64(&json, "data", record);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    *out = json.out;
    return json.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static enum status pack(struct buf *body)
{
    struct buf packed = {0};
    enum status status = format_pack(FORMAT_GZIP, buf_bytes(body), &packed);
    buf_release(body);
    *body = packed;
    return status;
}

static enum status add_headers(const struct target *target, const struct parcel *parcel,
                               const char *id, struct exchange *x)
{
    const struct spec *spec = parcel->spec;
    const char *const lines[][2] = {
        {"Content-Type", "application/json"},
        {"X-Amz-Firehose-Protocol-Version", "1.0"},
        {"X-Amz-Firehose-Request-Id", id},
        {"X-Amz-Firehose-Source-Arn", spec->arn[0] != '\0' ? spec->arn : parcel->delivery},
        {"X-Amz-Firehose-Access-Key", target->secret},
        {"X-Amz-Firehose-Common-Attributes", spec->attributes},
        {"Content-Encoding", spec->format == FORMAT_GZIP ? "gzip" : ""}};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]) && status == STATUS_OK; i++) {
        status = lines[i][1][0] == '\0' ? STATUS_OK : exchange_header(x, lines[i][0], lines[i][1]);
    }
    return status;
}

/* Whether it is {"requestId": "ID", ...}. */
static bool names_it(const struct buf *answer, const char *id)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    bool more = answer->size > 0 && json_take(&json, '{') && !json_take(&json, '}');
    while (more) {
        struct bytes name, value;
        if (json_read_name(&json, &name) != STATUS_OK) {
            return false;
        }
        if (bytes_equal(name, bytes_of_string("requestId"))) {
            return json_peek(&json) == '"' && json_read_string(&json, &value) == STATUS_OK &&
                   bytes_equal(value, bytes_of_string(id));
        }
        more = json_skip(&json) == STATUS_OK && json_take(&json, ',');
    }
    return false;
}

static enum status endpoint_send(struct sink *sink, const struct target *target,
                                 const struct parcel *parcel, struct receipt *receipt,
                                 struct error *error)
{
    CURL *curl = sink_connector(sink)->curl;
    AUTO(exchange_release)
    struct exchange x = {.method = "POST", .url = target->url, .limit_ms = ANSWER_MS};
    AUTO(buf_release) struct buf body = {0};
    char id[PARCEL_ID_BYTES];
    size_t count = parcel_count(parcel, RECORDS_MAX, BYTES_MAX);
    receipt->tried = count;
    parcel_id(parcel, count, id);
    enum status status = write_body(parcel, id, count, &body);
    status = status == STATUS_OK && parcel->spec->format == FORMAT_GZIP ? pack(&body) : status;
    status = status == STATUS_OK ? add_headers(target, parcel, id, &x) : status;
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    x.body = buf_bytes(&body);
    status = exchange_run(curl, target, &x, error);
    if (status == STATUS_OK && x.code != 200) {
        status = exchange_refused(&x, target, error);
        reason_hide_after(error->text, RESPONSE_WORDS);
        /* Without a limit on retries, one record that it calls invalid would block the shard. So
         * such a batch is halved like one that is too large, down to that record. */
        bool blames_records = (x.code == 400 || x.code == 422) && parcel->spec->retry_ms == 0;
        return blames_records ? STATUS_TOO_LARGE : status;
    }
    if (status == STATUS_OK && !names_it(&x.answer, id)) {
        return error_set(error, STATUS_UNAVAILABLE,
                         "%s responded with 200, but without the request's id",
                         url_shown(target->url).text);
    }
    receipt_settle(receipt, parcel->first, status == STATUS_OK ? count : 0, RECORD_DELIVERED);
    return status;
}

static enum status endpoint_try(CURL *curl, const struct target *target, struct error *error)
{
    return http_try_get(curl, target, "X-Amz-Firehose-Access-Key", true, error);
}

static enum status try_endpoint(const struct destination_trial *trial, struct error *error)
{
    return http_try(trial, endpoint_try, error);
}

static enum status send_to_endpoint(const struct sending *s, const struct place *place,
                                    struct progress *progress, struct error *error)
{
    return http_send(s, place, progress, endpoint_send, error);
}

const struct destination http_destination = {.failure_type = FAILED_ENDPOINT,
                                             .metric = DESTINATION_METRIC(HTTP),
                                             .try = try_endpoint,
                                             .send = send_to_endpoint};
