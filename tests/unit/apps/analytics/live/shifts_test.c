/* A rebuild without the oldest records either reports a possible shift, or continues with exactly the rows of a
 * course that has had all. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/analytics/live/course.h"
#include "base/crc32c.h"
#include "base/rng.h"
#include "tests/support/sanitizer.h"
#include "tests/support/test.h"

enum { RECORDS = 400, FIRST_READ = 40, SEEDS = IS_SANITIZED ? 2 : 10, KINDS = 4 };

#define TABLE "CREATE TABLE f (k INT, v INT, ts TIMESTAMP(3)"
#define STAGGER \
    "SELECT k, SUM(v) AS n FROM t WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
#define OVER(query, window) "SELECT k, SUM(n) AS n FROM (" query ") AS z GROUP BY k, " window
#define STEP(seconds)       "STEP(z.ROWTIME BY INTERVAL '" #seconds "' SECOND)"

static const char *const SOURCES[KINDS] = {
    TABLE "); CREATE VIEW t AS SELECT k, v FROM f;",
    TABLE ", WATERMARK FOR ts AS ts - INTERVAL '5' SECOND); CREATE VIEW t AS SELECT k, v FROM f;",
    TABLE "); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v FROM f;",
    TABLE
    "); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v FROM f ORDER BY ts WITHIN INTERVAL '5' SECOND;",
};
static const char *const QUERIES[KINDS] = {
    STAGGER,
    OVER(STAGGER, STEP(60)),
    OVER(STAGGER, "SESSION(z.ROWTIME, INTERVAL '25' SECOND)"),
    OVER(OVER(STAGGER, STEP(30)), STEP(45)),
};

struct input_records {
    int64_t arrivals_ms[RECORDS];
    char texts[RECORDS][96];
    size_t resume;
};

/* Three keys are active at a time, and one is replaced now and then. */
static void generate(struct input_records *in, uint64_t seed)
{
    struct rng rng;
    rng_init(&rng, seed);
    size_t keys[] = {0, 1, 2};
    uint64_t second = 10;
    for (size_t i = 0; i < RECORDS; i++) {
        size_t *key = &keys[rng_below(&rng, 3)];
        *key = rng_below(&rng, 25) == 0 ? rng_below(&rng, 8) : *key;
        second += 1 + rng_below(&rng, 3);
        uint64_t event = second - rng_below(&rng, 4);
        in->arrivals_ms[i] = 20000 * MS_DAY + (int64_t)second * MS_SECOND;
        (void)snprintf(in->texts[i], sizeof(in->texts[i]),
                       "{\"k\":%zu,\"v\":%zu,\"ts\":\"2024-01-01 00:%02" PRIu64 ":%02" PRIu64 "\"}",
                       *key, i, event / 60, event % 60);
    }
    in->resume = 2 * (size_t)FIRST_READ + rng_below(&rng, 200);
}

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    uint32_t *checksum = context;
    (void)shard;
    (void)marks;
    for (size_t r = 0; stream != 0 && r < rows->count; r++) {
        const int64_t row[] = {batch_time(rows, r),
                               rows->columns[COLUMN_FIRST + 1].cells[r].integer};
        *checksum = crc32c(*checksum, row, sizeof(row));
    }
}

/* Returns a checksum of the rows after the position; 0: the watch has stopped it. */
static uint32_t run_from(const char *sql, const struct input_records *in, size_t first,
                         bool watches)
{
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    uint32_t checksum = 1;
    struct course course;
    assert_non_null(plan);
    const struct course_options options = {.plan = plan,
                                           .resume_ms = in->arrivals_ms[in->resume],
                                           .rows = on_rows,
                                           .context = &checksum};
    assert_true(course_init(&course, &options));
    assert_int_equal(course_add(&course, 0), 0);
    if (watches) {
        shifts_watch(&course.shifts, plan, in->arrivals_ms[first], 0);
    }
    for (size_t i = first; i < RECORDS && !course.is_short; i++) {
        struct task_record record = {.time_ms = in->arrivals_ms[i],
                                     .data = bytes_of_string(in->texts[i])};
        merge_set(&course.merge, 0, record.time_ms, true);
        course_put(&course, 0, 0, &record);
    }
    course_settle(&course);
    checksum = course.shifted_outputs != 0 ? 0 : checksum;
    course_release(&course);
    plan_free(plan);
    return checksum;
}

TEST(a_rebuild_is_exact_unless_it_reports_a_shift)
{
    static struct input_records in;
    size_t exact = 0, prevented = 0;
    for (size_t i = 0; i < (size_t)KINDS * KINDS; i++) {
        char sql[1024];
        (void)snprintf(sql, sizeof(sql), "%s CREATE STREAM s WITH ('stream' = 's') AS %s;",
                       SOURCES[i / KINDS], QUERIES[i % KINDS]);
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            generate(&in, seed + i * SEEDS);
            uint32_t whole = run_from(sql, &in, 0, false),
                     part = run_from(sql, &in, FIRST_READ, true);
            if (part != 0 && part != whole) {
                fail_msg("seed %" PRIu64 ": %s", seed, sql);
            }
            exact += part != 0;
            prevented += part == 0 && run_from(sql, &in, FIRST_READ, false) != whole;
        }
    }
    assert_true(exact > (size_t)KINDS * SEEDS && prevented > 0);
}
