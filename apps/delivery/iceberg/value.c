#include "apps/delivery/iceberg/value.h"

#include <math.h>

#include "base/minmax.h"
#include "base/varint.h"

/* Big-endian two's complement, in as few bytes as possible. */
static struct bytes serialize_decimal(int128 value, uint8_t room[ICEBERG_VALUE_BYTES])
{
    uint128 magnitude = value < 0 ? ~(uint128)value : (uint128)value;
    size_t size = 1;
    while (magnitude >> (8 * size - 1) != 0) {
        size++;
    }
    for (size_t i = 0; i < size; i++) {
        room[size - 1 - i] = (uint8_t)((uint128)value >> 8 * i);
    }
    return bytes_of(room, size);
}

struct bytes value_serialize(const struct column *column, const struct cell *cell,
                             uint8_t room[ICEBERG_VALUE_BYTES])
{
    enum column_type type = column->type;
    if (value_is_text(column)) {
        return cell->text.size > 0 ? cell->text : bytes_of("", 0);
    }
    if (type == COLUMN_DECIMAL) {
        return serialize_decimal(cell->decimal, room);
    }
    if (type == COLUMN_FLOAT) {
        float single = (float)cell->real;
        return bytes_of(memcpy(room, &single, sizeof(single)), sizeof(single));
    }
    if (type == COLUMN_DOUBLE) {
        return bytes_of(memcpy(room, &cell->real, sizeof(double)), sizeof(double));
    }
    put_u64(room, (uint64_t)cell->number);
    return bytes_of(room, type == COLUMN_BOOLEAN                      ? 1
                          : type == COLUMN_INT || type == COLUMN_DATE ? 4
                                                                      : 8);
}

int128 value_to_integer(const struct column *column, struct bytes value)
{
    uint128 bits = 0;
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[column->type == COLUMN_DECIMAL ? i : value.size - 1 - i];
        bits = (i == 0 && byte >= 0x80 ? ~(uint128)0 : bits) << 8 | byte;
    }
    return (int128)bits;
}

double value_to_real(struct bytes value)
{
    float single = 0;
    double real = 0;
    if (value.size == sizeof(single)) {
        memcpy(&single, value.data, sizeof(single));
        real = (double)single;
    } else if (value.size == sizeof(real)) {
        memcpy(&real, value.data, sizeof(real));
    }
    return real;
}

bool value_precedes(const struct column *column, struct bytes a, struct bytes b)
{
    if (value_is_text(column)) {
        int order = memcmp(a.data, b.data, min_u64(a.size, b.size));
        return order < 0 || (order == 0 && a.size < b.size);
    }
    if (value_is_real(column)) {
        double x = value_to_real(a), y = value_to_real(b);
        return x < y || (signbit(x) && !signbit(y));
    }
    return value_to_integer(column, a) < value_to_integer(column, b);
}

void value_widen(const struct column *column, struct bytes value, struct iceberg_range *range)
{
    if (value.data == NULL) {
        range->has_null = true;
    } else if (value_is_real(column) && isnan(value_to_real(value))) {
        range->has_nan = true;
    } else if (range->lower.data == NULL) {
        range->lower = range->upper = value;
    } else if (value_precedes(column, value, range->lower)) {
        range->lower = value;
    } else if (value_precedes(column, range->upper, value)) {
        range->upper = value;
    }
}

/* In a tuple each value follows its size + 1; 0 is null. */
enum status value_add_to_tuple(const struct column *column, const struct cell *cell,
                               struct buf *tuple)
{
    uint8_t room[ICEBERG_VALUE_BYTES];
    if (!cell->is_set) {
        return buf_append_varint(tuple, 0);
    }
    struct bytes value = value_serialize(column, cell, room);
    enum status status = buf_append_varint(tuple, value.size + 1);
    return status == STATUS_OK ? buf_append(tuple, value.data, value.size) : status;
}

struct bytes value_take(struct reader *tuple)
{
    uint64_t size = reader_varint(tuple);
    return size == 0   ? (struct bytes){0}
           : size == 1 ? bytes_of("", 0)
                       : reader_take(tuple, size - 1);
}
