#include "bench.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/sources.h"
#include "proto/net/session.h"
#include "tests/support/test.h"

/* Opens a listener with these limits and dials it so often; returns how many were served. */
static unsigned dialled(struct bench *bench, const struct net_source_limits *limits, unsigned count,
                        struct side *side)
{
    struct net_listener *listener = NULL;
    struct error error;
    struct side theirs = {0};
    struct session_options options = {.loop = bench->loop,
                                      .tls = bench->listener_tls,
                                      .boot = 1,
                                      .handlers = &bench_handlers,
                                      .data = &theirs};
    assert_int_equal(net_listener_open(&options, "127.0.0.1", 0, 100, &listener, &error),
                     STATUS_OK);
    assert_int_equal(net_listener_limit(listener, limits), STATUS_OK);
    uint16_t port = net_listener_port(listener);
    options.tls = bench->dialer_tls;
    options.data = side;
    for (unsigned i = 0; i < count; i++) {
        assert_non_null(session_dial(&options, "127.0.0.1", port, RPC_ROLE_BROKER, 2));
    }
    for (int i = 0; i < 60000 && side->opened + side->closed < count; i++) {
        bench_run_ms(bench, 1);
    }
    unsigned opened = side->opened;
    net_listener_close(listener);
    bench_until(bench, &side->closed, count);
    return opened;
}

TEST_IN(bench_set_up, bench_tear_down, one_address_may_have_only_so_many_connections)
{
    struct side side = {0};
    const struct net_source_limits limits = {.connections = 3};
    assert_int_equal(dialled(*state, &limits, 8, &side), 3);
}

TEST_IN(bench_set_up, bench_tear_down, one_address_may_make_only_so_many_connections_a_second)
{
    struct side side = {0};
    const struct net_source_limits limits = {.handshakes = 1};
    unsigned opened = dialled(*state, &limits, 20, &side);
    assert_in_range(opened, SOURCE_BURST_S, SOURCE_BURST_S + 5); /* a second may pass meanwhile */
}

/* A listener for eight, and who comes to it. */
struct crowd {
    struct bench *bench;
    struct net_listener *listener;
    struct side theirs, ours;
    unsigned dialled;
};

static void open_crowd(struct crowd *crowd, struct bench *bench)
{
    struct error error;
    *crowd = (struct crowd){.bench = bench};
    const struct session_options options = {.loop = bench->loop,
                                            .tls = bench->listener_tls,
                                            .boot = 1,
                                            .handlers = &bench_handlers,
                                            .data = &crowd->theirs};
    assert_int_equal(net_listener_open(&options, "127.0.0.1", 0, 8, &crowd->listener, &error),
                     STATUS_OK);
}

/* One more with this certificate; whether it was let in. */
static bool comes_in(struct crowd *crowd, struct net_tls *tls)
{
    const struct session_options options = {.loop = crowd->bench->loop,
                                            .tls = tls,
                                            .boot = 1,
                                            .handlers = &bench_handlers,
                                            .data = &crowd->ours};
    unsigned before = crowd->ours.opened;
    assert_non_null(session_dial(&options, "127.0.0.1", net_listener_port(crowd->listener),
                                 RPC_ROLE_BROKER, 2));
    crowd->dialled++;
    for (int i = 0; i < 60000 && crowd->ours.opened + crowd->ours.closed < crowd->dialled; i++) {
        bench_run_ms(crowd->bench, 1);
    }
    return crowd->ours.opened > before;
}

static void close_crowd(struct crowd *crowd)
{
    net_listener_close(crowd->listener);
    bench_until(crowd->bench, &crowd->ours.closed, crowd->dialled);
}

TEST_IN(bench_set_up, bench_tear_down, users_leave_places_to_administrators_and_both_to_brokers)
{
    struct bench *bench = *state;
    struct crowd crowd;
    struct net_tls *user = certs_tls(&bench->certs, CLUSTER_ONE, "user", "user");
    struct net_tls *admin = certs_tls(&bench->certs, CLUSTER_ONE, "admin", "admin");
    static const char who[] = "uuuuuuuaabb"; /* by the first letters of their roles */
    char in[sizeof(who)] = "";
    open_crowd(&crowd, bench);
    for (size_t i = 0; who[i] != '\0'; i++) {
        struct net_tls *tls = who[i] == 'u' ? user : who[i] == 'a' ? admin : bench->dialer_tls;
        in[i] = comes_in(&crowd, tls) ? who[i] : '-';
    }
    close_crowd(&crowd);
    net_tls_close(user);
    net_tls_close(admin);
    assert_string_equal(in, "uuuuuu-a-b-");
}

TEST_IN(bench_set_up, bench_tear_down, who_says_nothing_keeps_nobody_out)
{
    enum { SILENT = 20 };
    struct bench *bench = *state;
    struct crowd crowd;
    int silent[SILENT];
    open_crowd(&crowd, bench);
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                             .sin_port = htons(net_listener_port(crowd.listener))};
    for (int i = 0; i < SILENT; i++) {
        silent[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(silent[i], (const struct sockaddr *)&to, sizeof(to)), 0);
        bench_run_ms(bench, 1);
    }
    bool first = comes_in(&crowd, bench->dialer_tls);
    bool second = comes_in(&crowd, bench->dialer_tls);
    for (int i = 0; i < SILENT; i++) {
        assert_int_equal(close(silent[i]), 0);
    }
    close_crowd(&crowd);
    assert_true(first && second);
}

