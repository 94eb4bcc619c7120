#include "broker/gateway/kinesis/policy.h"

#include <string.h>
#include <strings.h>

#include "lib/iam/iam.h"

bool policy_is_about(enum api_operation_id operation)
{
    static const char *const data[] = {"PutRecord", "PutRecords", "GetRecords", "GetShardIterator",
                                       "SubscribeToShard"};
    const char *name = api_operations[operation].name;
    if (api_operations[operation].resource == API_RESOURCE_ACCOUNT) {
        return false;
    }
    for (size_t i = 0; i < sizeof(data) / sizeof(data[0]); i++) {
        if (strcmp(name, data[i]) == 0) {
            return true;
        }
    }
    return strncmp(name, "Describe", 8) == 0 || strncmp(name, "List", 4) == 0 ||
           strstr(name, "QueueRecords") != NULL;
}

static bool is_shared(const char *action)
{
    for (uint32_t i = 0; i < API_OPERATIONS; i++) {
        if (strcasecmp(action, api_operations[i].action) == 0) {
            return policy_is_about((enum api_operation_id)i);
        }
    }
    return strcasecmp(action, "kinesis:AssociateStreamsWithQueue") == 0;
}

enum status policy_check(struct bytes document, struct error *error)
{
    struct iam_policy *policy = NULL;
    enum status status = iam_compile(document, IAM_RESOURCE, &policy, error);
    if (status == STATUS_OK && !iam_names_only(policy, is_shared)) {
        status = error_set(
            error, STATUS_INVALID,
            "an action is not allowed in the resource policy of a stream, consumer or queue");
    }
    if (status == STATUS_INVALID && strncmp(error->text, "this is no valid JSON", 21) == 0) {
        status = error_set(error, status, "This policy contains invalid Json"); /* AWS's words */
    }
    iam_policy_free(policy);
    return status;
}
