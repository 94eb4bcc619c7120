#include "tests/unit/apps/analytics/live/world.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/history.h"
#include "apps/analytics/live/left_out.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"

struct sql sql_of(const char *format, ...)
{
    struct sql sql;
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(sql.text, sizeof(sql.text), format, arguments);
    va_end(arguments);
    assert_in_range(size, 0, SQL_BYTES - 1);
    return sql;
}

static struct plan *plan_of(const struct version *v)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(v->sql.text), NULL, &errors);
    if (!plan) {
        fail_msg("%s: %s", v->sql.text, errors.list[0].text);
    }
    return plan;
}

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    struct world *w = context;
    const struct plan *plan = w->course.options.plan;
    struct weir_mark *mark = course_rewrites(&w->course, stream) ? &w->rewrite_mark : w->mark;
    (void)shard;
    for (size_t r = 0; mark && stream == plan->outputs[0].stream && r < rows->count; r++) {
        if (mark_is_after(marks[r], *mark)) {
            struct bytes ids =
                rows->columns[COLUMN_FIRST + plan->streams[stream].count - 1].cells[r].text;
            *mark = marks[r];
            for (size_t i = 0, id = 0; i < ids.size; i++) {
                bool is_end = ids.data[i] == ' ';
                w->rows[id] += is_end;
                w->writers[id] |= (unsigned)is_end << (w->writer - w->versions);
                id = is_end ? 0 : id * 10 + (size_t)(ids.data[i] - '0');
            }
        }
    }
}

static void begin(struct world *w, const struct version *v, struct plan *plan, bool restores)
{
    struct reader in = reader_of(buf_bytes(&w->state));
    const struct course_options options = {.plan = plan,
                                           .resume_ms = w->position.time_ms,
                                           .from_ms = w->position.from_ms,
                                           .attempts = v->attempts,
                                           .rewrite = w->rewrite,
                                           .rows = on_rows,
                                           .context = w};
    w->writer = v;
    w->mark = &w->marks[handover_generation(v->body.handover.generations, 0)];
    assert_true(course_init(&w->course, &options));
    if (w->rewrite.outputs & 1) {
        w->course.stored_marks[0] = *w->mark;
    }
    w->rewrite = (struct rewrite){0};
    if (restores) {
        assert_int_equal(course_restore(&w->course, options.resume_ms, read_state, &in), STATUS_OK);
    }
    assert_int_equal(course_add(&w->course, 0), 0);
}

static void end(struct world *w)
{
    assert_null(task_failure(w->course.task));
    course_release(&w->course);
}

static void feed(struct world *w, size_t first, size_t until)
{
    for (size_t i = first; i <= until; i++) {
        struct task_record record = {.time_ms = w->records[i].arrival_ms,
                                     .data = bytes_of_string(w->records[i].text)};
        merge_set(&w->course.merge, 0, record.time_ms, true);
        if (i == first || i == until || i % 16 == 0) {
            course_settle(&w->course);
        }
        if (i < until) {
            course_put(&w->course, 0, 0, &record);
        }
    }
}

static void on_event(void *context, int64_t time_ms, const char *error)
{
    struct world *w = context;
    (void)time_ms;
    w->has_errors |= error != NULL;
}

void world_run(struct world *w, const struct version *v, size_t until)
{
    struct plan *plan = plan_of(v);
    bool restores = w->state.size > 0;
    begin(w, v, plan, restores);
    task_observe(w->course.task, (struct task_observer){.on_event = on_event, .context = w});
    feed(w, restores ? w->count : 0, until);
    assert_false(w->course.is_short);
    int64_t now_ms = w->records[until].arrival_ms, from_ms = course_from(&w->course, now_ms);
    from_ms = from_ms == FROM_MS_DRAINED ? FROM_MS_DRAINING + 1 : from_ms;
    w->position.from_ms = course_follows_drain(&w->course, now_ms) ? FROM_MS_DRAINED : from_ms;
    w->position.time_ms = now_ms;
    w->count = until;
    w->state.size = 0;
    assert_true(course_save(&w->course, write_state, &w->state));
    end(w);
    plan_free(plan);
}

static void drain_old(struct world *w, const struct version *old, const struct drain *drain)
{
    struct plan *plan = plan_of(old);
    begin(w, old, plan, true);
    w->drain_mark = (struct weir_mark){0};
    w->mark = &w->drain_mark;
    course_drain(&w->course, drain);
    end(w);
    plan_free(plan);
}

