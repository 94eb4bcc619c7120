#include "proto/net/acceptor.h"

#include <errno.h>
#include <string.h>

#include <netinet/in.h>

#include "base/check.h"

enum { BACKLOG = 1024, ACCEPTS_IN_TURN = 256, PAUSE_MS = 50 };

/* ---- connections ---- */

static void on_readable(uv_poll_t *poll, int status, int events);

static void on_pause_over(struct net_timer *timer)
{
    struct acceptor *acceptor = CONTAINER_OF(timer, struct acceptor, pause);
    CHECK(uv_poll_start(&acceptor->poll, UV_READABLE, on_readable) == 0);
}

/* Without descriptors the socket stays readable, and the loop would spin. */
static void pause_accepting(struct acceptor *acceptor, int error)
{
    struct net_loop *loop = acceptor->loop;
    net_trace(loop, "cannot accept a connection: %s", uv_strerror(uv_translate_sys_error(error)));
    if (net_timer_start(loop, &acceptor->pause, net_now_ms(loop) + PAUSE_MS, on_pause_over) ==
        STATUS_OK) {
        CHECK(uv_poll_stop(&acceptor->poll) == 0);
    }
}

/* Not uv_accept(), which binds a connection to this loop. */
static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct acceptor *acceptor = CONTAINER_OF(poll, struct acceptor, poll);
    (void)status;
    (void)events;
    for (int i = 0; i < ACCEPTS_IN_TURN && !acceptor->is_closing; i++) {
        int fd = accept4(acceptor->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd >= 0) {
            acceptor->connected(acceptor, fd);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != ECONNABORTED && errno != EINTR) {
            pause_accepting(acceptor, errno);
            return;
        }
    }
}

/* ---- the socket ---- */

static void on_handle_closed(uv_handle_t *handle)
{
    struct acceptor *acceptor = handle->data;
    if (--acceptor->handles == 0) {
        acceptor->loop->objects--;
        acceptor->closed(acceptor);
    }
}

static int start_listening(struct acceptor *acceptor)
{
    struct sockaddr_storage address;
    int size = sizeof(address);
    /* uv_tcp_bind() defers "address already in use" to the next call. */
    int rc = uv_tcp_getsockname(&acceptor->tcp, (struct sockaddr *)&address, &size);
    rc = rc == 0 ? uv_fileno((uv_handle_t *)&acceptor->tcp, &acceptor->fd) : rc;
    if (rc == 0 && listen(acceptor->fd, BACKLOG) != 0) {
        rc = uv_translate_sys_error(errno);
    }
    rc = rc == 0 ? uv_poll_init(acceptor->loop->uv, &acceptor->poll, acceptor->fd) : rc;
    if (rc == 0) {
        acceptor->handles++;
        acceptor->poll.data = acceptor;
        on_pause_over(&acceptor->pause);
    }
    return rc;
}

/* uv's own error numbers, for a sentence. */
static int find_address(struct net_loop *loop, const char *host, uint16_t port,
                        struct sockaddr_storage *out)
{
    if (uv_ip4_addr(host, port, (struct sockaddr_in *)(void *)out) == 0 ||
        uv_ip6_addr(host, port, (struct sockaddr_in6 *)(void *)out) == 0) {
        return 0;
    }
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    uv_getaddrinfo_t resolve;
    int rc = uv_getaddrinfo(loop->uv, &resolve, NULL, host, NULL, &hints);
    if (rc != 0) {
        return rc;
    }
    CHECK(resolve.addrinfo->ai_addrlen <= sizeof(*out));
    memcpy(out, resolve.addrinfo->ai_addr, resolve.addrinfo->ai_addrlen);
    uv_freeaddrinfo(resolve.addrinfo);
    if (out->ss_family == AF_INET6) {
        ((struct sockaddr_in6 *)(void *)out)->sin6_port = htons(port);
    } else {
        ((struct sockaddr_in *)(void *)out)->sin_port = htons(port);
    }
    return 0;
}

enum status acceptor_open(struct acceptor *acceptor, const char *host, uint16_t port,
                          struct error *error)
{
    struct sockaddr_storage address = {0};
    CHECK(uv_tcp_init(acceptor->loop->uv, &acceptor->tcp) == 0);
    acceptor->loop->objects++;
    acceptor->handles = 1;
    acceptor->tcp.data = acceptor;
    if (host == NULL) {
        return STATUS_OK;
    }
    int rc = find_address(acceptor->loop, host, port, &address);
    if (rc == 0) {
        rc = uv_tcp_bind(&acceptor->tcp, (const struct sockaddr *)&address, 0);
    }
    if (rc == 0) {
        rc = start_listening(acceptor);
    }
    if (rc != 0) {
        acceptor_close(acceptor);
        enum status status = rc == UV_EAI_NONAME || rc == UV_EINVAL ? STATUS_INVALID : STATUS_IO;
        return error_set(error, status, "%s:%u: %s", host, (unsigned)port, uv_strerror(rc));
    }
    return STATUS_OK;
}

uint16_t acceptor_port(const struct acceptor *acceptor)
{
    struct sockaddr_storage address = {0};
    int size = sizeof(address);
    CHECK(uv_tcp_getsockname(&acceptor->tcp, (struct sockaddr *)&address, &size) == 0);
    if (address.ss_family == AF_INET6) {
        return ntohs(((const struct sockaddr_in6 *)(const void *)&address)->sin6_port);
    }
    return ntohs(((const struct sockaddr_in *)(const void *)&address)->sin_port);
}

void acceptor_close(struct acceptor *acceptor)
{
    if (!acceptor->is_closing) {
        acceptor->is_closing = true;
        net_timer_stop(acceptor->loop, &acceptor->pause);
        if (acceptor->handles == 2) {
            uv_close((uv_handle_t *)&acceptor->poll, on_handle_closed);
        }
        uv_close((uv_handle_t *)&acceptor->tcp, on_handle_closed);
    }
}
