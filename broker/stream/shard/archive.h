/* What a shard's leader knows of its archive (docs/internals/archive.md). Workers tell it. It is
 * not stored, and is void after a step-down and when archiving is switched off or on again. */
#pragma once

#include "broker/stream/shard/shard.h"

struct shard_tell {
    uint64_t since_ms; /* it counts only if the stream's is the same */
    struct log_point tip;
    uint64_t first, first_ordinal;
    const uint64_t *gaps; /* base/gaps.h; copied */
    size_t gap_values;
    bool is_probe; /* only compare the tip */
};

struct shard_tell_result {
    struct log_point start; /* where the log begins; only its end if has_tip and that is damaged */
    bool has_tip;           /* it is committed here, or the log begins there */
};

/* May block for a disk read when the tip or the log start is new.
 *
 * NOT_LEADER  it is not an open leader
 * CORRUPT     the log cannot be read there, until it is repaired;  NO_MEMORY */
NODISCARD enum status shard_archive_tell(struct shard *shard, const struct shard_tell *tell,
                                         struct shard_tell_result *out);

/* Up to where records may be dropped that are within their retention (A7). */
uint64_t shard_archive_limit(const struct shard *shard);

/* Tells the core where new replicas begin (A9), after the metadata or the segments have changed. */
void shard_archive_refresh(struct shard *shard);

/* The oldest offset that readers can have (A13). Of an archived stream 0 until a worker has told
 * it, because only the archive can say that a record is gone. */
uint64_t shard_first(const struct shard *shard);
/* No archived record that readers can have has a lower ordinal. 0 until a worker has told it. */
uint64_t shard_archive_first_ordinal(const struct shard *shard);

/* Whether to ask a worker now if the batch that ends at *out_end is a control batch
 * (docs/decisions/0168-quiet-archived-shards.md). Without an answer it is due again after a pause. */
bool shard_begin_look_back(struct shard *shard, uint64_t now_ms, uint64_t *out_end);
/* The answer: [begin, end) is a control batch, or empty. */
void shard_end_look_back(struct shard *shard, uint64_t begin, uint64_t end);
