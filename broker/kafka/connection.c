/* A connection: who may have one, when its next request may begin, and when it ends.
 *
 * A request that may not begin stays in the socket. So a connection holds at most CLIENT_BYTES of
 * requests and QUEUED_BYTES of responses, and one more of each. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/kafka/private.h"

enum {
    HEAD_BYTES = KAFKA_SIZE_BYTES + 2, /* with the request's key */
    FRAME_MIN = 8,
    STRANGER_FRAME_MAX = 64 * 1024,        /* a role's token is long */
    FRAME_MAX = 16 * 1024 * 1024,          /* of requests without records */
    PRODUCE_FRAME_MAX = 100 * 1024 * 1024, /* Kafka's socket.request.max.bytes */
    CLIENT_BYTES = 64 * 1024 * 1024,
    LOOP_BYTES = 512 * 1024 * 1024, /* beyond it, no connection gets a second request */
    QUEUED_BYTES = 4 * 1024 * 1024,

    STRANGER_MS = 30000, /* to authenticate, after the TLS handshake */
    UNREADY_MS = 5000, /* to wait for the broker's metadata, before the client is sent elsewhere */
    LOG_PERIOD_MS = 10000,
    LOG_LINES = 20, /* in a period */
    TLS_HANDSHAKE = 0x16,
};

static uint64_t now_of(const struct client *c)
{
    return kafka_now_ms(c->public.kafka);
}

/* ---- ending ---- */

static bool may_log(struct client *c)
{
    struct kafka_server *s = c->server;
    if (now_of(c) - s->log_period_ms >= LOG_PERIOD_MS) {
        s->log_period_ms = now_of(c);
        s->log_lines = 0;
    }
    return s->log_lines++ < LOG_LINES;
}

void kafka_log_refusal(struct kafka_connection *connection, const char *why)
{
    if (may_log(client_of(connection))) {
        trace(TRACE_WARNING, "kafka", "refusing a request from %s: %s", connection->source, why);
    }
}

static void log_disconnect(struct client *c, const char *why)
{
    c->server->stats.disconnected++;
    if (may_log(c)) {
        trace(TRACE_WARNING, "kafka", "closing a connection from %s: %s", c->public.source, why);
    }
}

void kafka_client_abort(struct client *c, const char *why)
{
    if (c->phase != CLIENT_FINISHED) {
        log_disconnect(c, why);
        c->phase = CLIENT_FINISHED;
        stream_close(c->stream, STATUS_CLOSING, why);
    }
}

void kafka_client_leave(struct client *c)
{
    if (c->phase < CLIENT_LEAVING) {
        c->phase = CLIENT_LEAVING;
        stream_resume(c->stream); /* to discard what comes, and to see the client close */
        kafka_client_advance(c);
    }
}

void kafka_disconnect(struct kafka_connection *connection, const char *format, ...)
{
    struct client *c = client_of(connection);
    if (c->phase < CLIENT_LEAVING) {
        char why[2 * ERROR_TEXT_BYTES];
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(why, sizeof(why), format, arguments);
        va_end(arguments);
        log_disconnect(c, why);
        kafka_client_leave(c);
    }
}

void kafka_client_release(struct client *c)
{
    CHECK(c->holds > 0);
    if (--c->holds == 0) {
        TELL_PARTS(c->server, free_connection, &c->public)
        free(c);
    }
}

void kafka_client_end(struct client *c)
{
    stream_set_data(c->stream, NULL);
    c->stream = NULL;
    c->phase = CLIENT_FINISHED;
    c->public.is_closed = true;
    net_timer_stop(c->ticket.loop, &c->timer);
    gate_leave(&c->ticket);
    list_remove(&c->node);
    c->server->stats.connections--;
    if (c->arriving != NULL) {
        kafka_exchange_free(c->arriving);
    }
    while (!list_empty(&c->order)) {
        struct exchange *x = CONTAINER_OF(list_pop(&c->order), struct exchange, turn);
        if (x->is_responded) {
            kafka_release(&x->public);
        } else if (x->public.on_gone != NULL) {
            x->public.on_gone(&x->public);
        }
    }
    kafka_client_release(c);
}

/* ---- deadlines ---- */

static void on_client_timer(struct net_timer *timer);

static void arm(struct client *c, uint64_t at_ms)
{
    if (c->phase != CLIENT_FINISHED && (!net_timer_is_set(&c->timer) || at_ms < c->timer.at.at) &&
        net_timer_start(c->ticket.loop, &c->timer, at_ms, on_client_timer) != STATUS_OK) {
        kafka_client_abort(c, "out of memory");
    }
}

static uint64_t last_ms_of(const struct client *c)
{
    uint64_t idle_ms = c->public.kafka->options.idle_ms;
    uint64_t at_ms = list_empty(&c->order) ? max_u64(c->active_ms, c->paused_until_ms) : now_of(c);
    return min_u64(at_ms + idle_ms,
                   c->public.is_admitted ? UINT64_MAX : c->opened_ms + STRANGER_MS);
}

