/* Permissions: what every service's question to the policies has in common. */
#include "broker/gateway/authorize.h"

#include <stdio.h>

#include "base/check.h"
#include "broker/gateway/private.h"

struct rights_request gateway_rights_request(struct gateway_request *r, const char *action,
                                             const char *resource)
{
    CHECK(r->entry->signing != SIGNING_SERVICES);
    if (r->http == NULL) { /* the client has left while its request waited: nothing is allowed */
        return (struct rights_request){
            .caller = {.kind = RIGHTS_SESSION, .name = "", .session = ""},
            .is_probe = true,
            .action = action,
            .resource = resource,
            .account = gateway_account(r->gateway),
            .region = r->caller.region};
    }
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
                                   .region = r->caller.region,
                                   .source = r->http->source,
                                   .door = r->http->door,
                                   .is_secure = r->http->tls,
                                   .now_ms = gateway_wall_ms(r->gateway),
                                   .user_agent = gateway_header(r, "user-agent"),
                                   .referer = gateway_header(r, "referer")};
}

static void reject(struct gateway_request *r, const struct rights_request *request,
                   const struct iam_decision *decision)
{
    char text[RIGHTS_TEXT_BYTES];
    rights_refusal(request, decision, text);
    gateway_reject(r, r->protocol == AWS_QUERY ? EXCEPTION_FORBIDDEN : EXCEPTION_ACCESS_DENIED,
                   "%s", text);
}

bool gateway_authorize(struct gateway_request *r, struct rights_request *request)
{
    if (r->arena.failed) { /* facts may be missing */
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return false;
    }
    struct iam_decision decision = rights_decide(r->options->rights, request);
    if (!decision.is_allowed) {
        reject(r, request, &decision);
    }
    return decision.is_allowed;
}

enum gateway_verdict gateway_authorize_partly(struct gateway_request *r, const char *action,
                                              const char *resource)
{
    struct rights_request request = gateway_rights_request(r, action, resource);
    request.is_partial = true;
    struct iam_decision decision = rights_decide(r->options->rights, &request);
    if (decision.why == IAM_INCOMPLETE) {
        return GATEWAY_NEEDS_FACTS;
    }
    if (!decision.is_allowed) {
        reject(r, &request, &decision);
    }
    return decision.is_allowed ? GATEWAY_ALLOWED : GATEWAY_DENIED;
}

static char *member_text(struct gateway_request *r, const struct value *of, const char *name)
{
    struct bytes copy = arena_copy(&r->arena, value_bytes(of, name));
    return (char *)(uintptr_t)(copy.data == NULL ? "" : (const char *)copy.data);
}

size_t gateway_read_tags(struct gateway_request *r, const struct value *list,
                         Weir__Tag *const **out)
{
    size_t count = 0, most = (size_t)value_count(list) + 1;
    Weir__Tag *tag = arena_take(&r->arena, most * sizeof(*tag));
    Weir__Tag **tags = arena_take(&r->arena, most * sizeof(Weir__Tag *));
    VALUE_FOR_EACH(item, tag == NULL || tags == NULL ? NULL : list)
    {
        weir__tag__init(&tag[count]);
        tag[count].key = member_text(r, item, "Key");
        tag[count].value = member_text(r, item, "Value");
        tags[count] = &tag[count];
        count++;
    }
    *out = tags;
    return count;
}

void gateway_add_request_tags(struct gateway_request *r, const struct value *in,
                              struct rights_request *request)
{
    const struct value *keys = value_get(in, "TagKeys");
    struct bytes *texts = arena_take(&r->arena, ((size_t)value_count(keys) + 1) * sizeof(*texts));
    request->request_tag_count =
        gateway_read_tags(r, value_get(in, "Tags"), &request->request_tags);
    VALUE_FOR_EACH(key, texts == NULL ? NULL : keys)
    {
        texts[request->tag_key_count++] = value_own_bytes(key);
    }
    request->tag_keys = texts;
}

bool gateway_allows(struct gateway_request *r, const char *action, const char *resource)
{
    struct rights_request request = gateway_rights_request(r, action, resource);
    return gateway_authorize(r, &request);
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
    return gateway_authorize(r, &request);
}

static bool allows_using(struct gateway_request *r, const char *stream, bool writes)
{
    const char *account = gateway_account(r->gateway), *region = r->caller.region;
    const struct route_stream *found = route_stream_by_name(r->options->route, stream);
    const Weir__StreamAttributes *attributes = found == NULL ? NULL : found->attributes;
    char arn[RIGHTS_ARN_BYTES], key[RIGHTS_ARN_BYTES];
    (void)snprintf(arn, sizeof(arn), "arn:aws:kinesis:%s:%s:stream/%s", region, account, stream);
    bool has_key = attributes != NULL && rights_key_arn(attributes, account, region, key);
    struct rights_request of_key =
        gateway_rights_request(r, writes ? "kms:GenerateDataKey" : "kms:Decrypt", key);
    of_key.via_stream = arn;
    of_key.via_key = has_key ? attributes->key_id : NULL;
    return (writes || allows_on_stream(r, "kinesis:GetShardIterator", arn, attributes)) &&
           allows_on_stream(r, writes ? "kinesis:PutRecords" : "kinesis:GetRecords", arn,
                            attributes) &&
           (!has_key || gateway_authorize(r, &of_key));
}

bool gateway_allows_reading(struct gateway_request *r, const char *stream)
{
    return allows_using(r, stream, false);
}

bool gateway_allows_writing(struct gateway_request *r, const char *stream)
{
    return allows_using(r, stream, true);
}

bool gateway_allows_passing(struct gateway_request *r, const char *role, const char *service)
{
    const struct bytes to = bytes_of_string(service);
    const struct iam_fact fact = {.key = IAM_PASSED_TO_SERVICE, .values = &to, .count = 1};
    char arn[RIGHTS_ARN_BYTES];
    const Weir__RightsRow *row =
        rights_find(r->options->rights, WEIR__RIGHTS_ROW__KIND__ROLE, role);
    (void)snprintf(arn, sizeof(arn), "arn:aws:iam::%s:role/%s", gateway_account(r->gateway), role);
    struct rights_request request = gateway_rights_request(r, "iam:PassRole", arn);
    request.facts = &fact;
    request.fact_count = 1;
    request.resource_tags = row == NULL ? NULL : row->tags;
    request.resource_tag_count = row == NULL ? 0 : row->n_tags;
    return gateway_authorize(r, &request);
}
