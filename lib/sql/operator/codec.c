#include "lib/sql/operator/codec.h"

#include "base/varint.h"

#define ALWAYS_INLINE static inline __attribute__((always_inline))

enum { CELL_HEAD_BYTES_MAX = 1 + 2 * VARINT_BYTES_MAX };
enum { KEY_PRESENT = 1, KEY_ZERO = 0x80, KEY_NULL = 0xFF };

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

#define HIGH_BITS UINT64_C(0x8080808080808080)

/* As put_varint(), with room for VARINT_BYTES_MAX. A loop would be mispredicted for most values. */
ALWAYS_INLINE uint8_t *write_varint(uint8_t *at, uint64_t number)
{
    if (number < 0x80 || number >> 56 != 0) {
        return put_varint(at, number);
    }
    unsigned last = (63 - (unsigned)__builtin_clzll(number)) / 7;
    number = (number & 0x000000000fffffff) | (number & 0x00fffffff0000000) << 4;
    number = (number & 0x00003fff00003fff) | (number & 0x0fffc0000fffc000) << 2;
    number = (number & 0x007f007f007f007f) | (number & 0x3f803f803f803f80) << 1;
    put_u64(at, number | HIGH_BITS >> (64 - 8 * last));
    return at + last + 1;
}

/* The same for reader_varint(). */
ALWAYS_INLINE uint64_t read_varint(struct reader *in)
{
    uint64_t number = in->rest.size >= sizeof(number) ? get_u64(in->rest.data) : 0;
    uint64_t ends = ~number & HIGH_BITS;
    if ((number & 0x80) == 0 || ends == 0) {
        return reader_varint(in);
    }
    size_t size = (size_t)__builtin_ctzll(ends) / 8 + 1;
    in->rest = bytes_of(in->rest.data + size, in->rest.size - size);
    number &= ends ^ (ends - 1);
    number = (number & 0x007f007f007f007f) | (number & 0x7f007f007f007f00) >> 1;
    number = (number & 0x00003fff00003fff) | (number & 0x3fff00003fff0000) >> 2;
    return (number & 0x000000000fffffff) | (number & 0x0fffffff00000000) >> 4;
}

static inline void varint_encode(struct encoder *out, uint64_t number)
{
    uint8_t *at = reserve(out, VARINT_BYTES_MAX);
    if (at) {
        commit(out, write_varint(at, number));
    }
}

void integer_encode(struct encoder *out, int64_t number)
{
    varint_encode(out, zigzag(number));
}

int64_t integer_decode(struct reader *in)
{
    return unzigzag(read_varint(in));
}

/* With its bytes swapped, a round number is small. */
void double_encode(struct encoder *out, double number)
{
    varint_encode(out, __builtin_bswap64((uint64_t)(union cell){.number = number}.integer));
}

double double_decode(struct reader *in)
{
    return (union cell){.integer = (int64_t)__builtin_bswap64(read_varint(in))}.number;
}

void bytes_encode(struct encoder *out, struct bytes bytes)
{
    varint_encode(out, bytes.size);
    raw_encode(out, bytes);
}

struct bytes bytes_decode(struct reader *in)
{
    return reader_take(in, read_varint(in));
}

/* It starts with 0 for NULL; else with 1, plus the size of text. */
ALWAYS_INLINE void write_cell(struct encoder *out, struct type type, const union cell *cell,
                              bool is_null)
{
    size_t size = !is_null && type_has_bytes(type) ? cell->text.size : 0;
    uint8_t *at = type.kind != TYPE_NULL ? reserve(out, size + CELL_HEAD_BYTES_MAX) : NULL;
    if (!at) {
        return;
    }
    at = write_varint(at, size + !is_null);
    if (size > 0) {
        memcpy(at, cell->text.data, size);
    } else if (!is_null && !type_has_bytes(type)) {
        at = write_varint(at, type_is_double(type) ? __builtin_bswap64((uint64_t)cell->integer)
                                                   : zigzag(cell->integer));
        at = type.kind == TYPE_NUMBER ? write_varint(at, zigzag(cell->exact.rest)) : at;
    }
    commit(out, at + size);
}

ALWAYS_INLINE bool read_cell(struct reader *in, struct type type, union cell *out)
{
    uint64_t head = type.kind == TYPE_NULL ? 0 : read_varint(in);
    if (head == 0) {
        return true;
    }
    if (type_has_bytes(type)) {
        out->text = reader_take(in, head - 1);
    } else if (type_is_double(type)) {
        out->integer = (int64_t)__builtin_bswap64(read_varint(in));
        out->exact.rest = type.kind == TYPE_NUMBER ? unzigzag(read_varint(in)) : 0;
    } else {
        out->integer = unzigzag(read_varint(in));
    }
    return false;
}

void cell_encode(struct encoder *out, struct type type, union cell cell, bool is_null)
{
    write_cell(out, type, &cell, is_null);
}

bool cell_decode(struct reader *in, struct type type, union cell *out)
{
    *out = (union cell){.exact = {0, 0}};
    return read_cell(in, type, out);
}

void row_encode(struct encoder *out, const struct type *types, const struct batch *batch,
                size_t row)
{
    const struct column *columns = batch->columns;
    for (size_t i = 0, width = batch->width; i < width; i++) {
        if (types[i].kind == TYPE_NULL) {
            continue;
        }
        if (columns[i].nulls[row]) {
            varint_encode(out, 0);
        } else {
            write_cell(out, types[i], &columns[i].cells[row], false);
        }
    }
}

void row_decode(struct reader *in, const struct type *types, size_t width, struct column *columns,
                size_t row)
{
    struct reader own = *in; /* stays in registers */
    for (size_t i = 0; i < width; i++) {
        columns[i].nulls[row] =
            types[i].kind == TYPE_NULL || read_cell(&own, types[i], &columns[i].cells[row]);
    }
    *in = own;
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

void key_skip(struct reader *in, struct type type)
{
    if (in->rest.size == 0 || in->rest.data[0] == KEY_NULL) {
        (void)reader_u8(in);
    } else if (type_has_bytes(type)) {
        (void)reader_take(in, strnlen((const char *)in->rest.data + 1, in->rest.size - 1) + 2);
    } else {
        (void)key_decode_integer(in);
        if (type.kind == TYPE_NUMBER) {
            (void)key_decode_integer(in);
        }
    }
}

bool key_decode(struct reader *in, struct type type, struct arena *texts, union cell *out)
{
    struct reader own = *in;
    key_skip(in, type);
    *out = (union cell){.exact = {0, 0}};
    if (in->failed || own.rest.data[0] == KEY_NULL) {
        return true;
    }
    if (!type_has_bytes(type)) {
        const int64_t number = key_decode_integer(&own);
        out->integer = type_is_double(type) && number < 0 ? -number | INT64_MIN : number;
        out->exact.rest = type.kind == TYPE_NUMBER ? key_decode_integer(&own) : 0;
        return false;
    }
    const size_t end = own.rest.size - in->rest.size - 1;
    uint8_t *text = arena_take(texts, end);
    size_t size = 0;
    for (size_t i = 1; text && i < end; i++) {
        text[size++] = own.rest.data[i] == 1 ? (uint8_t)(own.rest.data[++i] - 1) : own.rest.data[i];
    }
    out->text = bytes_of(text, size);
    return false;
}

void key_reverse(struct encoder *out, size_t from)
{
    for (size_t i = from; i < out->buf.size; i++) {
        out->buf.data[i] = (uint8_t)~out->buf.data[i];
    }
}
