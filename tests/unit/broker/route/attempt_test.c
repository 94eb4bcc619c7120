#include "broker/route/attempt.h"
#include "tests/support/test.h"

/* Broker 1 leads in epoch 4 and was asked, nothing has changed. */
static const struct attempt quiet =
    {.asked = 1, .asked_epoch = 4, .leader = 1, .epoch = 4, .attempts = 1, .since_ms = 100};

TEST(an_attempt_waits_while_nothing_has_changed)
{
    struct attempt a = quiet;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
    a.since_ms = 7000;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
    assert_false(attempt_is_vain(&a));
}

TEST(a_new_leader_is_asked_at_once)
{
    struct attempt a = quiet;
    a.leader = 2;
    a.epoch = 5;
    assert_int_equal(attempt_judge(&a), ATTEMPT_AGAIN);
    a.cut_off = true;
    a.since_ms = 7000; /* there is a reason to try */
    assert_int_equal(attempt_judge(&a), ATTEMPT_AGAIN);
}

TEST(nobody_is_asked_before_somebody_leads)
{
    struct attempt a = quiet;
    a.leader = 0;
    a.epoch = 5;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
}

TEST(a_leader_that_was_elected_again_is_waited_for)
{
    struct attempt a = quiet;
    a.epoch = 6;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
}

TEST(an_image_older_than_a_hint_takes_nothing_back)
{
    struct attempt a = quiet;
    a.asked = 3; /* as the refusal of broker 1 said */
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
    a.leader = 3;
    a.epoch = 5; /* it knows by now */
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
}

TEST(a_broker_that_hears_nobody_gives_up_after_a_while)
{
    struct attempt a = quiet;
    a.cut_off = true;
    a.since_ms = ATTEMPT_CUT_OFF_MS - 1;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
    assert_false(attempt_is_vain(&a));
    a.since_ms = ATTEMPT_CUT_OFF_MS;
    assert_int_equal(attempt_judge(&a), ATTEMPT_OVER);
    assert_true(attempt_is_vain(&a));
}

TEST(readers_ask_every_replica_first)
{
    struct attempt a = quiet;
    a.cut_off = true;
    a.any_replica = true;
    a.since_ms = 5000;
    a.attempts = ATTEMPT_ROUND - 1;
    assert_int_equal(attempt_judge(&a), ATTEMPT_WAIT);
    a.attempts = ATTEMPT_ROUND;
    assert_int_equal(attempt_judge(&a), ATTEMPT_OVER);
}
