/* Sessions of the native protocol: on which loop they run, and which part answers their calls.
 *
 * A call for another loop goes there through a pipe that has the caller's identity, and its
 * permissions are checked where it is answered. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/trace.h"
#include "broker/server/queue_transfers.h"
#include "broker/server/server_internal.h"
#include "proto/net/flat.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/schema/locate.pb-c.h"
#include "proto/schema/monitor.pb-c.h"

enum scope {
    SCOPE_LOOP,    /* any loop answers */
    SCOPE_GROUP,   /* the group of the shard, or of the session */
    SCOPE_CREDIT,  /* the group of a subscription, which is not named */
    SCOPE_ALL,     /* the replies of all groups or loops are combined */
    SCOPE_PROCESS, /* the control thread */
};

static const struct method {
    enum rpc_method method;
    enum scope scope;
    const ProtobufCMessageDescriptor *request; /* if its first field is a shard */
} methods[] = {
    {RPC_PUT, SCOPE_GROUP, &weir__put__descriptor},
    {RPC_READ, SCOPE_GROUP, &weir__read__descriptor},
    {RPC_SUBSCRIBE, SCOPE_GROUP, &weir__subscribe__descriptor},
    {RPC_RESOLVE, SCOPE_GROUP, &weir__resolve__descriptor},
    {RPC_LOCATE, SCOPE_GROUP, &weir__locate__descriptor},
    {RPC_DELETE_RECORDS, SCOPE_GROUP, &weir__delete_records__descriptor},
    {RPC_READ_LINK, SCOPE_GROUP, &weir__read_link__descriptor},
    {RPC_CHECK_PRODUCER, SCOPE_GROUP, &weir__check_producer__descriptor},
    {RPC_PRODUCER_MARK, SCOPE_GROUP, &weir__producer_mark__descriptor},
    {RPC_HOT_KEYS, SCOPE_GROUP, &weir__get_hot_keys__descriptor},
    {RPC_ARCHIVE_FETCH, SCOPE_GROUP, &weir__read__descriptor},
    {RPC_ARCHIVE_TELL, SCOPE_GROUP, &weir__archive_tell__descriptor},
    {RPC_ARCHIVE_ATTACH, SCOPE_GROUP, NULL},
    {RPC_SUBSCRIBE_CREDIT, SCOPE_CREDIT, NULL},
    {RPC_SHARD_STATUS, SCOPE_ALL, NULL},
    {RPC_TRAFFIC, SCOPE_ALL, NULL},
    {RPC_HISTORY, SCOPE_ALL, NULL},
    {RPC_LOG_LEVEL, SCOPE_PROCESS, NULL},
    {RPC_PROCESS_METRICS, SCOPE_PROCESS, NULL},
    {RPC_PROCESS_LOG, SCOPE_PROCESS, NULL},
    {RPC_AUDIT_LOG, SCOPE_PROCESS, NULL},
};

/* The other calls of brokers are for the group that they have dialled. */
static struct method method_of(const struct session_call *call)
{
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (methods[i].method == call->method) {
            return methods[i];
        }
    }
    return (struct method){.scope =
                               call->caller.role == RPC_ROLE_BROKER ? SCOPE_GROUP : SCOPE_LOOP};
}

/* 0 if it is malformed: any group rejects it. */
static uint64_t shard_of(const struct session_call *call, const ProtobufCMessageDescriptor *type)
{
    uint64_t shard = 0;
    if (call->method == RPC_PUT) {
        Weir__Put put;
        AUTO(arena_release) struct arena arena = {0};
        const Weir__Put *message = flat_unpack(type, call->body, &put, &arena);
        return message == NULL ? 0 : message->shard;
    }
    ProtobufCMessage *request =
        protobuf_c_message_unpack(type, NULL, call->body.size, call->body.data);
    if (request != NULL) {
        memcpy(&shard, (const char *)request + type->fields[0].offset, sizeof(shard));
        protobuf_c_message_free_unpacked(request, NULL);
    }
    return shard;
}

