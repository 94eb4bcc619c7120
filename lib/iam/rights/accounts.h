/* A development cluster stands for every account, also in policies. They are stored and returned as
 * they were written, and compiled as if they named its own account, 000000000000. */
#pragma once

#include "base/limits.h"
#include "lib/iam/rights/rights.h"

/* Before the first row. Without it, accounts are taken as they are. */
void rights_set_cluster(struct rights *rights, const uint8_t cluster[CLUSTER_ID_BYTES]);

/* iam_compile() of a policy that this cluster enforces. */
NODISCARD enum status rights_compile(const struct rights *rights, const char *document,
                                     enum iam_kind kind, struct iam_policy **out,
                                     struct error *error);

/* Changes an ARN that was stored as a user gave it, in the same way. */
void rights_adopt_arn(const struct rights *rights, char *arn);
