/* Random chains of versions that reject different rows. Each record that all of them accept is in one
 * result. If they get the same rows, no output is drained for a mismatch. */
#include <stdio.h>

#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/world.h"

enum { CHAINS = 320, CLOSING = 6, STEP_RECORDS_MAX = 30 };
static const int64_t START_MS = 1772359200000;

/* ---- texts ---- */

enum clock { ARRIVAL, IN_ORDER, SORTED, WATERMARK, CLOCKS };
/* Where a strict version fails on a bad record; or it only leaves that out. */
enum site { INPUT, VIEW, FILTER, VALUE, NOWHERE, SITES };

#define RESULT         "SELECT SUM($) AS n, LISTAGG(id, '') AS id FROM t WHERE ?"
#define SECONDS(count) "INTERVAL '" count "' SECOND"
#define TUMBLE         " GROUP BY #, TUMBLE(ROWTIME, " SECONDS("@0") ")"
#define SESSION        " GROUP BY #, SESSION(ROWTIME, " SECONDS("1@") ")"
#define RISING         " GROUP BY #, MONOTONIC(x)"

/* $ is a value, ? a filter, # the keys, and @ a digit of a length. */
// clang-format off
static const char *const forms[] = {
    RESULT TUMBLE,
    RESULT SESSION,
    RESULT RISING,
    RESULT RISING ", STEP(t.ROWTIME BY " SECONDS("@0") ")",
    RESULT " WINDOWED BY STAGGER (PARTITION BY # RANGE " SECONDS("@0") ")",
    RESULT " AND k = 0" TUMBLE " UNION ALL " RESULT " AND k > 0" TUMBLE,
    RESULT " AND k = 0" SESSION " UNION ALL " RESULT " AND k > 0" RISING,
    RESULT TUMBLE " HAVING MIN(k) = 0 UNION ALL " RESULT TUMBLE " HAVING MAX(k) > 0",
    ("SELECT SUM(n) AS n, LISTAGG(id, '') AS id FROM (" RESULT TUMBLE ") AS s"
     " GROUP BY STEP(s.ROWTIME BY " SECONDS("60") ")"),
    ("SELECT SUM(n) AS n, LISTAGG(id, '') AS id FROM (" RESULT RISING ") AS s"
     " GROUP BY STEP(s.ROWTIME BY " SECONDS("60") ")"),
    "SELECT $ AS n, id FROM t WHERE ? ORDER BY STEP(t.ROWTIME BY " SECONDS("@0") "), #",
    "SELECT $ AS n, id FROM t WHERE ? ORDER BY MONOTONIC(x), #",
    "SELECT SUM($) OVER (PARTITION BY # RANGE " SECONDS("5") " PRECEDING) AS n, id FROM t WHERE ?",
    ("SELECT a.n, a.id FROM (SELECT $ AS n, k, id FROM t WHERE ?) AS a LEFT JOIN"
     " (SELECT $ AS n, k FROM t WHERE ?) AS b ON a.k = b.k + 9"
     " AND b.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + " SECONDS("1@")),
    ("SELECT SUM(n) AS n, LISTAGG(id, '') AS id FROM (" RESULT SESSION ") AS s"
     " GROUP BY STEP(s.ROWTIME BY " SECONDS("60") ")"),
    ("SELECT a.n, a.id FROM (SELECT $ AS n, k, id FROM t) AS a LEFT JOIN"
     " (SELECT $ AS n, k FROM t WHERE ? AND id = '') AS b ON a.k = b.k"
     " AND b.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + " SECONDS("1@")),
};
// clang-format on
/* In the last form, bad records are the partners, so a good one may be in several pairs. */
enum { FORMS = sizeof(forms) / sizeof(forms[0]), PAIRS = FORMS - 1 };

struct text {
    enum clock clock;
    enum site site;
    size_t form;
    bool is_strict, has_more_keys, is_shorter;
    unsigned factor; /* another one rebuilds the state */
    unsigned target; /* another one moves the output */
    bool is_shared;  /* with an output that does not move */
};

static bool fails_at(const struct text *t, enum site site)
{
    return t->is_strict && t->site == site;
}

