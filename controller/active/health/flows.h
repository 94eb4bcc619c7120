/* How the active controller samples the flows of data (lib/flow/tracker.h). Private to this folder.
 *
 * Progress is read from checkpoints and the leaders' sizes where possible, so that it does not depend on
 * the word of the worker that may be stuck. */
#pragma once

#include "controller/active/duty.h"
#include "controller/core/lag/lag.h"
#include "lib/flow/tracker.h"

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

/* ---- each adds its flows to the round ---- */

void flows_sample_applications(struct flows *all);
void flows_sample_definitions(struct flows *all);
void flows_sample_topics(struct flows *all);
void flows_sample_queues(struct flows *all);
void flows_sample_archive(struct flows *all);
void flows_sample_keys(struct flows *all);
void flows_sample_kafka_groups(struct flows *all); /* late, so that many crowd no others out */
void flows_sample_losses(struct flows *all);       /* after all others */

/* ---- flows_definitions.c ---- */

/* A delivery or SQL application that reads streams. Borrowed for the visit. */
struct stream_reader {
    const char *name;
    const char *streams; /* between commas; empty in old SQL, which may read any */
    bool is_sql;
    uint64_t
        needs_ms; /* of SQL: it reads no earlier record again, even after a crash; 0: unknown */
};
/* Also of paused ones. False: memory ran out. */
bool flows_each_reader(struct flows *all,
                       void (*visit)(const struct stream_reader *reader, void *context),
                       void *context);

/* Frees what this round has not used. */
void flows_prune_settings(struct flows *all);

/* ---- sizes_warnings.c ---- */

void sizes_write_warnings(const struct controller *c, struct metrics *m);
