/* What all parts of weir-delivery share. Each of these folders uses only those above it:
 *
 *     context/      the worker, its plans and targets, and its memory
 *     function/     functions; a definition that reads a queue      a thread for each invocation
 *     transfer/     a window on its way to its target               the lane's thread, and helpers
 *     destination/  one file or folder for each type of target      the same
 *     redrive/      rejected records are tried again                a thread each
 *     running/      a definition's consumer, and a lane per shard   libweir's threads; a thread each
 *     server/       follows the definitions, and reports            one thread
 *
 * Locks are taken in the order delivery, lane, worker. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include <weir/weir.h>

#include "apps/analytics/snapshots/snapshots.h"
#include "apps/delivery/catalog/commit.h"
#include "apps/delivery/context/decode.h"
#include "apps/delivery/evaluate/evaluate.h"
#include "apps/delivery/record/bundle.h"
#include "apps/delivery/sink/sink.h"
#include "apps/delivery/window/window.h"
#include "apps/registry/history.h"
#include "apps/worker/counts.h"
#include "apps/worker/watch.h"
#include "base/list.h"
#include "base/sha256.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/spec/report.h"
#include "lib/record/columns.h"
#include "lib/record/spelling.h"
#include "lib/topics/patterns.h"

/* Processes like this one, by their ids. */
enum { MEMBERS_MAX = 256 };
struct members {
    char ids[MEMBERS_MAX][WORKER_ID_BYTES];
    size_t count;
};

/* For how long a delivery has not got on. */
struct waiting {
    char name[SPEC_NAME_BYTES];
    uint64_t ms;
};

/* All deliveries' memory, and what they count together. */
struct worker {
    struct worker_process *process;
    struct weir_client *client;
    const struct destination *const *destinations; /* by enum target_type */
    struct guard guard;
    uint64_t memory;
    atomic_ullong gathered; /* bytes in open and sent windows */
    atomic_ullong cached;   /* bytes in the caches of keyed Iceberg tables */
    atomic_ullong records, bytes, objects, object_bytes, failures, early_cuts, again, errors;
    atomic_uint deliveries, lanes;
    atomic_bool is_stopping;
    atomic_ullong sweep_due_ms; /* steady: of results_sweep() */

    pthread_mutex_t streams_lock;
    struct weir_stream_list *streams; /* `streams_lock`: shared by new lanes; may be NULL */
    uint64_t streams_ms;              /* `streams_lock`; steady: when they were listed */

    pthread_mutex_t lock;
    pthread_mutex_t refresh_lock; /* of targets_refresh(); taken before `lock` */
    struct list all;              /* struct delivery; reconcile.c's */
    struct list places;           /* struct place; `lock` */
    atomic_ullong places_changed; /* rises when a target is another one: what waits tries again */
    struct list redrives;         /* that were asked for; reconcile.c's */
    struct list retries;          /* of rejected records; reconcile.c's */
    uint64_t retries_due_ms;      /* ditto; steady */
    struct waiting *waiting;      /* `lock`: of all deliveries, for the metrics */
    size_t waiting_count;
    struct worker_watch watch;
    uint64_t swept_revision; /* reconcile.c's */
    bool is_upgraded;        /* ditto: the cluster's upgrade is known to be finished */
    uint64_t reported_ms;
    struct members members;
    struct schema_fetches *fetches; /* schemas.c's; NULL: there has been no registry */
};

/* What a delivery knows of its records' schemas. */
struct plan_history {
    pthread_mutex_t lock; /* is held while the controllers are asked */
    struct serde_history known;
    struct history_store store;
    char name[SPEC_NAME_BYTES];
};

/* Whether a declared column is misspelt, by the records that this worker has sent. */
struct plan_spelling {
    pthread_mutex_t lock;
    struct arena arena;
    struct spelling check;
};

/* A version of a definition, for as long as a window needs it. */
struct plan {
    atomic_uint references;
    uint32_t version;
    struct spec spec;
    uint8_t digest[SHA256_BYTES]; /* of all in `spec` but where windows begin and end */
    struct zone *zone;
    struct columns columns;         /* when the definition has any */
    struct plan_spelling *spelling; /* ditto; otherwise NULL */
    struct registry *registry;      /* NULL: the definition names none */
    struct plan_history *history;   /* of that registry's schemas */
    struct filter *filter;          /* NULL: none */
    struct patterns patterns;       /* these three: of a mapping */
    bool scales;                    /* its concurrency follows the queue's backlog */
    char failure_topic_arn[SPEC_NAME_BYTES * 3];
    /* With several tables, a copy for each that differs only in spec_choose_table(). A copy borrows all
     * from this plan, is not counted, and has no `tables` itself. */
    struct plan *tables;
    size_t table_count;
    bool is_one_of_several; /* it is such a copy ... */
    size_t table_number;    /* ... at this place; otherwise 0 */
};
/* That of the group's table if there are several; otherwise, and for errors, `plan`. */
const struct plan *plan_of_group(const struct plan *plan, const struct group *group);
struct plan *plan_keep(struct plan *plan);
void plan_drop(struct plan *plan); /* NULL is fine */

