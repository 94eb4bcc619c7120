/* Random chains of updates put each record into one result. The texts are those of
 * tests/system/test_sql_chains.py, and the steps those of apps/analytics/server/migration.c.
 * WEIR_TEST_SEED is the first chain, and WEIR_TEST_CHAINS their number. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/handover.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"
#include "tests/unit/apps/analytics/live/queries.h"

enum { CHAINS = 150, VERSIONS = 5, RECORDS = 130 * VERSIONS, SQL_BYTES = 2048 };
static const int64_t START_MS = 1772359200000;

/* ---- texts ---- */

enum kind { ROWS, WINDOW, CHAIN, UNION, HALF, HAVING, LAST, FRAME, RANGE, SORTED, KINDS };

struct text {
    enum kind kind;
    int first, second, delay;
    const char *split, *keys;
    bool has_starts;
};

struct sql {
    char text[SQL_BYTES];
};

__attribute__((format(printf, 1, 2))) static struct sql sql_of(const char *format, ...)
{
    struct sql sql;
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(sql.text, sizeof(sql.text), format, arguments);
    va_end(arguments);
    assert_in_range(size, 0, SQL_BYTES - 1);
    return sql;
}

#define IDS     "LISTAGG(id, '') AS id"
#define MINUTES "INTERVAL '%d' MINUTE"
#define STEP    "STEP(s.ROWTIME BY " MINUTES ")"
#define BY_BOTH " FROM e GROUP BY k, w, TUMBLE(ts, " MINUTES ")"
#define OVER    "SELECT COUNT(*) OVER (PARTITION BY %s ORDER BY ts "

static struct sql window_of(const struct text *t, int length, const char *source, const char *where)
{
    if (t->has_starts) {
        return sql_of("SELECT " STEP " AS ROWTIME, " IDS " FROM %s s WHERE %s GROUP BY %s, " STEP,
                      length, source, where, t->keys, length);
    }
    return sql_of("SELECT " IDS " FROM %s WHERE %s GROUP BY %s, TUMBLE(ts, " MINUTES ")", source,
                  where, t->keys, length);
}

/* The last column lists the row's records. */
static struct sql query_of(const struct text *t)
{
    const struct sql rest = sql_of("NOT (%s)", t->split);
    const struct sql some = window_of(t, t->first, "e", t->split);
    const struct sql others = window_of(t, t->second, "e", rest.text);
    const struct sql inner =
        sql_of("(SELECT k, w, " IDS ", TUMBLE_ROWTIME(ts, " MINUTES ") AS ts" BY_BOTH ")", t->first,
               t->first);
    switch (t->kind) {
    case WINDOW:
        return window_of(t, t->first, "e", "TRUE");
    case CHAIN:
        return window_of(t, t->second, inner.text, "TRUE");
    case UNION:
        return sql_of("%s UNION ALL %s", some.text, others.text);
    case HALF:
        return sql_of("%s UNION ALL SELECT id FROM e WHERE %s", some.text, rest.text);
    case LAST:
        return sql_of("SELECT id FROM e WHERE %s UNION ALL %s", rest.text, some.text);
    case HAVING:
        return sql_of("SELECT " IDS BY_BOTH " HAVING %s UNION ALL SELECT " IDS BY_BOTH " HAVING %s",
                      t->first, t->split, t->second, rest.text);
    case FRAME:
        return sql_of(OVER "ROWS 1 PRECEDING) AS c, id FROM e", t->keys);
    case RANGE:
        return sql_of(OVER "RANGE INTERVAL '%d' SECOND PRECEDING) AS c, id FROM e", t->keys,
                      t->first);
    case SORTED:
        return sql_of("SELECT ts, id FROM e ORDER BY ts, id");
    case ROWS:
    case KINDS:
        break;
    }
    return sql_of("SELECT id FROM e WHERE TRUE");
}

