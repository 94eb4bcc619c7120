/* Resource policies, as PutResourcePolicy takes them. What they decide: lib/iam/rights/rights.h. Pure. */
#pragma once

#include "base/bytes.h"
#include "lib/aws/api.h"

/* Whether others can be let do this with a stream or consumer: read and write records, and see what
 * there is; never change it. */
bool policy_is_about(enum api_operation_id operation);

/* INVALID with a sentence: this cannot be the policy of a stream or consumer. NO_MEMORY. */
NODISCARD enum status policy_check(struct bytes document, struct error *error);
