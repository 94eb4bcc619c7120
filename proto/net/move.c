/* Moves an accepted session, with its TLS state, to another loop just before it opens. The reply to
 * its HELLO travels with it, so the dialler has sent nothing more as a rule. */
#include <fcntl.h>
#include <unistd.h>

#include "proto/net/pool_member.h"
#include "proto/net/session.h"

static void on_arrival(struct net_mail *mail)
{
    static const struct session_handlers none = {0};
    struct session *session = CONTAINER_OF(mail, struct session, move.mail);
    struct conn *conn = &session->conn;
    struct net_listener *listener = *session->move.home.listener;
    conn->loop = session->options.loop = session->ticket.loop = session->move.home.loop;
    conn->loop->objects++;
    session->options.handlers = &none;
    if (!conn_attach(conn, session->move.fd) || listener == NULL) {
        session_close(session, STATUS_CLOSING, "the listener is closing");
        return;
    }
    listener_add(listener, session);
    net_turn_schedule(conn->loop, &conn->flush);
    session_opened(session);
    conn_resume(conn);
    if (conn->rx != NULL) {
        session_received(conn);
    }
}

static void on_detached(uv_handle_t *handle)
{
    struct session *session = CONTAINER_OF(handle, struct session, conn.tcp);
    struct net_loop *loop = session->conn.loop;
    loop->objects--;
    pool_count_connection(loop, -1);
    session->move.mail.run = on_arrival;
    net_post(loop, session->move.home.loop, &session->move.mail);
}

/* libuv gives a socket up only by closing it, so a duplicate travels. */
static void on_departure(struct net_turn *turn)
{
    struct session *session = CONTAINER_OF(turn, struct session, transition);
    struct conn *conn = &session->conn;
    uv_os_fd_t fd;
    if (session->state != SESSION_MOVING) {
        return;
    }
    bool is_idle = conn->writing_bytes == 0 && uv_fileno((uv_handle_t *)&conn->tcp, &fd) == 0;
    session->move.fd = is_idle ? dup(fd) : -1; /* ThreadSanitizer does not see F_DUPFD */
    if (session->move.fd < 0) {
        session_close(session, STATUS_BUSY, "the connection cannot move to its event loop");
        return;
    }
    (void)fcntl(session->move.fd, F_SETFD, FD_CLOEXEC);
    net_turn_cancel(&conn->flush);
    listener_remove(session->listener, session);
    uv_close((uv_handle_t *)&conn->tcp, on_detached);
}

void session_move(struct session *session, struct session_home home)
{
    struct conn *conn = &session->conn;
    session->state = SESSION_MOVING;
    session->move.home = home;
    conn_pause(conn);
    net_timer_stop(conn->loop, &session->deadline);
    net_turn_cancel(&conn->flush);
    net_turn_init(&session->transition, on_departure);
    net_turn_schedule(conn->loop, &session->transition);
}
