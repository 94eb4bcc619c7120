/* FindCoordinator, ListGroups, DescribeGroups and DeleteGroups.
 *
 * Any broker relays for any group. Naming one for each group only spreads the connections, and lets a
 * client that asks all brokers for their groups see each of them once. */
#include <strings.h>

#include "base/address.h"
#include "base/crc32c.h"
#include "base/idmap.h"
#include "base/random.h"
#include "base/text.h"
#include "broker/kafka/groups/private.h"

enum kafka_error admit_group(struct kafka_request *r, enum access_rule rule, const char *group)
{
    struct bytes name = bytes_of_string(group);
    return name.size >= KAFKA_GROUP_NAME_BYTES || !utf8_is_valid(name)
               ? KAFKA_INVALID_GROUP_ID
               : kafka_authorize_group(r, rule, name);
}

/* ---- FindCoordinator ---- */

/* By rendezvous hashing, so the loss of a broker moves only its own groups. 0: there is none. */
static uint32_t coordinator_of(const struct kafka_connection *c, const char *group,
                               struct address *out)
{
    const struct route *route = c->kafka->broker->route;
    uint64_t hash = (uint64_t)crc32c(0, group, strlen(group)) << 32, best_weight = 0;
    uint32_t best = 0;
    for (uint32_t i = 0; i < route_broker_count(route); i++) {
        const struct route_broker *broker = route_broker_at(route, i);
        uint64_t weight = idmap_mix(hash | broker->id);
        struct address address;
        if ((best == 0 || weight > best_weight) && kafka_broker_address(c, broker, &address)) {
            best = broker->id;
            best_weight = weight;
            *out = address;
        }
    }
    return best;
}

static void serve_find_coordinator(struct kafka_request *r)
{
    enum { KEY_GROUP, KEY_TRANSACTION };
    const struct kafka_find_coordinator_request *in = &r->in.find_coordinator;
    struct kafka_find_coordinator_response *out = &r->out.find_coordinator;
    struct address address = {0};
    uint32_t broker = 0;
    enum kafka_error error;
    out->error_message = NULL;
    if (in->key_type == KEY_TRANSACTION) {
        error = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        out->error_message = "Weir has no transactions: remove transactional.id. An idempotent "
                             "producer stores each record once.";
        kafka_log_refusal(r->connection, out->error_message); /* Java's client drops the message */
    } else if (in->key_type != KEY_GROUP) {
        error = KAFKA_INVALID_REQUEST;
        out->error_message = "Weir coordinates only groups of the classic protocol.";
    } else if ((error = admit_group(r, ACCESS_kafka_DescribeGroup, in->key)) != KAFKA_NONE) {
        out->error_message = error == KAFKA_INVALID_GROUP_ID
                                 ? "A group's name is UTF-8 of at most 255 bytes."
                                 : kafka_refusal(r);
    } else if ((broker = coordinator_of(r->connection, in->key, &address)) == 0) {
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        out->error_message = "No broker with this listener is known to be alive.";
    }
    out->error_code = (int16_t)error;
    out->node_id = broker == 0 ? -1 : (int32_t)broker;
    out->host = address.host;
    out->port = broker == 0 ? -1 : address.port;
    kafka_respond(r);
}

/* ---- ListGroups ---- */

struct group_page {
    const Weir__KafkaGroupReply *reply;
    const struct group_page *before;
};

static bool is_listed(struct kafka_request *r, const Weir__KafkaGroup *group)
{
    const struct kafka_list_groups_request *in = &r->in.list_groups;
    bool is_wanted = in->states_filter.count == 0;
    for (uint32_t i = 0; !is_wanted && i < in->states_filter.count; i++) {
        is_wanted = strcasecmp(in->states_filter.at[i], kafka_group_state_name(group->state)) == 0;
    }
    struct address address;
    return is_wanted &&
           coordinator_of(r->connection, group->name, &address) == r->kafka->broker->broker &&
           kafka_probe_group(r, ACCESS_kafka_DescribeGroup, bytes_of_string(group->name));
}

