/* What a decoded value means, and its JSON. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/varint.h"
#include "lib/record/times.h"
#include "lib/serde/output.h"

enum { SECOND_NANOS = 1000000000 };

/* ---- meanings ---- */

static bool become_text(struct serde_output *o, struct serde_value *value, const char *text)
{
    value->kind = SERDE_OTHER;
    value->bytes = arena_copy(o->arena, bytes_of_string(text));
    return value->bytes.data != NULL || output_lacks_memory(o);
}

static bool become_decimal(struct serde_value *value, struct bytes unscaled, int64_t scale)
{
    value->kind = SERDE_DECIMAL;
    value->scale = scale == (int32_t)scale ? (int32_t)scale : INT32_MAX;
    value->bytes = unscaled;
    return true;
}

/* Outside the years 1 to 9999 a date is a word, as in debezium_read(). */
static bool become_time(struct serde_output *o, struct serde_value *value, int64_t seconds,
                        uint32_t nanos)
{
    enum { FIRST_DAY = -719162, LAST_DAY = 2932896 };
    const enum serde_meaning meaning = value->type->meaning;
    if (meaning == MEANS_TIME || meaning == MEANS_DURATION) {
        char text[OUTPUT_SCALAR_BYTES];
        *output_time_text(text, meaning, seconds, nanos) = '\0';
        return become_text(o, value, text);
    }
    if (seconds < (int64_t)FIRST_DAY * DAY_S || seconds >= (int64_t)(LAST_DAY + 1) * DAY_S) {
        return become_text(o, value, "out of range");
    }
    value->kind = meaning == MEANS_DATE ? SERDE_DATE : SERDE_TIMESTAMP;
    value->seconds = seconds;
    value->nanos = nanos;
    return true;
}

static bool interpret_time(struct serde_output *o, struct serde_value *value)
{
    /* Debezium writes infinity as a number near the limit of 64 bits, in any unit. */
    const int64_t infinite = INT64_C(9223372036800000000), number = value->integer;
    const struct serde_type *type = value->type;
    if (type->meaning == MEANS_DATE) {
        return become_time(o, value, number == (int32_t)number ? number * DAY_S : INT64_MAX, 0);
    }
    if (type->meaning != MEANS_TIME && type->meaning != MEANS_DURATION &&
        (number >= infinite || number <= -infinite)) {
        return become_text(o, value, number > 0 ? "infinity" : "-infinity");
    }
    unsigned digits = type->logical->digits;
    int64_t per_second = digits == 3 ? 1000 : digits == 6 ? 1000000 : SECOND_NANOS;
    int64_t rest = number % per_second;
    return become_time(o, value, number / per_second - (rest < 0),
                       (uint32_t)(rest < 0 ? rest + per_second : rest) *
                           (SECOND_NANOS / (uint32_t)per_second));
}

/* One that is beyond a signed integer. */
static bool interpret_unsigned(struct serde_output *o, struct serde_value *value)
{
    enum { SIZE = 1 + sizeof(uint64_t) };
    uint8_t *bytes = arena_take(o->arena, SIZE);
    for (size_t i = 1; bytes != NULL && i < SIZE; i++) {
        bytes[i] = (uint8_t)((uint64_t)value->integer >> 8 * (SIZE - 1 - i));
    }
    return bytes != NULL ? become_decimal(value, bytes_of(bytes, SIZE), 0) : output_lacks_memory(o);
}

/* Avro's is an index, and Protobuf's a number that may be unknown. */
static bool interpret_symbol(struct serde_output *o, struct serde_value *value)
{
    const struct serde_type *type = value->type;
    const struct serde_field *symbol = type->wire == WIRE_VARINT
                                           ? protobuf_field(type, value->integer)
                                           : &type->fields[value->integer];
    value->kind = SERDE_STRING;
    value->bytes =
        symbol != NULL ? symbol->name : arena_format(o->arena, "%d", (int)value->integer);
    return value->bytes.data != NULL || output_lacks_memory(o);
}

