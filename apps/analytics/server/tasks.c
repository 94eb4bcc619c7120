/* One task: it runs until it is stopped, and again after each failure. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/server/run.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "lib/flow/flow.h"
#include "lib/sql/operator/stall.h"

enum {
    PAUSE_MS = 20,
    AGAIN_MS = 100,
    AFTER_FAILURE_MS = 2000,
    STUCK_REJECTIONS = 5,
    SAMPLE_MS = 1000,
    PROFILE_MS = 3000,
    IDLE_MAX_MS = 900,
    IDENTITY_BYTES = 96,
    /* The limit is asked for so far ahead that a task does not meet it between two heartbeats, and
     * no further where keys may have to move. */
    LEAD_MS = 3 * SCHEDULE_HEARTBEAT_MS,
    LEAD_PACES = 2,
};

bool runner_is_stopped(void *context)
{
    const struct runner *runner = context;
    return atomic_load(&runner->task->stop);
}

static enum task_stage stage_of(const struct runner *runner)
{
    return layout_stage(&runner->view.app.layout, runner->task->index);
}

static void sync_with_keeper(struct runner *runner, bool is_urgent)
{
    struct task_thread *task = runner->task;
    (void)pthread_mutex_lock(&task->lock);
    task->news = runner->news;
    runner->view = task->view;
    (void)pthread_mutex_unlock(&task->lock);
    if (is_urgent) {
        atomic_store(&task->is_urgent, true);
    }
}

static void set_trouble(struct runner *runner, const char *text)
{
    struct task_status *status = &runner->news.status;
    if (text[0] != '\0' && strncmp(text, status->trouble, sizeof(status->trouble) - 1) != 0) {
        trace(TRACE_WARNING, "sql", "%s: %s", runner->label, text);
    }
    (void)snprintf(status->trouble, sizeof(status->trouble), "%.255s", text);
    status->is_advice = false;
    status->is_stuck = runner->rejections >= STUCK_REJECTIONS || runner->hold[0] != '\0';
}

void runner_publish_trouble(struct runner *runner, const char *text, bool is_advice)
{
    set_trouble(runner, text);
    runner->news.status.is_advice = is_advice;
    sync_with_keeper(runner, false);
}

/* ---- between rounds ---- */

static void count_gaps(const struct runner *runner, uint64_t count)
{
    struct server *server = runner->task->server;
    trace(
        TRACE_WARNING, "sql",
        "%s: a part of its input expired or was lost before it was read, or was aggregated with keys of other shards",
        runner->label);
    (void)pthread_mutex_lock(&server->lock);
    struct scheduled_app *app = schedule_app(&server->log.schedule, runner->task->app);
    if (app) {
        app->gaps = (struct input_gaps){app->gaps.count + count, clock_steady_ms()};
    }
    (void)pthread_mutex_unlock(&server->lock);
}

static void publish_counts(struct run *run)
{
    struct server *server = run->runner->task->server;
    struct task_status *status = &run->runner->news.status;
    if (stage_of(run->runner) != STAGE_COMPUTE) {
        atomic_fetch_add(&server->records, run->counts.records - run->counted.records);
    }
    atomic_fetch_add(&server->errors, run->counts.errors - run->counted.errors);
    atomic_fetch_add(&server->put, run->counts.put - run->counted.put);
    if (run->counts.input_gaps > run->counted.input_gaps &&
        (run_phase(run) == PHASE_RUN || status->checkpoint.is_postponed)) {
        count_gaps(run->runner, run->counts.input_gaps - run->counted.input_gaps);
    }
    run->counted = run->counts;
    status->records = run->counts.records;
    status->errors = run->counts.errors;
    status->put = run->counts.put;
    status->spilled_bytes = run->counts.spilled_bytes;
    status->time_ms = run->counts.time_ms > 1 ? run->counts.time_ms : status->time_ms;
}

static bool may_scale(const struct run *run)
{
    const struct runner *runner = run->runner;
    return layout_tasks(&runner->view.app.layout) > 1 || run->text.body.parallelism.tasks > 1 ||
           runner->news.status.millicores * 4 >= runner->task->server->scaling.split_millicores;
}

