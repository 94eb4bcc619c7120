/* The base of a shard: the records that compaction or an erasure has kept of those below a cut
 * (docs/internals/compaction.md). They are in control batches of the shard's own log.
 *
 * The log's newest BASE batch says where. The producer table keeps it, so it is not known after a
 * restart until that table is rebuilt. Only a leader reads a base. The shard's home thread. */
#pragma once

#include "broker/stream/shard/shard.h"

/* False: the log may have a BASE that was not read yet. */
bool shard_knows_base(const struct shard *shard);

/* The newest committed BASE as it is stored; `end` is 0 if there is none. */
struct producer_base shard_newest_base(const struct shard *shard);

/* False: a newer one waits for its commit. */
bool shard_base_is_committed(const struct shard *shard);

/* shard_newest_base() without what no longer counts. If records above a cut have expired or are deleted, so are
 * all below it. `cut`, or `next_cut`, is then 0. */
struct batch_base shard_base(const struct shard *shard);

/* Reads from here on are served by the log itself: its start, or the cut if that is higher. */
uint64_t shard_above_base(const struct shard *shard);

/* Whether this replica can say what there is at the offset (C6).
 *
 * BUSY        its table is being rebuilt, which is then done first
 * NOT_LEADER  the offset may be in a base */
NODISCARD enum status shard_check_base(struct shard *shard, uint64_t offset);

/* A log keeps its newest BASE, because a snapshot of the table is not synced. So what the archive has
 * is dropped only below this offset. UINT64_MAX: there is no BASE that counts. */
uint64_t shard_base_keep_limit(const struct shard *shard);

/* The cut of a pass that would begin now: behind the BASE that says so, also in a closed shard. */
uint64_t shard_next_cut(const struct shard *shard);

/* Leader: if the SEAL lies below the cut, it appends another, so that the log can be trimmed there
 * (R19). It may do nothing for now. */
void shard_repeat_seal(struct shard *shard);

/* Whether every voter has the offsets below `end` (C2). */
bool shard_voters_have(const struct shard *shard, uint64_t end);

/* Leader: appends a BASE, and sets its `control_before`. If its `next_cut` is right behind it, a roll
 * batch follows. It needs no room on the disk beyond the reserve, and nothing tells of its commit.
 *
 * BUSY  another BASE is not committed yet, or as for shard_put(), like the other errors */
NODISCARD enum status shard_put_base(struct shard *shard, struct batch_base base,
                                     struct error *error);

struct base_part {
    enum batch_control type; /* BATCH_CHUNK or BATCH_DIRECTORY */
    uint8_t codec;
    uint32_t key_id; /* the data key under which it is stored (C8); 0: none */
    struct bytes payload;
};
/* Leader: appends it, also behind a SEAL. Of `put`, the caller sets only `done`. As shard_put(). */
NODISCARD enum status shard_put_base_part(struct shard *shard, const struct base_part *part,
                                          struct shard_put *put, struct error *error);

/* The payload of the directory at this offset, if shard_keep_directory() was given it last; else
 * empty. Borrowed until the shard's next step. */
struct bytes shard_kept_directory(const struct shard *shard, uint64_t offset);
NODISCARD enum status shard_keep_directory(struct shard *shard, uint64_t offset,
                                           struct bytes payload); /* NO_MEMORY */
