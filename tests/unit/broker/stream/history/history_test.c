#include "broker/stream/history/history.h"

#include "tests/support/test.h"

enum { START = 30000000 }; /* a minute, on the hour */

static const struct history_subject orders = {.resource = 7};
static struct arena arena;
static Weir__History reply;

static uint64_t ms_of(uint32_t minute)
{
    return (uint64_t)minute * HISTORY_MINUTE_MS;
}

/* As many ticks as it takes to compact every series. */
static void go_to(struct history *history, uint32_t minute)
{
    for (unsigned second = 0; second < 60; second++) {
        history_tick(history, ms_of(minute));
    }
}

static const Weir__HistorySeries *read_orders(const struct history *history, uint32_t start,
                                              uint32_t period)
{
    Weir__HistoryQuery query = WEIR__HISTORY_QUERY__INIT, *queries = &query;
    Weir__GetHistory request = WEIR__GET_HISTORY__INIT;
    query.metric = HISTORY_INCOMING_BYTES;
    query.resource = orders.resource;
    query.start_minute = start;
    query.end_minute = UINT32_MAX;
    request.queries = &queries;
    request.n_queries = 1;
    assert_int_equal(history_read(history, &request, &arena, &reply), STATUS_INVALID);
    query.period_minutes = period;
    assert_int_equal(history_read(history, &request, &arena, &reply), STATUS_OK);
    return reply.series[0];
}

static void finish(struct history *history)
{
    history_free(history);
    arena_release(&arena);
}

TEST(periods_begin_at_the_start_of_the_query)
{
    struct history *history = history_new(HISTORY_BYTES, ms_of(START));
    for (uint32_t i = 0; i < 7; i++) {
        go_to(history, START + i);
        history_record(history, orders, HISTORY_INCOMING_BYTES, 100 + i);
        history_record(history, orders, HISTORY_INCOMING_BYTES, i);
        history_record(history, orders, HISTORY_INCOMING_RECORDS, 999);
        history_record(history, (struct history_subject){7, 1}, HISTORY_INCOMING_BYTES, 999);
    }
    const Weir__HistorySeries *series = read_orders(history, START + 1, 5);
    assert_int_equal(series->n_minute, 2);
    assert_int_equal(series->count[0], 10);
    assert_int_equal(series->sum[0], 530);
    assert_int_equal(series->min[0], 1);
    assert_int_equal(series->max[0], 105);
    assert_int_equal(series->minute[1], START + 6);
    finish(history);
}

TEST(a_day_is_kept_in_bounded_memory_and_then_freed)
{
    const uint32_t end = START + 2 * HISTORY_MINUTES;
    struct history *history = history_new(HISTORY_BYTES, ms_of(START));
    for (uint32_t minute = START; minute < end; minute++) {
        go_to(history, minute);
        history_record(history, orders, HISTORY_INCOMING_BYTES, 2);
    }
    assert_in_range(history_bytes(history), 1, 7 * 1024);
    assert_int_equal(read_orders(history, end - HISTORY_FINE_MINUTES, 1)->n_minute, 180);
    const Weir__HistorySeries *day = read_orders(history, end - HISTORY_MINUTES, 15);
    assert_int_equal(day->n_minute, 96);
    for (size_t i = 0; i < day->n_minute; i++) {
        assert_int_equal(day->sum[i], 30);
    }
    go_to(history, end + 2 * HISTORY_MINUTES);
    assert_int_equal(history_bytes(history), 0);
    finish(history);
}

TEST(a_shorter_history_is_freed_sooner_and_says_what_is_missing)
{
    struct history *history = history_new(HISTORY_BYTES, ms_of(START));
    history_keep(history, 5);
    history_record(history, orders, HISTORY_INCOMING_BYTES, 2);
    assert_true(history_hold_backlog(history, 9, &(struct history_backlog){.visible = 1}));
    history_end_hold(history, 9);
    go_to(history, START + 5);
    assert_int_equal(read_orders(history, START, 1)->sum[0], 2);
    assert_int_equal(reply.complete_since_ms, ms_of(START));
    go_to(history, START + 21);
    assert_int_equal(history_bytes(history), 0);
    assert_int_equal(read_orders(history, START, 1)->n_minute, 0);
    assert_int_equal(reply.complete_since_ms, ms_of(START + 16));
    finish(history);
}

TEST(samples_beyond_the_memory_limit_are_reported_as_missing)
{
    struct history *history = history_new(1000, ms_of(START));
    go_to(history, START + 1);
    history_record(history, orders, HISTORY_INCOMING_BYTES, 1);
    assert_int_equal(read_orders(history, START, 1)->sum[0], 1);
    assert_int_equal(reply.complete_since_ms, ms_of(START));
    for (uint64_t i = 0; i < 100; i++) {
        history_record(history, (struct history_subject){i, 0}, HISTORY_INCOMING_BYTES, 1);
    }
    assert_in_range(history_bytes(history), 900, 1000);
    assert_int_equal(read_orders(history, START, 1)->sum[0], 2);
    assert_int_equal(reply.complete_since_ms, ms_of(START + 1));
    finish(history);
}

TEST(a_clock_that_was_ahead_does_not_swallow_later_samples)
{
    struct history *history = history_new(HISTORY_BYTES, ms_of(START + 600));
    history_record(history, orders, HISTORY_INCOMING_BYTES, 1);
    go_to(history, START);
    history_record(history, orders, HISTORY_INCOMING_BYTES, 5);
    assert_int_equal(read_orders(history, START, 1)->minute[0], START);
    finish(history);
}

