/* Which version of its delivery a new lane begins with. */
#include "apps/delivery/running/running.h"
#include "client/consumer/memo.h"
#include "tests/support/test.h"

uint32_t __wrap_weir_lease_shard_number(const struct weir_lease *lease);
uint32_t __wrap_weir_lease_shard_number(const struct weir_lease *lease)
{
    (void)lease;
    return 0;
}

struct lease_memo __wrap_lease_get_memo(struct weir_lease *lease);
struct lease_memo __wrap_lease_get_memo(struct weir_lease *lease)
{
    (void)lease;
    return (struct lease_memo){0};
}

static uint32_t first_version(uint32_t of_lane, uint32_t of_delivery)
{
    static struct worker worker = {.memory = 1 << 20};
    static struct plan fetched = {.references = 1}, current = {.references = 1};
    static struct delivery delivery = {
        .worker = &worker, .plan = &current, .lock = PTHREAD_MUTEX_INITIALIZER};
    const struct weir_lease_start start = {.fresh = true};
    const struct window_note note = {0};
    fetched.version = of_lane;
    current.version = of_delivery;
    list_init(&delivery.lanes);
    struct lane *lane = lane_new(&delivery, NULL, &start, 0, plan_keep(&fetched), NULL, &note);
    assert_non_null(lane);
    uint32_t version = lane->newest->version;
    lane_free(lane);
    assert_int_equal(atomic_load(&fetched.references), 1);
    assert_int_equal(atomic_load(&current.references), 1);
    return version;
}

TEST(a_new_lane_gets_an_update_that_came_after_its_plan_was_fetched)
{
    assert_int_equal(first_version(1, 2), 2);
    assert_int_equal(first_version(3, 2), 3);
}
