/* The inside of weir-analyst (docs/internals/sql-tasks.md):
 *
 *     keeper.c       follows the schedule: starts and stops tasks, reports, coordinates   one thread
 *     definitions.c  fetches the definitions, and sends reports                           one thread
 *     slots_import.c imports the positions of workers of 0.2.0                            the same
 *     corrections.c  the coordinator gives stored applications the newest rules          one thread
 *     streams.c      the coordinator creates and deletes internal streams                 one thread
 *     tasks.c        one task at work (run.h)                                             a thread each
 *
 * The keeper does not wait for controllers, so leases outlast an election.
 * Locks are taken in this order: the server's, a task's. */
#pragma once

#include <stdatomic.h>

#include "apps/analytics/live/live.h"
#include "apps/analytics/schedule/coordinator.h"
#include "apps/analytics/schedule/shares.h"
#include "apps/analytics/server/log.h"
#include "apps/worker/turnstile.h"
#include "apps/worker/watch.h"
#include "base/metrics.h"

enum { ALL_TASKS = 0 }; /* as `work`: a worker yields all of them or none */

enum { TASK_MEMORY_MIN = 1024 * 1024 };
enum resource { RESOURCE_MEMORY, RESOURCE_SCRATCH, RESOURCES };

struct server;

/* Of slots_import.c. */
struct slots {
    struct weir_consumer *consumer; /* only while it imports */
    bool are_deleted;
    /* The notes that it has read; under the server's lock: */
    struct position positions[DEFINITION_SLOTS * POSITIONS_MAX];
    size_t count;
    uint32_t adopted; /* bits */
};

/* What the newest rules mean for one version of an application. */
struct app_verdict {
    uint64_t id;
    uint32_t version;
    char name[132];
    bool is_paused;
    enum rules_verdict verdict;
    char obstacle[DEFINITION_TROUBLE_BYTES];
    uint64_t
        due_ms; /* when it is judged again, by the steady clock; UINT64_MAX: it has those rules */
};

struct app_verdicts {
    struct app_verdict *list; /* by id */
    size_t count;
};

/* What a task sees of the schedule. */
struct task_view {
    struct scheduled_app app; /* without its tasks */
    struct checkpoint stored; /* its own */
    int64_t peers_ms;         /* as in struct course */
    uint64_t peer_records;    /* the same */
    int64_t now_ms;
    size_t neighbours;   /* tasks of this worker */
    size_t applications; /* of the cluster */
    bool is_settling;    /* for a stop or an update: see app_is_settled() */
    bool is_paused;
    bool has_lease;
};

/* What it tells the keeper. */
struct task_news {
    struct task_status status;
    struct profile profile; /* DIVISION_UNKNOWN: it has none */
    struct output_end ends[SCHEDULE_STREAMS_MAX];
};

struct task_thread {
    struct server *server;
    uint64_t app, lease;
    uint32_t index;
    uint32_t rollbacks; /* of the log, when the thread started */
    char name[132];     /* of the application */
    pthread_t thread;
    atomic_bool stop, has_ended;
    atomic_bool is_urgent; /* its news cannot wait for the next heartbeat */
    pthread_mutex_t lock;  /* of the rest */
    struct task_view view;
    struct task_news news;
    /* The application's when the thread started. They never change, so they need no lock. */
    size_t former_count;
    struct former_layout formers[];
};

struct server {
    /* Fixed at the start: */
    struct worker_process *process;
    struct weir_client *client;
    struct scheduled_worker self;
    struct task_limits limits; /* of each task */
    struct scaling scaling;
    int64_t snapshot_ms;
    uint64_t log_bytes_max;
    struct worker_requests requests;
    pthread_t keeper, streams;

    atomic_ullong records, put, errors; /* of all tasks so far */
    atomic_ullong lost_snapshots;
    atomic_bool has_stores; /* of rejected records; false also until that is known */

    struct worker_watch watch; /* of definitions.c */
    atomic_bool is_cut_off;    /* its last poll of the controllers has failed */
    uint64_t renew_at_ms;      /* of renewal.c */

    /* Of tenancy.c: */
    pthread_mutex_t shares_lock;
    struct shares shares[RESOURCES];
    struct turnstile heavy_rows;

    struct slots slots;
    atomic_bool
        is_upgraded; /* the cluster's upgrade is finished; only a coordinator finds that out */

    pthread_mutex_t lock; /* of the rest */
    pthread_cond_t wake;
    uint64_t wakes;
    struct schedule_log log;
    struct entries outbox; /* for the keeper's next record; it may get lost */
    struct wanted_apps wanted;
    struct app_verdicts verdicts;
    uint64_t term;        /* differs each time that this worker is the coordinator; 0: it is not */
    uint64_t wanted_term; /* in which `wanted` was fetched */
};

/* retries.c; both block. */
enum { RETRIES_PAUSE_MS = 1000 };
void retries_poll(void *context);                    /* the server */
void retries_look_for_stores(struct server *server); /* sets `has_stores`, as each poll does */

/* keeper.c */
void *keeper_run(void *server); /* until the worker stops, and all tasks are handed over */
/* These take the server's lock. */
void server_post(struct server *server, const struct entry *entry);
bool server_is_coordinator(struct server *server);
void server_wake(struct server *server);
/* Sleeps, unless there was a wake since the last call with this `seen`. False: it is to quit. */
bool server_sleep(struct server *server, uint32_t ms, uint64_t *seen);

/* definitions.c, renewal.c: steps for worker_repeat(), with the server */
void definitions_init(struct server *server);
void definitions_poll(void *context);
void tables_renew_if_due(void *context);

/* streams.c: until the worker stops */
void *streams_run(void *server);

/* corrections.c */
void corrections_tend(void *context); /* a step for worker_repeat(), with the server */
/* With the server's lock. NULL: this version has none. */
const struct app_verdict *corrections_find(const struct server *server,
                                           const struct wanted_app *app);

/* slots_import.c */
void slots_tend(struct server *server); /* blocks; twice a second, once the schedule was read */
void slots_close(struct server *server);

/* tasks.c */
void *task_run(void *task); /* until task.stop; sets has_ended */

/* metrics.c */
void server_metrics(void *server, struct metrics *out);
