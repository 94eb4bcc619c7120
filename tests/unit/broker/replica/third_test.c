/* When producers are told of a commit (docs/internals/replication.md, "Normal operation"). */
#include "fixture.h"
#include "tests/support/test.h"

enum { WAIT_MS = 16 };

/* Another record that A and B hold; the answer of C is to come. */
static const char *commit_one(void)
{
    struct wire wire;
    propose(&A, 1);
    synced(&A);
    next_append(&A, &C, &wire);
    deliver(&C, &wire);
    next_append(&A, &B, &wire);
    deliver(&B, &wire);
    synced(&B);
    return answered(&A, &B);
}

static const char *third_has_it(void)
{
    synced(&C);
    return answered(&A, &C);
}

/* A leads, all have everything, and C was in time once: it is waited for. */
static int third_keeps_up(void **state)
{
    int started = hosts_start(state);
    A.now_ms = 5000;
    A.third_ms = WAIT_MS;
    lead(&A, 1, &B, &C);
    commit_one();
    third_has_it();
    return started;
}

TEST_IN(third_keeps_up, hosts_stop, a_committed_put_waits_for_its_last_copy)
{
    assert_string_equal(commit_one(), "commit 3\n");
    assert_string_equal(third_has_it(), "acknowledge 3, copied 3\n");
}

TEST_IN(third_keeps_up, hosts_stop, it_is_answered_without_it_when_its_time_is_over)
{
    assert_string_equal(commit_one(), "commit 3\n");
    assert_int_equal(replica_deadline(A.replica), A.now_ms + REPLICA_COMMIT_IDLE_MS);
    tick_at(&A, A.now_ms + REPLICA_COMMIT_IDLE_MS); /* tells the followers of the commit */
    assert_int_equal(replica_deadline(A.replica), A.now_ms - REPLICA_COMMIT_IDLE_MS + WAIT_MS);
    assert_string_equal(tick_at(&A, replica_deadline(A.replica)), "acknowledge 3, copied 2\n");
}

TEST_IN(third_keeps_up, hosts_stop, what_was_committed_together_is_answered_together)
{
    uint64_t begin_ms = A.now_ms;
    for (uint32_t i = 0; i < 4; i++) { /* the first three are within an eighth of the wait */
        A.now_ms = begin_ms + i;
        assert_null(strstr(commit_one(), "acknowledge"));
    }
    assert_null(strstr(tick_at(&A, begin_ms + WAIT_MS - 1), "acknowledge"));
    assert_string_equal(tick_at(&A, begin_ms + WAIT_MS), "acknowledge 5, copied 2\n");
    assert_string_equal(tick_at(&A, begin_ms + 2 + WAIT_MS), "");
    assert_string_equal(tick_at(&A, begin_ms + 3 + WAIT_MS), "acknowledge 6, copied 2\n");
}

TEST_IN(third_keeps_up, hosts_stop, who_is_late_three_times_is_not_waited_for_until_it_keeps_up)
{
    for (uint32_t late = 0; late < 3; late++) {
        assert_null(strstr(commit_one(), "acknowledge"));
        assert_non_null(strstr(tick_at(&A, A.now_ms + WAIT_MS), "acknowledge"));
    }
    assert_string_equal(commit_one(), "commit 6\nacknowledge 6, copied 2\n");
    third_has_it(); /* in time, but it was late a moment ago */
    assert_string_equal(commit_one(), "commit 7\nacknowledge 7, copied 6\n");
    third_has_it();
    A.now_ms += 1000;
    assert_string_equal(commit_one(), "commit 8\nacknowledge 8, copied 7\n");
    third_has_it(); /* that was in time */
    assert_string_equal(commit_one(), "commit 9\n");
    assert_string_equal(third_has_it(), "acknowledge 9, copied 9\n");
}

TEST_IN(third_keeps_up, hosts_stop, who_is_gone_is_not_waited_for)
{
    assert_string_equal(commit_one(), "commit 3\n");
    assert_string_equal(peer(&A, &C, REPLICA_PEER_DOWN), "acknowledge 3, copied 2\n");
    struct wire wire;
    propose(&A, 1);
    synced(&A);
    next_append(&A, &B, &wire);
    deliver(&B, &wire);
    synced(&B);
    assert_string_equal(answered(&A, &B), "commit 4\nacknowledge 4, copied 2\n");
}

TEST_IN(third_keeps_up, hosts_stop, the_leaders_own_copy_may_be_the_last)
{
    struct wire wire;
    propose(&A, 1); /* its own disk takes its time */
    next_append(&A, &B, &wire);
    deliver(&B, &wire);
    next_append(&A, &C, &wire);
    deliver(&C, &wire);
    synced(&B);
    synced(&C);
    answered(&A, &B);
    assert_string_equal(answered(&A, &C), "commit 3\n");
    assert_string_equal(synced(&A), "acknowledge 3, copied 3\n");
}

TEST_IN(third_keeps_up, hosts_stop, a_new_leader_waits_for_nobody_who_has_yet_to_catch_up)
{
    fence(&B, 2);
    synced(&B);
    B.now_ms = A.now_ms;
    B.third_ms = WAIT_MS;
    grant(&B, 2);
    propose(&B, 1);
    synced(&B);
    replicate(&B, &A);
    propose(&B, 1);
    synced(&B);
    struct wire wire;
    next_append(&B, &A, &wire);
    deliver(&A, &wire);
    synced(&A);
    assert_string_equal(answered(&B, &A), "commit 4\nacknowledge 4, copied 0\n");
}

TEST_IN(third_keeps_up, hosts_stop, the_time_that_a_copy_is_missing_is_known_without_any_wait)
{
    A.third_ms = 0;
    commit_one();
    uint64_t since_ms = A.now_ms;
    assert_int_equal(view_of(&A).lacking_ms, since_ms);
    A.now_ms += 70;
    commit_one();
    assert_int_equal(view_of(&A).lacking_ms, since_ms);
    third_has_it();
    assert_int_equal(view_of(&A).lacking_ms, 0);
}
