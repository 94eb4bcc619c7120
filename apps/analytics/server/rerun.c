/* Runs the old version again without output, to find its errors for a migration (docs/decisions/0169). */
#include <stdio.h>

#include "apps/analytics/server/run.h"
#include "base/cleanup.h"

static void discard_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)context;
    (void)stream;
    (void)rows;
}

static bool is_stopped(void *context)
{
    const struct runner *runner = context;
    return atomic_load(&runner->task->stop);
}

/* A new task of the old version, with its reference tables. NULL: `error`. */
static struct task *load_old(struct run *run, struct app_text *text, struct weir_error *error)
{
    struct runner *runner = run->runner;
    struct error why;
    size_t bytes = run->tenancy.table_bytes;
    if (text_fetch(text, runner->client, runner->task->name, runner->task->app,
                   run->migration.old_version, error) != WEIR_OK) {
        return NULL;
    }
    for (size_t i = 0; i < text->body.table_count; i++) {
        bytes += text->body.stored[i].size;
    }
    /* As in tenancy_reserve_tables(), for the tables of both versions. */
    if (!tenancy_may_take(run, run->text.plan->arena.taken + 2 * bytes, &why)) {
        error->status = WEIR_TOO_LARGE;
        (void)snprintf(error->text, sizeof(error->text), "%.200s", why.text);
        return NULL;
    }
    if (text_fetch_tables(text, runner->client, (struct table_cancel){is_stopped, runner}, error) !=
        WEIR_OK) {
        return NULL;
    }
    struct task *task = task_new(text->plan, &runner->task->server->limits, discard_rows, NULL);
    if (!task) {
        *error = (struct weir_error){.status = WEIR_NO_MEMORY, .text = "out of memory"};
    }
    for (size_t i = 0; task && i < text->plan->table_count; i++) {
        task_put_table(task, i, text->body.tables[i]);
    }
    text_release_tables(text);
    return task;
}

static enum status restore_drained(struct run *run, struct snapshot_reader *reader)
{
    AUTO(buf_release) struct buf marks = {0};
    return task_restore(run->migration.rerun.drained, &marks, snapshot_read, reader);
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
    struct task *task = run->migration.rerun.drained = load_old(run, &text, &run->error);
    bool is_good = task && run_read_snapshot(run, task, restore_drained);
    if (is_good) {
        task_refeed(task);
        errors_set_judge(task_errors(task), defer_in_course, run->course);
        drain_operators(text.plan, run->runner->transition.drain.closes);
        task_settle(task, INT64_MIN);
    }
    if (is_good && task_failure(task)) {
        run->error.status = WEIR_UNAVAILABLE;
        (void)snprintf(run->error.text, sizeof(run->error.text), "%s", task_failure(task));
        is_good = false;
    }
    task_free(task);
    run->migration.rerun.drained = NULL;
    return is_good;
}

void rerun_check_drain(struct runner *runner)
{
    const struct transition *transition = &runner->transition;
    if (transition->drain.outputs != 0 && !transition->drain.defers_errors &&
        transition->errors.reach_kept_state && runner->drain_errors > 0) {
        repeats_report_lost_errors(runner, "kept state does not get the errors of the drain");
    }
}

bool rerun_prepare(struct run *run)
{
    struct rerun *rerun = &run->migration.rerun;
    if (layout_tasks(&run->runner->view.app.layout) > 1) {
        return false; /* compute tasks get rows of the new plan, and no records */
    }
    struct task *task = load_old(run, &rerun->text, &(struct weir_error){0});
    if (!task || !known_errors_can_compare(task, rerun->text.plan, run->text.plan)) {
        task_free(task);
        return false;
    }
    rerun->options.task = task;
    rerun->options.plan = rerun->text.plan;
    return true;
}

bool rerun_start(struct run *run)
{
    struct rerun *rerun = &run->migration.rerun;
    rerun->known = rerun->is_due ? known_errors_new(run->course, &rerun->options) : NULL;
    return rerun->known || !rerun->is_due;
}

void rerun_check(struct run *run)
{
    struct rerun *rerun = &run->migration.rerun;
    if (rerun->known && !rerun->is_reported && known_errors_may_repeat(rerun->known)) {
        repeats_report(run->runner, "the update may write earlier errors again");
        rerun->is_reported = true;
    }
}

void rerun_release(struct rerun *rerun)
{
    known_errors_free(rerun->known);
    task_free(rerun->options.task);
    text_release(&rerun->text);
}
