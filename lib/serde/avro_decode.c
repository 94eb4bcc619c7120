/* Avro's binary encoding as JSON. */
#include <inttypes.h>
#include <stdio.h>

#include "base/varint.h"
#include "lib/serde/output.h"

/* Of nulls and empty records in all arrays of a record. Nothing else bounds their number. */
enum { AVRO_EMPTY_ITEMS_MAX = 65536 };

struct avro_decoder {
    struct serde_output *out;
    struct reader in;
    uint64_t empty_items;
};

static bool avro_is_cut_off(struct avro_decoder *d)
{
    return output_fail(d->out, STATUS_INVALID, "is cut off, or was written with another schema");
}

static inline bool avro_take_long(struct avro_decoder *d, int64_t *out)
{
    *out = unzigzag(reader_varint(&d->in));
    return !d->in.failed || avro_is_cut_off(d);
}

static inline bool avro_take_fixed(struct avro_decoder *d, uint64_t size, struct bytes *out)
{
    *out = bytes_of(d->in.rest.data, size <= d->in.rest.size ? size : 0);
    d->in.rest = bytes_of(out->data + out->size, d->in.rest.size - out->size);
    return out->size == size || avro_is_cut_off(d);
}

static inline bool avro_take_bytes(struct avro_decoder *d, struct bytes *out)
{
    int64_t size = 0;
    return avro_take_long(d, &size) && avro_take_fixed(d, (uint64_t)size, out);
}

/* A union's branch or an enum's symbol. NULL after a failure. */
static inline const struct serde_field *avro_take_choice(struct avro_decoder *d,
                                                         const struct serde_type *type)
{
    int64_t index = 0;
    if (!avro_take_long(d, &index)) {
        return NULL;
    }
    if ((uint64_t)index >= type->count) {
        (void)output_fail(d->out, STATUS_INVALID, "has the index %" PRId64 ", but its %s has %u %s",
                          index, type->kind == KIND_ENUM ? "enum" : "union", type->count,
                          type->kind == KIND_ENUM ? "symbols" : "branches");
        return NULL;
    }
    return &type->fields[index];
}

static bool avro_write_bytes(struct serde_output *o, const struct serde_type *type,
                             struct bytes value)
{
    char text[64];
    if (type->meaning == MEANS_DECIMAL) {
        return output_decimal(o, value, type->scale);
    }
    if (type->meaning == MEANS_BIG_DECIMAL) {
        struct avro_decoder inner = {.out = o, .in = reader_of(value)};
        int64_t scale = 0;
        return avro_take_bytes(&inner, &value) && avro_take_long(&inner, &scale) &&
               output_decimal(o, value, scale);
    }
    if (type->meaning == MEANS_UUID) {
        uuid_write(value.data, text);
    } else if (type->meaning == MEANS_PERIOD) {
        uint32_t ms = get_u32(value.data + 8);
        (void)snprintf(text, sizeof(text), "P%uM%uDT%u.%03uS", get_u32(value.data),
                       get_u32(value.data + 4), ms / 1000, ms % 1000);
    } else {
        return output_hex(o, value);
    }
    return output_string(o, bytes_of_string(text));
}

