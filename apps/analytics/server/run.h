/* One run of a task, from its checkpoint until it is stopped or fails. All on the task's thread.
 *
 *     text.c       the application's definition, plan and tables
 *     profile.c    how the application can be divided
 *     tasks.c      the run itself
 *     tenancy.c    its share of the worker
 *     counts.c     its records and errors
 *     transition.c the work of an update's phases that read no input
 *     migration.c  taking over the state of the version before
 *     check.c      whether its rebuild holds the same rows
 *     repeats.c    waiting where that could repeat results
 *     rewrite.c    writing results again where some could be lost
 *     staggers.c   whether a rebuild may shift stagger windows
 *     loss.c       whether a rebuild lacks expired records
 *     rerun.c      the errors of an update
 *     targets.c    output streams that are missing meanwhile
 *     snapshots.c  saving and restoring its state */
#pragma once

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/history.h"
#include "apps/analytics/live/known_errors.h"
#include "apps/analytics/live/left_out.h"
#include "apps/analytics/live/phase.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/server.h"
#include "apps/analytics/snapshots/snapshots.h"
#include "apps/analytics/tables/tables.h"

enum { RUN_CALL_MS = 10000 };

/* Zeroed, it is empty. */
struct app_text {
    struct plan_given given; /* the caller may set its callbacks */
    struct arena arena;
    struct definition_body body;
    struct plan *plan;
    uint32_t version;                        /* that was asked for */
    uint32_t sum;                            /* as profile.text_sum */
    const char *inputs[PLAN_INPUTS_MAX];     /* names of their streams */
    bool is_by_shard;                        /* as course_options.by_shard */
    struct buf files[DEFINITION_TABLES_MAX]; /* of the tables that lie in streams */
};

/* INVALID: it cannot be planned. DENIED: it uses a stream that it does not declare. */
enum weir_status text_fetch(struct app_text *text, struct weir_client *client, const char *name,
                            uint64_t id, uint32_t version, struct weir_error *error);
/* Fetches the last text with this sum (0: any) up to *version, and sets that. NOT_FOUND: the controllers have none. */
enum weir_status text_search(struct app_text *text, struct weir_client *client, const char *name,
                             uint64_t id, uint32_t *version, uint32_t sum,
                             struct weir_error *error);
/* Reads the reference tables that lie in streams. */
enum weir_status text_fetch_tables(struct app_text *text, struct weir_client *client,
                                   struct table_cancel cancel, struct weir_error *error);
void text_release_tables(struct app_text *text);
void text_release(struct app_text *text);

/* Before the plan runs. */
enum weir_status profile_find(const struct app_text *text, struct weir_client *client,
                              struct profile *out, struct weir_error *error);
/* Counts the shards again, if the controllers answer soon. */
void profile_refresh(const struct app_text *text, struct weir_client *client,
                     struct profile *profile);

/* What a rebuild without output has shown about its errors. Zeroed, none has run. */
struct dry_run {
    int64_t time_ms, snapshot_ms; /* of the checkpoint for which it holds */
    bool has_compared;            /* the old version ran beside it */
    bool may_repeat;
};

/* What lasts from one run to the next. */
struct runner {
    struct task_thread *task;
    struct weir_client *client;
    char label[160];       /* for log lines */
    struct task_view view; /* copies of the task's, without a lock */
    struct task_news news;
    unsigned rejections; /* runs since its last progress that ended with a permanent error */
    struct update update;
    struct transition transition;               /* from the checkpoint's version to this one */
    bool lacks_starts;                          /* as in handover_update */
    bool accepts_repeats;                       /* the user does, for this version */
    char hold[DEFINITION_TROUBLE_BYTES];        /* why it waits for that; "": it does not */
    char old_trouble[DEFINITION_TROUBLE_BYTES]; /* why the last recovery or drain has failed */
    uint64_t warns_until_ms;                    /* steady; see repeats_warning() */
    uint32_t quiet_outputs;  /* bits: only a drain has written to them beyond the checkpoint */
    uint64_t drain_errors;   /* that no tally has yet */
    const char *drain_error; /* the name of the last of them */
    struct dry_run dry_run;
    uint32_t shifted_outputs;  /* as in struct course ... */
    int64_t shifted_ms;        /* ... at this position */
    int64_t undrained_from_ms; /* checkpoint.from_ms before a drain has replaced it; 0: unknown */
    uint64_t doubted_ms; /* steady: when a lookup for a warning has first failed; 0: none has */
    bool loses_state;    /* the update does, although its definition does not say so */
    char left_out[DEFINITION_TROUBLE_BYTES]; /* see tally_left_out_warning() */
    uint64_t left_out_until_ms;              /* steady */
    uint32_t pruned;                         /* snapshots before this generation were deleted */
};

