/* Reads ranges of many shards side by side, with the handle of a call's user, on the call's thread.
 * Aggregated records are unpacked, and those with a registry's schema are decoded.
 * The reads do not count as traffic of the stream. */
#pragma once

#include "apps/console/core/call.h"

#define OFFSET_BY_TIME UINT64_MAX

/* A range of one shard. `next` and `next_sub` move as records are visited. */
struct range {
    uint32_t shard;
    uint32_t next_sub; /* within the record at `next` */
    uint64_t next;     /* an offset, or OFFSET_BY_TIME for reading.from_ms */
    uint64_t end;      /* the first offset that is not wanted */
    bool is_done;
};

struct reading {
    struct call *call;
    const struct weir_stream *stream;
    struct range *ranges;
    size_t range_count;
    uint64_t from_ms, until_ms; /* until_ms 0: no end */
    uint64_t deadline_ms;       /* clock_steady_ms(); 0: none */
    bool is_merged;             /* by arrival time, among the 32 shards that are read at a time */
    /* Either returns false to stop. `on_tick` comes every 250 ms, and may be NULL. */
    bool (*on_record)(const struct shown_record *shown, void *context);
    bool (*on_tick)(void *context);
    void *context;

    uint64_t records, bytes; /* visited so far */
    size_t unavailable;      /* ranges that no broker served in time */
};

/* Any other error, such as a denial, stops it and fails the call. */
void reading_run(struct reading *reading);

/* Visits the record at, or just after, the position and sub_sequence of `at`; or fails the call. */
void reading_visit_one(struct call *call, const struct weir_stream *stream,
                       const struct weir_read_record *at,
                       bool (*on_record)(const struct shown_record *shown, void *context),
                       void *context);

/* False for a shard that has expired or has not begun. */
bool shard_has_log(const struct weir_shard *shard);
/* Whether it has a log, and fits the call's parameters `shard` and `partition`. */
bool shard_is_wanted(const struct call *call, const struct weir_stream *stream, uint32_t shard);
/* The partition of each shard, by its number; UNKNOWN for one that is in none. NULL: the call has
 * failed. */
const double *shard_partitions(struct call *call, const struct weir_stream *stream);
/* Whether its leader has told log_start and commit. */
bool shard_has_offsets(const struct weir_shard *shard);
bool shard_has_key(const struct weir_shard *shard, struct bytes partition_key);
/* Of the first record at or after this offset. */
void shard_sequence_number(const struct weir_shard *shard, uint64_t offset,
                           char out[WEIR_SEQUENCE_NUMBER_BYTES]);

/* The order of arrival. Ties keep the order of each key. */
int record_compare(const struct weir_read_record *a, const struct weir_read_record *b);
