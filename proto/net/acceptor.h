/* A listening socket: the part that listeners of sessions and of streams have in common. It belongs
 * to its loop's thread. */
#pragma once

#include <uv.h>

#include "proto/net/loop.h"

struct acceptor {
    struct net_loop *loop;
    void (*connected)(struct acceptor *acceptor, int fd); /* which it owns */
    void (*closed)(struct acceptor *acceptor);            /* the last event; the memory may go */

    /* Private. */
    uv_poll_t poll;
    uv_tcp_t tcp; /* owns the socket */
    struct net_timer pause;
    int fd;
    uint32_t handles; /* of the two, those in use */
    bool is_closing;
};

/* Listens on a numeric address or a name; port 0 takes any, and without a host nobody connects. The
 * first three members are set. IO or INVALID with a sentence; `closed` comes then, too. */
NODISCARD enum status acceptor_open(struct acceptor *acceptor, const char *host, uint16_t port,
                                    struct error *error);
uint16_t acceptor_port(const struct acceptor *acceptor);

/* Harmless twice. */
void acceptor_close(struct acceptor *acceptor);
