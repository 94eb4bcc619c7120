/* The console's requests to its OpenID Connect provider. They block, and fail the call when they return
 * false or NULL. curl_global_init() must have been called. */
#pragma once

#include "apps/console/core/call.h"

enum { PROVIDER_SECRET_BYTES = 1024 };

/* From the discovery document; in the call's arena. */
struct provider_endpoints {
    const char *authorization, *token;
    bool takes_basic; /* otherwise the client's secret goes into the form */
};

bool provider_discover(struct call *call, struct provider_endpoints *out);
/* Posts the form to the token endpoint as oidc-client-id. Returns the ID token, in the call's arena. */
const char *provider_redeem(struct call *call, const struct provider_endpoints *endpoints,
                            const struct buf *form);

/* The first line of oidc-client-secret-file, or "" without one. Each sign-in reads it, so that it can be
 * replaced. INVALID with a sentence. */
NODISCARD enum status provider_read_secret(const struct console_config *config,
                                           char out[PROVIDER_SECRET_BYTES], struct error *error);