/* `dialled` may be NULL. A group on this loop that leads the shard knows better than the metadata. */
static struct group *group_for(struct server_loop *l, struct group *dialled,
                               const struct session_call *call, struct method method)
{
    if (l->server->group_count == 1 || method.request == NULL) {
        return dialled != NULL ? dialled : l->server->groups;
    }
    uint64_t id = shard_of(call, method.request);
    FOR_EACH_GROUP (l) {
        const struct shard *shard = shards_find(g->shards, id);
        if (shard != NULL && shard->open) {
            return g;
        }
    }
    struct group *listed = routing_group_of(l, id);
    return listed != NULL ? listed : dialled != NULL ? dialled : l->server->groups;
}

static void serve_in_group(struct group *g, struct session_call *call)
{
    if (judge_call(&g->judge, call)) {
        group_serve(g, call);
    }
}

static void serve_in_process(struct server *s, struct session_call *call)
{
    if (judge_call(&s->control->judge, call)) {
        (void)process_called(&s->process, call);
    }
}

static void serve_in_loop(struct server_loop *l, struct session_call *call)
{
    if (judge_call(&l->judge, call) && !queue_transfers_called(&l->queue_calls, call) &&
        !queue_calls_called(&l->queue_calls, call) && !aws_called(l, call) &&
        !judge_called(&l->judge, call)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "brokers do not answer this method");
    }
}

static void ignore_reply(struct session_call *call, const struct session_payload *payload,
                         const struct error *error, const char *hint)
{
    (void)call;
    (void)payload;
    (void)error;
    (void)hint;
}

static void credit_groups(struct server_loop *l, struct session *session, struct bytes body)
{
    struct session_call call = {
        .session = session, .method = RPC_SUBSCRIBE_CREDIT, .body = body, .local = ignore_reply};
    FOR_EACH_GROUP (l) {
        group_serve(g, &call);
    }
}

/* ---- pipes ---- */

/* A call crosses once. If its shard has changed groups meanwhile, the caller hears NOT_LEADER. */
static void on_piped_call(struct session *pipe, struct session_call *call)
{
    struct server_loop *l = session_data(pipe);
    const struct method method = method_of(call);
    if (l->closing) {
        session_reply_error(call, STATUS_CLOSING, NULL, "the broker is stopping");
    } else if (method.scope == SCOPE_PROCESS) {
        serve_in_process(l->server, call);
    } else if (method.scope == SCOPE_ALL) {
        gather_call(l, call, false);
    } else {
        struct group *g = group_for(l, NULL, call, method);
        serve_in_group(g->loop == l ? g : loop_next_group(l, NULL), call);
    }
}

static void on_piped_credit(struct session *pipe, enum rpc_method method, struct bytes body,
                            struct bytes attachment)
{
    (void)method;
    (void)attachment;
    credit_groups(session_data(pipe), pipe, body);
}

static void on_pipe_closed(struct session *pipe, const struct error *why)
{
    (void)why;
    struct session **slot = session_data(pipe);
    if (slot != NULL) {
        *slot = NULL;
    }
}

/* With room for pipes. NULL when out of memory. */
static struct caller *caller_new(struct server_loop *l, struct group *group)
{
    struct caller *caller =
        calloc(1, sizeof(*caller) + (l->server->loop_count + (size_t)1) * sizeof(struct session *));
    if (caller != NULL) {
        *caller = (struct caller){l, group, (struct session **)(caller + 1)};
    }
    return caller;
}

static void caller_free(struct caller *caller)
{
    if (caller == NULL || caller->pipes == NULL) {
        return;
    }
    for (uint32_t i = 0; i <= caller->loop->server->loop_count; i++) {
        if (caller->pipes[i] != NULL) {
            session_set_data(caller->pipes[i], NULL);
            session_close(caller->pipes[i], STATUS_CLOSING, "its caller is gone");
        }
    }
    free(caller);
}

