#include "apps/delivery/iceberg/partition.h"

#include "apps/delivery/iceberg/schema.h"
#include "apps/delivery/iceberg/value.h"
#include "base/date.h"
#include "base/text.h"
#include "lib/record/times.h"

const char *const transform_names[TRANSFORMS] = {"identity", "year",   "month",    "day",
                                                 "hour",     "bucket", "truncate", "void"};

bool transform_accepts(enum transform transform, const struct column *source)
{
    bool is_time = source->type == COLUMN_TIMESTAMP || source->type == COLUMN_DATE;
    bool can_hash = source->type != COLUMN_BOOLEAN && !value_is_real(source);
    const bool accepts[TRANSFORMS] = {[TRANSFORM_IDENTITY] = true,
                                      [TRANSFORM_YEAR] = is_time,
                                      [TRANSFORM_MONTH] = is_time,
                                      [TRANSFORM_DAY] = is_time,
                                      [TRANSFORM_HOUR] = source->type == COLUMN_TIMESTAMP,
                                      [TRANSFORM_BUCKET] = can_hash,
                                      [TRANSFORM_TRUNCATE] =
                                          can_hash && !is_time && source->variant == COLUMN_PLAIN,
                                      [TRANSFORM_VOID] = true};
    return accepts[transform] && schema_is_single(source);
}

/* ---- the spec ---- */

static bool read_transform(struct bytes text, struct partition_field *out)
{
    for (out->transform = 0; out->transform < TRANSFORMS; out->transform++) {
        const char *name = transform_names[out->transform];
        out->parameter = schema_parameter(text, name);
        if (transform_has_parameter(out->transform) ? out->parameter > 0
                                                    : bytes_equal(text, bytes_of_string(name))) {
            return true;
        }
    }
    return false;
}

/* NULL, or why Weir cannot write it. */
static const char *read_partition_field(const struct node *field, const struct columns *columns,
                                        struct partition_field *out)
{
    int64_t source_id = iceberg_integer(field, "source-id", -1),
            id = iceberg_integer(field, "field-id", -1);
    for (size_t i = 1; i < columns->total; i++) {
        out->source = columns->all[i]->field_id == source_id ? columns->all[i] : out->source;
    }
    if (!read_transform(iceberg_text(field, "transform"), out)) {
        return "Weir does not know that transform";
    }
    enum transform transform = out->transform;
    if (out->source == NULL ? transform != TRANSFORM_VOID
                            : !transform_accepts(transform, out->source)) {
        return "its source column is missing or has an unsuitable type";
    }
    bool keeps_type = transform == TRANSFORM_IDENTITY || transform == TRANSFORM_TRUNCATE ||
                      transform == TRANSFORM_VOID;
    out->result =
        keeps_type && out->source != NULL
            ? *out->source
            : (struct column){.type = transform == TRANSFORM_DAY ? COLUMN_DATE : COLUMN_INT};
    out->result.field_id = (int32_t)id;
    return id < 0 || id > INT32_MAX ? "it has no field ID" : NULL;
}