static struct plan *plan_of(const struct text *t)
{
    struct sql_errors errors = {0};
    const struct sql query = query_of(t);
    const struct sql sql = sql_of("CREATE TABLE e (id STRING, k INT, w INT, ts TIMESTAMP(3),"
                                  " WATERMARK FOR ts AS ts - INTERVAL '%d' SECOND);"
                                  "CREATE STREAM o WITH ('stream' = 'o') AS %s;",
                                  t->delay, query.text);
    struct plan *plan = plan_new(bytes_of_string(sql.text), NULL, &errors);
    if (!plan) {
        fail_msg("%s: %s", query.text, errors.list[0].text);
    }
    return plan;
}

/* Each property is chosen anew once in `odds` times. */
static void vary(struct text *t, struct rng *rng, unsigned odds, enum kind least)
{
    static const int lengths[] = {1, 2, 3, 6, 5}, delays[] = {5, 20, 100};
    static const char *const splits[] = {"w < 1", "w < 2", "w > 0"}, *const keys[] = {"k", "w",
                                                                                      "k, w"};
    t->kind = rng_once_in(rng, odds) ? (enum kind)(least + rng_below(rng, KINDS - least)) : t->kind;
    t->first = rng_once_in(rng, odds) ? lengths[rng_below(rng, 4)] : t->first;
    t->second = rng_once_in(rng, odds) ? lengths[rng_below(rng, 5)] : t->second;
    t->delay = rng_once_in(rng, odds) ? delays[rng_below(rng, 3)] : t->delay;
    t->split = rng_once_in(rng, odds) ? splits[rng_below(rng, 3)] : t->split;
    t->keys = rng_once_in(rng, odds) ? keys[rng_below(rng, 3)] : t->keys;
    t->has_starts = rng_once_in(rng, odds) ? rng_once_in(rng, 2) : t->has_starts;
}

/* Whether a new window is meant to include written records: see "Updates" in sql-time.md. */
static bool refills(const struct text *a, const struct text *b)
{
    return (a->kind == ROWS && b->kind >= WINDOW && b->kind <= HAVING && b->kind != HALF) ||
           (a->kind == FRAME && b->kind >= WINDOW && b->kind <= LAST) ||
           (a->kind == WINDOW && b->kind == WINDOW && a->first % b->first != 0);
}

static struct text next_text(const struct text *old, struct rng *rng, enum kind least)
{
    for (;;) {
        struct text t = *old;
        vary(&t, rng, (unsigned)rng_between(rng, 1, 5), least);
        const struct sql a = query_of(old), b = query_of(&t);
        if (t.delay != old->delay || strcmp(a.text, b.text) != 0) {
            return t;
        }
    }
}

/* ---- a worker ---- */

struct version {
    struct text text;
    struct definition_body body;
    char generations[16];
    size_t start; /* its first record */
    bool drains, follows_drain;
};

struct world {
    struct query_record records[RECORDS + 1];
    struct version versions[VERSIONS];
    size_t count; /* of records that were read */
    struct position position;
    struct buf state; /* empty: there is no snapshot */
    struct course course;
    const struct version *writer;
    struct weir_mark marks[VERSIONS + 1], drain_mark, *mark; /* of the producers' identities */
    unsigned rows[RECORDS], writers[RECORDS];                /* a count, and bits by version */
};

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    struct world *w = context;
    const struct plan *plan = w->course.options.plan;
    (void)shard;
    for (size_t r = 0; stream == plan->outputs[0].stream && r < rows->count; r++) {
        if (marks[r].high > w->mark->high ||
            (marks[r].high == w->mark->high && marks[r].low > w->mark->low)) {
            struct bytes ids =
                rows->columns[COLUMN_FIRST + plan->streams[stream].count - 1].cells[r].text;
            *w->mark = marks[r];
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
                                           .rows = on_rows,
                                           .context = w};
    w->writer = v;
    w->mark = &w->marks[handover_generation(v->body.handover.generations, 0)];
    assert_true(course_init(&w->course, &options));
    if (restores) {
        assert_int_equal(course_restore(&w->course, options.resume_ms, read_state, &in), STATUS_OK);
    }
    assert_int_equal(course_add(&w->course, 0), 0);
}

