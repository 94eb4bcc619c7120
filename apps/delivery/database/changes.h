/* Turns rows of a keyed delivery into parameters for the statements of upsert.c: an array of
 * PostgreSQL for each column. Private to this folder. Pure. */
#pragma once

#include "apps/delivery/database/rows.h"

/* A zeroed struct is empty. Each buffer is the text of an array, with a zero byte behind it. */
struct changes {
    size_t column_count;
    /* By column: the rows to insert or replace, which are the last changes of their keys. */
    struct buf *values;
    size_t upsert_count;
    /* Only with deletions. By column, for those of the key: these rows and each key's last deletion.
     * `order` has twice the position of each, plus one for a deletion. */
    struct buf *keys;
    struct buf order;
    size_t deletion_count;
};

/* Of `count` rows from `first` on, which rows_make() has made with rows->is_key. Keys are compared as
 * text, so the server may still find two of them equal. INVALID: a value has a zero byte. NO_MEMORY. */
NODISCARD enum status changes_make(const struct rows *rows, size_t column_count, size_t first,
                                   size_t count, struct changes *out);
void changes_release(struct changes *changes);
