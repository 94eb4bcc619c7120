#include "proto/net/stream.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "proto/net/acceptor.h"
#include "proto/net/conn.h"
#include "proto/net/handshakes.h"

enum { HEADER_MS = 10000 }; /* for a PROXY header, which comes with the connection */

struct stream {
    struct conn conn;
    struct stream_listener *listener; /* while it waits there for a PROXY header */
    struct list relayed;
    const struct door *door;
    struct door told; /* by a load balancer */
    const struct stream_handlers *handlers;
    void *data;
    struct net_timer timer; /* of the handshake, then of lingering */
    struct net_turn again;  /* shows what is left in rx after a pause */
    struct error why;
    bool is_tls, is_turned_away, is_ending;
};

struct stream_listener {
    struct acceptor acceptor;
    struct list relayed; /* of stream: load balancers that have not said whose they are */
    struct stream_options options;
};

static struct stream *stream_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct stream, conn);
}

/* ---- what the connection tells ---- */

static void on_established(struct conn *conn)
{
    struct stream *stream = stream_of(conn);
    net_timer_stop(conn->loop, &stream->timer);
    if (!stream->is_ending) {
        stream->handlers->opened(stream);
    }
}

static void show(struct stream *stream)
{
    struct conn *conn = &stream->conn;
    struct chunk *rx = conn->rx;
    if (stream->is_ending || rx == NULL || rx->begin == rx->end) {
        return;
    }
    struct bytes bytes = bytes_of(rx->data + rx->begin, rx->end - rx->begin);
    size_t taken = stream->handlers->received(stream, bytes);
    CHECK(taken <= bytes.size);
    rx->begin += taken;
    conn->rx_wanted = taken == bytes.size ? 0 : bytes.size - taken + 1;
}

static void on_received(struct conn *conn)
{
    if (!conn->is_paused) {
        show(stream_of(conn));
    } else {
        conn->rx_wanted = conn->rx->end - conn->rx->begin + 1;
    }
}

static void on_again(struct net_turn *turn)
{
    struct stream *stream = CONTAINER_OF(turn, struct stream, again);
    if (!stream->conn.is_paused) {
        show(stream);
    }
}

static void on_drained(struct conn *conn)
{
    struct stream *stream = stream_of(conn);
    if (!stream->is_ending && !stream->is_turned_away && conn->is_established) {
        stream->handlers->drained(stream);
    }
}

static void on_failed(struct conn *conn, enum status status, const char *why)
{
    stream_close(stream_of(conn), status, why);
}

static void on_closed(struct conn *conn)
{
    struct stream *stream = stream_of(conn);
    net_timer_stop(conn->loop, &stream->timer);
    list_remove(&stream->relayed);
    net_turn_cancel(&stream->again);
    if (!stream->is_turned_away) {
        stream->handlers->closed(stream, &stream->why);
    }
    conn_release(conn);
    free(stream);
}

static void begin(struct stream *stream, const struct stream_options *options);

/* `accepted` has not been called yet. */

static bool on_relayed(struct conn *conn)
{
    struct stream *stream = stream_of(conn);
    if (!conn_take_header(conn, stream->told.id)) {
        return false;
    }
    net_timer_stop(conn->loop, &stream->timer);
    list_remove(&stream->relayed);
    stream->is_turned_away = false;
    const struct stream_options *options = &stream->listener->options;
    if (stream->told.id[0] != '\0') {
        const struct door *known =
            options->doors == NULL ? NULL : doors_find(options->doors, stream->told.id);
        stream->door = known == NULL ? &stream->told : known;
    }
    begin(stream, options);
    return !stream->is_ending;
}

static void on_timeout(struct net_timer *timer);

