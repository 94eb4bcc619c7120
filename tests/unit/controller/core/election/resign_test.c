/* Leaders that cannot go on. */
#include "tests/support/test.h"
#include "tests/unit/controller/core/election/conversation.h"

TEST_IN(start, stop, a_leader_that_resigns_is_replaced_by_a_new_election)
{
    all_up();
    EXPECT(STATUS_OK, (ROW(active_row(1, 4, 1, 10))),
           "grant to 1 shard 1 epoch 4 leader 1.1 boot 10 v1\n");
    EXPECT(STATUS_STALE, (said(ELECTION_RESIGNED, 2, 20, 1, 4)), "");
    EXPECT(STATUS_STALE, (said(ELECTION_RESIGNED, 1, 9, 1, 4)), "");
    EXPECT(STATUS_STALE, (said(ELECTION_OPENED, 1, 10, 1, 3)), "");
    EXPECT(STATUS_OK, (said(ELECTION_RESIGNED, 1, 10, 1, 4)), "electing shard 1 epoch 5\n");
    now_ms += ELECTION_PROPOSE_MS; /* the proposal was lost: it is still wanted */
    EXPECT(STATUS_OK, (tick()), "electing shard 1 epoch 5\n");
}

static struct election_input stalled(uint32_t broker, uint64_t boot, uint32_t epoch)
{
    struct election_input in = said(ELECTION_RESIGNED, broker, boot, 1, epoch);
    in.stalled = true;
    return in;
}

/* Broker 1 led epoch 4, has stalled, and everybody is fenced for epoch 5. */
static void stall(void)
{
    all_up();
    feed(ROW(active_row(1, 4, 1, 10)));
    EXPECT(STATUS_OK, (said(ELECTION_OPENED, 1, 10, 1, 4)), "");
    EXPECT(STATUS_OK, (stalled(1, 10, 4)), "electing shard 1 epoch 5\n");
    feed(ROW(new_row(1, ELECTION_ELECTING, 5)));
}

TEST_IN(start, stop, a_stalled_leader_does_not_win_with_the_records_that_nobody_else_has)
{
    stall();
    EXPECT(STATUS_OK, (report(1, 5, 4, 100)), "");
    EXPECT(STATUS_OK, (report(2, 5, 4, 50)), ""); /* a quorum, but only with the one that stalled */
    EXPECT(STATUS_OK, (report(3, 5, 4, 60)), "active shard 1 epoch 5 leader 3.1 boot 30 v1\n");
    struct election_row row = active_row(1, 5, 3, 30);
    feed(ROW(row));
    EXPECT(STATUS_OK, (down(3)), "electing shard 1 epoch 6\n");
    feed(ROW(new_row(1, ELECTION_ELECTING, 6)));
    EXPECT(STATUS_OK, (report(2, 6, 5, 70)), "");
    EXPECT(STATUS_OK, (report(1, 6, 5, 80)), /* what was held against it is forgotten */
           "active shard 1 epoch 6 leader 1.1 boot 10 v1\n");
}

TEST_IN(start, stop, a_stalled_leader_leads_again_when_the_others_are_no_quorum)
{
    stall();
    EXPECT(STATUS_OK, (report(2, 5, 4, 50)), "");
    EXPECT(STATUS_OK, (report(1, 5, 4, 100)), "");
    now_ms += ELECTION_AVOID_MS - 1;
    EXPECT(STATUS_OK, (tick()), "");
    now_ms += 1;
    EXPECT(STATUS_OK, (tick()), "active shard 1 epoch 5 leader 1.1 boot 10 v1\n");
}

TEST_IN(start, stop, a_leader_that_goes_on_stalling_is_heard_once_in_a_while)
{
    stall();
    EXPECT(STATUS_OK, (report(2, 5, 4, 50)), "");
    EXPECT(STATUS_OK, (report(1, 5, 4, 100)), "");
    now_ms += ELECTION_AVOID_MS;
    feed(tick());
    feed(ROW(active_row(1, 5, 1, 10)));
    EXPECT(STATUS_OK, (stalled(1, 10, 5)), "");
    now_ms += ELECTION_RESIGN_MS - ELECTION_AVOID_MS - 1;
    EXPECT(STATUS_OK, (stalled(1, 10, 5)), "");
    now_ms += 1;
    EXPECT(STATUS_OK, (stalled(1, 10, 5)), "electing shard 1 epoch 6\n");
}

