/* Rows depend on the records alone: generated applications give the same rows, to the last digit and in
 * the same order, however their records fall into rounds and wherever they are stopped or killed.
 *
 * WEIR_SQL_SEEDS=N tries more of them. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/course.h"
#include "base/array.h"
#include "tests/support/sanitizer.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/queries.h"

enum { SHARDS = 3, RECORDS = 400, STREAMS_MAX = 16, SEEDS = IS_SANITIZED ? 20 : 100 };

/* What an output holds: a row is stored if its mark is above all before. */
struct output {
    struct buf text;
    struct weir_mark mark;
    size_t rows;
};

struct world {
    char code[QUERY_BYTES];
    struct rng rng;
    struct query_record records[SHARDS][RECORDS];
    size_t counts[SHARDS];
    struct output outputs[STREAMS_MAX];
    int64_t position, from; /* as they were stored last */
    unsigned runs, partial; /* that went on at a position; of them, that left old records unread */
    bool is_tight; /* a run reads from `from` itself: no margin and no search hides a wrong one */
    unsigned attempts; /* that were too short */
    bool is_slow;      /* each round has one record, so the trail's samples are close */
};

struct worker {
    struct world *world;
    struct plan *plan;
    struct course course;
    size_t at[SHARDS];
};

static void add_row(struct output *output, const struct plan_stream *stream,
                    const struct batch *rows, size_t r)
{
    for (size_t c = 0; c < COLUMN_FIRST + stream->count; c++) {
        char room[CELL_TEXT_BYTES];
        struct bytes text = rows->columns[c].nulls[r]
                                ? bytes_of_string("NULL")
                                : cell_text(stream->types[c], rows->columns[c].cells[r], room);
        assert_int_equal(buf_append(&output->text, text.data, text.size), STATUS_OK);
        assert_int_equal(buf_append(&output->text, " ", 1), STATUS_OK);
    }
    assert_int_equal(buf_append(&output->text, "\n", 1), STATUS_OK);
    output->rows++;
}

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    const struct worker *worker = context;
    struct output *output = &worker->world->outputs[stream];
    bool has_output = false;
    (void)shard;
    for (size_t i = 0; i < worker->plan->output_count; i++) {
        has_output |= worker->plan->outputs[i].stream == stream;
    }
    for (size_t r = 0; has_output && r < rows->count; r++) {
        if (marks[r].high > output->mark.high ||
            (marks[r].high == output->mark.high && marks[r].low > output->mark.low)) {
            output->mark = marks[r];
            add_row(output, &worker->plan->streams[stream], rows, r);
        }
    }
}

/* ---- a worker ---- */

/* `before`: a shard that is idle for now promises a time this much before its next record. */
static void tell(struct worker *worker, size_t shard, int64_t before)
{
    const struct world *w = worker->world;
    if (worker->at[shard] == w->counts[shard]) {
        merge_end(&worker->course.merge, shard);
    } else {
        merge_set(&worker->course.merge, shard,
                  w->records[shard][worker->at[shard]].arrival_ms - before, before == 0);
    }
}

static void begin(struct worker *worker, struct world *w, unsigned attempts)
{
    struct sql_errors errors = {0};
    *worker = (struct worker){.world = w, .plan = query_plan(w->code, &errors)};
    if (!worker->plan) {
        fail_msg("%sline %u: %s", w->code, errors.list[0].place.line, errors.list[0].text);
    }
    const struct course_options options = {.plan = worker->plan,
                                           .resume_ms = w->position,
                                           .from_ms = w->from,
                                           .floor_ms = w->is_tight ? INT64_MAX : 0,
                                           .attempts = attempts,
                                           .rows = on_rows,
                                           .context = worker};
    assert_true(course_init(&worker->course, &options));
    int64_t from = w->position - course_reach(&worker->course);
    if (w->is_tight && w->position != 0 && worker->course.trail && trail_covers_all(worker->plan)) {
        from = w->from - trail_lead(worker->course.trail, w->position);
        int64_t plain = w->position - MS_SECOND;
        for (size_t i = 0; i < worker->plan->operator_count; i++) {
            plain -= operator_reach(worker->plan->operators[i], w->position);
        }
        from = plain < from ? plain : from;
    }
    for (size_t i = 0; i < SHARDS; i++) {
        assert_int_equal(course_add(&worker->course, i), i);
        while (worker->at[i] < w->counts[i] && w->records[i][worker->at[i]].arrival_ms < from) {
            worker->at[i]++;
        }
        tell(worker, i, 0);
    }
    w->runs += w->position != 0 && worker->course.trail;
    w->partial += worker->at[0] > 0 && worker->course.trail;
}

static void end(struct worker *worker)
{
    assert_null(task_failure(worker->course.task));
    course_release(&worker->course);
    plan_free(worker->plan);
}

