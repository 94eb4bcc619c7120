/* Which plans are divided by key, and the bytes between their tasks. live/tasks_test.c has the
 * failures. */
#include "apps/analytics/exchange/exchange.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "lib/sql/plan/partition.h"
#include "tests/support/test.h"

#define MINUTE       "STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
#define RECENT       "RANGE INTERVAL '1' MINUTE PRECEDING"
#define SECOND_INPUT "CREATE INPUT t (m BIGINT, j VARCHAR(8)) FROM STREAM 't' FORMAT JSON;"

static struct plan *plan_of(const char *more, const char *query, const char *key)
{
    static char code[2048];
    struct sql_errors errors = {0};
    (void)snprintf(
        code, sizeof(code),
        "CREATE INPUT s (k VARCHAR(8), n BIGINT) FROM STREAM 's' FORMAT JSON; %s"
        "CREATE STREAM o (a VARCHAR(8), b BIGINT); CREATE PUMP p AS INSERT INTO o SELECT STREAM %s;"
        "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON %s;",
        more, query, key);
    struct plan *plan =
        plan_new(bytes_of_string(code), &(struct plan_given){.rules = SQL_RULES_1}, &errors);
    if (!plan) {
        fail_msg("%s: %s", query, errors.list[0].text);
    }
    return plan;
}

