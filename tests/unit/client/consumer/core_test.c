/* A worker's core: what runs, what is read ahead, what may be checkpointed, and leases that are
 * lost. */
#include "tests/support/test.h"
#include "tests/unit/client/consumer/scene.h"

TEST(a_shard_is_opened_initialised_and_read_in_order)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 3, 100);
    const struct core_effect *run = seen(&s, EFFECT_RUN);
    assert_int_equal(run->job, JOB_RECORDS);
    assert_int_equal(run->count, 3);
    bring(&s, lease, 13, 2, 100);
    assert_int_equal(lease->job, JOB_RECORDS); /* one at a time */
    assert_int_equal(lease->queued_records, 2);
    forget(&s);
    done(&s, lease, true);
    assert_int_equal(s.dropped, 1);
    assert_int_equal(seen(&s, EFFECT_RUN)->batch->records[0].position.offset, 13);
}

TEST(a_callback_gets_at_most_so_many_records)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    s.core.options.records_max = 2;
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 5, 1);
    assert_int_equal(seen(&s, EFFECT_RUN)->count, 2);
    assert_int_equal(lease->delivered.offset, 12);
    done(&s, lease, true);
    assert_int_equal(seen(&s, EFFECT_RUN)->first, 2);
    done(&s, lease, true);
    assert_int_equal(seen(&s, EFFECT_RUN)->count, 1);
    assert_int_equal(s.dropped, 0);
    done(&s, lease, true);
    assert_int_equal(s.dropped, 1);
}

TEST(where_latest_begins_is_checkpointed_before_anything_is_processed)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = assign(&s, 0, 7, (struct mark){.kind = MARK_NEWEST});
    core_opened(&s.core, lease, 500, s.now);
    settle(&s);
    assert_int_equal(lease->job, JOB_NONE);
    assert_int_equal(lease->sent.offset, 500);
    bring(&s, lease, 500, 1, 1);
    assert_int_equal(lease->job, JOB_NONE);
    stored(&s, lease);
    assert_int_equal(lease->job, JOB_INITIALISED);
}

TEST(a_shard_that_is_read_to_its_end_before_its_start_is_checkpointed_is_processed)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = assign(&s, 0, 7, (struct mark){.kind = MARK_TIME, .time_ms = 9});
    core_opened(&s.core, lease, 500, s.now);
    settle(&s);
    bring(&s, lease, 500, 1, 1);
    core_ended(&s.core, lease);
    settle(&s);
    assert_int_equal(lease->reader, READER_NONE);
    stored(&s, lease);
    assert_int_equal(lease->job, JOB_INITIALISED);
    done(&s, lease, true);
    assert_int_equal(lease->job, JOB_RECORDS);
    done(&s, lease, true);
    assert_int_equal(lease->job, JOB_ENDED);
}

TEST(the_origin_is_sent_until_it_is_answered_and_is_no_checkpoint)
{
    static const enum status answers[] = {STATUS_OK, STATUS_INVALID /* of 1.0 */};
    for (size_t i = 0; i < 2; i++) {
        struct scene s;
        begin(&s, false);
        struct core_lease *lease = assign(&s, 0, 7, (struct mark){.kind = MARK_OLDEST});
        core_store_origin(lease);
        core_opened(&s.core, lease, 500, s.now);
        settle(&s);
        assert_int_equal(lease->job, JOB_INITIALISED);
        core_checkpointed(&s.core, lease, STATUS_UNAVAILABLE, s.now);
        settle(&s);
        assert_false(lease->sending);
        s.now = lease->origin_due_ms;
        core_tick(&s.core, s.now);
        settle(&s);
        assert_true(lease->sending_origin);
        assert_int_equal(lease->sent.offset, 500);
        core_checkpointed(&s.core, lease, answers[i], s.now);
        settle(&s);
        assert_false(lease->sending || lease->to_store_origin);
        assert_int_equal(lease->stored.kind, MARK_OLDEST);
    }
}

