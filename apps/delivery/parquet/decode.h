/* Decodes the pages of a leaf column, entry by entry. Pure. Private to this folder. */
#pragma once

#include "apps/delivery/parquet/pages.h"
#include "apps/delivery/parquet/physical.h"
#include "apps/delivery/parquet/thrift_read.h"

struct packed_bits {
    struct bytes bytes;
    uint64_t at; /* bits */
    unsigned width;
};

/* Parquet's mixture of repeated and bit-packed numbers. */
struct run_decoder {
    struct reader in;
    struct packed_bits bits;
    uint64_t left, repeated;
    bool is_packed;
};

/* DELTA_BINARY_PACKED: blocks of miniblocks. */
struct delta_decoder {
    struct reader in, widths;
    struct packed_bits bits;
    uint64_t miniblocks, miniblock_values, count, taken, left, least, last;
};

/* Set the first three in a zeroed struct. */
struct page_decoder {
    enum physical type;
    size_t width; /* bytes of a value; 0: it varies */
    struct levels most;

    uint64_t left;      /* values and nulls in the page */
    struct levels next; /* of the first of those */
    int64_t encoding;
    struct buf page, dictionary, words; /* the last has a `struct bytes` for each entry */
    struct buf previous;                /* the last value of DELTA_BYTE_ARRAY */
    struct reader values;
    struct run_decoder repetitions, definitions, codes;
    struct delta_decoder numbers, prefixes;
};

/* Takes any kind of page. CORRUPT, UNSUPPORTED, NO_MEMORY. */
NODISCARD enum status page_decoder_begin(struct page_decoder *decoder,
                                         const struct thrift_fields *header, int64_t codec,
                                         struct bytes packed);
/* Sets is_set, and `number`, `real` or `text`. CORRUPT, also if nothing is `left`; NO_MEMORY. */
NODISCARD enum status page_decoder_next(struct page_decoder *decoder, struct cell *out);
void page_decoder_release(struct page_decoder *decoder);
