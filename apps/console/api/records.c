/* Records: the newest, one, a put, and downloads. */
#include <inttypes.h>

#include "apps/cli/common/text.h"
#include "apps/cli/data/pick.h"
#include "apps/console/api/shared.h"
#include "apps/console/records/newest.h"
#include "apps/console/records/scan.h"
#include "base/hash_key.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/text.h"
#include "client/admin/stream_details.h"
#include "client/producer/transcode.h"
#include "lib/gzip/gzip.h"
#include "lib/kafka_batch/whole.h"
#include "lib/record/csv_write.h"
#include "lib/record/details.h"

enum { PART_BYTES = 64 * 1024, PUT_MS = 10000, PIECE_BYTES = 256 * 1024, DRAIN_POLL_MS = 5 };

void handle_records(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, true);
    struct list_page page;
    if (stream == NULL || !page_open(&page, call)) {
        return;
    }
    struct newest newest = {.wanted = page.limit, .rows = record_rows_take(call, page.limit)};
    if (newest.rows == NULL) {
        return;
    }
    json_number(&call->json, "unread_shards", newest_read_stream(&newest, call, stream));
    newest_sort(&newest);
    json_array_begin(&call->json, "records");
    for (size_t i = newest.count; i-- > 0;) {
        record_row_write(&newest.rows[i], &call->json);
    }
    json_array_end(&call->json);
}

/* ---- one record ---- */

static void read_named(struct call *call,
                       bool (*on_record)(const struct shown_record *shown, void *context),
                       void *context)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    uint64_t shard = params_number(&call->params, "shard", 0);
    struct weir_read_record wanted = {
        .sub_sequence = (uint32_t)params_number(&call->params, "sub_sequence", 0)};
    struct weir_position first;
    if (stream == NULL) {
        return;
    }
    if (weir_sequence_number_parse(params_text(&call->params, "sequence"), &wanted.position) !=
            WEIR_OK ||
        weir_sequence_number_parse(stream->shards[shard].first_sequence_number, &first) !=
            WEIR_OK ||
        wanted.position.shard != shard ||
        wanted.position.shard_created_s != first.shard_created_s) {
        call_fail(call, FAULT_INVALID, "this is not a sequence number of shard %" PRIu64 " of %s",
                  shard, stream->name);
        return;
    }
    reading_visit_one(call, stream, &wanted, on_record, context);
}

/* `offset` is also that of the decoded part, so that a large record can be read in either form. */
static void write_decoded(struct call *call, const struct shown_record *shown)
{
    struct bytes data = bytes_of(shown->readable.data, shown->readable.data_size);
    if (shown->problem != NULL) {
        json_string(&call->json, "decoding_problem", shown->problem);
    }
    if (shown->is_data_decoded) {
        size_t offset = min_u64(params_number(&call->params, "offset", 0), data.size);
        json_object_begin(&call->json, "decoded");
        json_number(&call->json, "offset", offset);
        json_number(&call->json, "total", data.size);
        json_base64(&call->json, "data_base64",
                    bytes_of(data.data + offset, min_u64(data.size - offset, PART_BYTES)));
        json_object_end(&call->json);
    }
}

static bool on_shown_record(const struct shown_record *shown, void *context)
{
    const struct weir_read_record *record = shown->stored;
    AUTO(buf_release) struct buf plain = {0};
    struct call *call = context;
    struct bytes data = bytes_of(record->data, record->data_size);
    struct record_row row = {0};
    bool is_truncated = false;
    record_row_fill(&row, shown);
    if (row.is_gzip && params_number(&call->params, "raw", false) == 0) {
        is_truncated = gzip_unpack(data, UNPACKED_BYTES_MAX, &plain) != STATUS_OK;
        data = buf_bytes(&plain);
    }
    size_t offset = min_u64(params_number(&call->params, "offset", 0), data.size);
    record_row_write_head(&row, &call->json);
    details_write(shown->details, &call->json);
    write_decoded(call, shown);
    json_number(&call->json, "offset", offset);
    json_number(&call->json, "total", data.size);
    json_bool(&call->json, "truncated", is_truncated);
    json_base64(&call->json, "data_base64",
                data.size == 0
                    ? data
                    : bytes_of(data.data + offset, min_u64(data.size - offset, PART_BYTES)));
    return false;
}

