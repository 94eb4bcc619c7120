/* Which shards a worker calls behind, also if its clock differs from the brokers'. */
#include "base/clock.h"
#include "client/consumer/consumer.h"
#include "tests/support/test.h"

enum { QUEUED_MS = 1000, MINUTE_MS = 60000 };

static bool is_behind(uint64_t arrival_ms, struct weir_delivery delivery, uint64_t waited_ms)
{
    static struct weir_consumer consumer = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const struct weir_read_record record = {.position.arrival_ms = arrival_ms};
    struct weir_lease lease = {.consumer = &consumer,
                               .core.job = JOB_RECORDS,
                               .queued_ms = QUEUED_MS,
                               .begun_ms = QUEUED_MS,
                               .delivery = delivery};
    uint64_t shard;
    Weir__LeaseSync body = {.behind = &shard};
    lease.delivery.records = &record;
    lease.delivery.count = 1;
    lease_list_progress(&lease, QUEUED_MS + waited_ms, &body);
    return body.n_behind == 1;
}

TEST(a_clock_that_is_ahead_invents_no_backlog)
{
    assert_false(is_behind(clock_unix_ms() - MINUTE_MS, (struct weir_delivery){0}, 100));
}

TEST(a_clock_that_is_behind_hides_none)
{
    const struct weir_delivery delivery = {.behind_records = 500, .behind_ms = 20000};
    assert_true(is_behind(clock_unix_ms() + MINUTE_MS, delivery, 0));
    assert_true(is_behind(clock_unix_ms() + MINUTE_MS, (struct weir_delivery){0}, 20000));
}

TEST(an_old_burst_is_a_backlog)
{
    const struct weir_delivery delivery = {.behind_records = 500, .behind_ms = 1};
    assert_true(is_behind(clock_unix_ms() - MINUTE_MS, delivery, 0));
    assert_false(is_behind(clock_unix_ms() + MINUTE_MS, delivery, 0));
}
