/* The monitoring pages of a process (process.h has them), served by lib/http in the clear.
 *
 * Nobody authenticates: whoever reaches the address may read them. So the limits are tight: GET and
 * HEAD only (else 405), no request body (400), one request a connection, at most
 * PAGES_CONNECTIONS_MAX connections and PAGES_MS for each. One home thread, that of the loop. */
#pragma once

#include "base/bytes.h"
#include "proto/net/net.h"

enum {
    PAGES_CONNECTIONS_MAX = 16,
    PAGES_MS = 5000,
    PAGE_HEAD_MAX = 4096,  /* bytes of the request line (else 414), and of the headers (431) */
    PAGE_PATH_BYTES = 128, /* a path without its query is shorter (else 414) */
};

struct page {
    uint16_t status; /* 404 at first */
    const char *type;
    const char *code; /* static, for the header Weir-Reason; NULL: none */
    struct buf body;  /* taken over */
};

struct pages_options {
    struct net_loop *loop;
    void (*answer)(void *data, const char *path, struct page *out);
    void *data;
};

struct pages;

/* `address`: "127.0.0.1:9311", "[::1]:9311", or a port alone for 127.0.0.1. With ":9311" it listens on
 * all IPv4 addresses, but other machines get only the statuses of the health checks. INVALID, IO,
 * NO_MEMORY with a sentence. */
NODISCARD enum status pages_open(const struct pages_options *options, const char *address,
                                 struct pages **out, struct error *error);
uint16_t pages_port(const struct pages *pages);
/* Ends the connections; `answer` is not called again. NULL is fine. */
void pages_close(struct pages *pages);
