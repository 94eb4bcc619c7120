/* Copies that begin at the archived end, and grants that name it: docs/internals/archive.md, A9 and
 * A21. */
#include "fixture.h"
#include "tests/support/test.h"

static const char *archived(struct host *h, uint64_t offset)
{
    return step(h, (struct replica_input){.type = REPLICA_ARCHIVED, .offset = offset});
}

/* A leads with B. Its batches end at 1, 4 and 7, and C is its learner, with the first of them. */
static void lead_with_learner(void)
{
    lead(&A, 1, &B, &C);
    struct replica_input in = {
        .type = REPLICA_GRANT, .epoch = 2, .id = A.id, .boot = A.boot, .config = voters()};
    in.config.voter_count = 2;
    fence(&A, 2);
    synced(&A);
    step(&A, in);
    propose(&A, 3);
    propose(&A, 3);
    synced(&A);
    replicate(&A, &B);
    assert_int_equal(view_of(&A).commit, 7);
    step(&A, (struct replica_input){
                 .type = REPLICA_LEARN, .epoch = 2, .config = {.voter_count = 1, .voter = {C.id}}});
}

static void assert_learner_begins_at(uint64_t start)
{
    replicate(&A, &C);
    assert_int_equal(view_of(&C).log_start, start);
    assert_int_equal(view_of(&C).last.end, 7);
    assert_int_equal(view_of(&A).log_start, 0);
    assert_int_equal(view_of(&B).log_start, 0);
}

TEST_IN(hosts_start, hosts_stop, a_learner_is_installed_at_the_archived_end)
{
    lead_with_learner();
    assert_string_equal(archived(&B, 4), "NOT_LEADER");
    assert_string_equal(archived(&A, 7), "INVALID");
    archived(&A, 4);
    assert_learner_begins_at(4);
}

TEST_IN(hosts_start, hosts_stop, so_is_one_that_was_probed_before_the_leader_was_told)
{
    lead_with_learner();
    struct wire wire;
    next_append(&A, &C, &wire);
    deliver(&C, &wire);
    answered(&A, &C);
    archived(&A, 4);
    assert_learner_begins_at(4);
}

static const char *resume_at(struct host *h, struct log_point point, uint32_t voter_count)
{
    struct replica_input in = {.type = REPLICA_GRANT,
                               .epoch = 3,
                               .id = h->id,
                               .boot = h->boot,
                               .config = voters(),
                               .resume = point};
    in.config.voter_count = voter_count;
    return step(h, in);
}

/* Ten batches of epoch 1, with a hole at 7. */
static void recover_with_hole(uint64_t commit_hint)
{
    host_has(&A, 1, 10);
    host_recover(&A, 3, commit_hint);
    step(&A, (struct replica_input){.type = REPLICA_DAMAGE,
                                    .holes = {.count = 1, .begin = 7, .end = 8}});
}

TEST_IN(hosts_start, hosts_stop, the_install_cures_holes_and_a_log_below_its_commit_hint)
{
    recover_with_hole(15);
    resume_at(&A, (struct log_point){.end = 20, .epoch = 2, .crc = 9}, 3);
    assert_int_equal(view_of(&A).role, REPLICA_LEADING);
    assert_false(view_of(&A).filling);
    assert_int_equal(view_of(&A).log_start, 20);
}

TEST_IN(hosts_start, hosts_stop, a_known_commit_above_the_point_halts_before_anything_is_dropped)
{
    recover_with_hole(25);
    resume_at(&A, (struct log_point){.end = 20, .epoch = 2, .crc = 9}, 3);
    assert_int_equal(view_of(&A).role, REPLICA_HALTED);
    assert_int_equal(view_of(&A).last.end, 10);
}

TEST_IN(hosts_start, hosts_stop, a_sole_survivor_drops_a_hole_that_the_archive_covers)
{
    recover_with_hole(0);
    resume_at(&A, (struct log_point){.end = 9, .epoch = 1, .crc = A.batch[8].crc}, 1);
    assert_false(view_of(&A).filling);
    assert_int_equal(view_of(&A).log_start, 9);
    assert_int_equal(view_of(&A).last.end, 10);
}
