/* What a service may do with a resource on behalf of another one. */
#include <inttypes.h>
#include <stdio.h>

#include "lib/aws/api_time.h"
#include "lib/iam/internal.h"

struct iam_decision iam_decide_service(const struct iam_policy *policy,
                                       const struct iam_service_request *request)
{
    char now[MOMENT_TEXT_BYTES], epoch[sizeof("18446744073709551615")];
    moment_text(request->now_ms, now);
    (void)snprintf(epoch, sizeof(epoch), "%" PRIu64, request->now_ms / 1000);
    const struct {
        enum iam_key key;
        const char *tag, *value;
    } known[] = {
        {IAM_SOURCE_ARN, "", request->source_arn},
        {IAM_SOURCE_ACCOUNT, "", request->account},
        {IAM_OTHER, "aws:SourceOwner", request->account},
        {IAM_PRINCIPAL_SERVICE, "", request->service},
        {IAM_PRINCIPAL_SERVICES, "", request->service},
        {IAM_PRINCIPAL_IS_SERVICE, "", "true"},
        {IAM_VIA_SERVICE, "", "false"},
        {IAM_SECURE_TRANSPORT, "", "true"},
        {IAM_REQUESTED_REGION, "", request->region},
        {IAM_CURRENT_TIME, "", now},
        {IAM_EPOCH_TIME, "", epoch},
    };
    enum { COUNT = sizeof(known) / sizeof(*known) };
    struct bytes values[COUNT + IAM_SERVICE_TAGS_MAX];
    struct iam_fact facts[COUNT + IAM_SERVICE_TAGS_MAX];
    for (size_t i = 0; i < COUNT; i++) {
        values[i] = bytes_of_string(known[i].value);
        facts[i] = (struct iam_fact){known[i].key, bytes_of_string(known[i].tag), &values[i], 1};
    }
    for (size_t i = 0; i < request->tag_count; i++) {
        values[COUNT + i] = bytes_of_string(request->tags[i].value);
        facts[COUNT + i] = (struct iam_fact){
            IAM_RESOURCE_TAG, bytes_of_string(request->tags[i].key), &values[COUNT + i], 1};
    }
    const struct iam_caller caller = {.kind = IAM_SERVICE,
                                      .account = bytes_of_string(request->account),
                                      .name = bytes_of_string(request->service)};
    const struct iam_question question = {.caller = &caller,
                                          .action = bytes_of_string(request->action),
                                          .resource = bytes_of_string(request->resource),
                                          .facts = facts,
                                          .fact_count = COUNT + request->tag_count};
    const struct iam_policies policies = {.of[IAM_OF_RESOURCE] = {&policy, 1}};
    return iam_decide(&policies, &question);
}