static void show_pages(struct kafka_request *r, const struct group_page *last)
{
    struct kafka_list_groups_response *out = &r->out.list_groups;
    size_t count = 0;
    for (const struct group_page *page = last; page != NULL; page = page->before) {
        count += page->reply->n_groups;
    }
    if (!KAFKA_LIST(&r->arena, out->groups, listed_group, count)) {
        return;
    }
    for (const struct group_page *page = last; page != NULL; page = page->before) {
        for (size_t i = page->reply->n_groups; i > 0; i--) {
            const Weir__KafkaGroup *group = page->reply->groups[i - 1];
            out->groups.at[--count] =
                (struct kafka_listed_group){.group_id = group->name,
                                            .protocol_type = group->protocol_type,
                                            .group_state = kafka_group_state_name(group->state)};
        }
    }
}

static relay_control_done on_group_page;

static void ask_for_page(struct kafka_request *r, uint64_t page, struct group_page *before)
{
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = GROUP_ACTION(LIST);
    call.page = page;
    relay_control(r, &call, on_group_page, before);
}

static void on_group_page(struct kafka_request *r, void *context, enum kafka_error error,
                          const Weir__KafkaGroupReply *reply)
{
    Weir__KafkaGroupReply *ours = arena_take(&r->arena, sizeof(*ours));
    struct group_page *page = arena_take(&r->arena, sizeof(*page));
    if (reply == NULL || ours == NULL || page == NULL) {
        r->out.list_groups.error_code =
            (int16_t)(error == KAFKA_NOT_COORDINATOR ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : error);
        kafka_respond(r);
        return;
    }
    *page = (struct group_page){.reply = ours, .before = context};
    ours->groups = reply->groups;
    for (size_t i = 0; i < reply->n_groups; i++) {
        if (is_listed(r, reply->groups[i])) {
            ours->groups[ours->n_groups++] = reply->groups[i];
        }
    }
    if (reply->next != 0) {
        ask_for_page(r, reply->next, page);
    } else {
        show_pages(r, page);
        kafka_respond(r);
    }
}

static void serve_list_groups(struct kafka_request *r)
{
    ask_for_page(r, 0, NULL);
}

/* ---- DescribeGroups: one group after another ---- */

/* Bits by the codes of Kafka's ACL operations. */
static int32_t allowed_operations(struct kafka_request *r, const char *group)
{
    enum { READ = 3, DELETE = 6, DESCRIBE = 8 };
    struct bytes name = bytes_of_string(group);
    return 1 << DESCRIBE | kafka_probe_group(r, ACCESS_kafka_AlterGroup, name) << READ |
           kafka_probe_group(r, ACCESS_kafka_DeleteGroup, name) << DELETE;
}

static void show_group(struct kafka_request *r, const Weir__KafkaGroup *group,
                       struct kafka_described_group *out)
{
    out->group_state = kafka_group_state_name(group->state);
    out->protocol_type = group->protocol_type;
    out->protocol_data = group->protocol;
    KAFKA_LIST(&r->arena, out->members, described_member, group->n_members);
    for (uint32_t i = 0; i < out->members.count; i++) {
        const Weir__KafkaMember *m = group->members[i];
        out->members.at[i] = (struct kafka_described_member){
            .member_id = m->id,
            .group_instance_id = null_if_empty(m->instance),
            .client_id = m->client_id,
            .client_host = m->client_host,
            .member_metadata =
                m->n_protocols == 0 ? bytes_of("", 0) : bytes_of_field(m->protocols[0]->metadata),
            .member_assignment = bytes_of_field(m->assignment)};
    }
}

static relay_control_done on_described;

/* After a failure, the other groups get the same error at once. */
static void describe_from(struct kafka_request *r, uint32_t at, enum kafka_error failure)
{
    struct kafka_describe_groups_response *out = &r->out.describe_groups;
    for (; at < out->groups.count; at++) {
        struct kafka_described_group *group = &out->groups.at[at];
        group->group_id = r->in.describe_groups.groups.at[at];
        enum kafka_error error = admit_group(r, ACCESS_kafka_DescribeGroup, group->group_id);
        group->error_code = (int16_t)(error != KAFKA_NONE ? error : failure);
        if (group->error_code == KAFKA_NONE) {
            Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
            call.action = GROUP_ACTION(DESCRIBE);
            call.group = field_of_text(group->group_id);
            relay_control(r, &call, on_described, group);
            return;
        }
    }
    kafka_respond(r);
}

