/* Non-blocking sockets, with or without TLS, on one epoll instance. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/array.h"
#include "tests/bench/load/load.h"

enum { RECONNECT_US = 5000, READ_BYTES = 256 * 1024, READS_PER_EVENT = 16, EVENTS_MAX = 256 };
enum { TLS_BUFFER_BYTES = 128 * 1024 };

uint32_t node_count, disk_gens[NODES_MAX];
static uint16_t ports[NODES_MAX];
static struct connection **connections;
static size_t connection_count, connection_capacity;
static SSL_CTX *tls;
static int epoll_fd;
static bool may_subscribe;

void connections_init(void)
{
    for (char *at = options.ports; *at != '\0'; at += *at == ',' ? 1 : 0) {
        CHECK(node_count < NODES_MAX);
        ports[node_count] = (uint16_t)strtoul(at, &at, 10);
        disk_gens[node_count++] = *at == '/' ? (uint32_t)strtoul(at + 1, &at, 10) : 0;
    }
    epoll_fd = epoll_create1(0);
    if (options.tls) {
        tls = SSL_CTX_new(TLS_client_method());
        SSL_CTX_set_mode(tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    }
    if (options.tls && options.cert[0] != '\0') {
        CHECK(SSL_CTX_use_certificate_chain_file(tls, options.cert) == 1);
        CHECK(SSL_CTX_use_PrivateKey_file(tls, options.key, SSL_FILETYPE_PEM) == 1);
    }
}

struct connection *connection_new(uint32_t node)
{
    struct connection *c = calloc(1, sizeof(*c) + driver->session_bytes);
    CHECK(c != NULL && ARRAY_ROOM(connections, connection_count, connection_capacity));
    *c = (struct connection){.id = (uint32_t)connection_count, .node = node, .session = c + 1};
    connections[connection_count++] = c;
    return c;
}

void connection_ready(struct connection *c)
{
    c->state = READY;
    if (c->is_consumer && may_subscribe) {
        driver->subscribe(c);
    }
}

void connections_subscribe(void)
{
    may_subscribe = true;
    for (size_t i = 0; i < connection_count; i++) {
        if (connections[i]->state == READY) {
            connection_ready(connections[i]);
        }
    }
}

void connection_close(struct connection *c)
{
    if (c->state == CLOSED) {
        return;
    }
    SSL_free(c->ssl);
    ERR_clear_error();
    close(c->fd);
    c->ssl = NULL;
    c->state = CLOSED;
    c->reconnect_us = clock_steady_us() + RECONNECT_US;
    if (c->is_consumer) {
        c->node = (c->node + 1) % node_count;
    } else {
        producer_on_closed(c);
    }
}

bool connections_are_ready(void)
{
    for (size_t i = 0; i < connection_count; i++) {
        if (connections[i]->state != READY) {
            return false;
        }
    }
    return true;
}

static void watch(struct connection *c, int operation, bool is_blocked)
{
    struct epoll_event event = {.events = is_blocked ? EPOLLIN | EPOLLOUT : EPOLLIN, .data.ptr = c};
    c->is_blocked = is_blocked;
    CHECK(epoll_ctl(epoll_fd, operation, c->fd, &event) == 0);
}

/* One system call moves many records, as in libweir. OpenSSL's own read-ahead would move the rest of
 * its buffer for each record. */
static void open_tls(struct connection *c)
{
    BIO *buffer = BIO_new(BIO_f_buffer());
    c->ssl = SSL_new(tls);
    CHECK(c->ssl != NULL && buffer != NULL && BIO_set_buffer_size(buffer, TLS_BUFFER_BYTES) == 1);
    SSL_set_bio(c->ssl, buffer, BIO_push(buffer, BIO_new_socket(c->fd, BIO_NOCLOSE)));
}

static bool has_buffered_input(const struct connection *c)
{
    return c->ssl != NULL &&
           (SSL_has_pending(c->ssl) == 1 || BIO_pending(SSL_get_rbio(c->ssl)) > 0);
}

