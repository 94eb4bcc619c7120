/* What a certificate of a cluster says, as far as a revocation depends on it. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

enum { CERTIFICATE_SERIAL_BYTES = 65 };

struct certificate {
    const char *role;                      /* "admin"; static. NULL: there is no certificate */
    char name[NODE_NAME_BYTES];            /* of its owner */
    char serial[CERTIFICATE_SERIAL_BYTES]; /* as `openssl x509 -serial` prints it; cut if longer */
    uint64_t from_ms, until_ms;            /* its validity, in Unix time */
};
