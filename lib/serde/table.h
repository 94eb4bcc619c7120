/* resolve.h for the columns of a delivery (lib/record/columns.h): Avro and Protobuf records become cells, and
 * their schemas add and widen columns.
 *
 * A table's columns are known only when its rows are written. Until then a record stays as it is, with the
 * number of its writer. Pure; one thread at a time, except that complete writers may be shared. */
#pragma once

#include "lib/record/cells.h"
#include "lib/record/evolve.h"
#include "lib/serde/history.h"

/* The different schemas and framings of some records. A zeroed struct has none. */
struct serde_writers {
    bool reads_events;  /* as in struct serde_reader */
    struct buf history; /* set by serde_writers_learn() */
    size_t count;
    /* Private: */
    struct serde_writer *at;
    size_t capacity, last;
    struct arena arena;
};
void serde_writers_release(struct serde_writers *writers);

/* Whether the record is sure to be one row, unless it is damaged. */
bool serde_is_row(const struct serde_schema *schema, const struct framing *record);

/* *out_number counts from 1. It is 0 for a record that only serde_decode() reads: one of JSON Schema, one
 * without columns, and with `reads_events` one that is no event. The schema must outlive the writers.
 * `size` is that of the record with its prefix. NO_MEMORY. */
NODISCARD enum status serde_writers_add(struct serde_writers *writers,
                                        const struct serde_schema *schema,
                                        const struct framing *record, size_t size,
                                        uint32_t *out_number);

/* The history learns their schemas, and `writers->history` becomes its text. NO_MEMORY. */
NODISCARD enum status serde_writers_learn(struct serde_writers *writers,
                                          struct serde_history *history);

/* evolution_follow() for each writer in turn, where a renamed field keeps its column. `schemas` gains what
 * they have stated, for debezium_sql_type(), and may be NULL. NO_MEMORY. */
NODISCARD enum status serde_writers_follow(const struct serde_writers *writers,
                                           struct evolution *evolution, struct buf *schemas);

/* For columns that do not follow the schemas: notes one without a field, if a field of its kind has no
 * column. NO_MEMORY. */
NODISCARD enum status serde_writers_check(const struct serde_writers *writers,
                                          const struct evolution *unchanged,
                                          struct column_notices *notices);

/* Reads the writers' records for these columns. */
struct serde_table;

/* Everything is borrowed. `columns` may be empty. A string column that `documents` has as a nested one
 * gets JSON of that shape; it may be NULL. NULL: out of memory. */
struct serde_table *serde_table_new(const struct serde_writers *writers,
                                    const struct columns *columns, const struct columns *documents);
void serde_table_free(struct serde_table *table); /* NULL is fine */

/* Decodes a record, with its prefix. It is borrowed until the next call.
 *
 * INVALID  with a message as in framed_decode(): it is damaged, or has another shape than its columns
 * NO_MEMORY */
NODISCARD enum status serde_table_read(struct serde_table *table, uint32_t writer,
                                       struct bytes data, struct error *error);

/* Moves that record's values into cells, one for each of the reader's columns. NULL: none was moved. Unless
 * *out_is_whole, row_read_rest() completes the row from serde_table_json(), which has what is left: the marker
 * of a deletion, a field without a column, a default, a value of another type than its column, what may be
 * Debezium's placeholder, and with `keeps_nested` a nested value. */
struct cell *serde_table_cells(struct serde_table *table, const struct row_reader *reader,
                               bool *out_is_whole);

/* Appends that record as a change (lib/record/change.h) with the columns' names. As serde_table_read(). */
NODISCARD enum status serde_table_json(struct serde_table *table, struct buf *out,
                                       struct error *error);
