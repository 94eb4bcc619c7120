/* A failed batch is narrowed down to its bad record. */
#include "tests/support/test.h"
#include "tests/unit/client/consumer/scene.h"

enum { FIRST = 10, COUNT = 8 };

/* After a failure: stores the checkpoint, waits out the pause, and reads from there again. */
static uint64_t begin_anew(struct scene *s, struct core_lease *lease)
{
    uint64_t began = s->now;
    if (lease->sending) {
        stored(s, lease);
    }
    if (lease->reader == READER_CLOSING) {
        core_fetched_nothing(&s->core, lease);
        settle(s);
    }
    s->now = lease->opened_due_ms > s->now ? lease->opened_due_ms : s->now;
    core_tick(&s->core, s->now);
    settle(s);
    uint64_t offset = lease->stored.offset;
    assert_int_equal(lease->reader, READER_OPENING);
    core_opened(&s->core, lease, offset, s->now);
    settle(s);
    done(s, lease, true);
    s->batch_count = 0;
    forget(s);
    bring(s, lease, offset, (uint32_t)(FIRST + COUNT - offset), 1);
    return s->now - began;
}

static struct core_lease *first_batch(struct scene *s, bool is_automatic)
{
    begin(s, is_automatic);
    s->core.options.automatic_ms = 0;
    struct core_lease *lease = running(s, 0, 7, FIRST);
    bring(s, lease, FIRST, COUNT, 1);
    return lease;
}

/* The program fails on `bad`, until that record has failed alone. */
static void narrow_to(struct scene *s, struct core_lease *lease, uint64_t bad)
{
    for (unsigned jobs = 0; lease->suspects.attempts == 0; jobs++) {
        assert_true(jobs < 8);
        assert_int_equal(lease->job, JOB_RECORDS);
        bool fails = lease->job_first.offset <= bad && bad < lease->delivered.offset;
        done(s, lease, !fails);
        if (fails) {
            assert_int_equal(begin_anew(s, lease), 200);
        } else if (lease->sending) {
            stored(s, lease);
        }
    }
}

TEST(the_checkpoint_ends_right_before_the_bad_record)
{
    for (uint64_t bad = FIRST; bad < FIRST + COUNT; bad++) {
        struct scene s;
        struct core_lease *lease = first_batch(&s, true);
        narrow_to(&s, lease, bad);
        assert_int_equal(lease->stored.offset, bad);
        assert_int_equal(lease->delivered.offset, bad + 1);
        assert_int_equal(core_earlier_attempts(lease), 1);
        done(&s, lease, false);
        assert_int_equal(begin_anew(&s, lease), 400);
    }
}

TEST(after_an_outage_the_batches_are_whole_again)
{
    struct scene s;
    struct core_lease *lease = first_batch(&s, true);
    narrow_to(&s, lease, FIRST);
    done(&s, lease, true);
    assert_int_equal(lease->failures, 0);
    assert_int_equal(lease->delivered.offset, FIRST + COUNT);
}

TEST(records_before_the_suspects_come_apart_from_them)
{
    struct scene s;
    struct core_lease *lease = first_batch(&s, false);
    done(&s, lease, true);
    core_assigned_suspects(lease, (struct suspects){mark_at(20, 0), mark_at(24, 0), 4, 0});
    bring(&s, lease, 18, 8, 1);
    assert_int_equal(lease->delivered.offset, 20);
    done(&s, lease, true);
    assert_int_equal(lease->delivered.offset, 22);
}

TEST(an_earlier_owners_failure_is_not_reported_during_a_replay)
{
    struct scene s;
    begin(&s, true);
    struct core_lease *lease = running(&s, 0, 7, FIRST);
    core_assigned_suspects(lease, (struct suspects){mark_at(900, 0), mark_at(901, 0), 1, 2});
    assert_true(core_reports_suspects(lease));
    bring(&s, lease, FIRST, COUNT, 1);
    done(&s, lease, true);
    assert_false(core_reports_suspects(lease));
    bring(&s, lease, FIRST + COUNT, COUNT, 1);
    done(&s, lease, false);
    assert_true(core_reports_suspects(lease));
}

TEST(a_record_that_is_stored_elsewhere_is_checkpointed)
{
    struct scene s;
    struct core_lease *lease = first_batch(&s, true);
    narrow_to(&s, lease, FIRST + 2);
    core_passed(&s.core, lease, s.now);
    settle(&s);
    assert_int_equal(begin_anew(&s, lease), 0);
    assert_int_equal(lease->job_first.offset, FIRST + 3);
    assert_int_equal(lease->delivered.offset, FIRST + COUNT);
}