static struct sql query_of(const struct text *t)
{
    const struct sql value = sql_of("%u %s d + v", t->factor, fails_at(t, VALUE) ? "/" : "*");
    const char *filter = fails_at(t, FILTER)    ? "1 / d > 0"
                         : fails_at(t, NOWHERE) ? "d > 0"
                                                : "d >= 0";
    const char *keys = t->has_more_keys ? "k, v" : "k";
    const char *const parts[] = {value.text, filter, keys, t->is_shorter ? "1" : "3"},
                      *marks = "$?#@";
    struct sql sql = {""};
    size_t size = 0;
    for (const char *at = forms[t->form]; *at != '\0'; at++) {
        const char other[2] = {*at};
        const char *part = strchr(marks, *at) ? parts[strchr(marks, *at) - marks] : other;
        size += (size_t)snprintf(sql.text + size, SQL_BYTES - size, "%s", part);
        assert_in_range(size, 0, SQL_BYTES - 1);
    }
    return sql;
}

static struct sql outputs_of(const struct text *t)
{
    const struct sql query = query_of(t);
    if (!t->is_shared) {
        return sql_of("CREATE STREAM o WITH ('stream' = 'o%u') AS %s;", t->target, query.text);
    }
    return sql_of("CREATE TABLE z (n BIGINT, id STRING); INSERT INTO z %s;"
                  "CREATE STREAM o WITH ('stream' = 'o%u') AS SELECT n, id FROM z;"
                  "CREATE STREAM c WITH ('stream' = 'c') AS SELECT n FROM z;",
                  query.text, t->target);
}

static struct sql application_of(const struct text *t)
{
    const struct sql outputs = outputs_of(t);
    return sql_of("CREATE TABLE e (id STRING, k INT, d INT, w INT, x INT, ts TIMESTAMP(3)%s);"
                  "CREATE VIEW t AS SELECT %sid, k, d, x, %s AS v FROM e%s; %s"
                  "CREATE STREAM u WITH ('stream' = 'u') AS SELECT %s FROM e;",
                  t->clock == WATERMARK ? ", WATERMARK FOR ts AS ts - " SECONDS("5") : "",
                  t->clock == IN_ORDER || t->clock == SORTED ? "ts AS ROWTIME, " : "",
                  fails_at(t, VIEW) ? "0 / d" : "0 * d",
                  t->clock == SORTED ? " ORDER BY ts WITHIN " SECONDS("5") : "", outputs.text,
                  fails_at(t, INPUT) ? "w" : "k");
}

/* ---- chains ---- */

struct chain {
    struct world world;
    struct rng rng;
    size_t count, seconds;              /* of the records so far */
    size_t second_ms;                   /* arrival time for a second of event time */
    bool has_bad_records, has_outliers; /* those break the order of MONOTONIC */
    bool is_good[RECORDS];
};

/* None is late. Only good records have an ID. */
static void add_record(struct chain *c, size_t pause_s, bool shares_put, bool is_closing)
{
    struct query_record *record = &c->world.records[c->count];
    bool is_bad = rng_once_in(&c->rng, 5) && c->has_bad_records && !is_closing;
    size_t s = c->seconds += pause_s, key = rng_below(&c->rng, 3);
    size_t value =
        rng_once_in(&c->rng, 4) && is_bad && c->has_outliers ? rng_below(&c->rng, 30) : s / 25;
    const struct sql id = sql_of("%zu ", c->count);
    c->is_good[c->count] = !is_bad && !is_closing;
    record->arrival_ms =
        shares_put ? record[-1].arrival_ms : START_MS + (int64_t)(s * c->second_ms + c->count);
    int size = snprintf(
        record->text, QUERY_RECORD_BYTES,
        "{\"id\":\"%s\",\"k\":%zu,\"d\":%d,\"w\":%s,\"x\":%zu,\"ts\":\"2026-01-01 %02zu:%02zu:%02zu\"}",
        c->is_good[c->count] ? id.text : "", is_closing ? c->count % 2 : key, !is_bad,
        is_bad ? "\"bad\"" : "1", value, s / 3600, s / 60 % 60, s % 60);
    assert_in_range(size, 0, QUERY_RECORD_BYTES - 1);
    c->count++;
}

/* Runs the version on further records. The last of them is the next version's first. */
static void run_version(struct chain *c, const struct version *v)
{
    for (uint64_t left = rng_between(&c->rng, 1, STEP_RECORDS_MAX); left > 0; left--) {
        size_t pause_s = rng_below(&c->rng, 9);
        add_record(c, pause_s, rng_once_in(&c->rng, 2) && left > 1, false);
    }
    world_run(&c->world, v, c->count - 1);
}

enum accident { NO_ACCIDENT, FAILED_DRAINS, LOST_SNAPSHOTS };

