/* One column's values, and the pages that they become. Private to this folder. */
#pragma once

#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/parquet/words.h"

/* A zeroed struct is empty. */
struct column_data {
    struct buf present; /* a byte for each row: 0 null, 1 there */
    struct buf values;  /* PLAIN; of booleans a byte each */
    bool is_boolean, is_text;
    uint64_t nulls;
    /* Of texts, while they are few. */
    struct words words;
    struct buf codes; /* u32 for each value */
    bool no_dictionary;
};

struct column_place {
    uint64_t dictionary, data; /* in the file; dictionary 0: there is none */
    uint64_t plain_bytes, packed_bytes;
};

NODISCARD enum status column_data_add(struct column_data *data, enum column_type type,
                                      const struct cell *cell);
/* `begin`: where the file begins in `out`. */
NODISCARD enum status column_data_write(const struct column_data *data, uint64_t rows,
                                        enum parquet_codec codec, struct buf *out, size_t begin,
                                        struct column_place *place);
void column_data_release(struct column_data *data);
