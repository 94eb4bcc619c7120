/* Over an update each record is in a row or in an error. */
#include "apps/analytics/live/handover.h"

#include <stdio.h>

#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/known_errors.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/handover_texts.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"
#include "tests/unit/apps/analytics/live/queries.h"

enum { RECORDS = 300, OUTPUTS = 2, SEEDS = 6, SNAPSHOT_LOST = 1 << 20 };
enum { WITHOUT_STARTS = 1000000 }; /* seeds from here on set handover_update.lacks_starts */

struct world {
    struct query_record records[RECORDS];
    struct position position;
    struct handover handover;
    struct plan *plan;
    struct bytes table;
    struct weir_mark marks[OUTPUTS][2]; /* of the first generation, and of a later one */
    unsigned rows[RECORDS], errors[RECORDS];
    struct sql_errors warnings;
};

/* An error has the time at which its record arrived. */
static size_t record_at(const struct world *w, int64_t time)
{
    size_t id = 0;
    while (id < RECORDS - 1 && w->records[id].arrival_ms != time) {
        id++;
    }
    assert_int_equal(w->records[id].arrival_ms, time);
    return id;
}

/* Each number ends with a blank. */
static void count_listed(struct world *w, struct bytes list)
{
    for (size_t i = 0, id = 0; i < list.size; i++) {
        w->rows[id] += list.data[i] == ' ';
        id = list.data[i] == ' ' ? 0 : id * 10 + (size_t)(list.data[i] - '0');
    }
}

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    struct world *w = context;
    size_t output = stream == w->plan->outputs[1].stream;
    struct weir_mark *mark =
        &w->marks[output][handover_generation(w->handover.generations, output) != 0];
    (void)shard;
    for (size_t r = 0; stream == w->plan->outputs[output].stream && r < rows->count; r++) {
        if (marks[r].high > mark->high ||
            (marks[r].high == mark->high && marks[r].low > mark->low)) {
            int64_t value = rows->columns[COLUMN_FIRST].cells[r].integer;
            *mark = marks[r];
            if (type_is_text(w->plan->streams[stream].columns[0].type)) {
                count_listed(w, rows->columns[COLUMN_FIRST].cells[r].text);
            } else {
                ++*(output == 0 ? &w->rows[value] : &w->errors[record_at(w, value)]);
            }
        }
    }
}

/* Goes on as a worker does, and stops before the record `until`. False: it has read too little. */
static bool attempt(struct world *w, size_t until, unsigned attempts)
{
    struct course course;
    const struct position from = handover_position(&w->handover, w->position);
    const struct course_options options = {.plan = w->plan,
                                           .resume_ms = from.time_ms,
                                           .from_ms = from.from_ms,
                                           .attempts = attempts,
                                           .rows = on_rows,
                                           .context = w};
    assert_true(course_init(&course, &options));
    assert_int_equal(course_add(&course, 0), 0);
    task_put_table(course.task, 0, w->table);
    int64_t begin = from.time_ms - course_reach(&course);
    for (size_t i = 0; i <= until && i < RECORDS && !course.is_short; i++) {
        struct task_record record = {.time_ms = w->records[i].arrival_ms,
                                     .data = bytes_of_string(w->records[i].text)};
        if (record.time_ms >= begin || i == until) {
            merge_set(&course.merge, 0, record.time_ms, true);
            course_settle(&course);
        }
        if (record.time_ms >= begin && i < until && !course.is_short) {
            course_put(&course, 0, 0, &record);
        }
    }
    bool has_read_enough = !course.is_short;
    if (has_read_enough && until == RECORDS) {
        task_finish(course.task);
    } else if (has_read_enough) {
        assert_true(course_position(&course, &w->position.time_ms));
        w->position.from_ms = course_from(&course, w->position.time_ms);
    }
    course_release(&course);
    return has_read_enough;
}

