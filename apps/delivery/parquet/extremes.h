/* The least and the greatest of a column's values, by which readers skip files. Parquet and ORC both
 * write them. Pure. */
#pragma once

#include "lib/record/cells.h"

/* Of a longer text one byte more than this is kept, so that it is known to be longer. */
enum { EXTREMES_TEXT_MAX = 1024 };

/* A zeroed struct has seen nothing. Which of the pairs is used follows from the column's type. */
struct extremes {
    uint64_t values, nulls;
    uint64_t trues;     /* of booleans */
    bool has_nan;       /* which is in no range */
    int128 least, most; /* of integers, booleans, dates, timestamps and decimals, as in cells */
    double least_real, most_real;
    struct buf least_text, most_text; /* by unsigned bytes */
};

/* Of a nested column only values and nulls are counted. NO_MEMORY. */
NODISCARD enum status extremes_add(struct extremes *to, enum column_type type,
                                   const struct cell *cell);
/* NO_MEMORY. */
NODISCARD enum status extremes_merge(struct extremes *to, const struct extremes *from);
void extremes_release(struct extremes *extremes);

/* The least or the greatest value of a column that has values, and no texts. */
struct cell extremes_cell(const struct extremes *extremes, enum column_type type, bool is_most);
/* A text of at most `most` bytes above all that begin like `text`: a prefix whose last character is
 * raised by one. Returns its size; 0: there is none. */
size_t extremes_text_above(struct bytes text, size_t most, uint8_t *out);
