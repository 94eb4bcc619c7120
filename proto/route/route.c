#include "proto/route/internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static const Weir__ClusterSettings no_settings = WEIR__CLUSTER_SETTINGS__INIT;

struct route *route_new(const uint8_t cluster[CLUSTER_ID_BYTES])
{
    struct route *route = calloc(1, sizeof(*route));
    if (route != NULL) {
        route->home = cluster == NULL ? (struct home){0} : home_here();
        route->any_cluster = cluster == NULL;
        if (cluster != NULL) {
            memcpy(route->cluster, cluster, CLUSTER_ID_BYTES);
        }
        route->last_part = &route->parts;
    }
    return route;
}

const uint8_t *route_cluster(const struct route *route)
{
    return route->cluster;
}

uint32_t route_active_controller(const struct route *route)
{
    return route->active_controller;
}

uint32_t route_images(const struct route *route)
{
    return route->images;
}

uint64_t route_version(const struct route *route)
{
    CHECK_HOME(route->home);
    return route->version;
}

/* ---- rows ---- */

const struct route_broker *route_broker(const struct route *route, uint32_t id)
{
    CHECK_HOME(route->home);
    return route_row(route->brokers, route->broker_count, sizeof(*route->brokers), id);
}

const struct route_stream *route_stream(const struct route *route, uint32_t id)
{
    CHECK_HOME(route->home);
    const struct stream_slot *slot =
        route_row(route->streams, route->stream_count, sizeof(*route->streams), id);
    return slot == NULL ? NULL : &slot->node->row;
}

const struct route_stream *route_stream_alive(const struct route *route, uint32_t id)
{
    const struct route_stream *stream = route_stream(route, id);
    return stream != NULL && stream->state != WEIR__STREAM_STATE__STREAM_DELETING ? stream : NULL;
}

const struct route_shard *route_shard(const struct route *route, uint64_t shard)
{
    const struct route_stream *stream = route_stream(route, (uint32_t)(shard >> 32));
    uint32_t number = (uint32_t)shard;
    if (stream == NULL || number >= stream->shard_count || stream->shards[number].shard != shard) {
        return NULL;
    }
    return &stream->shards[number];
}

const struct route_shard *route_find(const struct route_stream *stream, struct hash_key key)
{
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct route_shard *s = &stream->shards[i];
        if (s->shard != 0 && s->open && hash_range_has(s->range, key)) {
            return s;
        }
    }
    return NULL;
}

bool route_is_closed(const struct route_shard *shard)
{
    return shard->phase == WEIR__SHARD_PHASE__SHARD_SEALED;
}

bool route_is_follower(const struct route_shard *shard, uint32_t broker)
{
    for (uint32_t i = 0; shard != NULL && i < shard->config.count; i++) {
        if (shard->config.broker[i] == broker) {
            return shard->leader_broker != broker;
        }
    }
    return false;
}

bool route_has_parent(const struct route_shard *child, uint32_t parent)
{
    for (uint32_t i = 0; i < child->parent_count; i++) {
        if (child->parents[i] == parent) {
            return true;
        }
    }
    return false;
}

const struct route_shard *route_next_child(const struct route_stream *stream, uint32_t parent,
                                           const struct route_shard *previous)
{
    /* A child has a higher number than its parents. */
    uint32_t i = previous == NULL ? parent + 1 : (uint32_t)previous->shard + 1;
    for (; i < stream->shard_count; i++) {
        const struct route_shard *s = &stream->shards[i];
        if (s->shard != 0 && !s->waiting && s->phase != WEIR__SHARD_PHASE__SHARD_DELETED &&
            route_has_parent(s, parent)) {
            return s;
        }
    }
    return NULL;
}

const struct route_shard *route_child_of(const struct route_stream *stream, uint32_t parent,
                                         struct hash_key key)
{
    for (uint32_t i = parent + 1; i < stream->shard_count; i++) {
        const struct route_shard *s = &stream->shards[i];
        if (s->shard != 0 && !s->waiting && route_has_parent(s, parent) &&
            hash_range_has(s->range, key)) {
            return s;
        }
    }
    return NULL;
}

bool route_is_whole(const struct route_stream *stream)
{
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        if (stream->shards[i].shard == 0) {
            return false;
        }
    }
    /* Open shards are in order of their ranges until streams are split; any order is right. */
    struct hash_key next = {0, 0};
    for (bool more = true; more;) {
        more = false;
        for (uint32_t i = 0; i < stream->shard_count; i++) {
            const struct route_shard *s = &stream->shards[i];
            if (!s->open || hash_key_compare(s->range.first, next) != 0) {
                continue;
            }
            next = s->range.last;
            next.low++;
            next.high += next.low == 0;
            if (next.high == 0 && next.low == 0) {
                return true;
            }
            more = true;
        }
    }
    return false;
}

uint32_t route_voters(const struct route_shard *shard, struct route_voter out[ROUTE_VOTERS_MAX])
{
    uint32_t count = 0;
    const struct route_config *configs[] = {&shard->config, &shard->previous};
    for (uint32_t c = 0; c < 2; c++) {
        for (uint32_t i = 0; i < configs[c]->count; i++) {
            const struct route_voter voter = {configs[c]->broker[i], configs[c]->disk_gen[i]};
            bool is_known = false;
            for (uint32_t j = 0; j < count; j++) {
                is_known |= out[j].broker == voter.broker && out[j].disk_gen == voter.disk_gen;
            }
            if (!is_known) {
                out[count++] = voter;
            }
        }
    }
    return count;
}

struct replica_id route_replica_on(const struct route_shard *shard, uint32_t broker)
{
    struct route_voter voters[ROUTE_VOTERS_MAX];
    uint32_t count = route_voters(shard, voters);
    for (uint32_t i = 0; i < count; i++) {
        if (voters[i].broker == broker) {
            return (struct replica_id){.broker = broker, .disk_gen = voters[i].disk_gen};
        }
    }
    return (struct replica_id){.broker = broker};
}

struct replica_id route_leader(const struct route_shard *shard)
{
    return (struct replica_id){.broker = shard->leader_broker, .disk_gen = shard->leader_disk_gen};
}

const char *route_leader_name(const struct route *route, uint64_t shard)
{
    const struct route_shard *s = route_shard(route, shard);
    const struct route_broker *b = s == NULL ? NULL : route_broker(route, s->leader_broker);
    return b == NULL ? "" : b->name;
}

const Weir__ClusterSettings *route_settings(const struct route *route)
{
    CHECK_HOME(route->home);
    return route->settings == NULL ? &no_settings : route->settings;
}

uint32_t route_stream_count(const struct route *route)
{
    CHECK_HOME(route->home);
    return route->stream_count;
}

const struct route_stream *route_stream_at(const struct route *route, uint32_t index)
{
    CHECK(index < route->stream_count);
    return &route->streams[index].node->row;
}

uint32_t route_broker_count(const struct route *route)
{
    CHECK_HOME(route->home);
    return route->broker_count;
}

const struct route_broker *route_broker_at(const struct route *route, uint32_t index)
{
    CHECK(index < route->broker_count);
    return &route->brokers[index];
}

uint32_t route_controller_count(const struct route *route)
{
    return route->controller_count;
}

const struct route_controller *route_controller_at(const struct route *route, uint32_t index)
{
    CHECK(index < route->controller_count);
    return &route->controllers[index];
}
