/* A table that changes, kept once for all its readers, and how an update passes its rows on. The rules
 * of operator.h apply. */
#pragma once

#include "lib/sql/operator/operator.h"

/* How the rows of a stream make a table. What it points to is borrowed. */
struct table_options {
    const struct type *types;
    size_t width;
    struct expression **keys;
    size_t key_count;
    size_t deletion; /* the column that is true where a row is deleted; 0: none */
    /* The column with the time from which a version holds. NULL: a key has only its latest row. */
    struct expression *time;
};

/* Its keys are plain columns. */
struct op *table_new(struct arena *arena, const struct table_options *options);

/* Sets reader.table. A join gets the table's input as it is, and names the time up to which it needs only
 * each key's last version. Without `horizon`, a reader gets a batch for each change: the key's earlier
 * row, if any, and then the new one. False: the arena has failed. */
bool table_add_reader(struct arena *arena, struct op *op, struct op *reader, unsigned side,
                      const int64_t *horizon);

/* ---- updates ---- */

/* An operator of the old plan that holds rows of the same table. */
struct table_donor {
    const struct table_donor *next;
    struct op *op;
    size_t *places;      /* in its rows, of each of the heir's columns; SIZE_MAX: it lacks that */
    bool has_other_time; /* so only each key's latest row is of use; it is the only donor then */
};

/* Before `heir` gets rows: copies those of the donors, which have their state. While the input is read
 * again, a join finds them where that input lacks a key. */
void table_inherit(struct op *heir, const struct table_donor *donors);
/* Afterwards: adds them to its state, unless the input has brought them again. */
void table_adopt(struct op *heir);
