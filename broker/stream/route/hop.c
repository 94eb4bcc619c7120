#include "broker/stream/route/hop.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/net/pace.h"
#include "proto/net/pool.h"

struct hop {
    struct hop_request request;
    struct net_loop *from;
    struct net_mail mail, cancellation;
    atomic_uint holders; /* of these two */
    atomic_bool has_arrived;
    bool is_cancelled;    /* the sender's */
    struct net_turn pace; /* ditto */

    /* The exit's, until the reply leaves. */
    struct session_request remote;
    bool has_replied;
    struct session_reply reply;
    char hint[NODE_NAME_BYTES];
    uint8_t *bytes;
};

static void drop(struct hop *hop)
{
    if (--hop->holders == 0) {
        free(hop->bytes);
        free(hop);
    }
}

/* ---- on the exit's loop ---- */

static void on_return(struct net_mail *mail);

static void send_back(struct hop *hop)
{
    hop->has_replied = true;
    hop->mail.run = on_return;
    net_post(hop->request.exit->loop, hop->from, &hop->mail);
}

static void fail(struct hop *hop, enum status status, const char *text, const char *hint)
{
    (void)snprintf(hop->hint, sizeof(hop->hint), "%s", hint);
    hop->reply.status = error_set(&hop->reply.error, status, "%s", text);
    send_back(hop);
}

static void succeed(struct hop *hop, struct session_payload payload)
{
    size_t body = session_body_size(payload), attachment = 0;
    for (uint32_t i = 0; i < payload.piece_count; i++) {
        attachment += payload.pieces[i].size;
    }
    hop->bytes = malloc(body + attachment + 1);
    if (hop->bytes == NULL) {
        fail(hop, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY), "");
        return;
    }
    session_payload_write(payload, hop->bytes);
    hop->reply.body = bytes_of(hop->bytes, body);
    hop->reply.attachment = bytes_of(hop->bytes + body, attachment);
    send_back(hop);
}

static void on_local_reply(struct session_call *call, const struct session_payload *payload,
                           const struct error *error, const char *hint)
{
    struct hop *hop = CONTAINER_OF(call, struct hop, request.call);
    if (error != NULL) {
        fail(hop, error->status, error->text, hint);
    } else {
        succeed(hop, *payload);
    }
}

static void on_remote_reply(struct session_request *request, const struct session_reply *reply)
{
    struct hop *hop = CONTAINER_OF(request, struct hop, remote);
    if (reply->status != STATUS_OK) {
        fail(hop, reply->status, reply->error.text, reply->hint);
    } else if (!reply->more) {
        succeed(hop, (struct session_payload){
                         .packed = reply->body, .pieces = &reply->attachment, .piece_count = 1});
    }
}

static void send_on(struct hop *hop)
{
    const struct hop_request *r = &hop->request;
    const struct session_payload payload = {
        .packed = r->call.body, .pieces = &r->call.attachment, .piece_count = 1, .is_lent = true};
    struct session *link = r->exit->link(r->exit->context, r->shard, r->broker, r->call.method);
    enum status status = link == NULL ? STATUS_UNAVAILABLE
                                      : session_call(link, r->call.method, payload, r->timeout_ms,
                                                     &hop->remote, on_remote_reply);
    if (status != STATUS_OK) {
        fail(hop, status, link == NULL ? ROUTE_UNREACHABLE : status_text(status), "");
    } else if (r->kept != NULL) {
        kept_insert(r->exit->kept, r->kept);
    }
}

/* A reply leaves at the end of the turn, so the hop outlives this. */
static void on_arrival(struct net_mail *mail)
{
    struct hop *hop = CONTAINER_OF(mail, struct hop, mail);
    if (hop->request.broker != 0) {
        send_on(hop);
    } else {
        hop->request.exit->serve(hop->request.exit->context, &hop->request.call);
    }
    atomic_store_explicit(&hop->has_arrived, true, memory_order_release);
}

static void on_cancellation(struct net_mail *mail)
{
    struct hop *hop = CONTAINER_OF(mail, struct hop, cancellation);
    struct session_call *call = &hop->request.call;
    if (!hop->has_replied && hop->request.broker != 0) {
        session_cancel(&hop->remote);
    } else if (!hop->has_replied) {
        call->gone = true;
        if (call->cancelled != NULL) {
            call->cancelled(call);
        }
    }
    drop(hop);
}

/* ---- on the sender's loop ---- */

static void deliver(struct net_turn *pace)
{
    struct hop *hop = CONTAINER_OF(pace, struct hop, pace);
    pace_spend(hop->from, hop->reply.attachment.size);
    hop->request.on_reply(hop->request.context, &hop->reply);
    drop(hop);
}

static void on_return(struct net_mail *mail)
{
    struct hop *hop = CONTAINER_OF(mail, struct hop, mail);
    if (hop->reply.attachment.size < PACE_SMALL_BYTES || pace_has_room(hop->from)) {
        deliver(&hop->pace);
    } else {
        net_turn_init(&hop->pace, deliver);
        pace_wait(hop->from, &hop->pace);
    }
}

struct hop *hop_send(struct net_loop *from, const struct hop_request *request)
{
    struct hop *hop = malloc(sizeof(*hop));
    if (hop != NULL) {
        *hop = (struct hop){.request = *request,
                            .from = from,
                            .mail.run = on_arrival,
                            .cancellation.run = on_cancellation,
                            .holders = 1,
                            .reply.hint = hop->hint};
        hop->request.call.local = on_local_reply;
        net_post(from, request->exit->loop, &hop->mail);
    }
    return hop;
}

bool hop_has_arrived(const struct hop *hop)
{
    return hop->has_arrived;
}

void hop_cancel(struct hop *hop)
{
    if (!hop->is_cancelled) {
        hop->is_cancelled = true;
        hop->holders++;
        net_post(hop->from, hop->request.exit->loop, &hop->cancellation);
    }
}
