/* What a loop asks of the control thread: by mail, or by a call where they are one. */
#include <stdlib.h>

#include "broker/server/server_internal.h"

/* Between questions about unknown access keys; for the reply to one. */
enum { KEYS_ASK_MS = 1000, KEYS_WAIT_MS = 200 };

/* ---- notices ---- */

struct notice {
    struct net_mail mail;
    struct server_loop *to;
    void (*run)(const struct notice *notice);
    uint64_t rights, keys, catalog; /* versions */
};

static void on_notice(struct net_mail *mail)
{
    struct notice *notice = CONTAINER_OF(mail, struct notice, mail);
    if (!notice->to->closing) {
        notice->run(notice);
    }
    free(notice);
}

/* A notice only speeds up what a timer does anyway, so it may be lost for lack of memory. */
static void notify(struct server_loop *from, struct notice notice)
{
    if (from->closing) {
        return;
    }
    if (notice.to == from) {
        notice.run(&notice);
        return;
    }
    struct notice *copy = malloc(sizeof(*copy));
    if (copy != NULL) {
        *copy = notice;
        copy->mail.run = on_notice;
        net_post(from->net, notice.to->net, &copy->mail);
    }
}

static void beat_now(const struct notice *notice)
{
    control_beat_now(notice->to->server);
}

void uplink_beat_now(struct server_loop *l)
{
    notify(l, (struct notice){.to = l->server->control, .run = beat_now});
}

static void ask_keys(const struct notice *notice)
{
    (void)controllers_ask_keys(notice->to->server->controllers);
}

bool uplink_ask_keys(struct server_loop *l)
{
    uint64_t now_ms = net_now_ms(l->net);
    if (l == l->server->control) {
        return controllers_ask_keys(l->server->controllers);
    }
    if (l->has_controller && now_ms >= l->keys_asked_ms + KEYS_ASK_MS) {
        l->keys_asked_ms = now_ms;
        notify(l, (struct notice){.to = l->server->control, .run = ask_keys});
    }
    return now_ms < l->keys_asked_ms + KEYS_WAIT_MS;
}

static void hear_versions(const struct notice *notice)
{
    struct server_loop *l = notice->to;
    doubts_hear(&l->doubts, notice->rights, notice->keys);
    catalog_on_peer_version(l->view.catalog, notice->catalog, net_now_ms(l->net));
}

/* Not through the control thread, which may be the reason why this broker is behind. */
void uplink_on_peer_versions(struct server_loop *l, const Weir__Ping *ping)
{
    uint64_t rights, keys;
    doubts_tell(&l->doubts, &rights, &keys);
    bool is_newer = ping->rights_version > rights || ping->keys_version > keys ||
                    ping->catalog_version > catalog_version(l->view.catalog);
    for (struct server_loop *to = l->server->loops; to <= l->server->control; to++) {
        if (is_newer || to == l) {
            notify(l, (struct notice){.to = to,
                                      .run = hear_versions,
                                      .rights = ping->rights_version,
                                      .keys = ping->keys_version,
                                      .catalog = ping->catalog_version});
        }
    }
}

/* ---- catalog_sync() ---- */

static void request_sync(struct server_loop *l);

static void on_sync_reply(struct net_mail *mail)
{
    struct server_loop *l = CONTAINER_OF(mail, struct server_loop, catalog_proxy.mail);
    struct catalog_proxy *proxy = &l->catalog_proxy;
    while (!list_empty(&proxy->asked)) {
        struct catalog_sync *sync =
            CONTAINER_OF(list_pop(&proxy->asked), struct catalog_sync, node);
        sync->on_synced(sync, proxy->is_current);
    }
    proxy->is_asking = false;
    request_sync(l);
}

static void on_synced(struct catalog_sync *sync, bool is_current)
{
    struct server_loop *l = CONTAINER_OF(sync, struct server_loop, catalog_proxy.sync);
    l->catalog_proxy.is_current = is_current;
    l->catalog_proxy.mail.run = on_sync_reply;
    net_post(l->server->control->net, l->net, &l->catalog_proxy.mail);
}

static void on_sync_request(struct net_mail *mail)
{
    struct server_loop *l = CONTAINER_OF(mail, struct server_loop, catalog_proxy.mail);
    if (l->server->control->closing) {
        on_synced(&l->catalog_proxy.sync, false);
    } else {
        catalog_sync(l->server->control->view.catalog, &l->catalog_proxy.sync);
    }
}

static void request_sync(struct server_loop *l)
{
    struct catalog_proxy *proxy = &l->catalog_proxy;
    if (!proxy->is_asking && !list_empty(&proxy->waiting)) {
        list_move(&proxy->asked, &proxy->waiting);
        proxy->is_asking = true;
        proxy->mail.run = on_sync_request;
        net_post(l->net, l->server->control->net, &proxy->mail);
    }
}

static void on_sync(struct catalog_source *source, struct catalog_sync *sync)
{
    struct server_loop *l = CONTAINER_OF(source, struct server_loop, catalog_proxy.source);
    list_push(&l->catalog_proxy.waiting, &sync->node);
    request_sync(l);
}

/* ---- the pipe to the active controller ---- */

struct session *uplink_controller(const struct server_loop *l)
{
    const struct server *s = l->server;
    if (l != s->control) {
        return l->has_controller ? l->control_pipe : NULL;
    }
    return s->controllers == NULL ? NULL : controllers_session(s->controllers);
}

static void on_call(struct session *pipe, struct session_call *call)
{
    session_forward(call, uplink_controller(session_data(pipe)));
}

static void on_message(struct session *pipe, enum rpc_method method, struct bytes body,
                       struct bytes attachment)
{
    struct session *controller = uplink_controller(session_data(pipe));
    const struct session_payload payload = {
        .packed = body, .pieces = &attachment, .piece_count = 1};
    if (controller != NULL) {
        status_ignore(session_send(controller, method, payload), "the controllers ask again");
    }
}

/* The control thread takes these at its next poll, and the loop their replies with its housekeeping. */
static bool is_periodic_report(enum rpc_method method)
{
    return method == RPC_BROKER_LOAD || method == RPC_SHARD_LOADS;
}

static void open_pipe(struct server_loop *l);

/* Like any session, it is closed if its replies pile up. */
static void on_pipe_closed(struct session *pipe, const struct error *why)
{
    (void)why;
    struct server_loop *l = session_data(pipe);
    l->control_pipe = NULL;
    l->has_controller = false;
    if (!l->closing) {
        open_pipe(l);
        uplink_beat_now(l); /* that visit connects the new pipe */
    }
}

static void open_pipe(struct server_loop *l)
{
    static const struct session_handlers near = {.closed = on_pipe_closed};
    static const struct session_handlers far = {.called = on_call, .messaged = on_message};
    struct server_loop *control = l->server->control;
    l->control_pipe = session_pipe(
        &(struct session_options){.loop = l->net, .handlers = &near, .data = l},
        &(struct session_options){.loop = control->net, .handlers = &far, .data = control}, NULL);
    if (l->control_pipe != NULL) {
        session_pipe_defer(l->control_pipe, is_periodic_report);
    }
}

enum status uplink_open(struct server_loop *l)
{
    if (l == l->server->control) {
        return STATUS_OK;
    }
    l->catalog_proxy.source.on_sync = on_sync;
    l->catalog_proxy.sync.on_synced = on_synced;
    list_init(&l->catalog_proxy.waiting);
    catalog_set_source(l->view.catalog, &l->catalog_proxy.source);
    open_pipe(l);
    return l->control_pipe == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}
