/* What comes in: frames to calls, replies, cancellations and messages; and the replies to calls. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "proto/net/session.h"
#include "proto/schema/common.pb-c.h"

static struct incoming *incoming_of(struct session_call *call)
{
    return CONTAINER_OF(call, struct incoming, call);
}

/* ---- replies to the calls of others ---- */

static void note_answer(const struct session_call *call, const struct incoming *incoming, bool ok)
{
    const enum net_counter counter = net_counter_of(call->method);
    if (call->session == NULL || call->session->pipe != NULL || counter == NET_COUNTERS) {
        return; /* nobody waits for it any more, or it is counted where it came in */
    }
    struct net_stats *stats = &call->session->options.loop->stats;
    stats->method[counter].calls++;
    stats->method[counter].failed += ok ? 0 : 1;
    histogram_note(&stats->method[counter].answered, net_clock_us() - incoming->came_us);
}

/* A reply is owed, so it is queued beyond the limit of what may be refused; but not without end. */
static enum status put_reply(struct session *session, struct frame_header *h,
                             struct session_payload payload)
{
    if (session_queued(session) / REPLIES_QUEUE_MAX_FACTOR > SESSION_QUEUE_MAX) {
        session_close(session, STATUS_BUSY, "it calls, but does not read its replies");
        return STATUS_UNAVAILABLE;
    }
    return session_put_frame(session, h, payload);
}

void session_put_error(struct session *session, uint64_t call, unsigned method, enum status status,
                       const char *hint, const char *text)
{
    char text_copy[ERROR_TEXT_BYTES], hint_copy[NODE_NAME_BYTES]; /* protobuf-c has no const */
    Weir__ErrorReply reply;
    weir__error_reply__init(&reply);
    (void)snprintf(text_copy, sizeof(text_copy), "%s", text);
    (void)snprintf(hint_copy, sizeof(hint_copy), "%s", hint == NULL ? "" : hint);
    reply.text = text_copy;
    reply.hint = hint_copy;
    struct frame_header h = {
        .kind = FRAME_REPLY,
        .call = call,
        .method = (uint16_t)method,
        .status = (uint16_t)status,
    };
    enum status put = put_reply(session, &h, (struct session_payload){.body = &reply.base});
    if (put == STATUS_NO_MEMORY) {
        session_close(session, put, "out of memory for a reply");
    }
}

static void incoming_free(struct incoming *incoming)
{
    if (incoming->call.session != NULL) {
        list_remove(&incoming->node);
        incoming->call.session->incoming_count--;
    }
    free(incoming);
}

static bool is_wanted(const struct session_call *call)
{
    return (!call->gone || call->replies_if_gone) && call->session != NULL &&
           call->session->state == SESSION_OPEN;
}

void session_reply(struct session_call *call, struct session_payload payload)
{
    if (call->local != NULL) {
        call->local(call, &payload, NULL, NULL);
        return;
    }
    struct incoming *incoming = incoming_of(call);
    note_answer(call, incoming, true);
    if (is_wanted(call)) {
        struct frame_header h = {
            .kind = FRAME_REPLY,
            .call = incoming->id,
            .method = (uint16_t)call->method,
        };
        enum status status = put_reply(call->session, &h, payload);
        if (status == STATUS_TOO_LARGE) {
            session_put_error(call->session, incoming->id, call->method, STATUS_INTERNAL, NULL,
                              "the reply is larger than a frame may be");
        } else if (status == STATUS_NO_MEMORY) {
            session_close(call->session, status, "out of memory for a reply");
        }
    }
    incoming_free(incoming);
}

void session_reply_error(struct session_call *call, enum status status, const char *hint,
                         const char *format, ...)
{
    CHECK(status != STATUS_OK);
    struct error error = {.status = status};
    va_list args;
    va_start(args, format);
    (void)vsnprintf(error.text, sizeof(error.text), format, args);
    va_end(args);
    if (call->local != NULL) {
        call->local(call, NULL, &error, hint == NULL ? "" : hint);
        return;
    }
    struct incoming *incoming = incoming_of(call);
    note_answer(call, incoming, false);
    if (is_wanted(call)) {
        session_put_error(call->session, incoming->id, call->method, status, hint, error.text);
    }
    incoming_free(incoming);
}

