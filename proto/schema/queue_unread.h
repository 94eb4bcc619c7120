/* Parts that may have dead letters of release 1.0 whose sources their row does not list yet
 * (docs/decisions/0164-unknown-sources.md). */
#pragma once

#include "proto/schema/queue_keys.h"

/* Among a row's foreign keys, it marks such a part. In a leader's report, it removes that mark.
 * It names no key, so release 1.0 ignores it. */
#define UNREAD_LABEL " =unread"

/* The mark's index in the row's foreign keys, or their number. */
static inline size_t queue_unread_index(const Weir__QueueRow *row, uint64_t part)
{
    size_t i = 0;
    while (i < row->n_foreign_keys && (row->foreign_keys[i]->part != part ||
                                       strcmp(row->foreign_keys[i]->label, UNREAD_LABEL) != 0)) {
        i++;
    }
    return i;
}

static inline bool queue_part_is_unread(const Weir__QueueRow *row, uint64_t part)
{
    return queue_unread_index(row, part) < row->n_foreign_keys;
}

/* NULL: the layout has none. */
static inline const Weir__QueuePart *queue_unread_part(const Weir__QueueRow *row,
                                                       const Weir__QueueLayout *layout)
{
    for (size_t i = 0; i < layout->n_parts; i++) {
        if (queue_part_is_unread(row, layout->parts[i]->id)) {
            return layout->parts[i];
        }
    }
    return NULL;
}

static inline bool queue_is_unread(const Weir__QueueRow *row)
{
    for (size_t i = 0; i < row->n_layouts; i++) {
        if (queue_unread_part(row, row->layouts[i]) != NULL) {
            return true;
        }
    }
    return false;
}
