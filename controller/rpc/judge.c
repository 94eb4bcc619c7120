/* Authorizes every call before its handler runs. Policies decide for users. A broker has authorized
 * the client for whom it calls. */
#include "controller/rpc/judge.h"

#include "base/cleanup.h"
#include "base/rejected_stream.h"
#include "base/stream_name.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/health/health.h"
#include "controller/active/rights/rights.h"
#include "controller/context/context.h"
#include "controller/core/lease/lease.h"
#include "controller/rpc/judgment.h"
#include "controller/state/db/rejected.h"
#include "proto/schema/kafka_groups.h"
#include "proto/schema/site_rules.h"

/* ---- applications ---- */

/* Without its owner, which judge_checkpoints() covers for the frequent calls of workers. */
static struct access_resource application(const char *name)
{
    return (struct access_resource){.kind = ARN_APPLICATION, .name = name};
}

static bool judge_lease_sync(struct judgment *j, const Weir__LeaseSync *in)
{
    /* A worker that has lost its permissions can still free its leases: only it knows its
     * incarnation. */
    if (in->leaving && !in->join) {
        return judge_no_more(j, ACCESS_OWN);
    }
    bool is_allowed = judge_rule(j, ACCESS_weir_ConsumeApplication, application(in->application));
    /* A call with more streams is rejected by its handler. */
    for (size_t i = 0; i < in->n_streams && i < LEASE_STREAMS_MAX && is_allowed; i++) {
        is_allowed = judge_resource(j, ACCESS_SOURCE, rights_stream(j->c, in->streams[i]->name));
    }
    return is_allowed && judge_no_more(j, ACCESS_SOURCE) && judge_checkpoints(j, in->application);
}

static bool judge_lease_checkpoint(struct judgment *j, const Weir__LeaseCheckpoint *in)
{
    return judge_rule(j, ACCESS_weir_ConsumeApplication, application(in->application)) &&
           judge_no_more(j, ACCESS_SOURCE) && judge_checkpoints(j, in->application);
}

/* They are deleted with their lease table. */
static bool judge_companion_tables(struct judgment *j, const struct access_resource *own)
{
    for (size_t i = 0; own->is_lease_table && i < KCL_COMPANIONS; i++) {
        char name[KCL_COMPANION_BYTES];
        kcl_companion_name(own->name, i, name);
        if (db_table_find(j->c->db, name) != NULL &&
            !judge_resource(j, ACCESS_AFFECTED, rights_resource(j->c, ARN_TABLE, name, j->arena))) {
            return false;
        }
    }
    return judge_no_more(j, ACCESS_AFFECTED);
}

/* Its permission is the one that consumers use all day, so the change gets a record of its own. */
static bool judge_adoption(struct judgment *j, const Weir__AppControl *in,
                           struct access_resource own)
{
    bool is_allowed =
        judge_rule(j, ACCESS_weir_AdoptApplication, own) &&
        judge_resource(j, ACCESS_SOURCE,
                       rights_resource(j->c, ARN_APPLICATION, in->adopted, j->arena)) &&
        judge_checkpoints(j, in->application);
    if (is_allowed || j->task != JUDGE_DECIDES) {
        access_note(&j->caller, "weir:AdoptApplication", &own);
    }
    return is_allowed;
}

static bool judge_app_control(struct judgment *j, const Weir__AppControl *in)
{
    const struct access_resource own =
        rights_resource(j->c, ARN_APPLICATION, in->application, j->arena);
    switch (in->action) {
    case WEIR__APP_CONTROL__ACTION__LIST:
        return judge_rule(j, ACCESS_weir_ListVisibleApplications, access_cluster);
    case WEIR__APP_CONTROL__ACTION__DESCRIBE:
    case WEIR__APP_CONTROL__ACTION__DESCRIBE_UNDO:
        return judge_rule(j, ACCESS_weir_DescribeApplication, own);
    case WEIR__APP_CONTROL__ACTION__RESET:
    case WEIR__APP_CONTROL__ACTION__REMOVE_STREAM:
    case WEIR__APP_CONTROL__ACTION__UNDO:
        return judge_rule(j, ACCESS_weir_ResetApplication, own);
    case WEIR__APP_CONTROL__ACTION__DELETE:
        return judge_rule(j, ACCESS_weir_DeleteApplication, own) &&
               judge_companion_tables(j, &own) && judge_checkpoints(j, in->application);
    case WEIR__APP_CONTROL__ACTION__ADOPT:
        return judge_adoption(j, in, own);
    case WEIR__APP_CONTROL__ACTION__NONE:
    case _WEIR__APP_CONTROL__ACTION_IS_INT_SIZE:
        break;
    }
    return judge_reject(j, STATUS_INVALID, "the controllers do not know this action");
}

