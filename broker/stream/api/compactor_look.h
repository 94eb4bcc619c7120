/* What the compactor keeps of each shard. Private to it. */
#pragma once

#include "broker/stream/api/base_read.h"
#include "broker/stream/api/compactor_job.h"
#include "proto/schema/compaction.pb-c.h"

#define STATE(name) WEIR__SHARD_COMPACTION__STATE__##name

/* A shard in one epoch. Times are on the loop's clock unless they say otherwise. */
struct watched {
    struct idmap_node node;
    struct compactor *compactor;
    uint32_t epoch;
    Weir__ShardCompaction report; /* its `reason` is that of `failure` */
    struct error failure;         /* of the last attempt, until one succeeds */
    bool has_failed;              /* a pass has, and none has succeeded since */
    uint64_t not_before_ms;

    struct compactor_job *job;
    uint64_t began_ms;
    struct list turn; /* on compactor->waiting */
    struct base_seek load;
    bool is_loading;

    uint64_t readers_end;
    bool has_asked;        /* the report under way asks for it */
    uint64_t unsettled_ms; /* cluster time at which a replica last lacked the BASE */
    uint64_t later_seen, later_due_ms;
    bool has_gain;
    uint64_t erasure, erasure_marked, erasure_found, erasure_absent, erasure_done;
    struct compactor_erased erased; /* by `erasure_done` */
};

struct compactor {
    struct compactor_options options;
    struct api *api;
    struct idmap watched;
    struct watched *running; /* its job reads and writes */
    struct list waiting;
    uint32_t loads;
    struct session_request request;
    bool is_asking;
    uint32_t report_start; /* where the next report begins, if one cannot have all */
};

/* NULL: it is not led here in that epoch any more, or has nothing to do with compaction. */
struct shard *watched_shard(struct watched *w);
void watched_look(struct watched *w);
void watched_stop_job(struct watched *w);
/* Starts the job of the next shard that waits, unless one is running. */
void compactor_give_turns(struct compactor *c);