void handle_record(struct call *call)
{
    read_named(call, on_shown_record, call);
}

/* The stream exists, so its name has no character that would need quoting. */
static struct response_head begin_download(struct call *call, const char *suffix)
{
    call->has_replied = true;
    return (struct response_head){.status = 200,
                                  .type = "application/octet-stream",
                                  .disposition =
                                      call_format(call, "attachment; filename=\"%s.%s\"",
                                                  params_text(&call->params, "stream"), suffix)};
}

static bool on_downloaded_record(const struct shown_record *shown, void *context)
{
    const struct weir_read_record *record = shown->stored;
    struct call *call = context;
    struct buf body = {0};
    if (buf_append(&body, record->data, record->data_size) == STATUS_OK) {
        const struct response_head head =
            begin_download(call, call_format(call, "%u.%" PRIu64 ".bin", record->position.shard,
                                             record->position.offset));
        response_send(&call->response, &head, &body);
    } else {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
    }
    return false;
}

void handle_download(struct call *call)
{
    read_named(call, on_downloaded_record, call);
}

/* ---- export ---- */

struct exporter {
    struct call *call;
    struct record_scan *scan;
    struct json piece;
    bool is_csv;
    uint64_t left; /* records */
};

static enum status write_csv(const char *shard, const struct shown_record *shown, struct buf *out)
{
    const struct weir_read_record *record = shown->stored;
    AUTO(buf_release) struct buf encoded = {0};
    AUTO(json_release) struct json details = {0};
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES], arrival[TEXT_TIME_BYTES];
    struct bytes data = bytes_of(record->data, record->data_size);
    weir_sequence_number(&record->position, sequence);
    text_time(record->position.arrival_ms, arrival);
    if (data.size > 0 && (!utf8_is_valid(data) || memchr(data.data, '\0', data.size) != NULL)) {
        if (buf_reserve(&encoded, base64_encoded_size(data.size)) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
        base64_encode(data, encoded.data);
        encoded.size = base64_encoded_size(data.size);
        data.size = 0;
    }
    const struct bytes cells[] = {bytes_of_string(shard),
                                  bytes_of_string(sequence),
                                  bytes_of_string(arrival),
                                  bytes_of(record->key, record->key_size),
                                  data,
                                  buf_bytes(&encoded)};
    details_write_as(NULL, shown->details, &details);
    enum status status = details.failed ? STATUS_NO_MEMORY : STATUS_OK;
    for (size_t i = 0; i < sizeof(cells) / sizeof(cells[0]) && status == STATUS_OK; i++) {
        status = csv_write_cell(cells[i], ",", out);
    }
    return status == STATUS_OK ? csv_write_cell(buf_bytes(&details.out), "\r\n", out) : status;
}

/* Waits for a slow client. False: the export has failed. */
static bool send_piece(struct exporter *exporter)
{
    struct call *call = exporter->call;
    response_write(&call->response, buf_bytes(&exporter->piece.out));
    exporter->piece.out.size = 0;
    while (response_backlog(&call->response) > 0 && !call_is_cancelled(call)) {
        clock_sleep_ms(DRAIN_POLL_MS);
    }
    return !exporter->piece.failed && !call_is_cancelled(call);
}

static bool on_exported_record(const struct shown_record *shown, void *context)
{
    const struct shown_record stored = shown_as_stored(shown->stored, shown->details);
    struct exporter *exporter = context;
    const char *shard = exporter->scan->stream->shards[shown->stored->position.shard].id;
    if (!record_scan_matches(exporter->scan, shown)) {
        return exporter->call->fault == FAULT_NONE;
    }
    if (exporter->is_csv) {
        exporter->piece.failed |= write_csv(shard, shown, &exporter->piece.out) != STATUS_OK;
    } else {
        pick_print(&(const struct pick){.is_json = true, .shows_details = true}, NULL, shard,
                   &stored, &exporter->piece);
    }
    return --exporter->left > 0 && (exporter->piece.out.size < PIECE_BYTES || send_piece(exporter));
}