/* A round of so many records, which may end within a millisecond. False: all shards have ended. */
static bool take_round(struct worker *worker, uint64_t most)
{
    struct world *w = worker->world;
    size_t next;
    most = w->is_slow ? 1 : most;
    for (size_t i = 0; i < SHARDS; i++) {
        tell(worker, i, 0);
    }
    for (uint64_t i = 0; i < most && (next = course_next(&worker->course, false)) != SIZE_MAX;
         i++) {
        const struct query_record *record = &w->records[next][worker->at[next]++];
        struct task_record out = {.time_ms = record->arrival_ms,
                                  .data = bytes_of_string(record->text)};
        if (next != 1 && task_needs_ranges(worker->course.task)) {
            out.range.first = next == 0 ? 0 : SHARD_RANGE_END / 2;
            out.range.end = out.range.first + SHARD_RANGE_END / 2;
        }
        course_put(&worker->course, next, next % worker->plan->input_count, &out);
        tell(worker, next, i + 1 == most ? (int64_t)rng_below(&w->rng, 2) * 400 : 0);
    }
    course_settle(&worker->course);
    return merge_first(&worker->course.merge) != SIZE_MAX;
}

static void store_position(struct worker *worker)
{
    struct world *w = worker->world;
    int64_t position;
    if (course_position(&worker->course, &position)) {
        w->position = position;
        w->from = course_from(&worker->course, position);
    }
}

/* Goes on at the stored position, and reads until it gives rows. */
static bool resume(struct worker *worker, struct world *w)
{
    for (unsigned attempts = 0;; attempts++) {
        bool has_more = true;
        begin(worker, w, attempts);
        while (has_more && worker->course.is_silent && !worker->course.is_short) {
            has_more = take_round(worker, 1 + rng_below(&w->rng, 60));
        }
        if (!worker->course.is_short) {
            return has_more;
        }
        w->attempts++;
        end(worker);
    }
}

/* ---- runs ---- */

static void run_alone(struct world *w)
{
    struct worker worker;
    begin(&worker, w, 0);
    assert_false(take_round(&worker, UINT64_MAX));
    task_finish(worker.course.task);
    end(&worker);
}

static void run_disturbed(struct world *w, uint64_t kill_once_in)
{
    for (bool has_more = true; has_more;) {
        struct worker worker;
        has_more = resume(&worker, w);
        while (has_more && !rng_once_in(&w->rng, kill_once_in)) {
            has_more = take_round(&worker, rng_below(&w->rng, 16));
            if (has_more && rng_once_in(&w->rng, 2)) {
                store_position(&worker);
            }
        }
        if (!has_more) {
            task_finish(worker.course.task);
        }
        end(&worker);
    }
}

/* The first input has two shards: the first and the last. */
static void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){.counts = {0, RECORDS}};
    rng_init(&w->rng, seed);
    query_generate(&w->rng, w->code);
    for (size_t i = 0; i < QUERY_INPUTS; i++) {
        query_records(&w->rng, w->records[i], RECORDS);
    }
    for (size_t r = 0; r < RECORDS; r++) {
        size_t to = rng_once_in(&w->rng, 3) ? QUERY_INPUTS : 0;
        w->records[to][w->counts[to]++] = w->records[0][r];
    }
}

static void world_release(struct world *w)
{
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        buf_release(&w->outputs[i].text);
    }
}

static void print_line(const char *label, const struct buf *text, size_t at)
{
    int size = text->size - at > 300 ? 300 : (int)(text->size - at);
    print_error("%s:\n%.*s\n", label, size, size > 0 ? (const char *)text->data + at : "");
}

/* Returns the number of rows. */
static size_t expect_same(const struct world *want, const struct world *got, uint64_t seed)
{
    size_t rows = 0;
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        const struct buf *a = &want->outputs[i].text, *b = &got->outputs[i].text;
        size_t line = 0;
        rows += want->outputs[i].rows;
        if (bytes_equal(buf_bytes(a), buf_bytes(b))) {
            continue;
        }
        for (size_t at = 0; at < a->size && at < b->size && a->data[at] == b->data[at]; at++) {
            line = a->data[at] == '\n' ? at + 1 : line;
        }
        (void)fprintf(stderr, "seed %d, stream %zu of\n%s", (int)seed, i, got->code);
        print_line("undisturbed", a, line);
        print_line("disturbed", b, line);
        fail();
    }
    return rows;
}

static uint64_t seed_count(void)
{
    const char *wanted = getenv("WEIR_SQL_SEEDS"); /* NOLINT(concurrency-mt-unsafe): one thread */
    return wanted ? strtoull(wanted, NULL, 10) : SEEDS;
}

