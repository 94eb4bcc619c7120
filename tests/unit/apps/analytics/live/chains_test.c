/* Random chains of updates put each record into one result. The texts are those of
 * tests/system/test_sql_chains.py. */
#include <stdio.h>

#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/world.h"

enum { CHAINS = 150 };
static const int64_t START_MS = 1772359200000;

/* ---- texts ---- */

enum kind { ROWS, WINDOW, CHAIN, UNION, HALF, HAVING, LAST, FRAME, RANGE, SORTED, KINDS };

struct text {
    enum kind kind;
    int first, second, delay;
    const char *split, *keys;
    bool has_starts;
};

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

static struct sql application_of(const struct text *t, size_t target)
{
    const struct sql query = query_of(t);
    return sql_of("CREATE TABLE e (id STRING, k INT, w INT, ts TIMESTAMP(3),"
                  " WATERMARK FOR ts AS ts - INTERVAL '%d' SECOND);"
                  "CREATE STREAM o WITH ('stream' = 'o%zu') AS %s;",
                  t->delay, target, query.text);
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

/* Whether a new window is meant to include written records: see docs/using/analytics.md. */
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

/* Runs the chain's first versions. In some chains, each writes to a new stream. */
static bool run_chain(uint64_t seed, size_t versions, bool reports, bool cancels)
{
    const bool moves = seed % 3 == 0;
    enum { CLOSING = 4 };
    static struct world w;
    struct rng rng;
    struct text texts[VERSIONS] = {0};
    size_t ends[VERSIONS], lost = 0, repeated = 0, first = 0, refilled = 0;
    memset(&w, 0, sizeof(w));
    w.cancels_drains = cancels;
    rng_init(&rng, seed);
    enum kind least = seed % 4 == 0 ? FRAME : ROWS; /* these seldom hold a row at an update */
    vary(&texts[0], &rng, 1, least);
    ends[0] = rng_between(&rng, 10, 120);
    for (size_t i = 1; i < VERSIONS; i++) {
        texts[i] = next_text(&texts[i - 1], &rng, least);
        ends[i] = ends[i - 1] + rng_between(&rng, 1, rng_once_in(&rng, 2) ? 15 : 120);
    }
    size_t count = ends[versions - 1];
    make_records(&w, &rng, count, count + CLOSING);
    w.versions[0].sql = application_of(&texts[0], 0);
    for (size_t i = 1; i < versions; i++) {
        w.versions[i].sql = application_of(&texts[i], moves ? i : 0);
        world_run(&w, &w.versions[i - 1], ends[i - 1]);
        memset(w.marks, 0, moves ? sizeof(w.marks) : 0);
        world_update(&w, &w.versions[i]);
        bool is_new = moves && texts[i - 1].kind == ROWS;
        if (is_new || (!w.versions[i].drains && refills(&texts[i - 1], &texts[i]))) {
            refilled = w.count;
        }
    }
    world_run(&w, &w.versions[versions - 1], count + CLOSING);
    buf_release(&w.state);
    for (size_t id = count; id-- > 0;) {
        lost += w.rows[id] == 0;
        bool is_repeated = w.rows[id] > 1 && id >= refilled && !cancels;
        repeated += is_repeated;
        first = w.rows[id] == 0 || is_repeated ? id : first;
    }
    if (reports && lost + repeated > 0) {
        print_message("seed %zu: %zu lost, %zu repeated, first %zu (writers %#x)\n", (size_t)seed,
                      lost, repeated, first, w.writers[first]);
        world_print(&w, versions);
    }
    return lost + repeated == 0;
}

static bool is_exact(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, false);
}

static bool rewinds_without_loss(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, true);
}

TEST(a_cancelled_drain_loses_no_record)
{
    assert_int_equal(world_count_failures(rewinds_without_loss, CHAINS / 3), 0);
}

TEST(kept_windows_rewind_for_a_cancelled_drain)
{
    assert_true(rewinds_without_loss(785, VERSIONS, true));
}

TEST(random_chains_count_each_record_once)
{
    assert_int_equal(world_count_failures(is_exact, CHAINS), 0);
}
