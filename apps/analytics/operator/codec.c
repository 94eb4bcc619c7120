#include "apps/analytics/operator/codec.h"

enum { VARINT_BYTES_MAX = 10, KEY_PRESENT = 1, KEY_ZERO = 0x80, KEY_NULL = 0xFF };

/* Room for `size` bytes, which is not 0; commit() takes those that were written. NULL: no memory. */
static inline uint8_t *reserve(struct encoder *out, size_t size)
{
    if (out->buf.capacity - out->buf.size < size && buf_reserve(&out->buf, size) != STATUS_OK) {
        out->failed = true;
        return NULL;
    }
    return out->buf.data + out->buf.size;
}

static inline void commit(struct encoder *out, const uint8_t *end)
{
    out->buf.size = (size_t)(end - out->buf.data);
}

void raw_encode(struct encoder *out, struct bytes bytes)
{
    uint8_t *at = bytes.size > 0 ? reserve(out, bytes.size) : NULL;
    if (at) {
        memcpy(at, bytes.data, bytes.size);
        commit(out, at + bytes.size);
    }
}

/* ---- values ---- */

/* Seven bits in each byte, the lowest first. */
static inline void varint_encode(struct encoder *out, uint64_t number)
{
    uint8_t *at = reserve(out, VARINT_BYTES_MAX);
    if (at) {
        for (; number >= 0x80; number >>= 7) {
            *at++ = (uint8_t)(number | 0x80);
        }
        *at++ = (uint8_t)number;
        commit(out, at);
    }
}

static inline uint64_t varint_decode(struct reader *in)
{
    uint64_t number = 0;
    for (size_t i = 0; i < in->rest.size && i < VARINT_BYTES_MAX; i++) {
        number |= (uint64_t)(in->rest.data[i] & 0x7F) << (7 * i);
        if (in->rest.data[i] < 0x80) {
            in->rest = bytes_of(in->rest.data + i + 1, in->rest.size - i - 1);
            return number;
        }
    }
    in->failed = true;
    return 0;
}

void integer_encode(struct encoder *out, int64_t number)
{
    varint_encode(out, (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0));
}

int64_t integer_decode(struct reader *in)
{
    uint64_t number = varint_decode(in);
    return (int64_t)(number >> 1 ^ (number & 1 ? UINT64_MAX : 0));
}

/* With its bytes swapped, a round number is small. */
void double_encode(struct encoder *out, double number)
{
    varint_encode(out, __builtin_bswap64((uint64_t)(union cell){.number = number}.integer));
}

double double_decode(struct reader *in)
{
    return (union cell){.integer = (int64_t)__builtin_bswap64(varint_decode(in))}.number;
}

void bytes_encode(struct encoder *out, struct bytes bytes)
{
    varint_encode(out, bytes.size);
    raw_encode(out, bytes);
}

struct bytes bytes_decode(struct reader *in)
{
    return reader_take(in, varint_decode(in));
}

/* It starts with 0 for NULL; else with 1, plus the size of text. */
void cell_encode(struct encoder *out, struct type type, union cell cell, bool is_null)
{
    if (type.kind == TYPE_NULL) {
        return;
    }
    varint_encode(out, is_null ? 0 : 1 + (type_has_bytes(type) ? cell.text.size : 0));
    if (is_null) {
        return;
    }
    if (type_has_bytes(type)) {
        raw_encode(out, cell.text);
    } else if (type_is_double(type)) {
        double_encode(out, cell.number);
    } else {
        integer_encode(out, cell.integer);
    }
    if (type.kind == TYPE_NUMBER) {
        integer_encode(out, cell.exact.rest);
    }
}

bool cell_decode(struct reader *in, struct type type, union cell *out)
{
    uint64_t head = type.kind == TYPE_NULL ? 0 : varint_decode(in);
    *out = (union cell){.exact = {0, 0}};
    if (head == 0) {
        return true;
    }
    if (type_has_bytes(type)) {
        out->text = reader_take(in, head - 1);
    } else if (type_is_double(type)) {
        out->exact.nearest = double_decode(in);
        out->exact.rest = type.kind == TYPE_NUMBER ? integer_decode(in) : 0;
    } else {
        out->integer = integer_decode(in);
    }
    return false;
}

void row_encode(struct encoder *out, const struct type *types, const struct batch *batch,
                size_t row)
{
    for (size_t i = 0; i < batch->width; i++) {
        if (types[i].kind != TYPE_NULL) {
            cell_encode(out, types[i], batch->columns[i].cells[row], batch->columns[i].nulls[row]);
        }
    }
}

void row_decode(struct reader *in, const struct type *types, size_t width, struct column *columns,
                size_t row)
{
    for (size_t i = 0; i < width; i++) {
        columns[i].nulls[row] =
            types[i].kind == TYPE_NULL || cell_decode(in, types[i], &columns[i].cells[row]);
    }
}

/* ---- keys ---- */

/* A byte for the sign and the size, then the bytes that matter, the highest first. */
void key_encode_integer(struct encoder *out, int64_t number)
{
    uint64_t bits = (uint64_t)number, magnitude = number < 0 ? ~bits : bits;
    unsigned size = magnitude == 0 ? 0 : 8 - (unsigned)__builtin_clzll(magnitude) / 8;
    uint8_t *at = reserve(out, 1 + sizeof(bits));
    if (at) {
        at[0] = (uint8_t)(number < 0 ? KEY_ZERO - 1 - size : KEY_ZERO + size);
        put_u64(at + 1, __builtin_bswap64(bits << ((64 - 8 * size) % 64)));
        commit(out, at + 1 + size);
    }
}

int64_t key_decode_integer(struct reader *in)
{
    size_t head = reader_u8(in);
    struct bytes bytes = reader_take(in, head < KEY_ZERO ? KEY_ZERO - 1 - head : head - KEY_ZERO);
    uint64_t bits = head < KEY_ZERO ? UINT64_MAX : 0;
    for (size_t i = 0; i < bytes.size; i++) {
        bits = bits << 8 | bytes.data[i];
    }
    return (int64_t)bits;
}

/* It ends with a 0; the bytes 0 and 1 become 1 1 and 1 2. */
static void key_encode_text(struct encoder *out, struct bytes text)
{
    uint8_t *at = reserve(out, 2 * text.size + 2);
    if (!at) {
        return;
    }
    *at++ = KEY_PRESENT;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte <= 1) {
            *at++ = 1;
            byte++;
        }
        *at++ = byte;
    }
    *at++ = 0;
    commit(out, at);
}

void key_encode_end(struct encoder *out)
{
    raw_encode(out, bytes_of(&(uint8_t){KEY_NULL}, 1));
}

void key_encode(struct encoder *out, struct type type, union cell cell, bool is_null)
{
    if (is_null) {
        key_encode_end(out);
    } else if (type_has_bytes(type)) {
        key_encode_text(out, cell.text);
    } else { /* the bits of a DOUBLE are a sign and a magnitude; -0.0 becomes 0 */
        bool is_negated = type_is_double(type) && cell.integer < 0;
        key_encode_integer(out, is_negated ? -(cell.integer & INT64_MAX) : cell.integer);
        if (type.kind == TYPE_NUMBER) {
            key_encode_integer(out, cell.exact.rest);
        }
    }
}

void key_reverse(struct encoder *out, size_t from)
{
    for (size_t i = from; i < out->buf.size; i++) {
        out->buf.data[i] = (uint8_t)~out->buf.data[i];
    }
}
