#include "apps/delivery/parquet/decode.h"

#include <lz4.h>
#include <snappy-c.h>
#include <zstd.h>

#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/parquet/reader.h"
#include "base/minmax.h"
#include "base/varint.h"
#include "lib/gzip/gzip.h"

enum { CODEC_LZ4_RAW = 7, MINIBLOCK_VALUES_MAX = 1 << 20 };
enum {
    AS_PLAIN = 0,
    AS_OLD_DICTIONARY = 2,
    AS_RUNS = 3,
    AS_DELTAS = 5,
    AS_DELTA_LENGTHS = 6,
    AS_DELTA_TEXTS = 7,
    AS_DICTIONARY = 8,
};

/* ---- numbers ---- */

/* Least significant first. The caller has checked that they are there. */
static uint64_t take_bits(struct packed_bits *bits)
{
    uint128 all = 0;
    size_t from = bits->at / 8, shift = bits->at % 8, size = (shift + bits->width + 7) / 8;
    for (size_t i = 0; i < size; i++) {
        all |= (uint128)bits->bytes.data[from + i] << 8 * i;
    }
    bits->at += bits->width;
    return (uint64_t)(all >> shift & (((uint128)1 << bits->width) - 1));
}

static struct run_decoder runs_of(struct bytes bytes, unsigned width)
{
    return (struct run_decoder){.in = {.rest = bytes, .failed = width > 32}, .bits.width = width};
}

static uint64_t take_run_value(struct run_decoder *d)
{
    while (d->left == 0 && !d->in.failed) {
        uint64_t head = reader_varint(&d->in), width = d->bits.width;
        d->is_packed = head % 2 != 0;
        d->left = min_u64(head / 2, UINT32_MAX);
        d->bits.at = 0;
        if (d->is_packed) { /* some writers cut the last group of eight short */
            d->bits.bytes = reader_take(&d->in, min_u64(d->left * width, d->in.rest.size));
            d->left = width == 0 ? 8 * d->left : 8 * d->bits.bytes.size / width;
        } else {
            d->bits.bytes = reader_take(&d->in, (width + 7) / 8);
            d->repeated = d->in.failed ? 0 : take_bits(&d->bits);
        }
    }
    if (d->in.failed) {
        return 0;
    }
    d->left--;
    return d->is_packed ? take_bits(&d->bits) : d->repeated;
}

static struct delta_decoder deltas_of(struct reader in)
{
    struct delta_decoder d = {.in = in};
    uint64_t block_values = reader_varint(&d.in);
    d.miniblocks = reader_varint(&d.in);
    d.miniblock_values = d.miniblocks == 0 ? 0 : block_values / d.miniblocks;
    d.count = reader_varint(&d.in);
    d.last = (uint64_t)unzigzag(reader_varint(&d.in));
    d.in.failed |= d.miniblock_values == 0 || d.miniblock_values % 8 != 0 ||
                   d.miniblock_values > MINIBLOCK_VALUES_MAX;
    return d;
}

static uint64_t take_delta_value(struct delta_decoder *d)
{
    d->in.failed |= d->taken == d->count;
    if (d->in.failed || d->taken++ == 0) {
        return d->last;
    }
    if (d->left == 0) {
        if (d->widths.rest.size == 0) {
            d->least = (uint64_t)unzigzag(reader_varint(&d->in));
            d->widths = reader_of(reader_take(&d->in, d->miniblocks));
        }
        d->left = d->miniblock_values;
        d->bits = (struct packed_bits){.width = reader_u8(&d->widths)};
        d->bits.bytes = reader_take(&d->in, d->left / 8 * d->bits.width);
        d->in.failed |= d->bits.width > 64;
    }
    d->left--;
    d->last += d->in.failed ? 0 : d->least + take_bits(&d->bits);
    return d->last;
}

/* Moves d->values behind them, where the texts begin. */
static struct delta_decoder take_lengths(struct page_decoder *d)
{
    struct delta_decoder lengths = deltas_of(d->values), ahead = lengths;
    ahead.in.failed |= ahead.count > d->left;
    while (ahead.taken < ahead.count && !ahead.in.failed) {
        (void)take_delta_value(&ahead);
    }
    d->values = ahead.in;
    return lengths;
}

/* ---- pages ---- */