/* The number of shards matters to an application that is divided, or may soon be. */
static void refresh_profile(struct run *run, uint64_t now_ms)
{
    struct runner *runner = run->runner;
    if (runner->task->index == 0 && may_scale(run) && !phase_runs_old(run_phase(run)) &&
        now_ms - run->profiled_ms >= PROFILE_MS) {
        profile_refresh(&run->text, runner->client, &run->profile);
        runner->news.profile = profile_pin(run, true);
        run->profiled_ms = clock_steady_ms();
    }
}

static void sample_load(struct run *run)
{
    struct task_status *status = &run->runner->news.status;
    uint64_t now_ms = clock_steady_ms();
    if (run->sampled_times[0] == 0 && run->course->newest != INT64_MIN) {
        run->sampled_times[0] = run->sampled_times[1] = run->course->last;
    }
    if (now_ms - run->sampled_ms < SAMPLE_MS) {
        return;
    }
    uint64_t cpu_us = clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    status->millicores = (uint32_t)(status->millicores +
                                    (cpu_us - run->sampled_cpu_us) / (now_ms - run->sampled_ms)) /
                         2;
    run->sampled_ms = now_ms;
    run->sampled_cpu_us = cpu_us;
    if (run->sampled_times[0] != 0) {
        run->sampled_times[0] = run->sampled_times[1];
        run->sampled_times[1] = run->course->last;
    }
    refresh_profile(run, now_ms);
}

static int64_t wanted_limit(const struct run *run)
{
    const struct task_view *view = &run->runner->view;
    int64_t next_ms = course_available(run->course), resume_ms = run->course->options.resume_ms;
    next_ms = next_ms > resume_ms ? next_ms : resume_ms;
    int64_t behind_ms = view->now_ms > next_ms ? view->now_ms - next_ms : 0;
    if (view->is_settling && run->needs_snapshots &&
        run->runner->news.status.checkpoint.snapshot_ms == 0) {
        return view->app.limit_ms; /* it does not rest before it has one */
    }
    if (view->is_paused || view->is_settling || app_has_fallback(&view->app)) {
        return 0;
    }
    if (view->app.profile.division != DIVISION_BY_KEY && !layout_is_by_key(&view->app.layout)) {
        return next_ms + behind_ms + SCHEDULE_LEASE_MS;
    }
    if (next_ms <= 1) { /* it does not know yet where its input begins */
        return 0;
    }
    int64_t pace_ms = run->sampled_times[0] != 0 ? run->course->last - run->sampled_times[0] : 0;
    return next_ms + LEAD_MS +
           (LEAD_PACES * pace_ms < behind_ms ? LEAD_PACES * pace_ms : behind_ms);
}

/* Asks for a later limit, and tells the course what the schedule allows. */
static void follow_schedule(struct run *run, bool is_urgent)
{
    struct runner *runner = run->runner;
    bool has_limit = !run->text.is_by_shard && stage_of(runner) != STAGE_READ;
    if (has_limit) {
        runner->news.status.wanted_ms = wanted_limit(run);
        is_urgent |= course_is_at_limit(run->course) && run->asked_ms <= run->course->limit_ms &&
                     runner->news.status.wanted_ms > run->course->limit_ms;
        run->asked_ms = is_urgent ? runner->news.status.wanted_ms : run->asked_ms;
    }
    sync_with_keeper(runner, is_urgent);
    run->course->limit_ms = has_limit ? runner->view.app.limit_ms : INT64_MAX;
    if (run_phase(run) != PHASE_RUN) {
        run->course->limit_ms = run->migration.time_ms;
    }
    run->course->peers_ms = runner->view.peers_ms;
    run->course->peer_records = runner->view.peer_records;
}

/* ---- callbacks of the run ---- */