static void on_client_timer(struct net_timer *timer)
{
    struct client *c = CONTAINER_OF(timer, struct client, timer);
    if (c->phase == CLIENT_FINISHED) {
        return;
    }
    if (now_of(c) < last_ms_of(c)) {
        arm(c, last_ms_of(c));
        kafka_client_advance(c);
    } else if (!c->public.is_admitted) {
        kafka_client_abort(c, "the client has not authenticated in time");
    } else if (stream_queued(c->stream) > 0) {
        kafka_client_abort(c, "the client does not read its responses");
    } else {
        kafka_client_leave(c);
    }
}

/* ---- when a request may begin ---- */

/* What a client asks for may exist and not be known here yet, and "unknown topic" would be wrong. */
static bool broker_is_ready(struct client *c)
{
    const struct verify_source *source = &c->public.kafka->broker->signatures;
    if (source->knows_metadata(source->context)) {
        c->unready_ms = 0;
        return true;
    }
    c->unready_ms = c->unready_ms == 0 ? now_of(c) : c->unready_ms;
    if (now_of(c) - c->unready_ms >= UNREADY_MS) {
        kafka_disconnect(&c->public, "this broker lacks current metadata or permissions");
    } else {
        arm(c, now_of(c) + VERIFY_WAIT_MS);
    }
    return false;
}

/* If it may not, some event will call kafka_client_advance(). */
static bool may_begin(struct client *c, enum kafka_api api)
{
    if (!list_empty(&c->order)) {
        const struct exchange *first = CONTAINER_OF(c->order.next, struct exchange, turn);
        if (first->public.header.api != api || !c->server->handlers[api].is_pipelined) {
            return false;
        }
    }
    if (c->charged >= CLIENT_BYTES || (c->charged > 0 && c->server->charged >= LOOP_BYTES) ||
        stream_queued(c->stream) >= (c->public.is_admitted ? QUEUED_BYTES : STRANGER_FRAME_MAX)) {
        return false;
    }
    if (now_of(c) < c->paused_until_ms) {
        arm(c, c->paused_until_ms);
        return false;
    }
    return api == KAFKA_API_API_VERSIONS || broker_is_ready(c);
}

void kafka_client_advance(struct client *c)
{
    if (c->phase == CLIENT_WAITING && may_begin(c, c->next)) {
        c->phase = CLIENT_READING;
        stream_resume(c->stream);
    } else if (c->phase == CLIENT_LEAVING && list_empty(&c->order) &&
               stream_queued(c->stream) == 0) {
        c->phase = CLIENT_FINISHED;
        stream_finish(c->stream, "the connection has served");
    }
}

void kafka_pause(struct kafka_connection *connection, uint64_t ms)
{
    struct client *c = client_of(connection);
    c->paused_until_ms = max_u64(c->paused_until_ms, now_of(c) + ms);
}

enum status kafka_admit(struct kafka_connection *connection, const char *principal,
                        uint64_t until_ms)
{
    struct client *c = client_of(connection);
    if (!connection->is_closed) {
        (void)gate_know(&c->ticket, UINT32_MAX);
        enum status status = gate_sign(&c->ticket, principal, 0);
        if (status != STATUS_OK) {
            return status;
        }
    }
    if (!connection->is_admitted) {
        connection->login_version = route_version(connection->kafka->broker->route);
    }
    connection->is_admitted = true;
    c->admitted_until_ms = until_ms;
    c->is_bare = false;
    return STATUS_OK;
}

void kafka_expect_bare_sasl(struct kafka_connection *connection)
{
    client_of(connection)->is_bare = true;
}

/* ---- frames ---- */

static bool is_for_strangers(enum kafka_api api)
{
    return api == KAFKA_API_API_VERSIONS || api == KAFKA_API_SASL_HANDSHAKE ||
           api == KAFKA_API_SASL_AUTHENTICATE;
}

/* Begins the frame that has this head, or waits, or disconnects. */
static void begin_frame(struct client *c, const uint8_t head[HEAD_BYTES])
{
    struct kafka_connection *connection = &c->public;
    uint32_t size = __builtin_bswap32(get_u32(head));
    int16_t key = (int16_t)__builtin_bswap16(get_u16(head + KAFKA_SIZE_BYTES));
    enum kafka_api api = c->is_bare ? KAFKA_API_SASL_AUTHENTICATE : kafka_api_of_key(key);
    uint32_t most = is_for_strangers(api)      ? STRANGER_FRAME_MAX
                    : api == KAFKA_API_PRODUCE ? PRODUCE_FRAME_MAX
                                               : FRAME_MAX;
    const char *why = api == KAFKA_APIS ? kafka_why_not_served(key) : NULL;
    if (head[0] == TLS_HANDSHAKE && connection->listener->tls == NULL) {
        kafka_disconnect(connection, "the client uses TLS on the plaintext port");
    } else if (size < FRAME_MIN || size > most) {
        kafka_disconnect(connection, "a request has %u bytes, and may have %d to %u", size,
                         FRAME_MIN, most);
    } else if (api == KAFKA_APIS || c->server->handlers[api].handle == NULL) {
        kafka_disconnect(connection, "requests with key %d are not supported%s%s", key,
                         why == NULL ? "" : ": ", why == NULL ? "" : why);
    } else if (!may_begin(c, api)) {
        if (c->phase == CLIENT_READING) {
            c->phase = CLIENT_WAITING;
            c->next = api;
            stream_pause(c->stream);
        }
    } else if (!is_for_strangers(api) && !connection->is_admitted) {
        kafka_disconnect(connection, "the client sent %s without authenticating: it needs SASL",
                         kafka_apis[api].name);
    } else if (!is_for_strangers(api) && now_of(c) >= c->admitted_until_ms) {
        kafka_disconnect(connection, "the client has not authenticated again in time");
    } else if ((c->arriving = kafka_exchange_new(c, size)) == NULL) {
        kafka_disconnect(connection, "out of memory");
    }
}

