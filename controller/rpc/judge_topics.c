/* What native clients may do with topics: the same actions as in the SNS API. Only that API creates
 * topics and subscriptions, because it validates their endpoints and policies. Operators may import. */
#include "controller/rpc/judgment.h"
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

/* An import leads the topic's messages somewhere, and an export shows the queries of URLs. */
static bool judge_bulk(struct judgment *j, const Weir__TopicControl *in)
{
    return (in->action != WEIR__TOPIC_CONTROL__ACTION__IMPORT &&
            in->action != WEIR__TOPIC_CONTROL__ACTION__EXPORT) ||
           (judge_rule(j, ACCESS_sns_Subscribe,
                       rights_resource(j->c, ARN_TOPIC, in->name, j->arena)) &&
            judge_no_more(j, ACCESS_SOURCE) && judge_no_more(j, ACCESS_DESTINATION) &&
            judge_no_more(j, ACCESS_DEAD_LETTERS));
}

bool judge_topic_control(struct judgment *j, const Weir__TopicControl *in)
{
    enum access_rule rule = in->topic == 0 ? rule_of(in) : ACCESS_NO_RULE;
    if (rule == ACCESS_NO_RULE) {
        return judge_reject(j, STATUS_DENIED, "users do this through the SNS API");
    }
    const char *name = rule == ACCESS_sns_ListTopics || in->name[0] == '\0' ? "*" : in->name;
    const struct access_resource own = rights_resource(j->c, access_kind(rule), name, j->arena);
    return judge_rule(j, rule, own) && judge_bulk(j, in) &&
           (rule != ACCESS_sns_SetSubscriptionAttributes ||
            (judge_resource(j, ACCESS_SOURCE, own) && judge_no_more(j, ACCESS_DEAD_LETTERS)));
}