static bool on_start(void *context, struct course *course)
{
    struct run *run = context;
    run->course = course;
    text_release_tables(&run->text); /* their rows were copied */
    tenancy_tend(run);
    const char *failure = task_failure(course->task);
    if (failure) {
        return run_fail(run, WEIR_TOO_LARGE, failure);
    }
    if (run_phase(run) == PHASE_SPLIT) {
        run_split(run);
        return false;
    }
    if (!phase_is_dry(run_phase(run)) && !run_check_deferred(run)) {
        return false;
    }
    if (run_phase(run) != PHASE_RUN && !migration_start(run)) {
        return false;
    }
    if (stage_of(run->runner) != STAGE_READ && !run_restore(run)) {
        return false;
    }
    if (run_phase(run) == PHASE_DRAIN) {
        tally_begin_drain(run);
        return !migration_must_replan(run, run->text.plan);
    }
    if ((run_phase(run) == PHASE_RUN || run_phase(run) == PHASE_RECOVER) && !tally_begin(run)) {
        return false;
    }
    if (run_phase(run) == PHASE_REBUILD || run_phase(run) == PHASE_RUN) {
        repeats_end_wait(run->runner);
    }
    tally_begin_left_out(run);
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    if (checkpoint->time_ms == 0 && course->is_in_order && run_phase(run) == PHASE_RUN) {
        checkpoint->text_sum =
            run->text.sum; /* it may put rows and crash before its first position */
    }
    run->runner->news.status.start_ms =
        stage_of(run->runner) != STAGE_READ ? course_start(course) : 0;
    run->sampled_ms = run->profiled_ms = clock_steady_ms();
    run->sampled_cpu_us = clock_read_us(CLOCK_THREAD_CPUTIME_ID);
    follow_schedule(run, true);
    return true;
}

static bool on_data_key(void *context, const char *exchange, struct weir_error *error)
{
    const struct snapshot_owner owner = run_owner(context);
    return snapshots_encrypt_stream(&owner, exchange, error) == WEIR_OK;
}

/* Waits here while the cluster cannot keep them, because a new run would have to restore its state. */
static bool on_rejected(void *context, size_t input, Weir__RejectedRecord **records, size_t count,
                        struct arena *arena, struct weir_error *error)
{
    struct run *run = context;
    struct runner *runner = run->runner;
    const struct rejected_batch batch = {.owner = runner->task->app,
                                         .source = run->text.inputs[input],
                                         .records = records,
                                         .count = count,
                                         .unread_since_ms =
                                             (uint64_t)runner->news.status.checkpoint.time_ms};
    for (size_t i = 0; i < count; i++) {
        records[i]->version = run->text.version;
        records[i]->run = run->text.body.begin;
    }
    for (;; clock_sleep_ms(AFTER_FAILURE_MS / 4)) {
        struct weir_error why = {0};
        enum weir_status status = stage_of(runner) != STAGE_COMPUTE
                                      ? WEIR_OK
                                      : rejected_fetch(runner->client, batch.source, records, count,
                                                       RUN_CALL_MS, arena, &why);
        status =
            status != WEIR_OK ? status : rejected_keep(runner->client, &batch, RUN_CALL_MS, &why);
        /* Until its upgrade is finished the cluster has no stores, and a deleted input needs none. */
        if (status == WEIR_OK || status == WEIR_UNSUPPORTED || status == WEIR_NOT_FOUND) {
            return true;
        }
        error->status = status;
        (void)snprintf(error->text, sizeof(error->text),
                       "it waits to keep rejected records: %.200s", why.text);
        if (runner_is_stopped(runner) || status == WEIR_NO_MEMORY) {
            return false;
        }
        runner_publish_trouble(runner, error->text, false);
        *error = (struct weir_error){0};
    }
}

static bool on_round(void *context)
{
    struct run *run = context;
    if (strcmp(run->counts.waiting, run->counted.waiting) != 0) {
        set_trouble(run->runner, run->counts.waiting);
    }
    publish_counts(run);
    tenancy_tend(run);
    tally_tend(run);
    sample_load(run);
    follow_schedule(run, false);
    return runner_is_stopped(run->runner);
}

static void note_ends(struct run *run)
{
    const struct plan *plan = run->text.plan;
    for (size_t i = 0; i < plan->output_count && i < SCHEDULE_STREAMS_MAX; i++) {
        run->runner->news.ends[i] =
            (struct output_end){live_output_sum(plan, run->text.body.handover.generations, i),
                                mark_rank(run->course->last_marks[plan->outputs[i].stream])};
    }
}

