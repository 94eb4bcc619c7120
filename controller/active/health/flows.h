/* How the active controller samples the flows of data (lib/flow/tracker.h). Private to this folder.
 *
 * Progress is read from checkpoints and the leaders' sizes where possible, so that it does not depend on
 * the word of the worker that may be stuck. */
#pragma once

#include "controller/active/duty.h"
#include "controller/core/lag/lag.h"
#include "lib/flow/tracker.h"

#define FLOWS_KEY_RING "key ring" /* the role in which the controller itself is a worker */

enum { SUBSCRIPTIONS_IN_METRICS = 500 };

/* The duty's state. */
struct flows {
    struct controller *c;
    struct flow_tracker tracker;
    uint64_t active_since_ms;   /* controller_now() */
    bool is_new;                /* nothing has been sampled since then */
    uint64_t archive_timely_ms; /* controller_now() when the archive was last far from behind */
    uint64_t clock_ms;          /* cluster time of this round */
    struct arena arena;         /* of this round: Flow.counts */
    struct idmap settings;      /* flows_definitions.c */
    struct subscriber_error *errors; /* flows_topics.c; NULL until one is reported */
    struct {
        uint64_t streams, queues, topics;
    } searched;            /* flows_keys.c */
    uint64_t unread_after; /* flows_queues.c: the version at which the next round begins */
    /* The first subscriptions of the round with counts, which the metric shows, and the number of all. */
    const struct flow *counted[SUBSCRIPTIONS_IN_METRICS];
    size_t counted_count;
};

/* Samples all flows now. */
void flows_run_round(struct flows *all);
bool flows_is_visible(struct controller *c, const struct session_call *call,
                      const Weir__Flow *flow);

/* ---- flows_counts.c ---- */

/* After the flow's other lanes. `totals` is in the round's arena. Both may be NULL. */
void flows_add_counts(struct flows *all, struct flow *flow, Weir__FlowCounts *totals);
void flows_reply_counts(struct flows *all, struct session_call *call, const Weir__GetFlows *in);
void flows_write_counts(const struct flows *all, struct metrics *m);

/* ---- flows_readers.c ---- */

/* A reader of one shard at this checkpoint. `source` is borrowed from the image. */
struct flow_lane flows_shard_lane(const struct flows *all, uint64_t shard,
                                  const struct db_position *checkpoint);

struct lease_lanes {
    struct flow *flow;
    uint64_t hold_ms;
    bool has_own_pace, is_paused;
    bool has_memos; /* a new one is progress too */
    /* NULL, or the only stream that counts: a delivery keeps the leases of its former sources. */
    const char *stream;
};
/* A lane for each lease. False: there is no such application. */
bool flows_add_leases(struct flows *all, const char *application, struct lease_lanes options);

/* The lane of a KCL lease is its shard. */
static inline uint64_t flows_lease_lane(uint64_t application, uint64_t shard)
{
    return shard ^ idmap_mix(application);
}
/* For how long an application's lane has stood still, if health calls that stalled; else 0. */
uint64_t flows_stalled_ms(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                          uint64_t lane);

/* ---- each adds its flows to the round ---- */

void flows_sample_applications(struct flows *all);
void flows_sample_definitions(struct flows *all);
void flows_sample_topics(struct flows *all);
void flows_sample_queues(struct flows *all);
void flows_sample_archive(struct flows *all);
void flows_sample_keys(struct flows *all);
void flows_sample_escrow(struct flows *all);
void flows_sample_seals(struct flows *all);
void flows_sample_providers(struct flows *all);
void flows_sample_reseal(struct flows *all);
void flows_sample_kafka_groups(struct flows *all); /* late, so that many crowd no others out */
void flows_sample_losses(struct flows *all);       /* after all others */

/* A finding at once. `role` is a FLOW_ROLE_. */
void flows_add_failure(struct flows *all, const char *role, const char *name, uint64_t lane,
                       const char *sentence);

/* The tasks of an SQL application that have a worker. False: no worker has reported on it. */
bool flows_count_sql_tasks(const struct controller *c, uint64_t definition, uint64_t *out);

/* Frees what this round has not used. */
void flows_prune_settings(struct flows *all);

/* ---- what they read of other duties; borrowed for this turn of the loop ---- */

const struct lag *sizes_lag(const struct controller *c);
/* How long ago the shard's leader refused a reader. */
uint64_t sizes_refused_ms(const struct controller *c, const struct lag_shard *size);
/* On one disk. False: without the shards that no leader has reported. */
bool sizes_of_stream(const struct controller *c, const struct db_stream *stream,
                     uint64_t *out_bytes);
/* The first offset that a reader at this checkpoint lacks, or one before it. False: none. */
bool sizes_next_offset(const struct controller *c, uint64_t shard,
                       const struct db_position *checkpoint, uint64_t *out);

struct worker_report {
    const char *worker;
    struct bytes body;
    uint64_t age_ms;
};
/* The recent reports on a definition. *cursor is 0 at first. False: there are no more. */
bool definitions_next_report(const struct controller *c, uint64_t definition, size_t *cursor,
                             struct worker_report *out);
