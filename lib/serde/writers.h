/* What writers.c and table.c share. Private to this folder. */
#pragma once

#include "lib/serde/resolve.h"
#include "lib/serde/table.h"
#include "lib/serde/types.h"

struct serde_writer {
    const struct serde_schema *schema;
    const struct serde_type *type;
    struct framing first; /* of its first record, which is copied */
    size_t prefix;        /* bytes before the payload */
};

struct serde_table {
    const struct serde_writers *writers;
    const struct columns *columns;
    const struct column *deleted; /* CHANGE_DELETED, or NULL */
    struct serde_history history;
    struct serde_resolver *resolver;
    struct arena tree; /* of the reader's columns */

    /* Of the record that was read last: */
    const struct serde_writer *writer;
    struct framing record;
    struct serde_row row; /* null: only serde_decode() reads it */
    struct arena arena;
    struct buf digits;
    size_t cells;
    bool has_keys;
};

static inline void serde_table_drop(struct serde_table **table)
{
    serde_table_free(*table);
}
