/* Brokers that start together are let in one after another, unless they are missed
 * (controller/core/rejoin.h). */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "controller/active/cluster/internal.h"
#include "controller/core/rejoin.h"

enum { LOOK_MS = 1000 };

static struct rejoin *own(const struct controller *c)
{
    return duty_state(c, DUTY_REJOINS);
}

static bool has_majority(const struct controller *c, const struct db_config *config)
{
    uint32_t here = 0;
    for (uint32_t i = 0; i < config->voter_count; i++) {
        here += disks_client(c, config->voter[i]) != NULL ? 1 : 0;
    }
    return here > config->voter_count / 2;
}

/* Nobody leads it, or whoever does is away or too lonely to commit anything. */
static bool is_closed(const struct controller *c, const struct db_shard *shard)
{
    const struct client *leader = brokers_client(c, shard->leader.broker);
    return shard->phase != DB_SHARD_ACTIVE || leader == NULL ||
           leader->boot != shard->leader_boot || !has_majority(c, &shard->cfg) ||
           (shard->prev_cfg.voter_count > 0 && !has_majority(c, &shard->prev_cfg));
}

static bool has_replica(const struct db_shard *shard, uint32_t broker)
{
    return shard->phase != DB_SHARD_DELETED &&
           (db_config_has(&shard->cfg, broker) || db_config_has(&shard->prev_cfg, broker));
}

bool rejoins_miss(const struct controller *c, uint32_t broker)
{
    size_t count = 0;
    const struct db_shard *const *shard = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (has_replica(shard[i], broker) && is_closed(c, shard[i])) {
            return true;
        }
    }
    return false;
}

uint64_t rejoins_wait_ms(struct controller *c, uint32_t broker, uint64_t boot)
{
    const struct db_broker *row = watch_broker(c->watch, broker);
    uint64_t now_ms = controller_now(c);
    if (!c->active || row == NULL || row->mode == DB_BROKER_REMOVED || row->boot == boot) {
        return 0; /* it is new, or has not ended: only its session had */
    }
    uint64_t before_ms = rejoin_wait_ms(own(c), now_ms, broker);
    uint64_t wait_ms = rejoin_ask(own(c), now_ms, broker, row->zone);
    if (wait_ms > 0 && before_ms == 0 && rejoins_miss(c, broker)) {
        rejoin_call(own(c), now_ms, broker);
        return 0;
    }
    if (wait_ms > 0 && before_ms == 0) {
        trace(TRACE_INFO, "brokers",
              "broker-%u is back, as are others of zone %s: no shard needs it, and its turn is in "
              "%llu s",
              broker, row->zone, (unsigned long long)(wait_ms + 999) / 1000);
    }
    return wait_ms;
}

/* Asks it to register: with an empty FENCE, as when a controller becomes active. */
static void call_in(struct controller *c, struct session *session)
{
    uint32_t broker = session_peer(session)->id;
    Weir__Fence fence = WEIR__FENCE__INIT;
    fence.controller = c->options.id;
    trace(TRACE_INFO, "brokers", "broker-%u is needed for a quorum: rejoining now", broker);
    rejoin_call(own(c), controller_now(c), broker);
    status_ignore(session_send(session, RPC_FENCE, (struct session_payload){.body = &fence.base}),
                  "it asks again by itself");
}

/* Calls in whoever waits and is missed by now. A whole zone may wait, so the shards are read once
 * for all. */
void rejoins_look(struct controller *c)
{
    AUTO(free_pointer) struct session **waiting = NULL;
    size_t count = 0, capacity = 0, shard_count = 0;
    if (own(c)->count == 0) {
        return;
    }
    LIST_FOR_EACH (node, &c->clients) {
        struct session *session = CONTAINER_OF(node, struct client, node)->session;
        const struct rpc_identity *peer = session_peer(session);
        if (peer->role == RPC_ROLE_BROKER && rejoins_left_ms(c, peer->id) > 0 &&
            ARRAY_ROOM(waiting, count, capacity)) {
            waiting[count++] = session;
        }
    }
    const struct db_shard *const *shards = watch_shards(c->watch, &shard_count);
    for (size_t i = 0; i < shard_count && count > 0; i++) {
        if (!is_closed(c, shards[i])) {
            continue;
        }
        for (size_t k = count; k-- > 0;) {
            if (has_replica(shards[i], session_peer(waiting[k])->id)) {
                call_in(c, waiting[k]);
                waiting[k] = waiting[--count];
            }
        }
    }
}

uint64_t rejoins_left_ms(const struct controller *c, uint32_t broker)
{
    return rejoin_wait_ms(own(c), controller_now(c), broker);
}

static uint64_t tick(struct controller *c)
{
    rejoins_look(c);
    return controller_now(c) + LOOK_MS;
}

static void end(struct controller *c)
{
    rejoin_release(own(c));
}

const struct duty rejoins_duty = {
    .state_bytes = sizeof(struct rejoin),
    .begin = tick,
    .tick = tick,
    .end = end,
};