TEST(any_rounds_and_any_restarts_give_the_same_rows)
{
    static struct world alone, disturbed;
    uint64_t seeds = seed_count();
    size_t rows = 0, runs = 0, partial = 0, attempts = 0;
    for (uint64_t n = 0; n <= seeds; n++) {
        uint64_t seed = n > 0 ? n : 626; /* the input ends just as a MONOTONIC window has begun */
        world_init(&alone, seed);
        disturbed = alone;
        /* Only the worker's own check finds a time that a part of a window has set. */
        disturbed.is_tight = seed % 3 != 0 && !strstr(alone.code, QUERY_SETS_TIME_LATER);
        run_alone(&alone);
        run_disturbed(&disturbed, seed % 10 == 0 ? 0 : 8);
        rows += expect_same(&alone, &disturbed, seed);
        runs += disturbed.runs;
        partial += disturbed.partial;
        attempts += disturbed.attempts;
        world_release(&alone);
        world_release(&disturbed);
    }
    print_message(
        "%zu rows; %zu restarts with open-ended windows, %zu read a part, %zu too little\n", rows,
        runs, partial, attempts);
    assert_true(rows > seeds * 50); /* it has tried what it is for */
    assert_true(partial > runs / 3);
    assert_true(attempts < runs / 10);
}

/* Without a snapshot, as in an application's first minute. */
TEST(standard_sql_gives_the_same_rows_after_restarts)
{
    static const char *const selects[] = {
        "k, SUM(v) AS x FROM a GROUP BY k, TUMBLE(t, INTERVAL '5' SECOND)",
        "k, SUM(v) AS x FROM a GROUP BY k, HOP(t, INTERVAL '2' SECOND, INTERVAL '6' SECOND)",
        "k, MEDIAN(v) AS x FROM a GROUP BY k, SESSION(t, INTERVAL '1' SECOND)",
        "k, SUM(v) AS x FROM a GROUP BY k",
        "a.k, b.v FROM a FULL JOIN b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '2' SECOND",
        "k, MEDIAN(v) + COUNT(DISTINCT v) + SUM(DISTINCT v) FROM a GROUP BY k, HOP(t, INTERVAL '2' SECOND, INTERVAL '7' SECOND)",
        "k, SUM(v) OVER (PARTITION BY k ORDER BY t RANGE INTERVAL '3' SECOND PRECEDING) FROM b",
        "k, v FROM b ORDER BY t",
        "k, v FROM b ORDER BY t WITHIN INTERVAL '1' SECOND",
        "k, SUM(v) FROM (SELECT t AS ROWTIME, k, v FROM a) s GROUP BY k, STEP(s.ROWTIME BY INTERVAL '5' SECOND)",
        "a.k, s.v FROM a FULL JOIN (SELECT t AS ROWTIME, k, v FROM b) s ON a.k = s.k AND s.ROWTIME BETWEEN a.t AND a.t + INTERVAL '2' SECOND",
        "a.k, COUNT(b.v) FROM a LEFT JOIN b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '2' SECOND GROUP BY a.k, TUMBLE(a.t, INTERVAL '5' SECOND)",
    };
    static struct world alone, disturbed;
    for (uint64_t seed = 0; seed < seed_count(); seed++) {
        const char *idle = seed % 2 ? "IDLE INTERVAL '3' SECOND" : "";
        world_init(&alone, seed);
        (void)snprintf(
            alone.code, sizeof(alone.code),
            "CREATE TABLE a (k INT, v DOUBLE, t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '1' SECOND %s);"
            "CREATE TABLE b (k INT, v DOUBLE, t TIMESTAMP, WATERMARK FOR t AS t %s);"
            "CREATE STREAM o (k INT, x DOUBLE); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;"
            "INSERT INTO o SELECT %s;",
            idle, idle, selects[seed / 2 % (sizeof(selects) / sizeof(selects[0]))]);
        disturbed = alone;
        disturbed.is_tight = seed % 5 != 0;
        run_alone(&alone);
        run_disturbed(&disturbed, 16);
        assert_true(expect_same(&alone, &disturbed, seed) > 0);
        world_release(&alone);
        world_release(&disturbed);
    }
}

/* Some records are late for the first event time, which a run that begins among them cannot know. They are far
 * ahead in the second. */
