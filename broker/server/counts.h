/* What clients put and read here, by stream: sums of the counters of the shards, which never fall. A
 * shard may move away, what was counted of it stays. One home thread, that of the loop. */
#pragma once

#include "broker/stream/api/api.h"
#include "broker/stream/shard/shard.h"
#include "proto/route/route.h"

struct metrics;

enum { COUNTS_STREAMS_MAX = 20000 };

struct stream_counts {
    uint32_t stream;
    struct shard_counters counters;
};

/* Filled in by hand: whose shards, and their streams' names; the rest is its own. */
struct counts {
    struct shards *shards;
    const struct route *route;

    struct stream_counts *streams; /* rising ids */
    uint32_t count, capacity, runs;
    struct shard_counters all;
};

/* Once a second: adds up what the shards have counted. */
void counts_run(struct counts *counts);
/* Streams, and those shards whose metrics are enabled, under Kinesis's names. */
void counts_metrics(const struct counts *counts, const struct api *api, struct metrics *m);
void counts_release(struct counts *counts);