enum status session_reply_more(struct session_call *call, struct session_payload payload)
{
    CHECK(call->local == NULL);
    if (!is_wanted(call)) {
        return STATUS_UNAVAILABLE;
    }
    struct session *session = call->session;
    if (session_queued(session) > SESSION_QUEUE_MAX) {
        session->is_busy = true;
        return STATUS_BUSY;
    }
    struct frame_header h = {
        .kind = FRAME_REPLY,
        .flags = RPC_MORE,
        .call = incoming_of(call)->id,
        .method = (uint16_t)call->method,
    };
    return session_put_frame(session, &h, payload);
}

static void abandon(struct session_call *call)
{
    call->gone = true;
    if (call->cancelled != NULL) {
        call->cancelled(call); /* may reply, and so free it */
    }
}

/* NULL: none of its calls waits for data. */
static struct incoming *find_reader(struct session *session)
{
    LIST_FOR_EACH (node, &session->incoming) {
        struct incoming *incoming = CONTAINER_OF(node, struct incoming, node);
        enum rpc_method method = incoming->call.method;
        if (!incoming->call.gone && (method == RPC_READ || method == RPC_SUBSCRIBE ||
                                     method == RPC_WATCH || method == RPC_QUEUE_RECEIVE)) {
            return incoming;
        }
    }
    return NULL;
}

void session_deny_readers(struct session *session, const char *why)
{
    /* From the start each time: the end of one call may end others. */
    for (struct incoming *reader; (reader = find_reader(session)) != NULL;) {
        session_put_error(session, reader->id, reader->call.method, STATUS_DENIED, NULL, why);
        reader->call.replies_if_gone = false;
        abandon(&reader->call);
    }
}

void session_end_incoming(struct session *session)
{
    static const struct session_user nobody;
    while (!list_empty(&session->incoming)) {
        struct incoming *incoming =
            CONTAINER_OF(list_pop(&session->incoming), struct incoming, node);
        bool was_gone = incoming->call.gone;
        incoming->call.session = NULL;
        incoming->call.user = incoming->call.user == NULL ? NULL : &nobody;
        if (!was_gone) {
            abandon(&incoming->call);
        }
    }
}

/* ---- frames ---- */

struct frame {
    struct frame_header h;
    struct bytes body, attachment;
};

/* What passes a pipe is checked at the socket before or behind it. */
static enum status check_method(const struct session *session, unsigned method, enum rpc_kind kind)
{
    return session->pipe != NULL ? STATUS_OK
                                 : rpc_method_check(method, kind, session->peer.role,
                                                    net_tls_identity(session->options.tls)->role);
}

static void on_call(struct session *session, const struct frame *frame)
{
    struct net_loop *loop = session->options.loop;
    const struct frame_header *h = &frame->h;
    if (!peer_may_call(session, h)) {
        return;
    }
    if (session->acting.revoked_ms != 0) {
        session_put_error(session, h->call, h->method, STATUS_DENIED, NULL, session_revoked_text);
        return;
    }
    enum status status = check_method(session, h->method, RPC_CALL);
    if (status == STATUS_OK && session->options.handlers->called == NULL) {
        status = STATUS_UNSUPPORTED;
    }
    if (status == STATUS_OK && session->incoming_count >= SESSION_CALLS_MAX) {
        status = STATUS_BUSY;
    }
    struct incoming *incoming = status == STATUS_OK ? calloc(1, sizeof(*incoming)) : NULL;
    if (incoming == NULL) {
        status = status == STATUS_OK ? STATUS_NO_MEMORY : status;
        session_put_error(session, h->call, h->method, status, NULL, status_text(status));
        return;
    }
    incoming->id = h->call;
    incoming->came_us = net_clock_us();
    incoming->call = (struct session_call){
        .session = session,
        .caller = session->peer,
        .user = session->acting.user,
        .method = (enum rpc_method)h->method,
        .body = frame->body,
        .attachment = frame->attachment,
        .deadline_ms = h->timeout_ms == 0 ? UINT64_MAX : net_now_ms(loop) + h->timeout_ms,
    };
    list_push(&session->incoming, &incoming->node);
    session->incoming_count++;
    if (h->method == RPC_PUT_MANY) {
        put_many_serve(session, &incoming->call);
    } else {
        session->options.handlers->called(session, &incoming->call);
    }
}

