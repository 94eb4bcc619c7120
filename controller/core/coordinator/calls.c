/* SyncGroup, Heartbeat, LeaveGroup, and the admission of commits. */
#include <stdlib.h>

#include "controller/core/coordinator/internal.h"

/* The member of the present generation; else NULL, and *error says why. `g` may be NULL. */
static struct member *member_in_generation(const struct group *g, const char *id,
                                           const char *instance, int32_t generation,
                                           kafka_group_error *error)
{
    struct member *m = member_identify(g, id, instance, error);
    if (m != NULL && generation != g->generation) {
        *error = GROUP_ERROR(ILLEGAL_GENERATION);
        return NULL;
    }
    return m;
}

static bool assignments_fit(const struct coordinator *k, const struct group *g,
                            const Weir__KafkaMemberCall *in)
{
    size_t bytes = 0;
    for (size_t i = 0; i < in->n_others; i++) {
        if (in->others[i]->assignment.len > KAFKA_ASSIGNMENT_BYTES_MAX) {
            return false;
        }
        bytes += in->others[i]->assignment.len;
    }
    return g->bytes + bytes <= KAFKA_GROUP_BYTES_MAX &&
           k->counts.members_bytes + bytes <= k->limits.members_bytes;
}

/* Members that the leader leaves out keep their empty assignments. */
static bool take_assignments(struct coordinator *k, struct group *g,
                             const Weir__KafkaMemberCall *in)
{
    for (size_t i = 0; i < in->n_others; i++) {
        struct member *m = member_by_id(g, in->others[i]->id);
        if (m != NULL && m->phase != MEMBER_PENDING &&
            !member_assign(k, m, in->others[i]->assignment)) {
            return false;
        }
    }
    g->state = GROUP_STATE(STABLE);
    group_must_store(k, g);
    return true;
}

static bool differs_if_given(const char *given, const char *own)
{
    return given[0] != '\0' && strcmp(given, own) != 0;
}

static void sync_group(struct coordinator *k, struct group *g, const Weir__KafkaMemberCall *in,
                       void *caller)
{
    kafka_group_error error;
    int32_t generation =
        COORDINATOR_MUTANT(SYNC_OF_ANY_GENERATION) && g != NULL ? g->generation : in->generation;
    struct member *m =
        member_in_generation(g, in->member->id, in->member->instance, generation, &error);
    if (m != NULL && (differs_if_given(in->protocol_type, g->protocol_type) ||
                      differs_if_given(in->protocol, g->protocol))) {
        error = GROUP_ERROR(INCONSISTENT_GROUP_PROTOCOL);
    } else if (m != NULL && g->state == GROUP_STATE(PREPARING_REBALANCE)) {
        error = GROUP_ERROR(REBALANCE_IN_PROGRESS);
    }
    if (m == NULL || error != GROUP_ERROR(NONE)) {
        reply_error(k, caller, error, "");
        return;
    }
    reply_to_sync(k, m, GROUP_ERROR(REBALANCE_IN_PROGRESS));
    m->syncing = caller;
    m->phase = MEMBER_SYNCED;
    if (m == g->leader && g->state == GROUP_STATE(COMPLETING_REBALANCE)) {
        if (!assignments_fit(k, g, in)) {
            reply_to_sync(k, m, GROUP_ERROR(MESSAGE_TOO_LARGE));
            group_rebalance(k, g);
        } else if (!take_assignments(k, g, in)) {
            group_rebalance(k, g);
        }
    }
    group_release(k, m);
}

static void heartbeat(struct coordinator *k, struct group *g, const Weir__KafkaMemberCall *in,
                      void *caller)
{
    kafka_group_error error;
    struct member *m =
        member_in_generation(g, in->member->id, in->member->instance, in->generation, &error);
    if (m != NULL) {
        member_heard(k, m);
        error = g->state == GROUP_STATE(PREPARING_REBALANCE) ? GROUP_ERROR(REBALANCE_IN_PROGRESS)
                                                             : GROUP_ERROR(NONE);
    }
    reply_error(k, caller, error, "");
}

