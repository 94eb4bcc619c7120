/* Gives the outputs of errors those that an update causes. To find them it runs the old version again, and
 * the rebuild once before, both without output (docs/decisions/0169). */
#include <stdio.h>

#include "apps/analytics/server/run.h"
#include "base/cleanup.h"
#include "base/trace.h"

/* A new task of the old version, with its reference tables. NULL: `error`. */
static struct task *load_old(struct run *run, struct app_text *text, struct weir_error *error)
{
    if (run_fetch_text(run, text, run->migration.old_version, error) != WEIR_OK ||
        run_fetch_tables(run, text, error) != WEIR_OK) {
        return NULL;
    }
    struct task *task = task_new(text->plan, &run->runner->task->server->limits, NULL, NULL);
    if (!task) {
        (void)call_lacks_memory(error);
    }
    for (size_t i = 0; task && i < text->plan->table_count; i++) {
        task_put_table(task, i, text->body.tables[i]);
    }
    text_release_tables(text);
    return task;
}

/* Of load_old(). A damaged table stays so. */
static bool may_load_later(const struct weir_error *error)
{
    return run_is_transient(error->status) && error->status != WEIR_CORRUPT;
}

static enum error_way defer_in_course(void *context, const struct error_row *row)
{
    const struct course *course = context;
    errors_defer(task_errors(course->task), row);
    return ERROR_DROPPED;
}

bool rerun_drain(struct run *run)
{
    AUTO(text_release) struct app_text text = {0};
    AUTO(buf_release) struct buf marks = {0};
    struct task *task = load_old(run, &text, &run->error);
    if (!task && !may_load_later(&run->error)) {
        char cause[DEFINITION_TROUBLE_BYTES];
        (void)snprintf(cause, sizeof(cause), "the errors of the drain would be lost: %.200s",
                       run->error.text);
        run->error = (struct weir_error){0};
        return repeats_are_accepted(run, cause);
    }
    bool is_good = task && run_restore_old(run, task, &marks);
    if (is_good) {
        task_refeed(task);
        errors_set_judge(task_errors(task), defer_in_course, run->course);
        drain_task(task, text.plan, &run->runner->transition.drain);
        is_good = !task_failure(task) || run_fail(run, WEIR_UNAVAILABLE, task_failure(task));
    }
    task_free(task);
    return is_good;
}

/* Gives migration.rerun its task, if the old version can run beside the new one. False: run.error. */
static bool prepare_comparison(struct run *run)
{
    struct rerun *rerun = &run->migration.rerun;
    struct weir_error error = {0};
    if (layout_tasks(&run->runner->view.app.layout) > 1) {
        return true; /* compute tasks get rows of the new plan, and no records */
    }
    struct task *task = load_old(run, &rerun->text, &error);
    if (!task && may_load_later(&error)) {
        run->error = error;
        return false;
    }
    if (task && known_errors_can_compare(task, rerun->text.plan, run->text.plan)) {
        rerun->options.task = task;
        rerun->options.plan = rerun->text.plan;
    } else {
        task_free(task);
    }
    return true;
}

static bool has_current_snapshot(const struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    return run->migration.has_snapshot && checkpoint->snapshot_ms == checkpoint->time_ms;
}

void rerun_begin_dry_run(struct run *run)
{
    struct migration *m = &run->migration;
    trace(TRACE_INFO, "sql", "%s: checking whether the update would repeat errors",
          run->runner->label);
    if (!has_current_snapshot(run)) { /* then no error of the rewind is left out */
        migration_release(m);
        m->rerun = (struct rerun){.is_due = true, .options.rejecting = UINT32_MAX};
    }
    m->reads_input = true;
    m->time_ms = run->runner->news.status.checkpoint.time_ms;
}

/* Errors that may be known already are written only after a dry run has ruled that out, or with consent. */
static bool guard_errors(struct run *run, const struct error_outputs *errors)
{
    struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct dry_run *last = &run->runner->dry_run;
    bool has_run =
        last->time_ms == checkpoint->time_ms && last->snapshot_ms == checkpoint->snapshot_ms;
    bool is_harmless = !errors->reach_kept_state && repeats_are_ruled_out(run, errors->existing);
    if (!is_harmless && has_run && last->may_repeat &&
        !repeats_are_accepted(run, "the update may write earlier errors again")) {
        return false;
    }
    if (has_current_snapshot(run) && !prepare_comparison(run)) {
        return false;
    }
    m->rerun.needs_dry_run =
        !is_harmless && (!has_run || (last->has_compared && !m->rerun.options.task));
    return true;
}

bool rerun_plan(struct run *run, const struct transition *planned)
{
    struct migration *m = &run->migration;
    struct known_errors_options *options = &m->rerun.options;
    const struct plan *plan = run->text.plan;
    const struct error_outputs *errors = &planned->errors;
    const uint32_t drained = run->runner->transition.drain.outputs;
    if (errors->all == 0) {
        return true;
    }
    m->rerun.is_due = true;
    options->before = m->old.plan;
    options->rejecting = planned->rejecting & ~drained;
    options->unwindowed = m->has_snapshot ? planned->unwindowed & ~drained : 0;
    /* Only for rows that may be rejected do these outputs get new marks, and so take an earlier time. */
    options->defers = errors->all != errors->plain || options->rejecting == 0;
    for (size_t i = 0; !options->defers && i < plan->output_count; i++) {
        if (errors->all >> i & 1) { /* so that plan_diff_isolate() does not cut it off */
            m->diff.streams[plan->outputs[i].stream] = SIZE_MAX;
        }
    }
    return (options->rejecting | options->unwindowed) == 0 || guard_errors(run, errors);
}

bool rerun_start(struct run *run)
{
    struct rerun *rerun = &run->migration.rerun;
    rerun->known = rerun->is_due ? known_errors_new(run->course, &rerun->options) : NULL;
    return !rerun->is_due || rerun->known || run_lacks_memory(run);
}

void rerun_end_dry_run(struct run *run)
{
    const struct rerun *rerun = &run->migration.rerun;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    run->runner->dry_run = (struct dry_run){.time_ms = checkpoint->time_ms,
                                            .snapshot_ms = checkpoint->snapshot_ms,
                                            .has_compared = rerun->options.task != NULL,
                                            .may_repeat = known_errors_may_repeat(rerun->known)};
}

void rerun_release(struct rerun *rerun)
{
    known_errors_free(rerun->known);
    task_free(rerun->options.task);
    text_release(&rerun->text);
}