struct session *sessions_pipe(struct server_loop *l, struct session *session,
                              struct server_loop *to)
{
    static const struct session_handlers near = {.closed = on_pipe_closed};
    static const struct session_handlers far = {.called = on_piped_call,
                                                .messaged = on_piped_credit};
    struct caller *caller = session == NULL ? l->own : session_data(session);
    if (session != NULL && caller->pipes == NULL &&
        (caller = caller_new(l, caller->group)) != NULL) {
        session_set_data(session, caller);
    }
    if (caller == NULL) {
        return NULL;
    }
    struct session **slot = &caller->pipes[to->index];
    if (*slot == NULL) {
        *slot = session_pipe(
            &(struct session_options){.loop = l->net, .handlers = &near, .data = (void *)slot},
            &(struct session_options){.loop = to->net, .handlers = &far, .data = to}, session);
    }
    return *slot;
}

static void forward(struct server_loop *l, struct session_call *call, struct server_loop *to)
{
    bool is_read = call->method == RPC_READ || call->method == RPC_ARCHIVE_FETCH;
    if (is_read && session_queued(call->session) > SESSION_QUEUE_MAX / 2) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "the client has not read earlier responses yet");
    } else {
        session_forward(call, sessions_pipe(l, call->session, to));
    }
}

/* Every group that may have the subscription gets the credit; the loop's own API replies. */
static void serve_credit(const struct caller *caller, struct session_call *call)
{
    struct server_loop *l = caller->loop;
    const struct session_payload payload = {.packed = call->body};
    credit_groups(l, call->session, call->body);
    for (uint32_t i = 0; caller->pipes != NULL && i < l->server->loop_count; i++) {
        struct session *pipe = caller->pipes[i];
        if (pipe != NULL && session_send(pipe, call->method, payload) != STATUS_OK) {
            session_close(pipe, STATUS_BUSY, "a subscription's credit was lost");
        }
    }
    (void)api_called(l->api, call);
}

/* ---- accepted sessions ---- */

static void on_call(struct session *session, struct session_call *call)
{
    const struct caller *caller = session_data(session);
    struct server_loop *l = caller->loop;
    const struct method method = method_of(call);
    struct group *g =
        method.scope == SCOPE_GROUP ? group_for(l, caller->group, call, method) : NULL;
    struct server_loop *to = method.scope == SCOPE_PROCESS ? l->server->control
                             : g != NULL                   ? g->loop
                                                           : l;
    if (call->method == RPC_ARCHIVE_ATTACH && caller->group == NULL) {
        /* The group calls back on this session, which a pipe does not carry. */
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "no disk of that generation is in service here");
    } else if (to != l) {
        forward(l, call, to);
    } else if (g != NULL) {
        serve_in_group(g, call);
    } else if (method.scope == SCOPE_PROCESS) {
        serve_in_process(l->server, call);
    } else if (method.scope == SCOPE_CREDIT) {
        serve_credit(caller, call);
    } else if (method.scope == SCOPE_LOOP) {
        serve_in_loop(l, call);
    } else if (judge_call(&l->judge, call)) {
        gather_call(l, call, true);
    }
}

static bool is_broker(const struct session *session)
{
    return session_peer(session)->role == RPC_ROLE_BROKER;
}

static struct server_loop *loop_of(const struct session *session)
{
    return ((const struct caller *)session_data(session))->loop;
}

static struct group *dialled_group(const struct session *session)
{
    const struct server_loop *l = loop_of(session);
    uint32_t disk_gen = session_disk_gen(session);
    bool is_first = l->server->group_count == 1 || (disk_gen == 0 && is_broker(session));
    return is_first ? l->server->groups : loop_find_group(l, disk_gen);
}

static struct session_home find_home(struct session *session)
{
    const struct group *g = dialled_group(session);
    return g == NULL ? (struct session_home){0}
                     : (struct session_home){g->loop->net, &g->loop->listener};
}