/* An administrator names a static member by its instance alone. */
static kafka_group_error leave(struct coordinator *k, struct group *g, const Weir__KafkaMember *who)
{
    kafka_group_error error = GROUP_ERROR(UNKNOWN_MEMBER_ID);
    struct member *m = g == NULL            ? NULL
                       : who->id[0] == '\0' ? member_by_instance(g, who->instance)
                                            : member_by_id(g, who->id);
    if (who->id[0] != '\0' && (m == NULL || m->phase != MEMBER_PENDING)) {
        m = member_identify(g, who->id, who->instance, &error);
    }
    if (m == NULL) {
        return error;
    }
    group_dismiss(k, m);
    return GROUP_ERROR(NONE);
}

static void leave_group(struct coordinator *k, struct group *g, const Weir__KafkaMemberCall *in,
                        void *caller)
{
    Weir__KafkaMemberReply reply = WEIR__KAFKA_MEMBER_REPLY__INIT;
    reply.errors = calloc(in->n_others + 1, sizeof(*reply.errors));
    for (size_t i = 0; reply.errors != NULL && i < in->n_others; i++) {
        reply.errors[reply.n_errors++] = leave(k, g, in->others[i]);
    }
    k->answer(caller, reply.errors == NULL ? NULL : &reply);
    free(reply.errors);
}

void coordinator_call(struct coordinator *k, uint64_t now_ms, const Weir__KafkaMemberCall *in,
                      void *caller)
{
    CHECK(caller != NULL && in->member != NULL && now_ms >= k->now_ms);
    k->now_ms = now_ms;
    struct group *g = group_named(k, in->group);
    if (in->group[0] == '\0' || strlen(in->group) >= KAFKA_GROUP_NAME_BYTES) {
        reply_error(k, caller, GROUP_ERROR(INVALID_GROUP_ID), in->member->id);
    } else if (in->kind == MEMBER_CALL(JOIN)) {
        join_group(k, in, caller);
        g = group_named(k, in->group);
    } else if (in->kind == MEMBER_CALL(SYNC)) {
        sync_group(k, g, in, caller);
    } else if (in->kind == MEMBER_CALL(HEARTBEAT)) {
        heartbeat(k, g, in, caller);
    } else if (in->kind == MEMBER_CALL(LEAVE)) {
        leave_group(k, g, in, caller);
    } else {
        reply_error(k, caller, GROUP_ERROR(INVALID_REQUEST), "");
    }
    if (g != NULL) {
        group_advance(k, g);
    }
}

void coordinator_dismiss_all(struct coordinator *k, uint64_t now_ms, const char *name)
{
    CHECK(now_ms >= k->now_ms);
    k->now_ms = now_ms;
    struct group *g = group_named(k, name);
    if (g == NULL) {
        return;
    }
    LIST_FOR_EACH_SAFE (node, &g->pending) {
        group_dismiss(k, member_of(node));
    }
    LIST_FOR_EACH_SAFE (node, &g->members) {
        group_dismiss(k, member_of(node));
    }
    g->delay.state = DELAY_NONE;
    group_advance(k, g);
}

/* A member may commit until it joins again, which is how it hands its partitions over. */
kafka_group_error coordinator_admit_commit(struct coordinator *k, uint64_t now_ms,
                                           const Weir__KafkaCommit *in)
{
    CHECK(now_ms >= k->now_ms);
    k->now_ms = now_ms;
    const struct group *g = group_named(k, in->group);
    if (in->generation < 0 && (g == NULL || g->state == GROUP_STATE(EMPTY))) {
        return GROUP_ERROR(NONE);
    }
    if (g == NULL) {
        return GROUP_ERROR(ILLEGAL_GENERATION);
    }
    kafka_group_error error;
    struct member *m = member_in_generation(g, in->member, in->instance, in->generation, &error);
    if (m == NULL) {
        return error;
    }
    if (g->state == GROUP_STATE(COMPLETING_REBALANCE)) {
        return GROUP_ERROR(REBALANCE_IN_PROGRESS);
    }
    member_heard(k, m);
    return GROUP_ERROR(NONE);
}
