/* A scalar of a record as a cell. What it means is lib/record's decision; here it is fitted to SQL's
 * types, which round decimals, count milliseconds and have no NaN. */
#include <stdio.h>

#include "base/text.h"
#include "lib/record/debezium.h"
#include "lib/record/numeral.h"
#include "lib/record/scalar.h"
#include "lib/sql/record/internal.h"

static bool read_base64(struct bytes text, struct arena *arena, union cell *out)
{
    uint8_t *bytes = arena_take_bytes(arena, base64_decoded_max(text.size) + 1);
    out->text.data = bytes;
    return bytes && base64_decode(text, bytes, &out->text.size) == BASE64_OK;
}

const char *record_read_time(struct time_units *units, uint64_t column, enum type_kind kind,
                             struct bytes text, bool is_quoted, struct arena *arena,
                             int64_t *out_ms)
{
    int64_t us = 0;
    text = scalar_trimmed(text);
    const char *why = time_units_read(units, column, text, is_quoted, kind == TYPE_DATE, &us);
    if (time_units_has_failed(why)) {
        arena->failed = true;
    }
    *out_ms = kind == TYPE_DATE ? times_floor(us, 1000 * MS_DAY) * MS_DAY : times_floor(us, 1000);
    return why || time_is_valid(*out_ms) ? why : "it is out of range";
}

bool record_is_unix_time(struct type type, struct bytes text)
{
    return (type.kind == TYPE_TIMESTAMP || type.kind == TYPE_DATE) &&
           numeral_read(scalar_trimmed(text), &(struct numeral){0});
}

static bool read_time(enum type_kind kind, struct bytes text, bool is_quoted, struct arena *arena,
                      int64_t *out_ms)
{
    return kind == TYPE_TIME ? time_parse(kind, text, out_ms)
                             : !record_read_time(NULL, 0, kind, text, is_quoted, arena, out_ms);
}

static bool read_number(struct type type, struct bytes text, union cell *out)
{
    union cell wide = {.exact = {0, 0}};
    if (number_read(text, type, out) == CONVERT_OK) {
        return true;
    }
    bool is_real = type_is_double(type); /* what is left is hexadecimal, or very long */
    const char *why = is_real ? scalar_read_real(text, false, &wide.number)
                              : scalar_read_integer(text, INT64_MAX, &wide.integer);
    return !why && type.kind != TYPE_DECIMAL &&
           cell_convert(type_of(is_real ? TYPE_DOUBLE : TYPE_BIGINT), wide, type, NULL, out) ==
               CONVERT_OK;
}

bool record_means_null(struct type type, struct bytes text)
{
    return (text.size == 0 || text.data[0] <= ' ') && !type_has_bytes(type) &&
           scalar_trimmed(text).size == 0;
}

bool record_read_cell(struct type type, struct bytes text, bool is_quoted, struct arena *arena,
                      union cell *out)
{
    if (type_is_binary(type)) {
        return is_quoted &&
               (scalar_read_hex(text, arena, &out->text) || read_base64(text, arena, out));
    }
    if (type_is_text(type)) {
        return cell_convert(type_string(), (union cell){.text = text}, type, arena, out) ==
               CONVERT_OK;
    }
    text = scalar_trimmed(text);
    return text.size > 0 &&
           (type_is_time(type)     ? read_time(type.kind, text, is_quoted, arena, &out->integer)
            : type_is_number(type) ? read_number(type, text, out)
                                   : !scalar_read_boolean(text, &out->integer));
}

/* As CAST reads text. */
static bool read_strictly(const struct record_column *column, struct bytes text, bool is_quoted,
                          struct arena *arena, union cell *out)
{
    if (type_is_binary(column->type)) {
        return scalar_read_hex(text, arena, &out->text);
    }
    if (column->takes_epoch && times_read_epoch_ms(text, &out->integer)) {
        return true;
    }
    if (type_is_number(column->type)) {
        return number_read(text, column->type, out) == CONVERT_OK;
    }
    return (is_quoted || !type_is_time(column->type)) &&
           cell_convert(type_of(TYPE_VARCHAR), (union cell){.text = text}, column->type, arena,
                        out) == CONVERT_OK;
}

/* For a value that time_units_has_rejected(). */
static bool reject_unit(const struct record_column *column, struct bytes value, const char *why,
                        struct record_error *error)
{
    char advice[160];
    (void)snprintf(advice, sizeof(advice), ": %s. Declare it BIGINT, and convert it", why);
    coercion_with(column, value, advice, error);
    return false;
}

bool cell_from_nested(const struct record_column *column, struct json_reader *json, union cell *out,
                      struct record_error *error)
{
    const struct nested_conversion conversion = {.shapes = column->shapes,
                                                 .to = column->type,
                                                 .nulls_misfits = column->nulls_misfits,
                                                 .has_debezium_times = column->is_debezium_time,
                                                 .time_units = column->time_units,
                                                 .time_key = column->time_key};
    struct nested_mismatch mismatch;
    enum convert result = nested_read(&conversion, json, &out->text, &mismatch);
    if (result == CONVERT_INVALID && column->is_debezium_time &&
        mismatch.type.kind == TYPE_TIMESTAMP && debezium_check_time(mismatch.value)) {
        struct record_column element = *column;
        element.type = mismatch.type;
        coercion_with(&element, mismatch.value, ": " DEBEZIUM_UNKNOWN_UNIT, error);
    } else if (result == CONVERT_INVALID && time_units_has_rejected(mismatch.why)) {
        struct record_column element = *column;
        element.type = mismatch.type;
        (void)reject_unit(&element, mismatch.value, mismatch.why, error);
    } else if (result != CONVERT_OK) {
        nested_coercion(column, result == CONVERT_INVALID ? &mismatch : NULL, error);
    }
    return result == CONVERT_OK;
}

bool cell_from_text(const struct record_column *column, struct bytes text, bool is_quoted,
                    struct arena *arena, union cell *out, struct record_error *error)
{
    if (column_is_canonical(column)) {
        struct json_reader json = scan_of(text, arena);
        return cell_from_nested(column, &json, out, error) &&
               ((json_peek(&json) == 0 && out->text.data[0] != 'n') ||
                coercion(column, text, error));
    }
    if (column->is_debezium_time && !is_quoted && debezium_check_time(text)) {
        coercion_with(column, text, ": " DEBEZIUM_UNKNOWN_UNIT, error);
        return false;
    }
    if (column->time_units && column->reading != READING_STRICT &&
        record_is_unix_time(column->type, text)) {
        const char *why = record_read_time(column->time_units, column->time_key, column->type.kind,
                                           text, is_quoted, arena, &out->integer);
        return !why || (time_units_has_rejected(why) ? reject_unit(column, text, why, error)
                                                     : coercion(column, text, error));
    }
    return (column->reading != READING_STANDARD &&
            read_strictly(column, text, is_quoted, arena, out)) ||
           (column->reading != READING_STRICT &&
            record_read_cell(column->type, text, is_quoted, arena, out)) ||
           coercion(column, text, error);
}
