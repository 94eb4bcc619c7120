#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/minmax.h"
#include "proto/net/acceptor.h"
#include "proto/net/handshakes.h"
#include "proto/net/session.h"
#include "proto/net/turned_away.h"

enum {
    /* What users may have sent of frames that have not ended, together: for every connection half a
     * usual batch, and room for three of the largest frames at least. */
    UNFINISHED_EACH = 64 * 1024,
    UNFINISHED_LEAST = 64 * 1024 * 1024,
};

struct net_listener {
    struct acceptor acceptor;
    struct session_options options;
    struct list sessions;
    uint32_t session_count;
    bool is_acceptor_closed;
    struct list unfinished; /* of session, by its unfinished frame: the one that began first */
    size_t unfinished_bytes, unfinished_max;

    struct gate *gate;
    struct session_home (*find_home)(struct session *session); /* NULL: sessions stay */
    struct turned_away turned_away;
};

static void free_if_done(struct net_listener *listener)
{
    if (listener->is_acceptor_closed && listener->session_count == 0) {
        gate_drop(listener->gate);
        free(listener);
    }
}

static void set_unfinished(struct net_listener *listener, struct session *session, size_t bytes,
                           bool is_another)
{
    listener->unfinished_bytes += bytes - session->unfinished;
    session->unfinished = bytes;
    if (bytes == 0 || is_another) {
        list_remove(&session->unfinished_node);
    }
    if (bytes > 0 && list_empty(&session->unfinished_node)) {
        list_push(&listener->unfinished, &session->unfinished_node);
    }
}

void listener_add(struct net_listener *listener, struct session *session)
{
    session->listener = listener;
    session->options.handlers = listener->options.handlers;
    session->options.data = listener->options.data;
    list_push(&listener->sessions, &session->listener_node);
    listener->session_count++;
}

void listener_remove(struct net_listener *listener, struct session *session)
{
    set_unfinished(listener, session, 0, false);
    list_remove(&session->listener_node);
    session->listener = NULL;
    listener->session_count--;
    free_if_done(listener);
}

bool listener_send_home(struct net_listener *listener, struct session *session)
{
    if (listener->find_home == NULL || session->state == SESSION_MOVING) {
        return false;
    }
    const struct session_home home = listener->find_home(session);
    if (home.loop == NULL || home.loop == listener->options.loop) {
        return false;
    }
    session_move(session, home);
    return true;
}

static void tell_turned_away(struct net_listener *listener, const char *address, const char *why)
{
    struct net_loop *loop = listener->options.loop;
    loop->stats.turned_away++;
    turned_away_log(&listener->turned_away, net_now_ms(loop), "net", address, why);
}

static void turn_away(struct net_listener *listener, struct session *session, const char *why)
{
    tell_turned_away(listener, session->conn.address, why);
    session_close(session, STATUS_BUSY, why);
    conn_close(&session->conn); /* at once, if it was refused and may still read why */
}

static void on_evicted(struct ticket *ticket)
{
    struct session *session = CONTAINER_OF(ticket, struct session, ticket);
    turn_away(session->listener, session, "connections-max is near, and it had not said who it is");
}

/* The address is known only after accepting; nothing costly has happened by then. */
static void admit(struct net_listener *listener, struct session *session)
{
    session->ticket = (struct ticket){.loop = listener->options.loop, .on_evicted = on_evicted};
    const char *why = gate_enter(listener->gate, session->conn.source, &session->ticket);
    session->conn.is_from_known = session->ticket.is_from_known;
    if (why != NULL) {
        turn_away(listener, session, why);
    }
}

/* Users leave places to administrators, and both to the cluster's own processes, which could not
 * replicate or elect without: eighths of connections-max. */
enum status listener_admit(struct net_listener *listener, struct session *session,
                           struct error *error)
{
    uint32_t places = listener->gate->admission.places;
    enum rpc_role role = session->peer.role;
    uint32_t kept = role == RPC_ROLE_USER ? 2 : role == RPC_ROLE_ADMIN || role == RPC_ROLE_CONSOLE;
    uint32_t most = places - places / 8 * kept;
    if (!gate_know(&session->ticket, kept > 0 ? most : UINT32_MAX)) {
        tell_turned_away(listener, session->conn.address, "connections-max leaves no room for it");
        return error_set(error, STATUS_BUSY,
                         "%u connections are open, and connections-max keeps the rest for others",
                         most);
    }
    return STATUS_OK;
}