static bool has_output(const struct connection *c)
{
    return c->out.size > 0 || (c->ssl != NULL && BIO_wpending(SSL_get_wbio(c->ssl)) > 0);
}

static void dial(struct connection *c)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(ports[c->node]),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int on = 1;
    c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    CHECK(c->fd >= 0 && setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0);
    c->state = CONNECTING;
    c->in.size = c->out.size = c->out_sent = 0;
    memset(c->session, 0, driver->session_bytes);
    if (tls != NULL) {
        open_tls(c);
    }
    watch(c, EPOLL_CTL_ADD, true);
    if (connect(c->fd, (const struct sockaddr *)&address, sizeof(address)) < 0 &&
        errno != EINPROGRESS) {
        connection_close(c);
    }
}

/* Of a call on the socket or its TLS: how far it got. Closes the connection if it has failed. */
static size_t transferred(struct connection *c, ssize_t result)
{
    if (result > 0) {
        return (size_t)result;
    }
    int error = c->ssl != NULL ? SSL_get_error(c->ssl, (int)result) : 0;
    bool would_block = c->ssl != NULL
                           ? error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE
                           : result < 0 && errno == EAGAIN;
    if (!would_block) {
        connection_close(c);
    }
    return 0;
}

static void flush(struct connection *c)
{
    for (size_t sent = 1; sent > 0 && c->out_sent < c->out.size; c->out_sent += sent) {
        const uint8_t *from = c->out.data + c->out_sent;
        size_t size = c->out.size - c->out_sent;
        sent = transferred(c, c->ssl != NULL ? SSL_write(c->ssl, from, (int)size)
                                             : write(c->fd, from, size));
    }
    if (c->out_sent >= 4 * (c->out.size - c->out_sent)) { /* so that little is moved */
        buf_consume(&c->out, c->out_sent);
        c->out_sent = 0;
    }
    if (c->ssl != NULL) {
        (void)BIO_flush(SSL_get_wbio(c->ssl)); /* epoll reports a broken socket */
    }
    if (c->state != CLOSED && has_output(c)) {
        watch(c, EPOLL_CTL_MOD, true);
    }
}

static void on_readable(struct connection *c)
{
    size_t got = 1;
    for (int i = 0; got > 0 && (i < READS_PER_EVENT || has_buffered_input(c)); i++) {
        CHECK(buf_reserve(&c->in, READ_BYTES) == STATUS_OK);
        uint8_t *to = c->in.data + c->in.size;
        got = transferred(c, c->ssl != NULL ? SSL_read(c->ssl, to, READ_BYTES)
                                            : read(c->fd, to, READ_BYTES));
        c->in.size += got;
    }
    size_t used = 0;
    for (size_t size = 1; size > 0 && used < c->in.size && c->state != CLOSED; used += size) {
        size = driver->on_input(c, bytes_of(c->in.data + used, c->in.size - used));
    }
    buf_consume(&c->in, used);
}

static void on_event(struct connection *c, uint32_t events)
{
    if ((events & (EPOLLERR | EPOLLHUP)) != 0) {
        connection_close(c);
        return;
    }
    if ((events & EPOLLOUT) != 0) {
        watch(c, EPOLL_CTL_MOD, false);
    }
    if (c->state != CONNECTING) {
        on_readable(c);
    } else if (c->ssl == NULL || transferred(c, SSL_connect(c->ssl)) > 0) {
        c->state = HANDSHAKING;
        driver->on_connected(c);
    }
}

void connections_poll(uint64_t timeout_us)
{
    for (size_t i = 0; i < connection_count; i++) {
        struct connection *c = connections[i];
        if (c->state == CLOSED && clock_steady_us() >= c->reconnect_us) {
            dial(c);
        } else if (c->state >= HANDSHAKING && has_output(c) && !c->is_blocked) {
            flush(c);
        }
    }
    struct epoll_event events[EVENTS_MAX];
    const struct timespec timeout = clock_timespec(timeout_us);
    int count = epoll_pwait2(epoll_fd, events, EVENTS_MAX, &timeout, NULL);
    for (int i = 0; i < count; i++) {
        on_event(events[i].data.ptr, events[i].events);
    }
}