static void end(struct world *w)
{
    assert_null(task_failure(w->course.task));
    assert_false(w->course.is_short);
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

static void run(struct world *w, const struct version *v, size_t until)
{
    struct plan *plan = plan_of(&v->text);
    bool restores = w->state.size > 0;
    begin(w, v, plan, restores);
    feed(w, restores ? w->count : 0, until);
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
    struct plan *plan = plan_of(&old->text);
    begin(w, old, plan, true);
    w->drain_mark = (struct weir_mark){0};
    w->mark = &w->drain_mark;
    course_drain(&w->course, drain);
    end(w);
    plan_free(plan);
}

/* As migration_start() and migration_save(). */
static void migrate(struct world *w, const struct version *v, const struct handover_update *change,
                    struct plan_diff *diff, const struct drain *drain)
{
    struct reader in = reader_of(buf_bytes(&w->state));
    struct buf marks = {0};
    int64_t last_ms[PLAN_STREAMS_MAX];
    bool reads_input = v->drains || diff->rebuilt > 0 || w->position.time_ms < change->now_ms;
    struct plan *unused = plan_of(&v->text);
    struct task *unused_task = task_new(unused, &(struct task_limits){0}, NULL, NULL);
    struct task *old = task_new(change->before, &(struct task_limits){0}, NULL, NULL);
    begin(w, v, change->after, false);
    assert_int_equal(task_restore(old, &marks, read_state, &in), STATUS_OK);
    course_last_times(buf_bytes(&marks), change->before->stream_count, last_ms);
    assert_true(!reads_input || handover_close(change, drain, last_ms, &w->course.closed));
    clocks_link(diff, drain, v->follows_drain);
    if (!v->follows_drain && w->position.time_ms >= change->now_ms) {
        clocks_hold_windows(diff, drain, false);
    }
    assert_true(!v->follows_drain || drain_inherit_skips(change->before, change->after));
    plan_diff_inherit(diff);
    if (reads_input) {
        plan_diff_isolate(diff);
        feed(w, 0, w->count);
    }
    if (v->drains) {
        course_empty(&w->course, drain, diff, unused);
    }
    w->state.size = 0;
    const struct task_migration migration = {diff, old, change->now_ms, change->now_ms};
    assert_true(course_migrate(&w->course, &migration, buf_bytes(&marks), write_state, &w->state));
    w->position.from_ms = v->drains || v->follows_drain ? FROM_MS_DRAINED : TRAIL_BEGINNING;
    w->position.time_ms = change->now_ms;
    end(w);
    task_free(old);
    task_free(unused_task);
    plan_free(unused);
    buf_release(&marks);
}

/* As migration_plan(). */
static void update(struct world *w, struct version *v)
{
    const struct version *old = v - 1;
    struct transition transition;
    v->body = old->body;
    v->start = w->count;
    v->follows_drain = w->position.from_ms == FROM_MS_DRAINED;
    const struct handover_update change = {.before = plan_of(&old->text),
                                           .after = plan_of(&v->text),
                                           .now_ms = w->position.time_ms,
                                           .version = (uint32_t)(v - w->versions) + 1,
                                           .body_before = &old->body,
                                           .body_after = &v->body,
                                           .has_snapshots = true,
                                           .follows_drain = v->follows_drain};
    struct plan_diff diff = {.before.plan = change.before, .after.plan = change.after};
    struct handover *handover = &v->body.handover;
    assert_true(handover_plan(&change, handover, &transition, &(struct sql_errors){0}));
    assert_int_equal(transition.repeating, 0);
    memcpy(v->generations, handover->generations.data, handover->generations.size);
    handover->generations = bytes_of_string(v->generations);
    assert_true(plan_diff(&diff, true));
    v->drains =
        transition.drain.outputs != 0 && (change.after->has_state || handover->rewind_ms != 0);
    if (v->drains) {
        drain_old(w, old, &transition.drain);
    }
    if (diff.kept == 0 || diff.rebuilt + diff.dropped > 0 || transition.reroutes) {
        w->position = handover_position(handover, w->position);
    }
    if (v->drains && !transition.rewinds) {
        w->position.time_ms = change.now_ms;
    }
    if (change.after->has_state) {
        migrate(w, v, &change, &diff, &transition.drain);
    } else {
        w->state.size = 0;
    }
    arena_release(&diff.arena);
    plan_free(change.before);
    plan_free(change.after);
}

/* ---- chains ---- */

/* None is late. Those from `count` on have no ID, and close all windows. */
static void make_records(struct world *w, struct rng *rng, size_t count, size_t total)
{
    int64_t arrival = START_MS, pause = rng_once_in(rng, 2) ? 20 : 8000;
    for (size_t i = 0, clock = 0; i <= total; i++) {
        char id[24] = "";
        arrival += 1 + (int64_t)rng_below(rng, (uint64_t)pause);
        clock += i < count ? rng_below(rng, 9) : 3600;
        size_t s = clock + rng_below(rng, 4), key = rng_below(rng, 12);
        if (i < count) {
            (void)snprintf(id, sizeof(id), "%zu ", i);
        }
        w->records[i].arrival_ms = arrival;
        int size =
            snprintf(w->records[i].text, QUERY_RECORD_BYTES,
                     "{\"id\":\"%s\",\"k\":%zu,\"w\":%zu,\"ts\":\"2026-01-01 %02zu:%02zu:%02zu\"}",
                     id, key / 3, (i < count ? key : i) % 3, s / 3600, s / 60 % 60, s % 60);
        assert_in_range(size, 0, QUERY_RECORD_BYTES - 1);
    }
}

static void print_version(const struct version *v)
{
    static const char *const names[KINDS] = {"rows",   "window", "chain", "union", "half",
                                             "having", "last",   "frame", "range", "sorted"};
    const struct text *t = &v->text;
    print_message("  at %zu: %s %d %d (%s) (%s) delay %d%s%s%s\n", v->start, names[t->kind],
                  t->first, t->second, t->split, t->keys, t->delay, t->has_starts ? ", starts" : "",
                  v->follows_drain ? ", follows" : "", v->drains ? ", drains" : "");
}

/* Runs the chain's first versions. */
static bool is_exact(uint64_t seed, size_t versions, bool reports)
{
    enum { CLOSING = 4 };
    static struct world w;
    struct rng rng;
    size_t ends[VERSIONS], lost = 0, repeated = 0, first = 0, refilled = 0;
    memset(&w, 0, sizeof(w));
    rng_init(&rng, seed);
    enum kind least = seed % 4 == 0 ? FRAME : ROWS; /* these seldom hold a row at an update */
    vary(&w.versions[0].text, &rng, 1, least);
    ends[0] = rng_between(&rng, 10, 120);
    for (size_t i = 1; i < VERSIONS; i++) {
        w.versions[i].text = next_text(&w.versions[i - 1].text, &rng, least);
        ends[i] = ends[i - 1] + rng_between(&rng, 1, rng_once_in(&rng, 2) ? 15 : 120);
    }
    size_t count = ends[versions - 1];
    make_records(&w, &rng, count, count + CLOSING);
    for (size_t i = 1; i < versions; i++) {
        run(&w, &w.versions[i - 1], ends[i - 1]);
        update(&w, &w.versions[i]);
        if (!w.versions[i].drains && refills(&w.versions[i - 1].text, &w.versions[i].text)) {
            refilled = w.count;
        }
    }
    run(&w, &w.versions[versions - 1], count + CLOSING);
    buf_release(&w.state);
    for (size_t id = count; id-- > 0;) {
        lost += w.rows[id] == 0;
        bool is_repeated = w.rows[id] > 1 && id >= refilled;
        repeated += is_repeated;
        first = w.rows[id] == 0 || is_repeated ? id : first;
    }
    if (reports && lost + repeated > 0) {
        print_message("seed %zu: %zu lost, %zu repeated, first %zu (writers %#x)\n", (size_t)seed,
                      lost, repeated, first, w.writers[first]);
        for (size_t i = 0; i < versions; i++) {
            print_version(&w.versions[i]);
        }
    }
    return lost + repeated == 0;
}

/* Prints the shortest start of the chain that fails. */
static bool fails(uint64_t seed)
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

TEST(random_chains_count_each_record_once)
{
    uint64_t first = setting("WEIR_TEST_SEED", 1), failures = 0;
    for (uint64_t i = 0; i < setting("WEIR_TEST_CHAINS", CHAINS); i++) {
        failures += fails(first + i);
    }
    assert_int_equal(failures, 0);
}
