#include "lib/record/debezium.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/numeral.h"
#include "lib/record/placeholder.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/record/times.h"

/* Values are JSON text throughout; one that is missing is empty. */

static bool value_is(struct bytes value, const char *text)
{
    return bytes_equal(value, bytes_of_string(text));
}

static bool begins_object(struct bytes value)
{
    return value.size > 0 && value.data[0] == '{';
}

static struct bytes without_quotes(struct bytes value)
{
    return value.size >= 2 && value.data[0] == '"' ? bytes_of(value.data + 1, value.size - 2)
                                                   : value;
}

/* At an object's opening brace, or after a member. */
static bool next_pair(struct json_reader *json, struct scan_string *name, struct bytes *value)
{
    return (json_take(json, '{') || json_take(json, ',')) && scan_name(json, name) &&
           scan_value(json, value);
}

static bool next_element(struct json_reader *json, struct bytes *value)
{
    return (json_take(json, '[') || json_take(json, ',')) && scan_value(json, value);
}

static struct bytes value_named(struct bytes object, struct bytes wanted)
{
    struct json_reader json = scan_of(object, NULL);
    struct scan_string name;
    struct bytes value;
    while (next_pair(&json, &name, &value)) {
        if (bytes_equal(name.raw, wanted)) {
            return value;
        }
    }
    return bytes_of("", 0);
}

static struct bytes value_at(struct bytes object, const char *name)
{
    return value_named(object, bytes_of_string(name));
}

/* ---- logical types ---- */

#define INFINITE_COUNT INT64_C(9223372036800000000)

/* Fields come in the order of their schemas, so the search goes on from *cursor. */
static struct bytes schema_of_field(struct bytes fields, struct json_reader *cursor,
                                    struct bytes name)
{
    struct bytes schema;
    for (int round = 0; round < 2; round++) {
        while (next_element(cursor, &schema)) {
            if (bytes_equal(without_quotes(value_at(schema, "field")), name)) {
                return schema;
            }
        }
        *cursor = scan_of(fields, NULL);
    }
    return bytes_of("", 0);
}

static bool integer_in(struct bytes value, int64_t most, int64_t *out)
{
    value = without_quotes(value);
    return value.size > 0 && scalar_read_integer(value, most, out) == NULL;
}

/* From big-endian two's complement in base64. */
static bool write_decimal(struct bytes value, struct bytes scale_text, struct json *out)
{
    uint8_t bytes[sizeof(int128) + 2];
    char text[NUMERAL_TEXT_BYTES];
    size_t size = 0;
    int64_t scale = 0;
    value = without_quotes(value);
    if (base64_decoded_max(value.size) > sizeof(bytes) ||
        base64_decode(value, bytes, &size) != BASE64_OK || size == 0 || size > sizeof(int128) ||
        !integer_in(scale_text, COLUMN_DECIMAL_DIGITS_MAX, &scale) || scale < 0) {
        return false;
    }
    uint128 bits = bytes[0] >= 0x80 ? ~(uint128)0 : 0;
    for (size_t i = 0; i < size; i++) {
        bits = bits << 8 | bytes[i];
    }
    int128 number = (int128)bits, limit = numeral_power(COLUMN_DECIMAL_DIGITS_MAX);
    if (number <= -limit || number >= limit) {
        return false;
    }
    json_raw(out, NULL, bytes_of_string(numeral_write(number, (unsigned)scale, text)));
    return true;
}

/* `type` is the last part of a logical type's name. False: it is no time, or a duration. A date that
 * is out of range becomes a word, since its number would be read as a Unix time in another unit. */
