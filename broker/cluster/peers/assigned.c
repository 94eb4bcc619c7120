#include "broker/cluster/peers/assigned.h"

#include <stdio.h>

/* config->count: it has none. */
static uint32_t voter_on(const struct route_config *config, uint32_t broker)
{
    uint32_t at = 0;
    while (at < config->count && config->broker[at] != broker) {
        at++;
    }
    return at;
}

const struct route_shard *assigned_next(const struct route *route, struct replica_id disk,
                                        struct assigned_cursor *cursor)
{
    for (; cursor->stream < route_stream_count(route); cursor->stream++, cursor->shard = 0) {
        const struct route_stream *stream = route_stream_at(route, cursor->stream);
        while (cursor->shard < stream->shard_count) {
            const struct route_shard *row = &stream->shards[cursor->shard++];
            uint32_t at = voter_on(&row->config, disk.broker);
            if (row->phase != WEIR__SHARD_PHASE__SHARD_DELETED && at < row->config.count &&
                (disk.disk_gen == 0 || row->config.disk_gen[at] == disk.disk_gen)) {
                return row;
            }
        }
    }
    return NULL;
}

void assigned_copies(const struct route *route, const struct route_shard *row, struct copies *out)
{
    out->count = row->config.count;
    for (uint32_t i = 0; i < out->count; i++) {
        const struct route_broker *broker = route_broker(route, row->config.broker[i]);
        out->zone[i] = broker == NULL ? NULL : broker->zone;
        out->state[i] = broker == NULL || !disk_set_has(&broker->disks, row->config.disk_gen[i])
                            ? COPY_DISK_GONE
                        : broker->alive ? COPY_CURRENT
                                        : COPY_OFFLINE;
    }
}

/* The shards whose joint configuration still has a lost disk of the broker as an old voter. Until
 * the new epoch commits, an election needs a majority of the old voters too (R15), so the shard
 * would stop if it lost another of them. */
static uint32_t count_joining(const struct route *route, const struct route_broker *broker)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *stream = route_stream_at(route, i);
        for (uint32_t k = 0; k < stream->shard_count; k++) {
            const struct route_shard *row = &stream->shards[k];
            uint32_t at = voter_on(&row->previous, broker->id);
            count += row->phase != WEIR__SHARD_PHASE__SHARD_DELETED && at < row->previous.count &&
                     !disk_set_has(&broker->disks, row->previous.disk_gen[at]);
        }
    }
    return count;
}

const char *assigned_unready(const struct route *route, uint32_t broker, char *why, size_t size)
{
    const struct replica_id any_disk = {.broker = broker};
    struct assigned_cursor cursor = {0};
    uint32_t gone = 0, lost = 0;
    for (const struct route_shard *row; (row = assigned_next(route, any_disk, &cursor)) != NULL;) {
        struct copies copies;
        assigned_copies(route, row, &copies);
        if (copies.state[voter_on(&row->config, broker)] == COPY_DISK_GONE) {
            gone++;
            lost += risk_assess(&copies, REPLICAS_PER_SHARD).level == RISK_LOST;
        }
    }
    const struct route_broker *own = route_broker(route, broker);
    if (gone == 0 && own != NULL) {
        gone = count_joining(route, own);
    }
    /* deploy/docker/healthcheck tells these two apart: the second is true of every broker at once. */
    if (gone > lost) {
        (void)snprintf(why, size, "its replicas of %u shards are not rebuilt yet", gone - lost);
    } else if (lost > 0) {
        (void)snprintf(why, size, "%u shards have no replica left", lost);
    }
    return gone > lost ? "rebuilding" : lost > 0 ? "shards_lost" : NULL;
}
