#include <inttypes.h>
#include <stdio.h>

#include "apps/analytics/server/run.h"
#include "base/backoff.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/flow/flow.h"

/* While a task catches up, intervals of arrival time pass quickly: at most so many snapshots are
 * taken in one interval of real time. */
enum { PER_INTERVAL_MAX = 4 };
/* One that fails may leave its chunks behind, so the pause doubles up to so many times. */
enum { DOUBLINGS_MAX = 8 };
/* Pauses while a task waits for a snapshot, and the limits of that wait once the task must end. */
enum {
    WAIT_STEP_MS = 100,
    WAIT_MAX_MS = 5 * MS_MINUTE,
    LAST_ATTEMPTS = 4,
    LAST_ATTEMPTS_MS = 2000
};
_Static_assert((int)SNAPSHOT_REF_BYTES == (int)CHECKPOINT_SNAPSHOT_BYTES, "a checkpoint holds one");

struct snapshot_owner run_owner(const struct run *run)
{
    const struct runner *runner = run->runner;
    return (struct snapshot_owner){.client = runner->client,
                                   .application = runner->task->app,
                                   .task = runner->view.app.epoch * COMPUTE_TASKS_MAX +
                                           runner->task->index,
                                   .inputs = run->text.inputs,
                                   .input_count = run->text.plan->input_count,
                                   .optional_inputs = run->migration.optional_inputs,
                                   .timeout_ms = RUN_CALL_MS};
}

/* What a snapshot is restored into: the task of a course, or else one with its `marks`. */
struct restored {
    struct task *task;
    struct course *course;
    struct buf *marks;
};

/* `writer`: as snapshot_owner.task, of the one that has stored the checkpoint. */
static enum weir_status read_snapshot(struct run *run, const struct checkpoint *checkpoint,
                                      uint32_t writer, struct restored to, struct weir_error *error)
{
    struct snapshot_owner owner = run_owner(run);
    owner.task = writer;
    const struct snapshot_ref ref = snapshot_ref_decode(checkpoint->snapshot);
    struct snapshot_reader *reader = NULL;
    trace(TRACE_INFO, "sql",
          "%s: restoring a snapshot of %" PRIu64 " bytes, %" PRId64 " ms before the position",
          run->runner->label, ref.size, checkpoint->time_ms - checkpoint->snapshot_ms);
    enum weir_status status = snapshot_reader_open(&owner, &ref, &reader, error);
    if (status != WEIR_OK) {
        return status;
    }
    enum status restored =
        to.course ? course_restore(to.course, checkpoint->snapshot_ms, snapshot_read, reader)
                  : task_restore(to.task, to.marks, snapshot_read, reader);
    status = snapshot_reader_close(reader, error);
    if (status == WEIR_OK && restored != STATUS_OK) {
        const char *failure = task_failure(to.task);
        return call_fail(error, (enum weir_status)restored,
                         failure ? failure : status_text(restored));
    }
    return status;
}

static bool read_own_snapshot(struct run *run, struct restored to)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    struct weir_error why = {0};
    enum weir_status status = read_snapshot(run, checkpoint, run_owner(run).task, to, &why);
    if (status != WEIR_OK) {
        bool is_lost = status == WEIR_NOT_FOUND || status == WEIR_CORRUPT || status == WEIR_INVALID;
        atomic_fetch_add(&run->runner->task->server->lost_snapshots, is_lost);
        checkpoint->snapshot_ms = is_lost ? 0 : checkpoint->snapshot_ms;
        run->error.status = WEIR_UNAVAILABLE;
        (void)snprintf(run->error.text, sizeof(run->error.text), "its snapshot %s: %.160s",
                       is_lost ? "is lost, so the state is rebuilt from the records that are kept"
                               : "cannot be restored",
                       why.text);
    }
    return status == WEIR_OK;
}

bool run_restore_old(struct run *run, struct task *task, struct buf *marks)
{
    return read_own_snapshot(run, (struct restored){task, .marks = marks});
}

static bool restore_course(struct run *run)
{
    struct errors *errors = task_errors(run->course->task);
    struct left_out left; /* the snapshot of an update may refill some state from kept rows */
    left_out_plan_refeed(&left, run->text.plan);
    (void)left_out_start(&left, run->text.plan, errors);
    bool is_good =
        read_own_snapshot(run, (struct restored){run->course->task, .course = run->course});
    errors_set_watcher(errors, NULL, NULL);
    if (is_good && left.count > 0) {
        tally_report_left_out(run->runner, &left);
    }
    return is_good;
}

static bool has_own_snapshot(const struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    return checkpoint->snapshot_ms != 0 && checkpoint->text_sum == run->text.sum;
}