static bool interpret_bytes(struct serde_output *o, struct serde_value *value)
{
    const struct bytes bytes = value->bytes;
    char text[OUTPUT_SCALAR_BYTES];
    if (value->type->meaning == MEANS_DECIMAL) {
        return become_decimal(value, bytes, value->type->scale);
    }
    if (value->type->meaning == MEANS_BIG_DECIMAL) {
        struct reader in = reader_of(bytes);
        uint64_t size = (uint64_t)unzigzag(reader_varint(&in));
        struct bytes digits = bytes_of(in.rest.data, min_u64(size, in.rest.size));
        in.rest = bytes_of(digits.data + digits.size, in.rest.size - digits.size);
        int64_t scale = unzigzag(reader_varint(&in));
        return in.failed ? output_fail(o, STATUS_INVALID,
                                       "is cut off, or was written with another schema")
                         : become_decimal(value, digits, scale);
    }
    if (value->type->meaning == MEANS_UUID) {
        uuid_write(bytes.data, text);
    } else if (value->type->meaning == MEANS_PERIOD) {
        uint32_t ms = get_u32(bytes.data + 8);
        (void)snprintf(text, sizeof(text), "P%uM%uDT%u.%03uS", get_u32(bytes.data),
                       get_u32(bytes.data + 4), ms / 1000, ms % 1000);
    } else {
        value->kind = SERDE_BYTES;
        return true;
    }
    return become_text(o, value, text);
}

/* Any part can be 0, as in a birthday without a year. */
static bool interpret_google_date(struct serde_output *o, struct serde_value *value)
{
    const int year = (int)value->items[0].integer, month = (int)value->items[1].integer,
              day = (int)value->items[2].integer;
    char text[OUTPUT_SCALAR_BYTES];
    if (year >= 1 && year <= 9999 && month >= 1 && month <= 12 && day >= 1 && day <= 31 &&
        date_of_days(date_days(year, month, day)).day == day) {
        return become_time(o, value, date_days(year, month, day) * DAY_S, 0);
    }
    (void)snprintf(text, sizeof(text), "%04d-%02d-%02d", year, month, day);
    return become_text(o, value, text);
}

/* Protobuf's fields are in the order of their definitions in protobuf_schema.c. */
static bool interpret_record(struct serde_output *o, struct serde_value *value)
{
    const struct serde_type *type = value->type;
    const struct serde_value *fields = value->items;
    if (type->meaning == MEANS_SCALED_DECIMAL) { /* Debezium's begins with its scale */
        return type->count == 2 ? become_decimal(value, fields[1].bytes, fields[0].integer)
                                : become_decimal(value, fields[0].bytes, fields[2].integer);
    }
    if (type->meaning == MEANS_DATE) {
        return interpret_google_date(o, value);
    }
    int64_t seconds = fields[0].integer, nanos = fields[1].integer;
    if (type->meaning == MEANS_TIME) {
        seconds = fields[0].integer * 3600 + fields[1].integer * 60 + fields[2].integer;
        nanos = fields[3].integer;
    }
    if (nanos <= -SECOND_NANOS || nanos >= SECOND_NANOS || seconds == INT64_MIN) {
        return output_fail(o, STATUS_INVALID, "is not a valid %s", (const char *)type->name.data);
    }
    return become_time(o, value, seconds - (nanos < 0),
                       (uint32_t)(nanos < 0 ? nanos + SECOND_NANOS : nanos));
}

bool value_interpret(struct serde_output *o, struct serde_value *value)
{
    /* A wrapper is its only field, and Google's Value the one that is set. */
    while (value->type->meaning == MEANS_ITS_FIELD) {
        size_t at = 0;
        while (at + 1 < value->count && value->items[at].kind == SERDE_NULL) {
            at++;
        }
        *value = value->items[at];
        if (value->kind != SERDE_UNREAD) {
            return true;
        }
    }
    switch ((unsigned)value->type->kind) {
    case KIND_STRING:
        value->kind = SERDE_STRING;
        return utf8_is_valid(value->bytes) ||
               output_fail(o, STATUS_INVALID, "is a string that is not UTF-8");
    case KIND_BYTES:
    case KIND_FIXED:
        return interpret_bytes(o, value);
    case KIND_ENUM:
        return interpret_symbol(o, value);
    case KIND_UINT64:
        return interpret_unsigned(o, value);
    case KIND_ARRAY:
    case KIND_MAP:
        value->kind = value->type->kind == KIND_MAP ? SERDE_MAP : SERDE_ARRAY;
        return true;
    case KIND_RECORD:
        value->kind = SERDE_ROW;
        return value->type->meaning == MEANS_ITSELF || interpret_record(o, value);
    case KIND_UNION:
        return true;
    default:
        return interpret_time(o, value);
    }
}