struct tenancy {
    struct flow_host host;
    struct share shares[RESOURCES];
    uint64_t table_bytes;
    uint64_t claim_at_ms, give_up_ms; /* steady */
    struct turnstile_ticket ticket;
    unsigned heavy_depth;
};

struct rerun {
    bool is_due; /* the rebuild may cause errors that an output must get */
    bool needs_dry_run;
    struct known_errors_options options; /* owns the task */
    struct app_text text;                /* the old one again */
    struct known_errors *known;
};

/* Zeroed in PHASE_RUN. The old version's runs and replays have only the times. */
struct migration {
    int64_t time_ms;          /* of the state that is taken over */
    int64_t resume_ms;        /* the position of the next run */
    bool reads_input;         /* up to `time_ms`, before it writes its snapshot */
    bool has_snapshot;        /* of the old text, and needs it */
    unsigned new_positions;   /* of a recovery, since it first put a row that was not stored yet */
    uint32_t optional_inputs; /* of a recovery, as in live_options */
    uint32_t returning;       /* as in handover_update */
    uint32_t old_version;
    struct app_text old;
    struct plan_diff diff;
    struct task *task; /* of the old text */
    struct buf marks;
    struct app_text unused; /* the new text again, for course_empty() */
    struct task *unused_task;
    struct rerun rerun;
};

struct run {
    struct runner *runner;
    struct tenancy tenancy;
    struct live_tally tally;
    const char *last_error; /* the name of one that the controllers have not been told */
    struct app_text text;
    uint32_t version;       /* of `text` */
    struct profile profile; /* of the first task */
    struct migration migration;
    struct left_out left_out;
    uint32_t rewritten;          /* as rewrite.outputs */
    bool rebuilds_shared;        /* check_consent() has consent after kept_shared_differs() */
    bool has_quiet_outputs;      /* by repeats_allowed() */
    enum update_outcome outcome; /* set by a step that ends the run without an error */
    bool is_stalled;             /* see report_stall() */
    struct course *course;
    struct live_counts counts, counted;
    struct weir_error error; /* of a callback */
    struct weir_error doubt; /* why a question about the records of a stream has got no answer */
    /* Measured once a second: */
    uint64_t sampled_ms, sampled_cpu_us, profiled_ms;
    int64_t sampled_times[2]; /* how far the course was, the older first; 0: it had no record */
    int64_t asked_ms;         /* the limit for which the keeper was last woken */
    /* Since the last snapshot: */
    char snapshot_trouble[DEFINITION_TROUBLE_BYTES]; /* "": at most one attempt has failed */
    bool needs_snapshots;
    int64_t backlog_ms;
    uint64_t backlog_bytes, backlog_put, snapshot_due_ms;
    unsigned failed_snapshots;
};

static inline enum update_phase run_phase(const struct run *run)
{
    return run->runner->update.phase;
}

/* These set run.error, and return false. */
static inline bool run_fail(struct run *run, enum weir_status status, const char *text)
{
    (void)call_fail(&run->error, status, text);
    return false;
}

static inline bool run_lacks_memory(struct run *run)
{
    return run_fail(run, WEIR_NO_MEMORY, "out of memory");
}

/* Before the course gets a record. False: run.error. */
bool tally_begin(struct run *run);
/* In its place, for a drain. The new version's first tally_store() adds the errors. */
void tally_begin_drain(struct run *run);
/* Between rounds: bounds the memory of counts that no position has passed. */
void tally_tend(struct run *run);
/* Adds the counts from before a position to the status, which stores them with its checkpoint. */
void tally_store(struct run *run, int64_t position_ms);
/* For the first run after an update, before any record. tally_store() reports the rows that it finds. */
void tally_begin_left_out(struct run *run);
/* Logs them, and sets task_status.has_left_out. `left` has counted some. */
void tally_report_left_out(struct runner *runner, const struct left_out *left);
/* The same for any text. */
void tally_start_warning(struct runner *runner, const char *text);
/* As repeats_warning(), for task_status.has_left_out. */
const char *tally_left_out_warning(struct runner *runner);
void tally_end(struct run *run);

/* As text_fetch(), for any version of the run's application. */
enum weir_status run_fetch_text(const struct run *run, struct app_text *text, uint32_t version,
                                struct weir_error *error);
/* Of run.text, and then of a text that runs beside it. TOO_LARGE: they exceed the run's share. */
enum weir_status run_fetch_tables(struct run *run, struct app_text *text, struct weir_error *error);
bool runner_is_stopped(void *context); /* a struct runner */
/* Fetches migration.old: the version that has stored the checkpoint, or else a later one with its text. A
 * `sum` of 0 matches any text. NOT_FOUND: the controllers have neither. */
enum weir_status text_fetch_old(struct run *run, uint32_t sum, struct weir_error *error);