/* ---- Kafka's groups ---- */

static bool judge_kafka_group(struct judgment *j, const Weir__KafkaGroupControl *in)
{
    if (kafka_action_lists(in->action)) {
        return judge_no_more(j, ACCESS_OWN); /* its handler filters */
    }
    enum access_rule rule = kafka_action_only_reads(in->action)  ? ACCESS_kafka_DescribeGroup
                            : in->action == GROUP_ACTION(DELETE) ? ACCESS_kafka_DeleteGroup
                                                                 : ACCESS_kafka_AlterGroup;
    const struct access_resource group = {.kind = ARN_GROUP, .name = in->group};
    bool is_allowed =
        judge_rule(j, rule, group) && (!in->force || judge_rule(j, ACCESS_kafka_AlterGroup, group));
    for (size_t i = 0; i < in->n_topics && is_allowed; i++) {
        is_allowed =
            judge_rule(j, ACCESS_kafka_UseOffsets, rights_stream(j->c, in->topics[i]->stream));
    }
    /* The audit log counts AlterGroup as a use, because heartbeats need it. */
    if ((in->action == GROUP_ACTION(SET_OFFSETS) || in->action == GROUP_ACTION(REMOVE_OFFSETS)) &&
        (is_allowed || j->task == JUDGE_HAS_NOTED)) {
        access_note(&j->caller, "kafka-cluster:SetOffsets", &group);
    }
    return is_allowed;
}

/* ---- access keys ---- */

/* As in IAM, the resource is the key's user. */
static bool judge_key_control(struct judgment *j, const Weir__KeyControl *in)
{
    struct db_key row;
    bool exists = strlen(in->id) < sizeof(row.id) && db_key_get(j->c->db, in->id, &row);
    const struct access_resource owner = rights_user(j->c, exists ? row.name : "*", j->arena);
    switch (in->action) {
    case WEIR__KEY_CONTROL__ACTION__CREATE:
        return judge_rule(j, ACCESS_iam_CreateAccessKey, rights_user(j->c, in->name, j->arena));
    case WEIR__KEY_CONTROL__ACTION__LIST:
        return judge_no_more(j, ACCESS_OWN); /* its handler filters */
    case WEIR__KEY_CONTROL__ACTION__ENABLE:
    case WEIR__KEY_CONTROL__ACTION__DISABLE:
        return judge_rule(j, ACCESS_iam_UpdateAccessKey, owner);
    case WEIR__KEY_CONTROL__ACTION__DELETE:
        return judge_rule(j, ACCESS_iam_DeleteAccessKey, owner);
    case WEIR__KEY_CONTROL__ACTION__NONE:
    case _WEIR__KEY_CONTROL__ACTION_IS_INT_SIZE:
        break;
    }
    return judge_reject(j, STATUS_INVALID, "the controllers do not know this action");
}

/* ---- usage ---- */

/* The usage of one team is enough to ask: the handler leaves out the other teams' rows. */
static bool judge_usage(struct judgment *j)
{
    const Weir__ClusterSettings *settings = watch_settings(j->c->watch);
    bool sees_all = rights_probe(j->c, j->call, ACCESS_weir_ReadUsage, access_cluster);
    for (size_t i = 0; !sees_all && i < settings->n_teams; i++) {
        const struct access_resource team = {.kind = ARN_TEAM, .name = settings->teams[i]->name};
        if (access_probe(&j->caller, ACCESS_weir_ReadTeamUsage, &team)) {
            return judge_rule(j, ACCESS_weir_ReadTeamUsage, team);
        }
    }
    return judge_rule(j, ACCESS_weir_ReadUsage, access_cluster);
}

/* ---- users ---- */

