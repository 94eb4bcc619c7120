/* A seeded search over the real schedule, coordinator, exchange and course. Workers die, or lose the
 * log and compute on; the input is split and merged; the number of tasks changes; pieces of the
 * exchange get lost. The stored rows must be those of one undisturbed task, in each key's order.
 *
 * WEIR_SEEDS=N searches further. */
#include <stdio.h>

#include "base/array.h"
#include "base/crc32c.h"
#include "lib/sql/plan/partition.h"
#include "tests/support/sanitizer.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/tasks_world.h"

#define INPUT "CREATE INPUT s (\"k\" INTEGER, \"n\" INTEGER) FROM STREAM 's' FORMAT JSON;"
#define OUTPUT(name, query)                                                                    \
    "CREATE STREAM " name " (k INTEGER, v DOUBLE); CREATE PUMP p" name " AS INSERT INTO " name \
    " SELECT STREAM " query "; CREATE OUTPUT FROM " name " TO STREAM 'o' FORMAT JSON KEY (k);"
#define FILTER OUTPUT("a", "\"k\", \"n\" FROM s WHERE MOD(\"n\", 3) > 0")
#define TUMBLE \
    OUTPUT(    \
        "b",   \
        "\"k\", STDDEV_POP(\"n\") FROM s GROUP BY \"k\", STEP(s.ROWTIME BY INTERVAL '3' SECOND)")
#define SLIDE(extent) \
    OUTPUT("c", "\"k\", SUM(\"n\") OVER (PARTITION BY \"k\" " extent " PRECEDING) FROM s")
#define ERRORS OUTPUT("d", "0, 1 FROM error_stream")
#define BY_EVENT_TIME                                                                                                                                 \
    "CREATE TABLE s (k INT, n INT, e BIGINT, t AS TO_TIMESTAMP_LTZ(e, 3), WATERMARK FOR t AS t - INTERVAL '1' SECOND) WITH ('stream' = 's');" OUTPUT( \
        "a", "k, STDDEV_POP(n) FROM s WHERE k < 2 GROUP BY k, TUMBLE(t, INTERVAL '3' SECOND)")                                                        \
        OUTPUT("b",                                                                                                                                   \
               "k, SUM(n) FROM s GROUP BY k, HOP(t, INTERVAL '2' SECOND, INTERVAL '6' SECOND)")                                                       \
            OUTPUT(                                                                                                                                   \
                "c",                                                                                                                                  \
                "x.k, COALESCE(y.n, 0) FROM s x LEFT JOIN s y ON x.k = y.k AND x.n < y.n AND y.t BETWEEN x.t AND x.t + INTERVAL '2' SECOND")

static struct {
    unsigned kills, reshardings, layouts, key_moves, repeated, gaps, restored, splits, returns;
} seen;

static void append(struct world *w, struct journal *journal, int64_t time_ms, struct bytes data)
{
    assert_true(ARRAY_ROOM(journal->lines, journal->count, journal->capacity));
    journal->lines[journal->count++] = (struct line){time_ms, arena_copy(&w->arena, data)};
}

static bool fails(struct world *w, unsigned one_in)
{
    return !w->is_calm && rng_once_in(&w->rng, one_in);
}

static struct plan *plan_of(const char *code)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(code), &(struct plan_given){0}, &errors);
    assert_non_null(plan);
    return plan;
}

/* ---- a task ---- */

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    const struct thread *t = context;
    struct result *result = &t->world->result;
    size_t identity = shard != SIZE_MAX ? t->sources[shard].shard
                      : layout_is_by_key(&t->layout)
                          ? SHARDS + t->epoch * COMPUTE_TASKS_MAX + t->index
                          : SHARDS;
    struct weir_mark *last = &t->world->marks[identity][stream];
    for (size_t i = 0; t->plan->streams[stream].kind == STREAM_INNER && i < rows->count; i++) {
        if (marks[i].high < last->high ||
            (marks[i].high == last->high && marks[i].low <= last->low)) {
            seen.repeated++;
            continue;
        }
        const int64_t row[] = {rows->columns[COLUMN_FIRST].cells[i].integer, batch_time(rows, i),
                               rows->columns[COLUMN_FIRST + 1].cells[i].integer};
        *last = marks[i];
        result->sums[stream][row[0]] = crc32c(result->sums[stream][row[0]], row, sizeof(row));
        result->in_order[stream] = crc32c(result->in_order[stream], row, sizeof(row));
        result->count++;
    }
}

