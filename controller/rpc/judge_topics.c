/* What native clients may do with topics: the same actions as in the SNS API. Only that API creates
 * topics and subscriptions, because it validates their endpoints and policies. Operators may import. */
#include "controller/rpc/judgment.h"
#include "controller/rpc/topics.h"
#include "lib/topics/endpoint.h"
#include "lib/topics/subscription_line.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/topic_settings.h"

/* ACCESS_NO_RULE: not for users. */
static enum access_rule rule_of(const Weir__TopicControl *in)
{
    const uint32_t replay = SUBSCRIPTION_GIVEN(REPLAY_POLICY) | SUBSCRIPTION_GIVEN(REPLAY_FROM) |
                            SUBSCRIPTION_GIVEN(REPLAY_UNTIL);
    switch ((unsigned)in->action) {
    case WEIR__TOPIC_CONTROL__ACTION__GET:
        return ACCESS_sns_GetTopicAttributes;
    case WEIR__TOPIC_CONTROL__ACTION__LIST:
        return ACCESS_sns_ListTopics;
    case WEIR__TOPIC_CONTROL__ACTION__LIST_SUBSCRIPTIONS:
        return in->name[0] == '\0' ? ACCESS_sns_ListSubscriptions
                                   : ACCESS_sns_ListSubscriptionsByTopic;
    case WEIR__TOPIC_CONTROL__ACTION__EXPORT:
        return in->name[0] == '\0' ? ACCESS_NO_RULE : ACCESS_sns_ListSubscriptionsByTopic;
    case WEIR__TOPIC_CONTROL__ACTION__SET_SUBSCRIPTION:
        return in->given == replay ? ACCESS_sns_SetSubscriptionAttributes : ACCESS_NO_RULE;
    case WEIR__TOPIC_CONTROL__ACTION__STATUS:
        return ACCESS_weir_DescribeCluster;
    case WEIR__TOPIC_CONTROL__ACTION__IMPORT:
    case WEIR__TOPIC_CONTROL__ACTION__ISOLATE:
    case WEIR__TOPIC_CONTROL__ACTION__ROTATE_KEY:
        return ACCESS_weir_OperateCluster;
    default:
        return ACCESS_NO_RULE;
    }
}

/* Conditions see its protocol and endpoint, as in Subscribe. Only a denial enters the audit log,
 * unless it is the call's first row. */
static bool judge_row(struct judgment *j, struct access_resource topic,
                      const Weir__SubscriptionRow *row, uint32_t line, bool is_first)
{
    const char *protocol = subscription_protocol_name(row);
    const struct bytes name = bytes_of_string(protocol), given = bytes_of_string(row->endpoint);
    struct endpoint endpoint = {.bare = given};
    bool is_url = row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP ||
                  row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS;
    const char *wrong = is_url ? endpoint_parse(given, protocol, j->arena, &endpoint) : NULL;
    const struct iam_fact facts[] = {{IAM_SNS_PROTOCOL, .values = &name, 1},
                                     {IAM_SNS_ENDPOINT, .values = &endpoint.bare, 1}};
    struct access_caller caller = j->caller;
    char why[RIGHTS_TEXT_BYTES];
    caller.by.facts = facts;
    caller.by.fact_count = sizeof(facts) / sizeof(*facts);
    enum status status = STATUS_OK;
    if (wrong != NULL) {
        status = STATUS_INVALID;
    } else if (is_first || !access_probe(&caller, ACCESS_sns_Subscribe, &topic)) {
        status =
            access_status(access_decide(&caller, ACCESS_sns_Subscribe, ACCESS_OWN, &topic, why));
    }
    if (status != STATUS_OK) {
        session_reply_error(j->call, status, NULL, "line %u: %s", line,
                            wrong != NULL ? wrong : why);
    }
    return status == STATUS_OK;
}

/* An import leads the topic's messages somewhere. Users import only URLs, which have no further roles. */
static bool judge_import(struct judgment *j, const Weir__TopicControl *in)
{
    const struct access_resource topic = rights_resource(j->c, ARN_TOPIC, in->name, j->arena);
    const Weir__TopicImport *bulk =
        weir__topic_import__unpack(IN_ARENA(j->arena), in->bulk.len, in->bulk.data);
    if (j->arena->failed || bulk == NULL || bulk->n_rows > TOPIC_PAGE_ROWS ||
        bulk->n_lines != bulk->n_rows) {
        return judge_reject(j, STATUS_INVALID, "the import is malformed");
    }
    bool is_allowed = bulk->n_rows > 0 || judge_also(j, ACCESS_sns_Subscribe, topic, "");
    for (size_t i = 0; is_allowed && i < bulk->n_rows; i++) {
        is_allowed = judge_row(j, topic, bulk->rows[i], bulk->lines[i], i == 0);
    }
    return is_allowed;
}

/* An export has the queries of all URLs, which only the topic's managers see. */
static bool judge_export(struct judgment *j, struct access_resource topic)
{
    return judge_rule(j, ACCESS_sns_SetTopicAttributes, topic) &&
           judge_rule(j, ACCESS_sns_Subscribe, topic) && judge_no_more(j, ACCESS_SOURCE) &&
           judge_no_more(j, ACCESS_DESTINATION) && judge_no_more(j, ACCESS_DEAD_LETTERS);
}

bool judge_topic_control(struct judgment *j, const Weir__TopicControl *in)
{
    enum access_rule rule = in->topic == 0 ? rule_of(in) : ACCESS_NO_RULE;
    if (rule == ACCESS_NO_RULE) {
        return judge_reject(j, STATUS_DENIED, "users do this through the SNS API");
    }
    const char *name = rule == ACCESS_sns_ListTopics || in->name[0] == '\0' ? "*" : in->name;
    const struct access_resource own = rights_resource(j->c, access_kind(rule), name, j->arena);
    return judge_rule(j, rule, own) &&
           (in->action != WEIR__TOPIC_CONTROL__ACTION__IMPORT || judge_import(j, in)) &&
           (in->action != WEIR__TOPIC_CONTROL__ACTION__EXPORT || judge_export(j, own)) &&
           (rule != ACCESS_sns_SetSubscriptionAttributes ||
            (judge_resource(j, ACCESS_SOURCE, own) && judge_no_more(j, ACCESS_DEAD_LETTERS)));
}