static bool keeps_stale_rows(const struct plan *plan, char out[DEFINITION_TROUBLE_BYTES])
{
    for (const struct plan_output *o = plan->outputs; o < plan->outputs + plan->output_count; o++) {
        if (o->may_keep_stale_rows) {
            (void)snprintf(
                out, DEFINITION_TROUBLE_BYTES, FLOW_SQL_STALE "%.*s: %s", NAME_ARGUMENTS(o->target),
                o->form == FORM_ROWS ? "choose 'deletions' = 'tombstones' or 'rows' in its WITH"
                                     : "choose 'deletions' = 'true' or 'false' in its WITH");
            return true;
        }
    }
    return false;
}

/* The task itself advances, so nothing else shows it. A stall keeps its first text, for the log. */
static void report_stall(struct run *run, int64_t time_ms)
{
    const struct plan *plan = run->text.plan;
    char text[DEFINITION_TROUBLE_BYTES] = "";
    bool is_stalled = false;
    for (size_t i = 0; i < plan->operator_count && !is_stalled; i++) {
        is_stalled = clock_is_ahead(plan->operators[i], time_ms, text, sizeof(text)) ||
                     watermark_is_stalled(plan->operators[i], text, sizeof(text));
    }
    if ((!is_stalled || !run->is_stalled) && run->counts.waiting[0] == '\0') {
        const char *warning = is_stalled ? "" : repeats_warning(run->runner);
        warning = warning[0] != '\0' ? warning : tally_left_out_warning(run->runner);
        warning = run->counts.unmatched[0] != '\0' ? run->counts.unmatched : warning;
        const char *advice = run->snapshot_trouble[0] != '\0' ? run->snapshot_trouble : warning;
        if (!is_stalled && advice[0] == '\0' && keeps_stale_rows(plan, text)) {
            advice = text;
        }
        set_trouble(run->runner, is_stalled ? text : advice);
        run->runner->news.status.is_advice = !is_stalled && advice[0] != '\0';
    }
    run->is_stalled = is_stalled;
}

static bool on_position(void *context, int64_t time_ms)
{
    struct run *run = context;
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    if (time_ms <= 0) { /* 0: it has had no limit yet */
        return true;
    }
    if (run_phase(run) != PHASE_RUN) {
        return migration_continues(run, time_ms);
    }
    tally_store(run, time_ms);
    runner->doubted_ms = 0;
    runner->rejections = time_ms > checkpoint->time_ms ? 0 : runner->rejections;
    const struct checkpoint former = *checkpoint;
    if (checkpoint->text_sum != run->text.sum) {
        checkpoint->snapshot_ms = 0;
        checkpoint->drains = (struct past_drains){0};
        checkpoint->mismatched = checkpoint->spared = 0;
        checkpoint->is_postponed = false;
    }
    checkpoint->text_sum = run->text.sum;
    checkpoint->time_ms = time_ms;
    checkpoint->from_ms = migration_from_ms(run, time_ms);
    checkpoint->attempts = 0;
    if (stage_of(runner) == STAGE_COMPUTE && layout_is_by_key(&runner->view.app.layout)) {
        note_ends(run);
    }
    if (!run_snapshot(run, &former)) {
        return false;
    }
    report_stall(run, time_ms);
    sync_with_keeper(runner, runner->view.app.next.number != 0 || runner->view.is_paused ||
                                 runner->view.is_settling);
    return true;
}

/* ---- a run ---- */

/* The first task of a new version waits until the schedule has its profile, which may reset the
 * epoch and the limit. */
static enum weir_status announce(struct run *run)
{
    struct runner *runner = run->runner;
    const struct profile *known = &runner->view.app.profile;
    if (profile_find(&run->text, runner->client, &run->profile, &run->error) != WEIR_OK) {
        return run->error.status;
    }
    const struct profile profile = runner->news.profile = profile_pin(run, may_scale(run));
    if (profile.begin != known->begin) {
        runner->news.status = (struct task_status){0};
    }
    for (bool is_first = true; known->division == DIVISION_UNKNOWN || known->begin != profile.begin;
         is_first = false) {
        if (runner_is_stopped(runner)) {
            return run->error.status = WEIR_CANCELLED;
        }
        clock_sleep_ms(is_first ? 0 : PAUSE_MS);
        sync_with_keeper(runner, is_first);
    }
    return WEIR_OK;
}

