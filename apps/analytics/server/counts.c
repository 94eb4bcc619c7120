/* Counts a task's records and errors. Only writers keep a tally, which the schedule stores with their
 * checkpoints. A run counts from where that tally ends, whatever it reads again (docs/decisions/0132). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/owners.h"
#include "apps/analytics/server/run.h"
#include "apps/worker/counts.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/flow/totals.h"

/* By key, the readers count the records. */
static void count_event(void *context, int64_t time_ms, const char *error)
{
    struct run *run = context;
    if (error != NULL || !layout_is_by_key(&run->runner->view.app.layout)) {
        moments_add(&run->tally.moments,
                    (struct moment_counts){time_ms, error == NULL, error != NULL});
    }
    run->last_error = error != NULL ? error : run->last_error;
}

/* False: out of memory. */
static bool raise_counted(const struct former_layout *former, size_t input,
                          const struct weir_stream *stream, struct counted_shards *shards)
{
    if (!shards->until_ms) {
        shards->until_ms = calloc(stream->shard_count + (size_t)1, sizeof(*shards->until_ms));
        if (!shards->until_ms) {
            return false;
        }
        shards->count = stream->shard_count;
    }
    uint32_t *owners = calloc(stream->shard_count + (size_t)1, sizeof(*owners));
    if (!owners) {
        return false;
    }
    uint32_t turn = former->turns[input];
    shard_owners(stream, former->layout.shards[input], former->layout.writers, &turn, owners);
    for (uint32_t i = 0; i < shards->count && i < stream->shard_count; i++) {
        int64_t until_ms = former->until_ms[owners[i]];
        shards->until_ms[i] = until_ms > shards->until_ms[i] ? until_ms : shards->until_ms[i];
    }
    free(owners);
    return true;
}

/* Finds out how far that layout has counted each shard. False: run.error. */
static bool skip_counted(struct run *run, const struct former_layout *former)
{
    const struct runner *runner = run->runner;
    AUTO(text_release) struct app_text fetched = {0};
    struct weir_error error = {0};
    enum weir_status status = run_fetch_text(run, &fetched, former->layout.version, &error);
    const struct app_text *old = status == WEIR_OK ? &fetched : &run->text;
    bool is_good = !run_is_transient(status); /* an old version must not stop the new one */
    for (size_t i = 0; is_good && i < old->plan->input_count; i++) {
        const size_t own = input_in_other(old->plan, i, run->text.plan);
        if (own == run->text.plan->input_count) {
            continue;
        }
        struct weir_stream *stream = NULL;
        status = weir_stream_describe(runner->client, old->inputs[i], false, RUN_CALL_MS, &stream,
                                      &error);
        if (status == WEIR_OK && former->layout.shards[i] <= stream->shard_count) {
            is_good = raise_counted(former, i, stream, &run->tally.inputs[own]);
            (void)call_lacks_memory(&error);
        } else {
            is_good = status == WEIR_OK;
        }
        weir_stream_free(stream);
    }
    if (!is_good) {
        run->error = error;
    }
    return is_good;
}

bool tally_begin(struct run *run)
{
    const struct runner *runner = run->runner;
    struct task_status *status = &run->runner->news.status;
    /* The schedule drops them when they are passed, or when the application starts over. */
    size_t formers = runner->view.app.counts.former_count > 0 ? runner->task->former_count : 0;
    for (size_t i = 0; i < formers; i++) {
        if (!skip_counted(run, &runner->task->formers[i])) {
            return false;
        }
    }
    /* Release 1.0 moves only the checkpoint. */
    int64_t from_ms = status->tally.until_ms > status->checkpoint.time_ms
                          ? status->tally.until_ms
                          : status->checkpoint.time_ms;
    /* What only fills the first windows was counted and rejected by whoever ran then. */
    const int64_t results_ms = run->text.body.start.results_ms;
    const int64_t observed_ms = from_ms > results_ms ? from_ms : results_ms;
    run->tally.moments.from_ms = observed_ms;
    if (!run->course->options.sender) {
        status->tally.until_ms = from_ms;
        task_observe(run->course->task, (struct task_observer){observed_ms, count_event, run});
    }
    return true;
}

static void count_drain_error(void *context, int64_t time_ms, const char *error)
{
    struct runner *runner = context;
    (void)time_ms;
    runner->drain_errors++;
    runner->drain_error = error;
}

void tally_begin_drain(struct run *run)
{
    run->runner->drain_errors = 0;
    task_observe(run->course->task,
                 (struct task_observer){.on_event = count_drain_error, .context = run->runner});
}

