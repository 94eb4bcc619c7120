/* Permissions: what every service's question to the policies has in common. */
#include <stdio.h>

#include "base/check.h"
#include "broker/gateway/private.h"

struct rights_request gateway_rights_request(struct gateway_request *r, const char *action,
                                             const char *resource)
{
    CHECK(r->http != NULL && r->entry->signing != SIGNING_SERVICES);
    if (r->who.name == NULL &&
        !rights_signer(r->caller.principal, r->caller.token, &r->arena, &r->who)) {
        r->who = (struct rights_caller){.kind = RIGHTS_USER, .name = ""}; /* has no permissions */
    }
    return (struct rights_request){.caller = r->who,
                                   .id = r->id,
                                   .is_probe = r->is_probing,
                                   .action = action,
                                   .resource = resource,
                                   .account = gateway_account(r->gateway),
                                   .region = gateway_region(r->gateway),
                                   .source = r->http->source,
                                   .door = r->http->door,
                                   .is_secure = r->http->tls,
                                   .now_ms = gateway_wall_ms(r->gateway),
                                   .user_agent = gateway_header(r, "user-agent"),
                                   .referer = gateway_header(r, "referer")};
}

/* False: the request has been rejected. */
static bool decide(struct gateway_request *r, struct rights_request *request)
{
    struct iam_decision decision = rights_decide(r->options->rights, request);
    if (!decision.is_allowed) {
        char text[RIGHTS_TEXT_BYTES];
        rights_refusal(request, &decision, text);
        gateway_reject(r, r->protocol == AWS_QUERY ? EXCEPTION_FORBIDDEN : EXCEPTION_ACCESS_DENIED,
                       "%s", text);
    }
    return decision.is_allowed;
}

bool gateway_allows(struct gateway_request *r, const char *action, const char *resource)
{
    struct rights_request request = gateway_rights_request(r, action, resource);
    return decide(r, &request);
}

/* `stream` is NULL if it does not exist. */
static bool allows_on_stream(struct gateway_request *r, const char *action, const char *arn,
                             const Weir__StreamAttributes *stream)
{
    struct rights_request request = gateway_rights_request(r, action, arn);
    if (stream != NULL) {
        request.resource_tags = stream->tags;
        request.resource_tag_count = stream->n_tags;
        rights_add_policy(&request, 0, stream->policy, stream->policy_binds);
    }
    return decide(r, &request);
}

bool gateway_allows_reading(struct gateway_request *r, const char *stream)
{
    const char *account = gateway_account(r->gateway), *region = gateway_region(r->gateway);
    const struct route_stream *found = route_stream_by_name(r->options->route, stream);
    const Weir__StreamAttributes *attributes = found == NULL ? NULL : found->attributes;
    char arn[RIGHTS_ARN_BYTES], key[RIGHTS_ARN_BYTES];
    (void)snprintf(arn, sizeof(arn), "arn:aws:kinesis:%s:%s:stream/%s", region, account, stream);
    bool has_key = attributes != NULL && rights_key_arn(attributes, account, region, key);
    return allows_on_stream(r, "kinesis:GetShardIterator", arn, attributes) &&
           allows_on_stream(r, "kinesis:GetRecords", arn, attributes) &&
           (!has_key || gateway_allows(r, "kms:Decrypt", key));
}

bool gateway_allows_passing(struct gateway_request *r, const char *role, const char *service)
{
    const struct bytes to = bytes_of_string(service);
    const struct iam_fact fact = {.key = IAM_PASSED_TO_SERVICE, .values = &to, .count = 1};
    char arn[RIGHTS_ARN_BYTES];
    (void)snprintf(arn, sizeof(arn), "arn:aws:iam::%s:role/%s", gateway_account(r->gateway), role);
    struct rights_request request = gateway_rights_request(r, "iam:PassRole", arn);
    request.facts = &fact;
    request.fact_count = 1;
    return decide(r, &request);
}