/* Counted, too: a store's address and keys, as of now. */
struct place {
    struct list node; /* worker.places */
    atomic_uint references;
    char name[SPEC_NAME_BYTES];
    bool is_own;                     /* of the kind TARGET_OWN_KIND */
    uint64_t definition, changed_ms; /* of the target, as the controllers number it */
    uint64_t role_changed_ms;        /* and the target whose keys it has; 0: none */
    struct target target;
};
struct place *place_keep(struct place *place);
void place_drop(struct place *place);
/* Kept for the caller. NULL: there is none. */
struct place *place_find(struct worker *worker, bool is_own, const char *name);
/* The same for a target that may stand for several functions: it has the URL of `function` ("": of
 * its own name). NULL with an error: there is none, or not for that function. */
struct place *place_find_bound(struct worker *worker, bool is_own, const char *name,
                               const char *function, struct error *error);
/* The same for whichever target fits the function best. */
struct place *place_choose_function(struct worker *worker, const char *function);
/* Fetches the targets that have changed. Blocks. False: not all are known. */
bool targets_refresh(struct worker *worker);
void targets_release(struct worker *worker);

enum { TROUBLE_BYTES = REPORT_TROUBLE_BYTES };

/* What lasts from one commit to a table to the next. It belongs to the lane that commits. */
struct committed_table {
    uint64_t name_hash; /* of the table that `upkeep` is for */
    uint64_t upkeep_ms; /* steady: when the next upkeep is due; 0: no lane has looked yet */
    struct upkeep upkeep;
    struct expire_backlog backlog;
    struct iceberg_cache cache;
};

/* Of a delivery to Iceberg tables: committer.h. Times are steady. */
struct committer {
    struct list waiting; /* windows whose files are written */
    pthread_cond_t changed;
    bool is_busy;     /* a lane commits */
    bool is_creating; /* a lane creates the table */
    uint64_t cut_ms, gather_until_ms;
    uint64_t snapshots, manifests; /* at the last commit to the table with most snapshots ... */
    size_t largest;                /* ... which is this one */
    struct committed_table tables[SPEC_TABLES_MAX]; /* by plan.table_number */
};

struct delivery {
    struct list node; /* worker.all */
    struct worker *worker;
    char name[SPEC_NAME_BYTES];
    uint64_t id;
    struct weir_consumer
        *consumer;            /* reconcile.c's; NULL: others deliver, or it could not be opened */
    struct key_order *order;  /* running/order.h; set before `consumer` is opened, or NULL */
    uint32_t restarts;        /* cluster_controller_restarts() when that was opened */
    _Atomic bool must_rejoin; /* it has stopped after such a restart, or now needs `order` */
    struct poller *poller;    /* instead, if its source is a queue */
    uint64_t retry_ms;        /* then, when to try again */
    uint64_t shards, shards_at_ms; /* of its stream, as of then; 0: not known */
    struct report told;            /* and when, to the controllers */
    uint64_t told_ms;
    atomic_uint_least64_t rounded; /* values, by a table's columns */
    struct unmatched unmatched;    /* members without a column; worker.lock */
    atomic_uint released_version;  /* windows of earlier versions may move on: release_order */
    atomic_uint last_result;       /* enum report_result */
    atomic_uint invocations;       /* of its function that are running */
    atomic_ullong responded_ms;    /* steady: the start of the last one that has reached it */
    atomic_bool is_pausing;        /* its lanes begin no further window, and retry nothing */

    pthread_mutex_t lock;
    uint32_t run;
    struct plan *plan; /* the newest */
    uint32_t refused;  /* a version that cannot be run here, as it was when we tried last */
    uint64_t refused_ms;
    struct list lanes;
    struct committer committer;
    atomic_ullong gathered; /* its part of worker.gathered */
    atomic_ullong records, bytes, objects, object_bytes, gaps;
    atomic_ullong gap_at_ms;               /* steady: of the last gap */
    char trouble[TROUBLE_BYTES];           /* what keeps it from delivering; "" */
    char bad_record[REPORT_RECORD_BYTES];  /* release_order.record */
    uint64_t blocked_ms;                   /* steady: since when; 0: nothing does */
    uint64_t behind_records, behind_bytes; /* of a queue */
    bool behind_is_estimate;
    char warning[TROUBLE_BYTES]; /* see delivery_warn() */
    uint64_t warning_until_ms;   /* steady */
};

