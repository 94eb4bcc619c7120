/* When a course stops following a drain. It gets a record each second. */
#include <stdio.h>

#include "apps/analytics/definition/definition.h"
#include "apps/analytics/live/course.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"

enum { DRAINED = 100, RECORDS = 300 };

static int64_t arrival_ms(int id)
{
    return 1772359200000 + (int64_t)id * 1000;
}

static void ignore_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                        const struct weir_mark *marks)
{
    (void)context;
    (void)shard;
    (void)stream;
    (void)rows;
    (void)marks;
}

static void begin(struct course *course, const char *sql, struct course_options options)
{
    struct sql_errors errors = {0};
    options.plan = plan_new(bytes_of_string(sql), NULL, &errors);
    options.rows = ignore_rows;
    assert_non_null(options.plan);
    assert_true(course_init(course, &options));
    assert_int_equal(course_add(course, 0), 0);
}

static void feed(struct course *course, int id)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "{\"id\":%d,\"t\":%lld}", id,
                   (long long)(arrival_ms(id) - MS_HOUR));
    struct task_record record = {.time_ms = arrival_ms(id), .data = bytes_of_string(text)};
    course_put(course, 0, 0, &record);
    merge_set(&course->merge, 0, arrival_ms(id + 1), true);
    course_settle(course);
}

static void end(struct course *course)
{
    assert_null(task_failure(course->task));
    course_release(course);
    plan_free(course->options.plan);
}

/* The record at which the drain is over. */
static int end_of_drain(const char *sql)
{
    struct course course;
    struct buf state = {0};
    struct drain drain = {0};
    int id = 0;
    begin(&course, sql, (struct course_options){0});
    while (id < DRAINED) {
        feed(&course, id++);
    }
    memset(drain.closes, true, sizeof(drain.closes));
    course_drain(&course, &drain);
    assert_true(course_save(&course, write_state, &state));
    end(&course);
    struct reader in = reader_of(buf_bytes(&state));
    begin(&course, sql,
          (struct course_options){.resume_ms = arrival_ms(id), .from_ms = FROM_MS_DRAINED});
    assert_int_equal(course_restore(&course, arrival_ms(id), read_state, &in), STATUS_OK);
    while (id < RECORDS && course_follows_drain(&course, arrival_ms(id))) {
        feed(&course, id++);
    }
    end(&course);
    buf_release(&state);
    return id;
}

#define SECONDS(n) "INTERVAL '" #n "' SECOND"
#define DELAY(delay)                                                                   \
    "CREATE TABLE e (id INT, t BIGINT, k AS MOD(id, 7), ts AS TO_TIMESTAMP_LTZ(t, 3)," \
    " WATERMARK FOR ts AS ts - " delay ");"
#define COUNTS(name) \
    "CREATE STREAM " name " WITH ('stream' = '" name "') AS SELECT k, COUNT(*) AS n FROM e "
#define WINDOW(kind, n, where) \
    COUNTS("o") "WHERE " where " GROUP BY k, " kind "(ts, " SECONDS(n) ");"

TEST(a_drain_is_over_when_no_window_can_get_its_records)
{
    static const struct {
        const char *sql;
        int first; /* record at which none can */
    } cases[] = {
        {DELAY(SECONDS(2)) WINDOW("TUMBLE", 30, "TRUE"), 122},
        {DELAY(SECONDS(50)) WINDOW("TUMBLE", 5, "TRUE"), 150},
        {DELAY(SECONDS(2)) WINDOW("TUMBLE", 5, "id < 0"), 102},
        {DELAY(SECONDS(2) " IDLE " SECONDS(30)) WINDOW("TUMBLE", 30, "TRUE"), 122},
        {DELAY(SECONDS(2)) WINDOW("TUMBLE", 30, "TRUE") COUNTS("p") "GROUP BY k;", 122},
        {DELAY(SECONDS(2)) WINDOW("SESSION", 2, "TRUE"), 103},
        {DELAY(SECONDS(2)) WINDOW("SESSION", 9, "id < 200"), 210},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_in_range(end_of_drain(cases[i].sql), cases[i].first, cases[i].first + 70);
    }
}

TEST(a_snapshot_forgets_the_skipped_rows_once_the_watermark_has_released_them)
{
    struct course course;
    struct buf saved = {0};
    begin(&course, DELAY(SECONDS(5)) WINDOW("TUMBLE", 30, "TRUE"), (struct course_options){0});
    struct flow *flow = &course.options.plan->flow;
    flow->drained_ms = arrival_ms(3);
    for (int id = 0; id < 30; id++) {
        feed(&course, id);
        assert_true(course_save(&course, write_state, &saved));
        assert_true(id >= 7 || flow->drained_ms != 0);
    }
    assert_int_equal(flow->drained_ms, 0);
    end(&course);
    buf_release(&saved);
}
