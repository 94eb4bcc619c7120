/* Closing a shard: docs/internals/moves.md. */
#include "fixture.h"
#include "tests/support/test.h"

static const char *seal(struct host *h)
{
    return step(h, (struct replica_input){.type = REPLICA_SEAL});
}

static const char *propose_seal(struct host *h)
{
    return propose_flags(h, REPLICA_BATCH_CONTROL | REPLICA_BATCH_SEAL);
}

TEST_IN(hosts_start, hosts_stop, a_seal_is_for_good_once_it_is_committed)
{
    lead(&A, 1, &B, &C);
    assert_string_equal(seal(&A), "seal at 1\n");
    assert_int_equal(view_of(&A).seal_end, 0); /* nothing is sealed by being asked */
    propose_seal(&A);
    assert_int_equal(view_of(&A).seal_end, 2);
    assert_false(view_of(&A).sealed);
    assert_string_equal(seal(&A), ""); /* under way */
    synced(&A);
    replicate(&A, &B);
    assert_true(view_of(&A).sealed);
    assert_string_equal(seal(&A), "sealed 2\n"); /* whoever asks again is told again */
    tick_at(&A, 10);
    replicate(&A, &B);
    assert_true(view_of(&B).sealed); /* followers know, from the log */
}

/* Else a copy of the log that begins behind it would take records again (the model check's find).
 */
TEST_IN(hosts_start, hosts_stop, retention_leaves_the_seal)
{
    lead(&A, 1, &B, &C);
    propose(&A, 1);
    propose_seal(&A);
    synced(&A);
    replicate(&A, &B);
    struct replica_input retain = {.type = REPLICA_RETAIN, .offset = 3};
    assert_string_equal(step(&A, retain), "SEALED");
    retain.offset = 2;
    assert_string_equal(step(&A, retain), "log start 2\n");
}

TEST_IN(hosts_start, hosts_stop, a_repeated_seal_lets_the_first_one_go_once_it_is_committed)
{
    const struct replica_input retain = {.type = REPLICA_RETAIN, .offset = 2};
    lead(&A, 1, &B, &C);
    propose_seal(&A);
    synced(&A);
    replicate(&A, &B);
    propose_seal(&A);
    assert_true(view_of(&A).sealed);
    assert_string_equal(step(&A, retain), "SEALED");
    synced(&A);
    replicate(&A, &B);
    assert_string_equal(step(&A, retain), "log start 2\n");
    assert_string_equal(step(&A, (struct replica_input){.type = REPLICA_RETAIN, .offset = 3}),
                        "SEALED");
    assert_string_equal(propose(&A, 1), "SEALED");
}

TEST_IN(hosts_start, hosts_stop, a_repeated_seal_that_is_truncated_leaves_the_shard_closed)
{
    lead(&A, 1, &B, &C);
    propose_seal(&A);
    synced(&A);
    replicate(&A, &B);
    propose_seal(&A);
    synced(&A); /* and reaches nobody */
    fence(&B, 2);
    synced(&B);
    grant(&B, 2);
    propose_flags(&B, REPLICA_BATCH_CONTROL);
    synced(&B);
    replicate(&B, &C);
    replicate(&B, &A);
    assert_int_equal(view_of(&A).last.epoch, 2);
    assert_true(view_of(&A).sealed);
    assert_int_equal(replica_kept_seal_end(A.replica), 2);
}

TEST_IN(hosts_start, hosts_stop, only_control_batches_follow_a_seal)
{
    lead(&A, 1, &B, &C);
    propose_seal(&A);
    assert_string_equal(propose(&A, 1), "SEALED");
    assert_string_equal(propose_seal(&A), "SEALED"); /* nor a second one */
    replicate(&A, &B);
    fence(&B, 2);
    synced(&B);
    grant(&B, 2);
    propose_flags(&B, REPLICA_BATCH_CONTROL); /* EPOCH_START */
    synced(&B);
    replicate(&B, &C);
    assert_true(view_of(&B).open);
    assert_true(view_of(&B).sealed);
    assert_int_equal(view_of(&B).seal_end, 2);
    assert_string_equal(propose(&B, 1), "SEALED");
}

TEST_IN(hosts_start, hosts_stop, a_seal_that_is_truncated_opens_the_shard_again)
{
    lead(&A, 1, &B, &C);
    propose_seal(&A);
    synced(&A); /* and reaches nobody */
    fence(&B, 2);
    synced(&B);
    grant(&B, 2);
    propose_flags(&B, REPLICA_BATCH_CONTROL);
    synced(&B);
    replicate(&B, &C);
    replicate(&B, &A);
    assert_int_equal(view_of(&A).seal_end, 0);
    assert_string_equal(propose(&B, 1), "write up to 3\nwake 1\nwake 3\n");
    assert_string_equal(seal(&B), "seal at 3\n");
}

TEST_IN(hosts_start, hosts_stop, a_restart_finds_the_seal_in_the_log)
{
    lead(&A, 1, &B, &C);
    propose_seal(&A);
    synced(&A);
    replicate(&A, &B);
    host_recover(&B, 1, 1);
    assert_int_equal(view_of(&B).seal_end, 2);
    assert_false(view_of(&B).sealed); /* its commit hint is lower */
    fence(&B, 2);
    synced(&B);
    grant(&B, 2);
    assert_string_equal(seal(&B), "NOT_LEADER"); /* not before EPOCH_START is committed */
    propose_flags(&B, REPLICA_BATCH_CONTROL);
    synced(&B);
    replicate(&B, &C);
    assert_true(view_of(&B).sealed); /* committed by EPOCH_START above it */
    assert_string_equal(seal(&B), "sealed 2\n");
}

TEST_IN(hosts_start, hosts_stop, who_does_not_lead_does_not_seal)
{
    assert_string_equal(seal(&A), "NOT_LEADER");
    lead(&A, 1, &B, &C);
    assert_string_equal(seal(&B), "NOT_LEADER");
}