static size_t on_client_bytes(struct stream *stream, struct bytes bytes)
{
    struct client *c = stream_data(stream);
    size_t taken = 0;
    while (c->phase == CLIENT_READING && taken < bytes.size) {
        struct exchange *x = c->arriving;
        if (x == NULL && bytes.size - taken < HEAD_BYTES) {
            break;
        }
        if (x == NULL) {
            begin_frame(c, bytes.data + taken);
            taken += c->arriving == NULL ? 0 : KAFKA_SIZE_BYTES;
            continue;
        }
        size_t size = (size_t)min_u64(x->size - x->arrived, bytes.size - taken);
        memcpy(x->frame + x->arrived, bytes.data + taken, size);
        x->arrived += size;
        taken += size;
        c->active_ms = now_of(c);
        if (x->arrived == x->size) {
            c->arriving = NULL;
            kafka_exchange_serve(x);
        }
    }
    c->server->stats.received_bytes += taken;
    return c->phase >= CLIENT_LEAVING ? bytes.size : taken;
}

/* ---- what the stream tells ---- */

static void turn_away(struct kafka_server *s, const char *address, const char *why)
{
    s->stats.turned_away++;
    turned_away_log(&s->turned_away, kafka_now_ms(&s->public), "kafka", address, why);
}

static void on_client_evicted(struct ticket *ticket)
{
    static const char why[] = "unauthenticated connection closed at the connection limit";
    struct client *c = CONTAINER_OF(ticket, struct client, ticket);
    turn_away(c->server, c->public.source, why);
    c->phase = CLIENT_FINISHED;
    stream_close(c->stream, STATUS_BUSY, why);
}

static bool on_client_accepted(struct stream *stream, void *listener_data)
{
    const struct entry *entry = listener_data;
    struct kafka_server *s = entry->server;
    struct client *c = calloc(1, sizeof(*c));
    const char *why = "out of memory";
    if (c != NULL) {
        c->ticket =
            (struct ticket){.loop = s->public.broker->loop, .on_evicted = on_client_evicted};
        why =
            gate_enter(gateway_gate(s->public.options.gateway), stream_source(stream), &c->ticket);
    }
    if (why != NULL) {
        turn_away(s, stream_source(stream), why);
        free(c);
        return false;
    }
    if (c->ticket.is_from_known) {
        stream_prefer(stream);
    }
    c->public.kafka = &s->public;
    c->public.listener = entry->listener;
    if (stream_door(stream) != NULL) {
        c->door = *stream_door(stream);
        c->public.door = &c->door;
    }
    (void)snprintf(c->public.source, sizeof(c->public.source), "%s", stream_source(stream));
    c->server = s;
    c->stream = stream;
    c->holds = 1;
    list_init(&c->order);
    list_push(&s->connections, &c->node);
    s->stats.connections++;
    s->stats.accepted++;
    stream_set_data(stream, c);
    TELL_PARTS(s, on_connected, &c->public)
    return true;
}

static void on_client_opened(struct stream *stream)
{
    struct client *c = stream_data(stream);
    c->opened_ms = c->active_ms = now_of(c);
    arm(c, last_ms_of(c));
}

static void on_client_drained(struct stream *stream)
{
    struct client *c = stream_data(stream);
    c->active_ms = now_of(c);
    kafka_client_advance(c);
}

static void on_client_closed(struct stream *stream, const struct error *why)
{
    struct client *c = stream_data(stream);
    if (c == NULL) {
        return;
    }
    /* Not for UNAVAILABLE: load balancers check ports by connecting and closing. */
    if (c->opened_ms == 0 && c->phase == CLIENT_READING && why->status != STATUS_UNAVAILABLE) {
        turn_away(c->server, c->public.source, why->text);
    }
    kafka_client_end(c);
}

const struct stream_handlers kafka_stream_handlers = {
    .accepted = on_client_accepted,
    .opened = on_client_opened,
    .received = on_client_bytes,
    .drained = on_client_drained,
    .closed = on_client_closed,
};
