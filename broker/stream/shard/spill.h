/* Moves the older call tokens of a busy replica from its producer table to a file without a name
 * (docs/decisions/0136-spilled-tokens.md). Snapshots and the log still have them all, so the file is
 * never synced and ends with the process. Only threads of the store touch it.
 *
 * Private to this folder. All functions are for the shard's home thread, and none blocks. */
#pragma once

#include "broker/stream/shard/shard.h"
#include "broker/stream/shard/token_table.h"

/* After batches were added to a built table: drops expired tokens, and spills what is due. */
void spill_advance(struct shard *shard);
/* The log ends at `end` now. */
void spill_truncate(struct shard *shard, uint64_t end);
/* Before the store is closed. */
void spill_close(struct shard *shard);
/* Whether no read or write is under way. */
bool spill_is_idle(const struct shard *shard);

/* shard_find_original() for a batch with a token, in the table and the file. BUSY: the file is
 * being read, or cannot be. */
NODISCARD enum status spill_find(const struct shard *shard, const struct batch_header *h,
                                 struct token_batch *out);

/* Takes what producer_table_encode_segment() gave, and stores it with the spilled tokens later.
 * False: the caller stores it as it is. */
bool spill_put_snapshot(struct shard *shard, uint64_t base, uint64_t end, struct buf *snapshot);
/* producer_table_encode() with the spilled tokens; replaces *out. BUSY, NO_MEMORY: ask again. */
NODISCARD enum status spill_encode(struct shard *shard, uint64_t end, struct buf *out);
/* As producer_table_copy_limit(), for the spilled tokens. */
uint64_t spill_copy_limit(const struct shard *shard, uint64_t now_ms);