static void on_piece(void *context, uint32_t writer, struct bytes piece)
{
    const struct thread *t = context;
    uint32_t lane = (t->index - t->layout.writers) * t->layout.writers + writer;
    if (!fails(t->world, 1500)) {
        append(t->world, &t->world->lanes[t->layout.number][lane], t->world->now_ms, piece);
    }
}

static bool write_snapshot(void *context, struct bytes bytes)
{
    return buf_append(context, bytes.data, bytes.size) == STATUS_OK;
}

static bool read_snapshot(void *context, void *out, size_t size)
{
    memcpy(out, reader_take(context, size).data, size);
    return true;
}

static void add_source(struct thread *t, const struct journal *journal, uint32_t shard)
{
    size_t number = course_add(&t->course, shard);
    int64_t start_ms = course_start(&t->course);
    ARRAY_SEARCH(size_t, at, journal->count, journal->lines[at].time_ms < start_ms);
    t->sources[number] =
        (struct cursor){journal, at, shard, .lane = {.plan = t->plan, .time_ms = start_ms}};
    if (t->layout.writers > 1 && t->world->shards[shard].parent_count > 0) {
        course_wait_for_parents(&t->course, number, INT64_MAX);
    }
}

static void add_first_sources(struct thread *t)
{
    struct world *w = t->world;
    uint32_t owners[SHARDS], turn = 0, writers = t->layout.writers;
    for (uint32_t i = 0; t->stage == STAGE_COMPUTE && i < t->layout.readers; i++) {
        add_source(t, &w->lanes[t->layout.number][i * writers + t->index], 0);
    }
    t->layout.shards[0] =
        layout_tasks(&t->layout) > 1 ? t->layout.shards[0] : w->stream.shard_count;
    shard_owners(&w->stream, t->layout.shards[0], t->sender ? t->layout.readers : writers, &turn,
                 owners);
    for (uint32_t i = 0; t->stage != STAGE_COMPUTE && i < t->layout.shards[0]; i++) {
        if (owners[i] == t->index - (t->sender ? writers : 0)) {
            add_source(t, &w->inputs[i], i);
        }
    }
}

static void save(struct world *w, struct course *course, struct checkpoint *at)
{
    struct buf saved = {0};
    assert_true(course_save(course, write_snapshot, &saved));
    at->snapshot_ms = at->time_ms;
    put_u64(at->snapshot, w->snapshots.count);
    append(w, &w->snapshots, 0, buf_bytes(&saved));
    buf_release(&saved);
}

static void restore(const struct world *w, struct course *course, const struct checkpoint *at)
{
    struct reader in = reader_of(w->snapshots.lines[get_u64(at->snapshot)].data);
    assert_int_equal(course_restore(course, at->snapshot_ms, read_snapshot, &in), STATUS_OK);
}

static void open_course(const struct world *w, struct course *course, struct course_options options)
{
    options.plan = plan_of(w->code);
    assert_true(course_init(course, &options));
}

static void close_course(struct course *course)
{
    course_release(course);
    plan_free(course->options.plan);
}

/* False: the former writers must resume. */
static bool split(struct thread *t, const struct fallback *former, struct course_options options)
{
    struct course own, other;
    if (!fallback_is_current(former, &t->status.checkpoint)) {
        seen.returns++;
        return false;
    }
    open_course(t->world, &own, options);
    for (uint32_t i = 0; i < former->layout.writers; i++) {
        open_course(t->world, &other, options);
        restore(t->world, &other, &former->checkpoints[i]);
        course_split(&own, &other, t->layout.keys, (struct task_place){i, former->layout.writers},
                     (struct task_place){t->index, t->layout.writers});
        close_course(&other);
    }
    save(t->world, &own, &t->status.checkpoint);
    close_course(&own);
    seen.splits++;
    return true;
}

