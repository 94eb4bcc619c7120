/* Compacts the shards that a group leads, and erases records from them, one pass at a time
 * (docs/internals/compaction.md). It works in steps of a few milliseconds on the group's loop. */
#pragma once

#include "broker/stream/api/api.h"
#include "broker/stream/compaction/pass.h"

/* Everything is borrowed. */
struct compactor_options {
    struct api *api;
    /* Whether another broker confirms cluster time. */
    bool (*is_clock_confirmed)(void *context, const struct shard *shard);
    /* The newest erasure that is asked of the shard, or 0. They are numbered in rising order. *out
     * removes all that it and unfinished earlier ones ask for. It is fetched again before each use, and
     * a pass ends if the number changes. A shard must be touched when its number does. May be NULL. */
    uint64_t (*erasure)(void *context, uint64_t shard, struct pass_filter *out);
    void *context;
};

struct compactor;

struct compactor *compactor_new(const struct compactor_options *options); /* NULL: out of memory */
/* Before api_close(). */
void compactor_close(struct compactor *compactor);
/* After the shards, the store and the loop's sessions are closed. NULL is fine. */
void compactor_free(struct compactor *compactor);

/* About once a second. `controller` is the session to the active one, or NULL. Without it no record
 * is removed by compaction (C7). */
void compactor_run(struct compactor *compactor, struct session *controller);

struct compactor_erased {
    bool is_done;     /* no replica serves those records any more */
    uint64_t below;   /* their bytes lie below this offset of the log; 0: the shard had none */
    uint64_t end;     /* of the batches that replace them */
    uint64_t records; /* that the pass has removed */
    char waits[200];  /* for what, unless it is done or just running */
};
/* How far this erasure, or a later one, is in a shard that is led here. It lags by up to a second. */
void compactor_erased(const struct compactor *compactor, const struct shard *shard,
                      uint64_t erasure, struct compactor_erased *out);
