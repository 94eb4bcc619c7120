#include "broker/server/dev_port.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/gateway/dev.h"
#include "lib/http/proxy.h"

enum { TLS_HANDSHAKE = 0x16 };

struct dev_port {
    struct dev_port_options options;
    struct address forward;
    struct list silent;
};

/* A connection that has sent nothing yet. */
struct silent {
    struct list node;
    struct dev_port *port;
    struct net_watch *watch;
    int fd;
};

static void forward(void *context, struct http_request *request)
{
    const struct dev_port *port = context;
    http_proxy(port->options.loop, &port->forward, request);
}

enum status dev_port_open(const struct dev_port_options *options, struct dev_port **out,
                          struct error *error)
{
    struct address address;
    const char *text = options->forward;
    enum status status = address_next(&text, &address, error);
    if (status == STATUS_OK) {
        status = gateway_listen(options->gateway, NULL, 0, options->tls, NULL, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct dev_port *port = malloc(sizeof(*port));
    if (port == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    *port = (struct dev_port){.options = *options, .forward = address};
    list_init(&port->silent);
    if (address.host[0] != '\0') {
        gateway_pass_on(options->gateway, forward, port);
    }
    *out = port;
    return STATUS_OK;
}

static int take_socket(struct silent *silent)
{
    int fd = silent->fd;
    net_watch_close(silent->watch);
    list_remove(&silent->node);
    free(silent);
    return fd;
}

static void on_readable(struct net_watch *watch, void *data)
{
    (void)watch;
    struct silent *silent = data;
    const struct dev_port_options *options = &silent->port->options;
    uint8_t first = 0;
    if (recv(silent->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) >= 0 || errno != EAGAIN) {
        gateway_adopt(options->gateway, options->listener + (first == TLS_HANDSHAKE),
                      take_socket(silent));
    }
}

void dev_port_adopt(struct dev_port *port, int fd)
{
    struct silent *silent = malloc(sizeof(*silent));
    struct net_watch *watch =
        silent == NULL ? NULL : net_watch_open(port->options.loop, fd, on_readable, silent);
    if (watch == NULL) {
        free(silent);
        (void)close(fd);
        return;
    }
    *silent = (struct silent){.port = port, .watch = watch, .fd = fd};
    list_push(&port->silent, &silent->node);
}

void dev_port_close(struct dev_port *port)
{
    while (port != NULL && !list_empty(&port->silent)) {
        (void)close(take_socket(CONTAINER_OF(list_pop(&port->silent), struct silent, node)));
    }
    free(port);
}
