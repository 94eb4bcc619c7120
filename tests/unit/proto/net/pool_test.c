/* Loops on several threads: mail, visits, a shared port, sessions that move, and pipes. */
#include "proto/net/pool.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench.h"
#include "proto/net/pool_member.h"

enum { LOOPS = 3, PLACES = 8, WAITS = 1000 /* an offset whose call is never answered */ };

/* Loop i is the group with disk generation i + 1. RESOLVE is answered with the number of the loop
 * that serves it; any offset but 0 is forwarded to the last loop. */
static struct {
    struct bench *bench;
    struct net_pool *pool;
    struct net_port *port;
    struct served {
        uint32_t index;
        struct net_listener *listener;
        struct session *pipe;
    } served[LOOPS];
    atomic_uint waiting, cancelled, mails;
} w;

static struct session_options options_of(uint32_t index);

static void on_cancelled(struct session_call *call)
{
    w.cancelled++;
    session_reply_error(call, STATUS_CANCELLED, NULL, "cancelled");
}

static void on_call(struct session *session, struct session_call *call)
{
    struct served *served = session_data(session);
    Weir__Resolve *request = weir__resolve__unpack(NULL, call->body.size, call->body.data);
    Weir__Position reply = WEIR__POSITION__INIT;
    char source[NET_SOURCE_BYTES];
    session_source(session, source);
    CHECK(strcmp(source, "127.0.0.1") == 0 && strcmp(call->caller.name, "broker-1") == 0);
    reply.offset = served->index;
    if (request->offset != 0 && served->index != LOOPS - 1) {
        const struct session_options near = options_of(served->index), far = options_of(LOOPS - 1);
        served->pipe = served->pipe != NULL ? served->pipe : session_pipe(&near, &far, session);
        session_forward(call, served->pipe);
    } else if (request->offset == WAITS) {
        call->cancelled = on_cancelled;
        w.waiting++;
    } else {
        session_reply(call, (struct session_payload){.body = &reply.base,
                                                     .pieces = &call->attachment,
                                                     .piece_count = 1});
    }
    weir__resolve__free_unpacked(request, NULL);
}

static struct session_options options_of(uint32_t index)
{
    static const struct session_handlers handlers = {.called = on_call};
    return (struct session_options){.loop = net_pool_loop(w.pool, index),
                                    .tls = w.bench->listener_tls,
                                    .handlers = &handlers,
                                    .data = &w.served[index]};
}

static struct session_home find_home(struct session *session)
{
    uint32_t gen = session_disk_gen(session);
    return gen == 0
               ? (struct session_home){0}
               : (struct session_home){net_pool_loop(w.pool, gen - 1), &w.served[gen - 1].listener};
}

static void open_listener(void *context, uint32_t index)
{
    (void)context;
    const struct session_options options = options_of(index);
    struct error error;
    w.served[index].index = index;
    CHECK(net_listener_open(&options, NULL, 0, PLACES, &w.served[index].listener, &error) ==
          STATUS_OK);
}

static void share_listener(void *context, uint32_t index)
{
    (void)context;
    net_listener_share(w.served[index].listener, w.served[0].listener, LOOPS, find_home);
}

static void on_connection(void *context, uint32_t index, int fd)
{
    (void)context;
    net_listener_adopt(w.served[index].listener, fd);
}

static void close_listener(void *context, uint32_t index)
{
    (void)context;
    net_listener_close(w.served[index].listener);
    w.served[index].listener = NULL;
    if (w.served[index].pipe != NULL) {
        session_close(w.served[index].pipe, STATUS_CLOSING, "the test is over");
    }
}

static int set_up(void **state)
{
    struct error error;
    memset(&w, 0, sizeof(w));
    (void)bench_set_up(state);
    w.bench = *state;
    w.pool = net_pool_new(w.bench->loop, LOOPS);
    net_pool_visit(w.pool, open_listener, NULL);
    net_pool_visit(w.pool, share_listener, NULL);
    return (int)net_port_open(w.pool, "127.0.0.1", 0, on_connection, NULL, &w.port, &error);
}

static void count_freed(void *context, uint32_t index)
{
    *(atomic_uint *)context |= 1U << index;
}

