/* The rules of single sign-on: OpenID Connect's authorization code flow with PKCE. Pure. */
#pragma once

#include "base/json_tree.h"

#define SSO_CALLBACK "/sign-in/callback" /* a route of the page */

enum { SSO_VALUE_BYTES = 44, SSO_NAME_BYTES = 65, SSO_ROLES_MAX = 64 };

/* All of these follow from one random secret, which only the browser's tab keeps. So the console stores
 * nothing for strangers, and a code is useless without the tab that asked for it. */
struct sso_flow {
    char state[SSO_VALUE_BYTES], nonce[SSO_VALUE_BYTES];
    char verifier[SSO_VALUE_BYTES], challenge[SSO_VALUE_BYTES]; /* of PKCE, by S256 */
};

void sso_flow_derive(struct bytes secret, struct sso_flow *out);

struct sso_roles {
    size_t count;
    struct sso_role {
        struct bytes group, role; /* borrowed; no group: for everybody */
    } list[SSO_ROLES_MAX];
};

/* "ops=admin, data team=team/writer, viewer". INVALID with a sentence. */
NODISCARD enum status sso_roles_parse(const char *text, struct sso_roles *out, struct error *error);

/* The claim, which may be NULL, is that text or a list with it. */
bool sso_claim_has(const struct node *claim, struct bytes text);
/* Why an ID token does not belong to this sign-in, or NULL. The controllers check the rest. */
const char *sso_claims_mismatch(const struct node *claims, const char *issuer,
                                const char *client_id, const struct sso_flow *flow);
/* The person's name as a RoleSessionName: "j\u00f6rg@example.org" gives "j-rg@example.org". */
void sso_session_name(const struct node *claims, char out[SSO_NAME_BYTES]);