static bool avro_read_real(struct avro_decoder *d, bool is_float)
{
    uint64_t bits = is_float ? reader_u32(&d->in) : reader_u64(&d->in);
    return d->in.failed ? avro_is_cut_off(d) : output_real(d->out, bits, is_float);
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

static bool avro_read_value(struct avro_decoder *d, const struct serde_type *type);

static bool avro_read_record(struct avro_decoder *d, const struct serde_type *type)
{
    if (type->meaning == MEANS_SCALED_DECIMAL) {
        int64_t scale = 0;
        struct bytes digits;
        return avro_take_long(d, &scale) && avro_take_bytes(d, &digits) &&
               output_decimal(d->out, digits, scale);
    }
    if (!output_descend(d->out) || !output_word(d->out, "{")) {
        return false;
    }
    for (uint32_t i = 0; i < type->count; i++) {
        const struct serde_field *field = &type->fields[i];
        if (!output_key(d->out, field, i == 0) || !avro_read_value(d, field->type)) {
            return output_fail_in(d->out, field);
        }
    }
    d->out->depth--;
    return output_word(d->out, "}");
}

static bool avro_read_union_value(struct avro_decoder *d, const struct serde_type *type)
{
    const struct serde_field *branch = avro_take_choice(d, type);
    if (branch == NULL || type->kind == KIND_NULLABLE || branch->type->kind == KIND_NULL) {
        return branch != NULL && avro_read_value(d, branch->type);
    }
    if (!output_descend(d->out) || !output_word(d->out, "{") || !output_key(d->out, branch, true) ||
        !avro_read_value(d, branch->type)) {
        return output_fail_in(d->out, branch);
    }
    d->out->depth--;
    return output_word(d->out, "}");
}

/* Writes a comma behind each item. */
static bool avro_read_block(struct avro_decoder *d, const struct serde_type *type, uint64_t count)
{
    for (; count > 0; count--) {
        const size_t before = d->in.rest.size;
        struct bytes key;
        if (type->kind == KIND_MAP &&
            !(avro_take_bytes(d, &key) && output_string(d->out, key) && output_word(d->out, ":"))) {
            return false;
        }
        if (!avro_read_value(d, type->item) || !output_word(d->out, ",")) {
            return false;
        }
        if (d->in.rest.size < before && count - 1 > d->in.rest.size) {
            return avro_is_cut_off(d);
        }
        if (d->in.rest.size == before && d->empty_items++ + count > AVRO_EMPTY_ITEMS_MAX) {
            return output_fail(d->out, STATUS_TOO_LARGE,
                               "has more than %d items that take no bytes", AVRO_EMPTY_ITEMS_MAX);
        }
    }
    return true;
}

/* An array or a map. A block with a negative count also has its size. */
static bool avro_read_blocks(struct avro_decoder *d, const struct serde_type *type)
{
    bool is_map = type->kind == KIND_MAP, has_items = false;
    int64_t count = 0, size = 0;
    if (!output_descend(d->out) || !output_word(d->out, is_map ? "{" : "[")) {
        return false;
    }
    do {
        if (!avro_take_long(d, &count) || (count < 0 && !avro_take_long(d, &size)) ||
            !avro_read_block(d, type, count < 0 ? 0 - (uint64_t)count : (uint64_t)count)) {
            return false;
        }
        has_items |= count != 0;
    } while (count != 0);
    d->out->buf->size -= has_items;
    d->out->depth--;
    return output_word(d->out, is_map ? "}" : "]");
}

static bool avro_read_value(struct avro_decoder *d, const struct serde_type *type)
{
    struct serde_output *o = d->out;
    const struct serde_field *symbol = NULL;
    struct bytes bytes;
    int64_t number = 0;
    switch (type->kind) {
    case KIND_BOOLEAN:
        return avro_take_fixed(d, 1, &bytes) &&
               (bytes.data[0] > 1    ? output_fail(o, STATUS_INVALID, "is neither true nor false")
                : bytes.data[0] == 1 ? output_word(o, "true")
                                     : output_word(o, "false"));
    case KIND_INT32:
    case KIND_INT64:
        return avro_take_long(d, &number) &&
               (type->kind == KIND_INT64 || number == (int32_t)number
                    ? output_integer(o, type, number)
                    : output_fail(o, STATUS_INVALID, "is too large for an int"));
    case KIND_FLOAT:
    case KIND_DOUBLE:
        return avro_read_real(d, type->kind == KIND_FLOAT);
    case KIND_STRING:
        return avro_take_bytes(d, &bytes) && output_string(o, bytes);
    case KIND_BYTES:
        return avro_take_bytes(d, &bytes) && avro_write_bytes(o, type, bytes);
    case KIND_FIXED:
        return avro_take_fixed(d, type->size, &bytes) && avro_write_bytes(o, type, bytes);
    case KIND_ENUM:
        symbol = avro_take_choice(d, type);
        return symbol != NULL && output_symbol(o, symbol);
    case KIND_ARRAY:
    case KIND_MAP:
        return avro_read_blocks(d, type);
    case KIND_RECORD:
        return avro_read_record(d, type);
    case KIND_UNION:
    case KIND_NULLABLE:
        return avro_read_union_value(d, type);
    case KIND_NULL:
    case KIND_UNDEFINED: /* no Avro schema has these three */
    case KIND_UINT32:
    case KIND_UINT64:
    default:
        return output_word(o, "null");
    }
}

/* NOLINTEND(misc-no-recursion) */

bool avro_decode(struct serde_output *o, const struct serde_type *type, enum framing_kind framing,
                 struct bytes payload)
{
    struct avro_decoder d = {.out = o, .in = reader_of(payload)};
    /* Confluent's serializers leave out the length if the whole schema is "bytes". */
    if (framing == FRAMING_CONFLUENT && type->kind == KIND_BYTES && type->meaning == MEANS_ITSELF) {
        return output_hex(o, payload);
    }
    return avro_read_value(&d, type) &&
           (d.in.rest.size == 0 ||
            output_fail(o, STATUS_INVALID,
                        "has %zu bytes behind its end, so it was written with another schema",
                        d.in.rest.size));
}