static bool write_logical_time(struct bytes type, struct bytes value, struct json *out)
{
    static const struct {
        const char *type;
        int64_t unit_ns;
        bool has_date, has_clock;
    } kinds[] = {
        {"Date", DAY_S * INT64_C(1000000000), true, false},
        {"Timestamp", 1000000, true, true},
        {"MicroTimestamp", 1000, true, true},
        {"NanoTimestamp", 1, true, true},
        {"Time", 1000000, false, true},
        {"MicroTime", 1000, false, true},
        {"NanoTime", 1, false, true},
    };
    char text[TIMES_ISO_BYTES];
    int64_t count = 0;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (!value_is(type, kinds[i].type) || !integer_in(value, INT64_MAX, &count)) {
            continue;
        }
        int128 us = (int128)count * kinds[i].unit_ns / 1000, day_us = (int128)DAY_S * SECOND_US;
        const struct iso_time time = {.has_date = kinds[i].has_date,
                                      .has_clock = kinds[i].has_clock,
                                      .local_us = (int64_t)us};
        /* Debezium writes infinity as a number near the limit of 64 bits, in any unit. */
        if (time.has_date && (count >= INFINITE_COUNT || count <= -INFINITE_COUNT)) {
            json_string(out, NULL, count > 0 ? "infinity" : "-infinity");
            return true;
        }
        if (us >= (time.has_date ? date_days(1, 1, 1) : 0) * day_us &&
            us < (time.has_date ? date_days(10000, 1, 1) : 1) * day_us) {
            json_string(out, NULL, times_write_iso(&time, text));
            return true;
        }
        if (time.has_date) {
            json_string(out, NULL, "out of range");
            return true;
        }
    }
    return false;
}

const char *debezium_check_time(struct bytes number)
{
    /* times_read_timestamp() would choose a unit that is too coarse for the years around 1970. The
     * gaps are for what is far more likely: seconds since 2001, and the years 1 and 9999. */
    static const int64_t doubtful[][2] = {
        {1, 1000000000},
        {4300000000, 100000000000},
        {10000000000000, 62135500000000},
        {62135700000000, 253370000000000},
        {10000000000000000, 62135500000000000},
        {62135700000000000, 253370000000000000},
    };
    int64_t count = 0;
    if (!integer_in(number, INT64_MAX, &count) || count == INT64_MIN) {
        return NULL;
    }
    count = count < 0 ? -count : count;
    bool is_doubtful = count >= INFINITE_COUNT;
    for (size_t i = 0; i < sizeof(doubtful) / sizeof(doubtful[0]); i++) {
        is_doubtful |= count >= doubtful[i][0] && count < doubtful[i][1];
    }
    return is_doubtful ? DEBEZIUM_UNKNOWN_UNIT : NULL;
}

/* In ISO 8601, since a database would take the bare number for seconds. False: it is no integer. */
static bool write_micro_duration(struct bytes value, struct json *out)
{
    char seconds[NUMERAL_TEXT_BYTES], text[NUMERAL_TEXT_BYTES + sizeof("PTS")];
    int64_t us = 0;
    if (!integer_in(value, INT64_MAX, &us)) {
        return false;
    }
    (void)snprintf(text, sizeof(text), "PT%sS", numeral_write(us, 6, seconds));
    json_string(out, NULL, text);
    return true;
}

/* As X'3F', which both SQL and deliveries read as bytes. False: it is no string in base64. */
static bool write_hex_literal(struct bytes value, struct json *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = scan_of(value, &arena);
    size_t size = base64_decoded_max(value.size);
    uint8_t *bytes = arena_take(&arena, size + 1);
    char *text = arena_take(&arena, 2 * size + sizeof("X''"));
    if (bytes == NULL || text == NULL || json_peek(&json) != '"' ||
        scan_text(&json, &value) != STATUS_OK || base64_decode(value, bytes, &size) != BASE64_OK) {
        out->failed |= arena.failed;
        return false;
    }
    hex_write_upper(bytes, size, text + 2);
    text[0] = 'X';
    text[1] = text[2 + 2 * size] = '\'';
    json_text(out, NULL, bytes_of(text, 2 * size + 3));
    return true;
}

/* False: it is a decimal that cannot be read. */
static bool write_logical(struct bytes schema, struct bytes value, struct json *out)
{
    struct bytes type = without_quotes(value_at(schema, "name"));
    const uint8_t *dot = memrchr(type.data, '.', type.size);
    type = dot != NULL ? bytes_of(dot + 1, (size_t)(type.data + type.size - dot - 1)) : type;
    if (value_is(type, "Decimal") && value.data[0] == '"') {
        return write_decimal(value, value_at(value_at(schema, "parameters"), "scale"), out);
    }
    if (value_is(type, "VariableScaleDecimal") && begins_object(value)) {
        return write_decimal(value_at(value, "value"), value_at(value, "scale"), out);
    }
    bool is_written =
        value_is(value_at(schema, "type"), "\"bytes\"") ? write_hex_literal(value, out)
        : value_is(type, "MicroDuration")               ? write_micro_duration(value, out)
                                          : type.size > 0 && write_logical_time(type, value, out);
    if (!is_written) {
        json_raw(out, NULL, value);
    }
    return true;
}

