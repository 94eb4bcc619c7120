/* How a connection begins: dialled or accepted. */
#include <stdio.h>
#include <string.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "base/check.h"
#include "proto/net/conn.h"
#include "proto/net/pool_member.h"

#include <unistd.h>

enum { KEEPALIVE_S = 15 };

static void start(struct conn *conn)
{
    /* bbr, the usual default of large machines, paces even loopback and local networks. */
    static const char cubic[] = "cubic";
    uv_os_fd_t fd;
    (void)uv_tcp_nodelay(&conn->tcp, 1);
    (void)uv_tcp_keepalive(&conn->tcp, 1, KEEPALIVE_S);
    if (uv_fileno((uv_handle_t *)&conn->tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, cubic, sizeof(cubic) - 1);
    }
    conn_start(conn);
}

static void name_source(const struct sockaddr *address, char out[CONN_SOURCE_BYTES])
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
    if (address->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        (void)uv_inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, out, CONN_SOURCE_BYTES);
    } else {
        (void)uv_ip_name(address, out, CONN_SOURCE_BYTES);
    }
}

static void name_socket(const struct sockaddr *address, char out[CONN_ADDRESS_BYTES])
{
    char host[INET6_ADDRSTRLEN] = "?";
    if (address->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
        (void)uv_ip6_name(v6, host, sizeof(host));
        (void)snprintf(out, CONN_ADDRESS_BYTES, "[%s]:%u", host, (unsigned)ntohs(v6->sin6_port));
    } else {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)address;
        (void)uv_ip4_name(v4, host, sizeof(host));
        (void)snprintf(out, CONN_ADDRESS_BYTES, "%s:%u", host, (unsigned)ntohs(v4->sin_port));
    }
}

static void note_round_trip(struct net_loop *loop, int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
        loop->round_trip_ms = info.tcpi_rtt / 1000;
    }
}

uint32_t net_loop_round_trip_ms(const struct net_loop *loop)
{
    return loop->round_trip_ms;
}

static void on_connected(void *context, const struct connector_result *result)
{
    struct conn *conn = context;
    conn->connector = NULL;
    conn->choice = result->choice;
    conn->failure = result->failure;
    if (result->fd < 0) {
        conn_fail(conn, STATUS_UNAVAILABLE, "%s: %s: %s", conn->address, result->what, result->why);
        return;
    }
    int rc = uv_tcp_open(&conn->tcp, result->fd);
    if (rc != 0) {
        (void)close(result->fd);
        conn_fail(conn, STATUS_UNAVAILABLE, "%s: cannot connect: %s", conn->address,
                  uv_strerror(rc));
        return;
    }
    note_round_trip(conn->loop, result->fd);
    start(conn);
    if (conn->tls == NULL && !conn->is_closing) {
        conn->events->established(conn);
    }
}

void conn_dial(struct conn *conn, struct net_loop *loop, struct net_tls *tls,
               const struct conn_events *events, const char *host, uint16_t port)
{
    conn_init(conn, loop, tls, events, true);
    CHECK(uv_tcp_init(loop->uv, &conn->tcp) == 0);
    (void)snprintf(conn->address, sizeof(conn->address), "%.255s:%u", host, (unsigned)port);
    conn->connector = connector_start(loop, host, port, on_connected, conn);
    if (conn->connector == NULL) {
        conn_fail(conn, STATUS_UNAVAILABLE, "%s: cannot connect: out of memory or threads",
                  conn->address);
    }
}

static void name_both(struct conn *conn, const struct sockaddr *address)
{
    name_socket(address, conn->address);
    name_source(address, conn->source);
}

bool conn_name_here(const struct conn *conn, char out[CONN_SOURCE_BYTES])
{
    struct sockaddr_storage address = {0};
    int size = sizeof(address);
    if (uv_tcp_getsockname(&conn->tcp, (struct sockaddr *)&address, &size) != 0) {
        return false;
    }
    name_source((const struct sockaddr *)&address, out);
    return true;
}

bool conn_take_header(struct conn *conn, char endpoint[DOOR_NAME_BYTES])
{
    struct relayed header;
    size_t before = conn->held.size;
    if (buf_append(&conn->held, conn->in.data, conn->in.size) != STATUS_OK) {
        conn_fail(conn, STATUS_NO_MEMORY, "%s: out of memory", conn->address);
        return false;
    }
    enum relayed_verdict verdict = relayed_read(buf_bytes(&conn->held), &header);
    if (verdict == RELAYED_BAD) {
        conn_fail(conn, STATUS_CORRUPT,
                  "%s is among proxy-protocol-from, and sends no valid PROXY header",
                  conn->address);
    }
    if (verdict != RELAYED_GOOD) {
        return false;
    }
    if (header.source.ss_family != 0) {
        name_both(conn, (const struct sockaddr *)&header.source);
    }
    memcpy(endpoint, header.endpoint, DOOR_NAME_BYTES);
    conn->is_relayed = false;
    buf_release(&conn->held);
    conn->in =
        bytes_of(conn->in.data + (header.size - before), conn->in.size + before - header.size);
    return true;
}

bool conn_attach(struct conn *conn, int fd)
{
    conn->is_counted = true;
    pool_count_connection(conn->loop, 1);
    CHECK(uv_tcp_init(conn->loop->uv, &conn->tcp) == 0);
    int rc = uv_tcp_open(&conn->tcp, fd);
    if (rc != 0) {
        (void)close(fd);
        conn_fail(conn, STATUS_UNAVAILABLE, "cannot accept: %s", uv_strerror(rc));
    }
    return rc == 0;
}

void conn_accept(struct conn *conn, struct net_loop *loop, struct net_tls *tls,
                 const struct conn_events *events, int fd)
{
    conn_init(conn, loop, tls, events, false);
    if (!conn_attach(conn, fd)) {
        return;
    }
    struct sockaddr_storage address = {0};
    int size = sizeof(address);
    if (uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&address, &size) == 0) {
        name_both(conn, (const struct sockaddr *)&address);
    }
    start(conn);
}
