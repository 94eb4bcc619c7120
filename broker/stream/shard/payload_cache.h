/* Batches that this broker has sent to their shard's leader for a client, and that come back to it
 * because it follows that shard: the leader then sends their headers alone, and the payloads are
 * taken from here (docs/internals/replication.md, "Normal operation"). Each is known by its token, and
 * believed by its checksum, which is computed over the bytes here again.
 *
 * A help only: what is not here any more is sent whole. Bounded: the oldest go. Pure. A table
 * belongs to the thread of its shards; the sender of a batch may run on another. */
#pragma once

#include "base/idmap.h"
#include "base/list.h"
#include "proto/wire/batch.h"

enum {
    KEPT_BYTES_MAX = 32 * 1024 * 1024,
    KEPT_PAYLOAD_MIN = 4 * 1024, /* below, a frame of its own costs more than the bytes */
};

struct kept {
    struct list batches; /* oldest first */
    struct idmap by_token;
    size_t bytes;
};

/* Counts its holders: the table, and its sender. */
struct kept_batch {
    struct list node; /* in the table, or nowhere */
    struct idmap_node by_token;
    struct buf buf; /* header and payload */
    _Atomic uint32_t holders;
    _Atomic bool is_abandoned;
    const struct kept *claimed;         /* the sender's: the only table that may get it */
    uint8_t header[BATCH_HEADER_BYTES]; /* as it was sent */
    struct kept *kept;                  /* NULL: not in the table any more */
};

void kept_init(struct kept *kept);
/* What others hold stays. */
void kept_release(struct kept *kept);

/* ---- the sender's thread ---- */

/* Takes the memory of a whole batch with a token; the caller holds the result until kept_let_go().
 * NULL, and *batch is as before: no memory, or it is not worth it. */
struct kept_batch *kept_new(struct buf *batch);
/* Reserves it for one table. False: another has it, whose thread may be writing into its header. */
bool kept_claim(struct kept_batch *batch, const struct kept *kept);
/* The batch as it was sent: buf.size bytes. */
void kept_copy(const struct kept_batch *batch, uint8_t *out);
/* It will not come back: an insertion drops it when it is the oldest. */
void kept_abandon(struct kept_batch *batch);
void kept_let_go(struct kept_batch *batch);

/* ---- the table's thread ---- */

/* Harmless twice. */
void kept_insert(struct kept *kept, struct kept_batch *batch);
void kept_forget(struct kept_batch *batch);

/* The batch with that header, but for what its leader filled in; NULL: it is not here. */
struct kept_batch *kept_find(const struct kept *kept, const struct batch_header *h);
