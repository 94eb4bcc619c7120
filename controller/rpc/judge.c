/* What native clients may ask of controllers: the same rights as those of clients of the Kinesis
 * API. Brokers are not judged, whom they ask for was. */
#include <stdio.h>

#include "controller/rpc/internal.h"
#include "lib/iam/rights/rights.h"

enum about { STREAM, APPLICATION, CLUSTER };

struct judged {
    const char *action; /* NULL: everybody may */
    enum about about;
    const char *name;
};

/* ---- changes of streams, in the words of Kinesis ---- */

static const char *retention_action(struct controller *c, const char *stream, uint32_t hours)
{
    struct db_stream row;
    return db_stream_find(c->db, stream, &row) && hours < row.retention_hours
               ? "kinesis:DecreaseStreamRetentionPeriod"
               : "kinesis:IncreaseStreamRetentionPeriod";
}

static const char *reshard_action(const Weir__Reshard *in)
{
    return in->kind_case == WEIR__RESHARD__KIND_SPLIT   ? "kinesis:SplitShard"
           : in->kind_case == WEIR__RESHARD__KIND_MERGE ? "kinesis:MergeShards"
                                                        : "kinesis:UpdateShardCount";
}

static const char *control_action(struct controller *c, const Weir__StreamControl *in)
{
    switch ((unsigned)in->kind_case) {
    case WEIR__STREAM_CONTROL__KIND_RETENTION:
        return retention_action(c, in->name, in->retention->hours);
    case WEIR__STREAM_CONTROL__KIND_MONITORING:
        return in->monitoring->enable != 0 ? "kinesis:EnableEnhancedMonitoring"
                                           : "kinesis:DisableEnhancedMonitoring";
    case WEIR__STREAM_CONTROL__KIND_MAX_RECORD:
        return "kinesis:UpdateMaxRecordSize";
    case WEIR__STREAM_CONTROL__KIND_ENCRYPTION:
        return in->encryption->encrypt ? "kinesis:StartStreamEncryption"
                                       : "kinesis:StopStreamEncryption";
    case WEIR__STREAM_CONTROL__KIND_WARM:
        return "kinesis:UpdateStreamWarmThroughput";
    case WEIR__STREAM_CONTROL__KIND_TAGS:
        return in->tags->n_remove > 0 ? "kinesis:RemoveTagsFromStream" : "kinesis:AddTagsToStream";
    case WEIR__STREAM_CONTROL__KIND_POLICY:
        return in->policy->policy[0] != '\0' ? "kinesis:PutResourcePolicy"
                                             : "kinesis:DeleteResourcePolicy";
    case WEIR__STREAM_CONTROL__KIND_REGISTER_CONSUMER:
        return "kinesis:RegisterStreamConsumer";
    case WEIR__STREAM_CONTROL__KIND_DEREGISTER_CONSUMER:
        return "kinesis:DeregisterStreamConsumer";
    case WEIR__STREAM_CONTROL__KIND_DELETE_STREAM:
        return "kinesis:DeleteStream";
    case WEIR__STREAM_CONTROL__KIND_ACCOUNT:
    case WEIR__STREAM_CONTROL__KIND_LIMITS:
        return "kinesis:UpdateAccountSettings";
    default: /* what Kinesis does not have is part of how a stream works */
        return "kinesis:UpdateStreamMode";
    }
}

static const char *app_action(const Weir__AppControl *in)
{
    return in->action == WEIR__APP_CONTROL__ACTION__RESET    ? "weir:ResetApplication"
           : in->action == WEIR__APP_CONTROL__ACTION__DELETE ? "weir:DeleteApplication"
           : in->action == WEIR__APP_CONTROL__ACTION__ADOPT  ? "weir:ConsumeApplication"
                                                             : "weir:DescribeApplication";
}

/* ---- calls ---- */

static struct judged judged_as(struct controller *c, enum rpc_method method,
                               const ProtobufCMessage *in)
{
    const void *body = in;
    switch ((unsigned)method) {
    case RPC_CREATE_STREAM:
        return (struct judged){"kinesis:CreateStream", STREAM,
                               ((const Weir__CreateStream *)body)->name};
    case RPC_DELETE_STREAM:
        return (struct judged){"kinesis:DeleteStream", STREAM,
                               ((const Weir__DeleteStream *)body)->name};
    case RPC_CHANGE_RETENTION: {
        const Weir__ChangeRetention *change = body;
        return (struct judged){retention_action(c, change->name, change->retention_hours), STREAM,
                               change->name};
    }
    case RPC_RESHARD:
        return (struct judged){reshard_action(body), STREAM, ((const Weir__Reshard *)body)->name};
    case RPC_STREAM_CONTROL: {
        const char *name = ((const Weir__StreamControl *)body)->name;
        return (struct judged){control_action(c, body), name[0] == '\0' ? CLUSTER : STREAM, name};
    }
    case RPC_LEASE_SYNC:
        return (struct judged){"weir:ConsumeApplication", APPLICATION,
                               ((const Weir__LeaseSync *)body)->application};
    case RPC_LEASE_CHECKPOINT:
        return (struct judged){"weir:ConsumeApplication", APPLICATION,
                               ((const Weir__LeaseCheckpoint *)body)->application};
    case RPC_APP_CONTROL: {
        const Weir__AppControl *control = body;
        return (struct judged){app_action(control),
                               control->application[0] == '\0' ? CLUSTER : APPLICATION,
                               control->application};
    }
    case RPC_CLUSTER_STATUS:
    case RPC_MOVES_STATUS:
    case RPC_BALANCE_STATUS:
        return (struct judged){"weir:DescribeCluster", CLUSTER, ""};
    default:
        return (struct judged){0};
    }
}

static void write_resource(const struct controller *c, const struct judged *judged,
                           char out[RIGHTS_ARN_BYTES])
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    bool is_stream = judged->about == STREAM;
    if (judged->about == CLUSTER) {
        (void)snprintf(out, RIGHTS_ARN_BYTES, "*");
    } else {
        (void)snprintf(out, RIGHTS_ARN_BYTES, "arn:aws:%s:%s:%s:%s/%.128s",
                       is_stream ? "kinesis" : "weir", settings->region, settings->account_id,
                       is_stream ? "stream" : "application", judged->name);
    }
}

bool judge_call(struct controller *c, struct session_call *call, const ProtobufCMessage *in)
{
    char arn[RIGHTS_ARN_BYTES], source[NET_SOURCE_BYTES], text[RIGHTS_TEXT_BYTES];
    struct judged judged =
        call->caller.role == RPC_ROLE_USER ? judged_as(c, call->method, in) : (struct judged){0};
    if (judged.action == NULL) {
        return true;
    }
    write_resource(c, &judged, arn);
    struct rights_request request = {.action = judged.action, .resource = arn};
    struct db_stream row;
    Weir__StreamAttributes *attributes = NULL;
    if (judged.about == STREAM && db_stream_find(c->db, judged.name, &row)) {
        attributes = db_attributes_get(c->db, row.id);
    }
    if (attributes != NULL) {
        request.resource_tags = attributes->tags;
        request.resource_tag_count = attributes->n_tags;
    }
    struct iam_decision decision = rights_judge(c, call, &request, source);
    weir__stream_attributes__free_unpacked(attributes, NULL);
    if (!decision.is_allowed) {
        rights_refusal(&request, &decision, text);
        session_reply_error(call, STATUS_DENIED, NULL, "%s", text);
    }
    return decision.is_allowed;
}