TEST(a_plan_is_divided_by_the_columns_that_all_its_state_and_outputs_share)
{
    const struct {
        const char *more, *query, *key;
        uint64_t first, second;
    } cases[] = {
        {"", "k, COUNT(*) FROM s GROUP BY k, " MINUTE, "", 1, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, n, " MINUTE, "", 3, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, n, " MINUTE, "KEY (a)", 1, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, " MINUTE, "KEY (b)", 0, 0},
        {"", "UPPER(k), COUNT(*) FROM s GROUP BY UPPER(k), " MINUTE, "", 0, 0},
        {"",
         "k, COUNT(*) FROM TABLE(TUMBLE(TABLE s, DESCRIPTOR(ROWTIME), INTERVAL '1' MINUTE)) GROUP BY k, window_start, window_end",
         "", 1, 0},
        {"",
         "k, COUNT(*) FROM TABLE(HOP(TABLE s, DESCRIPTOR(ROWTIME), INTERVAL '1' MINUTE, INTERVAL '5' MINUTE)) GROUP BY k, window_start, window_end",
         "", 1, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, SESSION(ROWTIME, INTERVAL '1' MINUTE)", "", 0, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, " MINUTE " LIMIT 5", "", 0, 0},
        {SECOND_INPUT,
         "k, m FROM s JOIN t ON k = j AND t.ROWTIME BETWEEN s.ROWTIME AND s.ROWTIME + INTERVAL '1' MINUTE",
         "KEY (a)", 1, 2},
        {"", "MAX(k), COUNT(*) FROM s GROUP BY " MINUTE, "", 0, 0},
        {"", "k, COUNT(*) FROM s GROUP BY k, MONOTONIC(n)", "", 0, 0},
        {"", "k, SUM(n) OVER (PARTITION BY k " RECENT ") FROM s", "KEY (a)", 1, 0},
        {"", "k, SUM(n) OVER (" RECENT ") FROM s", "KEY (a)", 0, 0},
        {"", "k, SUM(n) OVER (PARTITION BY k ROWS 2 PRECEDING) FROM s", "KEY (a)", 0, 0},
        {"", "k, n FROM s ORDER BY " MINUTE ", n", "KEY (a)", 0, 0},
        {"", "k, n FROM s UNION ALL SELECT STREAM 'x', n FROM s", "KEY (a)", 0, 0},
        {"CREATE OUTPUT FROM error_stream TO STREAM 'e' FORMAT JSON;",
         "k, COUNT(*) FROM s GROUP BY k, " MINUTE, "", 0, 0},
        {SECOND_INPUT, "k, m FROM s OVER (" RECENT ") JOIN t ON k = j", "KEY (a)", 1, 2},
        {SECOND_INPUT, "k, m FROM s OVER (" RECENT ") JOIN t ON n = m", "KEY (a)", 0, 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct plan *plan = plan_of(cases[i].more, cases[i].query, cases[i].key);
        uint64_t keys[PLAN_INPUTS_MAX];
        bool is_found = plan_find_partition(plan, keys);
        plan_free(plan);
        if (is_found != (cases[i].first != 0) || keys[0] != cases[i].first ||
            keys[1] != cases[i].second) {
            fail_msg("%s %s: columns %x, %x", cases[i].query, cases[i].key, (unsigned)keys[0],
                     (unsigned)keys[1]);
        }
    }
}

enum { WRITERS = 4, RECORDS = 1000 };

static void on_piece(void *context, uint32_t writer, struct bytes piece)
{
    assert_int_equal(buf_append((struct buf *)context + writer, piece.data, piece.size), STATUS_OK);
}

/* One piece for each writer, of the times from 10 to 10 + RECORDS. */
static struct plan *send_all(uint64_t keys, struct buf pieces[WRITERS])
{
    struct plan *plan = plan_of("", "k, n FROM s", "");
    struct sender *sender = sender_new(&(struct sender_options){
        plan, WRITERS, &keys, 10, EXCHANGE_PIECE_BYTES, on_piece, pieces, false});
    for (int i = 0; i < RECORDS; i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "{\"k\": \"k%d\", \"n\": %d}", i, i);
        sender_put(sender, 0, 7,
                   &(struct task_record){.time_ms = 10 + i, .data = bytes_of_string(text)});
    }
    assert_true(sender_flush(sender, 10 + RECORDS));
    sender_free(sender);
    return plan;
}

TEST(keys_spread_evenly_and_format_1_keeps_them_with_their_writers)
{
    uint32_t sum = 0;
    for (uint64_t keys = 1; keys <= 3; keys++) {
        struct buf pieces[WRITERS] = {0};
        struct plan *plan = send_all(keys, pieces);
        for (size_t i = 0; i < WRITERS; i++) {
            struct lane lane = {.plan = plan, .time_ms = 10};
            size_t count = 0;
            assert_int_equal(lane_add(&lane, buf_bytes(&pieces[i])), STATUS_OK);
            for (; lane.has_record; count++) {
                assert_int_equal(lane_advance(&lane), STATUS_OK);
            }
            assert_in_range(count, 200, 300);
            sum = crc32c(sum, pieces[i].data, pieces[i].size);
            lane_release(&lane);
            buf_release(&pieces[i]);
        }
        plan_free(plan);
    }
    assert_int_equal(sum, 0x74b160bb);
}

TEST(a_lane_reports_gaps_and_foreign_bytes)
{
    struct buf pieces[WRITERS] = {0};
    struct plan *plan = send_all(1, pieces);
    struct lane lane = {.plan = plan, .time_ms = 9};
    assert_int_equal(lane_add(&lane, buf_bytes(&pieces[0])), STATUS_OUT_OF_ORDER);
    assert_int_equal(lane_add(&lane, bytes_of(pieces[0].data, 2)), STATUS_CORRUPT);
    assert_int_equal(lane_add(&lane, bytes_of_string("\x7e")), STATUS_UNSUPPORTED);
    lane.time_ms = 900;
    memset(pieces[0].data + 100, 0xff, 100);
    assert_int_equal(lane_add(&lane, buf_bytes(&pieces[0])), STATUS_CORRUPT);
    lane_release(&lane);
    for (size_t i = 0; i < WRITERS; i++) {
        buf_release(&pieces[i]);
    }
    plan_free(plan);
}

struct counting_writer {
    struct lane lane;
    struct moments moments;
    uint64_t records; /* whose rows it has got */
};

static void add_to_writer(void *writers, uint32_t number, struct bytes piece)
{
    struct counting_writer *writer = (struct counting_writer *)writers + number;
    assert_int_equal(lane_add(&writer->lane, piece), STATUS_OK);
    for (; writer->lane.has_record; writer->records++) {
        assert_int_equal(lane_advance(&writer->lane), STATUS_OK);
    }
}

TEST(each_writer_counts_the_records_that_it_computes_once_although_the_reader_restarts)
{
    const uint64_t keys = 1;
    struct plan *plan = plan_of("", "k, n FROM s", "");
    struct counting_writer writers[WRITERS] = {0};
    for (size_t i = 0; i < WRITERS; i++) {
        writers[i].lane =
            (struct lane){.plan = plan, .time_ms = 10, .moments = &writers[i].moments};
    }
    for (int until_ms = 5010; until_ms <= 10010; until_ms += 5000) {
        struct sender *sender = sender_new(&(struct sender_options){
            plan, WRITERS, &keys, 10, EXCHANGE_PIECE_BYTES, add_to_writer, writers, true});
        for (int time_ms = 10; time_ms <= until_ms; time_ms++) {
            char text[64];
            (void)snprintf(text, sizeof(text), "{\"k\": \"k%d\"}", time_ms);
            sender_put(sender, 0, 7,
                       &(struct task_record){.time_ms = time_ms, .data = bytes_of_string(text)});
            sender_put(sender, 0, 7,
                       &(struct task_record){.time_ms = time_ms, .data = bytes_of_string("{")});
        }
        assert_true(sender_flush(sender, until_ms));
        assert_non_null(sender_take_error(sender));
        sender_free(sender);
    }
    uint64_t records = 0;
    for (size_t i = 0; i < WRITERS; i++) {
        const struct moment_counts sum = moments_take(&writers[i].moments, INT64_MAX);
        assert_int_equal(sum.errors, i == 0 ? 10000 : 0);
        assert_int_equal(sum.records, writers[i].records + sum.errors);
        records += sum.records;
        free(writers[i].moments.list);
        lane_release(&writers[i].lane);
    }
    assert_int_equal(records, 20000);
    plan_free(plan);
}
