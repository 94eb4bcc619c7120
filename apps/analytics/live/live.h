/* Runs an application on the streams of a cluster: reads their shards in the order of time, and puts
 * what its outputs give.
 *
 * Each run begins where it is told to: nothing is remembered between runs. What it puts is stored once,
 * as long as it runs. With an identity that holds for all its runs together: each computes the same
 * rows again, and those that are there are known by their marks (weir/producer.h), which are their
 * times and the places of their records. */
#pragma once

#include <stdatomic.h>
#include <weir/weir.h>

#include "apps/analytics/live/course.h"
#include "apps/analytics/live/handover.h"
#include "apps/analytics/schedule/schedule.h"
#include "apps/registry/history.h"
#include "apps/registry/registry.h"
#include "apps/rejected/rejected.h"
#include "lib/sql/task/task.h"

/* The part of an application that one of its tasks runs. Zeroed: all of it. */
struct live_part {
    struct layout layout;
    uint32_t task;
    char exchange[WEIR_STREAM_NAME_BYTES]; /* a lane is the shard reader * writers + writer */
    /* Rows up to these mark_rank()s that are due until `epoch_ms` were put under other identities,
     * and are left out. In event time, later rows may have the same rank. */
    int64_t epoch_ms;
    struct output_end ends[SCHEDULE_STREAMS_MAX];
};

/* For counting each record once. Zeroed, it is empty. */
struct live_tally {
    struct moments moments; /* of a writer, whose lanes add to them */
    struct counted_shards {
        int64_t *until_ms; /* up to which former layouts have counted each shard */
        uint32_t count;
    } inputs[PLAN_INPUTS_MAX];
    uint32_t turns[PLAN_INPUTS_MAX]; /* the run sets them, for task_tally */
};

struct live_options {
    struct weir_client *client; /* that runs its own thread */
    struct plan *plan;
    struct task_limits limits;
    bool by_shard;                   /* as in course.h; the same in all runs of an identity */
    struct weir_reader_options from; /* of all inputs; sequence numbers mean nothing here */
    bool has_from;                   /* else each input's START AT, and what comes from now on */
    /* It ends behind the records that are there when it begins, and reads only the period that its
     * conditions allow, on several threads. UNAVAILABLE if a shard cannot be read for `timeout_ms`. */
    bool until_now;
    bool keeps_windows_open; /* at `until_ms`, which then only gives what is due by that time */
    int64_t until_ms; /* with that: nor does it read what arrived then or later; 0: no such time */
    uint32_t timeout_ms;
    const char *registry; /* the target, if the plan needs a schema registry */
    struct bytes
        schemas; /* a text of serde_history_write() that the run begins with; may be empty */
    struct history_store history; /* of an application; without a client, nothing is stored */
    /* The records of each reference table, whole files. */
    const struct bytes *tables;
    /* Rows of the streams that the plan exports; borrowed for the call. May be NULL. */
    void (*rows)(void *context, size_t stream, const struct batch *rows);
    /* After each round, some ten a second at least: true ends the run. */
    bool (*is_over)(void *context);
    void *context;
    /* Of an application that goes on where it was: what came before was handled and put. Windows that
     * were open then are filled again, without a word. 0: it begins. */
    int64_t resume_ms;
    int64_t from_ms;   /* live_counts.from_ms of that position; 0: it is not known */
    unsigned attempts; /* runs from resume_ms that ended with live_counts.is_short */
    /* Of an application whose rows are stored once over all its runs; NULL: of this run only. */
    const char *identity;
    struct bytes generations; /* of its outputs, as in handover.h */
    int64_t
        since_ms; /* ... which began at this time, where it was not told to read older records */
    struct start_times start; /* of a run that starts at a time, and of all that continue it */
    /* About once a second and at the end, when everything before `time_ms` was put, and nothing of
     * then or later was read: false ends the run. NULL: nobody asks. */
    bool (*position)(void *context, int64_t time_ms);
    struct live_counts *counts; /* kept up to date for the callbacks, and final after the run */
    struct live_tally *tally;   /* `on_start` may fill it; may be NULL */
    struct live_part part;
    /* The run reads nothing, and only drains the state that `on_start` restores. May be NULL. */
    const struct drain *drain;
    struct rewrite rewrite;   /* it needs an identity */
    uint32_t text_sum;        /* tells the rewrites of different texts apart */
    uint32_t skipped_outputs; /* bits of those that are neither opened nor written */
    uint32_t optional_inputs; /* bits of those that count as empty if their streams are missing */
    uint32_t idle_ms;         /* between two questions to an idle shard, up to 900; 0: 50 */
    /* Before anything is read. The course may be restored here, and used in the other callbacks.
     * False ends the run. May be NULL. */
    bool (*on_start)(void *context, struct course *course);
    /* Keeps the records of an input that the plan could not use, before a position passes them. They are
     * those whose errors the task's observer is told of. Those that came through the exchange are for
     * rejected_fetch(), with this arena. False: `error`. NULL: nobody keeps them. */
    bool (*keep)(void *context, size_t input, Weir__RejectedRecord **records, size_t count,
                 struct arena *arena, struct weir_error *error);
    /* With `keep`: the cluster has stores for them, so all writers know the positions of records. */
    const atomic_bool *has_stores;
    /* Of a reader: before it sends records whose data key it has not seen yet. False: `error`. */
    bool (*on_data_key)(void *context, const char *exchange, struct weir_error *error);
};

