/* getaddrinfo() without blocking the loop.
 *
 * Each lookup has a thread that nobody waits for. libuv's pool would make closing and exit() wait for
 * a slow name server, and its exit handler does not expect a forked child. */
#pragma once

#include <netdb.h>

#include "proto/net/net.h"

struct lookup;

/* `found` is the receiver's, for freeaddrinfo(). If it is NULL, `why` is the reason. */
typedef void lookup_fn(void *context, struct addrinfo *found, const char *why);

/* `done` comes once, from the loop, and ends the lookup. NULL: out of memory or threads. */
struct lookup *lookup_start(struct net_loop *loop, const char *host, uint16_t port, lookup_fn *done,
                            void *context);
/* Ends it without `done`. */
void lookup_cancel(struct lookup *lookup);

/* The address that `host` spells, at once; NULL if it is a name. */
struct addrinfo *lookup_numeric(const char *host, uint16_t port);