static void start(struct world *w, struct thread *t, const struct scheduled_app *app,
                  uint32_t index)
{
    const struct checkpoint *at = &app->tasks[index].status.checkpoint;
    assert_true(app->layout.number < LAYOUTS);
    *t = (struct thread){.world = w,
                         .lease = app->tasks[index].lease,
                         .index = index,
                         .epoch = app->epoch,
                         .layout = app->layout,
                         .stage = layout_stage(&app->layout, index),
                         .status.checkpoint = *at,
                         .plan = plan_of(w->code)};
    const struct sender_options sender = {
        t->plan, t->layout.writers, t->layout.keys, at->time_ms, 60, on_piece, t, false};
    t->sender = t->stage == STAGE_READ ? sender_new(&sender) : NULL;
    const struct course_options options = {.plan = t->plan,
                                           .by_shard = !t->plan->has_state,
                                           .sender = t->sender,
                                           .resume_ms = at->time_ms,
                                           .from_ms = at->from_ms,
                                           .attempts = at->attempts,
                                           .rows = on_rows,
                                           .context = t};
    assert_true(course_init(&t->course, &options));
    if (!t->sender && app_has_fallback(app) && at->snapshot_ms == 0) {
        t->status.has_gap = !split(t, &app->fallback, options);
    }
    if (t->status.checkpoint.snapshot_ms != 0) {
        restore(w, &t->course, &t->status.checkpoint);
        seen.restored++;
    }
    t->status.start_ms = course_start(&t->course);
    add_first_sources(t);
}

static void stop(struct thread *t)
{
    if (t->lease != 0) {
        for (size_t i = 0; i < t->course.merge.count; i++) {
            lane_release(&t->sources[i].lane);
        }
        course_release(&t->course);
        sender_free(t->sender);
        plan_free(t->plan);
        t->lease = 0;
    }
}

static void poll_source(struct thread *t, size_t number)
{
    struct world *w = t->world;
    struct cursor *s = &t->sources[number];
    if (t->stage == STAGE_COMPUTE) {
        while (!t->status.has_gap && !s->lane.has_record && s->at < s->journal->count) {
            t->status.has_gap = lane_add(&s->lane, s->journal->lines[s->at++].data) != STATUS_OK;
            seen.gaps += t->status.has_gap;
        }
        course_set_lane(&t->course, number, &s->lane);
    } else if (s->at < s->journal->count) {
        merge_set(&t->course.merge, number, s->journal->lines[s->at].time_ms, true);
    } else if (w->shards[s->shard].takes_records) {
        merge_set(&t->course.merge, number, w->now_ms, false);
    } else if (!s->has_ended) {
        for (uint32_t i = t->layout.shards[0]; i < w->stream.shard_count; i++) {
            if (w->shards[i].parents[0] == s->shard) {
                add_source(t, &w->inputs[i], i);
            }
        }
        s->has_ended = true;
        merge_end(&t->course.merge, number);
    }
}

static void take_checkpoint(struct thread *t, int64_t time_ms)
{
    struct checkpoint *at = &t->status.checkpoint;
    at->time_ms = time_ms;
    at->attempts = 0;
    at->from_ms = course_from(&t->course, time_ms);
    at->text_sum = t->world->profile.text_sum;
    if (!t->sender && t->plan->has_state && !t->status.has_gap &&
        (time_ms == t->cut_ms || rng_once_in(&t->world->rng, 20))) {
        save(t->world, &t->course, at);
    }
}

static void work(struct thread *t, uint64_t most)
{
    struct course *course = &t->course;
    int64_t position;
    for (size_t i = 0; i < course->merge.count; i++) {
        poll_source(t, i);
    }
    for (size_t next; most-- > 0 && (next = course_next(course, false)) != SIZE_MAX;
         poll_source(t, next)) {
        struct cursor *s = &t->sources[next];
        struct task_record record = s->lane.record;
        if (t->stage == STAGE_COMPUTE) {
            assert_int_equal(lane_advance(&s->lane), STATUS_OK);
        } else {
            const struct line *line = &s->journal->lines[s->at++];
            record = (struct task_record){
                .time_ms = line->time_ms, .data = line->data, .range = t->world->ranges[s->shard]};
        }
        course_put(course, next, 0, &record);
    }
    if (merge_first(&course->merge) == SIZE_MAX) {
        course_idle(course, t->world->now_ms);
    }
    course_settle(course);
    for (size_t i = 0; i < course->merge.count; i++) {
        lane_settle(&t->sources[i].lane);
    }
    assert_true(!t->sender || sender_flush(t->sender, course->last));
    if (course_position(course, &position) && position > 0 && !fails(t->world, 2)) {
        take_checkpoint(t, position);
    }
    t->status.time_ms = course->last > 0 ? course->last : 0;
    t->status.wanted_ms = course_available(course) + (int64_t)rng_between(&t->world->rng, 1, 6000);
}