/* There is room for four. */
enum { SENT_BYTES = 15 * 1024 * 1024, SENDERS = 6 };

/* One of a crowd who sends a frame without its last FRAME_HEADER_BYTES. */
struct sender {
    struct side side;
    struct conn *ours, *theirs;
};

/* `goes_on`: behind the end of its last frame, in one piece with it. */
static void send_most(struct crowd *crowd, struct sender *sender, bool goes_on)
{
    static uint8_t sent[FRAME_HEADER_BYTES + SENT_BYTES];
    const struct frame_header h = {
        .kind = FRAME_CALL, .call = 9, .method = RPC_RESOLVE, .attachment_bytes = SENT_BYTES};
    size_t from = goes_on ? 0 : FRAME_HEADER_BYTES, to = 2 * (size_t)FRAME_HEADER_BYTES;
    unsigned calls = crowd->theirs.called + goes_on;
    frame_encode(&h, sent + FRAME_HEADER_BYTES);
    conn_send(sender->ours, bytes_of(sent + from, to - from));
    conn_send(sender->ours, bytes_of(sent + to, sizeof(sent) - to));
    size_t come = 0;
    for (int i = 0; i < 60000 && (come < SENT_BYTES || crowd->theirs.called < calls); i++) {
        bench_run_ms(crowd->bench, 1);
        const struct chunk *rx = sender->theirs->rx;
        come = rx == NULL ? 0 : rx->end - rx->begin;
    }
    assert_int_equal(come, SENT_BYTES);
}

static void begin_sender(struct crowd *crowd, struct sender *sender, struct net_tls *tls)
{
    const struct session_options options = {.loop = crowd->bench->loop,
                                            .tls = tls,
                                            .boot = 1,
                                            .handlers = &bench_handlers,
                                            .data = &sender->side};
    struct session *session =
        session_dial(&options, "127.0.0.1", net_listener_port(crowd->listener), RPC_ROLE_BROKER, 2);
    assert_non_null(session);
    bench_until(crowd->bench, &sender->side.opened, 1);
    sender->ours = &session->conn;
    sender->theirs = &crowd->theirs.session->conn;
    send_most(crowd, sender, false);
}

/* Closes all when `gone` of them have lost their connections, or do not. Returns "-" for each who
 * had and "x" for the others. */
static const char *end_senders(struct crowd *crowd, struct sender *senders, unsigned count,
                               unsigned gone)
{
    static char left[SENDERS + 1];
    unsigned closed = 0;
    for (int i = 0; i < 5000 && closed < gone; i++) {
        bench_run_ms(crowd->bench, 1);
        closed = 0;
        for (unsigned k = 0; k < count; k++) {
            closed += senders[k].side.closed;
        }
    }
    for (unsigned i = 0; i < count; i++) {
        left[i] = senders[i].side.closed == 0 ? 'x' : '-';
    }
    left[count] = '\0';
    net_listener_close(crowd->listener);
    for (unsigned i = 0; i < count; i++) {
        bench_until(crowd->bench, &senders[i].side.closed, 1);
    }
    return left;
}

static const char *begin_all(struct bench *bench, struct net_tls *tls, unsigned gone)
{
    struct sender senders[SENDERS] = {0};
    struct crowd crowd;
    open_crowd(&crowd, bench);
    for (unsigned i = 0; i < SENDERS; i++) {
        begin_sender(&crowd, &senders[i], tls);
    }
    return end_senders(&crowd, senders, SENDERS, gone);
}

TEST_IN(bench_set_up, bench_tear_down, frames_of_users_that_do_not_end_make_room)
{
    struct bench *bench = *state;
    struct net_tls *user = certs_tls(&bench->certs, CLUSTER_ONE, "user", "user");
    assert_string_equal(begin_all(bench, user, 2), "--xxxx");
    assert_string_equal(begin_all(bench, bench->dialer_tls, 0), "xxxxxx");
    net_tls_close(user);
}

TEST_IN(bench_set_up, bench_tear_down, who_ends_its_frames_is_not_the_first_to_go)
{
    struct bench *bench = *state;
    struct net_tls *user = certs_tls(&bench->certs, CLUSTER_ONE, "user", "user");
    struct sender senders[5] = {0};
    struct crowd crowd;
    open_crowd(&crowd, bench);
    crowd.theirs.answer = ANSWER_ERROR;
    for (unsigned i = 0; i < 4; i++) {
        begin_sender(&crowd, &senders[i], user);
    }
    send_most(&crowd, &senders[0], true);
    begin_sender(&crowd, &senders[4], user);
    const char *left = end_senders(&crowd, senders, 5, 1);
    free((void *)(uintptr_t)crowd.theirs.attachment.data);
    net_tls_close(user);
    assert_string_equal(left, "x-xxx");
}
