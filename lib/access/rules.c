#include <string.h>
#include <strings.h>

#include "lib/access/native.h"
#include "lib/access/private.h"

#define NEED(role, kind, action)       LINE(action, ACCESS_##role, ARN_##kind, 0)
#define SHARED(role, kind, action)     LINE(action, ACCESS_##role, ARN_##kind, NEED_SHARED)
#define IF_TAGS(role, kind, action)    LINE(action, ACCESS_##role, ARN_##kind, NEED_IF_TAGS)
#define KEY(role, kind, action)        LINE(action, ACCESS_##role, ARN_##kind, NEED_ON_KEY)
#define NOT_DENIED(role, kind, action) LINE(action, ACCESS_##role, ARN_##kind, NEED_NOT_DENIED)
#define NATIVE(role, kind, action)     LINE(action, ACCESS_##role, ARN_##kind, NEED_NATIVE)
#define KEY_NOT_DENIED(role, kind, action) \
    LINE(action, ACCESS_##role, ARN_##kind, NEED_ON_KEY | NEED_NOT_DENIED)
#define SHARED_NOT_DENIED(role, kind, action) \
    LINE(action, ACCESS_##role, ARN_##kind, NEED_SHARED | NEED_NOT_DENIED)
#define TAGS_NOT_DENIED(role, kind, action) \
    LINE(action, ACCESS_##role, ARN_##kind, NEED_IF_TAGS | NEED_NOT_DENIED)
#define ALL_KEYS(role, kind, action) \
    LINE(action, ACCESS_##role, ARN_##kind, NEED_ON_KEY | NEED_FORMER_KEYS)
#define LINE(...)   \
    {               \
        __VA_ARGS__ \
    }
#define RULE(name, ...) [ACCESS_##name] = {#name, (const struct need[]){__VA_ARGS__, {0}}},

const struct rule access_rules[ACCESS_RULES] = {
    [ACCESS_NO_RULE] = {"", (const struct need[]){{0}}},
#include "lib/access/operations.def"
};

const struct owner_action access_owner_actions[] = {
    {ARN_DELIVERY, "kinesis:PutRecord", "firehose:PutRecord"},
    {ARN_DELIVERY, "kinesis:PutRecords", "firehose:PutRecordBatch"},
    {ARN_DELIVERY, "kinesis:DeleteStream", "firehose:DeleteDeliveryStream"},
    {ARN_DELIVERY, "kinesis:StartStreamEncryption", "firehose:StartDeliveryStreamEncryption"},
    {ARN_DELIVERY, "kinesis:StopStreamEncryption", "firehose:StopDeliveryStreamEncryption"},
    {ARN_MAPPING, "firehose:DescribeDeliveryStream", "lambda:GetEventSourceMapping"},
    {ARN_MAPPING, "firehose:UpdateDestination", "lambda:UpdateEventSourceMapping"},
    {ARN_MAPPING, "firehose:DeleteDeliveryStream", "lambda:DeleteEventSourceMapping"},
    {ARN_MAPPING, "firehose:ListTagsForDeliveryStream", "lambda:ListTags"},
    {ARN_CHANNEL, "firehose:DescribeDeliveryStream", "kinesis:DescribeChannel"},
    {ARN_CHANNEL, "firehose:UpdateDestination", "kinesis:UpdateChannel"},
    {ARN_CHANNEL, "firehose:DeleteDeliveryStream", "kinesis:DeleteChannel"},
    {ARN_TABLE, "weir:ResetApplication", "dynamodb:UpdateItem"},
    {ARN_TABLE, "weir:DeleteApplication", "dynamodb:DeleteTable"},
    {0},
};

const struct access_implied access_details[DETAILS] = {
    [DETAIL_CONSUMERS] = {"kinesis:ListShards", "to see consumers", "kinesis:ListStreamConsumers",
                          IMPLIED_BY_DESCRIPTION},
    [DETAIL_STREAM_TAGS] = {"kinesis:ListShards", "to see tags", "kinesis:ListTagsForStream",
                            IMPLIED_BY_DESCRIPTION},
    [DETAIL_DELIVERY_TAGS] = {"firehose:DescribeDeliveryStream", "to see tags",
                              "firehose:ListTagsForDeliveryStream", IMPLIED_BY_DESCRIPTION},
    [DETAIL_SQL_TAGS] = {"kinesisanalytics:DescribeApplication", "to see tags",
                         "kinesisanalytics:ListTagsForResource", IMPLIED_BY_DESCRIPTION},
};

void access_each_implied(void (*visit)(void *context, const struct access_implied *implied),
                         void *context)
{
    for (const struct rule *rule = access_rules; rule < access_rules + ACCESS_RULES; rule++) {
        for (const struct need *need = rule->needs; need->action != NULL; need++) {
            const char *when = (need->flags & NEED_IF_TAGS) != 0  ? "with tags"
                               : (need->flags & NEED_ON_KEY) != 0 ? "with a customer managed key"
                                                                  : "";
            if ((need->flags & (NEED_NOT_DENIED | NEED_NATIVE)) != 0) {
                visit(context, &(struct access_implied){rule->needs->action, when, need->action,
                                                        IMPLIED_BY_RULE});
            }
        }
    }
    for (size_t i = 0; i < DETAILS; i++) {
        visit(context, &access_details[i]);
    }
    for (const struct owner_action *pair = access_owner_actions; pair->own != NULL; pair++) {
        const char *when = pair->owner == ARN_DELIVERY  ? "on a stream firehose.*"
                           : pair->owner == ARN_MAPPING ? "on a delivery mapping.*"
                           : pair->owner == ARN_TABLE   ? "on an application of KCL"
                                                        : "on a delivery channel.*";
        visit(context,
              &(struct access_implied){pair->own, when, pair->of_owner,
                                       pair->owner == ARN_DELIVERY ? IMPLIED_BY_FIREHOSE_STREAM
                                                                   : IMPLIED_BY_OWNER});
    }
}

unsigned access_roles(enum access_rule rule)
{
    unsigned roles = 0;
    for (const struct need *need = access_rules[rule].needs; need->action != NULL; need++) {
        roles |= 1u << need->role;
    }
    return roles;
}

const char *access_action(enum access_rule rule)
{
    return rule == ACCESS_NO_RULE ? "this operation" : access_rules[rule].needs->action;
}

enum arn_kind access_kind(enum access_rule rule)
{
    return access_rules[rule].needs->kind;
}

const char *access_key_action(enum access_rule rule)
{
    const struct need *need = access_rules[rule].needs;
    while (need->action != NULL &&
           (need->role != ACCESS_OWN ||
            (need->flags & (NEED_ON_KEY | NEED_NOT_DENIED)) != NEED_ON_KEY)) {
        need++;
    }
    return need->action;
}

bool rule_is_of_kinesis(const struct rule *rule)
{
    return strncmp(rule->name, "kinesis_", strlen("kinesis_")) == 0;
}

enum iam_scope need_policy_scope(const struct need *need)
{
    if ((need->flags & NEED_SHARED) != 0) {
        return IAM_ALL_STATEMENTS;
    }
    if (strcmp(need->action, "kinesis:CreateStream") == 0 ||
        strcmp(need->action, "kinesis:CreateQueue") == 0 ||
        strcmp(need->action, "kinesis:ListStreams") == 0) {
        return IAM_NO_STATEMENTS; /* they are about no existing resource */
    }
    if (strcmp(need->action, "kinesis:DeleteStream") == 0 ||
        strcmp(need->action, "kinesis:DeleteQueue") == 0 ||
        strcmp(need->action, "kinesis:DecreaseStreamRetentionPeriod") == 0 ||
        strcmp(need->action, "weir:EraseRecords") == 0 ||
        strcmp(need->action, "kinesis:StopStreamEncryption") == 0) {
        return IAM_DENIALS; /* they remove records or their encryption */
    }
    /* Somebody must remain who can replace the policy. */
    return strstr(need->action, "ResourcePolicy") != NULL ? IAM_PERSONAL_DENIALS
                                                          : IAM_SPECIFIC_DENIALS;
}

static bool is_under_kinesis_policy(const struct need *need)
{
    return (need->flags & NEED_ON_KEY) == 0 &&
           (need->kind == ARN_STREAM || need->kind == ARN_CONSUMER ||
            need->kind == ARN_STREAM_QUEUE);
}

enum iam_scope access_policy_scope(const char *action)
{
    for (const struct rule *rule = access_rules; rule < access_rules + ACCESS_RULES; rule++) {
        for (const struct need *need = rule->needs; need->action != NULL; need++) {
            if (is_under_kinesis_policy(need) && strcasecmp(need->action, action) == 0 &&
                rule_is_of_kinesis(rule)) {
                return need_policy_scope(need);
            }
        }
    }
    return IAM_NO_STATEMENTS;
}

bool access_action_is_shared(const char *action)
{
    return access_policy_scope(action) == IAM_ALL_STATEMENTS;
}

bool access_policy_denies_changes(const struct iam_policy *policy)
{
    struct iam_extents extents = {0};
    for (const struct rule *rule = access_rules; rule < access_rules + ACCESS_RULES; rule++) {
        for (const struct need *need = rule->needs; need->action != NULL; need++) {
            enum iam_scope scope =
                is_under_kinesis_policy(need) ? need_policy_scope(need) : IAM_NO_STATEMENTS;
            if (scope != IAM_ALL_STATEMENTS && scope != IAM_NO_STATEMENTS) {
                iam_add_extents(policy, need->action, &extents);
            }
        }
    }
    return extents.denied != IAM_NOWHERE;
}
