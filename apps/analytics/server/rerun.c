/* The old version's second run, from which a rebuild learns the known errors (live/known_errors.h). */
#include "apps/analytics/server/run.h"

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

static bool fetch_tables(struct run *run, struct app_text *text)
{
    size_t bytes = 0;
    for (size_t i = 0; i < text->body.table_count; i++) {
        bytes += text->body.stored[i].size;
    }
    /* As in tenancy_reserve_tables(), beside the new version's. */
    bytes = run->text.plan->arena.taken + 2 * (run->tenancy.table_bytes + bytes);
    return tenancy_may_take(run, bytes, &(struct error){0}) &&
           text_fetch_tables(text, run->runner->client,
                             (struct table_cancel){is_stopped, run->runner},
                             &(struct weir_error){0}) == WEIR_OK;
}

bool rerun_prepare(struct run *run)
{
    const struct runner *runner = run->runner;
    struct rerun *rerun = &run->migration.rerun;
    struct app_text *text = &rerun->text;
    /* Compute tasks get rows of the new plan, and no records. */
    if (layout_tasks(&runner->view.app.layout) > 1 ||
        text_fetch(text, runner->client, runner->task->name, runner->task->app,
                   run->migration.old_version, &(struct weir_error){0}) != WEIR_OK) {
        return false;
    }
    struct task *task = task_new(text->plan, &runner->task->server->limits, discard_rows, NULL);
    if (!task || !known_errors_can_compare(task, text->plan, run->text.plan) ||
        !fetch_tables(run, text)) {
        task_free(task);
        return false;
    }
    for (size_t i = 0; i < text->plan->table_count; i++) {
        task_put_table(task, i, text->body.tables[i]);
    }
    text_release_tables(text);
    rerun->options.task = task;
    rerun->options.plan = text->plan;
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
