/* What native clients may do with topics: the same actions as in the SNS API. Only that API creates
 * topics and subscriptions, because it validates their endpoints and policies. */
#include "base/cleanup.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "proto/schema/topic_settings.h"

/* NULL: not for users. */
static const char *action_of(const Weir__TopicControl *in)
{
    const uint32_t replay = SUBSCRIPTION_GIVEN(REPLAY_POLICY) | SUBSCRIPTION_GIVEN(REPLAY_FROM) |
                            SUBSCRIPTION_GIVEN(REPLAY_UNTIL);
    switch ((unsigned)in->action) {
    case WEIR__TOPIC_CONTROL__ACTION__GET:
        return "sns:GetTopicAttributes";
    case WEIR__TOPIC_CONTROL__ACTION__LIST:
        return "sns:ListTopics";
    case WEIR__TOPIC_CONTROL__ACTION__LIST_SUBSCRIPTIONS:
        return in->name[0] == '\0' ? "sns:ListSubscriptions" : "sns:ListSubscriptionsByTopic";
    case WEIR__TOPIC_CONTROL__ACTION__SET_SUBSCRIPTION:
        return in->given == replay ? "sns:SetSubscriptionAttributes" : NULL;
    case WEIR__TOPIC_CONTROL__ACTION__STATUS:
        return "weir:DescribeCluster";
    case WEIR__TOPIC_CONTROL__ACTION__ISOLATE:
    case WEIR__TOPIC_CONTROL__ACTION__ROTATE_KEY:
        return "weir:OperateCluster";
    default:
        return NULL;
    }
}

bool judge_topic_control(struct controller *c, struct session_call *call,
                         const Weir__TopicControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    char source[NET_SOURCE_BYTES], arn[RESOURCE_ARN_BYTES];
    struct rights_request request = {0};
    const char *action = in->topic == 0 ? action_of(in) : NULL;
    if (action == NULL) {
        session_reply_error(call, STATUS_DENIED, NULL, "users do this through the SNS API");
        return false;
    }
    rights_add_caller(c, call, &request, source);
    if (strncmp(action, "sns:", 4) != 0) {
        return rights_require(c, call, request, action, "*");
    }
    const char *name =
        in->action == WEIR__TOPIC_CONTROL__ACTION__LIST || in->name[0] == '\0' ? "*" : in->name;
    const Weir__TopicRow *row = db_topic_find(c->db, 0, name, &arena);
    struct rights_key key = {.via = arn};
    (void)rights_aim(&request, bytes_of_string("topic"), name, &(struct rights_named){.topic = row},
                     arn);
    if (row != NULL && in->action == WEIR__TOPIC_CONTROL__ACTION__SET_SUBSCRIPTION) {
        key.stream = watch_attributes(c->watch, row->places[row->n_places - 1]->stream);
        key.name = row->settings->key; /* a replay reveals messages */
    }
    return rights_require(c, call, request, action, arn) &&
           rights_require_key(c, call, "kms:Decrypt", key);
}
