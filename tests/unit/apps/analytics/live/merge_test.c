#include "apps/analytics/live/merge.h"

#include "base/rng.h"
#include "tests/support/test.h"

TEST(a_shard_without_records_holds_the_others_back)
{
    struct merge merge = {0};
    size_t a = merge_add(&merge, 0, 0), b = merge_add(&merge, 1, 0);
    merge_set(&merge, a, 10, true);
    assert_int_equal(merge_first(&merge), b);
    assert_false(merge.items[b].has_record);
    merge_set(&merge, b, 11, false); /* nothing before 11 will come */
    assert_int_equal(merge_first(&merge), a);
    merge_end(&merge, a);
    merge_end(&merge, b);
    assert_int_equal(merge_first(&merge), SIZE_MAX);
    merge_release(&merge);
}

/* Each shard counts up by itself; what comes first must never go back. */
TEST(records_of_many_shards_come_in_the_order_of_time)
{
    enum { SHARDS = 300, RECORDS = 100 };
    struct merge merge = {0};
    struct rng rng;
    int left[SHARDS], all = 0;
    int64_t time = 0;
    rng_init(&rng, 7);
    for (size_t i = 0; i < SHARDS; i++) {
        left[i] = RECORDS;
        size_t number = merge_add(&merge, SHARDS - i, (int64_t)rng_below(&rng, 50));
        merge_set(&merge, number, (int64_t)rng_below(&rng, 50), true);
    }
    for (size_t first = merge_first(&merge); first != SIZE_MAX;
         first = merge_first(&merge), all++) {
        assert_true(merge.items[first].time >= time);
        time = merge.items[first].time;
        if (--left[first] == 0) {
            merge_end(&merge, first);
        } else {
            merge_set(&merge, first, time + (int64_t)rng_below(&rng, 9), true);
        }
    }
    assert_int_equal(all, SHARDS * RECORDS);
    merge_release(&merge);
}
