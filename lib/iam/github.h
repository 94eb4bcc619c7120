/* GitHub Actions as an identity provider. It signs a token with any audience for every workflow on
 * github.com, so a role that trusts it must also say whose workflows it admits. Pure. */
#pragma once

#include <stdbool.h>

#define IAM_GITHUB "token.actions.githubusercontent.com"
#define IAM_GITHUB_ADVICE \
    "add a condition on " IAM_GITHUB ":sub that names the owner, such as StringLike repo:OWNER/*"

/* Whether a trust policy allows GitHub's tokens without naming an owner, a repository or an actor.
 * False for an invalid policy; true when out of memory. */
bool iam_trusts_all_of_github(const char *trust);
