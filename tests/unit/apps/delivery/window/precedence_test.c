/* Which record of a grown topic waits for which. */
#include "apps/delivery/window/precedence.h"

#include "tests/support/test.h"

static struct window_mark behind(uint64_t offset)
{
    return (struct window_mark){offset + 1, 0};
}

static void note(struct precedence *p, const char *key, uint32_t shard, uint64_t offset,
                 uint64_t arrival_ms)
{
    const struct key_change change = {shard, behind(offset), arrival_ms};
    assert_int_equal(precedence_note(p, bytes_of_string(key), change), STATUS_OK);
}

static enum precedence_verdict judge(const struct precedence *p, uint32_t shard, uint64_t offset)
{
    uint32_t other = 0;
    return precedence_judge(p, shard, behind(offset), &other);
}

TEST(only_a_key_that_has_moved_waits_and_only_for_its_last_change)
{
    struct precedence p = {0};
    note(&p, "a", 0, 0, 10);
    note(&p, "a", 0, 1, 11);
    note(&p, "b", 0, 2, 12);
    note(&p, "c", 3, 0, 13);
    note(&p, "a", 3, 1, 14);
    assert_int_equal(judge(&p, 0, 2), PRECEDENCE_FREE);
    assert_int_equal(judge(&p, 3, 0), PRECEDENCE_FREE);
    assert_int_equal(judge(&p, 3, 2), PRECEDENCE_UNKNOWN);
    assert_int_equal(judge(&p, 9, 0), PRECEDENCE_UNKNOWN);
    assert_true(precedence_is_awaited(&p, 0, behind(0)));
    assert_false(precedence_is_awaited(&p, 0, behind(1)));
    assert_int_equal(precedence_checkpoint(&p, 0, behind(0)), STATUS_OK);
    precedence_prune(&p);
    assert_int_equal(judge(&p, 3, 1), PRECEDENCE_WAITS);
    assert_int_equal(precedence_checkpoint(&p, 0, behind(1)), STATUS_OK);
    assert_int_equal(precedence_checkpoint(&p, 0, behind(0)), STATUS_EXISTS);
    assert_int_equal(judge(&p, 3, 1), PRECEDENCE_FREE);
    precedence_release(&p);
}

TEST(records_without_a_key_and_records_noted_out_of_order_do_not_wait)
{
    struct precedence p = {0};
    note(&p, "", 0, 0, 10);
    note(&p, "", 1, 0, 11);
    note(&p, "a", 0, 1, 20);
    note(&p, "a", 1, 1, 19); /* another worker has noted this one first */
    assert_int_equal(judge(&p, 1, 0), PRECEDENCE_FREE);
    assert_int_equal(judge(&p, 1, 1), PRECEDENCE_FREE);
    precedence_release(&p);
}

/* The shards take turns at random, and each delivers one record if it may. */
TEST(any_schedule_delivers_all_and_keeps_the_order_of_each_key)
{
    enum { SHARDS = 4, KEYS = 7, RECORDS = 2000 };
    static struct {
        uint32_t key, number;
    } logs[SHARDS][RECORDS];
    uint64_t ends[SHARDS] = {0}, done[SHARDS] = {0};
    uint32_t newest[KEYS] = {0};
    struct precedence p = {0};
    for (uint32_t n = 1; n <= RECORDS; n++) {
        uint32_t key = (uint32_t)idmap_mix(n) % KEYS, shard = (idmap_mix(n) >> 32) % SHARDS;
        logs[shard][ends[shard]].key = key;
        logs[shard][ends[shard]].number = n;
        note(&p, (char[]){(char)('a' + key), '\0'}, shard, ends[shard]++, n);
    }
    for (uint32_t turn = 0, left = RECORDS; left > 0; turn++) {
        assert_true(turn < 100 * RECORDS);
        uint32_t shard = idmap_mix(turn) % SHARDS;
        if (judge(&p, shard, done[shard]) == PRECEDENCE_FREE) {
            uint32_t key = logs[shard][done[shard]].key;
            assert_true(logs[shard][done[shard]].number > newest[key]);
            newest[key] = logs[shard][done[shard]].number;
            assert_int_equal(precedence_checkpoint(&p, shard, behind(done[shard]++)), STATUS_OK);
            precedence_prune(&p);
            left--;
        }
    }
    assert_int_equal(precedence_size(&p), 0);
    precedence_release(&p);
}
