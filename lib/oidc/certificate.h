/* The certificates by which a provider's server is trusted. Pure but for libcrypto. Any thread. */
#pragma once

#include <stdbool.h>

enum { OIDC_THUMBPRINT_DIGITS = 40 };

/* Whether the text has a certificate in PEM, and no private key. */
bool oidc_is_ca(const char *pem);
/* The SHA-1 hash of its first certificate, in hex. False: it has none. */
bool oidc_thumbprint(const char *pem, char out[OIDC_THUMBPRINT_DIGITS + 1]);