/* ---- JSON ---- */

static bool write_moment(struct serde_output *o, const struct serde_value *value)
{
    char text[OUTPUT_SCALAR_BYTES + 2] = "\"";
    char *end = output_time_text(text + 1, value->type->meaning, value->seconds, value->nanos);
    *end++ = '"';
    return output_raw(o, bytes_of(text, (size_t)(end - text)));
}

/* NOLINTBEGIN(misc-no-recursion): as deep as the decoders allow */

static bool write_fields(struct serde_output *o, const struct serde_field *fields,
                         const struct serde_value *value)
{
    if (!output_word(o, "{")) {
        return false;
    }
    for (size_t i = 0, written = 0; i < value->count; i++) {
        if (value->items[i].kind == SERDE_NULL && value->items[i].is_absent) {
            continue;
        }
        if (!output_key(o, &fields[i], written++ == 0) || !output_value(o, value->items[i])) {
            return output_fail_in(o, &fields[i]);
        }
    }
    return output_word(o, "}");
}

static bool write_key(struct serde_output *o, struct serde_value key)
{
    bool is_text = key.type->kind == KIND_STRING;
    return (is_text || output_word(o, "\"")) && output_value(o, key) &&
           output_word(o, is_text ? ":" : "\":");
}

static bool write_items(struct serde_output *o, const struct serde_value *list)
{
    const bool is_map = list->kind == SERDE_MAP;
    bool is_good = output_word(o, is_map ? "{" : "[");
    for (size_t i = 0; is_good && i < list->count; i++) {
        is_good = (i == 0 || output_word(o, ",")) && (!is_map || write_key(o, list->items[i++])) &&
                  output_value(o, list->items[i]);
    }
    return is_good && output_word(o, is_map ? "}" : "]");
}

bool output_value(struct serde_output *o, struct serde_value value)
{
    if (value.kind == SERDE_UNREAD && !value_interpret(o, &value)) {
        return false;
    }
    switch (value.kind) {
    case SERDE_BOOLEAN:
        return output_word(o, value.integer != 0 ? "true" : "false");
    case SERDE_INTEGER:
        return output_integer(o, value.integer);
    case SERDE_FLOAT:
    case SERDE_DOUBLE:
        return output_real(o, value.real, value.kind == SERDE_FLOAT);
    case SERDE_STRING:
    case SERDE_OTHER:
        return output_string(o, value.bytes);
    case SERDE_BYTES:
        return output_hex(o, value.bytes);
    case SERDE_DECIMAL:
        return output_decimal(o, value.bytes, value.scale);
    case SERDE_DATE:
    case SERDE_TIMESTAMP:
        return write_moment(o, &value);
    case SERDE_DEFAULT:
        return output_raw(o, value.bytes);
    case SERDE_ARRAY:
    case SERDE_MAP:
        return write_items(o, &value);
    case SERDE_ROW:
        return write_fields(o, value.type->fields, &value);
    case SERDE_UNREAD:
        return write_fields(o, &value.type->fields[value.scale], &value);
    case SERDE_NULL:
    default:
        return output_word(o, "null");
    }
}

/* NOLINTEND(misc-no-recursion) */

enum status serde_value_json(const struct serde_value *value, struct buf *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    char cause[ERROR_TEXT_BYTES];
    const size_t before = out->size, size_max = before + SERDE_JSON_BYTES_MAX;
    struct serde_output o = {.arena = &arena,
                             .buf = out,
                             .size_max = size_max,
                             .end = min_u64(out->capacity, size_max),
                             .cause = cause};
    if (!output_value(&o, *value)) {
        out->size = before;
        return output_report(&o, "", error);
    }
    return STATUS_OK;
}
