#include "apps/delivery/parquet/thrift_read.h"

#include "base/varint.h"

enum { THRIFT_I8 = 3, THRIFT_I16 = 4, THRIFT_DOUBLE = 7, THRIFT_SET = 10, NESTING_MAX = 16 };

/* NOLINTBEGIN(misc-no-recursion): at most NESTING_MAX deep */

static struct thrift_value take_thrift_value(struct reader *in, unsigned type, unsigned depth);

static void take_thrift_fields(struct reader *in, unsigned depth, struct thrift_fields *out)
{
    uint64_t field = 0;
    for (uint8_t head; !in->failed && (head = reader_u8(in)) != 0;) {
        field = head >> 4 != 0 ? field + (head >> 4) : (uint64_t)unzigzag(reader_varint(in));
        struct thrift_value value = take_thrift_value(in, head & 15, depth);
        if (out != NULL && field < THRIFT_FIELDS) {
            out->at[field] = value;
        }
    }
}

/* Parquet's metadata have no maps. */
static struct thrift_value take_thrift_value(struct reader *in, unsigned type, unsigned depth)
{
    struct thrift_value value = {.is_set = true, .number = type == THRIFT_TRUE};
    struct bytes from = in->rest;
    if (type >= THRIFT_I16 && type <= THRIFT_I64) {
        value.number = unzigzag(reader_varint(in));
    } else if (type == THRIFT_I8 || type == THRIFT_DOUBLE) {
        (void)reader_take(in, type == THRIFT_I8 ? 1 : sizeof(double));
    } else if (type == THRIFT_BINARY) {
        value.bytes = reader_take(in, reader_varint(in));
    } else if (type == THRIFT_STRUCT && depth < NESTING_MAX) {
        take_thrift_fields(in, depth + 1, NULL);
        value.bytes = bytes_of(from.data, from.size - in->rest.size);
    } else if ((type == THRIFT_LIST || type == THRIFT_SET) && depth < NESTING_MAX) {
        unsigned head = reader_u8(in), items = head & 15;
        uint64_t count = head >> 4 == 15 ? reader_varint(in) : head >> 4;
        from = in->rest;
        for (value.number = 0; (uint64_t)value.number < count && !in->failed; value.number++) {
            (void)take_thrift_value(in, items <= THRIFT_FALSE ? THRIFT_I8 : items, depth + 1);
        }
        value.bytes = bytes_of(from.data, from.size - in->rest.size);
    } else if (type != THRIFT_TRUE && type != THRIFT_FALSE) {
        in->failed = true;
    }
    return value;
}

/* NOLINTEND(misc-no-recursion) */

void thrift_read_struct(struct reader *in, struct thrift_fields *out)
{
    *out = (struct thrift_fields){0};
    take_thrift_fields(in, 0, out);
}

struct thrift_fields thrift_open(struct thrift_value value)
{
    struct reader in = reader_of(value.bytes);
    struct thrift_fields fields;
    thrift_read_struct(&in, &fields);
    return fields;
}