static void run(struct world *w, struct text text, size_t until)
{
    bool is_done = false;
    for (unsigned attempts = 0; !is_done; attempts++) {
        w->plan = plan_of(text);
        is_done = attempt(w, until, attempts);
        plan_free(w->plan);
    }
}

/* Event time is an hour behind. Some records are out of order, and now and then many are late. */
static void make_records(struct world *w, struct rng *rng)
{
    int64_t arrival = 1772359200000;
    for (int i = 0, late = 0; i < RECORDS; i++) {
        arrival += 1 + (int64_t)rng_below(rng, 1500);
        late = late > 0 ? late - 1 : rng_once_in(rng, 40) * 15;
        int64_t time = arrival - (late > 0 ? 2 * MS_HOUR : MS_HOUR) -
                       (int64_t)(rng_once_in(rng, 3) ? rng_below(rng, 8000) : 0);
        w->records[i].arrival_ms = arrival;
        (void)snprintf(w->records[i].text, QUERY_RECORD_BYTES, "{\"id\":%d,\"t\":%lld}", i,
                       (long long)time);
    }
}

static bool has_warning(const struct world *w, const char *words)
{
    bool found = false;
    for (size_t i = 0; i < w->warnings.count; i++) {
        found |= strstr(w->warnings.list[i].text, words) != NULL;
    }
    return found;
}

/* The table changes with every update, and the new text is restarted once. The result is valid until the next call. */
static const struct world *update(struct text before, struct text after, uint64_t seed)
{
    static struct world w;
    struct rng rng;
    w = (struct world){0};
    rng_init(&rng, seed);
    make_records(&w, &rng);
    size_t stop = rng_between(&rng, 100, 200);
    const char *const tables[] = {"0,0\n1,0\n", "0,-60000\n1,-59000\n"};
    const struct definition_body old = {.tables = {bytes_of_string(tables[seed % 2])},
                                        .table_count = 1};
    const struct definition_body new = {.tables = {bytes_of_string(tables[1 - seed % 2])},
                                        .table_count = 1};
    w.table = old.tables[0];
    run(&w, before, stop);
    w.table = new.tables[0];
    struct handover_update change = {.before = plan_of(before),
                                     .after = plan_of(after),
                                     .now_ms = w.position.time_ms,
                                     .version = 2,
                                     .body_before = &old,
                                     .body_after = &new};
    change.has_snapshots = seed >= SNAPSHOT_LOST;
    assert_true(handover_plan(&change, &w.handover, &(struct transition){0}, &w.warnings));
    run(&w, after, stop + rng_below(&rng, 30));
    run(&w, after, RECORDS);
    plan_free(change.before);
    plan_free(change.after);
    return &w;
}

static void feed(struct world *w, struct course *course, size_t first, size_t until)
{
    for (size_t i = first; i <= until && i < RECORDS; i++) {
        struct task_record record = {.time_ms = w->records[i].arrival_ms,
                                     .data = bytes_of_string(w->records[i].text)};
        merge_set(&course->merge, 0, record.time_ms, true);
        course_settle(course);
        if (i < until) {
            course_put(course, 0, 0, &record);
        }
    }
}

static void begin_course(struct world *w, struct course *course, struct plan *plan)
{
    const struct course_options options = {.plan = plan,
                                           .resume_ms =
                                               handover_position(&w->handover, w->position).time_ms,
                                           .rows = on_rows,
                                           .context = w};
    w->plan = plan;
    assert_true(course_init(course, &options));
    assert_int_equal(course_add(course, 0), 0);
}

static void restore_course(struct world *w, struct course *course, struct text text,
                           const struct buf *state)
{
    struct reader in = reader_of(buf_bytes(state));
    w->plan = plan_of(text);
    const struct course_options options = {
        .plan = w->plan, .resume_ms = w->position.time_ms, .rows = on_rows, .context = w};
    assert_true(course_init(course, &options));
    assert_int_equal(course_restore(course, w->position.time_ms, read_state, &in), STATUS_OK);
    assert_int_equal(course_add(course, 0), 0);
}