static void on_opened(struct session *session)
{
    struct group *g = dialled_group(session);
    if (g != NULL && g->loop == loop_of(session)) {
        session_set_data(session, &g->caller);
        if (is_broker(session)) {
            peers_incoming_opened(g->peers, session);
        }
        if (session_disk_gen(session) == 0 && g->loop->server->group_count > 1) {
            session_mark_light(session); /* a broker's link for pings */
        }
    } else if (is_broker(session)) {
        session_close(session, STATUS_UNAVAILABLE, "no disk of that generation is in service here");
    }
}

static void on_message(struct session *session, enum rpc_method method, struct bytes body,
                       struct bytes attachment)
{
    const struct caller *caller = session_data(session);
    const struct server *s = caller->loop->server;
    if (is_broker(session) && (session_peer(session)->id != s->config->id || s->group_count > 1)) {
        peers_incoming(caller->group->peers, session, method, body, attachment);
    } else if (session_peer(session)->role == RPC_ROLE_CONTROLLER) {
        session_close(session, STATUS_INVALID, "orders come on the broker's own connection");
    } else {
        session_close(session, STATUS_DENIED, "only other brokers send messages here");
    }
}

static void on_closed(struct session *session, const struct error *why)
{
    struct caller *caller = session_data(session);
    trace(TRACE_DEBUG, "server", "connection closed: %s", why->text);
    if (caller->group != NULL) {
        peers_incoming_closed(caller->group->peers, session);
    }
    caller_free(caller);
}

static bool key_scope(struct session *session, struct session_key_scope *out)
{
    return judge_key_scope(&loop_of(session)->judge, out);
}

static enum status find_key(struct session *session, const struct session_user *user,
                            const char *date, struct session_key *out)
{
    return judge_find_key(&loop_of(session)->judge, user, date, out);
}

static void note_key(struct session *session, const struct session_user *user, const char *refusal)
{
    struct server_loop *l = loop_of(session);
    if (refusal != NULL) {
        judge_note_refused(&l->judge, session, user, refusal);
    } else {
        key_uses_note(&l->key_uses, user->access_key, session_user_token(user), "weir",
                      health_cluster_ms(&l->time));
    }
}

static bool is_revoked(struct session *session, const struct certificate *certificate)
{
    return judge_is_revoked(&loop_of(session)->judge, session, certificate);
}

/* ---- life ---- */

enum status sessions_open(struct server_loop *l, struct error *error)
{
    static const struct session_keys keys = {key_scope, find_key, note_key, is_revoked};
    static const struct session_handlers handlers = {.keys = &keys,
                                                     .opened = on_opened,
                                                     .called = on_call,
                                                     .messaged = on_message,
                                                     .closed = on_closed};
    const struct server *s = l->server;
    const struct session_options options = {
        .loop = l->net, .tls = s->tls, .boot = s->boot, .handlers = &handlers, .data = &l->caller};
    const struct net_source_limits limits = {.connections = s->config->source_connections,
                                             .handshakes = s->config->source_handshakes};
    l->caller.loop = l;
    l->own = caller_new(l, NULL);
    if (l->own == NULL ||
        net_listener_open(&options, NULL, 0, s->config->connections_max, &l->listener, error) !=
            STATUS_OK ||
        net_listener_limit(l->listener, &limits) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    net_listener_share(l->listener, s->loops[0].listener, s->loop_count, find_home);
    return STATUS_OK;
}

/* The port is closed before the loops are, and its mail reaches them first. */
static void on_connection(void *context, uint32_t index, int fd)
{
    net_listener_adopt(((struct server *)context)->loops[index].listener, fd);
}

enum status sessions_listen(struct server *s, struct error *error)
{
    return net_port_open(s->pool, s->config->listen_host, s->config->listen_port, on_connection, s,
                         &s->port, error);
}

void sessions_close(struct server_loop *l)
{
    net_listener_close(l->listener);
    caller_free(l->own);
    l->listener = NULL;
    l->own = NULL;
}
