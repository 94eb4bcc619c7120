/* Columns that are read from the key of a record, in the format that the table states. */
#include <math.h>
#include <stdio.h>

#include "base/text.h"
#include "lib/record/key.h"
#include "lib/sql/record/internal.h"

static bool malformed_key(const struct record_column *column, const char *subject, const char *why,
                          struct record_error *error)
{
    error->name = "MALFORMED_RECORD";
    (void)snprintf(
        error->text, sizeof(error->text), "column \"%.*s\" cannot be read, because %s%.170s",
        (int)utf8_cut(column->name, 40).size, (const char *)column->name.data, subject, why);
    return false;
}

/* ---- numbers, as Kafka's serializers write them ---- */

static bool has_binary_size(struct type type, size_t size)
{
    static const uint8_t sizes[TYPE_VARBINARY + 1] = {
        [TYPE_BOOLEAN] = 1, [TYPE_TINYINT] = 1, [TYPE_SMALLINT] = 2,
        [TYPE_INTEGER] = 4, [TYPE_BIGINT] = 8,  [TYPE_TIMESTAMP] = 8};
    return type_is_double(type) ? size == 4 || size == 8 : size > 0 && size == sizes[type.kind];
}

static bool is_number_as_text(struct bytes key)
{
    union cell ignored;
    if (key.size > 2 && key.data[0] == '"' && key.data[key.size - 1] == '"') {
        key = bytes_of(key.data + 1, key.size - 2);
    }
    return (key.data[0] > ' ' && key.data[key.size - 1] > ' ' &&
            number_read(key, type_of(TYPE_DOUBLE), &ignored) == CONVERT_OK) ||
           (key.size > 4 && memcmp(key.data, "{\"", 2) == 0 && key.data[key.size - 1] == '}');
}

/* ksqlDB's tables also take the keys of Weir's own producers, which are text. So the four bytes "1234" are
 * 1234 there, and not 825373492. */
static bool is_binary_number(enum key_format format, struct type type, struct bytes key)
{
    return has_binary_size(type, key.size) &&
           (format == KEY_FORMAT_RAW || (type.kind >= TYPE_INTEGER && !is_number_as_text(key)));
}

/* False: SQL has no such value. */
static bool read_binary_number(struct type type, struct bytes key, union cell *out)
{
    uint64_t bits = key.data[0] & 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < key.size; i++) {
        bits = bits << 8 | key.data[i];
    }
    if (!type_is_double(type)) {
        out->integer = type.kind == TYPE_BOOLEAN ? bits != 0 : (int64_t)bits;
        return type.kind != TYPE_TIMESTAMP || time_is_valid(out->integer);
    }
    uint32_t narrow_bits = (uint32_t)bits;
    float narrow;
    double wide;
    memcpy(&narrow, &narrow_bits, sizeof(narrow));
    memcpy(&wide, &bits, sizeof(wide));
    *out = (union cell){.exact = {key.size == sizeof(narrow) ? (double)narrow : wide, 0}};
    return isfinite(out->number);
}

/* ---- fields ---- */

static bool is_json_object(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    return json_peek(&json) == '{';
}

/* A key of one column may be that column itself, even if it is an object. But a deletion by such a key could
 * miss a row that had the column in its value, so it is an error. Of several columns, those that
 * the key lacks are NULL. */
static bool read_key_field(struct record_reader *reader, size_t i, struct bytes key,
                           const struct record_sink *sink, struct record_error *error)
{
    const struct record_column *column = &reader->columns[i];
    struct column *to = &sink->batch->columns[sink->first + i];
    struct key_column field = {.name = column->part_name};
    struct error why = {0};
    bool is_object = is_json_object(key), is_alone = reader->key_fields == 1;
    if (!is_alone && !is_object) {
        return !column->is_key ||
               malformed_key(column, "its key ", "is no object with all columns of the key", error);
    }
    enum status status =
        record_key_read((struct record_key){.text = key}, &field, 1, sink->arena, &why);
    if (status != STATUS_OK && is_object && !is_alone) {
        return true;
    }
    if (status != STATUS_OK && is_object &&
        (type_is_json(column->type) ||
         (type_is_text(column->type) && !(column->is_in_key && row_deletes(reader, sink))))) {
        field = (struct key_column){.value = key, .is_json = true};
    } else if (status != STATUS_OK) {
        return malformed_key(column, "", why.text, error);
    }
    if (field.is_json || bytes_equal(key, bytes_of_string("null"))) {
        struct json_reader json = scan_of(field.value, sink->arena);
        return json_read_column(reader, i, &json, sink) || coercion(column, field.value, error);
    }
    to->nulls[sink->batch->count] = 0;
    return cell_from_text(column, field.value, true, sink->arena, &to->cells[sink->batch->count],
                          error);
}

