#include "proto/route/window.h"

#include "tests/support/test.h"

enum { BATCH = 128 * 1024, FLIGHTS = PUT_WINDOW_MAX_BYTES / BATCH + 1 };

static struct put_flight flights[FLIGHTS];

static uint32_t fill(struct put_window *window, uint64_t now_ms)
{
    uint32_t count = 0;
    while (put_window_is_open(window, now_ms)) {
        assert_true(count < FLIGHTS);
        flights[count++] = put_window_send(window, BATCH, now_ms);
    }
    return count;
}

static void round_trip(struct put_window *window, enum status status, uint32_t pace_ms,
                       uint64_t took_ms)
{
    uint32_t count = fill(window, 0);
    for (uint32_t i = 0; i < count; i++) {
        put_window_reply(&flights[i], status, pace_ms, took_ms);
    }
}

TEST(it_grows_while_it_is_used_and_halves_on_each_sign_of_overload)
{
    struct idmap windows = {0};
    struct put_window *window = put_window_of(&windows, NULL, 1);
    flights[0] = put_window_send(window, BATCH / 2, 0);
    put_window_reply(&flights[0], STATUS_OK, 0, 1);
    assert_int_equal(window->limit, PUT_WINDOW_FIRST_BYTES);
    for (int i = 0; i < 40; i++) {
        round_trip(window, STATUS_OK, 0, 1);
    }
    assert_int_equal(window->limit, PUT_WINDOW_MAX_BYTES);
    round_trip(window, STATUS_OK, 5, 1);
    round_trip(window, STATUS_BUSY, 0, 1);
    round_trip(window, STATUS_OK, 0, PUT_WINDOW_SLOW_MS);
    assert_int_equal(window->limit, PUT_WINDOW_MAX_BYTES / 8);
    for (int i = 0; i < 10; i++) {
        round_trip(window, STATUS_BUSY, 0, 1);
    }
    assert_int_equal(fill(window, 0), 1);
    assert_true(put_window_is_open(put_window_of(&windows, NULL, 2), 0));
    idmap_free_nodes(&windows);
}

TEST(puts_that_get_no_reply_do_not_block_others)
{
    struct idmap windows = {0};
    struct put_window *window = put_window_of(&windows, NULL, 1);
    uint32_t all = fill(window, 0);
    assert_int_equal(fill(window, PUT_WINDOW_SILENCE_MS - 1), 0);
    assert_int_equal(fill(window, PUT_WINDOW_SILENCE_MS), 1);
    const uint64_t later_ms = 3 * (uint64_t)PUT_WINDOW_SILENCE_MS;
    assert_int_equal(fill(window, later_ms - 1), 0);
    assert_int_equal(fill(window, later_ms), 1);
    put_window_reply(&flights[0], STATUS_OK, 0, later_ms);
    assert_true(fill(window, later_ms) >= all);
    idmap_free_nodes(&windows);
}

TEST(a_rejection_frees_only_its_own_bytes)
{
    struct idmap windows = {0};
    struct put_window *window = put_window_of(&windows, NULL, 1);
    uint32_t all = fill(window, 0);
    assert_true(all > 1);
    for (uint32_t freed = 1; freed <= all; freed++) {
        put_window_reply(&flights[all - freed], STATUS_NO_QUORUM, 0, 0);
        assert_int_equal(window->answered, (uint64_t)freed * BATCH);
    }
    idmap_free_nodes(&windows);
}

TEST(replies_in_any_order_leave_it_empty)
{
    struct idmap windows = {0};
    struct put_window *window = put_window_of(&windows, NULL, 1);
    for (int i = 0; i < 3; i++) {
        flights[i] = put_window_send(window, BATCH, 0);
    }
    put_window_reply(&flights[2], STATUS_NO_QUORUM, 0, 0);
    put_window_reply(&flights[1], STATUS_OK, 0, 0);
    put_window_reply(&flights[0], STATUS_OK, 0, 0);
    assert_int_equal(window->answered, window->sent);
    idmap_free_nodes(&windows);
}