/* Any worker may repeat the drain until the new version has a checkpoint, so they are stored with that. */
static void add_drain_errors(struct run *run)
{
    struct runner *runner = run->runner;
    if (runner->drain_errors > 0 && runner->update.drain == DRAIN_DONE &&
        !phase_runs_old(run_phase(run))) {
        runner->news.status.tally.errors += runner->drain_errors;
        runner->drain_errors = 0;
        run->last_error = runner->drain_error;
    }
}

void tally_begin_left_out(struct run *run)
{
    struct left_out *left = &run->left_out;
    if (left->until_ms != 0) { /* by key, records that do not fit end in the readers */
        run->tally.moments.update_ms =
            left_out_start(left, run->text.plan, task_errors(run->course->task));
    }
}

void tally_start_warning(struct runner *runner, const char *text)
{
    (void)snprintf(runner->left_out, sizeof(runner->left_out), "%s", text);
    runner->news.status.has_left_out = true;
    runner->left_out_until_ms = 0;
    trace(TRACE_WARNING, "sql", "%s: %s", runner->label, runner->left_out);
}

/* It names no value, since those who may see it need no permission to read the input. */
void tally_report_left_out(struct runner *runner, const struct left_out *left)
{
    char text[DEFINITION_TROUBLE_BYTES], cause[64] = "a record that does not fit an input";
    runner->news.status.checkpoint.lacks_rows = true;
    if (left->line != 0) {
        (void)snprintf(cause, sizeof(cause), "%s in line %u", left->name, left->line);
    }
    (void)snprintf(text, sizeof(text),
                   "the update has rebuilt state without %" PRIu64
                   " earlier %s in the new SQL (last error: %s)",
                   left->count, left->count == 1 ? "row that fails" : "rows that fail", cause);
    tally_start_warning(runner, text);
}

static void end_left_out(struct run *run)
{
    run->left_out.count += run->tally.moments.errors_before_update;
    run->runner->news.status.has_left_out = false;
    run->runner->news.status.checkpoint.lacks_rows &= run->migration.diff.kept > 0;
    if (run->left_out.count > 0) {
        tally_report_left_out(run->runner, &run->left_out);
    }
    run->left_out = (struct left_out){0};
}

static void report_mismatch(struct runner *runner)
{
    if (runner->news.status.checkpoint.keeps_mismatch) {
        runner->news.status.checkpoint.keeps_mismatch = false;
        tally_start_warning(
            runner,
            "windows that were open at the update may lack or repeat records: the versions may hold different rows, and no drain was possible");
    }
}

const char *tally_left_out_warning(struct runner *runner)
{
    if (!run_warning_lasts(&runner->news.status.has_left_out, &runner->left_out_until_ms)) {
        return "";
    }
    return runner->left_out[0] != '\0'
               ? runner->left_out
               : "it has rebuilt state without earlier rows that fail in the new SQL or have expired, or an update may have lost or repeated rows of open windows; a worker's log has the cause";
}

void tally_tend(struct run *run)
{
    const struct course *course = run->course;
    if (!course->options.sender) {
        moments_compact(&run->tally.moments, course->last);
    }
    /* In one order all shards wait anyway, and a recovery must reach its position in one run. */
    if (!course->is_in_order && run_phase(run) == PHASE_RUN) {
        moments_limit(&run->tally.moments, course->last, clock_steady_ms());
    }
}

void tally_store(struct run *run, int64_t position_ms)
{
    struct task_tally *tally = &run->runner->news.status.tally;
    if (!run->course->options.sender && position_ms > tally->until_ms) {
        const struct moment_counts sum = moments_take(&run->tally.moments, position_ms);
        tally->until_ms = position_ms;
        tally->records += sum.records;
        tally->errors += sum.errors;
        memcpy(tally->turns, run->tally.turns, sizeof(tally->turns));
    }
    add_drain_errors(run);
    if (run->left_out.until_ms != 0 && position_ms >= run->left_out.until_ms) {
        end_left_out(run);
    }
    if (run->left_out.until_ms == 0 && !phase_runs_old(run_phase(run))) {
        loss_report_update(run->runner);
        report_mismatch(run->runner);
    }
    if (run->course->options.sender) {
        run->last_error = sender_take_error(run->course->options.sender);
    }
    if (run->last_error) {
        Weir__FlowIncrement only_reason = increment_of(run->runner->task->app);
        char reason[FLOW_REASON_BYTES];
        flow_reason_copy(reason, run->last_error);
        only_reason.run = FLOW_RUN_TOTALS;
        only_reason.reason = reason;
        (void)worker_count(run->runner->task->server->process, &only_reason);
        run->last_error = NULL;
    }
}

void tally_end(struct run *run)
{
    free(run->tally.moments.list);
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        free(run->tally.inputs[i].until_ms);
    }
}
