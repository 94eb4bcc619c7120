/* The asynchronous queue calls on a caller's loop, against brokers that misbehave. */
#include <string.h>

#include "proto/schema/queue.pb-c.h"
#include "tests/unit/client/handle/scene.h"

static struct brokers {
    enum status reject, entry_status; /* of the next `failures` calls; neither: the reply is lost */
    unsigned failures, calls, token_changes;
    uint32_t leader, last;
    uint8_t token[16];
} brokers;

static void serve_send(struct fake_node *node, struct session_call *call)
{
    Weir__QueueSend *request = weir__queue_send__unpack(NULL, call->body.size, call->body.data);
    CHECK(request != NULL && request->token.len == sizeof(brokers.token));
    brokers.token_changes += memcmp(brokers.token, request->token.data, sizeof(brokers.token)) != 0;
    memcpy(brokers.token, request->token.data, sizeof(brokers.token));
    weir__queue_send__free_unpacked(request, NULL);
    brokers.last = node->id;
    bool fails = brokers.calls++ < brokers.failures;
    if (fails && brokers.reject != STATUS_OK) {
        session_reply_error(call, brokers.reject, NULL, "rejected by the test");
        return;
    }
    if (fails && brokers.entry_status == STATUS_OK) {
        fake_cut(node);
    }
    Weir__QueueSendReply__Result result = WEIR__QUEUE_SEND_REPLY__RESULT__INIT, *results = &result;
    Weir__QueueSendReply reply = WEIR__QUEUE_SEND_REPLY__INIT;
    result.status = fails ? brokers.entry_status : STATUS_OK;
    reply.n_results = 1;
    reply.results = &results;
    reply.leader = brokers.leader;
    session_reply(call, (struct session_payload){.body = &reply.base});
}

static const struct weir_queue_entry entries[] = {{.body = "a", .body_size = 1},
                                                  {.body = "b", .body_size = 1}};

static void on_results(struct weir_queue_results *results, const struct weir_error *error,
                       void *context)
{
    assert_int_equal(results == NULL, error->status != WEIR_OK);
    scene.failed = results == NULL ? 0 : (unsigned)results->failed;
    weir_queue_results_free(results);
    done(error, context);
}

static enum weir_status start_send(size_t count, uint32_t timeout_ms)
{
    scene.fake.on_broker_call = serve_send;
    return weir_queue_send_async(scene.fake.client, "jobs", entries, count, timeout_ms, on_results,
                                 NULL);
}

static enum weir_status send_with(struct brokers behaviour, uint32_t timeout_ms)
{
    brokers = behaviour;
    assert_int_equal(start_send(1, timeout_ms), WEIR_OK);
    wait_over();
    return scene.error.status;
}

TEST(retries_carry_the_same_token)
{
    const struct brokers cases[] = {{.failures = 2},
                                    {.failures = 2, .reject = STATUS_UNAVAILABLE},
                                    {.failures = 2, .entry_status = STATUS_TIMEOUT}};
    begin(true);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(send_with(cases[i], 0), WEIR_OK);
        assert_int_equal(brokers.calls, 3);
        assert_int_equal(brokers.token_changes, 1);
        assert_int_equal(scene.failed, 0);
    }
    end();
}

TEST(permanent_errors_are_not_retried)
{
    begin(true);
    assert_int_equal(send_with((struct brokers){.failures = 1, .reject = STATUS_DENIED}, 0),
                     WEIR_DENIED);
    assert_int_equal(send_with((struct brokers){.failures = 1, .entry_status = STATUS_INVALID}, 0),
                     WEIR_OK);
    assert_int_equal(scene.failed, 1);
    assert_int_equal(start_send(0, 0), WEIR_INVALID);
    assert_int_equal(weir_queue_purge(scene.fake.client, "jobs", 0, NULL),
                     WEIR_INVALID);              /* it would block */
    assert_int_equal(start_send(2, 0), WEIR_OK); /* the reply has one result */
    wait_over();
    assert_int_equal(scene.error.status, WEIR_CORRUPT);
    end();
}

TEST(a_send_whose_replies_are_lost_is_uncertain)
{
    begin(true);
    assert_int_equal(send_with((struct brokers){0}, 0), WEIR_OK); /* connects */
    assert_int_equal(send_with((struct brokers){.failures = 9999}, 1000), WEIR_UNCERTAIN);
    end();
}

TEST(calls_move_to_the_leader)
{
    begin(true);
    for (uint32_t leader = 1; leader <= FAKE_NODES; leader++) {
        for (int i = 0; i < 5000 && (i == 0 || brokers.last != leader); i++) {
            assert_int_equal(send_with((struct brokers){.leader = leader}, 0), WEIR_OK);
        }
        assert_int_equal(brokers.last, leader);
    }
    end();
}

TEST(closing_the_client_ends_a_call)
{
    begin(true);
    brokers = (struct brokers){.failures = 9999, .reject = STATUS_THROTTLED};
    assert_int_equal(start_send(1, 0), WEIR_OK);
    fake_run_ms(&scene.fake, 50);
    end();
    assert_int_equal(scene.error.status, WEIR_CLOSING);
}