static void on_described(struct kafka_request *r, void *context, enum kafka_error error,
                         const Weir__KafkaGroupReply *reply)
{
    struct kafka_described_group *group = context;
    group->error_code = (int16_t)error;
    if (reply != NULL && reply->n_groups == 1) {
        show_group(r, reply->groups[0], group);
    } else if (reply != NULL) {
        group->group_state = "Dead"; /* and no error, in these versions */
    }
    if (reply != NULL && r->in.describe_groups.include_authorized_operations) {
        group->authorized_operations = allowed_operations(r, group->group_id);
    }
    describe_from(r, (uint32_t)(group - r->out.describe_groups.groups.at) + 1, error);
}

static void serve_describe_groups(struct kafka_request *r)
{
    KAFKA_LIST(&r->arena, r->out.describe_groups.groups, described_group,
               r->in.describe_groups.groups.count);
    describe_from(r, 0, KAFKA_NONE);
}

/* ---- DeleteGroups: in the same way ---- */

static relay_control_done on_group_deleted;

static void delete_from(struct kafka_request *r, uint32_t at, enum kafka_error failure)
{
    struct kafka_delete_groups_response *out = &r->out.delete_groups;
    for (; at < out->results.count; at++) {
        struct kafka_delete_group_result *result = &out->results.at[at];
        result->group_id = r->in.delete_groups.groups_names.at[at];
        enum kafka_error error = admit_group(r, ACCESS_kafka_DeleteGroup, result->group_id);
        result->error_code = (int16_t)(error != KAFKA_NONE ? error : failure);
        if (result->error_code == KAFKA_NONE) {
            uint8_t request[16];
            random_fill(request, sizeof(request));
            Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
            call.action = GROUP_ACTION(DELETE);
            call.group = field_of_text(result->group_id);
            call.request = field_of_bytes(bytes_of(request, sizeof(request)));
            call.by = field_of_text(kafka_principal(r));
            relay_control(r, &call, on_group_deleted, result);
            return;
        }
    }
    kafka_respond(r);
}

static void on_group_deleted(struct kafka_request *r, void *context, enum kafka_error error,
                             const Weir__KafkaGroupReply *reply)
{
    struct kafka_delete_group_result *result = context;
    result->error_code = (int16_t)(reply == NULL ? (int)error : (int)reply->error);
    delete_from(r, (uint32_t)(result - r->out.delete_groups.results.at) + 1, error);
}

static void serve_delete_groups(struct kafka_request *r)
{
    KAFKA_LIST(&r->arena, r->out.delete_groups.results, delete_group_result,
               r->in.delete_groups.groups_names.count);
    delete_from(r, 0, KAFKA_NONE);
}

/* None is pipelined: a connection's commits apply in their order, and before its next JoinGroup. */
const struct kafka_part kafka_groups_part = {
    .handlers = {[KAFKA_API_FIND_COORDINATOR] = {.handle = serve_find_coordinator},
                 [KAFKA_API_JOIN_GROUP] = {.handle = serve_join_group},
                 [KAFKA_API_SYNC_GROUP] = {.handle = serve_sync_group},
                 [KAFKA_API_HEARTBEAT] = {.handle = serve_heartbeat},
                 [KAFKA_API_LEAVE_GROUP] = {.handle = serve_leave_group},
                 [KAFKA_API_OFFSET_COMMIT] = {.handle = serve_offset_commit},
                 [KAFKA_API_OFFSET_FETCH] = {.handle = serve_offset_fetch},
                 [KAFKA_API_OFFSET_DELETE] = {.handle = serve_offset_delete},
                 [KAFKA_API_DESCRIBE_GROUPS] = {.handle = serve_describe_groups},
                 [KAFKA_API_LIST_GROUPS] = {.handle = serve_list_groups},
                 [KAFKA_API_DELETE_GROUPS] = {.handle = serve_delete_groups}},
    .open = relay_open,
    .on_drain = relay_drain,
    .free = relay_free,
};