static enum status unpack_page(int64_t codec, struct bytes packed, size_t size, struct buf *out)
{
    out->size = 0;
    if (codec == PARQUET_PLAIN || size == 0) {
        return buf_append(out, packed.data, size == 0 ? 0 : packed.size);
    }
    if (codec == PARQUET_GZIP) {
        enum status status = gzip_unpack(packed, size, out);
        return status == STATUS_TOO_LARGE ? STATUS_CORRUPT : status;
    }
    if (buf_reserve(out, size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    const char *from = (const char *)packed.data;
    size_t got = size;
    if (codec == PARQUET_ZSTD) {
        got = ZSTD_decompress(out->data, size, from, packed.size);
    } else if (codec == CODEC_LZ4_RAW) {
        got = (size_t)LZ4_decompress_safe(from, (char *)out->data, (int)packed.size, (int)size);
    } else if (codec != PARQUET_SNAPPY) {
        return STATUS_UNSUPPORTED;
    } else if (snappy_uncompress(from, packed.size, (char *)out->data, &got) != SNAPPY_OK) {
        return STATUS_CORRUPT;
    }
    out->size = got == size ? size : 0;
    return got == size ? STATUS_OK : STATUS_CORRUPT;
}

static struct bytes take_plain(const struct page_decoder *d, struct reader *in)
{
    return reader_take(in, d->width > 0 ? d->width : reader_u32(in));
}

static enum status list_words(struct page_decoder *d, int64_t count)
{
    struct reader in = reader_of(buf_bytes(&d->dictionary));
    enum status status = STATUS_OK;
    d->words.size = 0;
    for (; count > 0 && status == STATUS_OK; count--) {
        struct bytes word = take_plain(d, &in);
        status = in.failed || d->words.size > PARQUET_PART_BYTES_MAX
                     ? STATUS_CORRUPT
                     : buf_append(&d->words, &word, sizeof(word));
    }
    return status;
}

static enum status begin_values(struct page_decoder *d)
{
    bool is_boolean = d->type == PHYSICAL_BOOLEAN, is_text = d->type >= PHYSICAL_BYTES;
    d->encoding = d->encoding == AS_OLD_DICTIONARY ? AS_DICTIONARY : d->encoding;
    d->codes = (struct run_decoder){0};
    d->numbers = d->prefixes = (struct delta_decoder){0};
    d->previous.size = 0;
    if (d->encoding == AS_PLAIN && is_boolean) {
        d->codes = (struct run_decoder){.bits = {.bytes = d->values.rest, .width = 1},
                                        .left = 8 * d->values.rest.size,
                                        .is_packed = true};
    } else if (d->encoding == AS_RUNS && is_boolean) {
        d->codes = runs_of(reader_take(&d->values, reader_u32(&d->values)), 1);
    } else if (d->encoding == AS_DICTIONARY && !is_boolean) {
        unsigned width = reader_u8(&d->values);
        d->codes = runs_of(d->values.rest, width);
    } else if (d->encoding == AS_DELTAS &&
               (d->type == PHYSICAL_INT32 || d->type == PHYSICAL_INT64)) {
        d->numbers = deltas_of(d->values);
    } else if (d->encoding == AS_DELTA_LENGTHS && is_text) {
        d->numbers = take_lengths(d);
    } else if (d->encoding == AS_DELTA_TEXTS && is_text && d->most.repetition == 0) {
        /* A value lasts only until the next one, which is too short for a list's. */
        d->prefixes = take_lengths(d);
        d->numbers = take_lengths(d);
    } else if (d->encoding != AS_PLAIN) {
        return STATUS_UNSUPPORTED;
    }
    return STATUS_OK; /* a page of nulls may have no bytes, so damage shows with the first value */
}

static struct run_decoder take_levels(struct reader *in, size_t size, uint8_t most)
{
    return runs_of(reader_take(in, size), most == 0 ? 0 : 32 - (unsigned)__builtin_clz(most));
}

static enum status advance_levels(struct page_decoder *d)
{
    if (d->left > 0 && d->most.repetition > 0) {
        d->next.repetition = (uint8_t)take_run_value(&d->repetitions);
    }
    if (d->left > 0 && d->most.definition > 0) {
        d->next.definition = (uint8_t)take_run_value(&d->definitions);
    }
    return d->repetitions.in.failed || d->definitions.in.failed ? STATUS_CORRUPT : STATUS_OK;
}

/* The numbers are those of the fields of PageHeader and its parts in Parquet's parquet.thrift. */
enum status page_decoder_begin(struct page_decoder *d, const struct thrift_fields *header,
                               int64_t codec, struct bytes packed)
{
    const struct thrift_value *first = &header->at[5], *words = &header->at[7],
                              *second = &header->at[8];
    const struct thrift_fields part = thrift_open(first->is_set   ? *first
                                                  : words->is_set ? *words
                                                                  : *second);
    uint64_t size = (uint64_t)header->at[2].number;
    struct reader in = reader_of(packed);
    if (size > PARQUET_PART_BYTES_MAX || (uint64_t)part.at[1].number > INT32_MAX) {
        return STATUS_CORRUPT;
    }
    const struct levels most = d->most;
    enum status status;
    if (first->is_set) {
        status = most.definition > 0 && part.at[3].number != AS_RUNS
                     ? STATUS_UNSUPPORTED
                     : unpack_page(codec, packed, size, &d->page);
        in = reader_of(buf_bytes(&d->page));
        d->repetitions =
            take_levels(&in, most.repetition > 0 ? reader_u32(&in) : 0, most.repetition);
        d->definitions =
            take_levels(&in, most.definition > 0 ? reader_u32(&in) : 0, most.definition);
        d->values = in;
        d->encoding = part.at[2].number;
    } else if (words->is_set) {
        status = unpack_page(codec, packed, size, &d->dictionary);
        return status == STATUS_OK ? list_words(d, part.at[1].number) : status;
    } else { /* version 2 has its levels in front of what is compressed */
        d->repetitions = take_levels(&in, (size_t)part.at[6].number, most.repetition);
        d->definitions = take_levels(&in, (size_t)part.at[5].number, most.definition);
        size_t levels = packed.size - in.rest.size;
        bool is_plain = part.at[7].is_set && part.at[7].number == 0;
        status = in.failed || levels > size ? STATUS_CORRUPT
                                            : unpack_page(is_plain ? PARQUET_PLAIN : codec, in.rest,
                                                          size - levels, &d->page);
        d->values = reader_of(buf_bytes(&d->page));
        d->encoding = part.at[4].number;
    }
    d->left = (uint64_t)part.at[1].number;
    status = status == STATUS_OK ? begin_values(d) : status;
    return status == STATUS_OK ? advance_levels(d) : status;
}

/* ---- values ---- */

static enum status take_delta_text(struct page_decoder *d, struct bytes *out)
{
    *out = reader_take(&d->values, (uint32_t)take_delta_value(&d->numbers));
    if (d->encoding == AS_DELTA_LENGTHS) {
        return STATUS_OK;
    }
    uint32_t shared = (uint32_t)take_delta_value(&d->prefixes);
    if (shared > d->previous.size || d->prefixes.in.failed) {
        return STATUS_CORRUPT;
    }
    d->previous.size = shared;
    enum status status = buf_append(&d->previous, out->data, out->size);
    *out = buf_bytes(&d->previous);
    return status;
}

/* From the bytes of PLAIN. */
static void convert_plain(enum physical type, struct cell *cell)
{
    float single;
    if (type == PHYSICAL_INT32) {
        cell->number = (int32_t)get_u32(cell->text.data);
    } else if (type == PHYSICAL_FLOAT) {
        memcpy(&single, cell->text.data, sizeof(single));
        cell->real = (double)single;
    } else if (type == PHYSICAL_INT64 || type == PHYSICAL_DOUBLE) {
        memcpy(&cell->number, cell->text.data, sizeof(cell->number));
    }
    cell->text.size = type >= PHYSICAL_BYTES ? cell->text.size : 0;
}

enum status page_decoder_next(struct page_decoder *d, struct cell *out)
{
    *out = (struct cell){.is_set = d->next.definition == d->most.definition};
    if (d->left == 0) {
        return STATUS_CORRUPT;
    }
    d->left--;
    enum status status = advance_levels(d);
    if (!out->is_set || status != STATUS_OK) {
        return status;
    }
    if (d->type == PHYSICAL_BOOLEAN) {
        out->number = (int64_t)take_run_value(&d->codes);
    } else if (d->encoding == AS_PLAIN) {
        out->text = take_plain(d, &d->values);
    } else if (d->encoding == AS_DICTIONARY) {
        uint64_t code = take_run_value(&d->codes);
        if (code >= d->words.size / sizeof(out->text)) {
            return STATUS_CORRUPT;
        }
        memcpy(&out->text, d->words.data + code * sizeof(out->text), sizeof(out->text));
    } else if (d->encoding == AS_DELTAS) {
        uint64_t bits = take_delta_value(&d->numbers);
        out->number = d->type == PHYSICAL_INT32 ? (int32_t)bits : (int64_t)bits;
    } else {
        status = take_delta_text(d, &out->text);
    }
    if (out->text.size > 0) {
        convert_plain(d->type, out);
    }
    return d->values.failed || d->codes.in.failed || d->numbers.in.failed ? STATUS_CORRUPT : status;
}

void page_decoder_release(struct page_decoder *d)
{
    buf_release(&d->page);
    buf_release(&d->dictionary);
    buf_release(&d->words);
    buf_release(&d->previous);
}