static bool refuses_plaintext(struct conn *conn)
{
    struct stream *stream = stream_of(conn);
    AUTO(buf_release) struct buf answer = {0};
    uint64_t at_ms = net_now_ms(conn->loop) + STREAM_LINGER_MS;
    if (stream->handlers->refuse_plaintext == NULL ||
        stream->handlers->refuse_plaintext(conn->in, &answer) != STATUS_OK ||
        net_timer_start(conn->loop, &stream->timer, at_ms, on_timeout) != STATUS_OK) {
        return false;
    }
    stream->is_ending = true;
    status_ignore(error_set(&stream->why, STATUS_CORRUPT, "%s does not use TLS", conn->address),
                  "it is for `closed`");
    conn_refuse(conn, buf_bytes(&answer));
    return true;
}

static const struct conn_events events = {
    .relayed = on_relayed,
    .refuses = refuses_plaintext,
    .established = on_established,
    .received = on_received,
    .drained = on_drained,
    .failed = on_failed,
    .closed = on_closed,
};

/* ---- ending ---- */

static void on_timeout(struct net_timer *timer)
{
    struct stream *stream = CONTAINER_OF(timer, struct stream, timer);
    struct net_loop *loop = stream->conn.loop;
    uint64_t more_ms = conn_take_waited_ms(&stream->conn);
    if (more_ms > 0 && !stream->is_ending &&
        net_timer_start(loop, timer, net_now_ms(loop) + more_ms, on_timeout) == STATUS_OK) {
        return;
    }
    stream_close(stream, STATUS_TIMEOUT, "the TLS handshake took too long");
}

void stream_close(struct stream *stream, enum status status, const char *why)
{
    if (stream->conn.is_closing) {
        return;
    }
    if (!stream->is_ending) {
        stream->is_ending = true;
        status_ignore(error_set(&stream->why, status, "%s", why), "it is for `closed`");
    }
    net_timer_stop(stream->conn.loop, &stream->timer);
    net_turn_cancel(&stream->again);
    conn_close(&stream->conn);
}

void stream_finish(struct stream *stream, const char *why)
{
    struct net_loop *loop = stream->conn.loop;
    if (stream->is_ending) {
        return;
    }
    uint64_t at_ms = net_now_ms(loop) + STREAM_LINGER_MS;
    if (!stream->conn.is_established ||
        net_timer_start(loop, &stream->timer, at_ms, on_timeout) != STATUS_OK) {
        stream_close(stream, STATUS_CLOSING, why);
        return;
    }
    stream->is_ending = true;
    status_ignore(error_set(&stream->why, STATUS_CLOSING, "%s", why), "it is for `closed`");
    net_turn_cancel(&stream->again);
    conn_linger(&stream->conn);
}

/* ---- the rest of a stream ---- */

void stream_set_data(struct stream *stream, void *data)
{
    stream->data = data;
}

void *stream_data(const struct stream *stream)
{
    return stream->data;
}

bool stream_is_tls(const struct stream *stream)
{
    return stream->is_tls;
}

const char *stream_source(const struct stream *stream)
{
    return stream->conn.source;
}

void stream_prefer(struct stream *stream)
{
    stream->conn.is_from_known = true;
}

struct bytes stream_protocol(const struct stream *stream)
{
    const unsigned char *name = NULL;
    unsigned size = 0;
    if (stream->conn.ssl != NULL) {
        SSL_get0_alpn_selected(stream->conn.ssl, &name, &size);
    }
    return bytes_of(name, size);
}

void stream_send(struct stream *stream, struct bytes bytes)
{
    if (!stream->is_ending) {
        conn_send(&stream->conn, bytes);
    }
}

size_t stream_queued(const struct stream *stream)
{
    return conn_queued(&stream->conn);
}

const struct door *stream_door(const struct stream *stream)
{
    return stream->door;
}

uint64_t stream_taken(const struct stream *stream)
{
    return stream->conn.taken - stream->conn.writing_bytes;
}

void stream_pause(struct stream *stream)
{
    if (!stream->is_ending) {
        conn_pause(&stream->conn);
    }
}

void stream_resume(struct stream *stream)
{
    if (!stream->is_ending && stream->conn.is_paused) {
        conn_resume(&stream->conn);
        if (!stream->is_ending) {
            net_turn_schedule(stream->conn.loop, &stream->again);
        }
    }
}

