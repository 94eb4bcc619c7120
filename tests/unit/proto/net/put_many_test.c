/* Puts that share a call still have their own results. */
#include "bench.h"
#include "proto/net/session.h"

enum { PUTS = PUT_MANY_PUTS_MAX + 2, SMALL_BYTES = 100 };

static uint8_t data[PUT_MANY_BYTES_MAX + PUTS];
static struct {
    Weir__Put message;
    struct bytes batch;
    struct outcome outcome;
    struct session_call *call;
} sent[PUTS];
static unsigned arrived, cancelled;

static void on_cancelled(struct session_call *call)
{
    cancelled++;
    session_reply_error(call, STATUS_BUSY, NULL, "dropped");
}

static void on_put(struct session *session, struct session_call *call)
{
    Weir__Put *message = weir__put__unpack(NULL, call->body.size, call->body.data);
    assert_non_null(message);
    assert_int_equal(message->shard, arrived);
    weir__put__free_unpacked(message, NULL);
    assert_ptr_equal(call->session, session);
    assert_int_equal(call->method, RPC_PUT);
    assert_int_equal(call->caller.id, 1);
    assert_true(bytes_equal(call->attachment, sent[arrived].batch));
    call->cancelled = on_cancelled;
    sent[arrived++].call = call;
}

static int set_up(void **state)
{
    static struct session_handlers handlers;
    (void)bench_set_up(state);
    struct bench *bench = *state;
    bench_connect(bench);
    handlers = bench_handlers;
    handlers.called = on_put;
    bench->accepted.session->options.handlers = &handlers;
    arrived = cancelled = 0;
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)(i % 251);
    }
    return 0;
}

static void send_puts(struct bench *bench, unsigned count, size_t bytes, uint32_t timeout_ms)
{
    for (unsigned i = 0; i < count; i++) {
        weir__put__init(&sent[i].message);
        sent[i].message.shard = i;
        sent[i].batch = bytes_of(data + i, bytes);
        sent[i].outcome = (struct outcome){0};
        const struct session_payload payload = {.body = &sent[i].message.base,
                                                .pieces = &sent[i].batch,
                                                .piece_count = 1,
                                                .is_lent = true};
        assert_int_equal(session_call(bench->dialer.session, RPC_PUT, payload, timeout_ms,
                                      &sent[i].outcome.request, bench_done),
                         STATUS_OK);
    }
}

static void expect_status(struct bench *bench, unsigned i, enum status status)
{
    bench_until_done(bench, &sent[i].outcome);
    assert_int_equal(sent[i].outcome.status, status);
    assert_int_equal(sent[i].outcome.replies, 1);
}

static void commit(struct bench *bench, unsigned first, unsigned end)
{
    Weir__PutReply reply = WEIR__PUT_REPLY__INIT;
    bench_until(bench, &arrived, end);
    for (unsigned i = first; i < end; i++) {
        reply.base_offset = i;
        session_reply(sent[i].call, (struct session_payload){.body = &reply.base});
    }
    for (unsigned i = first; i < end; i++) {
        expect_status(bench, i, STATUS_OK);
        assert_int_equal(sent[i].outcome.offset, i);
    }
}

static void expect_calls(struct bench *bench, unsigned count, size_t bytes, unsigned calls)
{
    arrived = 0;
    send_puts(bench, count, bytes, 0);
    bench_until(bench, &arrived, count);
    assert_int_equal(bench->accepted.session->incoming_count, calls);
    commit(bench, 0, count);
}

TEST_IN(set_up, bench_tear_down, the_puts_of_a_turn_share_calls_of_a_limited_size)
{
    expect_calls(*state, 1, SMALL_BYTES, 1);
    expect_calls(*state, PUT_MANY_PUTS_MAX, SMALL_BYTES, 1);
    expect_calls(*state, PUTS, SMALL_BYTES, 2);
    expect_calls(*state, 5, PUT_MANY_BYTES_MAX / 2, 3);
    expect_calls(*state, 2, PUT_MANY_BYTES_MAX + 1, 2);
}

TEST_IN(set_up, bench_tear_down, a_slow_or_failed_put_does_not_affect_the_others)
{
    struct bench *bench = *state;
    send_puts(bench, 4, SMALL_BYTES, 0);
    commit(bench, 2, 4);
    session_reply_error(sent[1].call, STATUS_NOT_LEADER, "broker-7", "it is elsewhere");
    expect_status(bench, 1, STATUS_NOT_LEADER);
    assert_string_equal(sent[1].outcome.text, "it is elsewhere");
    assert_string_equal(sent[1].outcome.hint, "broker-7");
    assert_false(sent[0].outcome.done);
    session_close(bench->accepted.session, STATUS_CLOSING, "stopping");
    expect_status(bench, 0, STATUS_UNCERTAIN);
    bench_until(bench, &cancelled, 1);
}

TEST_IN(set_up, bench_tear_down, the_call_is_cancelled_with_its_last_put)
{
    struct bench *bench = *state;
    send_puts(bench, 3, SMALL_BYTES, 0);
    session_cancel(&sent[0].outcome.request);
    session_cancel(&sent[0].outcome.request);
    expect_status(bench, 0, STATUS_CANCELLED);
    commit(bench, 1, 2);
    session_cancel(&sent[2].outcome.request);
    expect_status(bench, 2, STATUS_CANCELLED);
    bench_until(bench, &cancelled, 2);
}

TEST_IN(set_up, bench_tear_down, puts_time_out_and_unsent_ones_fail_with_their_session)
{
    struct bench *bench = *state;
    send_puts(bench, 2, SMALL_BYTES, 30);
    expect_status(bench, 0, STATUS_TIMEOUT);
    expect_status(bench, 1, STATUS_TIMEOUT);
    bench_until(bench, &cancelled, 2);
    send_puts(bench, 2, SMALL_BYTES, 0);
    session_close(bench->dialer.session, STATUS_CLOSING, "stopping");
    expect_status(bench, 0, STATUS_UNAVAILABLE);
    expect_status(bench, 1, STATUS_UNAVAILABLE);
}

TEST_IN(set_up, bench_tear_down, nothing_of_a_malformed_request_is_served)
{
    struct bench *bench = *state;
    const struct bytes bodies[] = {bytes_of("", 0), bytes_of("\0\0\0\0\0\0\0", 7),
                                   bytes_of("\1\0\0\0\0\0", 6), bytes_of("\0\0\0\0\1\0", 6)};
    for (unsigned i = 0; i < sizeof(bodies) / sizeof(*bodies); i++) {
        sent[i].outcome = (struct outcome){0};
        assert_int_equal(session_call(bench->dialer.session, RPC_PUT_MANY,
                                      (struct session_payload){.packed = bodies[i]}, 0,
                                      &sent[i].outcome.request, bench_done),
                         STATUS_OK);
        expect_status(bench, i, STATUS_INVALID);
    }
    assert_int_equal(arrived, 0);
}
