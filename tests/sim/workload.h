/* What runs on top of the simulated shards. Each program links one definition of `workload`:
 * streams.c, or queue/workload.c. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct batch;
struct broker;
struct world;

struct workload {
    const char *program;
    void (*start)(struct world *w);
    /* After all faults, repeated until it leads to ending_on_acked(). */
    void (*probe)(struct world *w, uint32_t shard);
    /* After that: NULL, or what has yet to finish. */
    const char *(*unfinished)(struct world *w);

    /* The rest is optional. */
    void (*adjust_plan)(struct world *w);
    void (*on_timer)(struct world *w, void *payload); /* EVENT_WORKLOAD */
    /* These three must not step a replica. */
    void (*on_step)(struct world *w, struct broker *b, uint32_t shard);
    void (*on_first_commit)(struct world *w, uint32_t shard, const struct batch *batch);
    void (*on_tip)(struct world *w, struct broker *b, uint32_t shard, uint64_t number);
    void (*release)(struct world *w);
    /* Prints totals. False: so many seeds should have covered more. */
    bool (*summarize)(uint64_t seeds);
};

extern const struct workload workload;
