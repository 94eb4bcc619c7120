/* Changes that are begun and then waited for: all of them look until it has happened, or until
 * their time is over. */
#include <weir/control.h>

#include "tests/support/test.h"
#include "tests/unit/client/handle/scene.h"

enum { PATIENCE_MS = 300, LONG_MS = 60000 };

static enum weir_status begin_delete(uint32_t timeout_ms, bool no_wait)
{
    return weir_stream_delete_async(scene.fake.client, "orders", !no_wait, timeout_ms, done, NULL);
}

static enum weir_status begin_split(uint32_t timeout_ms, bool no_wait)
{
    const struct weir_reshard change = {
        .type = WEIR_SPLIT, .timeout_ms = timeout_ms, .no_wait = no_wait};
    return weir_stream_reshard_async(scene.fake.client, "orders", &change, done, NULL);
}

static enum weir_status begin_mode(uint32_t timeout_ms, bool no_wait)
{
    const struct weir_change change = {
        .type = WEIR_CHANGE_MODE, .on_demand = true, .timeout_ms = timeout_ms, .no_wait = no_wait};
    return weir_stream_change_async(scene.fake.client, "orders", &change, done, NULL);
}

static void limits_are_set(const struct weir_stream_limits *limits, const struct weir_error *error,
                           void *context)
{
    assert_int_equal(limits != NULL, error->status == WEIR_OK);
    done(error, context);
}

static enum weir_status begin_limits(uint32_t timeout_ms, bool no_wait)
{
    const struct weir_stream_limits limits = {.write_records = 7};
    (void)no_wait;
    return weir_stream_limits_set_async(scene.fake.client, "orders", &limits, timeout_ms,
                                        limits_are_set, NULL);
}

static unsigned looks(void)
{
    return scene.fake.controllers[scene.fake.active - 1].calls[RPC_GET_METADATA];
}

static void is_seen_to_happen(enum weir_status (*change)(uint32_t timeout_ms, bool no_wait))
{
    begin(true);
    unsigned before = looks();
    assert_int_equal(change(LONG_MS, false), WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_int_equal(looks() - before, 2);
    end();
}

static void ends_in_time(enum weir_status (*change)(uint32_t timeout_ms, bool no_wait),
                         const char *sentence)
{
    uint32_t patience_ms = PATIENCE_MS;
    do { /* on a busy machine the time may be over before the change is sent, or answered */
        begin(true);
        scene.fake.stays = true;
        assert_int_equal(change(patience_ms, false), WEIR_OK);
        wait_over();
        end();
        patience_ms *= 3;
    } while ((scene.error.status == WEIR_UNAVAILABLE || scene.error.status == WEIR_UNCERTAIN) &&
             patience_ms < 30000);
    assert_int_equal(scene.error.status, WEIR_TIMEOUT);
    assert_non_null(strstr(scene.error.text, sentence));
}

static void is_not_waited_for(enum weir_status (*change)(uint32_t timeout_ms, bool no_wait))
{
    begin(true);
    unsigned before = looks();
    scene.fake.stays = true;
    assert_int_equal(change(LONG_MS, true), WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_int_equal(looks() - before, 0);
    end();
}

TEST(a_deletion_is_waited_for_no_longer_than_was_said)
{
    is_seen_to_happen(begin_delete);
    ends_in_time(begin_delete, "is not gone yet");
    is_not_waited_for(begin_delete);
}

TEST(a_split_is_waited_for_no_longer_than_was_said)
{
    is_seen_to_happen(begin_split);
    ends_in_time(begin_split, "still in progress");
    is_not_waited_for(begin_split);
}

TEST(a_change_is_waited_for_no_longer_than_was_said)
{
    is_seen_to_happen(begin_mode);
    ends_in_time(begin_mode, "has not reached all brokers yet");
    is_not_waited_for(begin_mode);
}

TEST(limits_are_waited_for_no_longer_than_was_said)
{
    is_seen_to_happen(begin_limits);
    ends_in_time(begin_limits, "not all brokers know of them yet");
}

TEST(a_stream_that_vanishes_meanwhile_is_no_success_of_its_change)
{
    begin(true);
    scene.fake.stays = true;
    assert_int_equal(begin_mode(LONG_MS, false), WEIR_OK);
    fake_run_ms(&scene.fake, 50);
    scene.fake.created = false;
    wait_over();
    assert_int_equal(scene.error.status, WEIR_NOT_FOUND);
    end();
}

/* ... and would not have ended for long. */
TEST(a_closing_client_answers_who_waits)
{
    begin(true);
    scene.fake.stays = true;
    assert_int_equal(begin_delete(LONG_MS, false), WEIR_OK);
    fake_run_ms(&scene.fake, 50); /* between two looks */
    assert_false(scene.over);
    end();
    assert_true(scene.over);
    assert_int_equal(scene.error.status, WEIR_CLOSING);
}

static void described(struct weir_stream *stream, const struct weir_error *error, void *context)
{
    weir_stream_free(stream);
    done(error, context);
}

TEST(a_closing_client_answers_who_waits_for_a_leader)
{
    begin(true);
    net_listener_close(scene.fake.brokers[0].listener);
    scene.fake.brokers[0].listener = NULL;
    assert_int_equal(
        weir_stream_describe_async(scene.fake.client, "orders", true, LONG_MS, described, NULL),
        WEIR_OK);
    fake_run_ms(&scene.fake, 50);
    assert_false(scene.over);
    end();
    assert_true(scene.over);
    assert_int_equal(scene.error.status, WEIR_CLOSING);
}