TEST(a_rewind_keeps_the_lease_until_it_is_stored)
{
    static const enum status answers[] = {STATUS_UNCERTAIN, STATUS_INVALID /* of 1.0 */};
    struct scene s;
    begin(&s, false);
    struct core_lease *lease = assign(&s, 0, 7, mark_at(20, 0));
    core_rewind(&s.core, lease, 10);
    core_open_failed(&s.core, lease, s.now);
    settle(&s);
    for (size_t i = 0; i < 2; i++) {
        core_checkpointed(&s.core, lease, answers[i], s.now);
        settle(&s);
        assert_int_equal(lease->phase, CORE_RUNNING);
        assert_false(lease->sending);
        s.now = lease->rewind_due_ms;
        core_tick(&s.core, s.now);
        settle(&s);
        assert_true(lease->sending && lease->sending_rewind);
        assert_int_equal(lease->sent.offset, 10);
        assert_int_equal(lease->reader, READER_NONE);
    }
    core_checkpointed(&s.core, lease, STATUS_OK, s.now);
    assert_int_equal(lease->phase, CORE_LOST);
}

TEST(user_records_below_the_checkpoint_are_left_out)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = assign(&s, 0, 7, mark_at(20, 2));
    core_opened(&s.core, lease, 20, s.now);
    settle(&s);
    done(&s, lease, true);
    for (uint32_t i = 0; i < 4; i++) {
        s.records[0][i].position.offset = 20;
        s.records[0][i].sub_sequence = i;
        s.records[0][i].aggregated = true;
    }
    s.batch_count = 1;
    s.batches[0] = (struct core_batch){.count = 4, .bytes = 4, .records = s.records[0]};
    s.core.options.records_max = 1;
    core_fetched(&s.core, lease, &s.batches[0], 21);
    settle(&s);
    assert_int_equal(seen(&s, EFFECT_RUN)->first, 2);
    assert_int_equal(lease->delivered.offset, 20); /* of the record one user record is left */
    assert_int_equal(lease->delivered.sub, 3);
    done(&s, lease, true);
    assert_int_equal(lease->delivered.offset, 21);
}

TEST(reading_ahead_keeps_within_its_budget)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *one = running(&s, 0, 7, 0);
    struct core_lease *two = running(&s, 1, 8, 0);
    uint64_t offset = 0;
    while (one->reader == READER_FETCHING) {
        bring(&s, one, offset, 4, 16 * 1024);
        offset += 4;
        assert_true(s.batch_count < BATCHES);
    }
    assert_true(one->queued_bytes <= s.core.options.prefetch_bytes / 2);
    assert_true(one->queued_bytes >= s.core.options.prefetch_bytes / 8);
    assert_int_equal(two->reader, READER_FETCHING); /* one that stands still starves nobody */
    done(&s, one, true);
    assert_int_equal(one->reader, READER_FETCHING);
}

TEST(a_checkpoint_must_be_of_what_was_delivered_and_cannot_go_back)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 4, 1);
    struct core_request beyond = {.mark = mark_at(15, 0)};
    ask(&s, lease, &beyond);
    settle(&s);
    assert_int_equal(beyond.status, STATUS_INVALID);
    struct core_request end = {.mark = {.kind = MARK_END}};
    ask(&s, lease, &end);
    settle(&s);
    assert_int_equal(end.status, STATUS_INVALID);
    struct core_request good = {.mark = mark_at(12, 0), .status = STATUS_INTERNAL};
    ask(&s, lease, &good);
    settle(&s);
    assert_int_equal(good.status, STATUS_INTERNAL); /* not yet */
    stored(&s, lease);
    assert_int_equal(good.status, STATUS_OK);
    struct core_request back = {.mark = mark_at(11, 0)};
    ask(&s, lease, &back);
    settle(&s);
    assert_int_equal(back.status, STATUS_INVALID);
}

TEST(checkpoints_wait_for_the_one_under_way_and_go_together)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 5, 1);
    struct core_request requests[3];
    for (uint32_t i = 0; i < 3; i++) {
        requests[i] = (struct core_request){.mark = mark_at(11 + i, 0), .status = STATUS_INTERNAL};
        ask(&s, lease, &requests[i]);
        settle(&s);
    }
    assert_int_equal(lease->sent.offset, 11);
    stored(&s, lease);
    assert_int_equal(requests[0].status, STATUS_OK);
    assert_int_equal(requests[1].status, STATUS_INTERNAL);
    assert_int_equal(lease->sent.offset, 13);
    stored(&s, lease);
    assert_int_equal(requests[1].status, STATUS_OK);
    assert_int_equal(requests[2].status, STATUS_OK);
}

