/* The console's requests to its OpenID Connect provider. They block, and fail the call when they return
 * false or NULL. curl_global_init() must have been called. */
#pragma once

#include "apps/console/core/call.h"

enum { PROVIDER_SECRET_BYTES = 1024 };

/* From the discovery document; in the call's arena. */
struct provider_endpoints {
    const char *authorization, *token;
    const char *user_info; /* "": it has none */
    bool takes_basic;      /* otherwise the client's secret goes into the form */
};

bool provider_discover(struct call *call, struct provider_endpoints *out);
/* Posts the form to the token endpoint as oidc-client-id. Returns the ID token. It is in the call's
 * arena, like the access token, which may be empty. */
const char *provider_redeem(struct call *call, const struct provider_endpoints *endpoints,
                            const struct buf *form, const char **out_access_token);
/* What UserInfo says of the subject, in the call's arena. NULL does not fail the call: *out_why then
 * has the reason. */
const struct node *provider_user_info(struct call *call, const struct provider_endpoints *endpoints,
                                      const char *access_token, struct bytes subject,
                                      const char **out_why);

/* The first line of oidc-client-secret-file, or "" without one. Each sign-in reads it, so that it can be
 * replaced. INVALID with a sentence. */
NODISCARD enum status provider_read_secret(const struct console_config *config,
                                           char out[PROVIDER_SECRET_BYTES], struct error *error);