static bool write_field(struct bytes schema, struct bytes value, struct json *out)
{
    if (value.data[0] != '[' || schema.size == 0) {
        return write_logical(schema, value, out);
    }
    struct bytes items = value_at(schema, "items");
    struct json_reader json = scan_of(value, NULL);
    bool is_good = true;
    json_array_begin(out, NULL);
    while (is_good && next_element(&json, &value)) {
        is_good = write_logical(items, value, out);
    }
    json_array_end(out);
    return is_good;
}

/* ---- events ---- */

struct envelope {
    struct bytes schema, payload, op, before, after, source;
    size_t members;
};

static void read_envelope(struct bytes object, struct envelope *out)
{
    struct json_reader json = scan_of(object, NULL);
    struct scan_string name;
    struct bytes value;
    for (out->members = 0; next_pair(&json, &name, &value); out->members++) {
        out->schema = value_is(name.raw, "schema") ? value : out->schema;
        out->payload = value_is(name.raw, "payload") ? value : out->payload;
        out->before = value_is(name.raw, "before") ? value : out->before;
        out->after = value_is(name.raw, "after") ? value : out->after;
        out->source = value_is(name.raw, "source") ? value : out->source;
        out->op = value_is(name.raw, "op") ? without_quotes(value) : out->op;
    }
}

static struct envelope envelope_of(struct bytes event)
{
    struct envelope envelope = {.payload = event};
    read_envelope(event, &envelope);
    if (envelope.op.size == 0 && envelope.payload.data != event.data) {
        read_envelope(envelope.payload, &envelope);
    }
    return envelope;
}

/* Events mostly repeat the last one. */
bool debezium_collect_schema(struct buf *schemas, struct bytes fields)
{
    enum { SCHEMAS_BYTES_MAX = 4 * 1024 * 1024 };
    bool is_known =
        schemas->size >= fields.size &&
        (memcmp(schemas->data + schemas->size - fields.size, fields.data, fields.size) == 0 ||
         memmem(schemas->data, schemas->size, fields.data, fields.size) != NULL);
    return is_known || schemas->size > SCHEMAS_BYTES_MAX ||
           buf_append(schemas, fields.data, fields.size) == STATUS_OK;
}