static void save(struct world *w, const struct version *v, const struct task_migration *migration,
                 struct plan_diff *diff, const struct drain *drain, struct bytes marks)
{
    struct plan *unused = plan_of(v);
    struct task *unused_task = task_new(unused, &(struct task_limits){0}, NULL, NULL);
    if (v->drains) {
        course_empty(&w->course, drain, diff, unused);
    }
    w->state.size = 0;
    assert_true(course_migrate(&w->course, migration, marks, write_state, &w->state));
    w->is_undrained = !v->drains && !v->follows_drain;
    w->position.from_ms = v->drains || v->has_history ? FROM_MS_DRAINED : TRAIL_BEGINNING;
    w->position.time_ms = migration->time_ms;
    task_free(unused_task);
    plan_free(unused);
}

static size_t first_needed(const struct world *w)
{
    size_t first = 0;
    while (first < w->count && w->records[first].arrival_ms < course_start(&w->course)) {
        first++;
    }
    return first;
}

/* A check or a rebuild. False: it has stored no snapshot. */
static bool migrate(struct world *w, struct version *v, const struct handover_update *change,
                    struct plan_diff *diff, const struct transition *transition)
{
    const struct drain *drain = &transition->drain;
    struct left_out left;
    struct reader in = reader_of(buf_bytes(&w->state));
    struct buf marks = {0};
    int64_t last_ms[PLAN_STREAMS_MAX];
    const enum update_phase phase = w->update.phase;
    bool reads_input = phase_checks(phase) || drain->outputs != 0 || diff->rebuilt > 0 ||
                       w->position.time_ms < change->now_ms;
    struct task *old = task_new(change->before, &(struct task_limits){0}, NULL, NULL);
    begin(w, v, change->after, false);
    w->mark = phase_is_dry(phase) ? NULL : w->mark;
    assert_int_equal(task_restore(old, &marks, read_state, &in), STATUS_OK);
    course_last_times(buf_bytes(&marks), change->before->stream_count, last_ms);
    assert_true(!reads_input || handover_close(change, drain, last_ms, &w->course.closed));
    clocks_link(diff, drain, v->follows_drain);
    if (!v->follows_drain && w->position.time_ms >= change->now_ms) {
        clocks_hold_windows(diff, drain, w->lacks_rows);
    }
    assert_true(!v->follows_drain ||
                drain_inherit_skips(change->before, change->after, &transition->pairing));
    plan_diff_inherit(diff);
    left_out_plan(&left, diff, drain, &v[-1].body.handover, change->now_ms);
    if (reads_input) {
        drain_isolate(diff, drain);
        (void)left_out_start(&left, change->after, task_errors(w->course.task));
        feed(w, first_needed(w), w->count);
    }
    bool is_done = !w->course.is_short && !phase_is_dry(phase);
    v->attempts += w->course.is_short;
    const struct row_errors errors = {left.count > 0, w->has_errors || w->lacks_rows};
    if (!w->course.is_short && phase_checks(phase)) {
        update_note_check(
            &w->update, &w->status.checkpoint,
            mismatch_find(diff, transition->checks, transition->checked, EVIDENCE_STATE, errors));
        v->mismatched = w->status.checkpoint.mismatched;
        is_done &= v->mismatched == 0;
    }
    if (is_done) {
        v->has_history |= history_of(diff, transition, errors, false) != HISTORY_NONE;
        if (w->lacks_rows && !v->drains && !v->follows_drain) {
            clocks_prefer_rebuilt(diff);
        }
        w->lacks_rows = left.count > 0 || (w->lacks_rows && diff->kept > 0);
        const struct task_migration migration = {diff, old, change->now_ms, change->now_ms};
        save(w, v, &migration, diff, drain, buf_bytes(&marks));
    }
    end(w);
    task_free(old);
    buf_release(&marks);
    return is_done;
}

/* Free its plans. */
static struct handover_update change_of(const struct world *w, const struct version *v)
{
    return (struct handover_update){.before = plan_of(v - 1),
                                    .after = plan_of(v),
                                    .now_ms = w->position.time_ms,
                                    .version = (uint32_t)(v - w->versions) + 1,
                                    .body_before = &v[-1].body,
                                    .body_after = &v->body,
                                    .mismatched = v->mismatched,
                                    .lose_marks =
                                        handover_generation(v->body.handover.generations, 0) !=
                                        handover_generation(v[-1].body.handover.generations, 0),
                                    .has_snapshots = true,
                                    .follows_drain = v->follows_drain};
}

