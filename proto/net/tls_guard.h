/* Keeps our threads out of OpenSSL while the program around libweir forks or exits.
 *
 * A child would inherit a lock of OpenSSL that nobody releases, and OpenSSL's exit handler frees what
 * a handshake is using. Any thread. */
#pragma once

#include <stdbool.h>

#include "base/cleanup.h"

/* The rest of the block uses OpenSSL. It must run no callback of the program. Guards may nest. */
#define TLS_GUARD AUTO(tls_guard_leave) const bool tls_guard = tls_guard_enter()
bool tls_guard_enter(void);
void tls_guard_leave(const bool *entered);

/* Until this is called, guards do nothing: brokers and controllers need none. */
void tls_guard_enable(void);

/* Waits until no other thread is in a guard, and keeps them out. It gives up after two seconds, since
 * a certificate may be read from a pipe. */
void tls_guard_close(void);
/* By the same thread; the second one in a child that it has forked meanwhile. */
void tls_guard_open(void);
void tls_guard_reset(void);
