#include "proto/route/image.h"

/* protobuf-c has no const; what is packed is not written to. */
#define BORROW(pointer) ((void *)(uintptr_t)(pointer))

Weir__StreamAttributes *route_for_client(const Weir__StreamAttributes *attributes,
                                         struct route_view view, struct arena *arena)
{
    size_t count = attributes->n_consumers;
    Weir__StreamAttributes *copy = arena_take(arena, sizeof(*copy));
    Weir__Consumer *consumer = arena_take(arena, (count + 1) * sizeof(*consumer));
    Weir__Consumer **consumers = arena_take(arena, (count + 1) * sizeof(Weir__Consumer *));
    if (copy == NULL || consumer == NULL || consumers == NULL) {
        return NULL;
    }
    *copy = *attributes;
    copy->policy = BORROW(protobuf_c_empty_string);
    copy->n_tags = view.tags ? copy->n_tags : 0;
    copy->n_owner_tags = 0;
    copy->consumers = consumers;
    copy->n_consumers = view.consumers ? count : 0;
    copy->consumers_hidden = !view.consumers;
    for (size_t i = 0; i < count; i++) {
        consumer[i] = *attributes->consumers[i];
        consumer[i].policy = copy->policy;
        consumer[i].n_tags = 0;
        consumers[i] = &consumer[i];
        if (!view.consumers && consumer[i].state != WEIR__CONSUMER_STATE__CONSUMER_ACTIVE) {
            copy->consumers_changing = true;
        }
    }
    return copy;
}

struct broker_message {
    Weir__BrokerInfo info;
    Weir__Address address;
};

static Weir__BrokerInfo *write_broker(const struct route_broker *row, struct broker_message *out)
{
    *out = (struct broker_message){WEIR__BROKER_INFO__INIT, WEIR__ADDRESS__INIT};
    out->address.host = BORROW(row->host);
    out->address.port = row->port;
    out->info.address = &out->address;
    out->info.id = row->id;
    out->info.name = BORROW(row->name);
    out->info.zone = BORROW(row->zone);
    out->info.kafka_listeners = BORROW(row->kafka_listeners);
    out->info.boot = row->boot;
    out->info.alive = row->alive;
    out->info.disk_gen = row->disks.gen[0];
    out->info.disk_gens = BORROW(row->disks.gen);
    out->info.n_disk_gens = row->has_groups ? row->disks.count : 0;
    return &out->info;
}

struct shard_message {
    Weir__ShardInfo info;
    uint8_t first[HASH_KEY_BYTES], last[HASH_KEY_BYTES];
    Weir__ReplicaConfig config;
    Weir__ReplicaId leader, voter[REPLICAS_PER_SHARD], *voters[REPLICAS_PER_SHARD];
};

static Weir__ShardInfo *write_shard(const struct route_shard *row, struct shard_message *out)
{
    Weir__ShardInfo *info = &out->info;
    *out = (struct shard_message){.info = WEIR__SHARD_INFO__INIT,
                                  .config = WEIR__REPLICA_CONFIG__INIT,
                                  .leader = WEIR__REPLICA_ID__INIT};
    hash_key_to_bytes(row->range.first, out->first);
    hash_key_to_bytes(row->range.last, out->last);
    for (uint32_t i = 0; i < row->config.count; i++) {
        weir__replica_id__init(&out->voter[i]);
        out->voter[i].broker = row->config.broker[i];
        out->voter[i].disk_gen = row->config.disk_gen[i];
        out->voters[out->config.n_voters++] = &out->voter[i];
    }
    out->config.voters = out->voters;
    out->config.version = row->config.version;
    out->leader.broker = row->leader_broker;
    out->leader.disk_gen = row->leader_disk_gen;
    info->stream = (uint32_t)(row->shard >> 32);
    info->number = (uint32_t)row->shard;
    info->hash_first = (ProtobufCBinaryData){.data = out->first, .len = HASH_KEY_BYTES};
    info->hash_last = (ProtobufCBinaryData){.data = out->last, .len = HASH_KEY_BYTES};
    info->created_s = row->created_s;
    info->phase = row->phase;
    info->epoch = row->epoch;
    info->leader = &out->leader;
    info->config = &out->config;
    info->generation = row->generation;
    info->waiting = row->waiting;
    info->sealing = row->sealing;
    info->parents = BORROW(row->parents);
    info->n_parents = row->parent_count;
    info->final_offset = row->final_offset;
    info->closed_ms = row->closed_ms;
    return info;
}

static void add_stream(const struct route_stream *row, struct route_view view, struct arena *arena,
                       Weir__MetadataUpdate *out)
{
    Weir__StreamInfo *info = arena_take(arena, sizeof(*info));
    struct shard_message *shards = arena_take(arena, (row->shard_count + 1) * sizeof(*shards));
    if (info == NULL || shards == NULL) {
        return;
    }
    weir__stream_info__init(info);
    info->id = row->id;
    info->name = BORROW(row->name);
    info->state = row->state;
    info->retention_hours = row->retention_hours;
    info->created_ms = row->created_ms;
    info->shard_count = row->shard_count;
    info->attributes = route_for_client(row->attributes, view, arena);
    out->streams[out->n_streams++] = info;
    for (uint32_t i = 0; i < row->shard_count; i++) {
        if (row->shards[i].shard != 0) {
            out->shards[out->n_shards++] = write_shard(&row->shards[i], &shards[i]);
        }
    }
}

enum status route_image(const struct route *route, route_view_fn *view_of, void *context,
                        struct arena *arena, Weir__MetadataUpdate *out)
{
    size_t brokers = route_broker_count(route), streams = route_stream_count(route), shards = 0;
    for (uint32_t i = 0; i < streams; i++) {
        shards += route_stream_at(route, i)->shard_count;
    }
    struct broker_message *broker = arena_take(arena, (brokers + 1) * sizeof(*broker));
    weir__metadata_update__init(out);
    out->full = true;
    out->version = route_version(route);
    out->cluster =
        (ProtobufCBinaryData){.data = BORROW(route_cluster(route)), .len = CLUSTER_ID_BYTES};
    out->settings = arena_take(arena, sizeof(*out->settings));
    if (out->settings != NULL) {
        *out->settings = *route_settings(route);
        out->settings->n_teams = 0;
    }
    out->brokers = arena_take(arena, (brokers + 1) * sizeof(Weir__BrokerInfo *));
    out->streams = arena_take(arena, (streams + 1) * sizeof(Weir__StreamInfo *));
    out->shards = arena_take(arena, (shards + 1) * sizeof(Weir__ShardInfo *));
    for (uint32_t i = 0; i < brokers && !arena->failed; i++) {
        out->brokers[out->n_brokers++] = write_broker(route_broker_at(route, i), &broker[i]);
    }
    for (uint32_t i = 0; i < streams && !arena->failed; i++) {
        const struct route_view view = view_of(context, route_stream_at(route, i));
        if (view.stream) {
            add_stream(route_stream_at(route, i), view, arena, out);
        }
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}
