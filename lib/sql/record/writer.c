#include "base/hex.h"
#include "lib/sql/record/internal.h"

struct record_writer {
    enum record_kind kind;
    struct bytes delimiter;
    const struct record_column *columns;
    size_t count;
    struct bytes *keys; /* of JSON: `{"name":`, `,"name":` */
    bool has_iso_times, has_raw_bytes;
    size_t first; /* the first column that is written; `count`: none is */
};

struct record_writer *record_writer_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count)
{
    struct record_writer *writer = arena_take(arena, sizeof(*writer));
    struct bytes *keys = arena_take(arena, (count + 1) * sizeof(*keys));
    if (!writer || !keys) {
        return NULL;
    }
    *writer =
        (struct record_writer){format->kind,          format->delimiter,     columns, count, keys,
                               format->has_iso_times, format->has_raw_bytes, count};
    writer->delimiter = format->delimiter.size > 0 ? format->delimiter : bytes_of(",", 1);
    for (size_t i = 0; i < count; i++) {
        struct json json = {.compact = true};
        if (columns[i].part != PART_VALUE) {
            continue;
        }
        writer->first = writer->first < i ? writer->first : i;
        json_key(&json, columns[i].name);
        keys[i] = arena_format(arena, "%s%.*s", i == writer->first ? "{" : ",", (int)json.out.size,
                               (const char *)json.out.data);
        json_release(&json);
    }
    return writer;
}

static void put(struct json *out, struct bytes text)
{
    out->failed = out->failed || buf_append(&out->out, text.data, text.size) != STATUS_OK;
}

static void put_hex(struct json *out, struct bytes bytes)
{
    put(out, bytes_of("\"X'", 3));
    for (size_t i = 0; i < bytes.size; i++) {
        char pair[3];
        hex_write_upper(&bytes.data[i], 1, pair);
        put(out, bytes_of(pair, 2));
    }
    put(out, bytes_of("'\"", 2));
}

/* A row is one line. In valid JSON, line ends stand only where a blank may. */
static void put_nested(struct json *out, struct bytes json)
{
    size_t from = out->out.size;
    put(out, json);
    for (size_t i = from; i < out->out.size; i++) {
        if (out->out.data[i] < ' ') {
            out->out.data[i] = ' ';
        }
    }
}

static void put_json(struct json *out, struct type type, union cell cell, bool is_null)
{
    char room[CELL_TEXT_BYTES];
    if (is_null) {
        put(out, bytes_of("null", 4));
    } else if (type_is_json(type)) {
        put_nested(out, cell.text);
    } else if (type_is_binary(type)) {
        put_hex(out, cell.text);
    } else if (type_is_text(type) || type_is_time(type)) {
        out->needs_comma = false;
        json_text(out, NULL, cell_text(type, cell, room));
    } else {
        put(out, cell_text(type, cell, room));
    }
}

/* As Flink writes it: without zeros at the end of the fraction. */
static void put_iso_time(struct json *out, int64_t ms, bool is_instant)
{
    char text[TIME_TEXT_BYTES];
    size_t size = time_print(TYPE_TIMESTAMP, ms, text);
    text[strcspn(text, " ")] = 'T';
    while (text[size - 1] == '0') {
        size--;
    }
    put(out, bytes_of("\"", 1));
    put(out, bytes_of(text, size - (text[size - 1] == '.')));
    put(out, bytes_of_string(is_instant ? "Z\"" : "\""));
}

static void put_with_iso_times(struct json *out, const struct record_column *column,
                               struct bytes value)
{
    const struct nested_conversion conversion = {
        .shapes = column->shapes, .to = column->type, .write_time = put_iso_time};
    struct arena arena = {0};
    struct json_reader json = scan_of(value, &arena);
    struct nested_mismatch ignored;
    struct bytes text;
    put(out, nested_read(&conversion, &json, &text, &ignored) == CONVERT_OK ? text : value);
    out->failed |= arena.failed;
    arena_release(&arena);
}

/* Quoted when it has to be. */
static void put_csv(const struct record_writer *writer, struct json *out, struct type type,
                    union cell cell)
{
    if (type_is_binary(type) && !writer->has_raw_bytes) {
        put_hex(out, cell.text);
        return;
    }
    char room[CELL_TEXT_BYTES];
    struct bytes text = cell_text(type, cell, room);
    bool is_plain = !type_has_bytes(type) || text.size == 0 ||
                    (!memchr(text.data, '"', text.size) && !memchr(text.data, '\n', text.size) &&
                     !memchr(text.data, '\r', text.size) &&
                     !memmem(text.data, text.size, writer->delimiter.data, writer->delimiter.size));
    if (is_plain) {
        put(out, text);
        return;
    }
    put(out, bytes_of("\"", 1));
    for (size_t i = 0; i < text.size; i++) {
        put(out, text.data[i] == '"' ? bytes_of("\"\"", 2) : bytes_of(text.data + i, 1));
    }
    put(out, bytes_of("\"", 1));
}

static void put_record(const struct record_writer *writer, const struct batch *batch, size_t row,
                       size_t first, bool is_deletion, struct json *out)
{
    bool lacks_mark = is_deletion;
    for (size_t i = 0; i < writer->count; i++) {
        const struct column *column = &batch->columns[first + i];
        struct type type = writer->columns[i].type;
        if (writer->columns[i].part != PART_VALUE) {
            continue;
        }
        if (writer->kind == RECORD_JSON) {
            put(out, writer->keys[i]);
            if (lacks_mark &&
                bytes_equal(writer->columns[i].name, bytes_of_string(DELETED_FIELD))) {
                put(out, bytes_of_string(type_is_text(type) ? "\"true\"" : "true"));
                lacks_mark = false;
            } else if (writer->has_iso_times && type.kind == TYPE_TIMESTAMP &&
                       !column->nulls[row]) {
                put_iso_time(out, column->cells[row].integer, writer->columns[i].is_instant);
            } else if (writer->has_iso_times && column_is_canonical(&writer->columns[i]) &&
                       !column->nulls[row]) {
                put_with_iso_times(out, &writer->columns[i], column->cells[row].text);
            } else {
                put_json(out, type, column->cells[row], column->nulls[row]);
            }
            continue;
        }
        if (i > writer->first) {
            put(out, writer->delimiter);
        }
        if (!column->nulls[row]) {
            put_csv(writer, out, type, column->cells[row]);
        }
    }
    bool is_empty = writer->first == writer->count;
    if (lacks_mark) {
        put(out, bytes_of(is_empty ? "{" : ",", 1));
        put(out, bytes_of_string("\"" DELETED_FIELD "\":true"));
    }
    if (writer->kind == RECORD_JSON) {
        put(out, !is_empty || lacks_mark ? bytes_of("}", 1) : bytes_of("{}", 2));
    }
}

void record_write(struct record_writer *writer, const struct batch *batch, size_t row, size_t first,
                  struct json *out)
{
    put_record(writer, batch, row, first, false, out);
}

void record_write_deletion(struct record_writer *writer, const struct batch *batch, size_t row,
                           size_t first, struct json *out)
{
    put_record(writer, batch, row, first, true, out);
}
