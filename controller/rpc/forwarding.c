/* A follower forwards the calls of a client that cannot reach the active controller
 * (docs/decisions/0131-forwarding-to-the-active-controller.md). Such a client shows itself by coming
 * back after a redirection. */
#include <stdlib.h>

#include "controller/rpc/internal.h"
#include "proto/net/pool.h"
#include "proto/net/proxy.h"

enum {
    FORWARD_AFTER_MS = 400, /* calls that were sent together are all redirected */
    FORWARD_IDLE_MS = 30000,
};

/* Of a client that was redirected to the present leader. Times are controller_now(). */
struct forwarding {
    uint64_t redirected_ms, called_ms;
    struct session *session;   /* to the leader, or NULL. Its data is the client */
    struct session_call *held; /* waits for the session to open; or NULL */
    struct buf body;           /* of that call */
};

void forwarding_end(struct client *client)
{
    struct forwarding *f = client->forwarding;
    if (f == NULL) {
        return;
    }
    client->forwarding = NULL;
    if (f->session != NULL) {
        client->controller->node->proxy_count--;
        session_set_data(f->session, NULL);
        session_close(f->session, STATUS_UNAVAILABLE, "the controller has stopped forwarding");
    }
    if (f->held != NULL) {
        reply_not_active(client->controller, f->held);
    }
    buf_release(&f->body);
    free(f);
}

void forwarding_end_all(struct controller *c)
{
    LIST_FOR_EACH (node, &c->clients) {
        forwarding_end(CONTAINER_OF(node, struct client, node));
    }
}

void forwarding_end_idle(struct controller *c)
{
    LIST_FOR_EACH (node, &c->clients) {
        struct client *client = CONTAINER_OF(node, struct client, node);
        if (client->forwarding != NULL &&
            controller_now(c) > client->forwarding->called_ms + FORWARD_IDLE_MS) {
            forwarding_end(client);
        }
    }
}

/* ---- the session to the leader ---- */

static void on_proxy_opened(struct session *session)
{
    struct client *client = session_data(session);
    struct forwarding *f = client->forwarding;
    if (!trust_allows(client->controller, session)) {
        forwarding_end(client);
        return;
    }
    struct session_call *call = f->held;
    f->held = NULL;
    call->body = f->body.size > 0 ? buf_bytes(&f->body) : bytes_of_string("");
    session_forward(call, call->gone ? NULL : session);
    buf_release(&f->body);
}

static void on_proxy_closed(struct session *session, const struct error *why)
{
    (void)why;
    if (session_data(session) != NULL) {
        forwarding_end(session_data(session));
    }
}

static Weir__Standing *on_proxy_hello(struct session *session)
{
    const struct client *client = session_data(session);
    return client == NULL ? NULL : trust_standing(client->controller);
}

/* NULL: we have no link to it either, it runs release 1.0, or we have used our share of connections.
 * The rest of `source-connections` is for the servers on this machine. */
static struct session *dial_leader(struct controller *c, struct client *client)
{
    static const struct session_handlers handlers = {
        .opened = on_proxy_opened, .closed = on_proxy_closed, .standing = on_proxy_hello};
    const struct controller_options *o = &c->options;
    const struct session *link = raft_node_peer(c->engine->raft, c->engine->leader).session;
    if (link == NULL || session_standing(link) == NULL ||
        (o->source_connections != 0 && c->node->proxy_count >= o->source_connections / 2)) {
        return NULL;
    }
    const struct session_options options = {
        .loop = o->loop, .tls = o->tls, .boot = o->boot, .handlers = &handlers, .data = client};
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    for (uint32_t i = 0; i < raft.server_count; i++) {
        const struct raft_node_server *server = &raft.servers[i].server;
        if (server->id == c->engine->leader) {
            return session_dial_proxy(&options, server->host, server->port, server->id,
                                      client->session, &o->doors);
        }
    }
    return NULL;
}

bool forwarding_trusts(struct session *session)
{
    struct controller *c = ((struct client *)session_data(session))->controller;
    return c->active &&
           raft_node_peer(c->engine->raft, session_peer(session)->id).session != NULL &&
           trust_allows(c, session);
}

/* ---- calls ---- */

/* False: the call is still to be answered. */
static bool try_forward(struct controller *c, struct client *client, struct session_call *call)
{
    if (client->forwarding == NULL) {
        client->forwarding = calloc(1, sizeof(*client->forwarding));
        if (client->forwarding == NULL) {
            return false;
        }
        client->forwarding->redirected_ms = controller_now(c);
    }
    struct forwarding *f = client->forwarding;
    f->called_ms = controller_now(c);
    call->attachment = bytes_of_string(""); /* controllers read none */
    if (f->session != NULL && session_is_open(f->session)) {
        session_forward(call, f->session);
        return true;
    }
    if (f->session != NULL || f->called_ms < f->redirected_ms + FORWARD_AFTER_MS ||
        buf_append(&f->body, call->body.data, call->body.size) != STATUS_OK) {
        return false;
    }
    f->session = dial_leader(c, client);
    if (f->session == NULL) {
        buf_release(&f->body);
        return false;
    }
    c->node->proxy_count++;
    f->held = call;
    return true;
}

void forward_or_redirect(struct controller *c, struct session_call *call)
{
    bool is_follower = c->engine->leader != 0 && c->engine->leader != c->options.id;
    if (!is_follower || call->session == NULL || !session_can_be_proxied(call->session) ||
        !try_forward(c, session_data(call->session), call)) {
        reply_not_active(c, call);
    }
}