bool run_check_deferred(struct run *run)
{
    struct task_status *status = &run->runner->news.status;
    status->defers_errors &= task_wants_errors(run->course->task);
    if (!status->defers_errors || has_own_snapshot(run) ||
        (run->migration.has_snapshot &&
         status->checkpoint.snapshot_ms == status->checkpoint.time_ms)) {
        return true;
    }
    if (!repeats_are_accepted(
            run,
            "errors of an update wait in a snapshot that cannot be used, and may be lost or written again")) {
        return false;
    }
    status->defers_errors = run->migration.has_snapshot;
    return true;
}

bool run_restore(struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    bool has_snapshot = has_own_snapshot(run);
    if (has_snapshot && !restore_course(run)) {
        return false;
    }
    if (rewrite_lacks_history(run) &&
        !rewrite_is_allowed(
            run, checkpoint->is_undrained
                     ? "windows that closed before an update could reopen for lack of a snapshot"
                     : "drained windows must be refilled for lack of a snapshot")) {
        return false;
    }
    if (staggers_to_rewrite(run) != 0 &&
        !repeats_are_accepted(
            run, "stagger windows could begin at other records for lack of a snapshot")) {
        return false;
    }
    if (has_snapshot ? !loss_report_backlog(run) : !loss_report_rebuild(run)) {
        return false;
    }
    /* A snapshot that is not renewed would fall ever further behind. */
    run->needs_snapshots =
        has_snapshot || run->rewritten != 0 ||
        task_needs_snapshots(run->text.plan, run->runner->task->server->snapshot_ms);
    run->backlog_ms = course_start(run->course);
    return staggers_watch(run);
}

/* Adds its keys of the i-th former writer to the run's course. False: run.error. */
static bool take_keys(struct run *run, uint32_t i)
{
    const struct runner *runner = run->runner;
    const struct scheduled_app *app = &runner->view.app;
    const struct fallback *former = &app->fallback;
    AUTO(text_release) struct app_text text = {0};
    struct course_options options = run->course->options;
    struct course course;
    if (run_fetch_text(run, &text, run->version, &run->error) != WEIR_OK) {
        return false;
    }
    options.plan = text.plan;
    run->error.status =
        !course_init(&course, &options)
            ? WEIR_NO_MEMORY
            : read_snapshot(run, &former->checkpoints[i], former->epoch * COMPUTE_TASKS_MAX + i,
                            (struct restored){course.task, .course = &course}, &run->error);
    if (run->error.status == WEIR_OK) {
        course_split(run->course, &course,
                     layout_is_by_key(&app->layout) ? app->layout.keys : former->layout.keys,
                     (struct task_place){i, former->layout.writers},
                     (struct task_place){runner->task->index, app->layout.writers});
    }
    course_release(&course);
    return run->error.status == WEIR_OK;
}

/* After a failure the former writers resume, and deal with a lost snapshot as at any restart. */
void run_split(struct run *run)
{
    struct task_status *status = &run->runner->news.status;
    const struct fallback *former = &run->runner->view.app.fallback;
    bool is_good =
        fallback_is_current(former, &status->checkpoint) ||
        run_fail(run, WEIR_UNAVAILABLE,
                 "a former task has stored no snapshot to split, so those tasks resume first");
    for (uint32_t i = 0; is_good && i < former->layout.writers; i++) {
        is_good = take_keys(run, i) && migration_is_sound(run);
    }
    if (is_good && run_write_snapshot(run, NULL, &run->error)) {
        status->checkpoint.snapshot_ms = status->checkpoint.time_ms;
        status->checkpoint.has_new_keys = false;
    }
    status->has_gap = !is_good;
}

/* A task that stops may not run again before its input expires. And a new version takes over the
 * state at the time of the snapshot, which should be that of the update. */
static bool is_due(const struct run *run, const struct checkpoint *checkpoint,
                   const struct snapshot_ref *last)
{
    const struct runner *runner = run->runner;
    const struct snapshot_backlog backlog = {checkpoint->time_ms - run->backlog_ms,
                                             run->course->bytes - run->backlog_bytes};
    const struct scheduled_app *app = &runner->view.app;
    const struct layout *now = &app->layout, *next = &app->next;
    const bool settles = runner->view.is_settling || app_is_splitting(app);
    /* A writer without records settles too: a replay needs the drain of every writer. */
    bool is_empty = backlog.bytes == 0 && checkpoint->snapshot_ms == 0;
    if (!runner->view.has_lease || (is_empty && !settles)) {
        return false;
    }
    /* The checkpoint that passes deferred errors must no longer depend on their snapshot. And no
     * rebuild would find the marks that follow a rewrite. */
    if (runner->news.status.defers_errors ||
        (run->rewritten != 0 && checkpoint->snapshot_ms == 0) ||
        (settles && checkpoint->time_ms >= app->limit_ms)) {
        return checkpoint->snapshot_ms < checkpoint->time_ms &&
               (run->failed_snapshots == 0 || run->course->is_halting ||
                clock_steady_ms() >= run->snapshot_due_ms);
    }
    if (run->course->is_halting) {
        bool is_taken_over =
            next->number != 0 && next->version != now->version && next->writers == now->writers;
        return is_taken_over || backlog.bytes > 0 || run->counts.put > run->backlog_put;
    }
    return clock_steady_ms() >= run->snapshot_due_ms &&
           snapshot_is_due(last, backlog, runner->task->server->snapshot_ms);
}

