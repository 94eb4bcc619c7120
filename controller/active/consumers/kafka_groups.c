/* The shell of controller/core/coordinator: it passes the members' calls on, stores the groups that
 * have changed, and lets offsets expire.
 *
 * A new active controller loads a group when it is first asked about it, or when its first pass over
 * all groups gets there. So a failover takes no longer with many groups. */
#include "controller/active/consumers/kafka_groups.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/duty.h"
#include "controller/state/command/kafka_groups.h"
#include "controller/state/db/shares.h"
#include "proto/schema/in_arena.h"

enum {
    STORE_PART_BYTES = 256 * 1024, /* of a command, unless one member is larger */
    STORE_PART_MEMBERS = 1000,
    STORING_BYTES_MAX = 4 << 20, /* in the pipeline; then further groups wait */
    STORING_COMMANDS_MAX = 256,
    STORE_AGAIN_MS = 100,

    /* Half of a broker's calls may wait for groups. Further ones count, but must be repeated. */
    WAITING_CALLS_MAX = SESSION_CALLS_MAX / 2,
    WAITING_SLOTS = 1024, /* brokers share one if their IDs are that far apart */

    PASS_STEP_MS = 20,
    PASS_STEP_US = 5000,
    PASS_STEP_EXPIRIES = 16,
};

struct kafka_groups {
    struct coordinator *core; /* NULL: not active, or out of memory */
    uint64_t storing_bytes, storing_commands, store_after_ms;
    uint32_t waiting[WAITING_SLOTS];
    struct group_waiter *calling; /* whose call the core has now, until it is answered */
    struct group_pass {
        uint64_t due_ms;
        uint64_t last; /* the id of a group; 0 */
    } pass;
};

static struct kafka_groups *groups_of(const struct controller *c)
{
    return duty_state(c, DUTY_KAFKA_GROUPS);
}

void kafka_groups_reply(struct session_call *call, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    if (size > FRAME_ATTACHMENT_MAX) {
        session_reply_error(call, STATUS_TOO_LARGE, NULL, "the reply is larger than 16 MiB");
        return;
    }
    AUTO(free_pointer) uint8_t *packed = malloc(size + 1);
    if (packed == NULL) {
        reply_no_memory(call);
        return;
    }
    const struct bytes piece = bytes_of(packed, protobuf_c_message_pack(message, packed));
    session_reply(call, (struct session_payload){.pieces = &piece, .piece_count = 1});
}

void kafka_groups_reply_error(struct session_call *call, kafka_group_error error)
{
    Weir__KafkaGroupReply reply = WEIR__KAFKA_GROUP_REPLY__INIT;
    reply.error = error;
    kafka_groups_reply(call, &reply.base);
}

static uint64_t groups_due_ms(const struct controller *c)
{
    const struct kafka_groups *s = groups_of(c);
    uint64_t due_ms = min_u64(s->pass.due_ms, coordinator_due_ms(s->core));
    return s->store_after_ms > controller_now(c) ? min_u64(due_ms, s->store_after_ms) : due_ms;
}

void kafka_groups_wake(struct controller *c)
{
    duty_at(c, DUTY_KAFKA_GROUPS, groups_due_ms(c));
    controller_wake(c);
}

/* ---- from the rows ---- */

static bool load_group(struct controller *c, const struct db_kafka_group *row)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaGroup *stored = db_kafka_group_message(c->db, row, true, &arena);
    return stored != NULL &&
           coordinator_load(groups_of(c)->core, controller_now(c), stored) == STATUS_OK;
}

/* A group without members is loaded only for a join, which continues its generations. */
static struct coordinator *core_for(struct controller *c, struct session_call *call,
                                    const char *group, bool joins)
{
    struct coordinator *core = groups_of(c)->core;
    struct db_kafka_group row;
    bool is_needed = core != NULL && !coordinator_holds(core, group) &&
                     db_kafka_group_get(c->db, group, &row) && (joins || row.member_count > 0);
    if (core == NULL || (is_needed && !load_group(c, &row)) ||
        db_error(c->db)->status != STATUS_OK) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "the controller cannot read the group");
        return NULL;
    }
    if (is_needed) {
        kafka_groups_wake(c);
    }
    return core;
}

struct coordinator *kafka_groups_for(struct controller *c, struct session_call *call,
                                     const char *group)
{
    return core_for(c, call, group, false);
}

const struct coordinator *kafka_groups_core(const struct controller *c)
{
    return groups_of(c)->core;
}

/* ---- into the rows ---- */

struct group_store {
    struct pipeline_request request;
    struct controller *c;
    uint64_t activation; /* of the coordinator that wants it */
    size_t bytes;
    bool is_last;
    char name[KAFKA_GROUP_NAME_BYTES];
};

static void report_store(struct controller *c, const char *name, bool is_stored)
{
    struct kafka_groups *s = groups_of(c);
    s->store_after_ms = is_stored ? s->store_after_ms : controller_now(c) + STORE_AGAIN_MS;
    coordinator_stored(s->core, controller_now(c), name, is_stored);
    kafka_groups_wake(c);
}

