#include "bench.h"

#include <stdio.h>

#include "base/trace.h"
#include "proto/net/session.h"

/* A listener that knows one key, and the dialler's credentials. */
static struct {
    struct session_handlers handlers;
    struct net_tls *tls;
    uint64_t version;
    bool is_disabled;
    const char *region;
} keys;

static bool scope(struct session *session, struct session_key_scope *out)
{
    (void)session;
    *out = (struct session_key_scope){.date = "20260101", .version = keys.version};
    (void)snprintf(out->region, sizeof(out->region), "%s", keys.region);
    return true;
}

static enum status find(struct session *session, const struct session_user *user, const char *date,
                        struct session_key *out)
{
    (void)session;
    (void)snprintf(out->principal, sizeof(out->principal), "ann");
    return keys.is_disabled || strcmp(user->access_key, "ID") != 0
               ? STATUS_DENIED
               : signing_key_derive(bytes_of_string("secret"), date, keys.region, "kinesis",
                                    out->key);
}

static int set_up(void **state)
{
    static const struct session_keys lookup = {.scope = scope, .find = find};
    struct error error;
    trace_set_sink(NULL);
    (void)bench_set_up(state);
    struct bench *bench = *state;
    keys.handlers = bench_handlers;
    keys.handlers.keys = &lookup;
    keys.is_disabled = false;
    keys.region = "here";
    const struct session_options options = {.loop = bench->loop,
                                            .tls = bench->listener_tls,
                                            .handlers = &keys.handlers,
                                            .data = &bench->accepted};
    net_listener_close(bench->listener);
    assert_int_equal(net_listener_open(&options, "127.0.0.1", 0, 100, &bench->listener, &error),
                     STATUS_OK);
    bench->port = net_listener_port(bench->listener);
    return 0;
}

static int tear_down(void **state)
{
    int result = bench_tear_down(state);
    net_tls_close(keys.tls);
    return result;
}

/* Without a certificate; with a NULL secret also without a key. The token is the longest. */
static void dial(struct bench *bench, const char *secret)
{
    static char token[ACT_AS_TOKEN_MAX + 1];
    const char *ca = bench->dialer_tls->file[TLS_CA];
    struct error error;
    memset(token, 't', ACT_AS_TOKEN_MAX);
    const struct net_credentials credentials = {"ID", secret, token, ""};
    assert_int_equal(secret == NULL
                         ? net_tls_open(ca, NULL, NULL, &keys.tls, &error)
                         : net_tls_open_as(ca, NULL, NULL, &credentials, &keys.tls, &error),
                     STATUS_OK);
    (void)bench_dial(bench, keys.tls, RPC_ROLE_BROKER, 2);
}

static void expect_refusal(struct bench *bench, enum status status)
{
    bench_until(bench, &bench->dialer.closed, 1);
    bench_until(bench, &bench->accepted.closed, 1);
    assert_int_equal(bench->accepted.opened + bench->accepted.called, 0);
    assert_int_equal(bench->dialer.why, status);
}

TEST_IN(set_up, tear_down, a_wrong_secret_opens_nothing)
{
    dial(*state, "guess");
    expect_refusal(*state, STATUS_DENIED);
}

TEST_IN(set_up, tear_down, a_server_of_an_older_release_is_not_used)
{
    keys.region = "";
    dial(*state, "secret");
    expect_refusal(*state, STATUS_UNSUPPORTED);
}

TEST_IN(set_up, tear_down, without_certificate_and_key_no_call_is_served)
{
    struct bench *bench = *state;
    struct outcome outcome = {0};
    dial(bench, NULL);
    bench_until(bench, &bench->dialer.opened, 1);
    assert_int_equal(bench_call(bench->dialer.session, &outcome, 1, 0, 0), STATUS_OK);
    expect_refusal(bench, STATUS_UNAVAILABLE);
}

static struct session_call *call(struct bench *bench, enum rpc_method method,
                                 struct outcome *outcome)
{
    assert_int_equal(session_call(bench->dialer.session, method, (struct session_payload){0}, 0,
                                  &outcome->request, bench_done),
                     STATUS_OK);
    bench_until(bench, &bench->accepted.called, bench->accepted.called + 1);
    return bench->accepted.call;
}

TEST_IN(set_up, tear_down, a_disabled_key_ends_reads_but_a_put_gets_its_outcome)
{
    struct bench *bench = *state;
    struct outcome put = {0}, read = {0}, later = {0};
    bench->accepted.answer = ANSWER_LATER;
    dial(bench, "secret");
    bench_until(bench, &bench->dialer.opened, 1);
    struct session_call *putting = call(bench, RPC_PUT, &put),
                        *reading = call(bench, RPC_READ, &read);
    assert_int_equal(putting->caller.role, RPC_ROLE_USER);
    assert_string_equal(session_caller_name(putting), "ann");
    assert_int_equal(putting->user->token_size, ACT_AS_TOKEN_MAX);
    reading->cancelled = NULL;
    keys.is_disabled = true;
    keys.version++;
    bench_until_done(bench, &read);
    session_reply(reading, (struct session_payload){0});
    session_reply(putting, (struct session_payload){0});
    bench->accepted.call = NULL;
    assert_int_equal(bench_call(bench->dialer.session, &later, 1, 0, 0), STATUS_OK);
    bench_until_done(bench, &later);
    assert_true(put.done && put.status == STATUS_OK && read.status == STATUS_DENIED);
    assert_int_equal(later.status, STATUS_DENIED);
    assert_int_equal(bench->accepted.called, 2);
}
