/* When snapshots are taken. Their streams are tested in tests/integration/sql_state.py. */
#include "apps/analytics/snapshots/snapshots.h"

#include "tests/support/test.h"

/* With a state of `size` bytes, and `rate` bytes of input per minute. */
static int64_t minutes_until_due(uint64_t size, uint64_t rate)
{
    struct snapshot_backlog backlog = {0};
    while (!snapshot_is_due(&(struct snapshot_ref){.size = size}, backlog, SNAPSHOT_INTERVAL_MS)) {
        backlog.ms += 60000;
        backlog.bytes += rate;
    }
    return backlog.ms / 60000;
}

TEST(the_input_pays_for_a_snapshot)
{
    assert_int_equal(minutes_until_due(0, 1000), 1);
    assert_int_equal(minutes_until_due(4000, 1000), 1);
    assert_int_equal(minutes_until_due(60000, 1000), 15);
    assert_int_equal(minutes_until_due(1 << 30, 1), 30);
    assert_int_equal(minutes_until_due(4000, 0), 360);
}
