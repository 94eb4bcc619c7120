#include "controller/context/flows.h"

#include "base/cleanup.h"
#include "controller/context/rights.h"
#include "lib/delivery/spec/spec.h"

static bool may(struct controller *c, const struct session_call *call, enum access_rule rule,
                enum arn_kind kind, const char *name)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct access_resource resource = rights_resource(c, kind, name, &arena);
    return !arena.failed && rights_probe(c, call, rule, resource);
}

/* The cluster's own work may name a resource. */
static bool sees_subject(struct controller *c, const struct session_call *call,
                         const Weir__Flow *flow)
{
    const char *role = flow->detail;
    if (strcmp(role, FLOW_ROLE_RESHARD) == 0 || strcmp(role, FLOW_ROLE_RESTORE) == 0 ||
        strcmp(role, FLOW_ROLE_STREAM) == 0) {
        return rights_see(c, call, flow->name, NULL);
    }
    if (strcmp(role, FLOW_ROLE_QUEUE) == 0) {
        return may(c, call, ACCESS_sqs_GetQueueAttributes, ARN_QUEUE, flow->name);
    }
    if (strcmp(role, FLOW_ROLE_TOPIC) == 0) {
        return may(c, call, ACCESS_sns_ListSubscriptionsByTopic, ARN_TOPIC, flow->name);
    }
    return strcmp(role, FLOWS_KEY_RING) != 0; /* it names any resource */
}

/* A user needs the permission that shows the same lag and errors elsewhere. */
bool flows_is_visible(struct controller *c, const struct session_call *call, const Weir__Flow *flow)
{
    const char *name = flow->name;
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    switch ((unsigned)flow->kind) {
    case FLOW_KIND(APP):
    case FLOW_KIND(KCL):
    case FLOW_KIND(KAFKA):
        return (flow->kind == FLOW_KIND(KAFKA) ? rights_see_group(c, call, name)
                                               : rights_see_application(c, call, name)) &&
               (flow->source[0] == '\0' || rights_see(c, call, flow->source, NULL)) &&
               (flow->abandoned[0] == '\0' || rights_see(c, call, flow->abandoned, NULL));
    case FLOW_KIND(DELIVERY):
        return may(c, call, ACCESS_firehose_DescribeDeliveryStream, ARN_DELIVERY, name);
    case FLOW_KIND(SQL):
        return may(c, call, ACCESS_kinesisanalytics_DescribeApplication, ARN_SQL, name);
    case FLOW_KIND(SUBSCRIPTION):
    case FLOW_KIND(FIFO_TOPIC):
        return may(c, call, ACCESS_sns_ListSubscriptionsByTopic, ARN_TOPIC, name);
    case FLOW_KIND(QUEUE):
    case FLOW_KIND(DEAD_LETTERS):
    case FLOW_KIND(REDRIVE):
        return may(c, call,
                   strchr(name, '/') != NULL ? ACCESS_kinesis_DescribeQueue
                                             : ACCESS_sqs_GetQueueAttributes,
                   ARN_QUEUE, name);
    case FLOW_KIND(ARCHIVE):
        return rights_probe(c, call, ACCESS_weir_DescribeCluster, access_cluster) &&
               (name[0] == '\0' || rights_see(c, call, name, NULL));
    case FLOW_KIND(TOPICS):
    case FLOW_KIND(LEDGER):
    case FLOW_KIND(WORKER):
        return rights_probe(c, call, ACCESS_weir_DescribeCluster, access_cluster) &&
               (flow->kind != FLOW_KIND(WORKER) || sees_subject(c, call, flow)) &&
               (flow->kind != FLOW_KIND(TOPICS) || flow->detail[0] == '\0' ||
                may(c, call, ACCESS_sns_ListSubscriptionsByTopic, ARN_TOPIC, flow->detail));
    default:
        return false;
    }
}

void flows_add_failure(struct controller *c, const char *role, const char *name, uint64_t lane,
                       const char *sentence)
{
    flow_track_lane(
        c->flows, flow_track(c->flows, FLOW_KIND(WORKER), name, role),
        &(struct flow_lane){.id = lane, .error = sentence, .is_failing = true, .is_lasting = true});
}

uint64_t flows_stalled_ms(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                          uint64_t lane)
{
    char id[FLOW_ID_BYTES];
    flow_id(kind, name, "", id);
    const struct flow *flow = flow_tracker_find(c->flows, id);
    if (flow == NULL && strncmp(name, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) == 0) {
        flow_id(FLOW_KIND(DELIVERY), name + strlen(SPEC_APPLICATION), "", id);
        flow = flow_tracker_find(c->flows, id);
    }
    return flow == NULL ? 0 : flow_lane_stalled_ms(c->flows, flow, lane);
}
