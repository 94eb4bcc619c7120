/* Writes Parquet files (format 2.9, data pages of version 1): one row group with statistics,
 * lists and maps in three levels, strings by a dictionary where that is smaller.
 * The same rows always give the same bytes.
 *
 *     "PAR1" · for each leaf column: dictionary page?, data pages · footer · its size · "PAR1"
 *
 * Pure. */
#pragma once

#include "apps/delivery/parquet/extremes.h"

enum parquet_codec { PARQUET_PLAIN = 0, PARQUET_SNAPPY = 1, PARQUET_GZIP = 2, PARQUET_ZSTD = 6 };

struct parquet_options {
    enum parquet_codec codec;
    bool has_milliseconds; /* in timestamps that name no precision; else microseconds */
};

struct parquet;

/* `columns` is borrowed. NULL when out of memory. */
struct parquet *parquet_new(const struct columns *columns, struct parquet_options options);
void parquet_free(struct parquet *parquet); /* NULL is fine */

/* A row; cells as row_read() fills them, and none of a required column is null.
 * NO_MEMORY: the file is of no use any more. */
NODISCARD enum status parquet_add(struct parquet *parquet, const struct cell *cells);
uint64_t parquet_rows(const struct parquet *parquet);
/* The memory that its rows take, before parquet_finish(). It looks at every column. */
uint64_t parquet_held_bytes(const struct parquet *parquet);
/* Of a column that is not nested; also after parquet_finish(). */
const struct extremes *parquet_extremes(const struct parquet *parquet, const struct column *column);

/* Appends the whole file. Once, and after at least one row. NO_MEMORY. */
NODISCARD enum status parquet_finish(struct parquet *parquet, struct buf *out);