static void end_course(struct course *course)
{
    assert_null(task_failure(course->task));
    course_release(course);
    plan_free(course->options.plan);
}

/* Under a producer identity of its own, and twice, as after a crash. */
static void drain_old(struct world *w, struct text text, const struct buf *state,
                      const struct drain *drain)
{
    struct weir_mark marks[OUTPUTS][2];
    memcpy(marks, w->marks, sizeof(marks));
    memset(w->marks, 0, sizeof(marks));
    for (int i = 0; i < 2; i++) {
        struct course course;
        restore_course(w, &course, text, state);
        course_drain(&course, drain);
        end_course(&course);
    }
    memcpy(w->marks, marks, sizeof(marks));
}

/* Replaces the old version's `state` by the new one's. */
static void migrate(struct world *w, const struct handover_update *change,
                    const struct transition *transition, struct text after, size_t stop,
                    struct buf *state)
{
    const struct drain *drain = &transition->drain;
    struct plan_diff diff = {.before.plan = change->before, .after.plan = change->after};
    struct reader in = reader_of(buf_bytes(state));
    struct buf marks = {0};
    struct course course;
    int64_t last_ms[PLAN_STREAMS_MAX];
    assert_true(plan_diff(&diff, true));
    struct plan *unused = plan_of(after);
    struct task *unused_task = task_new(unused, &(struct task_limits){0}, NULL, NULL);
    struct task *old = task_new(change->before, &(struct task_limits){0}, NULL, NULL);
    assert_int_equal(task_restore(old, &marks, read_state, &in), STATUS_OK);
    course_last_times(buf_bytes(&marks), change->before->stream_count, last_ms);
    begin_course(w, &course, change->after);
    assert_true(handover_close(change, drain, last_ms, &course.closed));
    clocks_link(&diff, drain, change->follows_drain);
    if (!change->follows_drain && course.options.resume_ms >= change->now_ms) {
        clocks_hold_windows(&diff, drain, false);
    }
    const struct known_errors_options options = {.rejecting =
                                                     transition->rejecting & ~drain->outputs};
    assert_non_null(known_errors_new(&course, &options));
    plan_diff_isolate(&diff);
    feed(w, &course, 0, stop);
    course_empty(&course, drain, &diff, unused);
    state->size = 0;
    const struct task_migration migration = {&diff, old, change->now_ms, change->now_ms};
    assert_true(course_migrate(&course, &migration, buf_bytes(&marks), write_state, state));
    known_errors_free(course.known);
    course_release(&course);
    task_free(old);
    task_free(unused_task);
    plan_free(unused);
    buf_release(&marks);
    arena_release(&diff.arena);
}

enum { AFTER_DRAIN = 1 << 30 }; /* and later seeds */

/* As update(), for a worker that has the old version's state. */
static const struct world *update_with_state(struct text before, struct text after, uint64_t seed)
{
    static struct world w;
    struct course course;
    struct rng rng;
    struct buf state = {0};
    struct transition transition;
    struct definition_body old = {0}, new = {0};
    w = (struct world){0};
    rng_init(&rng, seed);
    make_records(&w, &rng);
    size_t stop = rng_between(&rng, 100, 200);
    const struct handover_update change = {.before = plan_of(before),
                                           .after = plan_of(after),
                                           .now_ms = w.records[stop].arrival_ms,
                                           .version = 2,
                                           .body_before = &old,
                                           .body_after = &new,
                                           .has_snapshots = true,
                                           .follows_drain = seed >= AFTER_DRAIN,
                                           .lacks_starts = seed % AFTER_DRAIN >= WITHOUT_STARTS};
    assert_true(handover_plan(&change, &new.handover, &transition, &w.warnings));
    begin_course(&w, &course, plan_of(before));
    feed(&w, &course, 0, stop);
    w.position =
        (struct position){.time_ms = change.now_ms, .from_ms = course_from(&course, change.now_ms)};
    assert_true(course_save(&course, write_state, &state));
    end_course(&course);
    drain_old(&w, before, &state, &transition.drain);
    w.handover = new.handover;
    migrate(&w, &change, &transition, after, stop, &state);
    restore_course(&w, &course, after, &state);
    feed(&w, &course, stop, stop + rng_below(&rng, 50));
    end_course(&course); /* a crash */
    restore_course(&w, &course, after, &state);
    feed(&w, &course, stop, RECORDS);
    task_finish(course.task);
    end_course(&course);
    plan_free(change.before);
    plan_free(change.after);
    buf_release(&state);
    return &w;
}

