#include "apps/analytics/tables/tables.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "apps/analytics/definition/calls.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/derived_stream.h"
#include "base/random.h"

enum { PIECES_MAX = TABLE_BYTES_MAX / TABLE_PIECE_BYTES, WAIT_MS = 500, READ_BYTES = 4 << 20 };

static size_t piece_count(const struct stored_table *table)
{
    return (table->size + (size_t)TABLE_PIECE_BYTES - 1) / TABLE_PIECE_BYTES;
}

static size_t piece_size(const struct stored_table *table, size_t number)
{
    size_t rest = table->size - number * TABLE_PIECE_BYTES;
    return rest < TABLE_PIECE_BYTES ? rest : TABLE_PIECE_BYTES;
}

/* ---- writing ---- */

struct writer {
    struct weir_producer *producer;
    atomic_bool has_failed;
    struct weir_error failure; /* the first; written on the client's thread before has_failed */
};

static void on_ack(const struct weir_ack *ack, void *context)
{
    struct writer *writer = context;
    if (ack->status != WEIR_OK && !atomic_load(&writer->has_failed)) {
        (void)call_fail(&writer->failure, ack->status, ack->text ? ack->text : "a put has failed");
        atomic_store(&writer->has_failed, true);
    }
}

static enum weir_status writer_put(struct writer *writer, size_t number, struct bytes piece,
                                   struct weir_error *error)
{
    char key[24];
    const struct weir_record record = {.key = key,
                                       .key_size =
                                           (size_t)snprintf(key, sizeof(key), "%zu", number),
                                       .data = piece.data,
                                       .data_size = piece.size,
                                       .context = writer};
    if (atomic_load(&writer->has_failed)) {
        *error = writer->failure;
        return error->status;
    }
    enum weir_status status = weir_put(writer->producer, &record, on_ack);
    return status == WEIR_OK ? WEIR_OK
                             : call_fail(error, status, "a chunk of the table was rejected");
}

/* `status`: of what was done so far. OK: every piece is stored. */
static enum weir_status writer_close(struct writer *writer, enum weir_status status,
                                     struct weir_error *error)
{
    if (status == WEIR_OK && writer->producer) {
        status = weir_producer_flush(writer->producer, error);
    }
    weir_producer_close(writer->producer);
    if (status == WEIR_OK && atomic_load(&writer->has_failed)) {
        *error = writer->failure;
        return error->status;
    }
    return status;
}

enum weir_status table_stream_put(struct weir_client *client, struct bytes file,
                                  uint32_t timeout_ms, struct stored_table *out,
                                  struct weir_error *error)
{
    CHECK(file.size > 0 && file.size <= TABLE_BYTES_MAX);
    struct writer writer = {0};
    uint64_t id;
    *out = (struct stored_table){.size = (uint32_t)file.size,
                                 .checksum = crc32c(0, file.data, file.size)};
    random_fill(&id, sizeof(id));
    (void)snprintf(out->stream, sizeof(out->stream), TABLE_STREAM_PREFIX "%016" PRIx64, id);
    enum weir_status status =
        call_create(client, out->stream, 1, TABLE_RETENTION_HOURS, timeout_ms, error);
    if (status == WEIR_OK) {
        status = weir_producer_open(client, out->stream, &(struct weir_producer_options){0},
                                    timeout_ms, &writer.producer, error);
    }
    for (size_t i = 0; status == WEIR_OK && i < piece_count(out); i++) {
        status = writer_put(&writer, i,
                            bytes_of(file.data + i * TABLE_PIECE_BYTES, piece_size(out, i)), error);
    }
    return writer_close(&writer, status, error);
}

/* ---- reading ---- */

struct scan {
    struct weir_client *client;
    const struct stored_table *table;
    uint32_t timeout_ms;
    struct table_cancel cancel;
    bool seen[PIECES_MAX];
    size_t seen_count;
    /* Where pieces go that were not seen before; both may be NULL. */
    uint8_t *file;
    struct writer *writer;
};

/* SIZE_MAX: the record is no piece of this table. */
static size_t number_of(const struct stored_table *table, const struct weir_read_record *record)
{
    size_t number = 0;
    for (size_t i = 0; i < record->key_size; i++) {
        if (record->key[i] < '0' || record->key[i] > '9' || number >= PIECES_MAX) {
            return SIZE_MAX;
        }
        number = number * 10 + (size_t)(record->key[i] - '0');
    }
    bool is_piece = record->key_size > 0 && number < piece_count(table) &&
                    record->data_size == piece_size(table, number);
    return is_piece ? number : SIZE_MAX;
}