TEST(a_lost_lease_gets_no_records_and_no_checkpoint)
{
    struct scene s;
    (void)state;
    begin(&s, true);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 2, 1);
    bring(&s, lease, 12, 2, 1);
    forget(&s);
    core_lost(&s.core, 7);
    settle(&s);
    struct core_request late = {.last = true};
    ask(&s, lease, &late);
    settle(&s);
    assert_int_equal(late.status, STATUS_FENCED);
    core_fetched_nothing(&s.core, lease); /* the closed reader's last word */
    settle(&s);
    assert_false(ran(&s, JOB_LOST)); /* its callback still runs */
    done(&s, lease, true);
    assert_false(ran(&s, JOB_RECORDS));
    assert_null(seen(&s, EFFECT_CHECKPOINT));
    assert_true(ran(&s, JOB_LOST));
    done(&s, lease, true);
    assert_true(ran(&s, JOB_CLOSED));
    assert_int_equal(s.freed, 0);
    done(&s, lease, true);
    assert_int_equal(s.freed, 1);
    assert_int_equal(s.dropped, 2);
}

TEST(an_old_counter_is_lost_when_the_checkpoint_is_fenced)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 2, 1);
    struct core_request request = {.last = true};
    ask(&s, lease, &request);
    settle(&s);
    core_checkpointed(&s.core, lease, STATUS_FENCED, s.now);
    settle(&s);
    assert_int_equal(request.status, STATUS_FENCED);
    assert_int_equal(lease->phase, CORE_LOST);
}

TEST(a_new_tenure_waits_for_the_old_one_to_end_here)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 2, 1);
    core_lost(&s.core, 7);
    struct core_lease again;
    assert_false(core_assigned(&s.core, &again, 100, 9, mark_at(10, 0), s.now));
    settle(&s);
    core_fetched_nothing(&s.core, lease);
    done(&s, lease, true);
    done(&s, lease, true);
    forget(&s);
    done(&s, lease, true);
    assert_int_equal(s.freed, 1);
    assert_non_null(seen(&s, EFFECT_SYNC)); /* to hear of it again */
    assert_true(core_assigned(&s.core, &again, 100, 9, mark_at(10, 0), s.now));
}

TEST(nothing_is_delivered_once_the_term_has_passed_without_an_answer)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    bring(&s, lease, 10, 2, 1);
    bring(&s, lease, 12, 2, 1);
    s.now += TERM + 1; /* it was stopped for so long */
    forget(&s);
    done(&s, lease, true);
    assert_false(ran(&s, JOB_RECORDS));
    assert_true(s.core.syncing);
    core_sync_failed(&s.core, s.now, STATUS_UNAVAILABLE, "nobody");
    settle(&s);
    assert_false(ran(&s, JOB_RECORDS));
    s.now = core_next_ms(&s.core, s.now);
    core_tick(&s.core, s.now);
    settle(&s);
    synced(&s);
    assert_true(ran(&s, JOB_RECORDS));
}

TEST(an_expired_worker_loses_everything_and_joins_again)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    s.core.sync_at_ms = s.now;
    settle(&s);
    core_sync_failed(&s.core, s.now, STATUS_EXPIRED, "");
    forget(&s);
    settle(&s);
    assert_int_equal(lease->phase, CORE_LOST);
    assert_false(s.core.joined);
    assert_non_null(seen(&s, EFFECT_SYNC));
}

TEST(a_worker_whose_name_was_taken_ends)
{
    struct scene s;
    (void)state;
    begin(&s, false);
    struct core_lease *lease = running(&s, 0, 7, 10);
    s.core.sync_at_ms = s.now;
    settle(&s);
    core_sync_failed(&s.core, s.now, STATUS_FENCED, "taken");
    settle(&s);
    core_fetched_nothing(&s.core, lease);
    settle(&s);
    done(&s, lease, true); /* lost */
    assert_false(s.stopped);
    done(&s, lease, true); /* closed */
    assert_true(s.stopped);
    assert_int_equal(s.core.failed, STATUS_FENCED);
}
