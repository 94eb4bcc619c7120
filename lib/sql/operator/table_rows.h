/* The rows and versions of a table that changes: the state of a table, or of a join that has its own.
 * Private to lib/sql/operator. A caller first encodes a key with table_key(). */
#pragma once

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/table.h"

struct table_rows {
    struct table_options options;
    struct map rows;     /* by key, and time if there are versions: the row; empty: deleted */
    struct map recent;   /* by time and key: the versions after the horizon */
    int64_t horizon;     /* up to it, a key has only its last version */
    int64_t next_expiry; /* no entry of `recent` is earlier */
};

void table_rows_init(struct table_rows *t, struct op *op, const struct table_options *options);
void table_rows_persist(struct table_rows *t, struct archive *archive);
/* For operator_kind.split. `side`: at which its operator gets the rows. */
void table_rows_split(struct table_rows *t, struct table_rows *from, unsigned side,
                      const struct split *split);

/* For keys_encode(). It starts with a byte, since a total over all rows has no key. */
enum { TABLE_KEY_START = 1 };
static inline struct encoder *table_key(struct map *map)
{
    integer_encode(map_key(map), 0);
    return &map->key;
}

/* For a deletion whose key is NULL: whether its partition key confirms that. */
static inline bool deletes_null_key(size_t key_count, const struct batch *batch, size_t row)
{
    return key_count == 1 && batch->columns[COLUMN_KEY].nulls[row];
}

/* `time` matters only with versions. */
void table_rows_change(struct table_rows *t, const struct batch *batch, size_t row, int64_t time);
/* *out is empty if the key has no row. False: its version of that time has been dropped. */
bool table_rows_find(struct table_rows *t, int64_t time, struct bytes *out);
void table_rows_raise_horizon(struct table_rows *t, int64_t horizon);

/* ---- of table_new() ---- */

struct table_rows *table_rows_of(struct op *op);
/* A join has raised its horizon. */
void table_follow_horizons(struct op *op);
/* Gives the reader each row as a new one. */
void table_restate(struct op *op, struct op *reader, int64_t time);

/* ---- updates ---- */

struct table_entry {
    struct bytes key; /* of keys_encode() */
    int64_t time;     /* of a version */
    struct bytes row; /* of row_encode(); empty: it is deleted */
};

/* For operator_kind.each_entry, of a map with the keys and values of `rows`. */
void table_each_entry(struct map *map, const struct table_options *options, table_entry_fn *visit,
                      void *context);
/* For operator_kind.adopt. */
void table_rows_adopt(struct table_rows *t, const struct table_entry *entry);