void handle_export(struct call *call)
{
    AUTO(record_scan_release) struct record_scan scan = {0};
    const char *format = params_text(&call->params, "format");
    struct exporter exporter = {.call = call,
                                .scan = &scan,
                                .is_csv = strcmp(format, "csv") == 0,
                                .left = params_number(&call->params, "limit", UINT64_MAX)};
    if (!record_scan_open(&scan, call)) {
        return;
    }
    const struct response_head head = begin_download(call, format);
    response_begin(&call->response, &head);
    if (exporter.is_csv) {
        response_write(
            &call->response,
            bytes_of_string(
                "shard,sequence_number,arrival,partition_key,data,data_base64,details\r\n"));
    }
    scan.reading.on_record = on_exported_record;
    scan.reading.context = &exporter;
    if (exporter.left > 0) {
        reading_run(&scan.reading);
    }
    /* An incomplete file must not look like a whole one. */
    response_end(&call->response, !send_piece(&exporter) || call->fault != FAULT_NONE ||
                                      scan.reading.unavailable > 0);
    json_release(&exporter.piece);
}

/* ---- put ---- */

struct putting {
    struct call *call;
    struct weir_record record; /* `data` is NULL if the original's is kept */
    struct recent_put put;
};

static bool take_record(struct call *call, struct weir_record *out)
{
    const struct param *key = params_find(&call->params, "partition_key"),
                       *text = params_find(&call->params, "data"),
                       *encoded = params_find(&call->params, "data_base64");
    bool has_original = params_find(&call->params, "sequence") != NULL;
    struct bytes data = text != NULL ? text->text : (struct bytes){0};
    if (text != NULL ? encoded != NULL : encoded == NULL && !has_original) {
        call_fail(call, FAULT_INVALID, "give either data or data_base64");
    } else if (key != NULL ? key->text.size == 0 : !has_original) {
        call_fail(call, FAULT_INVALID, "the partition key is empty");
    } else if (encoded != NULL) {
        uint8_t *decoded = call_take(call, base64_decoded_max(encoded->text.size), 1);
        if (decoded == NULL || base64_decode(encoded->text, decoded, &data.size) != BASE64_OK) {
            call_fail(call, FAULT_INVALID, "data_base64 is not base64");
        }
        data.data = decoded;
    }
    *out = (struct weir_record){.key = key != NULL ? key->text.data : NULL,
                                .key_size = key != NULL ? key->text.size : 0,
                                .data = data.data,
                                .data_size = data.size};
    return call->fault == FAULT_NONE;
}

/* A form that was edited and sent with the same id is another record. */
static uint64_t digest_of(const struct params *params)
{
    static const char *const names[] = {"id",          "stream",   "partition_key", "data",
                                        "data_base64", "sequence", "sub_sequence"};
    uint64_t digest = 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        digest = idmap_mix(digest ^ hash_key_of_partition_key(params_bytes(params, names[i])).low);
    }
    return digest;
}

/* With `details`, it becomes a record of Kafka's. */
static void put_record(struct putting *putting, const struct weir_record_details *details)
{
    struct call *call = putting->call;
    struct weir_record record = putting->record;
    struct weir_producer_options options = {.delivery_timeout_ms = PUT_MS};
    const char *stream = params_text(&call->params, "stream");
    struct weir_producer *producer = NULL;
    AUTO(buf_release) struct buf wrapped = {0};
    if (details != NULL) {
        if (whole_wrap(details, bytes_of(record.key, record.key_size),
                       bytes_of(record.data, record.data_size), &wrapped) != STATUS_OK) {
            call_fail(call, FAULT_UNAVAILABLE, "out of memory");
            return;
        }
        record.data = wrapped.data;
        record.data_size = wrapped.size;
        record.mark.low = 1; /* producer_transcode() needs an identity, and that a mark */
        options.identity = call_format(call, "console/%" PRIx64, random_u64());
    }
    enum weir_status status =
        weir_producer_open(call->client, stream, &options, PUT_MS, &producer, &call->error);
    if (status == WEIR_OK) {
        if (details != NULL) {
            producer_transcode(producer, whole_transcode);
        }
        status = weir_put_wait(producer, &record, &putting->put.position, &call->error);
        weir_producer_close(producer);
    } else if (status == WEIR_NOT_FOUND) { /* or hidden from this user */
        (void)call_require(call, ACCESS_kinesis_PutRecords, "stream", stream);
    }
    putting->put.is_stored = call_ok(call, status);
}