/* False: run.error. */
static bool set_position(struct run *run, struct live_options *options)
{
    const struct runner *runner = run->runner;
    const struct scheduled_app *app = &runner->view.app;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    struct position position = {.time_ms = checkpoint->time_ms, .from_ms = checkpoint->from_ms};
    if (!phase_runs_old(run_phase(run)) && !transition_begin(run, &position)) {
        return false;
    }
    replay_plan(run, &position);
    if (stage_of(runner) != STAGE_READ) {
        options->rewrite = rewrite_plan(run);
    }
    options->skipped_outputs |= phase_is_dry(run_phase(run)) ? UINT32_MAX : 0;
    options->resume_ms = position.time_ms;
    options->from_ms = position.from_ms;
    options->attempts = checkpoint->attempts;
    options->part.epoch_ms = app->epoch_ms;
    memcpy(options->part.ends, app->ends, sizeof(app->ends));
    return true;
}

/* A single writer has the identity that applications had before there were tasks. */
static void write_identity(const struct run *run, char out[IDENTITY_BYTES])
{
    const struct scheduled_app *app = &run->runner->view.app;
    int size =
        snprintf(out, IDENTITY_BYTES, "sql-%" PRIu64 "-%" PRIu32, app->id, run->text.body.begin);
    if (layout_is_by_key(&app->layout)) {
        size += snprintf(out + size, IDENTITY_BYTES - (size_t)size, ".%u.%u", app->epoch,
                         run->runner->task->index);
    }
    if (run_phase(run) == PHASE_DRAIN) { /* its marks would hide the new version's rows */
        (void)snprintf(out + size, IDENTITY_BYTES - (size_t)size, ".drain.%" PRId64 ".%" PRIx32,
                       run->migration.time_ms,
                       crc32c(0, run->runner->transition.drain.closes,
                              sizeof(run->runner->transition.drain.closes)));
    }
}

/* The more tasks there are, the less often each asks an idle shard for its time. By shard, that
 * delays no row but a shard's first, so the whole cluster counts. */
static uint32_t idle_pause_ms(const struct run *run)
{
    const struct task_view *view = &run->runner->view;
    bool is_free = run->text.is_by_shard && !run->text.plan->has_state;
    return (uint32_t)min_u64(is_free ? 8 * view->applications : 2 * view->neighbours, IDLE_MAX_MS);
}

static void process(struct run *run)
{
    struct runner *runner = run->runner;
    const struct definition_body *body = &run->text.body;
    char identity[IDENTITY_BYTES];
    struct weir_error error = {0};
    run->migration.optional_inputs =
        phase_runs_old(run_phase(run)) ? inputs_beside_state(run->text.plan) : 0;
    struct live_options options = {
        .client = runner->client,
        .plan = run->text.plan,
        .limits = runner->task->server->limits,
        .by_shard = run->text.is_by_shard,
        .from.from = body->from == DEFINITION_FROM_NOW ? WEIR_LATEST : WEIR_TRIM_HORIZON,
        .has_from = body->from != DEFINITION_FROM_TEXT,
        .timeout_ms = RUN_CALL_MS,
        .registry = (const char *)arena_copy(&run->text.arena, body->registry).data,
        .schemas = body->schemas,
        .history = {.client = runner->client,
                    .kind = HISTORY_OF_SQL,
                    .name = runner->task->name,
                    .owner = runner->task->app,
                    .timeout_ms = RUN_CALL_MS},
        .tables = body->tables,
        .is_over = on_round,
        .position = on_position,
        .on_start = on_start,
        .on_data_key = on_data_key,
        .keep = on_rejected,
        .has_stores = &runner->task->server->has_stores,
        .context = run,
        .identity = identity,
        .text_sum = run->text.sum,
        .generations = body->handover.generations,
        .since_ms = body->since_ms,
        .start = body->start,
        .counts = &run->counts,
        .tally = &run->tally,
        .part = {.layout = runner->view.app.layout, .task = runner->task->index},
        .drain = run_phase(run) == PHASE_DRAIN ? &runner->transition.drain : NULL,
        .optional_inputs = run->migration.optional_inputs,
        .idle_ms = idle_pause_ms(run)};
    (void)snprintf(options.part.exchange, sizeof(options.part.exchange),
                   EXCHANGE_STREAM_PREFIX "%u", options.part.layout.number);
    run->text.plan->flow.host = &run->tenancy.host;
    write_identity(run, identity);
    retries_look_for_stores(runner->task->server);
    if (!targets_to_skip(run, &options.skipped_outputs) || !set_position(run, &options)) {
        return;
    }
    trace(TRACE_INFO, "sql", "%s: %s", runner->label, options.resume_ms ? "resuming" : "starting");
    if (live_run(&options, &error) != WEIR_OK) {
        run->error = error;
    }
    staggers_end_run(run);
    publish_counts(run);
}

