/* The age of a log's segments, for retention (docs/internals/moves.md, "Trimming").
 *
 * Only a segment that has a successor is dropped, so a segment also ends by age. When the records of
 * the last one have expired and no batch follows, the leader appends a roll batch: a second
 * EPOCH_START of its epoch, which begins a segment on every replica. So a log is never empty, and
 * keeps its table of producers, its recovery generation and its chain of checksums. */
#pragma once

#include "broker/storage/log/private.h"

/* `epoch_before`: of the batch before it. */
static inline bool log_batch_is_roll(const struct batch_header *h, uint32_t epoch_before)
{
    return h->control_type == BATCH_EPOCH_START && h->epoch == epoch_before;
}

/* Whether the log's last segment ends before this batch, whatever its size. */
bool log_segment_is_old(const struct shard_log *log, const struct segment *segment,
                        const struct batch_header *h);
