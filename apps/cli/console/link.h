/* Links that sign in at a console. */
#pragma once

#include <weir/identity.h>

#include "base/status.h"

enum { CONSOLE_LINK_BYTES = 512 };

struct console_site {
    const char *url;     /* its public-url */
    const char *ca_file; /* trusted beside the system's CAs; or NULL */
    uint32_t timeout_ms; /* of each step: connecting, sending, receiving */
};

/* Blocks. The credentials are sent over TLS, or to a loopback address.
 * INVALID: the URL. UNAVAILABLE: no answer, or the console has no cluster yet. DENIED. */
NODISCARD enum status console_link(const struct console_site *site,
                                   const struct weir_credentials *credentials,
                                   char out[CONSOLE_LINK_BYTES], struct error *error);
