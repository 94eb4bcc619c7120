/* Reads a record of a topic. The value is decoded if it has a registry's header, and is then read like any
 * other. Each of its rows is completed with the columns that come from the key, the headers, the create
 * time, the partition and the offset. */
#include <stdio.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "lib/serde/framed.h"
#include "lib/sql/record/internal.h"
#include "proto/wire/details.h"

/* ---- a registry's header ---- */

bool parts_framing(const struct record_parts *parts, struct bytes data, enum framing_part part,
                   struct framing *out)
{
    bool is_empty = part == FRAMING_VALUE && data.size == 0;
    return !(is_empty && parts->is_tombstone) &&
           framing_find(is_empty ? bytes_of("", 0) : data, parts->headers, part, out);
}

bool framed_as_json(struct bytes data, enum framing_part part, const struct schema_finder *schemas,
                    const struct record_sink *sink, struct bytes *out, struct error *why)
{
    AUTO(buf_release) struct buf json = {0};
    struct framing framing;
    if (!parts_framing(sink->parts, data, part, &framing)) {
        (void)error_set(why, STATUS_INVALID, "it lacks the header of a schema registry");
        return false;
    }
    const struct serde_schema *schema =
        schemas ? schemas->find(schemas->context, &framing, why) : NULL;
    enum status status =
        schemas && !schema ? STATUS_INVALID : framed_decode(schema, &framing, &json, NULL, why);
    *out = status == STATUS_OK ? arena_copy(sink->arena, buf_bytes(&json)) : bytes_of(NULL, 0);
    if (status == STATUS_NO_MEMORY || (status == STATUS_OK && !out->data)) {
        sink->arena->failed = true;
        (void)error_set(why, STATUS_NO_MEMORY, "it does not fit in memory");
    }
    return out->data != NULL;
}

/* ---- metadata ---- */

static bool read_bytes(const struct record_column *column, struct bytes value, struct arena *arena,
                       union cell *out, struct record_error *error)
{
    if (type_is_binary(column->type)) {
        out->text = value;
        return true;
    }
    if (!utf8_is_valid(value)) {
        coercion_with(column, bytes_of_string("bytes that are not UTF-8"), ": declare it BYTES",
                      error);
        return false;
    }
    return cell_from_text(column, value, true, arena, out, error);
}

static void write_header_value(struct json *json, struct type type, struct bytes value)
{
    if (!value.data) {
        json_null(json, NULL);
    } else {
        (type_is_binary(type) ? json_base64 : json_text)(json, NULL, value);
    }
}

/* As a map, in which the last header of a name counts, or as an array of rows with a name and a value. */
static bool read_headers(const struct record_column *column, struct bytes headers,
                         struct arena *arena, union cell *out, struct record_error *error)
{
    const struct json_shape *shape = &column->shapes[column->type.precision];
    const struct definition *fields =
        shape->is_object ? NULL : column->shapes[shape->element.precision].fields;
    AUTO(json_release) struct json json = {.compact = true};
    struct bytes name, value;
    (fields ? json_array_begin : json_object_begin)(&json, NULL);
    while (headers_next(&headers, &name, &value)) {
        if (!fields) {
            json_key(&json, name);
            write_header_value(&json, shape->element, value);
            continue;
        }
        json_object_begin(&json, NULL);
        json_key(&json, fields->spelling);
        json_text(&json, NULL, name);
        json_key(&json, fields->next->spelling);
        write_header_value(&json, fields->next->type, value);
        json_object_end(&json);
    }
    (fields ? json_array_end : json_object_end)(&json);
    arena->failed |= json.failed;
    struct json_reader text = scan_of(arena_copy(arena, buf_bytes(&json.out)), arena);
    return cell_from_nested(column, &text, out, error);
}

/* A BIGINT takes a time as milliseconds. */
static bool read_integer_part(const struct record_column *column, enum type_kind kind,
                              int64_t value, struct arena *arena, union cell *out,
                              struct record_error *error)
{
    const union cell cell = {.integer = value};
    char room[CELL_TEXT_BYTES];
    bool is_valid = kind != TYPE_TIMESTAMP || time_is_valid(value);
    if (column->type.kind == TYPE_BIGINT || (column->type.kind == kind && is_valid)) {
        out->integer = value;
        return true;
    }
    return (is_valid &&
            cell_convert(type_of(kind), cell, column->type, arena, out) == CONVERT_OK) ||
           coercion(column, cell_text(type_of(TYPE_BIGINT), cell, room), error);
}

