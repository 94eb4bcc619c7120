/* An ID token for a role's credentials. A handle of libweir keeps those to itself, so this calls the
 * controllers directly, as a guest: one call on each connection. */
#include <inttypes.h>

#include "apps/cli/login/steps.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "client/cluster/bootstrap.h"
#include "proto/net/act_as.h"
#include "proto/net/net.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/rights.pb-c.h"

enum {
    GUEST_ATTEMPT_MS = 3000,
    GUEST_PAUSE_MS = 100,
    GUEST_TOTAL_MS = 20000,
    GUEST_ANSWER_DEPTH = 4,
    DEFAULT_SESSION_S = 3600,
};

struct guest {
    struct login *login;
    struct net_loop *loop;
    struct net_tls *tls;
    Weir__WebIdentity message;
    struct endpoint to;

    struct session *session; /* the rest is of one attempt */
    struct session_request request;
    struct net_timer timer;
    struct error outcome; /* MORE: there is none yet */
    const Weir__RightsAnswer *answer;
    bool is_redirected; /* `to` is the active controller, as another one has named it */
};

static void on_guest_reply(struct session_request *request, const struct session_reply *reply)
{
    struct guest *g = CONTAINER_OF(request, struct guest, request);
    struct endpoint named[BOOTSTRAP_MAX];
    size_t count;
    g->outcome = reply->error;
    g->outcome.status = reply->status;
    if (reply->status == STATUS_OK) {
        g->answer = weir__rights_answer__unpack(IN_ARENA(&g->login->arena), reply->body.size,
                                                reply->body.data);
    } else if (reply->status == STATUS_NOT_ACTIVE &&
               bootstrap_parse(reply->hint, named, &count, &(struct error){0}) == STATUS_OK) {
        g->to = named[0];
        g->is_redirected = true;
    }
    session_close(g->session, STATUS_CLOSING, "the token has been answered");
}

static void on_guest_opened(struct session *session)
{
    struct guest *g = session_data(session);
    if (session_call(session, RPC_WEB_IDENTITY, (struct session_payload){.body = &g->message.base},
                     0, &g->request, on_guest_reply) != STATUS_OK) {
        session_close(session, STATUS_UNAVAILABLE, "the token cannot be sent");
    }
}

static void on_guest_closed(struct session *session, const struct error *why)
{
    struct guest *g = session_data(session);
    if (g->outcome.status == STATUS_MORE) {
        g->outcome = *why;
    }
    net_timer_stop(g->loop, &g->timer);
    net_loop_stop(g->loop);
}

static void on_guest_timeout(struct net_timer *timer)
{
    const struct guest *g = CONTAINER_OF(timer, struct guest, timer);
    session_close(g->session, STATUS_TIMEOUT, "it does not answer");
}

static void ask_as_guest(struct guest *g)
{
    static const struct session_handlers handlers = {.opened = on_guest_opened,
                                                     .closed = on_guest_closed};
    g->is_redirected = false;
    g->loop = net_loop_new(NULL);
    (void)error_set(&g->outcome, STATUS_NO_MEMORY, "out of memory");
    if (g->loop == NULL) {
        return;
    }
    const struct session_options options = {
        .loop = g->loop, .tls = g->tls, .handlers = &handlers, .data = g, .is_guest = true};
    g->session = session_dial(&options, g->to.host, g->to.port, RPC_ROLE_CONTROLLER, 0);
    if (g->session != NULL) {
        g->outcome.status = STATUS_MORE;
        status_ignore(net_timer_start(g->loop, &g->timer, net_now_ms(g->loop) + GUEST_ATTEMPT_MS,
                                      on_guest_timeout),
                      "the connection has limits of its own");
        net_loop_run(g->loop);
    }
    net_loop_free(g->loop);
}

static bool ask_controllers(struct guest *g, const struct endpoint *all, size_t count)
{
    uint64_t until_ms = clock_steady_ms() + GUEST_TOTAL_MS;
    for (size_t next = 0; clock_steady_ms() < until_ms; clock_sleep_ms(GUEST_PAUSE_MS)) {
        if (!g->is_redirected && g->outcome.status != STATUS_BUSY) {
            g->to = all[next++ % count];
        }
        ask_as_guest(g);
        if (g->answer != NULL) {
            return true;
        }
        if (g->outcome.status == STATUS_DENIED || g->outcome.status == STATUS_UNSUPPORTED) {
            return LOGIN_FAIL(g->login, STATUS_DENIED, "%s", g->outcome.text);
        }
    }
    return LOGIN_FAIL(g->login, STATUS_UNAVAILABLE, "no controller answers; %.60s:%u: %s",
                      g->to.host, g->to.port, g->outcome.text);
}

/* `expires` counts from before the call, so this machine's clock need not agree with the cluster's. */
static bool take_credentials(struct login *login, const Weir__RightsAnswer *answer,
                             uint64_t expires_s)
{
    const struct node *root = NULL;
    if (node_parse(&login->arena, bytes_of(answer->body.data, answer->body.len), GUEST_ANSWER_DEPTH,
                   &root, &login->error) != STATUS_OK) {
        return false;
    }
    if (answer->status != 200) {
        bool may_pass = answer->status >= 500 ||
                        strcmp(login_member(login, root, "Code"), "IDPCommunicationError") == 0;
        return LOGIN_FAIL(login, may_pass ? STATUS_UNAVAILABLE : STATUS_DENIED,
                          "the cluster refuses the token: %s",
                          login_member(login, root, "Message"));
    }
    const struct node *given = node_get(root, "Credentials");
    login->value[LOGIN_ACCESS_KEY_ID] = login_member(login, given, "AccessKeyId");
    login->value[LOGIN_SECRET_ACCESS_KEY] = login_member(login, given, "SecretAccessKey");
    login->value[LOGIN_SESSION_TOKEN] = login_member(login, given, "SessionToken");
    login->value[LOGIN_EXPIRES] = login_format(login, "%" PRIu64, expires_s);
    login->arn = login_member(login, node_get(root, "AssumedRoleUser"), "Arn");
    return true;
}

bool exchange_token(struct login *login)
{
    static const struct net_credentials none = {"", "", "", ""};
    AUTO(buf_release) struct buf form = {0};
    struct guest g = {.login = login, .message = WEIR__WEB_IDENTITY__INIT};
    struct endpoint all[BOOTSTRAP_MAX];
    size_t count;
    const char *role = login->value[LOGIN_ROLE];
    uint32_t seconds = (uint32_t)strtoul(login->value[LOGIN_DURATION], NULL, 10);
    const struct sso_request request = {.role = role[0] != '\0' ? role : SSO_ONLY_ROLE,
                                        .session_name = login->session_name,
                                        .token = login->id_token,
                                        .access_token = login->access_token,
                                        .duration_s = seconds != 0 ? seconds : DEFAULT_SESSION_S};
    uint64_t expires_s = clock_unix_ms() / 1000 + request.duration_s;
    if (sso_request_write(&request, &form) != STATUS_OK) {
        return LOGIN_FAIL(login, STATUS_NO_MEMORY, "out of memory");
    }
    g.message.form = (ProtobufCBinaryData){.data = form.data, .len = form.size};
    if (bootstrap_parse(login->value[LOGIN_BOOTSTRAP], all, &count, &login->error) != STATUS_OK ||
        net_tls_open_as(login->value[LOGIN_CA], NULL, NULL, &none, &g.tls, &login->error) !=
            STATUS_OK) {
        return false;
    }
    bool is_answered = ask_controllers(&g, all, count);
    net_tls_close(g.tls);
    return is_answered && take_credentials(login, g.answer, expires_s);
}
