/* The AWS port of a development cluster: HTTP and HTTPS at once, told apart by a connection's first
 * byte, and the way to the server of `weir dev --forward`. One for each loop, on its thread. */
#pragma once

#include "broker/gateway/gateway.h"

struct dev_port;

/* All borrowed. */
struct dev_port_options {
    struct net_loop *loop;
    struct gateway *gateway;
    uint32_t listener; /* the gateway's last, in plaintext; that for TLS is added after it */
    struct net_tls *tls;
    const char *forward; /* HOST:PORT, or "" */
};

/* INVALID: `forward` is no address. BUSY, NO_MEMORY. */
NODISCARD enum status dev_port_open(const struct dev_port_options *options, struct dev_port **out,
                                    struct error *error);
/* Takes over an accepted socket. */
void dev_port_adopt(struct dev_port *port, int fd);
/* Together with gateway_close(). NULL is fine. */
void dev_port_close(struct dev_port *port);
