/* How large shards are, as their leaders say, and how far readers are behind them.
 *
 * For each shard some moments are kept at which its end was known: dense for the last minutes, thin
 * for what is longer ago. So the age of a record is known without reading it: at least half of it.
 *
 * Pure: no clock, no I/O. One thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum { LAG_REFUSAL_MS = 30 * 1000 };

/* The newest record that a reader has asked for in vain. */
struct lag_refusal {
    uint64_t end;   /* where it ends; 0: there was none */
    uint64_t at_ms; /* by the clock of `reported_ms` */
};

struct lag_shard {
    uint64_t shard;
    uint64_t start, end;        /* offsets: the oldest record that is kept; behind the newest */
    uint64_t records;           /* between them, without the protocol's own */
    uint64_t bytes, written_ms; /* on one disk; when the newest record arrived, Unix milliseconds */
    const uint64_t *gaps;       /* as in base/gaps.h; lag_report() copies them */
    size_t gap_values;
    uint64_t local_start; /* offsets below it may be unlisted gaps */
    uint64_t reported_ms; /* by any steady clock */
    bool has_ordinals;    /* it is a partition of a Kafka topic, with these offsets of Kafka's: */
    uint64_t first_ordinal, next_ordinal;
    uint64_t removed_end; /* as in ShardSize */
    struct lag_refusal refused_offset,
        refused_ordinal; /* of any replica: see lag_report_refusals() */
};

struct lag;

struct lag *lag_new(void); /* NULL: out of memory */
void lag_free(struct lag *lag);
void lag_clear(struct lag *lag);
void lag_forget(struct lag *lag, uint64_t shard);
/* Forgets all shards that are not needed. */
void lag_sweep(struct lag *lag, bool (*is_needed)(uint64_t shard, void *context), void *context);

/* What a leader says now. NO_MEMORY. */
NODISCARD enum status lag_report(struct lag *lag, const struct lag_shard *shard);
/* After lag_report(): earlier moments that the leader knows, as ascending pairs of end and time. */
void lag_report_arrivals(struct lag *lag, uint64_t shard, const uint64_t *values, size_t count);
/* What any replica has refused. The highest ends are kept, and lag_report() forgets them once they
 * are LAG_REFUSAL_MS old. Ignored before the first lag_report(). */
void lag_report_refusals(struct lag *lag, uint64_t shard, struct lag_refusal offset,
                         struct lag_refusal ordinal);
/* NULL: its leader has said nothing yet. */
const struct lag_shard *lag_find(const struct lag *lag, uint64_t shard);

/* The number of its records at `offset` and after it. */
uint64_t lag_behind_records(const struct lag_shard *shard, uint64_t offset);
/* Whether that number may be too high. `is_by_time`: the offset is from lag_offset_at(). */
bool lag_is_upper_bound(const struct lag_shard *shard, uint64_t offset, bool is_by_time);

/* For how long the record at `offset` has waited at `now_ms` at least; 0: there is none yet, or
 * nothing is known of it. */
uint64_t lag_behind_ms(const struct lag *lag, uint64_t shard, uint64_t offset, uint64_t now_ms);

/* The same for the record with this ordinal. Of the moments that a leader has told, the ordinals are
 * inferred, which is exact unless KPL has aggregated records. */
uint64_t lag_ordinal_behind_ms(const struct lag *lag, uint64_t shard, uint64_t ordinal,
                               uint64_t now_ms);

/* An offset below which all records arrived before `time_ms`: the highest that is known, or 0. */
uint64_t lag_offset_at(const struct lag *lag, uint64_t shard, uint64_t time_ms);

/* ---- the history of one application's lag ---- */

enum {
    TREND_MINUTES = 3 * 60 + 15,
    TREND_QUARTER = 15,
    TREND_QUARTERS = 24 * 4 + 1,
    TREND_POINTS = TREND_MINUTES + TREND_QUARTERS
};

struct trend_point {
    uint32_t minute;     /* since 1970; 0: none */
    bool is_upper_bound; /* of `records` */
    uint64_t records, ms;
};

/* Maxima, in two rings. Zeroed at first. */
struct trend {
    struct trend_point minutes[TREND_MINUTES], quarters[TREND_QUARTERS];
};

void trend_record(struct trend *trend, struct trend_point sample);
/* Oldest first: quarters of an hour for a day, and minutes for at least the last three hours. Returns
 * how many have samples. */
size_t trend_read(const struct trend *trend, uint32_t now_minute,
                  struct trend_point out[TREND_POINTS]);