bool run_write_snapshot(struct run *run, const struct task_migration *migration,
                        struct weir_error *error)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct snapshot_owner owner = run_owner(run);
    struct snapshot_ref last = snapshot_ref_decode(checkpoint->snapshot), ref = {0};
    struct snapshot_writer *writer = NULL;
    if (snapshot_writer_open(&owner, &last, &writer, error) != WEIR_OK) {
        return false;
    }
    bool is_saved = migration
                        ? course_migrate(run->course, migration, buf_bytes(&run->migration.marks),
                                         snapshot_write, writer)
                        : course_save(run->course, snapshot_write, writer);
    if (snapshot_writer_close(writer, &ref, error) != WEIR_OK) {
        return false;
    }
    if (is_saved) {
        struct task *saved = run->migration.task ? run->migration.task : run->course->task;
        snapshot_ref_encode(&ref, checkpoint->snapshot);
        run->runner->news.status.defers_errors = errors_have_deferred(task_errors(saved));
    } else {
        (void)call_fail(error, WEIR_UNAVAILABLE, "the state cannot be saved");
    }
    return is_saved;
}

/* False: it has failed. */
static bool snapshot_if_due(struct run *run)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct snapshot_owner owner = run_owner(run);
    const struct snapshot_ref stored = snapshot_ref_decode(runner->view.stored.snapshot);
    struct snapshot_ref last = snapshot_ref_decode(checkpoint->snapshot);
    struct weir_error error = {0};
    if (stored.generation > 1 && stored.generation > runner->pruned) {
        runner->pruned = stored.generation;
        snapshots_prune(&owner, &stored);
    }
    if (!run->needs_snapshots || !is_due(run, checkpoint, &last)) {
        return true;
    }
    bool is_saved = run_write_snapshot(run, NULL, &error);
    uint64_t pause_ms = (uint64_t)runner->task->server->snapshot_ms / PER_INTERVAL_MAX;
    run->failed_snapshots = is_saved ? 0 : run->failed_snapshots + 1;
    run->snapshot_due_ms =
        clock_steady_ms() + backoff_ms(pause_ms, pause_ms << DOUBLINGS_MAX, run->failed_snapshots);
    if (!is_saved) {
        trace(TRACE_WARNING, "sql", "%s: a snapshot has failed: %s", runner->label, error.text);
        if (run->failed_snapshots > 1) {
            (void)snprintf(run->snapshot_trouble, sizeof(run->snapshot_trouble),
                           FLOW_SQL_UNSAVED ", because its snapshots fail: %.160s", error.text);
        }
        return false;
    }
    run->snapshot_trouble[0] = '\0';
    checkpoint->snapshot_ms = run->backlog_ms = checkpoint->time_ms;
    run->backlog_bytes = run->course->bytes;
    run->backlog_put = run->counts.put;
    return true;
}

/* The task of a stopped application need not. */
static bool must_end(const struct runner *runner)
{
    return atomic_load(&runner->task->stop) &&
           (!runner->view.is_paused || !runner->view.has_lease ||
            atomic_load(&runner->task->server->process->is_stopping));
}

bool run_snapshot(struct run *run, const struct checkpoint *former)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct checkpoint reached = *checkpoint;
    const uint64_t began_ms = clock_steady_ms();
    run->needs_snapshots |= app_is_splitting(&runner->view.app) &&
                            runner->task->index < runner->view.app.layout.writers;
    for (unsigned attempt = 1;; attempt++) {
        const bool has_failed = !snapshot_if_due(run);
        checkpoint->has_backlog = run->needs_snapshots && run->course->bytes > run->backlog_bytes;
        checkpoint->has_new_keys = false;
        const bool blocks_position =
            run->rewritten != 0 && checkpoint->snapshot_ms == 0 && checkpoint->has_backlog;
        if (blocks_position) {
            *checkpoint = *former;
        } else if (!has_failed || !run->course->is_halting) {
            return true;
        }
        const uint64_t now_ms = clock_steady_ms();
        if (must_end(runner) &&
            (attempt >= LAST_ATTEMPTS || now_ms - began_ms >= LAST_ATTEMPTS_MS)) {
            return !blocks_position;
        }
        const uint64_t due_ms = now_ms + backoff_ms(WAIT_STEP_MS, WAIT_MAX_MS, attempt);
        do {
            clock_sleep_ms(WAIT_STEP_MS);
            runner_publish_trouble(runner, run->snapshot_trouble, !blocks_position);
        } while (!must_end(runner) && clock_steady_ms() < due_ms);
        run->snapshot_due_ms = 0;
        *checkpoint = reached;
    }
}
