#include "apps/delivery/parquet/pages.h"

#include <string.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/parquet/thrift.h"
#include "base/cleanup.h"

enum {
    WORDS_MAX = 65536,
    WORDS_BYTES_MAX = 4 * 1024 * 1024,
    DATA_PAGE = 0,
    DICTIONARY_PAGE = 2,
    PLAIN = 0,
    RLE = 3,
    RLE_DICTIONARY = 8,
};

/* ---- gathering ---- */

static enum status add_text(struct buf *to, struct bytes text)
{
    uint8_t size[4];
    put_u32(size, (uint32_t)text.size);
    enum status status = buf_append(to, size, sizeof(size));
    return status == STATUS_OK ? buf_append(to, text.data, text.size) : status;
}

static enum status add_word(struct column_data *d, struct bytes text)
{
    uint8_t code[4];
    uint32_t word = 0;
    enum status status = words_add(&d->words, text, &word);
    if (status == STATUS_OK) {
        put_u32(code, word);
        status = buf_append(&d->codes, code, sizeof(code));
    }
    d->no_dictionary = d->words.count > WORDS_MAX || d->words.text.size > WORDS_BYTES_MAX ||
                       status == STATUS_TOO_LARGE;
    return status == STATUS_TOO_LARGE ? STATUS_OK : status;
}

enum status column_data_add(struct column_data *d, enum column_type type, const struct cell *cell)
{
    uint8_t there = cell->is_set, value[8];
    float single = (float)cell->real;
    size_t size = 4;
    enum status status = buf_append(&d->present, &there, 1);
    d->is_boolean = type == COLUMN_BOOLEAN;
    d->is_text = type == COLUMN_STRING || type == COLUMN_BINARY;
    if (!there || status != STATUS_OK) {
        d->nulls++;
        return status;
    }
    if (d->is_text) {
        status = d->no_dictionary ? STATUS_OK : add_word(d, cell->bytes);
        return status == STATUS_OK ? add_text(&d->values, cell->bytes) : status;
    }
    if (type == COLUMN_DOUBLE || type == COLUMN_FLOAT) {
        size = type == COLUMN_DOUBLE ? 8 : 4;
        memcpy(value, type == COLUMN_DOUBLE ? (const void *)&cell->real : &single, size);
    } else {
        size = type == COLUMN_BIGINT || type == COLUMN_TIMESTAMP ? 8 : d->is_boolean ? 1 : 4;
        put_u64(value, (uint64_t)cell->number);
    }
    return buf_append(&d->values, value, size);
}

void column_data_release(struct column_data *d)
{
    buf_release(&d->present);
    buf_release(&d->values);
    words_release(&d->words);
    buf_release(&d->codes);
    *d = (struct column_data){0};
}

/* ---- pages ---- */

static enum status put_varint(struct buf *out, uint64_t value)
{
    enum status status = STATUS_OK;
    uint8_t byte = 0;
    do {
        byte = (uint8_t)((value & 0x7f) | (value >= 0x80 ? 0x80 : 0));
        status = buf_append(out, &byte, 1);
        value >>= 7;
    } while (value > 0 && status == STATUS_OK);
    return status;
}

/* Numbers of `width` bits, least significant first, as one run of whole groups of eight. */
static enum status put_packed(struct buf *out, uint64_t count, unsigned width,
                              uint32_t (*get)(const void *from, uint64_t at), const void *from)
{
    uint64_t groups = (count + 7) / 8;
    enum status status = put_varint(out, groups << 1 | 1);
    status = status == STATUS_OK ? buf_reserve(out, groups * width) : status;
    if (status != STATUS_OK) {
        return status;
    }
    uint64_t bits = 0;
    unsigned have = 0;
    for (uint64_t i = 0; i < groups * 8; i++) {
        bits |= (uint64_t)(i < count ? get(from, i) : 0) << have;
        for (have += width; have >= 8; have -= 8) {
            out->data[out->size++] = (uint8_t)bits;
            bits >>= 8;
        }
    }
    return STATUS_OK;
}

static uint32_t byte_at(const void *from, uint64_t at)
{
    return ((const uint8_t *)from)[at];
}

static uint32_t code_at(const void *from, uint64_t at)
{
    return get_u32((const uint8_t *)from + 4 * at);
}

