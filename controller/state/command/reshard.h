/* Private to controller/state/command: splits, merges and other numbers of shards. */
#pragma once

#include "controller/core/reshard.h"
#include "controller/state/command/internal.h"

enum { RESHARD_SHARDS_EVER_MAX = 64 * SHARDS_PER_STREAM_MAX }; /* of a stream, in its whole life */

/* The open shards of a stream: those that take records. A zeroed struct is empty. */
struct open_shards {
    struct reshard_shard *shard;
    size_t count, capacity;
    bool failed; /* out of memory */
};
void open_shards_load(struct db *db, uint32_t stream, struct open_shards *open);
void open_shards_release(struct open_shards *open);

/* The next step to `target` shards. Errors as of reshard_next_step(). */
NODISCARD enum status reshard_plan_step(const Weir__StreamAttributes *attributes,
                                        struct open_shards *open, uint32_t target,
                                        struct reshard_step *out);

/* Makes the step's children: placed, in election, waiting for their parents. The stream's row gets
 * its new number of shards and is put. False: out of memory, which is the result then. */
NODISCARD bool reshard_begin_step(struct db *db, struct db_stream *stream,
                                  const struct reshard_step *step, struct db_result *result);
/* To be asked before it. True, and refused with the reason: a child would get a full disk. */
bool reshard_lacks_space(struct db *db, uint32_t stream, const struct reshard_step *step,
                         struct db_result *result);

/* Begins to give an UPDATING stream `target` equal shards, if that only narrows them and nothing is in
 * the way. Otherwise the scaling task does it later. False: out of memory, which is the result. */
NODISCARD bool reshard_warm_up(struct db *db, struct db_stream *stream, uint32_t target,
                               struct db_result *result);
