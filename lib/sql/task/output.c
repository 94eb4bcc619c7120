#include "lib/sql/task/output.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/minmax.h"
#include "base/text.h"

enum { KEY_BYTES_MAX = 256, ESCAPE_BYTES_MAX = 6 };

struct key {
    uint8_t data[KEY_BYTES_MAX + 1]; /* a byte more shows whether the limit cuts a character */
    size_t size;
};

static void key_append(struct key *key, struct bytes part)
{
    size_t size = min_u64(part.size, sizeof(key->data) - key->size);
    if (size > 0) {
        memcpy(key->data + key->size, part.data, size);
        key->size += size;
    }
}

/* The columns of KEY, else what the rows are grouped by or the record's. */
static void key_of_row(const struct plan_stream *stream, const struct plan_output *output,
                       const struct batch *rows, size_t row, struct key *out)
{
    struct bytes delimiter = output->format.key_delimiter;
    if (output->key_count == 0 && !rows->columns[COLUMN_KEY].nulls[row]) {
        key_append(out, rows->columns[COLUMN_KEY].cells[row].text);
    }
    for (size_t i = 0; i < output->key_count; i++) {
        const struct column *column = &rows->columns[COLUMN_FIRST + output->key[i]];
        char room[CELL_TEXT_BYTES];
        if (i > 0) {
            key_append(out, delimiter.data ? delimiter : bytes_of("|", 1));
        }
        if (!column->nulls[row]) {
            key_append(out,
                       cell_text(stream->columns[output->key[i]].type, column->cells[row], room));
        }
    }
}

/* Appends the key of an output with a key format, however long it is. */
static size_t write_stated_key(const struct plan_stream *stream, const struct plan_output *output,
                               const struct batch *rows, size_t row, struct json *out)
{
    size_t from = out->out.size;
    if (output->key_writer) {
        record_write(output->key_writer, rows, row, COLUMN_FIRST, out);
        return out->out.size - from;
    }
    const struct column *column = &rows->columns[COLUMN_FIRST + output->key[0]];
    char room[CELL_TEXT_BYTES];
    struct bytes text = column->nulls[row] ? bytes_of_string(NULL_PARTITION_KEY)
                                           : cell_text(stream->columns[output->key[0]].type,
                                                       column->cells[row], room);
    out->failed |= buf_append(&out->out, text.data, text.size) != STATUS_OK;
    return out->out.size - from;
}

size_t output_write(const struct plan *plan, const struct plan_output *output,
                    const struct batch *rows, size_t row, struct json *out)
{
    size_t from = out->out.size;
    struct key key = {0};
    const struct plan_stream *stream = &plan->streams[output->stream];
    bool is_deletion = row_is_deletion(stream, rows, row);
    if (!is_deletion) {
        record_write(output->writer, rows, row, COLUMN_FIRST, out);
    } else if (!output->format.writes_tombstones) {
        record_write_deletion(output->writer, rows, row, COLUMN_FIRST, out);
    }
    if (output->format.key_format != KEY_FORMAT_UNSTATED) {
        return write_stated_key(stream, output, rows, row, out);
    }
    if (stream->deletion && stream->key_count == 1 &&
        rows->columns[COLUMN_FIRST + stream->key[0]].nulls[row]) {
        key_append(&key, bytes_of_string(NULL_PARTITION_KEY));
    } else if (output->format.partitioner == PARTITIONER_ROW) {
        key_of_row(stream, output, rows, row, &key);
    } else if (output->format.partitioner == PARTITIONER_RANDOM && out->out.size > from) {
        /* A row that is computed again must reach the same shard. */
        key.size = (size_t)snprintf((char *)key.data, sizeof(key.data), "%08x",
                                    crc32c(0, out->out.data + from, out->out.size - from));
    }
    struct bytes text = bytes_of(key.data, key.size);
    text = text.size > KEY_BYTES_MAX ? utf8_cut(text, KEY_BYTES_MAX) : text;
    text = text.size > 0 && utf8_is_valid(text) ? text : output->target;
    out->failed |= buf_append(&out->out, text.data, text.size) != STATUS_OK;
    return text.size;
}