/* `flat` is the row of a flattened event, or empty. */
static enum status write_change(const struct envelope *event, struct bytes flat,
                                struct debezium_options options, struct json *out,
                                struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    bool is_flat = flat.size > 0;
    bool is_deletion = is_flat ? change_is_deletion(flat) : value_is(event->op, "d");
    const char *side = is_deletion ? "before" : "after";
    struct json_reader row = scan_of(is_flat       ? flat
                                     : is_deletion ? event->before
                                                   : event->after,
                                     &arena);
    struct bytes fields = value_at(event->schema, "fields"), name, value;
    struct json_reader cursor = scan_of(fields, NULL);
    struct scan_string raw;
    if (json_peek(&row) != '{') {
        return error_set(error, STATUS_INVALID, "the Debezium event has no row in \"%s\"", side);
    }
    if (!is_flat) {
        fields = value_at(schema_of_field(fields, &cursor, bytes_of_string(side)), "fields");
    }
    cursor = scan_of(fields, NULL);
    out->failed |= options.schemas != NULL && fields.size > 0 && fields.data[0] == '[' &&
                   !debezium_collect_schema(options.schemas, fields);
    json_object_begin(out, NULL);
    for (size_t count = 0; next_pair(&row, &raw, &value); count++) {
        if (count == COLUMNS_MAX || scan_decode(&row, &raw, &name) != STATUS_OK) {
            return error_set(error, arena.failed ? STATUS_NO_MEMORY : STATUS_INVALID,
                             "the Debezium event has too many columns, or an invalid name");
        }
        if ((is_flat && value_is(name, CHANGE_DELETED)) ||
            (options.wants_column != NULL && !options.wants_column(options.context, name))) {
            continue;
        }
        json_key(out, name);
        struct bytes schema = schema_of_field(fields, &cursor, raw.raw);
        if (options.wants_number != NULL && schema.size > 0 && value.data[0] != '"' &&
            integer_in(value, INT64_MAX, &(int64_t){0}) &&
            options.wants_number(options.context, name)) {
            schema.size = 0;
        }
        const char *wrong =
            !is_deletion && placeholder_in_json(value) ? PLACEHOLDER_REASON
            : !write_field(schema, value, out)
                ? "is no decimal of up to 38 digits: set Debezium's decimal.handling.mode to string"
                : NULL;
        if (wrong != NULL) {
            return error_set(error, STATUS_INVALID, "column \"%.*s\" %s", (int)name.size,
                             (const char *)name.data, wrong);
        }
    }
    if (options.adds_source_time && begins_object(event->source)) {
        value = value_at(event->source, "ts_ms");
        json_raw(out, DEBEZIUM_SOURCE_TIME, value.size > 0 ? value : bytes_of_string("null"));
    }
    if (is_deletion) {
        json_bool(out, CHANGE_DELETED, true);
    }
    json_object_end(out);
    return out->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static bool changes_row(const struct envelope *event)
{
    return event->op.size == 1 && event->op.data[0] != 0 &&
           strchr("crud", event->op.data[0]) != NULL;
}

enum status debezium_read(struct bytes event, struct debezium_options options, struct json *out,
                          struct error *error)
{
    const struct envelope e = envelope_of(event);
    bool has_row = changes_row(&e) && (begins_object(e.before) || begins_object(e.after));
    struct bytes flat = has_row ? bytes_of("", 0) : debezium_flattened(event);
    bool is_heartbeat = e.members == 1 && value_at(e.payload, "ts_ms").size > 0;
    bool is_marker = !has_row && value_at(e.payload, "data_collections").size > 0;
    if (begins_object(flat) && !is_heartbeat && !is_marker) {
        return options.reads_flattened
                   ? write_change(&e, flat, options, out, error)
                   : error_set(error, STATUS_INVALID,
                               "this Debezium event is flattened, which only a delivery without "
                               "--input-format applies by key");
    }
    if (changes_row(&e)) {
        return write_change(&e, bytes_of("", 0), options, out, error);
    }
    if (value_is(e.op, "t")) {
        return error_set(error, STATUS_INVALID,
                         "the source table was truncated, which cannot be applied by key");
    }
    bool is_tombstone = change_is_tombstone(e.schema.size > 0 ? e.payload : event);
    return is_tombstone || is_heartbeat || is_marker || value_is(e.op, "m")
               ? STATUS_NOT_FOUND
               : error_set(error, STATUS_INVALID,
                           "this is not a Debezium event: it has no \"op\" that is c, r, u or d");
}

bool debezium_is_event(struct bytes record)
{
    const struct envelope event = envelope_of(record);
    return changes_row(&event) && (begins_object(event.before) || begins_object(event.after));
}

struct bytes debezium_flattened(struct bytes record)
{
    struct json_reader json = scan_of(record, NULL);
    struct scan_string name;
    struct bytes none = bytes_of("", 0);
    if (record.size == 0 || !json_take(&json, '{') || !scan_name(&json, &name) ||
        !(value_is(name.raw, "schema") || value_is(name.raw, "payload"))) {
        return none;
    }
    struct envelope e = {0};
    read_envelope(record, &e);
    if (e.members != 2 || e.schema.size == 0 || e.payload.size == 0) {
        return none;
    }
    if (value_is(e.payload, "null")) {
        return e.payload;
    }
    struct bytes row = e.payload, fields = value_at(e.schema, "fields");
    read_envelope(row, &e);
    /* A row may have a column "op". */
    bool is_whole =
        e.op.size > 0 && (e.before.size > 0 || e.after.size > 0 || begins_object(e.source));
    return begins_object(row) && !is_whole && fields.size > 0 ? row : none;
}

struct bytes debezium_row(struct bytes record)
{
    if (record.size == 0 || memmem(record.data, record.size, "\"op\"", 4) == NULL) {
        return bytes_of("", 0);
    }
    const struct envelope event = envelope_of(record);
    struct bytes row = value_is(event.op, "d") ? event.before : event.after;
    return changes_row(&event) && begins_object(row) ? row : bytes_of("", 0);
}