/* Returns how long to wait before the next one. */
static uint32_t run_once(struct runner *runner)
{
    const struct task_thread *task = runner->task;
    struct task_status *status = &runner->news.status;
    struct run run = {.runner = runner,
                      .text.given = {.may_take = tenancy_may_take, .context = &run}};
    run.version = runner->view.app.layout.version;
    const enum update_phase began = runner->update.phase;
    if (phase_runs_old(began)) {
        run.migration.time_ms = runner->update.until_ms;
        run.version = runner->update.old_version;
    }
    tenancy_begin(&run);
    if (run_fetch_text(&run, &run.text, run.version, &run.error) == WEIR_OK &&
        (task->index > 0 || phase_runs_old(began) || announce(&run) == WEIR_OK) &&
        (stage_of(runner) == STAGE_READ ||
         run_fetch_tables(&run, &run.text, &run.error) == WEIR_OK)) {
        process(&run);
    }
    enum weir_status why = run.error.status;
    /* FENCED: another worker had its rows in hand, or an output was split or merged. */
    bool is_trouble = why != WEIR_OK && why != WEIR_PRODUCER_FENCED && !run.counts.has_gap &&
                      !runner_is_stopped(runner);
    if (why != WEIR_OK && why != WEIR_CANCELLED && !is_trouble) {
        trace(TRACE_INFO, "sql", "%s: %s", runner->label, run.error.text);
    }
    if (is_trouble) {
        worker_suspect(task->server->process, ALL_TASKS, "scratch-directory");
    }
    runner->rejections += why != WEIR_OK && !run_is_transient(why);
    transition_end(&run, began, is_trouble);
    tally_end(&run);
    migration_release(&run.migration);
    text_release(&run.text);
    tenancy_end(&run);
    bool shows_error = is_trouble && (!phase_runs_old(began) || runner->hold[0] == '\0');
    set_trouble(runner, shows_error ? run.error.text : runner->hold);
    status->millicores = is_trouble ? 0 : status->millicores;
    status->has_gap |= run.counts.has_gap;
    status->checkpoint.attempts += run.counts.is_short;
    sync_with_keeper(runner, true);
    bool is_held = run.outcome == STEP_HELD || run.outcome == STEP_POSTPONED;
    return is_trouble || is_held || run.counts.has_gap ? AFTER_FAILURE_MS : AGAIN_MS;
}

void *task_run(void *task)
{
    struct runner runner = {.task = task};
    struct server *server = runner.task->server;
    struct weir_client *own = NULL;
    struct weir_error error;
    runner.news = runner.task->news;
    sync_with_keeper(&runner, false);
    const struct layout *layout = &runner.view.app.layout;
    uint32_t count = layout_tasks(layout);
    int size = snprintf(runner.label, sizeof(runner.label), "%s", runner.task->name);
    if (count > 1) {
        (void)snprintf(runner.label + size, sizeof(runner.label) - (size_t)size, ", task %u of %u",
                       (runner.task->index + layout->readers) % count + 1, count);
    }
    /* A client has one thread, which several busy tasks would saturate. */
    bool has_own =
        count > 1 && weir_client_open(&server->process->client_options, &own, &error) == WEIR_OK;
    runner.client = has_own ? own : server->client;
    while (!runner_is_stopped(&runner)) {
        for (uint32_t ms = run_once(&runner); ms >= AGAIN_MS && !runner_is_stopped(&runner);
             ms -= AGAIN_MS) {
            clock_sleep_ms(AGAIN_MS);
        }
    }
    if (has_own) {
        weir_client_close(own);
    }
    atomic_store(&runner.task->has_ended, true);
    return NULL;
}
