/* Which claims of a web identity token a trust policy can test. Their condition keys are the
 * provider's name, a colon and a claim: "token.actions.githubusercontent.com:actor". Pure. */
#pragma once

#include "lib/iam/iam.h"

/* The claims for which AWS has a key of the same name, and `groups`; NULL ends the list. The keys
 * `aud` and `oaud` are not among them, because they stand for other claims. */
extern const char *const iam_claims[];

#define IAM_GOOGLE_ORGANIZATION "google/organization_number"
/* AWS gives tokens this key too, but its value is not known here. */
#define IAM_AUTHORIZED_BY_PROVIDER "sts:RoleAuthorizedByIdp"

/* The first key of a trust policy, in a condition or a variable, that asks a token for something
 * else than the above. Empty: there is none. It borrows from the policy. */
struct bytes iam_unsupported_claim(const struct iam_policy *policy);