struct stream *stream_dial(struct net_loop *loop, const char *host, uint16_t port,
                           const struct stream_handlers *handlers, void *data)
{
    struct stream *stream = calloc(1, sizeof(*stream));
    if (stream != NULL) {
        stream->handlers = handlers;
        stream->data = data;
        net_turn_init(&stream->again, on_again);
        list_init(&stream->relayed);
        conn_dial(&stream->conn, loop, NULL, &events, host, port);
    }
    return stream;
}

/* ---- listening ---- */

static void refuse_now(struct stream *stream)
{
    stream->is_turned_away = true;
    stream_close(stream, STATUS_BUSY, "turned away");
}

static void begin(struct stream *stream, const struct stream_options *options)
{
    if (stream->is_ending || !options->handlers->accepted(stream, options->listener_data)) {
        refuse_now(stream);
        return;
    }
    if (!stream->is_tls) {
        stream->handlers->opened(stream);
        return;
    }
    uint32_t handshake_ms = options->handshake_ms == 0 ? CONN_HANDSHAKE_MS : options->handshake_ms;
    uint64_t at_ms = net_now_ms(options->loop) + handshake_ms;
    if (net_timer_start(options->loop, &stream->timer, at_ms, on_timeout) != STATUS_OK) {
        stream_close(stream, STATUS_NO_MEMORY, "out of memory for a timer");
    }
}

static void wait_for_header(struct stream *stream, struct stream_listener *listener)
{
    struct net_loop *loop = listener->options.loop;
    stream->listener = listener;
    stream->conn.is_relayed = stream->is_turned_away = true;
    list_push(&listener->relayed, &stream->relayed);
    if (net_timer_start(loop, &stream->timer, net_now_ms(loop) + HEADER_MS, on_timeout) !=
        STATUS_OK) {
        refuse_now(stream);
    }
}

void stream_adopt(struct stream_listener *listener, int fd)
{
    const struct stream_options *options = &listener->options;
    struct stream *stream = calloc(1, sizeof(*stream));
    if (stream == NULL) {
        (void)close(fd);
        return;
    }
    stream->handlers = options->handlers;
    stream->is_tls = options->tls != NULL;
    stream->door = options->door;
    net_turn_init(&stream->again, on_again);
    list_init(&stream->relayed);
    conn_accept(&stream->conn, options->loop, options->tls, &events, fd);
    stream->conn.is_paced = true;
    if (!stream->is_ending && options->relays != NULL &&
        networks_have(options->relays, stream->conn.source)) {
        wait_for_header(stream, listener);
    } else {
        begin(stream, options);
    }
}

static void on_connected(struct acceptor *acceptor, int fd)
{
    stream_adopt(CONTAINER_OF(acceptor, struct stream_listener, acceptor), fd);
}

static void on_acceptor_closed(struct acceptor *acceptor)
{
    free(CONTAINER_OF(acceptor, struct stream_listener, acceptor));
}

enum status stream_listen(const struct stream_options *options, const char *host, uint16_t port,
                          struct stream_listener **out, struct error *error)
{
    struct stream_listener *listener = calloc(1, sizeof(*listener));
    if (listener == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    listener->options = *options;
    list_init(&listener->relayed);
    listener->acceptor = (struct acceptor){
        .loop = options->loop, .connected = on_connected, .closed = on_acceptor_closed};
    if (options->tls != NULL && handshakes_open(options->loop) != STATUS_OK) {
        free(listener);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = acceptor_open(&listener->acceptor, host, port, error);
    if (status == STATUS_OK) {
        *out = listener;
    }
    return status;
}

uint16_t stream_listener_port(const struct stream_listener *listener)
{
    return acceptor_port(&listener->acceptor);
}

void stream_listener_close(struct stream_listener *listener)
{
    if (listener != NULL) {
        while (!list_empty(&listener->relayed)) {
            refuse_now(CONTAINER_OF(list_pop(&listener->relayed), struct stream, relayed));
        }
        acceptor_close(&listener->acceptor);
    }
}