/* `moves`: each version writes to a new stream. */
static bool run_chain(uint64_t seed, size_t versions, bool reports, bool moves,
                      enum accident accident)
{
    const bool cancels = accident == FAILED_DRAINS;
    static struct chain c;
    struct world *w = &c.world;
    struct text t = {.clock = (enum clock)(seed % CLOCKS),
                     .site = (enum site)(seed / CLOCKS % SITES),
                     .form = seed / CLOCKS / SITES % FORMS,
                     .is_shared = moves && seed % 3 == 0};
    size_t lost = 0, repeated = 0, first = 0;
    memset(&c, 0, sizeof(c));
    w->cancels_drains = cancels;
    rng_init(&c.rng, seed);
    c.has_bad_records = !rng_once_in(&c.rng, 5);
    c.second_ms = t.clock != ARRIVAL && rng_once_in(&c.rng, 2) ? MS_MINUTE : MS_SECOND;
    c.has_outliers = t.site != NOWHERE;
    add_record(&c, 0, false, false);
    for (size_t i = 0; i < versions; i++) {
        t.is_strict = rng_once_in(&c.rng, 2);
        t.factor += !rng_once_in(&c.rng, 4);
        t.has_more_keys ^= rng_once_in(&c.rng, 5);
        t.is_shorter |= rng_once_in(&c.rng, 6);
        t.target += moves;
        memset(w->marks, 0, moves ? sizeof(w->marks) : 0);
        w->versions[i].sql = application_of(&t);
        if (i > 0) {
            world_update(w, &w->versions[i]);
            assert_true(w->versions[i].mismatched == 0 || c.has_bad_records || t.site == FILTER ||
                        t.site == NOWHERE || cancels);
        }
        if (accident == LOST_SNAPSHOTS && i > 0 && rng_once_in(&c.rng, 2)) {
            if (rng_once_in(&c.rng, 2)) {
                run_version(&c, &w->versions[i]);
            }
            world_lose_snapshot(w, &w->versions[i]);
        }
        run_version(&c, &w->versions[i]);
    }
    for (size_t i = 0; i <= CLOSING; i++) {
        add_record(&c, 3600, false, true);
    }
    world_run(w, &w->versions[versions - 1], c.count - 1);
    buf_release(&w->state);
    for (size_t id = c.count; id-- > 0;) {
        bool is_lost = c.is_good[id] && w->rows[id] == 0,
             is_repeated = w->rows[id] > 1 && t.form != PAIRS && !cancels && !w->has_lost_history;
        lost += is_lost;
        repeated += is_repeated;
        first = is_lost || is_repeated ? id : first;
    }
    if (reports && lost + repeated > 0) {
        print_message("seed %zu: %zu lost, %zu repeated, first %zu (writers %#x)\n", (size_t)seed,
                      lost, repeated, first, w->writers[first]);
        world_print(w, versions);
    }
    return lost + repeated == 0;
}

static bool is_exact(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, false, NO_ACCIDENT);
}

static bool moves_exactly(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, true, NO_ACCIDENT);
}

static bool rewinds_without_loss(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, seed % 7 < 2, FAILED_DRAINS);
}

static bool survives_lost_snapshots(uint64_t seed, size_t versions, bool reports)
{
    return run_chain(seed, versions, reports, false, LOST_SNAPSHOTS);
}

TEST(a_lost_snapshot_loses_no_record_and_repeats_none_without_consent)
{
    assert_int_equal(world_count_failures(survives_lost_snapshots, CHAINS), 0);
}

TEST(a_cancelled_drain_loses_no_record)
{
    assert_int_equal(world_count_failures(rewinds_without_loss, CHAINS), 0);
}

TEST(an_output_that_moves_counts_each_record_once)
{
    assert_int_equal(world_count_failures(moves_exactly, CHAINS), 0);
}

TEST(records_that_all_versions_accept_count_once)
{
    assert_int_equal(world_count_failures(is_exact, CHAINS), 0);
}

TEST(an_output_that_moves_after_a_drain_keeps_its_sorted_rows)
{
    assert_true(moves_exactly(2782, 4, true));
}

TEST(a_shorter_join_counts_the_pairs_that_it_has_dropped)
{
    assert_true(is_exact(102396, 3, true));
}

TEST(a_drained_session_stays_closed_in_a_branch_without_rows)
{
    assert_true(is_exact(104133, 3, true));
}

TEST(a_pair_of_the_old_version_hides_no_row_of_the_same_time)
{
    assert_true(is_exact(202239, 4, true));
}

TEST(a_corrected_expression_counts_as_history)
{
    assert_true(survives_lost_snapshots(493, 2, true));
}
