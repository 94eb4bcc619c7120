/* Connects a socket to one of a name's addresses.
 *
 * The next address is tried when an attempt fails, or beside it after 250 ms, and the first connection
 * wins, as in RFC 8305. So an address that drops packets costs little, and a slow one is not given up.
 * The owner sets the deadline. */
#pragma once

#include "proto/net/net.h"

struct connector;

/* Which address of which name a socket has reached. */
struct connector_choice {
    uint8_t slot, index;
};

struct connector_result {
    int fd; /* the receiver's; -1: it failed */
    struct connector_choice choice;
    enum net_failure failure;
    const char *what, *why; /* "cannot connect", "connection refused" */
};
typedef void connector_fn(void *context, const struct connector_result *result);

/* `done` comes once, from the loop, and ends the connector. NULL: out of memory or threads. */
struct connector *connector_start(struct net_loop *loop, const char *host, uint16_t port,
                                  connector_fn *done, void *context);
/* Ends it without `done`. NULL is fine. */
void connector_cancel(struct connector *connector);

/* The address took the connection, but its server is frozen or the wrong one. The loop's next
 * connector for that name begins with the following address. */
void connector_avoid(struct net_loop *loop, struct connector_choice choice);