TEST(replies_of_two_loops_merge_by_minute)
{
    struct history *loops[2];
    Weir__History replies[2];
    for (uint32_t i = 0; i < 2; i++) {
        loops[i] = history_new(HISTORY_BYTES, ms_of(START + i));
        history_record(loops[i], orders, HISTORY_INCOMING_BYTES, 1);
        go_to(loops[i], START + i + 1);
        history_record(loops[i], orders, HISTORY_INCOMING_BYTES, 10);
        (void)read_orders(loops[i], START, 1);
        replies[i] = reply;
    }
    assert_int_equal(history_merge(&replies[0], &replies[1], &arena), STATUS_OK);
    const Weir__HistorySeries *sum = replies[0].series[0];
    assert_int_equal(sum->n_sum, 3);
    assert_memory_equal(sum->sum, ((uint64_t[]){1, 11, 10}), 3 * sizeof(uint64_t));
    assert_true(sum->count[1] == 2 && sum->min[1] == 1 && sum->max[1] == 10);
    assert_int_equal(replies[0].complete_since_ms, ms_of(START + 1));
    history_free(loops[0]);
    finish(loops[1]);
}

TEST(idle_queues_leave_room_for_busy_ones_and_all_of_them_for_streams)
{
    enum { BYTES = 10000 };
    struct history *history = history_new(BYTES, ms_of(START));
    go_to(history, START + 1);
    for (uint64_t value = 0; value < 2; value++) {
        for (uint64_t queue = 1; queue < 1000; queue++) {
            history_set(history, (struct history_subject){.resource = queue}, HISTORY_QUEUE_VISIBLE,
                        value);
        }
        assert_in_range(history_bytes(history), (value + 1) * BYTES / 2 - 100,
                        (value + 1) * BYTES / 2 + 100);
    }
    history_record(history, orders, HISTORY_INCOMING_BYTES, 5);
    assert_int_equal(read_orders(history, START, 1)->sum[0], 5);
    assert_int_equal(reply.complete_since_ms, ms_of(START));
    finish(history);
}

static struct bytes read_packed(const struct history *history, uint32_t metric, uint32_t start,
                                uint32_t period)
{
    Weir__HistoryQuery query = WEIR__HISTORY_QUERY__INIT, *queries = &query;
    Weir__GetHistory request = WEIR__GET_HISTORY__INIT;
    query.metric = metric;
    query.resource = orders.resource;
    query.start_minute = start;
    query.end_minute = UINT32_MAX;
    query.period_minutes = period;
    request.queries = &queries;
    request.n_queries = 1;
    assert_int_equal(history_read(history, &request, &arena, &reply), STATUS_OK);
    uint8_t *packed = arena_take_bytes(&arena, protobuf_c_message_get_packed_size(&reply.base));
    return bytes_of(packed, protobuf_c_message_pack(&reply.base, packed));
}

static void assert_same_backlogs(const struct history *a, const struct history *b, uint32_t start,
                                 uint32_t period)
{
    for (uint32_t metric = HISTORY_QUEUE_VISIBLE; metric <= HISTORY_QUEUE_SENT_BYTES; metric++) {
        struct bytes left = read_packed(a, metric, start, period),
                     right = read_packed(b, metric, start, period);
        assert_int_equal(left.size, right.size);
        assert_memory_equal(left.data, right.data, left.size);
    }
}

TEST(a_held_backlog_reads_like_one_that_is_sampled_at_every_tick)
{
    struct history *sampled = history_new(HISTORY_BYTES, ms_of(START));
    struct history *held = history_new(HISTORY_BYTES, ms_of(START));
    struct history_backlog backlog = {0};
    bool is_held = false;
    uint64_t now_ms = ms_of(START);
    for (uint32_t tick = 0; now_ms < ms_of(START + 2 * HISTORY_MINUTES); tick++) {
        bool stood_still = tick % 7001 == 7000, changes = tick % 1999 == 0 || tick % 2003 == 0;
        now_ms += stood_still ? ms_of(5) : 5000;
        history_tick(sampled, now_ms - 1);
        history_tick(held, now_ms - 1);
        if (changes) {
            backlog = (struct history_backlog){.visible = tick, .oldest_ms = now_ms};
            history_end_hold(held, orders.resource);
        }
        history_set_backlog(sampled, orders.resource, &backlog);
        if (!is_held || changes || stood_still) {
            is_held = !changes && history_hold_backlog(held, orders.resource, &backlog);
        }
        if (!is_held) {
            history_set_backlog(held, orders.resource, &backlog);
        }
        if (tick % 499 == 0 || changes) {
            uint32_t minute = (uint32_t)(now_ms / HISTORY_MINUTE_MS);
            assert_same_backlogs(sampled, held, minute - HISTORY_FINE_MINUTES, 1);
            assert_same_backlogs(sampled, held,
                                 minute - minute % HISTORY_COARSE_STEP - HISTORY_MINUTES,
                                 HISTORY_COARSE_STEP);
        }
    }
    assert_true(history_bytes(held) < history_bytes(sampled) / 4);
    go_to(held, START + 4 * HISTORY_MINUTES);
    assert_int_equal(history_bytes(held), 0);
    history_free(sampled);
    finish(held);
}

TEST(a_revoked_hold_leaves_a_minute_that_has_just_begun_to_the_next_leader)
{
    struct history *history = history_new(HISTORY_BYTES, ms_of(START) - 8000);
    assert_true(history_hold_backlog(history, orders.resource, &(struct history_backlog){0}));
    history_tick(history, ms_of(START) + 1000);
    history_revoke_hold(history, orders.resource);
    (void)read_packed(history, HISTORY_QUEUE_VISIBLE, START - 1, 1);
    assert_int_equal(reply.series[0]->n_minute, 1);
    assert_int_equal(reply.series[0]->minute[0], START - 1);
    finish(history);
}
