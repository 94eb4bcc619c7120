#include "broker/stream/shard/due.h"

#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { OTHERS = 5, FIRST_ID = 1000 };

static int visit(struct shards *set, enum shard_task task)
{
    int count = 0;
    FOR_EACH_DUE (shard, set, task) {
        count++;
    }
    return count;
}

static struct shards *open_visited(struct world *w)
{
    struct shard *shard;
    world_open(w);
    world_elect(w, 1, 1);
    struct shards *set = w->broker[1].shards;
    for (uint64_t id = FIRST_ID; id < FIRST_ID + OTHERS; id++) {
        assert_int_equal(shards_create(set, id, 1, 0, &shard), STATUS_OK);
    }
    world_settle(w);
    assert_int_equal(visit(set, SHARD_TASK_SIZES), 1 + OTHERS);
    return set;
}

TEST(only_a_shard_that_has_changed_is_visited_again)
{
    struct world w = {0};
    struct world_put put;
    struct shards *set = open_visited(&w);
    assert_int_equal(visit(set, SHARD_TASK_SIZES), 0);
    world_put(&w, 1, world_batch(1, 0, 0, 0), &put);
    world_settle(&w);
    assert_ptr_equal(shards_first_due(set, SHARD_TASK_SIZES), world_shard(&w, 1));
    shard_mark(world_shard(&w, 1), SHARD_TASK_SIZES);
    assert_null(shards_next_due(set, SHARD_TASK_SIZES));
    assert_int_equal(visit(set, SHARD_TASK_SIZES), 1);
    assert_int_equal(visit(set, SHARD_TASK_COUNTS), 1 + OTHERS);
    world_close(&w);
}

TEST(sweeps_reach_every_shard_in_turn_but_no_dropped_one)
{
    struct world w = {0};
    struct shards *set = open_visited(&w);
    shard_touch(shards_find(set, FIRST_ID));
    assert_int_equal(shards_drop(set, shards_find(set, FIRST_ID)), STATUS_OK);
    for (uint64_t i = 0; i <= OTHERS; i++) {
        shards_sweep(set, SHARD_TASK_SIZES, 1);
        assert_ptr_equal(shards_first_due(set, SHARD_TASK_SIZES),
                         i % OTHERS == 0 ? world_shard(&w, 1) : shards_find(set, FIRST_ID + i));
        assert_null(shards_next_due(set, SHARD_TASK_SIZES));
    }
    world_close(&w);
}
