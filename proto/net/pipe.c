/* Sessions between two loops of a pool. Each end is an ordinary session without a socket. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "proto/net/pool_member.h"
#include "proto/net/session.h"

struct pipe_end {
    struct pipe *pipe;
    struct pipe_end *other;
    struct net_loop *loop;
    struct session *session; /* this loop's; NULL once it is closed */
    _Atomic size_t queued;   /* bytes on their way from here */
    struct net_mail hang_up; /* the last mail to this end */
};

struct pipe {
    struct pipe_end near, far;
    struct net_mail open;
    atomic_uint hang_ups;
    bool (*can_wait)(enum rpc_method method); /* or NULL */
};

struct pipe_frame {
    struct net_mail mail;
    struct pipe_end *to;
    struct frame_header header;
    uint8_t bytes[];
};

/* ---- frames ---- */

static void on_frame(struct net_mail *mail)
{
    struct pipe_frame *frame = CONTAINER_OF(mail, struct pipe_frame, mail);
    const struct frame_header *h = &frame->header;
    struct session *session = frame->to->session;
    frame->to->other->queued -= frame_bytes(h);
    if (session != NULL && session->state == SESSION_OPEN) {
        session_dispatch(session, h, frame->bytes);
    }
    free(frame);
}

enum status pipe_put_frame(struct session *session, const struct frame_header *h,
                           struct session_payload payload)
{
    struct pipe_end *end = session->pipe;
    if (session->state != SESSION_OPEN) {
        return STATUS_UNAVAILABLE;
    }
    struct pipe_frame *frame = malloc(sizeof(*frame) + h->body_bytes + h->attachment_bytes);
    if (frame == NULL) {
        return STATUS_NO_MEMORY;
    }
    *frame = (struct pipe_frame){.mail.run = on_frame, .to = end->other, .header = *h};
    session_payload_write(payload, frame->bytes);
    end->queued += frame_bytes(h);
    session->conn.taken++; /* so calls that end with the pipe are UNCERTAIN */
    if (end->pipe->can_wait != NULL && end->pipe->can_wait((enum rpc_method)h->method)) {
        pool_post_deferred(end->loop, end->other->loop, &frame->mail);
    } else {
        net_post(end->loop, end->other->loop, &frame->mail);
    }
    return STATUS_OK;
}

void session_pipe_defer(struct session *near, bool (*can_wait)(enum rpc_method method))
{
    near->pipe->pipe->can_wait = can_wait;
}

size_t pipe_queued(const struct session *session)
{
    return session->pipe->queued;
}

/* ---- life ---- */

static void on_hang_up(struct net_mail *mail)
{
    struct pipe_end *end = CONTAINER_OF(mail, struct pipe_end, hang_up);
    struct pipe *pipe = end->pipe;
    if (end->session != NULL) {
        session_close(end->session, STATUS_UNAVAILABLE, "the other event loop closed the session");
    }
    if (++pipe->hang_ups == 2) {
        free(pipe);
    }
}

static void on_closed(struct net_turn *turn)
{
    struct session *session = CONTAINER_OF(turn, struct session, transition);
    struct pipe_end *end = session->pipe;
    session_end(session);
    end->session = NULL;
    end->loop->objects--;
    net_post(end->loop, end->other->loop, &end->other->hang_up);
}

static void on_open(struct net_mail *mail)
{
    struct session *session = CONTAINER_OF(mail, struct pipe, open)->far.session;
    session->options.loop->objects++;
    if (session->options.handlers->opened != NULL) {
        session->options.handlers->opened(session);
    }
}

void session_pipe_set_peer(struct session *end, const struct session *like)
{
    end->peer = like->peer;
    end->protocol = like->protocol;
    end->commands = like->commands;
    memcpy(end->software, like->software, sizeof(end->software));
}

/* All that permissions depend on. False: out of memory. */
static bool copy_caller(struct session *to, const struct session *like)
{
    const struct session_user *user = like->acting.user;
    session_pipe_set_peer(to, like);
    memcpy(to->conn.address, like->conn.address, sizeof(to->conn.address));
    memcpy(to->conn.source, like->conn.source, sizeof(to->conn.source));
    (void)conn_name_here(&like->conn, to->reached);
    if (user != NULL && (to->acting.user = malloc(sizeof(*user) + user->token_size)) != NULL) {
        memcpy(to->acting.user, user, sizeof(*user) + user->token_size);
    }
    return user == NULL || to->acting.user != NULL;
}

static void attach(struct pipe *pipe, struct pipe_end *end, struct session *session)
{
    end->pipe = pipe;
    end->other = end == &pipe->near ? &pipe->far : &pipe->near;
    end->loop = session->options.loop;
    end->session = session;
    end->hang_up.run = on_hang_up;
    session->pipe = end;
    session->state = SESSION_OPEN;
    net_turn_init(&session->transition, on_closed);
}

struct session *session_pipe(const struct session_options *near, const struct session_options *far,
                             const struct session *like)
{
    struct pipe *pipe = calloc(1, sizeof(*pipe));
    struct session *ours = session_alloc(near), *theirs = session_alloc(far);
    if (pipe == NULL || ours == NULL || theirs == NULL ||
        (like != NULL && !copy_caller(theirs, like))) {
        free(pipe);
        free(ours);
        free(theirs);
        return NULL;
    }
    attach(pipe, &pipe->near, ours);
    attach(pipe, &pipe->far, theirs);
    near->loop->objects++;
    pipe->open.run = on_open;
    net_post(near->loop, far->loop, &pipe->open);
    return ours;
}