TEST(a_record_that_was_late_does_not_advance_a_second_event_time)
{
    static const char *const firsts[] = {
        "TO_TIMESTAMP(\"t\") AS ROWTIME, \"u\" FROM e",
        "\"u\" FROM e ORDER BY TO_TIMESTAMP(\"t\") WITHIN INTERVAL '1' SECOND"};
    static struct world alone, disturbed;
    for (uint64_t seed = 0; seed < 4; seed++) {
        alone = (struct world){.counts = {RECORDS}};
        rng_init(&alone.rng, seed);
        (void)snprintf(
            alone.code, sizeof(alone.code),
            "CREATE INPUT e (\"t\" BIGINT, \"u\" BIGINT) FROM STREAM 'e' FORMAT JSON;"
            "CREATE STREAM a (\"u\" BIGINT); CREATE STREAM b (k INTEGER); CREATE STREAM o (n BIGINT);"
            "CREATE PUMP p AS INSERT INTO a SELECT %s;"
            "CREATE PUMP q AS INSERT INTO b SELECT TO_TIMESTAMP(\"u\") AS ROWTIME, 1 FROM a;"
            "CREATE PUMP r AS INSERT INTO o SELECT COUNT(*) FROM b"
            "  GROUP BY STEP(b.ROWTIME BY INTERVAL '80' SECOND);"
            "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;",
            firsts[seed % 2]);
        for (int i = 0; i < RECORDS; i++) {
            const bool is_late = i % 80 >= 30 && i % 80 <= 74;
            alone.records[0][i].arrival_ms = 1772359200000 + (int64_t)i * MS_MINUTE;
            (void)snprintf(alone.records[0][i].text, QUERY_RECORD_BYTES, "{\"t\":%d,\"u\":%d}",
                           (is_late ? i : i + 100) * MS_SECOND,
                           (is_late ? i + 80 * (i % 80 / 3) : i) * MS_SECOND);
        }
        disturbed = alone;
        disturbed.is_slow = true;
        run_alone(&alone);
        run_disturbed(&disturbed, 8);
        assert_true(expect_same(&alone, &disturbed, seed) >= RECORDS / 80);
        world_release(&alone);
        world_release(&disturbed);
    }
}

/* ---- positions that do not say enough ---- */

#define BY_EVENT_TIME(seconds)                                     \
    "CREATE INPUT e (\"t\" BIGINT) FROM STREAM 'e' FORMAT JSON;"   \
    "CREATE STREAM s (k INTEGER); CREATE STREAM o (n BIGINT);"     \
    "CREATE PUMP p AS INSERT INTO s SELECT 1 FROM e"               \
    "  ORDER BY TO_TIMESTAMP(\"t\") WITHIN INTERVAL '1' SECOND;"   \
    "CREATE PUMP q AS INSERT INTO o SELECT COUNT(*) FROM s"        \
    "  GROUP BY STEP(s.ROWTIME BY INTERVAL '" seconds "' SECOND);" \
    "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;"

/* A device uploads a record of each second, one a minute. The text `before` is stopped behind the
 * 170th; then `after` goes on, and must give `rows`. `has_late`: the ten before it are late. */
static void expect_rows_after(const char *before, const char *after, bool knows_from, bool has_late,
                              const char *rows)
{
    static struct world w;
    struct worker worker;
    w = (struct world){.counts = {200}};
    rng_init(&w.rng, 1);
    for (int i = 0; i < 200; i++) {
        w.records[0][i].arrival_ms = 1772359200000 + (int64_t)i * MS_MINUTE;
        (void)snprintf(w.records[0][i].text, QUERY_RECORD_BYTES, "{\"t\":%d}",
                       has_late && i >= 160 && i < 170 ? i : i * MS_SECOND);
    }
    (void)snprintf(w.code, sizeof(w.code), "%s", before);
    begin(&worker, &w, 0);
    assert_true(take_round(&worker, 170));
    store_position(&worker);
    struct output *output = &w.outputs[worker.plan->outputs[0].stream];
    end(&worker);
    assert_true(w.position - w.from < 10 * MS_MINUTE || !knows_from);
    w.from = knows_from ? w.from : 0;
    output->text.size = 0;
    (void)snprintf(w.code, sizeof(w.code), "%s", after);
    run_disturbed(&w, 0);
    assert_int_equal(w.attempts > 0, knows_from);
    assert_int_equal(buf_append(&output->text, "", 1), STATUS_OK);
    assert_string_equal((const char *)output->text.data, rows);
    world_release(&w);
}

static const char last_minutes[] = "1970-01-01 00:03:00.000  60 \n1970-01-01 00:04:00.000  20 \n";

TEST(a_position_of_557dabd_does_not_say_from_when_so_all_is_read)
{
    expect_rows_after(BY_EVENT_TIME("60"), BY_EVENT_TIME("60"), false, false, last_minutes);
}

TEST(late_records_before_such_a_position_do_not_hide_the_open_window)
{
    expect_rows_after(BY_EVENT_TIME("60"), BY_EVENT_TIME("60"), false, true,
                      "1970-01-01 00:03:00.000  50 \n1970-01-01 00:04:00.000  20 \n");
}

TEST(the_longer_windows_of_a_new_text_are_filled)
{
    expect_rows_after(BY_EVENT_TIME("2"), BY_EVENT_TIME("60"), true, false, last_minutes);
}
