/* The rules of a client that signs people in: OpenID Connect's authorization code flow with PKCE, and
 * what an ID token says of its person. Pure. */
#pragma once

#include "base/json_tree.h"

enum { SSO_VALUE_BYTES = 44, SSO_NAME_BYTES = 65 };

/* All of these follow from one random secret. In the console only the browser's tab keeps the secret,
 * so the console stores nothing for strangers, and a code is useless without the tab that asked for it. */
struct sso_flow {
    char state[SSO_VALUE_BYTES], nonce[SSO_VALUE_BYTES];
    char verifier[SSO_VALUE_BYTES], challenge[SSO_VALUE_BYTES]; /* of PKCE, by S256 */
};

void sso_flow_derive(struct bytes secret, struct sso_flow *out);

/* The claim, which may be NULL, is that text or a list with it. */
bool sso_claim_has(const struct node *claim, struct bytes text);
/* Why an ID token does not belong to this sign-in, or NULL. The controllers check the rest. `flow` is
 * NULL for a token that was asked for without a nonce. */
const char *sso_claims_mismatch(const struct node *claims, const char *issuer,
                                const char *client_id, const struct sso_flow *flow);
/* People can often enter any address at their provider, which then says that it is not verified. */
bool sso_email_is_unverified(const struct node *claims);
/* The person's name as a RoleSessionName: "j\u00f6rg@example.org" gives "j-rg@example.org". */
void sso_session_name(const struct node *claims, char out[SSO_NAME_BYTES]);

/* In place of a role's name: the only role that admits the token. */
#define SSO_ONLY_ROLE "*"

/* AssumeRoleWithWebIdentity, with two parameters that AWS does not have: RoleName and AccessToken. */
struct sso_request {
    const char *role; /* an ARN; or a name, since a token alone does not tell the account */
    const char *session_name, *token;
    const char *access_token; /* with which the controller can ask UserInfo for groups; or NULL */
    uint32_t duration_s;      /* 0: an hour */
};
/* Appends its form, without the Action. NO_MEMORY. */
NODISCARD enum status sso_request_write(const struct sso_request *request, struct buf *out);

/* Appends the fields to a form or query, but none whose value is NULL or empty. NO_MEMORY. */
struct sso_field {
    const char *name, *value;
};
NODISCARD enum status sso_form_write(const struct sso_field *fields, size_t count, struct buf *out);
