/* A leader's lookups by ordinal (proto/wire/batch.h), for a shard that is a partition of a Kafka
 * topic. They see what is committed in the local log. The shard's home thread.
 *
 * A topic begins with an epoch of the shard. Batches of earlier epochs are not in it: they have no
 * ordinals, or those of an earlier topic. Its start here is the later of that epoch's and the log's. */
#pragma once

#include "broker/stream/shard/shard.h"

/* At the commit: ordinal_end is the high watermark. Blocks for a disk read only if the last
 * committed batch has left the ring while later ones wait. NOT_LEADER, CORRUPT, NO_MEMORY. */
NODISCARD enum status shard_committed_tally(struct shard *shard, struct batch_tally *out);

enum shard_lookup_kind {
    /* `offset`: from where to read the ordinal `value`. Batches without user records may come
     * first. If it was lost, the next records begin above it. If it is not committed yet, the
     * commit. Expiry is not considered. At once if the tail or the cache has it, or a read ended there. */
    SHARD_LOOKUP_ORDINAL,
    /* `offset`: the first batch whose created_max_ms reaches `value`, at least the start; the commit
     * if there is none. If that maximum is of an earlier batch, the record lies further on. */
    SHARD_LOOKUP_CREATED,
    /* `offset`, `ordinal`, `epoch`: of the first batch of the topic here that has not expired, or of the
     * floor if that is higher. Its offset may lie within a batch. */
    SHARD_LOOKUP_FIRST,
    /* `epoch`: the greatest of the topic here that is at most `value`; `ordinal`: where it ends, or is
     * committed. If all are greater, `value` and the ordinal at the start. */
    SHARD_LOOKUP_EPOCH_END,
};

/* The caller fills in the first part, and keeps the struct until `done`. It cannot be cancelled. */
struct shard_lookup {
    enum shard_lookup_kind kind;
    uint64_t value;
    uint32_t topic_epoch;
    void (*done)(struct shard_lookup *lookup); /* from store_poll() or store_close() */
    void *owner;

    /* OK; NOT_LEADER, also if it still leads an epoch before the topic's; CORRUPT: damage is in the
     * way; CANCELLED: the shard is gone; BUSY, IO, NO_MEMORY. */
    enum status status;
    uint64_t offset, ordinal;
    uint32_t epoch;
    bool is_below;        /* ORDINAL: it lies below the start, which `offset` and `ordinal` are */
    bool may_be_archived; /* the result is the start, and the archive or a base may have more */

    /* Private. */
    struct shard *shard;
    enum { LOOKUP_SEARCH, LOOKUP_FINISH } step;
    uint32_t tries;
    struct log_seek seek;
    struct log_read read;
};

/* MORE: `done` follows. Anything else is lookup->status, and it does not. */
NODISCARD enum status shard_lookup(struct shard *shard, struct shard_lookup *lookup);

/* A reader got the committed batches up to this one, and will ask for the ordinal after it. */
void shard_note_read(struct shard *shard, const struct batch_header *last);

/* What the last SHARD_LOOKUP_FIRST here found, or 0. The local log has nothing below it. */
uint64_t shard_first_ordinal(const struct shard *shard);
/* An ordinal below which the topic has nothing, also in the archive. False: SHARD_LOOKUP_FIRST would
 * improve it, because none was made or the start has moved. */
bool shard_topic_first(const struct shard *shard, uint32_t topic_epoch, uint64_t *out);