enum status partition_spec_read(const struct node *spec, const struct columns *columns,
                                struct arena *arena, struct partition_spec *out,
                                struct error *error)
{
    const struct node *fields = node_get(spec, "fields");
    if (fields == NULL || fields->count > PARTITION_FIELDS_MAX) {
        return error_set(error, STATUS_UNSUPPORTED, "the table has more than %d partition fields",
                         PARTITION_FIELDS_MAX);
    }
    *out = (struct partition_spec){.id = iceberg_integer(spec, "spec-id", 0),
                                   .text = arena_copy(arena, fields->source)};
    out->fields = arena_take(arena, fields->count * sizeof(*out->fields));
    NODE_FOR_EACH(one, fields)
    {
        const char *name = (const char *)arena_copy(arena, iceberg_text(one, "name")).data;
        if (arena->failed) {
            break;
        }
        struct partition_field *field = &out->fields[out->count++];
        const char *why = read_partition_field(one, columns, field);
        if (why != NULL) {
            struct bytes transform = utf8_cut(iceberg_text(one, "transform"), 40);
            return error_set(error, STATUS_UNSUPPORTED,
                             "the table's partition field %.60s (%.*s): %s", name,
                             (int)transform.size, (const char *)transform.data, why);
        }
        field->result.name = name;
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- transforms ---- */

static uint32_t murmur_scramble(uint32_t word)
{
    word *= 0xcc9e2d51;
    return (word << 15 | word >> 17) * 0x1b873593;
}

/* MurmurHash3, x86, 32 bits, seed 0. */
static uint32_t murmur3(struct bytes in)
{
    uint32_t hash = 0, tail = 0;
    size_t at = 0;
    for (; at + 4 <= in.size; at += 4) {
        hash ^= murmur_scramble(get_u32(in.data + at));
        hash = (hash << 13 | hash >> 19) * 5 + 0xe6546b64;
    }
    for (size_t i = in.size; i > at; i--) {
        tail = tail << 8 | in.data[i - 1];
    }
    hash ^= murmur_scramble(tail) ^ (uint32_t)in.size;
    hash = (hash ^ hash >> 16) * 0x85ebca6b;
    hash = (hash ^ hash >> 13) * 0xc2b2ae35;
    return hash ^ hash >> 16;
}

static int64_t bucket_of(const struct partition_field *field, const struct cell *cell)
{
    static const struct column as_long = {.type = COLUMN_BIGINT};
    uint8_t room[ICEBERG_VALUE_BYTES];
    bool is_short = field->source->type == COLUMN_INT || field->source->type == COLUMN_DATE;
    return (murmur3(value_serialize(is_short ? &as_long : field->source, cell, room)) & INT32_MAX) %
           field->parameter;
}

/* Hours, days, months or years since 1970. */
static int64_t period_of(const struct partition_field *field, int64_t time)
{
    if (field->transform == TRANSFORM_HOUR) {
        return times_floor(time, (int64_t)3600 * SECOND_US);
    }
    int64_t days =
        field->source->type == COLUMN_DATE ? time : times_floor(time, (int64_t)DAY_S * SECOND_US);
    if (field->transform == TRANSFORM_DAY) {
        return days;
    }
    struct date date = date_of_days(days);
    return field->transform == TRANSFORM_YEAR ? date.year - 1970
                                              : (date.year - 1970) * 12 + date.month - 1;
}

/* False: the result is out of range. */
static bool truncate_cell(const struct column *column, uint32_t width, struct cell *cell)
{
    if (value_is_text(column)) {
        size_t size = 0;
        for (uint32_t units = 0; size < cell->text.size; size++) {
            units += column->type == COLUMN_BINARY || (cell->text.data[size] & 0xc0) != 0x80;
            if (units > width) {
                break;
            }
        }
        cell->text.size = size;
        return true;
    }
    int128 value = column->type == COLUMN_DECIMAL ? cell->decimal : cell->number;
    value -= (value % width + width) % width;
    if (column->type == COLUMN_DECIMAL) {
        cell->decimal = value;
        return value > -numeral_power(column->precision);
    }
    cell->number = (int64_t)value;
    return value >= (column->type == COLUMN_INT ? INT32_MIN : INT64_MIN);
}

/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
static const struct cell *source_cell(const struct column *column, const struct cell *row)
{
    if (column->parent->number == 0) {
        return &row[column - column->parent->children];
    }
    const struct cell *above = source_cell(column->parent, row);
    return above->is_set ? &above->first[column - column->parent->children] : above;
}

static bool transform_cell(const struct partition_field *field, struct cell *cell)
{
    if (field->transform == TRANSFORM_TRUNCATE) {
        return truncate_cell(field->source, field->parameter, cell);
    }
    if (field->transform != TRANSFORM_IDENTITY) {
        cell->number = field->transform == TRANSFORM_BUCKET ? bucket_of(field, cell)
                                                            : period_of(field, cell->number);
    }
    return true;
}

enum status partition_of_row(const struct partition_spec *spec, const struct cell *row,
                             struct buf *out, struct error *error)
{
    enum status status = STATUS_OK;
    out->size = 0;
    for (size_t i = 0; i < spec->count && status == STATUS_OK; i++) {
        const struct partition_field *field = &spec->fields[i];
        struct cell cell = field->transform == TRANSFORM_VOID ? (struct cell){0}
                                                              : *source_cell(field->source, row);
        if (cell.is_set && !transform_cell(field, &cell)) {
            return error_set(error, STATUS_VALIDATION,
                             "The value of the partition field %.100s is out of range.",
                             field->result.name);
        }
        status = value_add_to_tuple(&field->result, &cell, out);
    }
    return status;
}
