#include "apps/delivery/parquet/physical.h"

#include "base/text.h"
#include "lib/record/times.h"

enum { BOUND_BYTES = 256 }; /* a longer text is bounded by a shorter one */

enum physical physical_type(const struct column *column)
{
    static const enum physical types[COLUMN_TYPES] = {
        [COLUMN_BOOLEAN] = PHYSICAL_BOOLEAN, [COLUMN_TINYINT] = PHYSICAL_INT32,
        [COLUMN_SMALLINT] = PHYSICAL_INT32,  [COLUMN_INT] = PHYSICAL_INT32,
        [COLUMN_BIGINT] = PHYSICAL_INT64,    [COLUMN_FLOAT] = PHYSICAL_FLOAT,
        [COLUMN_DOUBLE] = PHYSICAL_DOUBLE,   [COLUMN_STRING] = PHYSICAL_BYTES,
        [COLUMN_BINARY] = PHYSICAL_BYTES,    [COLUMN_DATE] = PHYSICAL_INT32,
        [COLUMN_TIMESTAMP] = PHYSICAL_INT64};
    if (physical_is_fixed_binary(column)) {
        return PHYSICAL_FIXED;
    }
    return column->type != COLUMN_DECIMAL ? types[column->type]
           : column->precision <= 9       ? PHYSICAL_INT32
           : column->precision <= 18      ? PHYSICAL_INT64
                                          : PHYSICAL_FIXED;
}

size_t physical_width(const struct column *column)
{
    static const uint8_t widths[] = {
        [PHYSICAL_BOOLEAN] = 1, [PHYSICAL_INT32] = 4,  [PHYSICAL_INT64] = 8,
        [PHYSICAL_FLOAT] = 4,   [PHYSICAL_DOUBLE] = 8, [PHYSICAL_BYTES] = 0};
    /* The digits that 9 to 16 bytes hold. */
    static const uint8_t digits[] = {21, 23, 26, 28, 31, 33, 35, 38};
    enum physical type = physical_type(column);
    if (type != PHYSICAL_FIXED) {
        return widths[type];
    }
    if (physical_is_fixed_binary(column)) {
        return column->length;
    }
    size_t at = 0;
    while (at + 1 < sizeof(digits) && digits[at] < column->precision) {
        at++;
    }
    return 9 + at;
}

size_t physical_encode(const struct column *column, const struct cell *cell,
                       uint8_t out[PHYSICAL_BYTES_MAX])
{
    size_t width = physical_width(column);
    if (column->type == COLUMN_FLOAT) {
        float single = (float)cell->real;
        memcpy(out, &single, sizeof(single));
    } else if (column->type == COLUMN_DOUBLE) {
        memcpy(out, &cell->real, sizeof(cell->real));
    } else if (width > sizeof(int64_t)) { /* big-endian */
        for (size_t i = 0; i < width; i++) {
            out[width - 1 - i] = (uint8_t)((uint128)cell->decimal >> 8 * i);
        }
    } else if (column->type == COLUMN_DECIMAL) {
        put_u64(out, (uint64_t)cell->decimal);
    } else {
        bool is_ms = column->type == COLUMN_TIMESTAMP && column->precision == 3;
        put_u64(out, (uint64_t)(is_ms ? times_floor(cell->number, 1000) : cell->number));
    }
    return width;
}

/* ---- statistics ---- */

enum { OLD_MAX = 1, OLD_MIN, NULL_COUNT, MAX = 5, MIN, IS_MAX_EXACT, IS_MIN_EXACT };

static void write_texts(const struct extremes *e, struct thrift *t)
{
    uint8_t room[BOUND_BYTES];
    struct bytes most = buf_bytes(&e->most_text);
    bool is_most_exact = most.size <= BOUND_BYTES;
    most = is_most_exact ? most : bytes_of(room, extremes_text_above(most, BOUND_BYTES, room));
    if (is_most_exact || most.size > 0) {
        thrift_text(t, MAX, most);
        thrift_text(t, MIN, utf8_cut(buf_bytes(&e->least_text), BOUND_BYTES));
        thrift_bool(t, IS_MAX_EXACT, is_most_exact);
        thrift_bool(t, IS_MIN_EXACT, e->least_text.size <= BOUND_BYTES);
    }
}

static struct bytes encode_bound(const struct column *column, const struct extremes *e,
                                 bool is_most, uint8_t out[PHYSICAL_BYTES_MAX])
{
    struct cell cell = extremes_cell(e, column->type, is_most);
    return bytes_of(out, physical_encode(column, &cell, out));
}

void physical_write_statistics(const struct column *column, const struct extremes *e,
                               struct thrift *t)
{
    uint8_t least_room[PHYSICAL_BYTES_MAX], most_room[PHYSICAL_BYTES_MAX];
    enum physical type = physical_type(column);
    bool has_range = e->values > 0 && !e->has_nan && physical_width(column) <= BOUND_BYTES;
    if (!has_range || type == PHYSICAL_BYTES || physical_is_fixed_binary(column)) {
        thrift_i64(t, NULL_COUNT, (int64_t)e->nulls);
        if (has_range) {
            write_texts(e, t);
        }
        return;
    }
    struct bytes least = encode_bound(column, e, false, least_room);
    struct bytes most = encode_bound(column, e, true, most_room);
    if (type != PHYSICAL_FIXED) { /* for older readers, which compare bytes in another way */
        thrift_text(t, OLD_MAX, most);
        thrift_text(t, OLD_MIN, least);
    }
    thrift_i64(t, NULL_COUNT, (int64_t)e->nulls);
    thrift_text(t, MAX, most);
    thrift_text(t, MIN, least);
    thrift_bool(t, IS_MAX_EXACT, true);
    thrift_bool(t, IS_MIN_EXACT, true);
}
