#include "base/clock.h"
#include "broker/queue/router/ids.h"
#include "tests/support/test.h"
#include "tests/unit/broker/queue/router/rig.h"

static struct rig_client *poll_for(uint32_t wait_ms, const char *attempt)
{
    Weir__QueueReceive request = WEIR__QUEUE_RECEIVE__INIT;
    uint8_t copy[16];
    request.max_messages = 1;
    request.has_wait = true;
    request.wait_ms = wait_ms;
    request.attempt.len = strlen(attempt);
    request.attempt.data = memcpy(copy, attempt, request.attempt.len);
    return rig_start(RPC_QUEUE_RECEIVE, &request.base);
}

static void give(uint64_t part, size_t count, bool more)
{
    Weir__QueueMessage message = WEIR__QUEUE_MESSAGE__INIT, *messages[] = {&message};
    Weir__QueueReceiveReply reply = WEIR__QUEUE_RECEIVE_REPLY__INIT;
    message.id = 40;
    message.receipt = 41;
    reply.messages = messages;
    reply.n_messages = count;
    reply.more = more;
    (void)rig_expect(RPC_LEDGER_RECEIVE, part);
    rig_reply(&reply.base);
}

static void wake(uint64_t part)
{
    Weir__QueueWaitReply reply = WEIR__QUEUE_WAIT_REPLY__INIT;
    reply.ready = true;
    (void)rig_expect(RPC_LEDGER_WAIT, part);
    rig_reply(&reply.base);
}

static struct rig_client *delete_in(uint64_t queue, uint32_t layout, uint64_t part)
{
    char handle[RECEIPT_HANDLE_BYTES];
    Weir__QueueSettle__Entry entry = WEIR__QUEUE_SETTLE__ENTRY__INIT, *entries[] = {&entry};
    Weir__QueueSettle request = WEIR__QUEUE_SETTLE__INIT;
    receipt_handle_write(&(struct receipt_handle){.queue = queue, .layout = layout, .part = part},
                         handle);
    entry.handle = handle;
    request.entries = entries;
    request.n_entries = 1;
    return rig_start(RPC_QUEUE_SETTLE, &request.base);
}

TEST_IN(rig_setup, rig_teardown, many_long_polls_share_one_wait_and_the_oldest_gets_the_message)
{
    const struct rig_client *first = poll_for(20000, ""), *last = NULL;
    for (int i = 0; i < 1000; i++) {
        last = poll_for(20000, "");
    }
    give(1, 0, false);
    assert_int_equal(rig.call_count, 1);
    wake(1);
    assert_int_equal(rig.call_count, 1);
    give(1, 1, true);
    assert_true(first->is_done);
    assert_int_equal(rig.call_count, 2); /* a backlog doubles the receives */
    give(1, 1, false);
    give(1, 0, false);
    (void)rig_expect(RPC_LEDGER_WAIT, 1);
    assert_false(last->is_done);
    front_drain(rig.front);
    assert_int_equal(((Weir__QueueReceiveReply *)last->reply)->n_messages, 0);
}

TEST_IN(rig_setup, rig_teardown, a_wait_is_renewed_at_a_new_leader_and_placed_at_new_parts)
{
    const struct rig_client *client = poll_for(20000, "");
    give(1, 0, false);
    rig_reject(STATUS_NOT_LEADER);
    (void)rig_expect(RPC_LEDGER_WAIT, 1);
    rig_add_layout(1);
    rig_turn();
    wake(1);
    give(11, 1, false);
    assert_true(client->is_done);
}

TEST_IN(rig_setup, rig_teardown, waiters_hear_that_their_queue_was_deleted)
{
    const struct rig_client *receiving = poll_for(20000, ""), *idle = poll_for(20000, "");
    rig.is_deleted = true;
    front_on_row_changed(rig.front, QUEUE);
    rig_reject(STATUS_EXPIRED);
    assert_int_equal(receiving->status, STATUS_NOT_FOUND);
    assert_int_equal(idle->status, STATUS_NOT_FOUND);
}

TEST_IN(rig_setup, rig_teardown, long_polls_beyond_the_limit_are_throttled)
{
    for (int i = 0; i < FRONT_WAITERS_MAX; i++) {
        assert_false(poll_for(20000, "")->is_done);
    }
    assert_int_equal(poll_for(20000, "")->status, STATUS_THROTTLED);
    assert_false(poll_for(0, "")->is_done);
}

TEST_IN(rig_setup, rig_teardown, messages_for_a_client_that_has_gone_are_returned)
{
    struct rig_client *client = poll_for(0, "");
    front_cancel(&client->call);
    give(1, 1, false);
    const Weir__QueueSettle *undo = rig_expect(RPC_LEDGER_SETTLE, 1);
    assert_int_equal(undo->action, WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE);
    assert_int_equal(undo->entries[0]->receipt, 41);
}

TEST_IN(rig_setup, rig_teardown, messages_of_a_named_attempt_stay_for_its_retry)
{
    struct rig_client *client = poll_for(0, "attempt");
    front_cancel(&client->call);
    give(1, 1, false);
    assert_int_equal(rig.call_count, 0);
}