static void on_group_stored(struct pipeline_request *request, const struct db_result *result)
{
    struct group_store *store = CONTAINER_OF(request, struct group_store, request);
    struct controller *c = store->c;
    groups_of(c)->storing_bytes -= store->bytes;
    groups_of(c)->storing_commands--;
    if (store->is_last && c->active && c->counts.activations == store->activation) {
        report_store(c, store->name, result->status == STATUS_OK);
    }
    controller_wake(c);
    free(store);
}

/* Proposes the members from *first on, as many as a command takes, and advances *first. */
static bool propose_members(struct controller *c, const Weir__KafkaGroup *whole, uint32_t *first)
{
    Weir__KafkaGroup part = *whole;
    size_t bytes = 0;
    part.members += *first;
    for (part.n_members = 0; *first + part.n_members < whole->n_members; part.n_members++) {
        size_t more = weir__kafka_member__get_packed_size(part.members[part.n_members]);
        if (part.n_members == STORE_PART_MEMBERS ||
            (bytes > 0 && bytes + more > STORE_PART_BYTES)) {
            break;
        }
        bytes += more;
    }
    Weir__CmdKafkaGroups__Store in = WEIR__CMD_KAFKA_GROUPS__STORE__INIT;
    Weir__CmdKafkaGroups command = WEIR__CMD_KAFKA_GROUPS__INIT;
    in.group = &part;
    in.first = *first;
    command.store = &in;
    *first += (uint32_t)part.n_members;
    struct group_store *store = calloc(1, sizeof(*store));
    if (store == NULL || command_submit(c, &COMMAND(KAFKA_GROUPS, kafka_groups, &command),
                                        (uint32_t)part.n_members + 1, &store->request,
                                        on_group_stored) != STATUS_OK) {
        free(store);
        return false;
    }
    store->c = c;
    store->activation = c->counts.activations;
    store->bytes = bytes;
    store->is_last = *first == whole->n_members;
    (void)snprintf(store->name, sizeof(store->name), "%s", whole->name);
    groups_of(c)->storing_bytes += bytes;
    groups_of(c)->storing_commands++;
    return true;
}

static void store_changed_groups(struct controller *c)
{
    struct kafka_groups *s = groups_of(c);
    while (s->core != NULL && controller_now(c) >= s->store_after_ms &&
           s->storing_bytes < STORING_BYTES_MAX && s->storing_commands < STORING_COMMANDS_MAX) {
        AUTO(arena_release) struct arena arena = {0};
        const Weir__KafkaGroup *whole = coordinator_take_changed(s->core, &arena);
        if (whole == NULL) {
            return;
        }
        uint32_t first = 0;
        bool is_proposed;
        do {
            is_proposed = propose_members(c, whole, &first);
        } while (is_proposed && first < whole->n_members);
        if (!is_proposed) {
            report_store(c, whole->name, false);
        }
    }
}

/* ---- the members' calls ---- */

struct group_waiter {
    struct controller *c;
    struct session_call *call; /* NULL: it has been told to repeat it */
    uint32_t *count;           /* in which it is counted; NULL */
};

static void answer_member(void *caller, const Weir__KafkaMemberReply *reply)
{
    struct group_waiter *waiter = caller;
    struct kafka_groups *s = groups_of(waiter->c);
    s->calling = s->calling == waiter ? NULL : s->calling;
    if (waiter->count != NULL) {
        (*waiter->count)--;
    }
    if (waiter->call != NULL && reply != NULL) {
        kafka_groups_reply(waiter->call, &reply->base);
    } else if (waiter->call != NULL) {
        session_reply_error(waiter->call, STATUS_UNAVAILABLE, NULL,
                            "the controller has stopped coordinating the group");
    }
    free(waiter);
}

static void count_waiter(struct kafka_groups *s, struct group_waiter *waiter)
{
    uint32_t *count = &s->waiting[waiter->call->caller.id % WAITING_SLOTS];
    if (*count < WAITING_CALLS_MAX) {
        waiter->count = count;
        (*count)++;
    } else {
        session_reply_error(waiter->call, STATUS_MORE, NULL, "the group is rebalancing");
        waiter->call = NULL;
    }
}

void handle_kafka_member(struct controller *c, struct session_call *call, Weir__Empty *empty)
{
    (void)empty;
    struct kafka_groups *s = groups_of(c);
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const Weir__KafkaMemberCall *in = weir__kafka_member_call__unpack(
        IN_ARENA(&arena), call->attachment.size, call->attachment.data);
    if (in == NULL || in->member == NULL) {
        reply_malformed(call);
        return;
    }
    bool joins = in->kind == MEMBER_CALL(JOIN);
    if (core_for(c, call, in->group, joins) == NULL) {
        return;
    }
    if (joins && !coordinator_holds(s->core, in->group) &&
        !db_share_has_room_for_group(c->db, in->group, c->options.kafka.groups_max)) {
        Weir__KafkaMemberReply reply = WEIR__KAFKA_MEMBER_REPLY__INIT;
        reply.error = GROUP_ERROR(POLICY_VIOLATION);
        kafka_groups_reply(call, &reply.base);
        return;
    }
    if ((s->calling = malloc(sizeof(*s->calling))) == NULL) {
        reply_no_memory(call);
        return;
    }
    *s->calling = (struct group_waiter){.c = c, .call = call};
    coordinator_call(s->core, controller_now(c), in, s->calling);
    if (s->calling != NULL) {
        count_waiter(s, s->calling);
        s->calling = NULL;
    }
    kafka_groups_wake(c);
}