/* The handler filters a list. But to a question about one source or flow, an empty list would be a
 * wrong answer. */
static bool judge_rejected_list(struct judgment *j, const Weir__RejectedControl *in)
{
    if (in->source[0] != '\0') {
        const struct access_resource source =
            rights_resource(j->c, in->is_queue ? ARN_QUEUE : ARN_STREAM, in->source, j->arena);
        return judge_rule(j, access_rule_to_read(&source), source);
    }
    if (in->flow[0] == '\0') {
        return judge_no_more(j, ACCESS_OWN);
    }
    bool is_sql = in->kind == WEIR__FLOW__KIND__SQL;
    return judge_rule(j,
                      is_sql ? ACCESS_kinesisanalytics_DescribeApplication
                             : ACCESS_firehose_DescribeDeliveryStream,
                      rights_resource(j->c, is_sql ? ARN_SQL : ARN_DELIVERY, in->flow, j->arena));
}

static bool judge_rejected(struct judgment *j, const Weir__RejectedControl *in)
{
    const Weir__RejectedStore *store = db_rejected_get(j->c->db, in->store, j->arena);
    struct access_resource source;
    enum access_rule read;
    if (in->action == WEIR__REJECTED_CONTROL__ACTION__LIST) {
        return judge_rejected_list(j, in);
    }
    if (store == NULL || !rights_rejected_source(j->c, store->source_stream, store->source_queue,
                                                 j->arena, &source, &read)) {
        return judge_reject(j, STATUS_NOT_FOUND, "there is no such store of rejected records");
    }
    if (in->action == WEIR__REJECTED_CONTROL__ACTION__GET) {
        return judge_rule(j, read, source);
    }
    bool is_sql = store->kind == WEIR__FLOW__KIND__SQL;
    return judge_rule(j, read, source) &&
           judge_also(j,
                      is_sql ? ACCESS_kinesisanalytics_UpdateApplication : ACCESS_weir_RunDelivery,
                      rights_resource(j->c, is_sql ? ARN_SQL : ARN_DELIVERY, store->flow, j->arena),
                      "It retries or dismisses rejected records") &&
           (is_sql || in->action != WEIR__REJECTED_CONTROL__ACTION__RETRY ||
            judge_retried_messages(j, store->flow));
}

/* Who may erase may also see how far that is, and the audit log does not take a look for an erasure. */
static bool judge_erase(struct judgment *j, const Weir__Erase *in)
{
    const struct access_resource stream = rights_stream(j->c, in->stream);
    if (in->action != WEIR__ERASE__ACTION__LIST) {
        return judge_rule(j, ACCESS_weir_EraseRecords, stream);
    }
    return j->task == JUDGE_DECIDES && access_probe(&j->caller, ACCESS_weir_EraseRecords, &stream)
               ? judge_no_more(j, ACCESS_OWN)
               : judge_rule(j, ACCESS_kinesis_DescribeStreamSummary, stream);
}

static bool judge_request(struct judgment *j, const void *in)
{
    switch ((unsigned)j->call->method) {
    case RPC_CREATE_STREAM:
        return judge_create_stream(j, in);
    case RPC_DELETE_STREAM:
        return judge_rule(j, ACCESS_kinesis_DeleteStream,
                          rights_stream(j->c, ((const Weir__DeleteStream *)in)->name));
    case RPC_CHANGE_RETENTION:
        return judge_change_retention(j, in);
    case RPC_RESHARD:
        return judge_reshard(j, in);
    case RPC_STREAM_CONTROL:
        return judge_stream_control(j, in);
    case RPC_ARCHIVE_CONTROL:
        return judge_archive_control(j, in);
    case RPC_LEASE_SYNC:
        return judge_lease_sync(j, in);
    case RPC_LEASE_CHECKPOINT:
        return judge_lease_checkpoint(j, in);
    case RPC_APP_CONTROL:
        return judge_app_control(j, in);
    case RPC_KAFKA_GROUP_CONTROL:
        return judge_kafka_group(j, in);
    case RPC_KEY_CONTROL:
        return judge_key_control(j, in);
    case RPC_DEFINITION_CONTROL:
        return judge_definition_control(j, in);
    case RPC_REGISTRY_SCHEMA:
        return judge_rule(
            j, ACCESS_weir_UseRegistry,
            (struct access_resource){.kind = ARN_TARGET,
                                     .name = ((const Weir__GetRegistrySchema *)in)->target});
    case RPC_QUEUE_CONTROL:
        return judge_queue_control(j, in);
    case RPC_TOPIC_CONTROL:
        return judge_topic_control(j, in);
    case RPC_ERASE:
        return judge_erase(j, in);
    case RPC_REJECTED_CONTROL:
        return judge_rejected(j, in);
    case RPC_USAGE:
        return judge_usage(j);
    case RPC_RIGHTS_CONTROL:
        return judge_no_more(j, ACCESS_OWN); /* decided where the requests of the IAM API are */
    default:
        return judge_rule(j, ACCESS_NO_RULE, access_cluster);
    }
}

