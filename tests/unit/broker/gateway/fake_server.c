/* An HTTP server without sockets, in place of that of lib/http/http.h. Tests play its requests. */
#include "lib/http/http.h"

struct http_server {
    int unused;
};

const struct http_limits http_limits_default;
static struct http_server the_server;

struct http_server *http_server_open(const struct http_options *options)
{
    (void)options;
    return &the_server;
}

enum status http_server_listen(struct http_server *server, const char *host, uint16_t port,
                               struct net_tls *tls, const struct door *door, uint16_t *out_port,
                               struct error *error)
{
    (void)server;
    (void)host;
    (void)port;
    (void)tls;
    (void)door;
    (void)out_port;
    (void)error;
    return STATUS_OK;
}

void http_server_each_door(const struct http_server *server,
                           void (*visit)(const struct door *door, void *context), void *context)
{
    (void)server;
    (void)visit;
    (void)context;
}

struct gate *http_server_gate(const struct http_server *server)
{
    (void)server;
    return NULL;
}

void http_server_warn(struct http_server *server)
{
    (void)server;
}

void http_server_drain(struct http_server *server, void (*drained)(void *data))
{
    (void)server;
    (void)drained;
}

bool http_server_is_silent(const struct http_server *server)
{
    (void)server;
    return true;
}

void http_server_close(struct http_server *server)
{
    (void)server;
}

struct http_stats http_server_stats(const struct http_server *server)
{
    (void)server;
    return (struct http_stats){0};
}

void http_server_adopt(struct http_server *server, uint32_t listener, int fd)
{
    (void)server;
    (void)listener;
    (void)fd;
}
