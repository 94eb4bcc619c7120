/* A request, from its last byte to its response. */
#include <stdlib.h>

#include "base/check.h"
#include "broker/gateway/controller_call.h"
#include "broker/kafka/private.h"
#include "proto/schema/in_arena.h"

enum { ARENA_CHARGE = 16 * 1024 }; /* the first chunk of a request's arena */

static struct exchange *exchange_of(struct kafka_request *r)
{
    return CONTAINER_OF(r, struct exchange, public);
}

/* ---- life ---- */

struct exchange *kafka_exchange_new(struct client *c, size_t size)
{
    struct exchange *x = malloc(sizeof(*x) + size);
    if (x == NULL) {
        return NULL;
    }
    *x = (struct exchange){.public = {.kafka = c->public.kafka,
                                      .connection = &c->public,
                                      .arena = {.limit = ARENA_REQUEST_LIMIT}},
                           .holds = 1,
                           .charged = sizeof(*x) + size + ARENA_CHARGE,
                           .size = size};
    list_init(&x->turn);
    list_init(&x->waiting);
    list_push(&c->server->requests, &x->node);
    c->holds++;
    c->charged += x->charged;
    c->server->charged += x->charged;
    return x;
}

void kafka_exchange_free(struct exchange *x)
{
    struct kafka_request *r = &x->public;
    struct client *c = client_of(r->connection);
    if (r->on_free != NULL) {
        r->on_free(r);
    }
    if (net_timer_is_set(&r->timer)) {
        net_timer_stop(c->ticket.loop, &r->timer);
    }
    list_remove(&x->node);
    c->charged -= x->charged;
    c->server->charged -= x->charged;
    kafka_frame_release(&x->response);
    arena_release(&r->arena);
    free(x);
    kafka_client_advance(c);
    kafka_client_release(c);
}

void kafka_hold(struct kafka_request *r)
{
    exchange_of(r)->holds++;
}

void kafka_release(struct kafka_request *r)
{
    struct exchange *x = exchange_of(r);
    CHECK(x->holds > 0);
    if (--x->holds == 0) {
        CHECK(x->is_responded);
        kafka_exchange_free(x);
    }
}

static bool parts_may_serve(const struct kafka_server *s, struct kafka_request *r)
{
    for (uint32_t i = 0; i < KAFKA_PARTS; i++) {
        const struct kafka_part *part = s->public.options.parts[i];
        if (part->may_serve != NULL && !part->may_serve(r)) {
            return false;
        }
    }
    return true;
}

static enum status decode_exchange(struct exchange *x, struct error *error)
{
    struct kafka_request *r = &x->public;
    const struct bytes frame = bytes_of(x->frame, x->size);
    if (!client_of(r->connection)->is_bare) {
        return kafka_decode(frame, &r->arena, &r->header, &r->in, error);
    }
    r->header =
        (struct kafka_header){.api = KAFKA_API_SASL_AUTHENTICATE, .client_id = "", .is_bare = true};
    r->in.sasl_authenticate.auth_bytes = frame;
    return STATUS_OK;
}

void kafka_exchange_serve(struct exchange *x)
{
    struct kafka_request *r = &x->public;
    struct client *c = client_of(r->connection);
    struct error error;
    r->came_ms = kafka_now_ms(r->kafka);
    x->came_us = net_clock_us();
    enum status status = decode_exchange(x, &error);
    /* A newer client learns our versions from a response of version 0. */
    bool is_newer = status == STATUS_UNSUPPORTED && r->header.api == KAFKA_API_API_VERSIONS;
    if (status != STATUS_OK && !is_newer) {
        kafka_disconnect(r->connection, "%s", error.text);
        kafka_exchange_free(x);
        return;
    }
    kafka_set_defaults(kafka_apis[r->header.api].response(), &r->out);
    if (is_newer) {
        r->header.version = 0;
        r->out.api_versions.error_code = KAFKA_UNSUPPORTED_VERSION;
    }
    x->charged += r->arena.taken;
    c->charged += r->arena.taken;
    c->server->charged += r->arena.taken;
    list_push(&c->order, &x->turn);
    if (parts_may_serve(c->server, r)) {
        c->server->handlers[r->header.api].handle(r);
    } else {
        kafka_respond_nothing(r);
    }
}

/* ---- responses ---- */

static void send_piece(void *context, struct bytes piece)
{
    struct client *c = context;
    if (c->phase != CLIENT_FINISHED) {
        c->server->stats.sent_bytes += piece.size;
        stream_send(c->stream, piece);
    }
}

static void send_in_order(struct client *c)
{
    while (!list_empty(&c->order)) {
        struct exchange *x = CONTAINER_OF(c->order.next, struct exchange, turn);
        if (!x->is_responded) {
            break;
        }
        kafka_frame_each(&x->response, send_piece, c);
        kafka_frame_release(&x->response);
        list_remove(&x->turn);
        c->active_ms = kafka_now_ms(c->public.kafka);
        kafka_release(&x->public);
    }
    kafka_client_advance(c);
}

