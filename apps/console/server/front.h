/* The console's HTTP server: guards every request, serves the page, and starts a thread for each API
 * call. The main thread only. */
#pragma once

#include "apps/console/core/console.h"

struct console_front {
    struct console *console;
    struct net_loop *loop;
    struct http_server *server;
    struct net_tls *tls; /* or NULL */
    struct net_reload reload;
    bool needs_proxy;         /* it serves plain HTTP beyond loopback */
    unsigned calls, sign_ins; /* in progress */
};

/* Also fills the console's site, proxies and mailbox. INVALID, IO or BUSY with a sentence. */
NODISCARD enum status console_front_open(struct console_front *front, struct console *console,
                                         struct net_loop *loop, struct error *error);
/* Cancels all calls, and runs the loop until they have ended. */
void console_front_close(struct console_front *front);