/* ---- a worker ---- */

static void follow_leases(struct world *w, struct worker *worker, const struct scheduled_app *app,
                          struct entries *out)
{
    for (uint32_t i = 0; i < THREADS; i++) {
        struct thread *t = &worker->threads[i];
        const struct scheduled_task *task =
            i < layout_tasks(&app->layout) && app->tasks[i].worker == worker->id ? &app->tasks[i]
                                                                                 : NULL;
        if (!task || task->lease != t->lease) {
            stop(t);
        }
        if (!task) {
            continue;
        }
        if (t->lease == 0) {
            start(w, t, app, i);
        }
        t->course.limit_ms = t->sender || !t->plan->has_state ? INT64_MAX : app->limit_ms;
        t->cut_ms = app_is_splitting(app) ? app->limit_ms : 0;
        t->status.wanted_ms = app_has_fallback(app) ? 0 : t->status.wanted_ms;
        t->course.peers_ms = app_checkpoint(app).time_ms;
        t->status.checkpoint.attempts += t->course.is_short;
        entries_add(out, &(struct entry){ENTRY_PROFILE, i, APP, t->lease, .profile = w->profile});
        entries_add(out, &(struct entry){ENTRY_STATUS, i, APP, t->lease, .status = t->status});
        if (task->is_revoked || t->course.is_short) {
            entries_add(out, &(struct entry){
                                 .type = ENTRY_RELEASE, .task = i, .app = APP, .number = t->lease});
        }
    }
}

static void append_to_log(struct world *w, struct bytes record)
{
    const struct scheduled_app *app = schedule_app(&w->schedule, APP);
    uint32_t layout = app ? app->layout.number : 0, epoch = app ? app->epoch : 0;
    append(w, &w->log, w->now_ms, record);
    assert_int_equal(schedule_apply(&w->schedule, record, w->now_ms), STATUS_OK);
    seen.layouts += app && app->layout.number != layout;
    seen.key_moves += app && app->epoch != epoch;
}

/* Now and then it acts on a schedule that is out of date. */
static void keep(struct world *w, struct worker *worker)
{
    struct entries out = {.author = worker->id};
    for (bool reads = !fails(w, 4); reads && worker->applied < w->log.count; worker->applied++) {
        const struct line *line = &w->log.lines[worker->applied];
        assert_int_equal(schedule_apply(&worker->schedule, line->data, line->time_ms), STATUS_OK);
    }
    const struct scheduled_app *app = schedule_app(&worker->schedule, APP);
    entries_add(&out, &(struct entry){
                          .type = fails(w, 2) ? ENTRY_JOIN : ENTRY_HEARTBEAT,
                          .worker = {.name = {(char)('a' + (worker - w->workers))}, .cores = 2}});
    entries_add(&out, &(struct entry){.type = ENTRY_ADOPT, .number = SCHEDULE_ALL_SLOTS});
    if (app) {
        follow_leases(w, worker, app, &out);
        entries_add(
            &out, &(struct entry){.type = ENTRY_PREPARED, .app = APP, .number = app->next.number});
    }
    if (schedule_coordinator(&worker->schedule) == worker->id) {
        coordinate(&worker->schedule, &(struct wanted_apps){&w->wanted, 1},
                   &(struct scaling){700, 8000}, &out);
    }
    if (!fails(w, 10)) {
        append_to_log(w, encoded(&out.record));
    }
    buf_release(&out.record.buf);
}

static void kill_worker(struct worker *worker)
{
    for (size_t i = 0; i < THREADS; i++) {
        stop(&worker->threads[i]);
    }
    schedule_release(&worker->schedule);
}

