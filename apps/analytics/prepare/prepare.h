/* From a plan to the next body of an application, for weirctl and for AWS's API. The functions block,
 * on any thread but the client's. */
#pragma once

#include <weir/weir.h>

#include "apps/analytics/definition/given.h"
#include "lib/sql/plan/diff.h"

struct preparation {
    struct weir_client *client;
    uint32_t timeout_ms;
    struct plan *plan; /* of the new body's SQL: see definition_next_given(); it has not run */
    const struct definition_body *old; /* that it replaces; without SQL, it is none */
    const char *name;
    bool starts_over;
    bool is_first_run; /* `old` was created stopped, and has not run */
    bool has_time;     /* the body's since_ms was chosen, and is not just the present */
    bool accepts_loss; /* else the caller stores no update that loses state, and workers wait too */
    bool rejects_loss; /* also the loss of an earlier update that is still pending */
    bool accepts_repeats;
    uint32_t version; /* that the definition will have */
    int64_t now_ms;   /* the cluster's time */
    bool is_upgrade;  /* the SQL is the stored one, and only its rules change */
};

enum fate { FATE_KEPT, FATE_REBUILT, FATE_LOST };

/* Of an operator of the new text; if its state is lost, of the old one. */
struct state_fate {
    enum fate fate;
    const char *name, *query;
    uint32_t line;
};

/* What start_find() has found. */
struct start_plan {
    struct start_times start;
    int64_t event_ms;      /* no window that has ended by this event time is written; 0: unknown */
    const struct op *lost; /* has had records that have expired since; NULL: none */
};

/* State of the old version that no window ends, and that it would not get back by starting over. */
struct dropped_totals {
    const char *name; /* of the operator; NULL: there is none, or its loss is accepted */
    uint32_t line;
    const char *cause; /* a clause that can follow "because" */
};

/* What an update will do. It lies in the plan's arena. */
struct forecast {
    struct state_fate *states; /* the lost ones first */
    size_t count, lost;
    struct start_plan begins;      /* if it starts over */
    struct dropped_totals dropped; /* likewise */
    bool follows_drain;            /* as in handover_update */
    bool keeps_all;
    bool changes_state;      /* it rebuilds or drops some */
    bool trusts_worker;      /* to know the windows' age, or to carry state; else that must wait */
    int64_t totals_since_ms; /* as in partial_totals; 0: it adds none */
    bool waits_for_loss;     /* the version before it waits for consent to one */
    bool is_running;         /* the old version is; else workers may continue from an earlier one */
    bool leaves_stale_rows;  /* an output with deletions forgets the keys that it has written */
    bool lacks_table_rows;   /* a new copy of a table needs records that have expired */
    uint32_t repeats; /* if an output shares state that cannot be drained: all that need a drain */
    int64_t repeats_from_ms; /* as forecast_repeats_from() */
    uint32_t reopening;      /* as in struct transition */
    int64_t state_from_ms;   /* as in struct handover */
    bool has_history;        /* as in handover_update */
    uint32_t spared;         /* likewise */
    bool has_errors;         /* the old version has reported some */
    bool needs_old_version;  /* it may have to recover or drain */
    bool needs_snapshots; /* the old version does: its state cannot be read again from the input */
    bool drains;          /* the old version's windows are closed early */
    /* Only if the old version has old rules: */
    bool changes_results;       /* the newest may */
    const char *obstacle;       /* why they need the owner's consent; NULL: they do not */
    struct sql_errors warnings; /* of rows that may be repeated */
};

/* For planning the text that will replace that of `old`, under the newest rules. It borrows from `old` and from
 * the arena, which may fail. Pure. */
struct plan_given definition_next_given(const struct definition_body *old, bool is_upgrade,
                                        struct arena *arena);

/* INVALID: p->plan would begin to hold a table of which rows may have expired, and that is not accepted. `body` says
 * where it starts. `before`, which may be NULL, is the plan whose tables it takes over. */
enum weir_status check_tables_are_whole(const struct preparation *p,
                                        const struct definition_body *body,
                                        const struct plan *before, struct weir_error *error);