void tenancy_begin(struct run *run);
bool tenancy_may_take(void *context, size_t bytes, struct error *error); /* of a run's plan_given */
/* Between records: adjusts the task's limit to its share, or fails it. */
void tenancy_tend(struct run *run);
void tenancy_end(struct run *run);

/* What to report of run.profile. It keeps the keys of the present writers, and lets keys move once all
 * workers can split snapshots. Only if `may_scale` does it ask the controllers for that. */
struct profile profile_pin(const struct run *run, bool may_scale);
/* For questions about the run's own streams, now. */
struct preparation run_preparation(const struct run *run);
/* As forecast_input_times(), now. False: run.error. */
NODISCARD bool run_find_input_times(struct run *run, struct input_times *out);

struct snapshot_owner run_owner(const struct run *run); /* borrows from the run */

/* Before any snapshot is read or written: losing or repeating the errors that wait in one needs consent.
 * False: as repeats_allowed(). */
NODISCARD bool run_check_deferred(struct run *run);
/* Restores the checkpoint's snapshot, if it has one. False: run.error; a snapshot that is lost has
 * been dropped from the checkpoint. */
bool run_restore(struct run *run);
/* PHASE_SPLIT: stores a snapshot with this writer's part of those of the fallback. The run must end. */
void run_split(struct run *run);
/* As run_restore(), for a task of migration.old. `marks`: as for task_restore(). */
bool run_restore_old(struct run *run, struct task *task, struct buf *marks);
/* Sets checkpoint.snapshot to the course's state, or to the result of `migration` unless that is NULL. */
bool run_write_snapshot(struct run *run, const struct task_migration *migration,
                        struct weir_error *error);
/* At the position of the checkpoint: adds a snapshot to it, if one is due. It waits for that of a stop or a
 * rewrite, which no later one could replace. False: the run must end, with the `former` checkpoint. */
NODISCARD bool run_snapshot(struct run *run, const struct checkpoint *former);
/* For a task that waits within a callback. It also renews runner.view. */
void runner_publish_trouble(struct runner *runner, const char *text, bool is_advice);

/* Whether a failure with this status may pass by itself. */
bool run_is_transient(enum weir_status status);
/* Makes run.doubt the error of the run, so that the next one asks again. Returns false. */
NODISCARD bool run_fail_in_doubt(struct run *run);

/* False: an output stream is missing, or a lookup failed for now, with run.error. */
bool targets_exist(struct run *run);
/* For live_options.skipped_outputs: the missing streams that an update removes from this old version.
 * False: a lookup failed for now, with run.error. */
bool targets_to_skip(struct run *run, uint32_t *out);

/* From PHASE_PLAN, steps to a phase that runs the task's version, and sets the position where that starts.
 * False: the run must end, with run.error, run.outcome or a phase for the next one. */
bool transition_begin(struct run *run, struct position *position);
/* After each run: steps to the phase of the next one. `began`: that in which this one did. */
void transition_end(struct run *run, enum update_phase began, bool is_trouble);
/* From migration.old to the run's text, at this position. */
struct handover_update migration_update(const struct run *run, int64_t time_ms);
/* Before the first record. False: the run must end, because it needs no input or has run.error. */
bool migration_start(struct run *run);
/* At a position. False: the run must end, with a snapshot of its own text in the checkpoint or with
 * run.error. */
bool migration_continues(struct run *run, int64_t position_ms);
/* With the old version's state restored, before any row. True: a session lacks its start, which changes
 * what is drained, so the run must end. */
bool migration_must_replan(struct run *run, const struct plan *old);
/* For the checkpoint of any later run at this position: its from_ms, which may stay FROM_MS_DRAINED. */
int64_t migration_from_ms(const struct run *run, int64_t position_ms);
/* False: the state of either version has failed, with run.error. */
bool migration_is_sound(struct run *run);
/* Empties the operators of `drain`, unless that is NULL, and writes the snapshot. False: run.error, or a
 * further update stops the task. */
bool migration_save(struct run *run, const struct drain *drain);
void migration_release(struct migration *migration);

/* After the transition is planned: sets plan_diff.lacks_input. False: run.error. */
NODISCARD bool check_find_expiry(struct run *run);
/* At the position of the update. False: the run must end, since it was dry or outputs must be drained. */
bool check_finish(struct run *run);
/* For differences that neither a drain nor a rewind can remove. False: as repeats_allowed(). */
NODISCARD bool check_consent(struct run *run);
/* Before the snapshot: calls kept_replace(), and tells whether shared windows differ. False: the run
 * must end, since check_consent() has yet to learn of that. */
NODISCARD bool check_kept_windows(struct run *run, bool *out_differ);
struct row_errors check_errors(const struct run *run);

