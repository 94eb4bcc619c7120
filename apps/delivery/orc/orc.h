/* Writes ORC files (version 1 of the format): stripes of all columns, with an index of their groups of
 * rows. Texts that repeat are a dictionary. The same rows always give the same bytes.
 *
 *     "ORC" · stripes · what is known of them · footer · postscript · its size
 *
 * Timestamps are in UTC, and the calendar is Gregorian also before 1582. The format has no fraction of
 * the last second before 1970: such a time is written as the whole second. Pure. */
#pragma once

#include "lib/record/cells.h"

enum orc_codec { ORC_PLAIN = 0, ORC_ZLIB = 1, ORC_SNAPPY = 2, ORC_ZSTD = 5 };

enum {
    ORC_STRIPE_MIN = 8 * 1024 * 1024,
    ORC_STRIPE_DEFAULT = 64 * 1024 * 1024,
    ORC_GROUP_MIN = 1000,
    ORC_GROUP_DEFAULT = 10000,
};

#define ORC_DICTIONARY_DEFAULT 0.8

struct orc_options {
    enum orc_codec codec;
    uint64_t stripe_bytes; /* before they are packed */
    uint64_t group_rows;
    double dictionary_share; /* of texts, how many may differ for a dictionary: 0 to 1 */
    bool is_old;             /* says that it is of version 0.11 */
};

struct orc;

/* Appends to `out`, which it borrows like `columns`. NULL when out of memory. */
struct orc *orc_new(const struct columns *columns, const struct orc_options *options,
                    struct buf *out);
void orc_free(struct orc *orc); /* NULL is fine */

/* A row; cells as row_read() fills them. NO_MEMORY: the file is of no use any more. */
NODISCARD enum status orc_add(struct orc *orc, const struct cell *cells);
uint64_t orc_rows(const struct orc *orc);

/* Once. NO_MEMORY. */
NODISCARD enum status orc_finish(struct orc *orc);
