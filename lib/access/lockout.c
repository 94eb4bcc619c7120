#include "lib/access/lockout.h"

bool access_locks_out(struct rights *rights, struct rights_request request, const char *key_arn,
                      const struct iam_policy *policy)
{
    const struct iam_policies policies = {.of[IAM_OF_RESOURCE] = {&policy, 1}};
    request.action = "kms:PutKeyPolicy";
    request.resource = key_arn;
    request.resource_tags = request.request_tags;
    request.resource_tag_count = request.request_tag_count;
    request.request_tag_count = request.fact_count = 0;
    request.simulated = &policies;
    request.is_probe = true;
    const struct iam_decision decision = rights_decide(rights, &request);
    return !decision.is_allowed && decision.source == IAM_OF_RESOURCE;
}
