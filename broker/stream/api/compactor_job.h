/* One pass over one shard, with its reads and appends. Private to the compactor. */
#pragma once

#include "broker/stream/api/compactor.h"

struct job_order {
    const struct compactor_options *options;
    uint64_t shard;
    struct pass_plan plan; /* the job sets `first` */
    /* A dry pass comes first. Otherwise a disabled key in the middle of a base would have the chunks
     * before it appended again and again. */
    bool tries_first;
    /* Of a dry pass: it ends at once if the later links have as many compacted records as this. */
    uint64_t later_seen;
    /* It has copied everything and waits for job_publish(), or it has ended and can be freed. It never
     * comes from within a call of this file. */
    void (*on_change)(void *owner);
    void *owner;
};

enum job_state { JOB_RUNNING, JOB_COPIED, JOB_PUBLISHING, JOB_ENDED };

struct job_view {
    enum job_state state;
    const struct pass_plan *plan;
    struct error error; /* once it has ended; CANCELLED if it is no longer wanted or possible */
    struct pass_counts counts;
    uint64_t later_seen;
};

struct compactor_job;

struct compactor_job *job_start(const struct job_order *order); /* NULL: out of memory */
struct job_view job_view(const struct compactor_job *job);
/* In JOB_COPIED: appends the directory and the BASE. */
void job_publish(struct compactor_job *job);
/* It ends as soon as nothing is under way. */
void job_cancel(struct compactor_job *job);
/* Once it has ended, or the shards, the store and the sessions are closed. */
void job_free(struct compactor_job *job);
