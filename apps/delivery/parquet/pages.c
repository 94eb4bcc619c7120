#include "apps/delivery/parquet/pages.h"

#include <string.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/parquet/physical.h"
#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/varint.h"

enum {
    PAGE_BYTES = 1024 * 1024, /* a page ends with the row that fills it */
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

static struct page_end gathered_so_far(const struct column_data *d)
{
    return (struct page_end){
        .entries = d->definitions.size, .values = d->extremes.values, .bytes = d->values.size};
}

static enum status end_full_page(struct column_data *d)
{
    struct page_end last = d->end_count == 0 ? (struct page_end){0} : d->ends[d->end_count - 1];
    struct page_end now = gathered_so_far(d);
    if (now.bytes - last.bytes + now.entries - last.entries < PAGE_BYTES) {
        return STATUS_OK;
    }
    if (!ARRAY_ROOM(d->ends, d->end_count, d->end_capacity)) {
        return STATUS_NO_MEMORY;
    }
    d->ends[d->end_count++] = now;
    return STATUS_OK;
}

enum status column_data_add(struct column_data *d, struct levels levels, const struct cell *cell)
{
    CHECK(cell->is_set == (levels.definition == d->most.definition));
    enum column_type type = d->column->type;
    enum status status = levels.repetition == 0 ? end_full_page(d) : STATUS_OK;
    status = status == STATUS_OK ? buf_append(&d->definitions, &levels.definition, 1) : status;
    if (status == STATUS_OK && d->most.repetition > 0) {
        status = buf_append(&d->repetitions, &levels.repetition, 1);
    }
    status = status == STATUS_OK ? extremes_add(&d->extremes, type, cell) : status;
    if (status != STATUS_OK || !cell->is_set) {
        return status;
    }
    if (physical_is_fixed_binary(d->column)) {
        return buf_append(&d->values, cell->text.data, cell->text.size);
    }
    if (type == COLUMN_STRING || type == COLUMN_BINARY) {
        status = d->no_dictionary ? STATUS_OK : add_word(d, cell->text);
        return status == STATUS_OK ? add_text(&d->values, cell->text) : status;
    }
    uint8_t value[PHYSICAL_BYTES_MAX];
    return buf_append(&d->values, value, physical_encode(d->column, cell, value));
}

void column_data_release_values(struct column_data *d)
{
    buf_release(&d->definitions);
    buf_release(&d->repetitions);
    buf_release(&d->values);
    words_release(&d->words);
    buf_release(&d->codes);
    free(d->ends);
    *d = (struct column_data){.column = d->column, .most = d->most, .extremes = d->extremes};
}

/* ---- pages ---- */

/* Numbers of `width` bits, least significant first, as one run of whole groups of eight. */
static enum status put_packed(struct buf *out, uint64_t count, unsigned width,
                              uint32_t (*get)(const void *from, uint64_t at), const void *from)
{
    uint64_t groups = (count + 7) / 8;
    enum status status = buf_append_varint(out, groups << 1 | 1);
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

/* Bits for numbers up to `most`; at least one. */
static uint8_t width_of(uint32_t most)
{
    uint8_t width = 1;
    while (most >> width != 0) {
        width++;
    }
    return width;
}

/* Behind their size: one run of a single value, or packed. */
static enum status put_levels(const uint8_t *levels, uint64_t count, uint8_t most, struct buf *out)
{
    uint8_t size[4] = {0};
    size_t begin = out->size;
    enum status status = buf_append(out, size, sizeof(size));
    if (status == STATUS_OK && memcmp(levels, levels + 1, count - 1) == 0) {
        status = buf_append_varint(out, count << 1);
        status = status == STATUS_OK ? buf_append(out, levels, 1) : status;
    } else if (status == STATUS_OK) {
        status = put_packed(out, count, width_of(most), byte_at, levels);
    }
    if (status == STATUS_OK) {
        put_u32(out->data + begin, (uint32_t)(out->size - begin - sizeof(size)));
    }
    return status;
}

/* Booleans as bits, without the head of a run. */
static enum status put_booleans(struct bytes values, struct buf *out)
{
    enum status status = buf_reserve(out, values.size / 8 + 1);
    for (size_t i = 0; i < values.size && status == STATUS_OK; i += 8) {
        unsigned byte = 0;
        for (size_t bit = 0; bit < 8 && i + bit < values.size; bit++) {
            byte |= (unsigned)values.data[i + bit] << bit;
        }
        out->data[out->size++] = (uint8_t)byte;
    }
    return status;
}

static enum status put_codes(const struct column_data *d, uint64_t first, uint64_t count,
                             struct buf *out)
{
    uint8_t width = width_of(d->words.count - 1);
    enum status status = buf_append(out, &width, 1);
    return status == STATUS_OK && count > 0
               ? put_packed(out, count, width, code_at, d->codes.data + 4 * first)
               : status;
}

static enum status fill_page(const struct column_data *d, struct page_end from, struct page_end to,
                             bool by_words, struct buf *page)
{
    uint64_t count = to.entries - from.entries;
    enum status status = STATUS_OK;
    if (d->most.repetition > 0) {
        status = put_levels(d->repetitions.data + from.entries, count, d->most.repetition, page);
    }
    if (status == STATUS_OK && d->most.definition > 0) {
        status = put_levels(d->definitions.data + from.entries, count, d->most.definition, page);
    }
    if (status == STATUS_OK && by_words) {
        return put_codes(d, from.values, to.values - from.values, page);
    }
    if (status != STATUS_OK || to.values == from.values) {
        return status;
    }
    struct bytes values = bytes_of(d->values.data + from.bytes, to.bytes - from.bytes);
    return d->column->type == COLUMN_BOOLEAN ? put_booleans(values, page)
                                             : buf_append(page, values.data, values.size);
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

enum status column_data_write(const struct column_data *d, enum parquet_codec codec,
                              struct buf *out, size_t begin, struct column_place *place)
{
    AUTO(buf_release) struct buf page = {0};
    bool by_words =
        !d->no_dictionary && d->words.count > 0 && d->words.text.size < d->values.size / 2;
    struct page_end from = {0};
    enum status status = STATUS_OK;
    CHECK(d->definitions.size > 0);
    *place = (struct column_place){0};
    if (by_words) {
        place->dictionary = out->size - begin;
        status = put_page(DICTIONARY_PAGE, PLAIN, d->words.count, buf_bytes(&d->words.text), codec,
                          out, place);
    }
    place->data = out->size - begin;
    for (size_t i = 0; i <= d->end_count && status == STATUS_OK; i++) {
        struct page_end to = i < d->end_count ? d->ends[i] : gathered_so_far(d);
        page.size = 0;
        status = fill_page(d, from, to, by_words, &page);
        if (status == STATUS_OK) {
            status = put_page(DATA_PAGE, by_words ? RLE_DICTIONARY : PLAIN,
                              to.entries - from.entries, buf_bytes(&page), codec, out, place);
        }
        from = to;
    }
    return status;
}