/* Returns whether the update drains. */
static bool expect_once(struct text a, struct text b, uint64_t seed)
{
    const struct world *w = update_with_state(a, b, seed);
    bool is_filtered = strstr(a.second, MOST) || strstr(b.second, MOST);
    for (size_t id = 0; id < RECORDS; id++) {
        bool is_lost = w->rows[id] + w->errors[id] == 0 && (!is_filtered || id % 3 > 0);
        if (is_lost || w->rows[id] > 1) {
            fail_msg("%zu is in %u rows, seed %d, from %s; %s to %s; %s", id, w->rows[id],
                     (int)seed, a.first, a.second, b.first, b.second);
        }
    }
    assert_false(has_warning(w, "both versions"));
    return has_warning(w, "drains");
}

static void expect_closed(struct text a, struct text b, uint64_t seed)
{
    assert_false(expect_once(a, b, seed));
}

TEST(closed_results_stay_closed)
{
    static const char *const delays[] = {DELAY(9), DELAY(30), DELAY(2)};
    static const char *const families[][3] = {
        {SESSION("TRUE", 4), SESSION(MOST, 4), SESSION("TRUE", 9)},
        {TUMBLE("TRUE", 10), TUMBLE(MOST, 10), TUMBLE("id >= 0", 10)},
        {OUTER(5), OUTER(20), OUTER(40)},
        {ONE_BRANCH("TRUE"), ONE_BRANCH(MOST), ONE_BRANCH("id >= 0")},
        {BOTH_BRANCHES(""), BOTH_BRANCHES(" AND " MOST), BOTH_BRANCHES(" AND id >= 0")},
        {BOTH_HAVING(0), BOTH_HAVING(-1), BOTH_HAVING(-2)},
    };
    for (size_t n = 0; n < 81 * sizeof(families) / sizeof(families[0]); n++) {
        const char *const *selects = families[n / 81];
        expect_closed((struct text){delays[n % 3], selects[n / 3 % 3]},
                      (struct text){delays[n / 9 % 3], selects[n / 27 % 3]}, n);
    }
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        expect_closed((struct text){WITHIN(2), WINDOW(5)}, (struct text){WITHIN(20), WINDOW(5)},
                      seed);
        expect_closed((struct text){DELAY(9), TUMBLE("TRUE", 30)},
                      (struct text){DELAY(30), TUMBLE("TRUE", 5)}, seed);
    }
}

TEST(windows_that_rows_open_stay_closed)
{
    static const char *const families[][3] = {
        {RISING("TRUE"), RISING(MOST), RISING("id >= 0")},
        {STAGGERED("TRUE", 30), STAGGERED(MOST, 30), STAGGERED("TRUE", 7)},
    };
    for (size_t n = 0; n < 18 * 2 * SEEDS; n++) {
        const char *const *selects = families[n / 9 % 2];
        expect_closed((struct text){ARRIVAL, selects[n % 3]},
                      (struct text){ARRIVAL, selects[n / 3 % 3]}, n);
    }
}