struct live_counts {
    uint64_t records, errors, put, spilled_bytes;
    uint64_t input_gaps; /* places where its input had expired or was lost */
    int64_t time_ms;     /* up to which all shards were read */
    int64_t from_ms;     /* while `position` is called: from when its windows need records */
    bool is_short; /* it put nothing, and must run again with a new plan, to read older records */
    uint32_t shifted_outputs; /* or to rewrite these, as in struct course */
    char waiting
        [DEFINITION_TROUBLE_BYTES]; /* why the next record waits for its schema; "": it does not */
    /* Names a column that was read in the last hour from a schema without its field, or one that is
     * misspelt; or "". */
    char unmatched[DEFINITION_TROUBLE_BYTES];
    bool has_gap; /* the exchange is gone, or lacks rows */
};

/* For output_end.output: changes with the producer identity of this output of the plan. Never 0. */
uint32_t live_output_sum(const struct plan *plan, struct bytes generations, size_t output);

/* Of the outputs of final rows whose streams two versions write. */
struct common_outputs {
    bool exist;
    /* Bits of those with another producer identity, whose streams would take old rows again. */
    uint32_t lose_marks;
};
struct common_outputs live_compare_outputs(const struct plan *old, struct bytes old_generations,
                                           const struct plan *plan, struct bytes generations);

/* Blocks; not on the client's thread. Errors as those of readers and producers; INVALID when the
 * application cannot go on. */
enum weir_status live_run(const struct live_options *options, struct weir_error *error);

/* Finds the target of the schema registry that a text selects. Blocks. INVALID with a message: there is no
 * such target, or there are several. */
enum weir_status live_choose_registry(struct weir_client *client, uint32_t timeout_ms,
                                      const struct registry_choice *choice,
                                      char out[REGISTRY_NAME_BYTES], struct weir_error *error);

struct versions_request {
    struct weir_client *client;
    const struct plan *plan;
    const char *registry;
    uint32_t timeout_ms;
    struct serde_history *history;
    bool checks_columns;
};

/* Adds the schemas of some of its inputs' records to the history, and pins it. Blocks for up to 5 s. What
 * cannot be read is passed over. INVALID with `checks_columns`: no version has one of the declared columns. */
enum weir_status live_learn_versions(const struct versions_request *request,
                                     struct weir_error *error);

/* Before that, adds what the application of this name knows; `schemas` is that of its body. Blocks. False:
 * some of it is missing. */
bool live_recall_versions(const struct versions_request *request, const char *name,
                          struct bytes schemas);

/* Reads the oldest and the newest records of the plan's inputs, and all of them while a column seems to be
 * misspelt (lib/sql/record/spelling.h). Blocks for up to 5 s. What cannot be read is passed over. INVALID: one
 * still seems so. */
enum weir_status live_check_spelling(struct weir_client *client, const struct plan *plan,
                                     uint32_t timeout_ms, struct weir_error *error);

struct sample_request {
    struct weir_client *client;
    const char *stream;
    size_t most; /* of the oldest records */
    /* Adds the records of a period: all, if they are at most 20,000 and 16 MiB and take at most 5 s. Otherwise
     * it adds some of the first, and the newest of each shard. */
    bool has_period;
    uint64_t from_ms, until_ms; /* of arrival; 0: no bound */
    uint32_t timeout_ms;
    /* For records with a registry's header. NULL: they are sampled as they are. */
    const struct registry_choice *choice;
    char registry[REGISTRY_NAME_BYTES]; /* set to the target that was asked; "": none was */
};

/* Adds records of the stream to a sample, up to `most`, and further ones while a column is empty.
 * NOT_FOUND: there is no such stream. UNAVAILABLE also if a schema cannot be fetched. */
enum weir_status live_sample(struct sample_request *request, struct sample *sample,
                             struct weir_error *error);
