/* The counts of a shard that is far ahead of the position. */
#include "apps/analytics/exchange/moments.h"

#include <stdlib.h>

#include "tests/support/test.h"

enum { EXCESS = 1000, ADDED = MOMENTS_FULL + EXCESS };

static struct moments overfull_moments(void)
{
    struct moments moments = {0};
    for (int64_t time_ms = 0; time_ms < ADDED; time_ms++) {
        moments_add(&moments, (struct moment_counts){time_ms, 1, 0});
    }
    assert_true(moments_are_full(&moments));
    return moments;
}

TEST(full_moments_keep_their_times_and_shrink_behind_the_position)
{
    struct moments moments = overfull_moments();
    moments_compact(&moments, EXCESS + 2);
    assert_false(moments_are_full(&moments));
    assert_int_equal(moments_take(&moments, ADDED - 7).records, ADDED - 7);
    assert_int_equal(moments_take(&moments, ADDED).records, 7);
    free(moments.list);
}

TEST(a_stalled_position_ends_the_counting_and_frees_the_other_shards)
{
    struct moments moments = overfull_moments();
    moments_limit(&moments, 1, 0);
    moments_limit(&moments, 2, MOMENTS_STALL_MS);
    moments_limit(&moments, 2, MOMENTS_STALL_MS + 1);
    assert_true(moments_are_full(&moments));
    moments_limit(&moments, 2, MOMENTS_STALL_MS + MOMENTS_STALL_MS);
    assert_false(moments_are_full(&moments));
    assert_int_equal(moments.end_ms, 2 + MOMENTS_LEAD_MS);

    moments_add(&moments, (struct moment_counts){moments.end_ms, 1, 0});
    assert_int_equal(moments.count, ADDED);
    moments_add(&moments, (struct moment_counts){moments.end_ms - 1, 1, 0});
    assert_int_equal(moments_take(&moments, moments.end_ms).records, moments.end_ms + 1);
    free(moments.list);
}
