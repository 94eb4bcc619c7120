/* A worker's core: the size of batches, and the pause after failures. */
#include "tests/support/test.h"
#include "tests/unit/client/consumer/scene.h"

enum { READ_RECORDS = 850 };

/* How many callbacks the third read takes. */
static uint32_t calls_per_read(uint64_t call_ms, uint64_t record_ms)
{
    static struct weir_read_record records[READ_RECORDS];
    struct core_batch batch = {.count = READ_RECORDS, .bytes = 1, .records = records};
    struct scene s;
    uint32_t calls = 0;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 0);
    for (int i = 0; i < 3; i++) {
        core_fetched(&s.core, lease, &batch, 1);
        settle(&s);
        for (calls = 0; lease->job == JOB_RECORDS; calls++) {
            core_timed(lease, call_ms + record_ms * seen(&s, EFFECT_RUN)->count);
            done(&s, lease, true);
        }
    }
    return calls;
}

TEST(a_callback_gets_what_it_processes_in_seconds)
{
    assert_int_equal(calls_per_read(0, 10), 2);
    assert_in_range(calls_per_read(0, 1000), 35, 54);
}

TEST(a_callback_that_is_slow_whatever_it_gets_gets_whole_reads)
{
    assert_int_equal(calls_per_read(10000, 0), 1);
    assert_int_equal(calls_per_read(30000, 1), 1);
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

static struct core_lease *gathering(struct scene *s)
{
    begin(s, true);
    s->core.options.records_max = 5;
    s->core.gather_ms = 2000;
    return running(s, 0, 7, 0);
}

TEST(gathered_records_span_reads_and_come_again_when_declined)
{
    struct scene s;
    struct core_lease *lease = gathering(&s);
    bring(&s, lease, 0, 2, 10);
    bring(&s, lease, 2, 2, 10);
    assert_int_equal(lease->job, JOB_NONE);
    bring(&s, lease, 4, 3, 10);
    core_declined(&s.core, lease);
    assert_int_equal(lease->queued_records, 7);
    settle(&s);
    assert_int_equal(seen(&s, EFFECT_RUN)->count, 5);
    done(&s, lease, true);
    assert_int_equal(lease->wanted.offset, 5);
    assert_int_equal(s.dropped, 2);
    assert_int_equal(lease->job, JOB_NONE);
    s.now = s.batches[2].fetched_ms + 2000;
    core_tick(&s.core, s.now);
    settle(&s);
    assert_int_equal(lease->job, JOB_RECORDS);
    assert_int_equal(lease->delivered.offset, 7);
}

TEST(gathered_records_span_no_gap)
{
    struct scene s;
    struct core_lease *lease = gathering(&s);
    bring(&s, lease, 0, 2, 10);
    core_note_gaps(lease, GAP_EXPIRED);
    bring(&s, lease, 50, 5, 10);
    assert_int_equal(seen(&s, EFFECT_RUN)->count, 2);
    done(&s, lease, true);
    assert_int_equal(seen(&s, EFFECT_RUN)->batch->gaps, GAP_EXPIRED);
}

TEST(the_tip_is_reached_when_all_below_it_is_processed)
{
    struct scene s;
    struct core_lease *lease = gathering(&s);
    bring(&s, lease, 0, 2, 10);
    assert_false(core_reach(&s.core, lease, 3, 2));
    assert_false(core_reach(&s.core, lease, 3, 3));
    settle(&s);
    assert_int_equal(lease->job, JOB_RECORDS);
    assert_false(core_reach(&s.core, lease, 3, 3));
    done(&s, lease, true);
    bring(&s, lease, 3, 8, 10);
    assert_int_equal(lease->job, JOB_NONE);
    assert_true(core_reach(&s.core, lease, 3, 11));
}