TEST(each_record_is_in_one_result_of_either_version)
{
    static const struct text texts[] = {
        {DELAY(9), SESSION("TRUE", 2)},
        {DELAY(2), SESSION("TRUE", 6) ", MOD(id, 2)"},
        {DELAY(9), SESSION("TRUE", 2) ", t"},
        {DELAY(9), TUMBLE("TRUE", 10)},
        {DELAY(30), TUMBLE("TRUE", 10) ", MOD(id, 2)"},
        {DELAY(9), TUMBLE(HALF(0), 10) " UNION ALL " TUMBLE(HALF(1), 7)},
        {DELAY(9), TUMBLE(HALF(1), 10) " UNION ALL " TUMBLE(HALF(0), 7)},
        {DELAY(9),
         TUMBLE(HALF(0), 10) " UNION ALL SELECT CAST(id AS STRING) || ' ' FROM e WHERE " HALF(1)},
        {DELAY(9), SESSION(HALF(0), 2) " UNION ALL " SESSION(HALF(1), 9)},
        {DELAY(9), SESSION(HALF(1), 2) " UNION ALL " SESSION(HALF(0), 9)},
        {DELAY(9), TUMBLE(HALF(0), 10) " UNION ALL " SESSION(HALF(1), 3)},
        {DELAY(9), CHAINED(5, 20)},
        {DELAY(9), CHAINED(5, 30)},
        {DELAY(2), CHAINED(2, 20)},
        {DELAY(9), OUTER(20)},
        {OTHER_TIME(9), LISTED("TRUE", "SESSION(us, " SECONDS(4) ")")},
        {OTHER_TIME(20), LISTED("TRUE", "TUMBLE(us, " SECONDS(10) ")")},
        {ARRIVAL, STAGGERED("TRUE", 30)},
        {ARRIVAL, STAGGER(5)},
        {ARRIVAL, RISING("TRUE")},
        {ARRIVAL, STARTS(30)},
        {WITHIN(2), STARTS(5)},
        {WITHIN(20), STAGGER(30)},
        {SET("t - 60000"), WINDOW(5)},
    };
    enum { TEXTS = sizeof(texts) / sizeof(texts[0]), PAIRS = TEXTS * TEXTS };
    for (size_t n = 0; n < PAIRS; n++) {
        (void)expect_once(texts[n / TEXTS % TEXTS], texts[n % TEXTS],
                          n % 3 > 0 ? n : WITHOUT_STARTS + n);
        (void)expect_once(texts[n / TEXTS], texts[n % TEXTS], AFTER_DRAIN + n);
    }
}

TEST(filters_behind_windows_lose_and_repeat_no_record)
{
    static const char *const selects[] = {SPLIT(TUMBLE, "k < 2"),
                                          SPLIT(TUMBLE, "k > 1"),
                                          SPLIT(SESSION, "k < 2"),
                                          SPLIT(SESSION, "k > 1"),
                                          TAGGED(1),
                                          TAGGED(2),
                                          TUMBLE("TRUE", 30),
                                          SESSION("TRUE", 2)};
    for (size_t n = 0; n < 2 * 64; n++) {
        (void)expect_once((struct text){DELAY(9), selects[n % 8]},
                          (struct text){DELAY(9), selects[n / 8 % 8]},
                          n < 64 ? n : AFTER_DRAIN + n);
    }
}

TEST(another_offset_loses_no_record)
{
    static const char *const selects[] = {TUMBLE("TRUE", 20), SHIFTED(20, 7), SHIFTED(40, 3),
                                          HOPPED(0),          HOPPED(7),      RANKED(0),
                                          RANKED(7)};
    for (size_t n = 0; n < 49 * 6; n++) {
        const struct world *w = update_with_state((struct text){DELAY(9), selects[n % 7]},
                                                  (struct text){DELAY(9), selects[n / 7 % 7]}, n);
        for (size_t id = 0; id < RECORDS; id++) {
            assert_true(w->rows[id] + w->errors[id] > 0);
        }
    }
}

