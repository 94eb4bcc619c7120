/* What shards ask of their group. */

#include "base/random.h"
#include "base/stream_name.h"
#include "broker/server/server_internal.h"
#include "proto/schema/site_rules.h"
#include "proto/schema/skipped.h"

static uint64_t hook_now_ms(void *context)
{
    return net_now_ms(((struct group *)context)->loop->net);
}

static uint64_t hook_wall_ms(void *context)
{
    return health_append_ms(&((const struct group *)context)->health);
}

static struct shard_retention hook_retention(void *context, uint64_t shard)
{
    const struct route *route = ((const struct group *)context)->loop->view.route;
    const struct route_stream *stream = route_stream(route, (uint32_t)(shard >> 32));
    if (stream == NULL) {
        return (struct shard_retention){.is_unknown = route_version(route) == 0 ||
                                                      route_settings(route)->archive != NULL ||
                                                      route_settings(route)->escrow_above != 0};
    }
    bool may_have_archive =
        stream->attributes->lacks_archive || route_settings(route)->escrow_above != 0;
    return (struct shard_retention){.hours = stream->retention_hours,
                                    .mib = stream->attributes->retention_mib,
                                    .local_s = stream->attributes->archive_local_s,
                                    .since_ms = stream->attributes->archive_since_ms,
                                    .is_implied = stream->attributes->archive_is_implied,
                                    .is_ledger = stream_is_ledger(stream->name),
                                    .is_unknown = may_have_archive &&
                                                  stream->attributes->archive_local_s == 0};
}

/* The first broker's registration raises the fence, so the metadata must be at least that new. */
static const char *hook_fence(void *context)
{
    struct server_loop *loop = ((const struct group *)context)->loop;
    const Weir__ClusterSettings *settings = route_settings(loop->view.route);
    bool may_be_fenced = route_version(loop->view.route) == 0 || settings->archive != NULL;
    return may_be_fenced && !loop_has_image(loop) ? "the broker does not know the cluster yet"
                                                  : site_refusal(settings);
}

static struct shard_handover hook_handover(void *context)
{
    const Weir__ClusterSettings *settings =
        route_settings(((const struct group *)context)->loop->view.route);
    if (!site_handover_has_reached(settings, SITE_HANDOVER(DRAINING))) {
        return (struct shard_handover){0};
    }
    return (struct shard_handover){.id = site_handover(settings)->id,
                                   .is_frozen =
                                       site_handover_has_reached(settings, SITE_HANDOVER(FROZEN))};
}

static uint64_t hook_skipped_end(void *context, uint64_t shard, uint64_t offset)
{
    const struct route *route = ((const struct group *)context)->loop->view.route;
    const struct route_stream *stream = route_stream(route, (uint32_t)(shard >> 32));
    return stream == NULL ? 0 : skipped_end(stream->attributes, shard, offset);
}

/* Never by this machine's clock alone: a reader does not come back for what it has skipped. Nothing
 * expires in a replaced cluster, which may have the only copy of a record. */
static uint64_t hook_expiry_ms(void *context)
{
    const struct group *g = context;
    bool expires = g->health.clock->known && !site_is_replaced(route_settings(g->loop->view.route));
    return expires ? health_retention_ms(&g->health) : 0;
}

static bool hook_random(void *context, uint8_t *to, size_t size)
{
    (void)context;
    random_fill(to, size);
    return true;
}

static void hook_wake(void *context, struct shard_peer *peer)
{
    peers_wake(((struct group *)context)->peers, peer);
}

static void hook_forget(void *context, struct shard_peer *peer)
{
    peers_forget(((struct group *)context)->peers, peer);
}

static void hook_answer(void *context, const struct shard *shard, struct replica_id to,
                        const struct replica_answer *answer)
{
    peers_answer(((struct group *)context)->peers, shard, to, answer);
}

static void hook_report(void *context, const struct shard *shard, uint32_t epoch,
                        const struct replica_report *report)
{
    orders_report(&((struct group *)context)->orders, shard, epoch, report);
}

static void hook_leading(void *context, const struct shard *shard, uint32_t epoch)
{
    (void)epoch; /* the shard's */
    orders_leading(&((struct group *)context)->orders, shard);
}

static void hook_sealed(void *context, const struct shard *shard, uint64_t end, uint64_t time_ms)
{
    orders_sealed(&((struct group *)context)->orders, shard, end, time_ms);
}

static void hook_resign(void *context, const struct shard *shard, uint32_t epoch, uint32_t promised,
                        uint32_t heir)
{
    orders_resign(&((struct group *)context)->orders, shard->id, epoch, promised, heir);
}

static void hook_learned(void *context, const struct shard *shard, struct replica_id learner)
{
    orders_learned(&((struct group *)context)->orders, shard, learner);
}

static void hook_dropped(void *context, uint64_t shard)
{
    orders_dropped(&((struct group *)context)->orders, shard);
}

static enum status hook_seal(void *context, const struct shard *shard, bool must,
                             struct batch_header *h, struct bytes *payload, struct error *error)
{
    return data_key_seal(&((struct group *)context)->data_keys, shard, must, h, payload, error);
}

static bool hook_is_connected(void *context, struct replica_id peer)
{
    return peers_link(((struct group *)context)->peers, peer) != NULL;
}

static void hook_repair(void *context, const struct shard *shard, uint64_t offset)
{
    const struct group *g = context;
    if (g->mend.repairs != NULL) { /* not while the shards are opened */
        repairs_damaged(g->mend.repairs, shard->log, offset);
    }
}

const struct shards_hooks group_shards_hooks = {
    .now_ms = hook_now_ms,
    .wall_ms = hook_wall_ms,
    .skipped_end = hook_skipped_end,
    .retention = hook_retention,
    .fence = hook_fence,
    .handover = hook_handover,
    .expiry_ms = hook_expiry_ms,
    .random = hook_random,
    .wake = hook_wake,
    .forget = hook_forget,
    .answer = hook_answer,
    .report = hook_report,
    .leading = hook_leading,
    .sealed = hook_sealed,
    .resign = hook_resign,
    .learned = hook_learned,
    .repair = hook_repair,
    .dropped = hook_dropped,
    .seal = hook_seal,
    .is_connected = hook_is_connected,
    .schedule = group_schedule,
};