TEST_IN(start, stop, leaders_that_never_open_do_not_replace_each_other_at_once)
{
    stall();
    EXPECT(STATUS_OK, (report(2, 5, 4, 50)), "");
    EXPECT(STATUS_OK, (report(3, 5, 4, 60)), "active shard 1 epoch 5 leader 3.1 boot 30 v1\n");
    feed(ROW(active_row(1, 5, 3, 30)));
    now_ms += ELECTION_RESIGN_MS - 1;
    EXPECT(STATUS_OK, (stalled(3, 30, 5)), "");
    EXPECT(STATUS_OK, (said(ELECTION_OPENED, 3, 30, 1, 5)), "");
    EXPECT(STATUS_OK, (stalled(3, 30, 5)), "electing shard 1 epoch 6\n"); /* it did commit */
}

TEST_IN(start, stop, a_stalled_leader_stays_while_no_majority_is_up)
{
    all_up();
    feed(ROW(active_row(1, 4, 1, 10)));
    feed(down(2));
    feed(down(3));
    EXPECT(STATUS_OK, (stalled(1, 10, 4)), "");
    EXPECT(STATUS_OK, (up(3, 31)), "");
    EXPECT(STATUS_OK, (stalled(1, 10, 4)), "electing shard 1 epoch 5\n");
}

/* ---- broker 2 runs on a copy of its disk, which lacks what it has committed with broker 1 ---- */

static void copy_and_laggard_reply(void)
{
    struct election_input copy = report(2, 5, 4, 50);
    copy.report.restarted = true;
    EXPECT(STATUS_OK, (copy), "");
    EXPECT(STATUS_OK, (report(3, 5, 4, 60)), "");
}

TEST_IN(start, stop, a_restarted_replica_does_not_outvote_one_that_registers_later)
{
    feed(up(2, 20));
    feed(up(3, 30));
    feed(ROW(new_row(1, ELECTION_ELECTING, 5)));
    copy_and_laggard_reply();
    EXPECT(STATUS_OK, (up(1, 10)), "fence to 1 shard 1 epoch 5\n");
    EXPECT(STATUS_OK, (report(1, 5, 4, 100)), "active shard 1 epoch 5 leader 1.1 boot 10 v1\n");
}

TEST_IN(start, stop, a_stalled_leader_leads_again_if_the_others_lack_its_commits)
{
    stall();
    copy_and_laggard_reply();
    struct election_input leader = report(1, 5, 4, 100);
    leader.report.commit_hint = 61;
    EXPECT(STATUS_OK, (leader), "active shard 1 epoch 5 leader 1.1 boot 10 v1\n");
}

TEST_IN(start, stop, a_restarted_replica_waits_for_no_dead_voter)
{
    stall();
    copy_and_laggard_reply();
    EXPECT(STATUS_OK, (down(1)), "active shard 1 epoch 5 leader 3.1 boot 30 v1\n");
}

TEST_IN(start, stop, a_restarted_replica_waits_for_a_silent_voter_for_a_limited_time)
{
    stall();
    copy_and_laggard_reply();
    now_ms += ELECTION_RESTART_MS - 1;
    EXPECT(STATUS_OK, (tick()), "fence to 1 shard 1 epoch 5\n");
    now_ms += 1;
    EXPECT(STATUS_OK, (tick()), "active shard 1 epoch 5 leader 3.1 boot 30 v1\n");
}

TEST_IN(start, stop, a_longer_log_of_an_older_epoch_lacks_commits_too)
{
    stall();
    struct election_input leader = report(1, 5, 4, 55);
    leader.report.commit_hint = 55;
    leader.report.commit_epoch = 4;
    EXPECT(STATUS_OK, (leader), "");
    EXPECT(STATUS_OK, (report(2, 5, 3, 50)), "");
    EXPECT(STATUS_OK, (report(3, 5, 3, 60)), "active shard 1 epoch 5 leader 1.1 boot 10 v1\n");
}

TEST_IN(start, stop, the_wait_for_a_silent_voter_begins_again_with_a_new_quorum)
{
    stall();
    copy_and_laggard_reply();
    feed(down(3));
    now_ms += ELECTION_RESTART_MS;
    feed(up(3, 30));
    EXPECT(STATUS_OK, (report(3, 5, 4, 60)), "");
}