/* Does the work of the phase. Consent is always given, and no crash calls for a recovery. True: the update is over. */
static bool work(struct world *w, struct version *v, const struct handover_update *change,
                 struct plan_diff *diff, struct transition *transition)
{
    const enum update_phase phase = w->update.phase;
    assert_true(phase == PHASE_DRAIN || !phase_runs_old(phase));
    if (phase == PHASE_CANCEL) {
        handover_cancel_drain(transition);
    } else if (phase == PHASE_DRAIN && !w->cancels_drains) {
        v->drains = true;
        w->position.time_ms = change->now_ms;
        drain_old(w, v - 1, &transition->drain);
    } else if (phase_runs_new(phase)) {
        if (transition->drain.outputs != 0 && !transition->rewinds) {
            w->position.time_ms = change->now_ms;
        }
        if (phase != PHASE_RUN) {
            return migrate(w, v, change, diff, transition);
        }
        w->state.size = 0;
    }
    return phase == PHASE_RUN;
}

/* From one PHASE_PLAN to the next. True: the update is over. */
static bool attempt(struct world *w, struct version *v)
{
    const struct handover_update change = change_of(w, v);
    const struct checkpoint stored = w->status.checkpoint;
    struct handover handover = v->body.handover;
    struct plan_diff diff = {.before.plan = change.before, .after.plan = change.after};
    struct transition transition;
    bool is_done = false;
    assert_true(handover_transition(&change, &transition) && plan_diff(&diff, true));
    assert_int_equal(transition.repeating, 0);
    handover_adopt(&handover, &transition);
    const struct transition planned = transition;
    struct update_facts facts = {.status = &w->status,
                                 .stored = &stored,
                                 .app = &(struct scheduled_app){.layout.writers = 1},
                                 .old_version = change.version - 1,
                                 .plan = change.after,
                                 .diff = &diff,
                                 .planned = &planned,
                                 .transition = &transition,
                                 .has_had_records = true};
    w->position = update_position(&facts, &handover);
    facts.rewinds = w->position.time_ms < change.now_ms;
    while (update_step(&w->update, &facts) != PHASE_PLAN) {
        is_done = work(w, v, &change, &diff, &transition);
        bool fails = w->update.phase == PHASE_DRAIN && w->cancels_drains;
        facts.outcome = fails ? STEP_REJECTED : STEP_DONE;
    }
    arena_release(&diff.arena);
    plan_free(change.before);
    plan_free(change.after);
    return is_done;
}

void world_update(struct world *w, struct version *v)
{
    const struct position stored = w->position;
    struct handover *handover = &v->body.handover;
    v->body = v[-1].body;
    v->start = w->count;
    v->has_history = stored.from_ms == FROM_MS_DRAINED;
    v->follows_drain = v->has_history && !w->is_undrained;
    const struct handover_update change = change_of(w, v);
    assert_true(handover_plan(&change, handover, &(struct transition){0}, &(struct sql_errors){0}));
    memcpy(v->generations, handover->generations.data, handover->generations.size);
    handover->generations = bytes_of_string(v->generations);
    handover->retired = (struct bytes){0}; /* no output returns */
    plan_free(change.before);
    plan_free(change.after);
    w->update = (struct update){0};
    w->status.checkpoint = (struct checkpoint){.time_ms = stored.time_ms,
                                               .from_ms = stored.from_ms,
                                               .snapshot_ms = stored.time_ms,
                                               .lacks_rows = w->lacks_rows};
    while (!attempt(w, v)) {
        w->position = stored;
    }
}

/* As rewrite_plan(). */
void world_lose_snapshot(struct world *w, const struct version *v)
{
    struct plan *plan = plan_of(v);
    w->state.size = 0;
    if (w->position.from_ms == FROM_MS_DRAINED) {
        w->has_lost_history = true;
        w->rewrite_mark = (struct weir_mark){0};
        w->rewrite = (struct rewrite){mismatch_without_state(plan, w->has_errors || w->lacks_rows),
                                      TRAIL_BEGINNING, w->position.time_ms};
    }
    w->position.from_ms = 0; /* world_run() reads all records */
    plan_free(plan);
}

void world_print(const struct world *w, size_t versions)
{
    for (const struct version *v = w->versions; v < w->versions + versions; v++) {
        print_message("  at %zu%s%s: %s\n", v->start, v->follows_drain ? ", follows" : "",
                      v->mismatched != 0 ? ", mismatches"
                      : v->drains        ? ", drains"
                                         : "",
                      v->sql.text);
    }
}

/* Prints the shortest start of the chain that fails. */
static bool fails(chain_fn *is_exact, uint64_t seed)
{
    bool is_wrong = !is_exact(seed, VERSIONS, false);
    for (size_t versions = 1; is_wrong && is_exact(seed, versions, true);) {
        versions++;
    }
    return is_wrong;
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

uint64_t world_count_failures(chain_fn *is_exact, uint64_t chains)
{
    uint64_t first = setting("WEIR_TEST_SEED", 1), failures = 0;
    for (uint64_t i = 0; i < setting("WEIR_TEST_CHAINS", chains); i++) {
        failures += fails(is_exact, first + i);
    }
    return failures;
}
