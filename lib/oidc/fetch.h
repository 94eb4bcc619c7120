/* Fetches a provider's keys, or its UserInfo of a person, over HTTPS, by way of its discovery document,
 * on a thread of its own. One thread owns a fetch, and looks for its end. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

enum { OIDC_FETCH_MS = 10 * 1000 }; /* the most that one takes */

struct oidc_source {
    const char *name; /* its issuer without OIDC_SCHEME */
    const char *ca;   /* PEM; "": the system's CAs */
    /* SHA-1, in hex, of certificates that are trusted if the CAs do not verify the server. */
    char *const *thumbprints;
    size_t thumbprint_count;
    const char
        *access_token; /* for UserInfo, without control characters; NULL: the keys are wanted */
};

struct oidc_fetch;

/* Copies the source. NULL: out of memory or threads. */
struct oidc_fetch *oidc_fetch_start(const struct oidc_source *source);
bool oidc_fetch_is_over(const struct oidc_fetch *fetch);
/* Once it is over: the keys as jwks_normalize() gives them, or UserInfo's response, which the fetch
 * owns; or NULL, and *error has a sentence. */
const char *oidc_fetch_result(const struct oidc_fetch *fetch, struct error *error);
/* Stops it, and waits for its thread. NULL is fine. */
void oidc_fetch_free(struct oidc_fetch *fetch);