/* Whether the run rebuilds windows that an update drained or took over, and cannot replay that. */
bool rewrite_lacks_history(const struct run *run);
/* For such a run: adds the outputs that could lose records to run.rewritten. */
void rewrite_without_history(struct run *run);
/* After that, as repeats_allowed(). Even an empty stream could get results that went elsewhere, or were filtered out. */
NODISCARD bool rewrite_is_allowed(struct run *run, const char *cause);
/* For run.rebuilds_shared: plans the rebuild of those windows. False: run.error. */
NODISCARD bool rewrite_shared(struct run *run);
/* Of a writer, after all other plans for the run. */
struct rewrite rewrite_plan(struct run *run);

/* Whether a rebuild of all the state that this text has at the checkpoint may lack expired records. Any thread. */
enum weir_status loss_find(struct server *server, const struct app_text *text,
                           const struct checkpoint *checkpoint, bool *out_loses,
                           struct weir_error *error);
/* Whether the updates after `old_version`, up to this body, may lose state. An earlier one's consent does not cover
 * records that expire after the last. */
bool loss_is_accepted(const struct definition_body *body, uint32_t old_version, int64_t now_ms);
/* An update that was delayed may lose state after all. False: run.error, or as repeats_allowed(). */
NODISCARD bool loss_check_update(struct run *run);
/* In its place, if the text of the checkpoint is gone. */
NODISCARD bool loss_check_without_text(struct run *run);
/* Before the old version's recovery: sets runner.loses_state if the update may. False: run.error. */
NODISCARD bool loss_note_update(struct run *run);
/* When the update takes effect: warns of that. */
void loss_report_update(struct runner *runner);
/* For a run without a snapshot: warns if it should have had one, and records have expired. False: run.error. */
NODISCARD bool loss_report_rebuild(struct run *run);
/* The same for a run with one, and the records between that and the position. */
NODISCARD bool loss_report_backlog(struct run *run);

/* Before the first record: starts course.shifts if it is needed. False: the run must end, with
 * run.error or since its replay would not be exact. */
NODISCARD bool staggers_watch(struct run *run);
void staggers_end_run(struct run *run);
/* Bits of the outputs for which an earlier run without the snapshot has found a possible shift. */
uint32_t staggers_to_rewrite(const struct run *run);

/* Before a step that could write results again. True sets task_status.may_repeat, or
 * run.has_quiet_outputs. False: the run must end, with run.outcome or run.error. */
NODISCARD bool repeats_allowed(struct run *run, const char *cause);
/* The same for a step that concerns only these outputs, a bit for each. */
NODISCARD bool repeats_allowed_in(struct run *run, uint32_t outputs, const char *cause);
/* Whether these outputs have no row that a rebuild could write again. False may come with run.doubt. */
bool repeats_are_ruled_out(struct run *run, uint32_t outputs);
/* As repeats_allowed(), for a step that may do harm even if the outputs are empty. */
NODISCARD bool repeats_are_accepted(struct run *run, const char *cause);
/* For a loss, which consent to repeats does not cover. The run must end, with run.outcome. */
void run_wait_for_update(struct run *run, const char *cause, const char *ways_out);
/* Of an old version that cannot recover: whether these outputs may have rows beyond its checkpoint. */
bool repeats_may_be_ahead(struct run *run, uint32_t outputs);
/* Clears the flag an hour after the first call that finds it set, and returns it. `until_ms` starts at 0. */
bool run_warning_lasts(bool *flag, uint64_t *until_ms);
/* The trouble to report for task_status.may_repeat; "": none. */
const char *repeats_warning(struct runner *runner);
/* When the new version starts to run. */
void repeats_end_wait(struct runner *runner);
/* Whether task_status.interruptions are harmless or accepted. False: as repeats_allowed(). */
NODISCARD bool repeats_check_interruptions(struct run *run, struct common_outputs common);

/* For a migration that rewinds, after any drain: sets migration.rerun, and whether it needs a dry run.
 * `planned`: the transition before a drain was skipped. False: run.error, or as repeats_allowed(). */
NODISCARD bool rerun_plan(struct run *run, const struct transition *planned);
void rerun_begin_dry_run(struct run *run);
/* With drain.defers_errors: drains a copy of the old version, and defers its errors in the course's task.
 * False: run.error, or as repeats_allowed(). */
bool rerun_drain(struct run *run);
/* After any handover_close(). False: run.error. */
bool rerun_start(struct run *run);
/* At the position of the update. The run must end. */
void rerun_end_dry_run(struct run *run);
void rerun_release(struct rerun *rerun);

/* Of a migration, before migration_save(): the drains for the new version's checkpoint. */
struct past_drains replay_history(const struct run *run, enum update_history own);
/* If phase_replays(): moves the position to the drain. */
void replay_plan(struct run *run, struct position *position);
/* At that position. The run must end. */
void replay_finish(struct run *run);
