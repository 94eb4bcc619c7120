/* A worker's core: the size of batches, and the pause after failures. */
#include "tests/support/test.h"
#include "tests/unit/client/consumer/scene.h"

/* The size of a callback's batch after ten callbacks. */
static uint32_t settled_count(uint64_t call_ms, uint64_t record_ms)
{
    static struct weir_read_record records[100000];
    struct core_batch batch = {.count = 100000, .bytes = 1, .records = records};
    struct scene s;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 0);
    core_fetched(&s.core, lease, &batch, 1);
    settle(&s);
    for (int i = 0; i < 10; i++) {
        core_timed(lease, call_ms + record_ms * seen(&s, EFFECT_RUN)->count);
        done(&s, lease, true);
    }
    return seen(&s, EFFECT_RUN)->count;
}

TEST(a_callback_gets_what_it_processes_in_seconds)
{
    assert_in_range(settled_count(0, 10), 450, 550);
    assert_in_range(settled_count(0, 1000), 16, 25);
}

TEST(a_callback_that_is_slow_whatever_it_gets_gets_ever_more)
{
    assert_true(settled_count(8000, 0) > 1000);
}

TEST(the_pause_grows_until_the_failed_record_is_passed)
{
    struct scene s;
    begin(&s, false);
    s.core.options.records_max = 1;
    struct core_lease *lease = running(&s, 0, 7, 10);
    for (uint64_t pause_ms = 200; pause_ms <= 1600; pause_ms *= 2) {
        bring(&s, lease, 10, 2, 1);
        done(&s, lease, true);
        done(&s, lease, false);
        assert_int_equal(lease->opened_due_ms, s.now + pause_ms);
        s.now += pause_ms;
        core_fetched_nothing(&s.core, lease);
        settle(&s);
        core_opened(&s.core, lease, 10, s.now);
        settle(&s);
        done(&s, lease, true);
    }
    bring(&s, lease, 10, 3, 1);
    done(&s, lease, true);
    done(&s, lease, true);
    done(&s, lease, false);
    assert_int_equal(lease->opened_due_ms, s.now + 200);
}

TEST(a_checkpoint_in_the_last_aggregated_record_is_no_step_back)
{
    struct scene s;
    struct core_request last = {.mark = mark_at(9, 5), .status = STATUS_INTERNAL};
    struct core_request earlier = {.mark = mark_at(8, 5)};
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    ask(&s, lease, &last);
    ask(&s, lease, &earlier);
    assert_int_equal(last.status, STATUS_OK);
    assert_int_equal(earlier.status, STATUS_INVALID);
}
