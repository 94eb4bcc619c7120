/* What the active controller proposes while not all controllers are known to apply it. */

#include "controller/context/gate.h"
#include "tests/support/test.h"

static struct gate gate;

/* Three, of which we are controller-2. */
static int set_up(void **state)
{
    (void)state;
    static const uint32_t ids[] = {1, 2, 3};
    gate_init(&gate, 2);
    gate_follow(&gate, ids, 3);
    return 0;
}

/* 0: nobody. */
static uint32_t holder(uint32_t version)
{
    const struct gate_member *member = gate_holder(&gate, version);
    return member == NULL ? 0 : member->id;
}

/* The same, but only a member that is not known to have the version. */
static uint32_t older(uint32_t version)
{
    const struct gate_member *member = gate_holder(&gate, version);
    return member != NULL && gate_is_older(&gate, member, version) ? member->id : 0;
}

TEST_IN(set_up, NULL, what_every_peer_knows_never_waits)
{
    assert_int_equal(holder(8), 0);
    gate_heard(&gate, 1, 8);
    assert_int_equal(holder(8), 0);
}

TEST_IN(set_up, NULL, who_has_not_been_heard_of_holds_back)
{
    char text[GATE_TEXT_BYTES];
    assert_int_equal(older(9), 1);
    gate_heard(&gate, 1, 9);
    assert_int_equal(older(9), 3);
    gate_text(&gate, 9, text);
    assert_string_equal(text, "controller-3 has not connected yet and may run an older version: "
                              "start it, or remove it");
    gate_heard(&gate, 3, 9);
    assert_int_equal(older(9), 0);
}

TEST_IN(set_up, NULL, a_silent_member_counts_as_the_version_that_all_have_reached)
{
    gate_reach(&gate, 9);
    gate_reach(&gate, 8);
    assert_int_equal(older(9), 0);
    assert_int_equal(older(10), 1);
    gate_heard(&gate, 3, 8); /* its own report counts more */
    assert_int_equal(older(9), 3);
}

TEST_IN(set_up, NULL, an_older_one_holds_back_until_it_is_upgraded)
{
    char text[GATE_TEXT_BYTES];
    gate_heard(&gate, 1, 9);
    gate_heard(&gate, 3, 8);
    assert_int_equal(older(9), 3);
    gate_text(&gate, 9, text);
    assert_string_equal(text, "controller-3 runs an older version, which does not know this "
                              "change: upgrade it first");
    gate_heard(&gate, 3, 9);
    assert_int_equal(older(9), 0);
    assert_int_equal(older(10), 1); /* and so on, with the next release */
}

TEST_IN(set_up, NULL, one_that_goes_back_holds_back_again)
{
    gate_heard(&gate, 1, 9);
    gate_heard(&gate, 3, 9);
    assert_int_equal(older(9), 0);
    gate_heard(&gate, 1, 8);
    assert_int_equal(older(9), 1);
}

TEST_IN(set_up, NULL, a_newer_one_holds_nothing_back)
{
    gate_heard(&gate, 1, 10);
    gate_heard(&gate, 3, 9);
    assert_int_equal(older(9), 0);
}

TEST_IN(set_up, NULL, who_joins_holds_back_and_who_leaves_does_not)
{
    static const uint32_t with[] = {1, 2, 3, 4}, without[] = {1, 2, 3};
    gate_heard(&gate, 1, 9);
    gate_heard(&gate, 3, 9);
    gate_heard(&gate, 4, 9); /* no member yet: it says so again */
    gate_follow(&gate, with, 4);
    assert_int_equal(older(9), 4);
    gate_heard(&gate, 4, 9);
    assert_int_equal(older(9), 0);
    gate_heard(&gate, 4, 8);
    gate_follow(&gate, without, 3);
    assert_int_equal(older(9), 0); /* the others are remembered */
    gate_follow(&gate, with, 4);
    assert_int_equal(older(9), 4); /* it is not */
}

TEST_IN(set_up, NULL, a_single_controller_waits_for_nobody)
{
    static const uint32_t alone[] = {2};
    gate_follow(&gate, alone, 1);
    assert_int_equal(holder(8), 0);
}

TEST_IN(set_up, NULL, a_version_that_all_know_waits_until_it_is_reached)
{
    char text[GATE_TEXT_BYTES];
    gate_reach(&gate, 8);
    gate_heard(&gate, 1, 9);
    gate_heard(&gate, 3, 8);
    assert_int_equal(holder(9), 3);
    gate_heard(&gate, 3, 9);
    assert_int_equal(holder(8), 0);
    assert_int_not_equal(holder(9), 0);
    gate_text(&gate, 9, text);
    assert_non_null(strstr(text, "waits for the end of the upgrade"));
    gate_note_hold(&gate, 3, true);
    gate_text(&gate, 9, text);
    assert_non_null(strstr(text, "'weirctl upgrade finish': controller-3 has hold-upgrade"));
    gate_reach(&gate, 9);
    assert_int_equal(holder(9), 0);
}
