/* What a native call changes, for its audit record. The permission of many calls is on "*", so the
 * decision alone does not name the team, broker or stream that the call is about. */
#include <ctype.h>
#include <string.h>

#include "controller/rpc/judgment.h"
#include "lib/iam/rights/parameters.h"
#include "proto/schema/in_arena.h"

static void add_changed(struct judgment *j, enum arn_kind kind, const char *name)
{
    struct rights_request *by = &j->caller.by;
    size_t at = by->changed[0] != NULL;
    if (name[0] != '\0') {
        CHECK(by->changed[at] == NULL);
        by->changed[at] =
            arn_new(j->arena, (struct arn_scope){by->region, by->account}, kind, name);
    }
}

#define ADD_OWN(j, ...) \
    add_changed(j, ARN_WEIR, (const char *)arena_format((j)->arena, __VA_ARGS__).data)

static void add_changed_broker(struct judgment *j, uint32_t id)
{
    if (id != 0) {
        ADD_OWN(j, "broker/broker-%u", id);
    }
}

static void add_changed_queue(struct judgment *j, const char *name)
{
    add_changed(j, strchr(name, '/') != NULL ? ARN_STREAM_QUEUE : ARN_QUEUE, name);
}

static void add_changed_key(struct judgment *j, const char *key)
{
    if (strncmp(key, "arn:", strlen("arn:")) == 0) {
        key = strrchr(key, ':') + 1;
    }
    add_changed(j, strchr(key, '/') != NULL ? ARN_KMS : ARN_KEY, key);
}

/* BALANCE_CONTROL changes "cluster/balance". */
static void add_changed_setting(struct judgment *j, const char *method)
{
    char word[32] = "";
    for (size_t i = 0; i + 1 < sizeof(word) && isalpha((unsigned char)method[i]); i++) {
        word[i] = (char)tolower((unsigned char)method[i]);
    }
    ADD_OWN(j, "cluster/%s", word);
}

static void add_named(struct judgment *j, const void *in)
{
    switch ((unsigned)j->call->method) {
    case RPC_TEAM_CONTROL: {
        const Weir__Team *team = ((const Weir__TeamControl *)in)->team;
        add_changed(j, ARN_TEAM, team == NULL ? "" : team->name);
        break;
    }
    case RPC_BROKER_CONTROL:
        add_changed_broker(j, ((const Weir__BrokerControl *)in)->broker);
        break;
    case RPC_LEADER_CONTROL:
    case RPC_FORCE_RECOVER:
        add_changed(j, ARN_STREAM, ((const Weir__LeaderControl *)in)->stream);
        add_changed_broker(j, ((const Weir__LeaderControl *)in)->broker);
        break;
    case RPC_CONTROLLER_CONTROL:
        ADD_OWN(j, "controller/controller-%u", ((const Weir__ControllerControl *)in)->id);
        break;
    case RPC_SKIP_DAMAGE:
        add_changed(j, ARN_STREAM, ((const Weir__SkipDamage *)in)->stream);
        break;
    case RPC_FLOW_ACKNOWLEDGE:
        ADD_OWN(j, "finding/%s", ((const Weir__FlowAcknowledge *)in)->id);
        break;
    case RPC_GIVE_UP:
        add_changed_queue(j, ((const Weir__GiveUp *)in)->queue);
        add_changed(j, ARN_STREAM, ((const Weir__GiveUp *)in)->ledger);
        break;
    case RPC_TOPIC_TRIM:
        add_changed(j, ARN_STREAM, ((const Weir__TopicTrim *)in)->stream);
        break;
    case RPC_ARCHIVE_CONTROL:
        add_changed(j, ARN_STREAM, ((const Weir__ArchiveControl *)in)->stream);
        break;
    case RPC_RING_CONTROL:
        add_changed_key(j, ((const Weir__RingControl *)in)->key);
        add_changed_key(j, ((const Weir__RingControl *)in)->alias);
        break;
    case RPC_STREAM_CONTROL:
        add_changed(j, ARN_STREAM, ((const Weir__StreamControl *)in)->name);
        break;
    case RPC_TOPIC_CONTROL:
        add_changed(j, ARN_TOPIC, ((const Weir__TopicControl *)in)->name);
        break;
    case RPC_QUEUE_CONTROL:
        add_changed_queue(j, ((const Weir__QueueControl *)in)->name);
        break;
    default:
        break;
    }
}

/* An import's rows are packed, and binary fields are otherwise left out. */
static void write_imported(const Weir__TopicControl *in, struct json *out)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const Weir__TopicImport *bulk =
        weir__topic_import__unpack(IN_ARENA(&arena), in->bulk.len, in->bulk.data);
    if (bulk != NULL && !arena.failed) {
        json_number(out, "subscription_count", bulk->n_rows);
        json_object_begin(out, "import");
        parameters_write_message(&bulk->base, out);
        json_object_end(out);
    }
    arena_release(&arena);
}

static void write_call_input(const void *input, struct json *out)
{
    const struct judgment *j = input;
    const Weir__TopicControl *topic = j->call->method == RPC_TOPIC_CONTROL ? j->in : NULL;
    json_string(out, "method", rpc_method_name(j->call->method));
    parameters_write_message(j->in, out);
    if (topic != NULL && topic->action == WEIR__TOPIC_CONTROL__ACTION__IMPORT) {
        write_imported(topic, out);
    }
}

void judge_describe_call(struct judgment *j, const void *in)
{
    const enum rpc_method method = j->call->method;
    j->in = in;
    j->caller.by.write_parameters = write_call_input;
    j->caller.by.input = j;
    if (in != NULL) {
        add_named(j, in);
    }
    bool is_of_cluster = access_method(method).check != ACCESS_BY_REQUEST ||
                         method == RPC_ARCHIVE_CONTROL || method == RPC_STREAM_CONTROL ||
                         method == RPC_TOPIC_CONTROL;
    if (is_of_cluster && j->caller.by.changed[0] == NULL) {
        add_changed_setting(j, method == RPC_STREAM_CONTROL ? "limits" : rpc_method_name(method));
    }
}
