/* For how long the brokers' disks last if nothing is uploaded (A8). It follows from how fast the logs
 * of archived shards grow, as their leaders report it, so it is known while no worker runs. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "controller/active/archive/internal.h"
#include "controller/active/cluster/cluster.h"

enum { WINDOW_MS = 10 * 60 * 1000, PRUNE_MS = 60 * 1000 };

struct growth {
    struct idmap_node node; /* by shard */
    uint32_t leader;
    uint64_t bytes, at_ms;       /* its last report */
    uint64_t grown_bytes, in_ms; /* older reports count less and less */
};

static struct idmap *own(const struct controller *c)
{
    return duty_state(c, DUTY_ARCHIVE_DISKS);
}

static bool is_archived(const struct controller *c, const struct db_shard *shard)
{
    const struct db_stream *stream =
        shard == NULL ? NULL : watch_stream(c->watch, (uint32_t)(shard->id >> 32));
    return stream != NULL && shard->phase != DB_SHARD_DELETED && archive_local_s(c, stream) != 0;
}

/* NULL: out of memory. */
static struct growth *growth_of(struct controller *c, uint64_t shard)
{
    struct idmap_node *node = idmap_find(own(c), shard);
    if (node != NULL) {
        return CONTAINER_OF(node, struct growth, node);
    }
    struct growth *growth = calloc(1, sizeof(*growth));
    if (growth != NULL) {
        growth->node.key = shard;
    }
    if (growth == NULL || !idmap_add(own(c), &growth->node)) {
        free(growth);
        return NULL;
    }
    duty_by(c, DUTY_ARCHIVE_DISKS, controller_now(c) + PRUNE_MS);
    return growth;
}

/* The shard's leader has reported the size of its log. */
static void archive_disks_report(struct controller *c, const struct db_shard *shard, uint64_t bytes)
{
    struct growth *growth =
        archive_settings(c) != NULL && is_archived(c, shard) ? growth_of(c, shard->id) : NULL;
    if (growth == NULL) {
        return;
    }
    /* A log that was trimmed, or another replica's, says nothing about what was written. */
    if (growth->leader == shard->leader.broker && bytes >= growth->bytes) {
        growth->grown_bytes += bytes - growth->bytes;
        growth->in_ms += controller_now(c) - growth->at_ms;
    }
    if (growth->in_ms > WINDOW_MS) {
        growth->grown_bytes /= 2;
        growth->in_ms /= 2;
    }
    growth->leader = shard->leader.broker;
    growth->bytes = bytes;
    growth->at_ms = controller_now(c);
}

/* The slot of a disk's filesystem among the DISKS_MAX of its broker. */
static size_t slot_of(const struct controller *c, const struct db_broker *broker, uint32_t disk_gen)
{
    uint32_t filesystem =
        disks_space(c, (struct db_replica){.broker = broker->id, .disk_gen = disk_gen}).filesystem;
    return (filesystem != 0 ? filesystem - 1 : disk_set_find(&broker->disks.in_service, disk_gen)) %
           DISKS_MAX;
}

/* Bytes per second, for each filesystem of watch_brokers(). */
static void sum_rates(const struct controller *c, const struct db_broker *brokers, double *rates)
{
    IDMAP_FOR_EACH (node, own(c)) {
        const struct growth *growth = CONTAINER_OF(node, struct growth, node);
        const struct db_shard *shard = watch_shard(c->watch, node->key);
        if (growth->in_ms == 0 || !is_archived(c, shard)) {
            continue;
        }
        for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
            const struct db_broker *broker = watch_broker(c->watch, shard->cfg.voter[v].broker);
            uint32_t disk_gen = shard->cfg.voter[v].disk_gen;
            if (db_broker_has_disk(broker, disk_gen)) {
                rates[(size_t)(broker - brokers) * DISKS_MAX + slot_of(c, broker, disk_gen)] +=
                    (double)growth->grown_bytes * 1000 / (double)growth->in_ms;
            }
        }
    }
}

uint64_t archive_disks_last_s(const struct controller *c, uint32_t *out_broker)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    AUTO(free_pointer) double *rates = calloc(count * DISKS_MAX + 1, sizeof(*rates));
    uint64_t least_s = UINT64_MAX;
    *out_broker = 0;
    if (rates == NULL) {
        return least_s;
    }
    sum_rates(c, brokers, rates);
    for (size_t i = 0; i < count; i++) {
        for (uint32_t d = 0; d < brokers[i].disks.in_service.count; d++) {
            const struct db_replica disk = {.broker = brokers[i].id,
                                            .disk_gen = brokers[i].disks.in_service.gen[d]};
            const struct disk_space space = disks_space(c, disk);
            double rate = rates[i * DISKS_MAX + slot_of(c, &brokers[i], disk.disk_gen)];
            if (space.bytes == 0 || rate < 1) {
                continue;
            }
            uint64_t last_s = (space.free_bytes - min_u64(space.free_bytes, space.reserve_bytes)) /
                              (rate < 1e15 ? (uint64_t)rate : UINT64_MAX);
            if (last_s < least_s) {
                least_s = last_s;
                *out_broker = disk.broker;
            }
        }
    }
    return least_s;
}

static void prune(struct controller *c, bool all)
{
    IDMAP_FOR_EACH (node, own(c)) {
        if (all || !is_archived(c, watch_shard(c->watch, node->key))) {
            idmap_remove(own(c), node);
            free(CONTAINER_OF(node, struct growth, node));
        }
    }
}

static uint64_t tick(struct controller *c)
{
    prune(c, false);
    return own(c)->count > 0 ? controller_now(c) + PRUNE_MS : 0;
}

static void clear(struct controller *c)
{
    prune(c, true);
}

const struct duty archive_disks_duty = {
    .state_bytes = sizeof(struct idmap),
    .release = clear,
    .tick = tick,
    .end = clear,
    .shard_reported = archive_disks_report,
};
