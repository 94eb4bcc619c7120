#include "broker/server/quarantine.h"

#include "base/trace.h"
#include "broker/cluster/repair/retention.h"
#include "broker/stream/shard/due.h"

/* 0: nobody confirms our clock now. */
static uint64_t confirmed_wall_ms(const struct quarantine *q)
{
    uint64_t wall_ms = net_wall_ms();
    uint32_t count = route_broker_count(q->route);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t other_ms;
        uint32_t id = route_broker_at(q->route, i)->id;
        if (id != q->broker && peers_wall_ms(q->peers, id, &other_ms)) {
            uint64_t apart = other_ms > wall_ms ? other_ms - wall_ms : wall_ms - other_ms;
            if (apart <= RETENTION_CLOCKS_APART_MS) {
                return wall_ms;
            }
        }
    }
    return count <= 1 ? wall_ms : 0; /* a cluster of one broker has one clock */
}

/* Whether "not listed" means anything: the image is complete, as new as what was fenced before this
 * boot, and somebody can tell us better. */
static bool metadata_are_good(const struct quarantine *q)
{
    uint64_t floor = q->orders->floor_version;
    return floor != 0 && route_version(q->route) >= floor && orders_session(q->orders) != NULL;
}

static void move(struct quarantine *q, struct shard *shard, uint64_t now_ms)
{
    uint64_t id = shard->id;
    enum status status = shards_quarantine(q->shards, shard);
    trace(TRACE_ERROR, "quarantine",
          "shard %u of stream %u (%016llx) is not in the metadata: moved to %s/quarantine: %s",
          (unsigned)id, (unsigned)(id >> 32), (unsigned long long)id, q->data_dir,
          status_text(status));
    if (status == STATUS_OK) {
        held_note(&q->held.quarantine, id); /* a report before the next look must have it */
        uint64_t soon_ms = now_ms + QUARANTINE_SOON_MS; /* its time is to be stamped */
        q->next_ms = q->next_ms < soon_ms ? q->next_ms : soon_ms;
    }
}

static void look_at_replicas(struct quarantine *q, uint64_t now_ms)
{
    Weir__BrokerBeat *beat = &q->orders->beat;
    uint32_t unlisted = 0;
    held_clear(&q->held.disk);
    FOR_EACH_DUE (shard, q->shards, SHARD_TASK_QUARANTINE) {
        if (held_is_listed(q->route, shard->id)) {
            shard->unlisted_ms = 0;
            continue;
        }
        shard_mark(shard, SHARD_TASK_QUARANTINE);
        held_note(&q->held.disk, shard->id);
        if (shard->unlisted_ms == 0 || route_settings(q->route)->escrow_above != 0) {
            shard->unlisted_ms = now_ms;
            unlisted++;
        } else if (now_ms - shard->unlisted_ms < q->after_ms) {
            unlisted++;
        } else {
            move(q, shard, now_ms);
        }
    }
    if (unlisted > beat->unlisted) {
        trace(TRACE_WARNING, "quarantine",
              "%u shards on this disk are not in the metadata: unless they are listed within %llu "
              "s, they go to quarantine",
              unlisted, (unsigned long long)(q->after_ms / 1000));
    }
    beat->unlisted = unlisted;
}

/* It was given up, and the controllers count on it again. */
static void look_at_quarantined(void *context, uint64_t id)
{
    struct quarantine *q = context;
    const struct route_shard *row = route_shard(q->route, id);
    bool ours = false;
    held_note(&q->held.quarantine, id);
    for (uint32_t i = 0; row != NULL && i < row->config.count; i++) {
        ours = ours || (row->config.broker[i] == q->broker &&
                        row->config.disk_gen[i] == q->orders->disk_gen);
    }
    if (!ours || shards_find(q->shards, id) != NULL) {
        return;
    }
    q->orders->beat.reclaimed++;
    trace(TRACE_ERROR, "quarantine",
          "shard %u of stream %u (%016llx) is listed again, but this broker's replica is in "
          "%s/quarantine and does not vote; it must be rebuilt from other replicas or recovered "
          "manually",
          (unsigned)id, (unsigned)(id >> 32), (unsigned long long)id, q->data_dir);
}

static void look_at_quarantine(struct quarantine *q)
{
    struct quarantine_info info;
    Weir__BrokerBeat *beat = &q->orders->beat;
    beat->reclaimed = 0;
    held_clear(&q->held.quarantine);
    q->held.quarantine_known = false;
    enum status status =
        store_quarantine(q->store, confirmed_wall_ms(q), q->keep_ms, look_at_quarantined, q, &info);
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "quarantine", "%s/quarantine cannot be looked at: %s", q->data_dir,
              status_text(status));
        return;
    }
    q->held.quarantine_known = true;
    if (info.count != beat->quarantined || info.removed > 0) {
        trace(TRACE_WARNING, "quarantine",
              "%u shards or segments are in %s/quarantine; %u were removed after %llu days",
              info.count, q->data_dir, info.removed, (unsigned long long)(q->keep_ms / 86400000));
    }
    beat->quarantined = info.count;
}

void quarantine_run(struct quarantine *q, uint64_t now_ms)
{
    if (shards_are_out(q->shards) || !metadata_are_good(q)) {
        return;
    }
    look_at_replicas(q, now_ms);
    if (now_ms >= q->next_ms) {
        look_at_quarantine(q);
        q->next_ms = now_ms + QUARANTINE_EVERY_MS;
    }
    held_send(&q->held, now_ms);
}
