/* The state of top_new(). Private to top.c, top_table.c and top_window.c. */
#pragma once

#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/table_rows.h"

struct top {
    struct op op;
    struct top_options options;
    struct edge edge;
    struct map rows; /* the value: the sizes of the key and of the key with the terms; the row */
    /* By key: the number of its rows, and the last one's key in `rows`. Where there is only one, that
     * row follows, and `rows` is not used. With retractions, by key and identity: the row's key there. */
    struct map heads;
    struct expiry expiry;
    const size_t *identity;
    size_t identity_count;
    int64_t arrivals;
    struct outlet outlet;
    const struct column **keys;   /* of the present rows */
    struct encoder before, after; /* keys and values of a top */
    /* Of the present row, whose whole key is in `rows`: */
    const struct batch *batch;
    size_t row;
    size_t key_size, tie_size;
};

/* Stores the present row as the only one of the key in heads.key. Its value stays in rows.value. */
void top_put_only_row(struct top *top);

/* For its operator_kind. */
int64_t top_next(struct op *op);
int64_t top_first_end(struct op *op);
int64_t top_start(struct op *op, int64_t time);
int64_t top_reach(struct op *op, int64_t time);
int64_t top_since(struct op *op, struct progress *progress);
unsigned top_compare(struct op *op, struct op *old);
void top_each_entry(struct op *op, table_entry_fn *visit, void *context);
void top_adopt(void *op, const struct table_entry *entry);