static void run_worker(struct world *w, struct worker *worker)
{
    if (worker->id == 0 || fails(w, 60)) {
        struct encoder saved = {0};
        seen.kills += worker->id != 0;
        kill_worker(worker);
        schedule_save(&w->schedule, &saved);
        assert_int_equal(schedule_load(&worker->schedule, encoded(&saved)), STATUS_OK);
        buf_release(&saved.buf);
        worker->id = rng_next(&w->rng) | 1;
        worker->applied = w->log.count;
    }
    if (fails(w, 400)) {
        worker->cut_off_until_ms = w->now_ms + (int64_t)rng_below(&w->rng, 30000);
    }
    if (w->now_ms >= worker->cut_off_until_ms) {
        keep(w, worker);
    }
    for (size_t i = 0; i < THREADS; i++) {
        if (worker->threads[i].lease != 0 && !fails(w, 3)) {
            work(&worker->threads[i], rng_below(&w->rng, 100));
        }
    }
}

/* ---- the world ---- */

static void give_range(struct world *w, uint32_t shard, int64_t first, int64_t end)
{
    w->ranges[shard] = (struct shard_range){first, end};
    w->shards[shard].takes_records = true;
    for (int64_t key = 0; key < KEYS; key++) {
        int64_t hash = SHARD_RANGE_END / KEYS * key + KEYS;
        w->shard_of_key[key] = hash >= first && hash < end ? shard : w->shard_of_key[key];
    }
}

/* Merges a key's shard with the next one, or splits it. */
static void reshard(struct world *w)
{
    uint32_t a = w->shard_of_key[rng_below(&w->rng, KEYS)], b = a, child = w->stream.shard_count;
    for (uint32_t i = rng_once_in(&w->rng, 2) ? child : 0; i < child; i++) {
        b = w->shards[i].takes_records && w->ranges[i].first == w->ranges[a].end ? i : b;
    }
    uint32_t children = a == b ? 2 : 1;
    int64_t first = w->ranges[a].first, width = (w->ranges[b].end - first) / children;
    w->shards[a].takes_records = w->shards[b].takes_records = false;
    for (uint32_t i = 0; i < children; i++) {
        w->shards[w->stream.shard_count++] =
            (struct weir_shard){.parent_count = 3 - children, .parents = {a, b}};
        give_range(w, child + i, first + width * i, first + width * (i + 1));
    }
    seen.reshardings++;
}

static void tick(struct world *w)
{
    int64_t time_ms = w->now_ms;
    for (uint64_t n = w->is_calm ? 0 : rng_below(&w->rng, 8); n > 0; n--) {
        char text[64];
        unsigned key = (unsigned)rng_below(&w->rng, KEYS),
                 value = (unsigned)rng_below(&w->rng, 1000);
        (void)snprintf(text, sizeof(text), "{\"k\":%u,\"n\":%u,\"e\":%u%s", key, value,
                       ((unsigned)time_ms / 2 - value * (value % 5 ? 2 : 12)) / 500 * 500,
                       fails(w, 50) ? "x" : "}");
        time_ms += rng_once_in(&w->rng, 3) ? 30 : 0;
        append(w, &w->inputs[w->shard_of_key[key]], time_ms, bytes_of_string(text));
    }
    w->now_ms += TICK_MS;
    if (fails(w, 50) && w->stream.shard_count + 2 <= SHARDS) {
        reshard(w);
    }
    if (fails(w, 40)) {
        w->profile.shards[0] = w->stream.shard_count;
    }
    if (fails(w, 40)) {
        w->profile.parallelism.tasks = (uint32_t)rng_between(&w->rng, 1, 8);
        w->profile.parallelism.compute = (uint32_t)rng_below(&w->rng, 5);
    }
    w->wanted.version += fails(w, 300);
    w->wanted.is_paused = w->wanted.is_paused ? !rng_once_in(&w->rng, 10) : fails(w, 300);
    for (size_t i = 0; i < WORKERS; i++) {
        run_worker(w, &w->workers[i]);
    }
}

static struct result undisturbed(struct world *w)
{
    struct thread *t = &w->workers[0].threads[0];
    w->result = (struct result){0};
    memset(w->marks, 0, sizeof(w->marks));
    start(
        w, t,
        &(struct scheduled_app){.layout.writers = 1, .tasks = &(struct scheduled_task){.lease = 1}},
        0);
    work(t, UINT64_MAX);
    stop(t);
    return w->result;
}

