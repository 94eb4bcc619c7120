/* A mark is a table property that names the last window of a shard that the table has. It is committed
 * with the window's files, and survives compaction and the expiry of snapshots. Pure.
 *
 *     weir.mark.CLUSTER.DELIVERY.SHARD.SOURCE = TAG.OFFSET.SUB_SEQUENCE.REJECTED.SEQUENCE_NUMBER */
#pragma once

#include "apps/delivery/iceberg/metadata.h"

enum { MARK_TEXT_BYTES = 128 };

struct table_mark {
    /* Its name. */
    uint64_t cluster;  /* a hash of its UUID */
    uint64_t delivery; /* its ID; 0: a redrive */
    uint64_t shard;    /* its number */
    uint64_t source;   /* a hash of the stream and the part of the window, or of an error object */
    /* Its value. */
    uint64_t tag;                  /* of the lease that has prepared the window */
    uint64_t offset, sub_sequence; /* where the window ends */
    uint64_t rejected;             /* of its records */
    uint64_t sequence_number;      /* of the snapshot */
};

void mark_write_name(const struct table_mark *mark, char out[MARK_TEXT_BYTES]);
void mark_write_value(const struct table_mark *mark, char out[MARK_TEXT_BYTES]);
/* False: the property is not a mark. */
NODISCARD bool mark_read(const struct node *property, struct table_mark *out);

enum mark_state {
    MARK_MISSING, /* the table has no mark of this name */
    MARK_BEHIND,  /* it is another window's */
    MARK_REACHED, /* the table has the window */
    MARK_UNREADABLE,
};
/* MISSING and BEHIND mean that the table lacks the window only if the shard's lease was still held after
 * the table was loaded. With REACHED, window->rejected becomes the table's. */
enum mark_state mark_look_up(const struct iceberg_metadata *table, struct table_mark *window);
