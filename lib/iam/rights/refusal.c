#include <stdio.h>

#include "lib/iam/rights/private.h"
#include "lib/iam/rights/resource.h"

/* "because no identity-based policy allows the kinesis:PutRecord action" */
static void say_why(const struct rights_request *request, const struct iam_decision *decision,
                    char *out, size_t size)
{
    static const char *const sources[IAM_SOURCES] = {
        "a VPC endpoint policy", "a resource-based policy", "an identity-based policy",
        "a permissions boundary", "a session policy"};
    static const char *const missing[IAM_SOURCES] = {"VPC endpoint policy", "resource-based policy",
                                                     "identity-based policy",
                                                     "permissions boundary", "session policy"};
    if (rights_request_is_reserved(request)) {
        (void)snprintf(out, size, "because the stream is reserved for workers");
    } else if (decision->why == IAM_EXPLICIT) {
        (void)snprintf(out, size, "with an explicit deny in %s", sources[decision->source]);
    } else if (decision->why == IAM_UNJUDGED || decision->why == IAM_INCOMPLETE) {
        (void)snprintf(out, size, "because one of the policies cannot be judged");
    } else if (request->caller.kind == RIGHTS_WEB_IDENTITY) {
        (void)snprintf(out, size, "because no such role admits the token");
    } else {
        (void)snprintf(out, size, "because no %s allows the %s action", missing[decision->source],
                       request->action);
    }
}

void rights_refusal(const struct rights_request *request, const struct iam_decision *decision,
                    char out[RIGHTS_TEXT_BYTES])
{
    char arn[RIGHTS_ARN_BYTES], why[160];
    rights_caller_arn(&request->caller, request->account, arn);
    say_why(request, decision, why, sizeof(why));
    int size = snprintf(out, RIGHTS_TEXT_BYTES,
                        "User: %s is not authorized to perform: %s on resource: %.600s %s", arn,
                        request->action, request->resource, why);
    bool is_of_key = decision->source == IAM_OF_RESOURCE && request->trust == NULL;
    bool is_of_token = request->caller.kind == RIGHTS_WEB_IDENTITY;
    if (decision->why == IAM_MISSING && !is_of_key && !is_of_token && size > 0 &&
        size < RIGHTS_TEXT_BYTES) {
        (void)snprintf(out + size, RIGHTS_TEXT_BYTES - (size_t)size,
                       ". This statement would: {\"Effect\": \"Allow\", %s\"Action\": \"%s\", "
                       "\"Resource\": \"%.600s\"}",
                       decision->source == IAM_OF_ENDPOINT ? "\"Principal\": \"*\", " : "",
                       request->action, request->resource);
    }
}