static int tear_down(void **state)
{
    atomic_uint freed = 0;
    net_port_close(w.port);
    net_listener_close(w.bench->listener);
    net_pool_visit(w.pool, close_listener, NULL);
    net_pool_free(w.pool, count_freed, &freed);
    w.bench->listener = NULL;
    w.bench->loop = net_loop_new(NULL);
    return freed == (1U << LOOPS) - 1 ? bench_tear_down(state) : -1;
}

static struct session *connect_to(uint32_t disk_gen)
{
    const struct session_options options = {.loop = w.bench->loop,
                                            .tls = w.bench->dialer_tls,
                                            .handlers = &bench_handlers,
                                            .data = &w.bench->dialer,
                                            .disk_gen = disk_gen};
    struct session *session =
        session_dial(&options, "127.0.0.1", net_port_number(w.port), RPC_ROLE_BROKER, 0);
    bench_until(w.bench, &w.bench->dialer.opened, w.bench->dialer.opened + 1);
    return session;
}

static uint64_t serving_loop(struct session *session, uint64_t offset)
{
    enum { BYTES = 300 * 1000 };
    struct outcome outcome = {0};
    assert_int_equal(bench_call(session, &outcome, offset, BYTES, 0), STATUS_OK);
    bench_until_done(w.bench, &outcome);
    assert_int_equal(outcome.status, STATUS_OK);
    assert_int_equal(outcome.attachment_bytes, BYTES);
    return outcome.offset;
}

static void run_until(const atomic_uint *count)
{
    for (int turns = 0; *count == 0; turns++) {
        assert_true(turns < 60000);
        bench_turn(w.bench->loop);
    }
}

struct numbered {
    struct net_mail mail;
    unsigned number;
};

static void on_numbered(struct net_mail *mail)
{
    CHECK(CONTAINER_OF(mail, struct numbered, mail)->number == w.mails++);
}

static void read_mails(void *context, uint32_t index)
{
    if (index == 1) {
        *(unsigned *)context = w.mails;
    }
}

TEST_IN(set_up, tear_down, mail_keeps_its_order_and_comes_before_a_later_visit)
{
    struct numbered mails[100];
    unsigned seen = 0;
    for (unsigned i = 0; i < 100; i++) {
        mails[i] = (struct numbered){.mail.run = on_numbered, .number = i};
        net_post(w.bench->loop, net_pool_loop(w.pool, 1), &mails[i].mail);
    }
    while (!w.pool->members[1].needs_wakeup) {
        uv_sleep(1);
    }
    net_pool_visit(w.pool, read_mails, &seen);
    assert_int_equal(seen, 100);
    assert_int_equal(w.bench->loop->member->wakeups, 1);
}

static void block_until_cancelled(struct net_mail *mail)
{
    (void)mail;
    w.waiting++;
    while (w.cancelled == 0) {
        uv_sleep(1);
    }
}

TEST_IN(set_up, tear_down, a_busy_loop_becomes_late_and_gets_its_mail_without_a_wakeup)
{
    struct net_mail block = {.run = block_until_cancelled};
    struct numbered mail = {.mail.run = on_numbered};
    net_post(w.bench->loop, net_pool_loop(w.pool, 1), &block);
    run_until(&w.waiting);
    uint64_t wakeups = w.bench->loop->member->wakeups;
    net_post(w.bench->loop, net_pool_loop(w.pool, 1), &mail.mail);
    uv_sleep(30);
    bench_turn(w.bench->loop);
    bool was_late = net_pool_is_late(w.pool, 20);
    w.cancelled++;
    run_until(&w.mails);
    assert_true(was_late);
    assert_int_equal(w.bench->loop->member->wakeups, wakeups);
    uv_sleep(30);
    for (int turns = 0; turns == 0 || net_pool_is_late(w.pool, 20); turns++) {
        assert_true(turns < 60000); /* sleeping loops are not late */
        bench_turn(w.bench->loop);
    }
}

static void on_ball(struct net_mail *mail)
{
    enum { PASSES = 2000 };
    unsigned pass = CONTAINER_OF(mail, struct numbered, mail)->number++;
    if (pass == PASSES) {
        w.mails++;
    } else {
        net_post(net_pool_loop(w.pool, pass % 2), net_pool_loop(w.pool, 1 - pass % 2), mail);
    }
}

TEST_IN(set_up, tear_down, mail_that_comes_while_a_loop_falls_asleep_is_not_left_waiting)
{
    struct numbered ball = {.mail.run = on_ball};
    net_post(w.bench->loop, net_pool_loop(w.pool, 0), &ball.mail);
    run_until(&w.mails);
}

