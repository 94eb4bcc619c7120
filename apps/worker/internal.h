/* The private part of a worker_process. */
#pragma once

#include <pthread.h>

#include "apps/worker/probes.h"
#include "apps/worker/rejections.h"
#include "apps/worker/worker.h"
#include "base/idmap.h"
#include "base/list.h"

enum { WORKER_THREADS_MAX = 8 };

/* counts.c */
struct count_outbox {
    pthread_t thread;
    pthread_mutex_t lock; /* of the rest; no other lock is taken inside it */
    pthread_cond_t has_work, has_stored;
    struct idmap waiting;
    /* The same increments: with a ticket, and without one. */
    struct list urgent, others;
    uint64_t tickets, stored; /* the last one that was given, and that is stored */
    bool is_refused;
    uint64_t close_at_ms; /* steady; 0: the worker runs */
};

struct worker_runtime {
    struct worker_process process;
    const struct worker_type *type;
    void *context;
    struct count_outbox counts;

    /* The main thread's. */
    struct worker_thread {
        struct worker_runtime *runtime;
        pthread_t thread;
        uint32_t pause_ms;
        void (*step)(void *context);
        void *context;
    } threads[WORKER_THREADS_MAX];
    size_t thread_count;

    /* Written by the clock's thread. Offsets are added to the steady clock. */
    _Atomic int64_t cluster_offset_ms; /* 0: unknown */
    int64_t wall_offset_ms;
    uint64_t measure_at_ms;

    pthread_mutex_t lock; /* of the rest; no other lock is taken inside it */
    pthread_cond_t stopping;
    struct rejections rejections;
    struct probes probes;
    struct error next_start; /* why it would fail; else the text is empty */
};

static inline struct worker_runtime *runtime_of(struct worker_process *process)
{
    return CONTAINER_OF(process, struct worker_runtime, process);
}

/* Before the first client is opened: all of them refuse metadata of another origin. */
void worker_guard_origin(void);

/* Steps for worker_repeat(), with the runtime as their context. */
void worker_measure_clock(void *context);
void worker_send_heartbeat(void *context);
void worker_run_probe(void *context);

/* Before the worker's start(). NO_MEMORY. */
NODISCARD enum status worker_counts_open(struct worker_runtime *runtime, struct error *error);
/* After its stop(): tries for a moment to send what is left. */
void worker_counts_close(struct worker_runtime *runtime);