static bool read_metadata(const struct record_column *column, const struct record_sink *sink,
                          union cell *out, uint8_t *out_is_null, struct record_error *error)
{
    const struct record_parts *parts = sink->parts;
    struct bytes bytes = parts->key;
    int64_t number = column->part == PART_OFFSET ? parts->offset : parts->partition;
    *out_is_null = 0;
    if (column->part == PART_CREATE_TIME) {
        return read_integer_part(column, TYPE_TIMESTAMP, parts->created_ms, sink->arena, out,
                                 error);
    }
    if (column->part == PART_PARTITION || column->part == PART_OFFSET) {
        *out_is_null = number < 0;
        return number < 0 ||
               read_integer_part(column, TYPE_BIGINT, number, sink->arena, out, error);
    }
    if (column->part == PART_HEADERS) {
        return read_headers(column, parts->headers, sink->arena, out, error);
    }
    if (column->part == PART_TOMBSTONE) {
        out->integer = parts->is_tombstone;
        return true;
    }
    if (column->part == PART_HEADER && !headers_find(parts->headers, column->part_name, &bytes)) {
        bytes = bytes_of(NULL, 0);
    }
    *out_is_null = bytes.data == NULL;
    return *out_is_null || read_bytes(column, bytes, sink->arena, out, error);
}

/* ---- rows ---- */

struct completion {
    struct record_reader *reader;
    const struct record_sink *sink;
    struct bytes key_json; /* for key_read_column() */
};

/* A column that is only kept, and that no query reads, becomes NULL where it does not fit. */
static bool complete_column(struct completion *c, size_t i, struct record_error *error)
{
    const struct record_column *column = &c->reader->columns[i];
    const struct record_sink *sink = c->sink;
    struct column *to = &sink->batch->columns[sink->first + i];
    size_t row = sink->batch->count;
    bool is_of_key = column->is_in_key || column->part == PART_KEY_FIELD;
    to->nulls[row] = column->part != PART_VALUE || to->nulls[row];
    if (!to->nulls[row] || column_is_skipped(column) || (is_of_key && !sink->parts->key.data)) {
        return true;
    }
    bool fits = is_of_key ? key_read_column(c->reader, i, sink, &c->key_json, error)
                          : read_metadata(column, sink, &to->cells[row], &to->nulls[row], error);
    to->nulls[row] |= !fits;
    return fits || column->is_unused;
}

static void complete_row(void *context)
{
    struct completion *c = context;
    struct record_error error; /* not zeroed: its text is long */
    bool is_good = true;
    error.offset = 0;
    error.skips_rest = false;
    const struct record_column *columns = c->reader->columns;
    const size_t total = c->reader->total;
    bool needs_values = false;
    for (size_t i = 0; is_good && i < total; i++) {
        needs_values |= columns[i].not_null | columns[i].is_key;
        if (columns[i].part != PART_VALUE || columns[i].is_in_key) {
            is_good = complete_column(c, i, &error);
        }
    }
    for (size_t i = 0; needs_values && is_good && i < total; i++) {
        is_good = null_is_allowed(c->reader, i, c->sink, &error);
    }
    if (is_good) {
        c->sink->row(c->sink->context);
    } else {
        c->sink->error(c->sink->context, &error);
    }
}

static void pass_error(void *context, const struct record_error *error)
{
    const struct completion *c = context;
    c->sink->error(c->sink->context, error);
}

static void refuse_record(const struct record_sink *sink, const char *what, const char *why)
{
    struct record_error error = {.name = "MALFORMED_RECORD"};
    (void)snprintf(error.text, sizeof(error.text), "%s, because %.210s", what, why);
    sink->error(sink->context, &error);
}

/* False: the value is read as usual. Debezium has already sent an event for the deletion. */
static bool read_tombstone(struct completion *c)
{
    const struct record_format *format = &c->reader->format;
    const struct record_sink *sink = c->sink;
    if (format->is_debezium || (format->kind == RECORD_RAW && !format->has_tombstones)) {
        return false;
    }
    if (!format->has_tombstones) {
        refuse_record(sink, "a tombstone cannot delete a row", "the table has no PRIMARY KEY");
    } else if (!sink->parts->key.data && !is_null_partition_key(sink->key)) {
        refuse_record(sink, "a tombstone cannot delete a row", "it has no key");
    } else if (format->kind != RECORD_JSON) {
        for (size_t i = 0; i < c->reader->count; i++) {
            sink->batch->columns[sink->first + i].nulls[sink->batch->count] = 1;
        }
        complete_row(c);
    } else {
        return false;
    }
    return true;
}

void record_with_parts(struct record_reader *reader, struct bytes record,
                       const struct record_sink *sink)
{
    const struct record_format *format = &reader->format;
    struct completion completion = {.reader = reader, .sink = sink};
    struct record_sink inner = *sink;
    struct error why;
    CHECK(sink->parts);
    inner.row = complete_row;
    inner.error = pass_error;
    inner.context = &completion;
    if (sink->parts->is_tombstone && read_tombstone(&completion)) {
        return;
    }
    if (sink->parts->resolver && resolved_record(reader, record, &inner)) {
        return;
    }
    const struct schema_finder *schemas = format->has_schema ? sink->parts->schemas : NULL;
    bool is_framed = (schemas && record.size > 0) ||
                     ((schemas || format->kind == RECORD_JSON) &&
                      parts_framing(sink->parts, record, FRAMING_VALUE, &(struct framing){0}));
    if (is_framed && !framed_as_json(record, FRAMING_VALUE, schemas, sink, &record, &why)) {
        refuse_record(sink, "the record cannot be read", why.text);
        return;
    }
    record_value(reader, record, &inner);
}