static enum weir_status take_records(struct scan *scan, const struct weir_records *records,
                                     struct weir_error *error)
{
    enum weir_status status = WEIR_OK;
    for (size_t i = 0; status == WEIR_OK && i < records->count; i++) {
        const struct weir_read_record *record = &records->records[i];
        size_t number = number_of(scan->table, record);
        if (number == SIZE_MAX || scan->seen[number]) {
            continue;
        }
        scan->seen[number] = true;
        scan->seen_count++;
        if (scan->file) {
            memcpy(scan->file + number * TABLE_PIECE_BYTES, record->data, record->data_size);
        }
        if (scan->writer) {
            status =
                writer_put(scan->writer, number, bytes_of(record->data, record->data_size), error);
        }
    }
    return status;
}

/* From the records that arrived at `since_ms` (0: from the oldest), until all pieces were seen or the
 * stream has no more. */
static enum weir_status scan_stream(struct scan *scan, uint64_t since_ms, struct weir_error *error)
{
    const struct weir_reader_options from = {.from = since_ms > 0 ? WEIR_AT_TIMESTAMP
                                                                  : WEIR_TRIM_HORIZON,
                                             .timestamp_ms = since_ms,
                                             .read_bytes = READ_BYTES,
                                             .confirm_tip = true};
    struct weir_reader *reader = NULL;
    enum weir_status status = weir_reader_open(scan->client, scan->table->stream, 0, &from,
                                               scan->timeout_ms, &reader, error);
    bool is_at_end = false;
    for (uint32_t waited_ms = 0;
         status == WEIR_OK && !is_at_end && scan->seen_count < piece_count(scan->table);) {
        struct weir_records *records = NULL;
        if (scan->cancel.is_wanted != NULL && scan->cancel.is_wanted(scan->cancel.context)) {
            status = call_fail(error, WEIR_CANCELLED, "the read was cancelled");
        } else if (waited_ms > scan->timeout_ms) {
            status = call_fail(error, WEIR_TIMEOUT, "no broker responds with its records");
        } else {
            status = weir_reader_get(reader, WAIT_MS, &records, error);
        }
        if (status == WEIR_OK) {
            is_at_end = records->at_tip || records->ended || records->damaged;
            waited_ms = records->count > 0 ? 0 : waited_ms + WAIT_MS;
            status = take_records(scan, records, error);
        }
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return status;
}

static enum weir_status check_whole(const struct scan *scan, enum weir_status status,
                                    struct weir_error *error)
{
    return status != WEIR_OK || scan->seen_count == piece_count(scan->table)
               ? status
               : call_fail(error, WEIR_CORRUPT, "a part of it is missing from its stream");
}

enum weir_status table_stream_get(struct weir_client *client, const struct stored_table *table,
                                  uint32_t timeout_ms, struct table_cancel cancel, struct buf *out,
                                  struct weir_error *error)
{
    CHECK(out->size == 0 && table->size > 0 && table->size <= TABLE_BYTES_MAX);
    if (buf_reserve(out, table->size) != STATUS_OK) {
        return call_lacks_memory(error);
    }
    struct scan scan = {.client = client,
                        .table = table,
                        .timeout_ms = timeout_ms,
                        .cancel = cancel,
                        .file = out->data};
    enum weir_status status = check_whole(&scan, scan_stream(&scan, 0, error), error);
    if (status == WEIR_OK && crc32c(0, out->data, table->size) != table->checksum) {
        return call_fail(error, WEIR_CORRUPT,
                         "its stream does not contain the data that was stored");
    }
    out->size = status == WEIR_OK ? table->size : 0;
    return status;
}

enum weir_status table_stream_renew(struct weir_client *client, const struct stored_table *table,
                                    uint64_t now_ms, uint32_t timeout_ms,
                                    struct table_cancel cancel, struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    enum weir_status status =
        weir_stream_describe(client, table->stream, false, timeout_ms, &stream, error);
    if (status != WEIR_OK) {
        return status;
    }
    uint64_t half_ms = (uint64_t)stream->retention_hours * 3600 * 1000 / 2;
    bool is_young = stream->created_ms + half_ms >= now_ms;
    weir_stream_free(stream);
    if (is_young) {
        return WEIR_OK;
    }
    struct scan scan = {
        .client = client, .table = table, .timeout_ms = timeout_ms, .cancel = cancel};
    status = scan_stream(&scan, now_ms - half_ms, error);
    if (status != WEIR_OK || scan.seen_count == piece_count(table)) {
        return status;
    }
    struct writer writer = {0};
    scan.writer = &writer;
    status = weir_producer_open(client, table->stream, &(struct weir_producer_options){0},
                                timeout_ms, &writer.producer, error);
    status = status == WEIR_OK ? scan_stream(&scan, 0, error) : status;
    return check_whole(&scan, writer_close(&writer, status, error), error);
}