/* Users who send frames that do not end must not take all memory: the frame that has been coming
 * for longest goes, with its connection. Those of others are soon over. */
void listener_note_unfinished(struct net_listener *listener, struct session *session, size_t bytes,
                              bool is_another)
{
    static const char why[] = "unfinished frames take too much memory, and its was the oldest";
    if (session->peer.role != RPC_ROLE_USER) {
        return;
    }
    set_unfinished(listener, session, bytes, is_another);
    while (listener->unfinished_bytes > listener->unfinished_max) {
        struct session *oldest =
            CONTAINER_OF(listener->unfinished.next, struct session, unfinished_node);
        set_unfinished(listener, oldest, 0, false);
        tell_turned_away(listener, oldest->conn.address, why);
        session_close(oldest, STATUS_BUSY, why);
    }
}

void net_listener_adopt(struct net_listener *listener, int fd)
{
    bool is_full = gate_is_full(listener->gate);
    struct session *session = is_full ? NULL : session_accept(&listener->options, listener, fd);
    if (session == NULL) {
        (void)close(fd);
        tell_turned_away(listener, "somebody",
                         is_full ? "connections-max is reached" : "out of memory");
        return;
    }
    listener->options.loop->stats.accepted++;
    admit(listener, session);
}

static void on_connected(struct acceptor *acceptor, int fd)
{
    net_listener_adopt(CONTAINER_OF(acceptor, struct net_listener, acceptor), fd);
}

static void on_acceptor_closed(struct acceptor *acceptor)
{
    struct net_listener *listener = CONTAINER_OF(acceptor, struct net_listener, acceptor);
    listener->is_acceptor_closed = true;
    free_if_done(listener);
}

enum status net_listener_open(const struct session_options *options, const char *host,
                              uint16_t port, uint32_t connections_max, struct net_listener **out,
                              struct error *error)
{
    struct net_listener *listener = calloc(1, sizeof(*listener));
    if (listener == NULL || handshakes_open(options->loop) != STATUS_OK ||
        (listener->gate = gate_new(connections_max, &(struct net_source_limits){0})) == NULL) {
        free(listener);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    listener->options = *options;
    listener->unfinished_max = (size_t)connections_max * UNFINISHED_EACH;
    if (listener->unfinished_max < UNFINISHED_LEAST) {
        listener->unfinished_max = UNFINISHED_LEAST;
    }
    list_init(&listener->unfinished);
    list_init(&listener->sessions);
    listener->acceptor = (struct acceptor){
        .loop = options->loop, .connected = on_connected, .closed = on_acceptor_closed};
    enum status status = acceptor_open(&listener->acceptor, host, port, error);
    if (status == STATUS_OK) {
        *out = listener;
    }
    return status;
}

enum status net_listener_limit(struct net_listener *listener,
                               const struct net_source_limits *limits)
{
    listener->gate->admission.limits = *limits;
    return STATUS_OK;
}

void net_listener_share(struct net_listener *listener, const struct net_listener *first,
                        uint32_t count, struct session_home (*find_home)(struct session *session))
{
    if (listener != first) {
        gate_drop(listener->gate);
        listener->gate = gate_hold(first->gate);
    }
    listener->find_home = find_home;
    listener->unfinished_max = max_u64(listener->unfinished_max / count, UNFINISHED_LEAST);
}

void net_listener_close(struct net_listener *listener)
{
    if (listener == NULL || listener->acceptor.is_closing) {
        return;
    }
    LIST_FOR_EACH (node, &listener->sessions) {
        struct session *session = CONTAINER_OF(node, struct session, listener_node);
        session_close(session, STATUS_CLOSING, "the listener is closing");
    }
    acceptor_close(&listener->acceptor);
}

uint16_t net_listener_port(const struct net_listener *listener)
{
    return acceptor_port(&listener->acceptor);
}

void net_listener_each(struct net_listener *listener,
                       void (*visit)(struct session *session, void *context), void *context)
{
    LIST_FOR_EACH_SAFE (node, &listener->sessions) {
        struct session *session = CONTAINER_OF(node, struct session, listener_node);
        if (session_is_open(session)) {
            visit(session, context);
        }
    }
}