/* Which rows are there: one run of a single value, or bits. */
static enum status put_levels(const struct column_data *d, uint64_t rows, struct buf *out)
{
    uint8_t size[4] = {0}, value = d->nulls == 0;
    size_t begin = out->size;
    enum status status = buf_append(out, size, sizeof(size));
    if (status == STATUS_OK && (d->nulls == 0 || d->nulls == rows)) {
        status = put_varint(out, rows << 1);
        status = status == STATUS_OK ? buf_append(out, &value, 1) : status;
    } else if (status == STATUS_OK) {
        status = put_packed(out, rows, 1, byte_at, d->present.data);
    }
    if (status == STATUS_OK) {
        put_u32(out->data + begin, (uint32_t)(out->size - begin - sizeof(size)));
    }
    return status;
}

/* Booleans as bits, without the head of a run. */
static enum status put_booleans(const struct column_data *d, struct buf *out)
{
    enum status status = buf_reserve(out, d->values.size / 8 + 1);
    for (size_t i = 0; i < d->values.size && status == STATUS_OK; i += 8) {
        unsigned byte = 0;
        for (size_t bit = 0; bit < 8 && i + bit < d->values.size; bit++) {
            byte |= (unsigned)d->values.data[i + bit] << bit;
        }
        out->data[out->size++] = (uint8_t)byte;
    }
    return status;
}

static enum status put_codes(const struct column_data *d, uint64_t count, struct buf *out)
{
    uint8_t width = 1;
    while (1U << width < d->words.count) {
        width++;
    }
    enum status status = buf_append(out, &width, 1);
    return status == STATUS_OK ? put_packed(out, count, width, code_at, d->codes.data) : status;
}

static enum status compress(enum parquet_codec codec, struct bytes in, struct buf *out)
{
    if (codec == PARQUET_GZIP || codec == PARQUET_ZSTD) {
        return format_pack(codec == PARQUET_GZIP ? FORMAT_GZIP : FORMAT_ZSTD, in, out);
    }
    return codec == PARQUET_PLAIN ? buf_append(out, in.data, in.size) : format_snappy(in, out);
}

/* The head, and the page behind it. */
static enum status put_page(int type, int encoding, uint64_t values, struct bytes page,
                            enum parquet_codec codec, struct buf *out, struct column_place *place)
{
    AUTO(buf_release) struct buf packed = {0};
    enum status status = compress(codec, page, &packed);
    if (status != STATUS_OK) {
        return status;
    }
    size_t begin = out->size;
    struct thrift t = {.out = out};
    thrift_i32(&t, 1, type);
    thrift_i32(&t, 2, (int32_t)page.size);
    thrift_i32(&t, 3, (int32_t)packed.size);
    thrift_struct(&t, type == DATA_PAGE ? 5 : 7);
    thrift_i32(&t, 1, (int32_t)values);
    thrift_i32(&t, 2, encoding);
    if (type == DATA_PAGE) {
        thrift_i32(&t, 3, RLE);
        thrift_i32(&t, 4, RLE);
    }
    thrift_end(&t);
    thrift_end(&t);
    size_t head = out->size - begin;
    place->plain_bytes += head + page.size;
    place->packed_bytes += head + packed.size;
    return t.failed ? STATUS_NO_MEMORY : buf_append(out, packed.data, packed.size);
}

enum status column_data_write(const struct column_data *d, uint64_t rows, enum parquet_codec codec,
                              struct buf *out, size_t begin, struct column_place *place)
{
    AUTO(buf_release) struct buf page = {0};
    bool by_words = d->is_text && !d->no_dictionary && d->words.count > 0 &&
                    d->words.text.size < d->values.size / 2;
    enum status status = STATUS_OK;
    *place = (struct column_place){0};
    if (by_words) {
        place->dictionary = out->size - begin;
        status = put_page(DICTIONARY_PAGE, PLAIN, d->words.count, buf_bytes(&d->words.text), codec,
                          out, place);
    }
    status = status == STATUS_OK ? put_levels(d, rows, &page) : status;
    if (status == STATUS_OK && by_words) {
        status = put_codes(d, rows - d->nulls, &page);
    } else if (status == STATUS_OK && d->is_boolean) {
        status = put_booleans(d, &page);
    } else if (status == STATUS_OK) {
        status = buf_append(&page, d->values.data, d->values.size);
    }
    place->data = out->size - begin;
    return status == STATUS_OK ? put_page(DATA_PAGE, by_words ? RLE_DICTIONARY : PLAIN, rows,
                                          buf_bytes(&page), codec, out, place)
                               : status;
}
