/* Which way a follower's batches take. */
#include "broker/stream/shard/feed.h"
#include "tests/support/test.h"

static enum feed_way offer(struct feed *feed, uint64_t from, uint64_t commit, bool is_awaited)
{
    return feed_choose(feed, &(struct feed_offer){.from = from,
                                                  .commit = commit,
                                                  .end = commit + 10,
                                                  .is_in_memory = true,
                                                  .is_awaited = is_awaited});
}

TEST(what_is_uncommitted_or_small_goes_live)
{
    struct feed feed = {0};
    assert_int_equal(offer(&feed, 100, 100, true), FEED_SEND_LIVE);
    const struct feed_offer small = {.from = 1, .commit = 2, .end = 2, .is_small = true};
    assert_int_equal(feed_choose(&feed, &small), FEED_SEND_LIVE);
}

TEST(the_way_changes_only_when_nothing_is_awaited)
{
    struct feed feed = {0};
    assert_int_equal(offer(&feed, 0, 100, true), FEED_WAIT);
    assert_int_equal(offer(&feed, 0, 100, false), FEED_SEND_COPY);
    feed_copied(&feed, 100, 110);
    assert_int_equal(offer(&feed, 100, 100, true), FEED_SEND_COPY);
    feed_copied(&feed, 110, 110);
    assert_int_equal(offer(&feed, 110, 110, true), FEED_WAIT);
    assert_int_equal(offer(&feed, 110, 110, false), FEED_SEND_LIVE);
}

TEST(a_follower_of_a_busy_shard_returns_and_can_fall_behind_again)
{
    struct feed feed = {.state = FEED_COPYING};
    feed_copied(&feed, 110, 110);
    assert_int_equal(offer(&feed, 110, 200, false), FEED_SEND_LIVE);
    assert_int_equal(offer(&feed, 150, 300, true), FEED_SEND_LIVE);
    assert_int_equal(offer(&feed, 210, 300, false), FEED_SEND_COPY);
}

TEST(lost_copies_and_a_long_absence_are_copied)
{
    struct feed feed = {.state = FEED_COPYING};
    feed_copied(&feed, 110, 110);
    assert_int_equal(offer(&feed, 50, 110, false), FEED_SEND_COPY);
    feed_copied(&feed, 120, 120);
    const struct feed_offer back = {
        .from = 120, .commit = 9000, .end = 9000, .is_first = true, .is_in_memory = true};
    assert_int_equal(feed_choose(&feed, &back), FEED_SEND_COPY);
}