static void on_error_reply(struct session *session, struct session_request *request,
                           const struct frame *frame)
{
    Weir__ErrorReply *error = weir__error_reply__unpack(NULL, frame->body.size, frame->body.data);
    struct session_reply reply = {.status = status_from_wire(frame->h.status)};
    (void)error_set(&reply.error, reply.status, "%s",
                    error == NULL || error->text[0] == '\0' ? status_text(reply.status)
                                                            : error->text);
    reply.hint = error == NULL ? "" : error->hint;
    net_timer_stop(session->options.loop, &request->timeout);
    request->done(request, &reply);
    weir__error_reply__free_unpacked(error, NULL);
}

/* A reply to nobody is one to a call that was cancelled or timed out. */
static void on_reply(struct session *session, const struct frame *frame)
{
    if (frame->h.status == STATUS_DENIED && act_as_close_outdated(session)) {
        return; /* the call ends with the session, and can be retried */
    }
    bool more = (frame->h.flags & RPC_MORE) != 0;
    struct session_request *request = more ? rpc_calls_find(&session->calls, frame->h.call)
                                           : rpc_calls_take(&session->calls, frame->h.call);
    if (request == NULL) {
        return;
    }
    session->answered_id = max_u64(session->answered_id, request->id);
    if (frame->h.status != STATUS_OK) {
        on_error_reply(session, request, frame);
        return;
    }
    struct session_reply reply = {
        .status = STATUS_OK,
        .hint = "",
        .body = frame->body,
        .attachment = frame->attachment,
        .more = more,
    };
    if (!more) {
        net_timer_stop(session->options.loop, &request->timeout);
    }
    request->done(request, &reply);
}

static void on_cancel(struct session *session, const struct frame *frame)
{
    LIST_FOR_EACH (node, &session->incoming) {
        struct incoming *incoming = CONTAINER_OF(node, struct incoming, node);
        if (incoming->id == frame->h.call && !incoming->call.gone) {
            abandon(&incoming->call);
            return;
        }
    }
}

static void on_message(struct session *session, const struct frame *frame)
{
    enum status status = check_method(session, frame->h.method, RPC_MESSAGE);
    if (status == STATUS_OK && session->options.handlers->messaged == NULL) {
        status = STATUS_UNSUPPORTED;
    }
    if (status != STATUS_OK) {
        char label[SESSION_LABEL_BYTES];
        const char *name = rpc_method_name(frame->h.method);
        session_label(session, label);
        session_refuse(session, status, "%.150s sent a message that it may not send: %s (%u)",
                       label, name == NULL ? "unknown" : name, (unsigned)frame->h.method);
        return;
    }
    session->options.handlers->messaged(session, (enum rpc_method)frame->h.method, frame->body,
                                        frame->attachment);
}

static void dispatch_open(struct session *session, const struct frame *frame)
{
    switch (frame->h.kind) {
    case FRAME_CALL:
        on_call(session, frame);
        return;
    case FRAME_REPLY:
        on_reply(session, frame);
        return;
    case FRAME_CANCEL:
        on_cancel(session, frame);
        return;
    case FRAME_MESSAGE:
        on_message(session, frame);
        return;
    }
    UNREACHABLE();
}

void session_dispatch(struct session *session, const struct frame_header *h, const uint8_t *bytes)
{
    dispatch_open(session, &(struct frame){
                               .h = *h,
                               .body = bytes_of(bytes, h->body_bytes),
                               .attachment = bytes_of(bytes + h->body_bytes, h->attachment_bytes)});
}