/* Without writing it: the record is no larger. */
static size_t size_bound(const struct plan_stream *stream, const struct plan_output *output,
                         const struct batch *rows, size_t row)
{
    size_t size = KEY_BYTES_MAX + stream->count * (CELL_TEXT_BYTES + output->format.delimiter.size);
    for (size_t i = 0; i < stream->count; i++) {
        const struct column *column = &rows->columns[COLUMN_FIRST + i];
        bool has_text = type_has_bytes(stream->columns[i].type) && !column->nulls[row];
        size += stream->columns[i].name.size + (has_text ? column->cells[row].text.size : 0);
    }
    return size * ESCAPE_BYTES_MAX;
}

/* A key with a format is neither cut nor replaced, since its readers would get another value. */
static bool key_fits(const struct plan_stream *stream, const struct plan_output *output,
                     const struct batch *rows, size_t row)
{
    if (output->format.key_format == KEY_FORMAT_UNSTATED) {
        return true;
    }
    AUTO(json_release) struct json key = {.compact = true};
    size_t size = write_stated_key(stream, output, rows, row, &key);
    return size > 0 && size <= KEY_BYTES_MAX && utf8_is_valid(buf_bytes(&key.out));
}

static bool fits(struct plan *plan, const struct plan_output *output, const struct batch *rows,
                 size_t row)
{
    const struct plan_stream *stream = &plan->streams[output->stream];
    AUTO(json_release) struct json record = {.compact = true};
    size_t key_size = output_write(plan, output, rows, row, &record);
    char text[384];
    if (!key_fits(stream, output, rows, row)) {
        (void)snprintf(
            text, sizeof(text),
            "the row's key has %zu bytes in the stream %.*s, but must be 1 to %d bytes of UTF-8: replace such keys, as with NULLIF(k, '')",
            key_size, NAME_ARGUMENTS(output->target), KEY_BYTES_MAX);
    } else if (record.failed || record.out.size > RECORD_BYTES_MAX) {
        (void)snprintf(text, sizeof(text),
                       "the row takes %zu bytes in the stream %.*s, but a record has at most %d",
                       record.out.size, NAME_ARGUMENTS(output->target), RECORD_BYTES_MAX);
    } else {
        return true;
    }
    const struct op at = {.kind = stream->op->kind,
                          .flow = &plan->flow,
                          .pump = stream->op->pump,
                          .line = output->target_place.line,
                          .number = stream->op->number,
                          .own_time = stream->own_time,
                          .types = stream->types,
                          .width = stream->width};
    const struct flow_fault fault = {.at = &at,
                                     .fault = record.failed ? FAULT_MEMORY : FAULT_OVERFLOW,
                                     .batch = rows,
                                     .row = row,
                                     .text = text};
    plan->flow.fault(plan->flow.context, &fault);
    return false;
}

bool output_admits(struct plan *plan, size_t stream, const struct batch *rows, size_t row)
{
    const struct plan_stream *own = &plan->streams[stream];
    for (const struct plan_output *output = own->outputs; output; output = output->next) {
        if ((size_bound(own, output, rows, row) > RECORD_BYTES_MAX ||
             !key_fits(own, output, rows, row)) &&
            !fits(plan, output, rows, row)) {
            return false;
        }
    }
    return true;
}

void output_give_admitted(struct plan *plan, size_t stream, const struct batch *rows,
                          void (*output)(void *context, size_t stream, const struct batch *rows),
                          void *context)
{
    size_t refused = 0;
    while (refused < rows->count && output_admits(plan, stream, rows, refused)) {
        refused++;
    }
    if (refused == rows->count) {
        if (output) {
            output(context, stream, rows);
        }
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    struct batch *rest = batch_new(&arena, rows->width);
    if (arena.failed) {
        flow_fail(&plan->flow, "out of memory");
        return;
    }
    for (size_t row = 0; row < rows->count; row++) {
        if (row < refused || (row > refused && output_admits(plan, stream, rows, row))) {
            batch_copy_row(rows, row, rest, rest->count++, 0);
        }
    }
    if (output && rest->count > 0 && !plan->flow.failed) {
        output(context, stream, rest);
    }
}