TEST_IN(rig_setup, rig_teardown, a_short_poll_is_not_empty_unless_every_part_has_said_so)
{
    rig_add_layout(1);
    const struct rig_client *client = poll_for(0, "");
    rig_reject(STATUS_KEY_DISABLED);
    give(11, 0, false);
    assert_int_equal(client->status, STATUS_KEY_DISABLED);
    client = poll_for(0, "");
    rig_reject(STATUS_KEY_DISABLED);
    give(11, 1, false);
    assert_non_null(client->reply);
}

TEST_IN(rig_setup, rig_teardown, a_delete_in_a_layout_that_is_unknown_here_waits_for_the_row)
{
    assert_false(delete_in(QUEUE, 1, 11)->is_done);
    rig_add_layout(1);
    (void)rig_expect(RPC_LEDGER_SETTLE, 11);
}

TEST_IN(rig_setup, rig_teardown, a_delete_in_a_dropped_part_succeeds_and_one_of_another_queue_fails)
{
    const Weir__QueueSettleReply *reply = delete_in(QUEUE, 0, 99)->reply;
    assert_int_equal(reply->statuses[0], STATUS_OK);
    reply = delete_in(QUEUE + 1, 0, 1)->reply;
    assert_int_equal(reply->statuses[0], STATUS_INVALID);
    assert_int_equal(rig.call_count, 0);
}

static void name_a_key(void)
{
    Weir__QueueReceiveReply reply = WEIR__QUEUE_RECEIVE_REPLY__INIT;
    reply.needed_key = (char[]){"id alias/a jobs"};
    rig_reply(&reply.base);
}

static void expect_undo_after_a_slow_reply(const struct rig_client *client, enum status status)
{
    clock_sleep_ms(150);
    rig_turn();
    give(1, 1, false);
    const Weir__QueueSettle *undo = rig_expect(RPC_LEDGER_SETTLE, 1);
    assert_int_equal(undo->action, WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE);
    rig_reject(STATUS_INVALID);
    assert_null(client->reply);
    assert_int_equal(client->status, status);
}

TEST_IN(rig_setup, rig_teardown, a_receive_that_is_denied_while_a_leader_has_it_is_undone)
{
    const struct rig_client *client = poll_for(0, "attempt");
    rig.request_verdict = STATUS_DENIED;
    expect_undo_after_a_slow_reply(client, STATUS_DENIED);
}

TEST_IN(rig_setup, rig_teardown, a_key_that_a_leader_has_named_is_decided_again_too)
{
    const struct rig_client *client = poll_for(0, "");
    name_a_key();
    const Weir__QueueReceive *again = rig_expect(RPC_LEDGER_RECEIVE, 1);
    assert_int_equal(again->keys->n_allowed, 1);
    assert_string_equal(again->keys->allowed[0], "id alias/a jobs");
    rig.key_verdict = STATUS_KEY_DENIED;
    expect_undo_after_a_slow_reply(client, STATUS_KEY_DENIED);
}

TEST_IN(rig_setup, rig_teardown, a_client_cannot_list_keys_itself)
{
    Weir__QueueLook look = WEIR__QUEUE_LOOK__INIT;
    Weir__QueueKeys keys = WEIR__QUEUE_KEYS__INIT;
    keys.allowed = (char *[]){(char[]){"id"}};
    keys.n_allowed = 1;
    look.what = WEIR__QUEUE_LOOK__WHAT__PEEK;
    look.max_messages = 1;
    look.keys = &keys;
    (void)rig_start(RPC_QUEUE_LOOK, &look.base);
    const Weir__QueueLook *sent = rig_expect(RPC_LEDGER_LOOK, 1);
    assert_int_equal(sent->keys->n_allowed, 0);
}

TEST_IN(rig_setup, rig_teardown, a_receive_comes_back_to_a_part_that_has_yielded_in_vain)
{
    Weir__QueueReceiveReply yielded = WEIR__QUEUE_RECEIVE_REPLY__INIT;
    int detours = 0;
    yielded.yielded = yielded.more = true;
    rig_add_layout(1);
    for (char attempt[] = "a"; attempt[0] <= 'z'; attempt[0]++) {
        const struct rig_client *client = poll_for(0, attempt);
        if (((Weir__QueueReceive *)rig_expect(RPC_LEDGER_RECEIVE, 1))->may_yield) {
            detours++;
            rig_reply(&yielded.base);
            assert_true(((Weir__QueueReceive *)rig_expect(RPC_LEDGER_RECEIVE, 11))->has_fallback);
            give(11, 0, false);
            assert_false(((Weir__QueueReceive *)rig_expect(RPC_LEDGER_RECEIVE, 1))->may_yield);
        }
        give(1, 1, true);
        assert_non_null(client->reply);
    }
    assert_in_range(detours, 13, 24);
}

TEST_IN(rig_setup, rig_teardown, a_waiting_poll_uses_the_new_visibility_timeout_of_its_queue)
{
    (void)poll_for(20000, "");
    give(1, 0, false);
    rig.settings.visibility_s = 600;
    wake(1);
    const Weir__QueueReceive *sent = rig_expect(RPC_LEDGER_RECEIVE, 1);
    assert_int_equal(sent->visibility_ms, 600 * 1000);
}