static void free_world(struct world *w)
{
    for (size_t i = 0; i < (size_t)LAYOUTS * LANES; i++) {
        free(w->lanes[i / LANES][i % LANES].lines);
    }
    for (size_t i = 0; i < SHARDS; i++) {
        free(w->inputs[i].lines);
    }
    free(w->log.lines);
    free(w->snapshots.lines);
    schedule_release(&w->schedule);
    arena_release(&w->arena);
    free(w);
}

static void run_seed(const char *code, const struct profile *profile, unsigned seed)
{
    struct world *w = calloc(1, sizeof(*w));
    assert_non_null(w);
    rng_init(&w->rng, seed);
    w->code = code;
    w->profile = *profile;
    w->now_ms = BEGIN_MS;
    w->wanted = (struct wanted_app){.id = APP, .version = 1};
    w->stream = (struct weir_stream){.shards = w->shards, .shard_count = profile->shards[0]};
    for (uint32_t i = 0; i < w->stream.shard_count; i++) {
        int64_t width = SHARD_RANGE_END / w->stream.shard_count;
        give_range(w, i, width * i, width * (i + 1));
    }
    for (unsigned i = 0;
         i < TICKS || app_checkpoint(w->schedule.apps).time_ms < BEGIN_MS + (TICKS + 150) * TICK_MS;
         i++) {
        if (i == TICKS + CALM_TICKS) {
            fail_msg("seed %u: the application is stuck", seed);
        }
        w->is_calm = i >= TICKS;
        tick(w);
    }
    assert_true(app_checkpoint(w->schedule.apps).from_ms > BEGIN_MS + TICKS / 2 * TICK_MS);
    for (size_t i = 0; i < WORKERS; i++) {
        kill_worker(&w->workers[i]);
    }
    const struct result found = w->result, wanted = undisturbed(w);
    free_world(w);
    assert_true(wanted.count > TICKS);
    if (memcmp(found.sums, wanted.sums, sizeof(found.sums)) != 0 ||
        (profile->division == DIVISION_READING && memcmp(&found, &wanted, sizeof(found)) != 0)) {
        fail_msg("seed %u: %u rows differ from the %u of one task", seed, found.count,
                 wanted.count);
    }
}

static void search(const char *code, enum division division)
{
    const char *given = getenv("WEIR_SEEDS");
    unsigned seeds = given ? (unsigned)strtoul(given, NULL, 10) : IS_SANITIZED ? 8 : 30;
    struct profile profile = {.division = division,
                              .text_sum = 1,
                              .reach_ms = INT64_MAX,
                              .parallelism.tasks = 4,
                              .open_shards = 6,
                              .shards = {4}};
    struct plan *plan = plan_of(code);
    assert_int_equal(plan_find_partition(plan, profile.keys), division != DIVISION_READING);
    plan_free(plan);
    memset(&seen, 0, sizeof(seen));
    for (unsigned seed = 1; seed <= seeds; seed++) {
        run_seed(code, &profile, seed);
    }
    print_message(
        "%u kills, %u reshardings, %u layouts, %u moves of keys, %u gaps, %u snapshots restored, %u split, %u not current\n",
        seen.kills, seen.reshardings, seen.layouts, seen.key_moves, seen.gaps, seen.restored,
        seen.splits, seen.returns);
    assert_true(seen.kills > 20 * seeds && seen.layouts > 5 * seeds && seen.repeated > 0);
}

TEST(tasks_for_groups_of_shards_store_the_rows_of_one_task)
{
    search(INPUT FILTER, DIVISION_BY_SHARD);
}

TEST(several_readers_and_one_writer_keep_the_order_of_all_rows)
{
    search(INPUT FILTER TUMBLE SLIDE("ROWS 3") ERRORS, DIVISION_READING);
    assert_true(seen.key_moves == 0 && seen.restored > 0);
}

TEST(writers_for_groups_of_keys_store_the_rows_of_one_task)
{
    search(INPUT FILTER TUMBLE SLIDE("RANGE INTERVAL '2' SECOND"), DIVISION_BY_KEY);
    assert_true(seen.splits > 0 && seen.returns > 0 && seen.gaps > 0);
}

TEST(writers_for_groups_of_keys_have_the_watermark_of_one_task)
{
    search(BY_EVENT_TIME, DIVISION_BY_KEY);
    assert_true(seen.splits > 0 && seen.returns > 0);
}