TEST(a_drained_join_finds_the_pairs_that_span_the_update)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const struct world *w = update_with_state((struct text){DELAY(9), NEXT("ts")},
                                                  (struct text){OTHER_TIME(9), NEXT("us")}, seed);
        assert_true(has_warning(w, "drains"));
        for (size_t id = 0; id < RECORDS - 1; id++) {
            assert_int_equal(w->rows[id], 1);
        }
    }
}

TEST(no_update_loses_a_record)
{
    static const struct text texts[] = {
        {ARRIVAL, PLAIN},       {ARRIVAL, WINDOW(5)},    {ARRIVAL, WINDOW(30)},
        {ARRIVAL, STARTS(5)},   {ARRIVAL, STARTS(30)},   {ARRIVAL, STAGGER(5)},
        {ARRIVAL, STAGGER(30)}, {SET("t"), PLAIN},       {SET("t - 60000"), WINDOW(5)},
        {WITHIN(2), PLAIN},     {WITHIN(20), PLAIN},     {WITHIN(2), WINDOW(5)},
        {WITHIN(2), WINDOW(7)}, {WITHIN(2), WINDOW(30)}, {WITHIN(20), WINDOW(30)},
        {WITHIN(2), STARTS(5)}, {WITHIN(2), STARTS(30)}, {WITHIN(2), STAGGER(30)},
    };
    enum { TEXTS = sizeof(texts) / sizeof(texts[0]) };
    for (size_t n = 0; n < (size_t)TEXTS * TEXTS * 3; n++) {
        const struct text a = texts[n / TEXTS % TEXTS], b = texts[n % TEXTS];
        const struct world *w = (n / TEXTS / TEXTS < 2 ? update : update_with_state)(a, b, n + 1);
        for (size_t id = 0; id < RECORDS; id++) {
            if (w->rows[id] + w->errors[id] == 0) {
                fail_msg("%zu is lost from %s; %s to %s; %s", id, a.first, a.second, b.first,
                         b.second);
            }
        }
    }
}

static void expect_exact(struct text before, struct text after)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const struct world *w = update(before, after, seed);
        assert_false(has_warning(w, "both versions"));
        for (size_t id = 0; id < RECORDS; id++) {
            assert_in_range(w->rows[id], w->errors[id] == 0, 1);
        }
    }
}

TEST(shorter_windows_give_each_held_row_once)
{
    expect_exact((struct text){ARRIVAL, WINDOW(30)}, (struct text){ARRIVAL, WINDOW(5)});
    expect_exact((struct text){WITHIN(2), WINDOW(30)}, (struct text){WITHIN(2), WINDOW(5)});
}

TEST(a_shorter_within_gives_each_held_row_once_or_its_error)
{
    expect_exact((struct text){WITHIN(20), PLAIN}, (struct text){WITHIN(2), PLAIN});
    expect_exact((struct text){WITHIN(20), WINDOW(5)}, (struct text){WITHIN(2), WINDOW(5)});
}

TEST(a_shorter_within_repeats_no_error_and_loses_none_without_its_snapshot)
{
    const struct text before = {WITHIN(20), WINDOW(5)}, after = {WITHIN(2), WINDOW(5)};
    for (uint64_t seed = 0; seed < 30; seed++) {
        const struct world *w = update_with_state(before, after, seed);
        const struct world *lost = update(before, after, SNAPSHOT_LOST + seed);
        for (size_t id = 0; id < RECORDS; id++) {
            assert_int_equal(w->rows[id] + w->errors[id], 1);
            assert_true(lost->rows[id] + lost->errors[id] > 0);
        }
    }
}

TEST(an_output_goes_on_with_an_event_time_that_is_behind)
{
    expect_exact((struct text){ARRIVAL, PLAIN}, (struct text){SET("t"), PLAIN});
}

