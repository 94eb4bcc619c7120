/* Certificates of a cluster's own authority, as files. For one thread. */
#pragma once

#include <stdint.h>

#include <openssl/types.h>

#include "base/status.h"

enum { VALIDITY_DAYS = 397, VALIDITY_DAYS_MAX = 3650 };

struct authority;

/* The one in `dir` (ca.crt, ca.key), renewed if it is due, or a new one there.
 * INVALID, IO with a sentence. */
NODISCARD enum status authority_open(const char *dir, const char *cluster, struct authority **out,
                                     struct error *error);
void authority_close(struct authority *authority); /* NULL is fine */

struct certificate_wish {
    const char *name; /* "broker-1" */
    const char
        *alternatives; /* as OpenSSL writes them: "URI:spiffe://…,DNS:broker-1,IP:10.0.0.1" */
    uint32_t days;
    /* Sees the certificate before it is written, and can prevent that. With it, one is always made. */
    enum status (*approve)(X509 *certificate, void *context, struct error *error);
    void *context;
};

/* Writes DIR/NAME.crt and DIR/NAME.key, which only their owner may read. One that is there and holds
 * for another quarter of its days stays: *out_made says whether there is a new one. */
NODISCARD enum status authority_issue(const struct authority *authority, const char *dir,
                                      const struct certificate_wish *wish, bool *out_made,
                                      struct error *error);
