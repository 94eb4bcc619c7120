#include "broker/gateway/kinesis/policy.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/json_tree.h"
#include "lib/access/access.h"
#include "lib/iam/iam.h"

static bool is_json_document(struct bytes text)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = {.at = text.data,
                               .end = text.data + text.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    return json_skip(&json) == STATUS_OK && json_peek(&json) == 0 && json.at == json.end;
}

enum status policy_check(struct bytes document, struct error *error)
{
    struct iam_policy *policy = NULL;
    enum status status = iam_compile(document, IAM_RESOURCE, &policy, error);
    if (status == STATUS_OK && !iam_is_in_scope(policy, access_policy_scope)) {
        status = error_set(
            error, STATUS_INVALID,
            "an action is not allowed in the resource policy of a stream, consumer or queue");
    }
    if (status == STATUS_INVALID && !is_json_document(document)) {
        status = error_set(error, status, "This policy contains invalid Json"); /* AWS's words */
    }
    iam_policy_free(policy);
    return status;
}