/* INVALID: the plan's rows would reach its own input. With p->client, also by way of other applications, if the
 * caller may read those. */
enum weir_status check_feeds_no_input(const struct preparation *p, struct weir_error *error);

/* Completes a body that has its SQL, its tables and where it starts; new texts are in the plan's
 * arena.
 * INVALID: the plan is no application, or cannot continue. NOT_FOUND: one of its streams. */
enum weir_status definition_prepare(const struct preparation *p, struct definition_body *body,
                                    struct forecast *out, struct weir_error *error);

/* The part of that which sets body->start, for a body that starts over. p->old still has its old start. */
enum weir_status definition_prepare_start(const struct preparation *p, struct definition_body *body,
                                          struct forecast *out, struct weir_error *error);

struct start_request {
    struct weir_client *client;
    uint32_t timeout_ms;
    const struct plan *plan; /* it has not run */
    struct bytes sql;        /* with `given`, for a second one */
    const struct plan_given *given;
    const char *registry; /* these three as in live_options; `tables` may be NULL */
    struct bytes schemas;
    const struct bytes *tables;
    enum { START_FROM_TIME, START_FROM_LATEST, START_FROM_OLDEST } kind;
    int64_t time_ms, now_ms;
    /* Of the version that it replaces: from when it has read, and its totals count. 0: there is none. */
    int64_t began_ms, totals_ms;
};

/* How the plan gets whole first windows. It may read records for some seconds. UNAVAILABLE: it is unknown
 * which have expired. */
enum weir_status start_find(const struct start_request *request, struct start_plan *out,
                            struct weir_error *error);
/* The time of START AT, if all inputs but tables have the same; else 0. Pure. */
int64_t start_time_of_text(const struct plan *plan);

/* The arrival time of the oldest record that the plan may put into a result if it takes over at `stored`
 * without a drain. Rows that were written earlier cannot be repeated. 0: any record may. */
int64_t forecast_repeats_from(const struct plan *plan, const struct handover *handover,
                              struct position stored);

/* Whether these outputs of p->plan, a bit for each, have had no record from `from_ms` (0: ever) to
 * `until_ms`. Running results without deletions do not count, since they replace each other. False also if a
 * request gets no response, and only that sets `doubt`. */
bool forecast_outputs_are_quiet(const struct preparation *p, uint32_t outputs, int64_t from_ms,
                                int64_t until_ms, struct weir_error *doubt);

/* Of a prepared update. INVALID: it would repeat results, drop totals, leave stale rows or lack rows of a
 * table, and that is not accepted. */
enum weir_status forecast_check(const struct preparation *p, const struct forecast *forecast,
                                struct weir_error *error);

/* For a worker: whether `diff` loses state by now. p->old is the version that has stored the checkpoint, of which
 * `at` has time_ms, from_ms and is_undrained. `drained`, which may be NULL, marks old operators that do not count.
 * UNAVAILABLE: that depends on a shard that does not respond. */
enum weir_status forecast_loss(const struct preparation *p, const struct plan_diff *diff,
                               const struct definition_report *at, const bool *drained,
                               bool *out_loses, struct weir_error *error);

struct diff_side definition_diff_side(const struct definition_body *body, struct plan *plan);

/* As plan_find_partition(), if the body allows it. `hours`: the shortest retention of its inputs.
 * *out_reach_ms: the input that a rebuild reads again; TIME_NEVER: all. Pure. */
bool definition_find_keys(const struct definition_body *body, struct plan *plan, uint64_t hours,
                          uint64_t out_keys[PLAN_INPUTS_MAX], int64_t *out_reach_ms);

struct input_times {
    int64_t created_ms; /* of the oldest stream */
    int64_t
        retained_ms; /* all have every record since then. 0: none is missing; TIME_NEVER: a stream is */
    bool is_compacted; /* one without a PRIMARY KEY is; only for start_find() and its like */
};

/* Of the inputs of p->plan, which p->old has read. UNAVAILABLE: as for forecast_loss(). */
enum weir_status forecast_input_times(const struct preparation *p, struct input_times *out,
                                      struct weir_error *error);
