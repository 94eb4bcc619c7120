/* The mark of a FIFO topic: after a rollback of its entrance, and beside release 1.0. */
#include "broker/queue/relay/mark.h"

#include "tests/support/test.h"

#define SENT_MS UINT64_C(1800000000123)

static const struct relay_mark nine = {9, SENT_MS};

static struct relay_mark after_put(struct relay_mark mark, uint64_t number, uint64_t newest_ms)
{
    uint8_t token[16];
    relay_mark_write((struct relay_mark){number, newest_ms}, TOKEN_ENDED, token);
    assert_int_equal(get_u64(token), number); /* what release 1.0 reads */
    assert_int_equal(token[8], TOKEN_ENDED);
    return relay_mark_advance(mark, token);
}

TEST(a_used_number_with_a_later_time_is_relayed_once)
{
    assert_true(relay_mark_covers(nine, 9, SENT_MS));
    assert_false(relay_mark_covers(nine, 3, SENT_MS + 1));
    const struct relay_mark mark = after_put(nine, 3, SENT_MS + 1);
    assert_true(relay_mark_covers(mark, 3, SENT_MS + 1));
    assert_false(relay_mark_covers(mark, 4, SENT_MS + 1));
}

TEST(a_clock_that_goes_back_hides_nothing)
{
    assert_false(relay_mark_covers(nine, 10, SENT_MS - 1));
    assert_int_equal(after_put(nine, 10, SENT_MS - 1).number, 10);
}

TEST(what_release_1_0_has_relayed_is_not_relayed_again)
{
    const struct relay_mark mark = after_put(nine, 20, 0);
    assert_true(relay_mark_covers(mark, 20, SENT_MS + 1));
    assert_int_equal(after_put(mark, 9, SENT_MS).number, 20); /* from a former leader */
    assert_int_equal(after_put(mark, 21, SENT_MS).newest_ms, SENT_MS);
}