/* In both directions, for the records that pass SOME if a text has it. */
static void expect_no_loss(struct text a, struct text b)
{
    bool is_filtered = strstr(a.first, SOME) || strstr(a.second, SOME);
    for (uint64_t seed = 0; seed < 4 * SEEDS; seed++) {
        const struct world *w = seed < 2 * SEEDS ? update(a, b, seed) : update(b, a, seed);
        for (size_t id = 0; id < RECORDS; id++) {
            bool is_lost = w->rows[id] + w->errors[id] == 0 && (!is_filtered || id % 50 < 10);
            if (is_lost || (w->rows[id] > 1 && !has_warning(w, "both versions"))) {
                fail_msg("%zu is in %u rows, seed %d: %s; %s", id, w->rows[id], (int)seed, a.first,
                         a.second);
            }
        }
    }
}

TEST(a_change_in_front_of_event_time_loses_no_record)
{
    static const char *const seconds[] = {PLAIN, WINDOW(5), STAGGER(30)};
    static const char *const firsts[][2] = {
        {WITHIN(2), WITHIN(20)},
        {INNER("t"), INNER("t - 60000")},
        {SET("t") SOME, SET("t")},
        {JOINED("t + skew"), JOINED("t + skew")},
    };
    for (size_t n = 0; n < 3 * sizeof(firsts) / sizeof(firsts[0]); n++) {
        expect_no_loss((struct text){firsts[n / 3][0], seconds[n % 3]},
                       (struct text){firsts[n / 3][1], seconds[n % 3]});
    }
}

TEST(a_filter_that_kept_a_window_open_loses_no_record)
{
    expect_no_loss((struct text){WITHIN(2), PLAIN SOME " GROUP BY id, " STEP(5)},
                   (struct text){WITHIN(2), WINDOW(5)});
}

TEST(a_new_table_that_only_adds_columns_repeats_no_row)
{
    const struct text set = {SET("t") " LEFT JOIN r ON MOD(id, 2) = k", WINDOW(5)};
    expect_exact(set, set);
    expect_exact((struct text){JOINED("t"), WINDOW(5)}, (struct text){JOINED("t"), WINDOW(5)});
}

TEST(an_update_that_may_repeat_rows_has_a_warning)
{
    const struct world *w =
        update((struct text){WITHIN(2), PLAIN}, (struct text){WITHIN(20), PLAIN}, 1);
    assert_true(has_warning(w, "both versions"));
    w = update((struct text){ARRIVAL, WINDOW(30)}, (struct text){SET("t"), WINDOW(30)}, 1);
    assert_true(has_warning(w, "both versions"));
    w = update((struct text){ARRIVAL, STARTS(30)}, (struct text){ARRIVAL, STARTS(5)}, 1);
    assert_true(has_warning(w, "both versions"));
}

TEST(an_update_that_leaves_times_alone_changes_nothing)
{
    const struct world *w = update((struct text){WITHIN(2), WINDOW(5)},
                                   (struct text){WITHIN(2), WINDOW(5) " HAVING id <> 5"}, 1);
    assert_int_equal(w->warnings.count, 0);
    assert_int_equal(w->handover.reread_ms, 0);
    assert_int_equal(w->handover.rewind_ms, 0);
}

TEST(a_second_event_time_is_marked_unless_it_comes_from_the_first)
{
    const char *again = "SELECT TO_TIMESTAMP(id) AS ROWTIME, id FROM s";
    const struct text texts[] = {{ARRIVAL, again}, {WITHIN(2), STARTS(5)}, {WITHIN(2), again}};
    for (size_t i = 0; i < 3; i++) {
        struct plan *plan = plan_of(texts[i]);
        size_t marked = 0;
        for (size_t k = 0; k < plan->operator_count; k++) {
            marked += plan->operators[k]->is_second_clock;
        }
        assert_int_equal(marked, i == 2);
        assert_int_equal(plan->warnings.count, 0);
        plan_free(plan);
    }
}