/* Whether a partition key and data are all of the record. */
static bool is_plain(const struct shown_record *shown)
{
    const struct weir_record_details *details = shown->details;
    const struct bytes key = bytes_of(shown->stored->key, shown->stored->key_size);
    return key.size > 0 && (details == NULL ||
                            (bytes_equal(details_key(details), key) && details->header_count == 0 &&
                             !details->is_tombstone &&
                             details->created_ms == (int64_t)shown->stored->position.arrival_ms));
}

/* The reading goes on to the next record if the named one is gone. */
static bool is_named(const struct call *call, const struct weir_read_record *record)
{
    struct weir_position named;
    return weir_sequence_number_parse(params_text(&call->params, "sequence"), &named) == WEIR_OK &&
           named.offset == record->position.offset &&
           params_number(&call->params, "sub_sequence", 0) == record->sub_sequence;
}

/* What the request lacks is the original's. A record whose producer chose the shard goes to the first
 * hash key of that shard, which stays in the same partition through all splits. */
static bool on_original(const struct shown_record *shown, void *context)
{
    struct putting *putting = context;
    struct call *call = putting->call;
    struct weir_record *record = &putting->record;
    const struct weir_read_record *original = shown->stored;
    const struct bytes key = bytes_of(original->key, original->key_size);
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    if (stream == NULL || !is_named(call, original)) {
        call_fail(call, FAULT_NOT_FOUND, "the record is gone: it may have expired");
        return false;
    }
    if (shown->details == NULL && admin_stream_attributes(stream)->kafka != NULL) {
        call_fail(call, FAULT_UNAVAILABLE,
                  "the record's broker is too old to tell its key and headers: finish the upgrade");
        return false;
    }
    const struct weir_shard *shard = &stream->shards[original->position.shard];
    struct weir_record_details details =
        shown->details != NULL ? *shown->details : (struct weir_record_details){.created_ms = -1};
    if (record->key != NULL) {
        details.key = record->key;
        details.key_size = record->key_size;
    } else {
        record->key = key.size > 0 ? (const void *)key.data : "-"; /* only the details are stored */
        record->key_size = max_u64(key.size, 1);
        record->explicit_hash_key =
            is_plain(shown) && shard_has_key(shard, key) ? NULL : shard->hash_first;
    }
    details.is_tombstone &= record->data == NULL;
    if (record->data == NULL) {
        record->data = original->data;
        record->data_size = original->data_size;
    }
    put_record(putting, is_plain(shown) ? NULL : &details);
    return false;
}

static void write_position(struct call *call, const struct weir_position *position)
{
    AUTO(stream_release) struct weir_stream *stream = NULL;
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    const double *partitions =
        weir_stream_describe_cached(call->client, params_text(&call->params, "stream"), false,
                                    PUT_MS, &stream, NULL) == WEIR_OK &&
                position->shard < stream->shard_count
            ? shard_partitions(call, stream)
            : NULL;
    weir_sequence_number(position, sequence);
    json_number(&call->json, "shard", position->shard);
    json_figure(&call->json, "partition",
                partitions != NULL ? partitions[position->shard] : UNKNOWN);
    json_string(&call->json, "sequence_number", sequence);
}

void handle_put(struct call *call)
{
    struct user_session *session = call->session;
    struct putting putting = {.call = call, .put.digest = digest_of(&call->params)};
    size_t at = 0;
    if (!take_record(call, &putting.record)) {
        return;
    }
    LOCKED(&session->puts.lock);
    while (at < PUTS_REMEMBERED && session->puts.recent[at].digest != putting.put.digest) {
        at++;
    }
    if (at < PUTS_REMEMBERED) {
        putting.put = session->puts.recent[at];
    } else if (params_find(&call->params, "sequence") != NULL) {
        read_named(call, on_original, &putting);
    } else {
        put_record(&putting, NULL);
    }
    if (at == PUTS_REMEMBERED && (putting.put.is_stored || call->fault == FAULT_UNCERTAIN)) {
        session->puts.recent[session->puts.next++ % PUTS_REMEMBERED] = putting.put;
    }
    if (putting.put.is_stored) {
        write_position(call, &putting.put.position);
    } else {
        call_fail(call, FAULT_UNCERTAIN, "an earlier attempt may have stored this record");
    }
}
