/* Which certificate authorities verify an outgoing HTTPS connection. Every libcurl handle gets them
 * here. Any thread. */
#pragma once

#include <stdbool.h>

#include <curl/curl.h>

#include "base/status.h"

/* Only the first that is given is trusted; with neither, the system's CAs are. NULL or "": not given. */
struct trust {
    const char *pem, *file;
    bool adds_system; /* `file` is only a default, so the system's directory counts beside it */
    /* Leaves out the system's directory if its bundle has the same CAs. With a directory, libcurl
     * parses all CAs again for each connection. */
    bool opens_many_connections;
};

/* Replaces all that the handle trusted. The texts are copied. NO_MEMORY. */
NODISCARD enum status trust_apply(CURL *curl, struct trust trust);
