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
    uint64_t floor;         /* shard_archive_raise_floor() */
    uint64_t awaited_end;   /* shard_archive_await() */
};

/* May block for a disk read when the tip or the log start is new.
 *
 * NOT_LEADER  it is not an open leader
 * CORRUPT     the log cannot be read there, until it is repaired;  NO_MEMORY */
NODISCARD enum status shard_archive_tell(struct shard *shard, const struct shard_tell *tell,
                                         struct shard_tell_result *out);

/* Up to where records may be dropped that are within their retention (A7). */
uint64_t shard_archive_limit(const struct shard *shard);
/* The same for an archived ledger that needs nothing below `floor` (A52). */
uint64_t shard_archive_ledger_limit(const struct shard *shard, uint64_t floor, bool is_disk_low);

/* Whether a worker has told this leader where the archive begins and ends. */
bool shard_archive_is_told(const struct shard *shard);

/* A51: nobody needs the records below this committed offset, whatever their age. Workers learn that,
 * and let first follow. It is forgotten at a step-down, and while no worker has called. */
void shard_archive_raise_floor(struct shard *shard, uint64_t offset);
/* Asks workers for a piece that reaches this committed offset, as a floor would. Forgotten like that. */
void shard_archive_await(struct shard *shard, uint64_t offset);

/* A54: what is appended from now on depends on a batch of another shard with this append time. */
void shard_follow_transfer(struct shard *shard, uint64_t arrived_ms);

/* Tells the core where new replicas begin (A9), after the metadata or the segments have changed. */
void shard_archive_refresh(struct shard *shard);

/* The oldest offset that readers can have (A13), at least the floor. Of an archived stream it is the floor until a
 * worker has told more, because only the archive can say that a record is gone. */
uint64_t shard_first(const struct shard *shard);
/* The oldest offset that the log or the archive has as it was appended. A base may have older records. */
uint64_t shard_first_stored(const struct shard *shard);
/* No archived record that readers can have has a lower ordinal. 0 until a worker has told it. */
uint64_t shard_archive_first_ordinal(const struct shard *shard);

/* Whether to ask a worker now if the batch that ends at *out_end is a control batch
 * (docs/decisions/0168-quiet-archived-shards.md). Without an answer it is due again after a pause. */
bool shard_begin_look_back(struct shard *shard, uint64_t now_ms, uint64_t *out_end);
/* The answer: [begin, end) is a control batch, or empty. */
void shard_end_look_back(struct shard *shard, uint64_t begin, uint64_t end);