static bool read_plain_key(struct record_reader *reader, size_t i, const struct record_sink *sink,
                           struct record_error *error)
{
    const struct record_column *column = &reader->columns[i];
    struct column *to = &sink->batch->columns[sink->first + i];
    union cell *cell = &to->cells[sink->batch->count];
    struct bytes key = sink->parts->key;
    enum key_format format = reader->format.key_format;
    bool is_number = is_binary_number(format, column->type, key);
    if (!is_number && !type_has_bytes(column->type)) {
        return format == KEY_FORMAT_RAW
                   ? malformed_key(column, "its key ", "is no binary number of the column's size",
                                   error)
                   : read_key_field(reader, i, key, sink, error);
    }
    to->nulls[sink->batch->count] = 0;
    if (is_number) {
        return read_binary_number(column->type, key, cell) ||
               malformed_key(column, "its key ", "is out of range", error);
    }
    if (type_is_binary(column->type)) {
        cell->text = key;
        return true;
    }
    char framing[FRAMING_TEXT_BYTES];
    if (framing_describe(key, framing)) {
        return malformed_key(column, "its key has no stated format, and is ", framing, error);
    }
    return utf8_is_valid(key) ? cell_from_text(column, key, true, sink->arena, cell, error)
                              : malformed_key(column, "its key ", "is not UTF-8", error);
}

bool key_read_column(struct record_reader *reader, size_t column, const struct record_sink *sink,
                     struct bytes *json, struct record_error *error)
{
    const struct record_parts *parts = sink->parts;
    enum key_format format = reader->format.key_format;
    struct error why;
    if (format <= KEY_FORMAT_RAW) {
        return read_plain_key(reader, column, sink, error);
    }
    bool must_be_framed = format == KEY_FORMAT_SCHEMA && parts->schemas;
    if (!json->data && !must_be_framed &&
        !parts_framing(parts, parts->key, FRAMING_KEY, &(struct framing){0})) {
        *json = parts->key;
    }
    if (!json->data && !framed_key_as_json(reader, sink, json, &why)) {
        return malformed_key(&reader->columns[column], "of its key: ", why.text, error);
    }
    return read_key_field(reader, column, *json, sink, error);
}

/* Without a registry, framed_decode() takes only objects, because a short value of Avro can look like a
 * number. But a key of JSON_SR is often a scalar. */
bool framed_key_as_json(const struct record_reader *reader, const struct record_sink *sink,
                        struct bytes *out, struct error *why)
{
    bool is_json = reader->format.key_format == KEY_FORMAT_JSON;
    const struct schema_finder *schemas = is_json ? NULL : sink->parts->schemas;
    struct framing framing;
    if (!schemas && parts_framing(sink->parts, sink->parts->key, FRAMING_KEY, &framing) &&
        !framing.is_compressed) {
        struct json_reader json = scan_of(framing.payload, NULL);
        if ((is_json || json_peek(&json) == '"') && scan_skip(&json, true) && json.at == json.end) {
            *out = framing.payload;
            return true;
        }
    }
    enum status status =
        schemas && sink->parts->resolver ? resolved_key(sink, out, why) : STATUS_NOT_FOUND;
    if (status != STATUS_NOT_FOUND) {
        return status == STATUS_OK;
    }
    return framed_as_json(sink->parts->key, FRAMING_KEY, schemas, sink, out, why);
}

bool key_has_stated_format(const struct record_reader *reader)
{
    enum key_format format = reader->format.key_format;
    bool has = format > KEY_FORMAT_KSQLDB;
    for (size_t i = 0; format == KEY_FORMAT_KSQLDB && i < reader->total; i++) {
        const struct record_column *column = &reader->columns[i];
        has |= (column->is_in_key || column->part == PART_KEY_FIELD) &&
               (!type_is_text(column->type) || column->part == PART_KEY_FIELD);
    }
    return has;
}

bool record_needs_key_schema(const struct record_reader *reader, struct bytes record)
{
    const struct record_format *format = &reader->format;
    return format->key_format == KEY_FORMAT_SCHEMA ||
           (format->tombstone_keys != TOMBSTONE_KEYS_TEXT && is_tombstone_text(record) &&
            !key_has_stated_format(reader));
}