void kafka_respond_nothing(struct kafka_request *r)
{
    struct exchange *x = exchange_of(r);
    struct client *c = client_of(r->connection);
    CHECK(!x->is_responded);
    x->is_responded = true;
    histogram_note(&c->server->stats.durations[r->header.api], net_clock_us() - x->came_us);
    if (c->public.is_closed) {
        list_remove(&x->turn);
        kafka_release(r);
    } else {
        send_in_order(c);
    }
}

void kafka_respond(struct kafka_request *r)
{
    struct exchange *x = exchange_of(r);
    struct client *c = client_of(r->connection);
    bool is_next = c->order.next == &x->turn;
    if (!r->kafka->options.parts[KAFKA_PART_ACCESS]->may_respond(r)) {
        kafka_client_abort(c, "a request was not authorized");
    }
    if (c->phase != CLIENT_FINISHED &&
        (r->arena.failed ||
         kafka_encode(&r->header, &r->out, is_next, &x->response) != STATUS_OK)) {
        kafka_client_abort(c, "a response is too large, or there is no memory for it");
    }
    kafka_respond_nothing(r);
}

/* ---- waiting for metadata ---- */

static void end_wait(struct exchange *x)
{
    list_remove(&x->waiting);
    net_timer_stop(x->public.kafka->broker->loop, &x->wait_timer);
    x->step(&x->public);
    kafka_release(&x->public);
}

static void on_wait_timer(struct net_timer *timer)
{
    end_wait(CONTAINER_OF(timer, struct exchange, wait_timer));
}

static bool wait_is_over(const struct exchange *x)
{
    const struct kafka *k = x->public.kafka;
    return k->phase != KAFKA_SERVING || route_version(k->broker->route) >= x->version;
}

void kafka_wait(struct kafka_request *r, uint64_t version, uint64_t most_ms, kafka_step *step)
{
    struct exchange *x = exchange_of(r);
    struct kafka *k = r->kafka;
    CHECK(list_empty(&x->waiting));
    kafka_hold(r);
    x->version = version;
    x->step = step;
    if (wait_is_over(x) || net_timer_start(k->broker->loop, &x->wait_timer,
                                           kafka_now_ms(k) + most_ms, on_wait_timer) != STATUS_OK) {
        end_wait(x);
    } else {
        list_push(&server_of(k)->waiting, &x->waiting);
    }
}

void kafka_end_waits(struct kafka_server *s)
{
    struct list over;
    list_init(&over);
    LIST_FOR_EACH_SAFE (node, &s->waiting) {
        if (wait_is_over(CONTAINER_OF(node, struct exchange, waiting))) {
            list_remove(node);
            list_push(&over, node);
        }
    }
    while (!list_empty(&over)) {
        end_wait(CONTAINER_OF(list_pop(&over), struct exchange, waiting));
    }
}

/* ---- the controllers ---- */

struct controller_question {
    struct controller_call call;
    struct kafka_request *r;
    const ProtobufCMessageDescriptor *reply_type;
    kafka_result *done;
    void *context;
};

static void on_controller_reply(struct controller_call *call, enum status status, const char *text,
                                struct bytes body)
{
    const struct controller_question *q = CONTAINER_OF(call, struct controller_question, call);
    struct kafka_request *r = q->r;
    const void *reply = NULL;
    if (status == STATUS_OK && q->reply_type != NULL) {
        reply = protobuf_c_message_unpack(q->reply_type, IN_ARENA(&r->arena), body.size, body.data);
        status = reply == NULL ? STATUS_INTERNAL : status;
        text = reply == NULL ? "the controllers' reply cannot be read" : text;
    }
    q->done(r, q->context, status, text, reply);
    kafka_release(r);
}

void kafka_ask_controller(struct kafka_request *r, enum rpc_method method,
                          const ProtobufCMessage *message,
                          const ProtobufCMessageDescriptor *reply_type, uint64_t deadline_ms,
                          kafka_result *done, void *context)
{
    struct controller_question *q = arena_take(&r->arena, sizeof(*q));
    bool may_call = r->kafka->options.parts[KAFKA_PART_ACCESS]->may_call(r);
    kafka_hold(r);
    if (q == NULL || r->arena.failed || !may_call) { /* parts of the message may be missing */
        enum status status = may_call ? STATUS_NO_MEMORY : STATUS_INTERNAL;
        done(r, context, status, status_text(status), NULL);
        kafka_release(r);
        return;
    }
    *q = (struct controller_question){
        .call = {.method = method, .message = message, .done = on_controller_reply},
        .r = r,
        .reply_type = reply_type,
        .done = done,
        .context = context};
    gateway_call_controller_until(r->kafka->options.gateway, &q->call, deadline_ms);
}
