/* Reads columns of a Parquet file into rows. It fetches only those columns, and holds a page and a
 * dictionary of each. Any program may have written the file, but lists and maps must be as parquet.h
 * writes them: in three levels, without DELTA_BYTE_ARRAY, and with pages that end between rows.
 *
 * Failures have a reason: CORRUPT, UNSUPPORTED (a type, codec or encoding), NO_MEMORY, or what the
 * source says. Pure but for the source; one thread at a time. */
#pragma once

#include "lib/record/cells.h"

enum { PARQUET_PART_BYTES_MAX = 128 * 1024 * 1024 }; /* of a page or a footer */

struct parquet_source {
    const char *name; /* for messages */
    uint64_t bytes;
    bool is_read_whole; /* most columns are wanted, so they are fetched together */
    void *context;
    /* Appends `size` bytes, or fewer if the file ends. */
    enum status (*read)(void *context, uint64_t from, size_t size, struct buf *out,
                        struct error *error);
};

struct parquet_reader;

/* Borrows both. The columns are found by their field IDs, and are null if the file lacks them. In a
 * file without IDs they are found by name. The caller frees *out in any case. */
NODISCARD enum status parquet_reader_open(const struct parquet_source *source,
                                          const struct columns *wanted, struct parquet_reader **out,
                                          struct error *error);
/* A cell for each top-level column, valid until the next call. CORRUPT after the last row. */
NODISCARD enum status parquet_reader_next(struct parquet_reader *reader, const struct cell **out,
                                          struct error *error);
void parquet_reader_free(struct parquet_reader *reader); /* NULL is fine */