/* ---- the pass over all groups ---- */

/* Whether it has proposed an expiry. */
static bool look_at_group(struct controller *c, const struct db_kafka_group *row)
{
    bool is_held = coordinator_holds(groups_of(c)->core, row->name);
    if (!is_held && row->member_count > 0) {
        (void)load_group(c, row); /* or in the next pass */
    }
    uint64_t clock_ms = controller_clock_ms(c);
    if ((is_held && row->member_count == 0) /* somebody is joining */ ||
        !command_kafka_has_expired(c->db, row, clock_ms, c->options.kafka.retention_ms) ||
        !expiry_clock_is_confirmed(c, clock_ms)) {
        return false;
    }
    Weir__CmdKafkaGroups__Expiry expiry = WEIR__CMD_KAFKA_GROUPS__EXPIRY__INIT;
    Weir__CmdKafkaGroups command = WEIR__CMD_KAFKA_GROUPS__INIT;
    expiry.group = (char *)(uintptr_t)row->name;
    expiry.retention_ms = c->options.kafka.retention_ms;
    command.expiry = &expiry;
    command_of_ours(c, &COMMAND(KAFKA_GROUPS, kafka_groups, &command),
                    (uint32_t)(row->offset_bytes / KAFKA_OFFSET_BYTES) + 1);
    return true;
}

static void continue_pass(struct controller *c, struct group_pass *pass)
{
    uint64_t until_us = net_clock_us() + PASS_STEP_US;
    pass->due_ms = controller_now(c) + PASS_STEP_MS;
    for (uint32_t expiries = 0; expiries < PASS_STEP_EXPIRIES && net_clock_us() < until_us;) {
        struct db_kafka_group row;
        if (!db_kafka_group_next(c->db, pass->last, &row)) {
            uint64_t rest_ms = min_u64(c->options.kafka.retention_ms, KAFKA_EMPTY_GROUP_MS);
            *pass = (struct group_pass){.due_ms = controller_now(c) + rest_ms};
            return;
        }
        pass->last = row.id;
        expiries += look_at_group(c, &row);
    }
}

/* ---- the duty ---- */

static uint64_t tick_groups(struct controller *c)
{
    struct kafka_groups *s = groups_of(c);
    const struct kafka_group_options *options = &c->options.kafka;
    if (s->core == NULL) {
        const struct coordinator_limits limits = {.initial_delay_ms = options->initial_delay_ms,
                                                  .session_min_ms = options->session_min_ms,
                                                  .session_max_ms = options->session_max_ms,
                                                  .group_members = options->group_members,
                                                  .members_bytes = options->members_bytes};
        s->core = coordinator_new(&limits, answer_member);
        s->pass = (struct group_pass){.due_ms = controller_now(c) + PASS_STEP_MS};
        return s->pass.due_ms;
    }
    if (controller_now(c) >= s->pass.due_ms) {
        continue_pass(c, &s->pass);
    }
    coordinator_tick(s->core, controller_now(c));
    controller_wake(c);
    return groups_due_ms(c);
}

static void end_groups(struct controller *c)
{
    coordinator_free(groups_of(c)->core);
    groups_of(c)->core = NULL;
}

const struct duty kafka_groups_duty = {.state_bytes = sizeof(struct kafka_groups),
                                       .begin = tick_groups,
                                       .tick = tick_groups,
                                       .flush = store_changed_groups,
                                       .end = end_groups};

uint64_t kafka_members_bytes(const struct controller *c)
{
    const struct coordinator *core = groups_of(c)->core;
    return core == NULL ? 0 : coordinator_counts(core)->members_bytes;
}

void kafka_groups_metrics(const struct controller *c, struct metrics *m)
{
    const struct coordinator *core = groups_of(c)->core;
    const struct coordinator_counts counts =
        core == NULL ? (struct coordinator_counts){0} : *coordinator_counts(core);
    metrics_one(m, "weir_kafka_groups", METRIC_GAUGE, "Kafka groups, with members or without.",
                (double)db_kafka_totals(c->db).groups);
    metrics_one(m, "weir_kafka_group_members", METRIC_GAUGE,
                "Members of all Kafka groups, at the active controller.", (double)counts.members);
    metrics_one(m, "weir_kafka_rebalances_total", METRIC_COUNTER,
                "Generations of Kafka groups since this controller became active.",
                (double)counts.rebalances);
    metrics_one(m, "weir_kafka_members_expired_total", METRIC_COUNTER,
                "Members removed after a session or rebalance timeout, in the same period.",
                (double)counts.expirations);
}