static inline bool delivery_is_open(const struct delivery *delivery)
{
    return delivery->consumer != NULL || delivery->poller != NULL;
}

/* plan.c */

/* The definition `name` with all that it needs; `version` 0: the newest. NULL with a sentence. */
struct plan *plan_fetch(struct worker *worker, const char *name, uint32_t version,
                        uint32_t *out_run, struct error *error);

/* notify.c */

/* Tells a trouble of the whole delivery that keeps it from delivering; "": that is over. */
void delivery_block(struct delivery *delivery, const char *why);
/* Logs a risk that does not keep it from delivering, and reports that as its trouble for `ms`. */
void delivery_warn(struct delivery *delivery, uint32_t ms, const char *why);
/* Records are lost, which health reports. Any thread. */
void delivery_count_gap(struct delivery *delivery);
/* The delivery has failed: starts the probes that tell whether that is so only for this worker. */
void trial_suspect(const struct delivery *delivery, bool has_bucket);
/* After each request to its HTTP destination or its transformation, which no probe may invoke. */
void trial_note_response(const struct delivery *delivery, const struct sink *sink,
                         bool is_transformation);
#define READ_PROBE "read " /* before the delivery's name, which has no spaces */

/* memory.c: what windows hold, in bytes. Any thread. */

void memory_begin(void); /* once, before there are threads */
void memory_take(struct delivery *delivery, uint64_t bytes);
void memory_return(struct delivery *delivery, uint64_t bytes);
/* It has its share, and gathers no more for now. */
bool memory_is_short(struct delivery *delivery);
/* If so, its largest window is cut. Without a lock of it or of its lanes. */
void memory_make_room(struct delivery *delivery);

/* For results.h. */
struct lane_results {
    const char *source;
    uint32_t retention_hours; /* 0: the streams have not been listed */
    uint64_t leased_ms;       /* steady */
    struct snapshot_ref last;
    uint64_t replace_ms; /* Unix: when its stream counts as full */
    uint64_t prepare_ms; /* steady: when results_prepare() is due */
    uint32_t pruned;     /* generations before it are deleted */
    uint64_t resume_ms;  /* steady: storing has failed, and is not tried before; 0: it works */
};

/* For transfer/rewound.c: the shard's kept records of earlier runs. */
struct lane_rewound {
    uint32_t run; /* for which they were read; the first run has none */
    uint32_t store;
    struct rewound_record *list; /* by position */
    size_t count, capacity;
};

struct lane {
    struct list node; /* delivery.lanes */
    struct delivery *delivery;
    struct weir_lease *lease;
    uint64_t shard; /* its stream's second and its number: what names follow from */
    uint64_t shard_created_s;
    pthread_t thread;

    pthread_mutex_t lock;
    pthread_cond_t news; /* for its thread, and for callbacks that wait */
    uint32_t noise;      /* for window_tag() */
    struct window window;
    struct bundle open, sent;
    struct lane_results results; /* its thread's */
    struct lane_rewound rewound; /* ditto */
    uint64_t first_arrival_ms;   /* Unix: of the open window's first record */
    uint64_t next_check_ms;      /* the arrival from which on a record may have another prefix */
    struct evaluator *evaluator; /* its thread's; NULL: none was needed */
    uint32_t checks_left;  /* its thread's: the frequent checks of the last commit to a table */
    uint64_t watch_due_ms; /* steady: of destination.watch */
    uint64_t check_due_ms, checked_ms; /* steady */
    uint64_t checked_target_ms;        /* the target's changed_ms at the last check */
    struct plan *newest, *open_plan, *sent_plan;
    atomic_bool stop; /* ends requests under way */
    bool quit;
    atomic_ullong updates; /* of `newest` */
    uint64_t waiting_ms;   /* steady: since when the present window is tried again; 0: it is not */
    uint64_t behind_records, behind_bytes, behind_ms, oldest_ms;
    char trouble[TROUBLE_BYTES]; /* why the present window is tried again; "" */
    char schema_trouble
        [TROUBLE_BYTES];        /* why the next record waits for its schema or its turn; "" */
    uint64_t schema_waiting_ms; /* steady: since when; 0: it does not */
};

/* notify.c */
void lane_input(struct lane *lane, const struct window_input *input);
uint64_t lane_gathered(struct lane *lane); /* bytes that a cut would send on their way */
