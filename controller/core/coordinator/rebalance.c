/* The way of a group from one generation to the next. */
#include <stdio.h>

#include "base/minmax.h"
#include "controller/core/coordinator/internal.h"

uint64_t group_timeout_ms(const struct group *g)
{
    int32_t most = 0;
    LIST_FOR_EACH (node, &g->members) {
        int32_t own = member_of(node)->row->rebalance_ms;
        most = own > most ? own : most;
    }
    return (uint64_t)most;
}

static void wait_for(struct coordinator *k, struct group *g, uint64_t wait_ms)
{
    heap_put(&k->deadlines, &g->deadline, k->now_ms + wait_ms);
}

void group_rebalance(struct coordinator *k, struct group *g)
{
    if (g->state == GROUP_STATE(PREPARING_REBALANCE)) {
        return;
    }
    LIST_FOR_EACH (node, &g->members) {
        reply_to_sync(k, member_of(node), GROUP_ERROR(REBALANCE_IN_PROGRESS));
    }
    uint64_t timeout_ms = group_timeout_ms(g), delay_ms = k->limits.initial_delay_ms;
    bool is_delayed = g->state == GROUP_STATE(EMPTY) && delay_ms > 0;
    g->delay = (struct initial_delay){.state = is_delayed ? DELAY_RUNS : DELAY_NONE,
                                      .left_ms = timeout_ms - min_u64(timeout_ms, delay_ms)};
    g->state = GROUP_STATE(PREPARING_REBALANCE);
    wait_for(k, g, is_delayed ? delay_ms : timeout_ms);
}

void group_dismiss(struct coordinator *k, struct member *m)
{
    struct group *g = m->group;
    bool was_pending = m->phase == MEMBER_PENDING;
    member_remove(k, m);
    if (!was_pending) {
        group_rebalance(k, g);
    }
}

static void begin_generation(struct coordinator *k, struct group *g)
{
    g->generation = g->generation == INT32_MAX ? 1 : g->generation + 1;
    k->counts.rebalances++;
    group_must_store(k, g);
    if (g->member_count == 0) {
        g->state = GROUP_STATE(EMPTY);
        g->protocol[0] = '\0';
        heap_remove(&k->deadlines, &g->deadline);
        return;
    }
    g->state = GROUP_STATE(COMPLETING_REBALANCE);
    (void)snprintf(g->protocol, sizeof(g->protocol), "%s", members_choose_protocol(g));
    wait_for(k, g, group_timeout_ms(g));
    LIST_FOR_EACH (node, &g->members) {
        struct member *m = member_of(node);
        m->phase = MEMBER_JOINED;
        (void)member_assign(k, m, (ProtobufCBinaryData){0});
        member_heard(k, m);
        group_release(k, m);
    }
}

/* A static member that has not joined stays until its session ends, but it cannot lead. */
static void complete_join(struct coordinator *k, struct group *g)
{
    struct member *first_joined = NULL;
    g->delay.state = DELAY_NONE;
    LIST_FOR_EACH_SAFE (node, &g->members) {
        struct member *m = member_of(node);
        if (m->joining != NULL) {
            first_joined = first_joined == NULL ? m : first_joined;
        } else if (!member_is_static(m)) {
            k->counts.expirations++;
            member_remove(k, m);
        }
    }
    if (g->member_count > 0 && first_joined == NULL) {
        wait_for(k, g, max_u64(group_timeout_ms(g), k->limits.session_min_ms) + 1);
        return;
    }
    if (g->member_count > 0 && g->leader->joining == NULL) {
        g->leader = first_joined;
    }
    begin_generation(k, g);
}

void group_advance(struct coordinator *k, struct group *g)
{
    if (g->state == GROUP_STATE(PREPARING_REBALANCE) && g->delay.state == DELAY_NONE &&
        g->joining_count == g->member_count && list_empty(&g->pending)) {
        complete_join(k, g);
    }
    if (g->state == GROUP_STATE(EMPTY) && g->storage == GROUP_STORED && list_empty(&g->pending)) {
        wait_for(k, g, 0);
    }
}

void group_release(struct coordinator *k, struct member *m)
{
    const struct group *g = m->group;
    if (g->storage != GROUP_STORED && !COORDINATOR_MUTANT(ANSWERS_UNSTORED)) {
        return;
    }
    if (m->joining != NULL && g->state != GROUP_STATE(PREPARING_REBALANCE)) {
        reply_to_join(k, m, GROUP_ERROR(NONE));
        member_heard(k, m);
    }
    if (g->state == GROUP_STATE(STABLE)) {
        reply_to_sync(k, m, GROUP_ERROR(NONE));
    }
}

/* Members that have not asked for their assignments in time are removed, even if they heartbeat. */
static void expire_syncs(struct coordinator *k, struct group *g)
{
    if (g->storage != GROUP_STORED) { /* they may be waiting for us */
        wait_for(k, g, group_timeout_ms(g) + 1);
        return;
    }
    LIST_FOR_EACH_SAFE (node, &g->members) {
        if (member_of(node)->phase == MEMBER_JOINED && !COORDINATOR_MUTANT(NO_SYNC_DEADLINE)) {
            k->counts.expirations++;
            group_dismiss(k, member_of(node));
        }
    }
}

void group_expire(struct coordinator *k, struct group *g)
{
    if (g->state != GROUP_STATE(PREPARING_REBALANCE)) {
        expire_syncs(k, g);
    } else if (g->delay.state == DELAY_GOES_ON && g->delay.left_ms > 0) {
        uint64_t delay_ms = min_u64(k->limits.initial_delay_ms, g->delay.left_ms);
        g->delay = (struct initial_delay){DELAY_RUNS, g->delay.left_ms - delay_ms};
        wait_for(k, g, delay_ms);
    } else if (g->delay.state != DELAY_NONE || !COORDINATOR_MUTANT(NO_JOIN_DEADLINE)) {
        complete_join(k, g);
    }
}
