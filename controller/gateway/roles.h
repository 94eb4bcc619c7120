/* Temporary credentials of roles (lib/aws/role_token.h). What they are made with follows from the
 * cluster key: nothing of it is stored. Private to this folder. */
#pragma once

#include "controller/gateway/requests.h"
#include "controller/state/secret/secret.h"

/* What brokers check them with; of each key of the cluster-key-file. */
struct role_verifiers {
    Weir__SigningKeys__Session session[SECRET_RING_MAX], *sessions[SECRET_RING_MAX];
    uint8_t verifying[SECRET_RING_MAX][SECRET_KEY_BYTES];
    uint8_t opening[SECRET_RING_MAX][SECRET_KEY_BYTES];
};
/* Adds them to the reply, which borrows them; wiped by the caller. */
NODISCARD enum status role_verifiers_make(const struct controller *c, struct role_verifiers *out,
                                          Weir__SigningKeys *reply);

/* The signing key of a session for one of the controllers' services, as struct sigv4_rules wants
 * it. */
enum sigv4_key role_signing_key(const struct controller *c, const char *access_key,
                                const char *date, const char *region, const char *service,
                                struct bytes token, uint8_t out[SIGNING_KEY_BYTES],
                                char principal[SIGV4_PRINCIPAL_BYTES]);

/* AssumeRole, or with a verified token AssumeRoleWithWebIdentity: into call->answer, unless it sets
 * call->http. */
struct iam_call;
struct iam_web_token;
void role_assume(const struct controller *c, struct iam_call *call, struct iam_web_token *web);
/* Sends what has come of it as STS does, and releases call->answer. */
void role_answer(struct aws_request *r, const char *operation, struct iam_call *call);
void assume_role(struct aws_request *r);