TEST_IN(set_up, tear_down, sessions_move_to_their_group_and_others_go_where_there_is_room)
{
    unsigned sessions[LOOPS] = {0};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(serving_loop(connect_to(2), 0), 1);
    }
    for (int i = 0; i < 4; i++) {
        sessions[serving_loop(connect_to(0), 0)]++;
    }
    assert_memory_equal(sessions, ((unsigned[]){2, 0, 2}), sizeof(sessions));
}

TEST_IN(set_up, tear_down, a_spared_loop_gets_only_the_sessions_of_its_group)
{
    unsigned sessions[LOOPS] = {0};
    net_port_spare_loops(w.port, 1);
    for (int i = 0; i < 4; i++) {
        sessions[serving_loop(connect_to(0), 0)]++;
    }
    assert_memory_equal(sessions, ((unsigned[]){0, 2, 2}), sizeof(sessions));
    assert_int_equal(serving_loop(connect_to(1), 0), 0);
}

TEST_IN(set_up, tear_down, a_pipe_carries_the_caller_the_reply_and_a_cancellation)
{
    struct session *session = connect_to(1);
    struct outcome outcome = {0};
    assert_int_equal(serving_loop(session, 1), LOOPS - 1);
    assert_int_equal(bench_call(session, &outcome, WAITS, 0, 0), STATUS_OK);
    run_until(&w.waiting);
    session_close(session, STATUS_CLOSING, "the client goes");
    bench_until_done(w.bench, &outcome);
    run_until(&w.cancelled);
}

static bool is_resolve(enum rpc_method method)
{
    return method == RPC_RESOLVE;
}

static void on_far_opened(struct session *session)
{
    (void)session;
    w.waiting++;
}

static void on_far_call(struct session *session, struct session_call *call)
{
    (void)session;
    w.mails++;
    session_reply_error(call, STATUS_BUSY, NULL, "not now");
}

TEST_IN(set_up, tear_down, a_deferred_call_and_its_reply_wake_no_loop_and_come_with_its_next_turn)
{
    static const struct session_handlers near = {0},
                                         far = {.opened = on_far_opened, .called = on_far_call};
    struct session *pipe = session_pipe(
        &(struct session_options){.loop = w.bench->loop, .handlers = &near},
        &(struct session_options){.loop = net_pool_loop(w.pool, 1), .handlers = &far}, NULL);
    session_pipe_defer(pipe, is_resolve);
    run_until(&w.waiting);
    while (!w.pool->members[1].needs_wakeup) {
        uv_sleep(1);
    }
    struct outcome outcome = {0};
    unsigned calls = 0;
    uint64_t wakeups = w.bench->loop->member->wakeups;
    assert_int_equal(bench_call(pipe, &outcome, 0, 0, 0), STATUS_OK);
    bench_turn(w.bench->loop);
    net_pool_visit(w.pool, read_mails, &calls);
    bench_until_done(w.bench, &outcome);
    session_close(pipe, STATUS_CLOSING, "the test is over");
    assert_int_equal(calls, 1);
    assert_int_equal(outcome.status, STATUS_BUSY);
    assert_int_equal(w.bench->loop->member->wakeups, wakeups);
    assert_int_equal(w.pool->members[1].wakeups, 0);
}

TEST_IN(set_up, tear_down, all_loops_share_the_places_and_evict_each_others_strangers)
{
    struct sockaddr_in address;
    int stranger = socket(AF_INET, SOCK_STREAM, 0);
    char byte;
    assert_int_equal(uv_ip4_addr("127.0.0.1", net_port_number(w.port), &address), 0);
    assert_int_equal(connect(stranger, (struct sockaddr *)&address, sizeof(address)), 0);
    for (int i = 0; i < PLACES; i++) {
        (void)connect_to(0);
    }
    assert_int_equal(read(stranger, &byte, 1), 0);
    assert_int_equal(close(stranger), 0);
    w.bench->port = net_port_number(w.port);
    (void)bench_dial(w.bench, w.bench->dialer_tls, RPC_ROLE_BROKER, 0);
    bench_until(w.bench, &w.bench->dialer.closed, 1);
    assert_int_equal(w.bench->dialer.opened, PLACES);
}