/* One token for each handshake, so that the bound on handshakes also bounds the work for tokens. */
static void dispatch_guest(struct session *session, const struct frame *frame)
{
    if (session->has_given_token || frame->h.kind != FRAME_CALL ||
        frame->h.method != RPC_WEB_IDENTITY) {
        session_refuse(session, STATUS_DENIED, "%s has no credentials", session->conn.address);
        return;
    }
    session->has_given_token = true;
    on_call(session, frame);
}

static void dispatch(struct session *session, const struct frame *frame)
{
    bool is_dialer = session->conn.is_dialer;
    enum rpc_method expected = session->acting.is_expected ? RPC_ACT_AS : RPC_HELLO;
    if (session->state == SESSION_OPEN && frame->h.method == RPC_HELLO &&
        frame->h.kind == FRAME_CALL) {
        session_refuse(session, STATUS_CORRUPT, "%s says HELLO twice", session->conn.address);
    } else if (session->state == SESSION_OPEN && session->options.is_guest && !is_dialer) {
        dispatch_guest(session, frame);
    } else if (session->state == SESSION_OPEN) {
        dispatch_open(session, frame);
    } else if (is_dialer && frame->h.kind == FRAME_REPLY && frame->h.call == session->hello.id) {
        on_reply(session, frame);
    } else if (!is_dialer && frame->h.kind == FRAME_CALL && frame->h.method == expected) {
        (expected == RPC_HELLO ? session_on_hello : session_on_act_as)(session, &frame->h,
                                                                       frame->body);
    } else {
        session_refuse(session, STATUS_CORRUPT, "%s does not begin with %s", session->conn.address,
                       rpc_method_name(expected));
    }
}

/* Takes the next frame off rx. MORE: not all of it is there. */
static enum status take_frame(struct session *session, struct frame *out)
{
    struct chunk *rx = session->conn.rx;
    struct bytes in = bytes_of(rx->data + rx->begin, rx->end - rx->begin);
    if (session->state == SESSION_MOVING) { /* it is parsed on the other loop */
        session->conn.rx_wanted = in.size + 1;
        return STATUS_MORE;
    }
    struct frame frame;
    enum status status = frame_parse(in, &frame.h);
    if (status != STATUS_OK) {
        session->conn.rx_wanted = FRAME_HEADER_BYTES;
        return status;
    }
    size_t bytes = frame_bytes(&frame.h);
    if (session->state == SESSION_HELLO &&
        bytes > HELLO_FRAME_MAX + (session->acting.is_expected ? (size_t)ACT_AS_TOKEN_MAX : 0)) {
        return STATUS_TOO_LARGE;
    }
    if (session->options.is_guest && bytes > SESSION_GUEST_FRAME_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (in.size < bytes) {
        session->conn.rx_wanted = bytes;
        return STATUS_MORE;
    }
    frame.body = bytes_of(in.data + FRAME_HEADER_BYTES, frame.h.body_bytes);
    frame.attachment = bytes_of(frame.body.data + frame.body.size, frame.h.attachment_bytes);
    rx->begin += bytes;
    *out = frame;
    return STATUS_OK;
}

void session_received(struct conn *conn)
{
    struct session *session = CONTAINER_OF(conn, struct session, conn);
    bool has_taken = false;
    while (session->state != SESSION_CLOSING) {
        struct frame frame;
        enum status status = take_frame(session, &frame);
        if (status == STATUS_OK) {
            dispatch(session, &frame);
            has_taken = true;
            continue;
        }
        if (status != STATUS_MORE) {
            char label[SESSION_LABEL_BYTES];
            session_label(session, label);
            session_refuse(session, status, "%.160s sent a bad frame: %s", label,
                           status_text(status));
        }
        break;
    }
    if (session->listener != NULL) {
        listener_note_unfinished(session->listener, session, conn->rx->end - conn->rx->begin,
                                 has_taken);
    }
    /* Who calls and does not read the replies is not read either. Only the accepting side stops:
     * if both did, each would wait for the other. */
    if (!conn->is_dialer && session->state != SESSION_CLOSING &&
        conn_queued(conn) > SESSION_QUEUE_MAX) {
        conn_pause(conn);
    }
}
