#include "lib/record/file/objects.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "lib/gzip/gzip.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/file/file.h"

/* Each row repeats the header's names, and each error is longer than its row. This bounds what one
 * record can become. */
enum { EXPANDED_MAX = 128 * 1024 * 1024, ERROR_BYTES = 512 };

const char *const input_format_names[] = {
#define X(constant, name) name,
    INPUT_FORMATS(X)
#undef X
        NULL};

enum status record_unpack(struct bytes *record, struct buf *room, struct error *error)
{
    if (!gzip_is_packed(*record)) {
        return STATUS_OK;
    }
    enum status status = gzip_unpack(*record, RECORD_UNPACKED_MAX, room);
    if (status == STATUS_OK) {
        *record = buf_bytes(room);
    }
    return status == STATUS_TOO_LARGE
               ? error_set(error, STATUS_INVALID, "the decompressed record is larger than 20 MiB")
           : status == STATUS_CORRUPT
               ? error_set(error, STATUS_INVALID,
                           "the gzip data is damaged or cut off: put a file with weir put --rows")
           : gzip_is_packed(*record) && status == STATUS_OK
               ? error_set(error, STATUS_INVALID, "the record is compressed twice")
               : status;
}

static enum status reject_part(const struct file_row *row, const struct object_sink *sink)
{
    AUTO(buf_release) struct buf part = {0};
    char why[sizeof(row->error.text) + 32];
    if (row->error.status == STATUS_NO_MEMORY ||
        buf_append(&part, row->header.data, row->header.size) != STATUS_OK ||
        buf_append(&part, row->data.data, row->data.size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(why, sizeof(why), "line %" PRIu64 ": %s", row->line, row->error.text);
    return sink->reject(sink->context, buf_bytes(&part), why);
}

static enum status give_change(struct file_row *row, struct debezium_options options,
                               const struct object_sink *sink)
{
    AUTO(json_release) struct json change = {.compact = true};
    enum status status = debezium_read(row->data, options, &change, &row->error);
    return status == STATUS_OK          ? sink->object(sink->context, buf_bytes(&change.out))
           : status == STATUS_INVALID   ? reject_part(row, sink)
           : status == STATUS_NOT_FOUND ? STATUS_OK
                                        : status;
}

static bool is_flattened(const struct input_options *input, struct bytes object)
{
    return input->debezium.reads_flattened && !change_is_tombstone(debezium_flattened(object));
}

static enum status give_rows(struct file_reader *reader, struct bytes record,
                             const struct input_options *input, const struct object_sink *sink)
{
    enum status status = STATUS_OK;
    struct file_row row;
    size_t expanded = 0;
    enum file_event event;
    while (status == STATUS_OK && (event = file_next(reader, &row)) != FILE_END) {
        CHECK(event == FILE_ROW || event == FILE_BAD_ROW || event == FILE_FAILED);
        if (event == FILE_FAILED) {
            row.data = expanded == 0 && row.header.size == 0 ? record : row.data;
            return reject_part(&row, sink);
        }
        expanded += row.data.size + (event == FILE_ROW ? 0 : row.header.size + ERROR_BYTES);
        if (expanded > EXPANDED_MAX) {
            file_abandon(reader, "the rows of the record take more than 128 MiB");
        }
        status = event == FILE_BAD_ROW ? reject_part(&row, sink)
                 : input->format == INPUT_DEBEZIUM || is_flattened(input, row.data)
                     ? give_change(&row, input->debezium, sink)
                     : sink->object(sink->context, row.data);
    }
    /* Otherwise a file that was put line by line would vanish. */
    return status == STATUS_OK && expanded == 0 && row.header.size > 0
               ? sink->reject(
                     sink->context, record,
                     "the record has a header and no rows: put a file with weir put --rows")
               : status;
}

enum status record_objects(struct bytes record, struct input_options input,
                           const struct object_sink *sink)
{
    AUTO(buf_release) struct buf room = {0};
    enum input_format format =
        input.format == INPUT_RAW && is_flattened(&input, record) ? INPUT_JSON : input.format;
    struct error error;
    bool is_csv = format == INPUT_CSV || format == INPUT_CSV_HEADER;
    const struct file_options options = {
        .format = is_csv ? FILE_CSV : FILE_JSON,
        .delimiter = format == INPUT_CSV && input.delimiter == 0 ? ',' : input.delimiter,
        .columns = input.columns,
        .keeps_text = !input.finds_types,
        .is_by_position = format == INPUT_CSV};
    CHECK(format != INPUT_CSV || input.columns != NULL);
    enum status status = format == INPUT_RAW ? STATUS_OK : record_unpack(&record, &room, &error);
    if (status != STATUS_OK) {
        return status == STATUS_INVALID ? sink->reject(sink->context, record, error.text) : status;
    }
    if (format == INPUT_RAW || (!is_csv && change_is_tombstone(record))) {
        /* Debezium's tombstone follows an event that has deleted the row. */
        return format == INPUT_DEBEZIUM ? STATUS_OK : sink->object(sink->context, record);
    }
    struct file_reader *reader = file_reader_new(&options);
    if (reader == NULL) {
        return STATUS_NO_MEMORY;
    }
    file_feed(reader, record);
    file_feed(reader, bytes_of("", 0));
    status = give_rows(reader, record, &input, sink);
    file_reader_free(reader);
    return status;
}