static bool allows_user(struct controller *c, struct session_call *call, const void *in)
{
    const struct access_method method = access_method(call->method);
    if (method.check == ACCESS_PUBLIC || method.check == ACCESS_FILTERED) {
        return true;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char source[NET_SOURCE_BYTES];
    struct judgment j = {.c = c,
                         .call = call,
                         .arena = &arena,
                         .caller = rights_caller_of(c, call, source),
                         .pending = 1u << ACCESS_OWN};
    judge_describe_call(&j, in);
    if (!(method.check == ACCESS_BY_REQUEST ? judge_request(&j, in)
                                            : judge_rule(&j, method.rule, access_cluster))) {
        return false;
    }
    if (arena.failed) { /* a list of resources may have ended early */
        return judge_reject(&j, STATUS_NO_MEMORY, "out of memory");
    }
    return j.pending == 0 ||
           judge_reject(&j, STATUS_DENIED, "a permission that this call requires was not checked");
}

/* ---- administrators ---- */

/* Of a call that no rule describes. NULL: it only reads, or goes on with an earlier call. */
static const char *action_without_rule(enum rpc_method method, const void *in)
{
    if (method == RPC_BACKUP) {
        return ((const Weir__GetBackup *)in)->offset == 0 ? "weir:CreateBackup" : NULL;
    }
    if (method == RPC_RING_CONTROL) {
        Weir__RingControl__Action action = ((const Weir__RingControl *)in)->action;
        bool reads = action == WEIR__RING_CONTROL__ACTION__LIST ||
                     action == WEIR__RING_CONTROL__ACTION__DESCRIBE;
        return reads ? NULL : "weir:ChangeKeyRing";
    }
    return "weir:OperateCluster";
}

/* Under the action and the resource that a user would need. */
static void note_administrator(struct controller *c, struct session_call *call, const void *in)
{
    const struct access_method method = access_method(call->method);
    if (method.check == ACCESS_PUBLIC || method.check == ACCESS_FILTERED ||
        method.rule == ACCESS_weir_DescribeCluster || call->method == RPC_LEASE_SYNC ||
        call->method == RPC_LEASE_CHECKPOINT || call->method == RPC_REGISTRY_SCHEMA ||
        watch_settings(c->watch) == NULL) {
        return;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char source[NET_SOURCE_BYTES];
    struct judgment j = {.c = c,
                         .call = call,
                         .arena = &arena,
                         .caller = rights_caller_of(c, call, source),
                         .task = JUDGE_NOTES};
    judge_describe_call(&j, in);
    bool needs_nothing =
        method.check == ACCESS_BY_REQUEST
            ? judge_request(&j, in)
            : method.check == ACCESS_ON_CLUSTER && judge_rule(&j, method.rule, access_cluster);
    const char *action =
        needs_nothing || j.task == JUDGE_HAS_NOTED ? NULL : action_without_rule(call->method, in);
    if (action != NULL) {
        access_note(&j.caller, action, &access_cluster);
    }
}

/* ---- roles of certificates ---- */

static bool only_describes(const Weir__AppControl *in)
{
    return in->action == WEIR__APP_CONTROL__ACTION__LIST ||
           in->action == WEIR__APP_CONTROL__ACTION__DESCRIBE;
}

/* The stream or application of a call, unless its role may use those of topics: workers read them,
 * and administrators reshard them. Else "". */
static const char *guarded_name(const struct session_call *call, const void *in)
{
    enum rpc_role role = call->caller.role;
    switch ((unsigned)call->method) {
    case RPC_CREATE_STREAM:
        return ((const Weir__CreateStream *)in)->name;
    case RPC_DELETE_STREAM:
        return ((const Weir__DeleteStream *)in)->name;
    case RPC_CHANGE_RETENTION:
        return ((const Weir__ChangeRetention *)in)->name;
    case RPC_STREAM_CONTROL:
        return ((const Weir__StreamControl *)in)->name;
    case RPC_RESHARD:
        return role == RPC_ROLE_ADMIN && stream_is_of_topics(((const Weir__Reshard *)in)->name)
                   ? ""
                   : ((const Weir__Reshard *)in)->name;
    case RPC_LEASE_SYNC:
        return role == RPC_ROLE_WORKER ? "" : ((const Weir__LeaseSync *)in)->application;
    case RPC_LEASE_CHECKPOINT:
        return role == RPC_ROLE_WORKER ? "" : ((const Weir__LeaseCheckpoint *)in)->application;
    case RPC_APP_CONTROL:
        return only_describes(in) ? "" : ((const Weir__AppControl *)in)->application;
    default:
        return "";
    }
}

/* The console's own certificate reads status, and changes nothing. */
static bool may_console_send(enum rpc_method method, const void *in)
{
    switch ((unsigned)method) {
    case RPC_APP_CONTROL:
        return only_describes(in);
    case RPC_QUEUE_CONTROL:
        return ((const Weir__QueueControl *)in)->action == WEIR__QUEUE_CONTROL__ACTION__LEDGERS;
    case RPC_TOPIC_CONTROL:
        return ((const Weir__TopicControl *)in)->action == WEIR__TOPIC_CONTROL__ACTION__STATUS;
    case RPC_KAFKA_GROUP_CONTROL:
        return kafka_action_only_reads(((const Weir__KafkaGroupControl *)in)->action);
    case RPC_WEB_IDENTITY:
        return true; /* the token decides */
    default:
        return access_method(method).check == ACCESS_FILTERED ||
               access_method(method).rule == ACCESS_weir_DescribeCluster;
    }
}

bool judge_call(struct controller *c, struct session_call *call, const ProtobufCMessage *in)
{
    if (call->caller.role == RPC_ROLE_CONSOLE && !may_console_send(call->method, in)) {
        session_reply_error(call, STATUS_DENIED, NULL,
                            "a certificate of the role console only reads status and metrics");
        return false;
    }
    if (call->caller.role == RPC_ROLE_USER && site_is_standby(watch_settings(c->watch))) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "%s",
                            site_refusal(watch_settings(c->watch)));
        return false;
    }
    const char *name = guarded_name(call, in);
    if (stream_is_of_topics(name)) {
        session_reply_error(call, STATUS_DENIED, NULL, "%.128s belongs to the cluster's topics",
                            name);
        return false;
    }
    if (name[0] != '\0' && stream_is_of_rejected(name) && call->method != RPC_DELETE_STREAM) {
        session_reply_error(call, STATUS_DENIED, NULL,
                            "%.128s is a name for the cluster's stores of rejected records", name);
        return false;
    }
    if (call->caller.role == RPC_ROLE_ADMIN) {
        note_administrator(c, call, in);
    }
    rights_note_certificate(c, call);
    return call->caller.role != RPC_ROLE_USER || allows_user(c, call, in);
}

bool judge_label(void *controller, const struct session_call *call, const char *label,
                 const char *value)
{
    char source[NET_SOURCE_BYTES];
    if (strcmp(label, "flow") == 0) {
        return flows_show(controller, call, value);
    }
    if (strcmp(label, "application") == 0) {
        return rights_see_application(controller, call, value);
    }
    const struct access_caller caller = rights_caller_of(controller, call, source);
    if (strcmp(label, "table") == 0) {
        AUTO(arena_release) struct arena arena = {0};
        const struct access_resource table = rights_resource(controller, ARN_TABLE, value, &arena);
        return access_shows_table(&caller, &table);
    }
    return access_shows_label(&caller, label, value, rights_stream(controller, value).stream);
}
