/* The floor of a shard: the records below it were deleted by DeleteRecords (docs/internals/kafka.md).
 *
 * It follows from the log's newest FLOOR batch, which the producer table keeps. So it is not known
 * after a restart until that table is rebuilt. It never falls, and is at most the commit.
 * The shard's home thread. */
#pragma once

#include "broker/stream/shard/shard.h"

enum {
    /* A queue's leader serves a topic's records from its cache for so long after it has last heard of
     * the floor. A deletion is answered only when that has passed, with a margin for the network. */
    FLOOR_TRUSTED_MS = 100,
    FLOOR_SETTLE_MS = 250,
};

/* The committed floor, as far as this replica knows it; zeros: nothing is deleted. */
struct batch_floor shard_deleted(const struct shard *shard);
/* Its ordinal, or the archive's first if that is higher. A closed shard's FLOOR is not archived, so
 * after a restore only the archive's row tells of it. */
uint64_t shard_deleted_ordinal(const struct shard *shard);
/* The floor's offset, or the commit if no record lies between the two. */
uint64_t shard_deleted_end(const struct shard *shard);

/* False: the log may have a FLOOR that was not read yet. That reading is then done first. */
bool shard_learn_floor(struct shard *shard);

/* Whether a reader may get the records from `offset` on.
 *
 * EXPIRED  the record there is deleted
 * BUSY     that is not known yet: the table is being rebuilt, or this follower has a FLOOR that the
 *          leader may have committed */
NODISCARD enum status shard_check_floor(struct shard *shard, uint64_t offset);

/* Leader: appends a FLOOR with this offset and ordinal, which are at most those of the commit. It needs
 * no room on the disk beyond the reserve. Of `put`, the caller sets only `done`; on OK
 * `done` follows, as for shard_put().
 *
 * EXISTS   the committed floor is as high already
 * BUSY     another FLOOR is not committed yet, or as for shard_put(), like the other errors */
NODISCARD enum status shard_put_floor(struct shard *shard, struct batch_floor floor,
                                      struct shard_put *put, struct error *error);
