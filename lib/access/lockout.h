/* KMS's lockout safety check. The thread of the rights. */
#pragma once

#include "lib/iam/rights/rights.h"

/* Whether a key policy would keep the caller of `request`, its author, from replacing it. */
bool access_locks_out(struct rights *rights, struct rights_request request, const char *key_arn,
                      const struct iam_policy *policy);
