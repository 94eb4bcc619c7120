/* The parts of a put that could grow with the shards of a stream or the streams of a cluster. The same
 * work at every run: tests/bench/paths counts what it costs. */
#include "tests/bench/put_paths.h"

#include <stdlib.h>

#include "base/check.h"
#include "broker/gateway/kinesis/put.h"
#include "broker/stream/shard/producer_table.h"
#include "proto/net/flat.h"
#include "proto/schema/data.pb-c.h"

enum { PUT_CALLS = 6, PUT_RECORDS = 500, PUT_DATA_BYTES = 200 };

static struct arena memory;

static void *take_memory(size_t size)
{
    void *taken = arena_take(&memory, size);
    CHECK(taken != NULL);
    return taken;
}

static ProtobufCBinaryData bytes_of_hash_key(struct hash_key key)
{
    ProtobufCBinaryData bytes = {.len = HASH_KEY_BYTES, .data = take_memory(HASH_KEY_BYTES)};
    hash_key_to_bytes(key, bytes.data);
    return bytes;
}

/* Only the last stream has shards. */
static struct route *make_route(uint32_t streams, uint32_t shards)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    struct route *route = route_new(cluster);
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    update.full = true;
    update.version = 1;
    update.streams = take_memory(streams * sizeof(Weir__StreamInfo *));
    update.shards = take_memory(shards * sizeof(Weir__ShardInfo *));
    for (uint32_t id = 1; id <= streams; id++) {
        Weir__StreamInfo *info = update.streams[update.n_streams++] = take_memory(sizeof(*info));
        weir__stream_info__init(info);
        info->id = id;
        info->name = (char *)(uintptr_t)arena_format(&memory, "s%u", id).data;
        info->state = WEIR__STREAM_STATE__STREAM_ACTIVE;
        info->shard_count = id == streams ? shards : 1;
    }
    for (uint32_t i = 0; i < shards; i++) {
        Weir__ShardInfo *info = update.shards[update.n_shards++] = take_memory(sizeof(*info));
        weir__shard_info__init(info);
        info->stream = streams;
        info->number = i;
        info->phase = WEIR__SHARD_PHASE__SHARD_ACTIVE;
        info->hash_first = bytes_of_hash_key(hash_range_of(i, shards).first);
        info->hash_last = bytes_of_hash_key(hash_range_of(i, shards).last);
    }
    CHECK(route != NULL && route_apply(route, &update, NULL) == STATUS_OK);
    return route;
}

static Weir__ShardAppend *store_batch(const struct route *route, struct put_entry *first)
{
    struct batch_builder batch = {0};
    Weir__ShardAppend *append = take_memory(sizeof(*append));
    CHECK(put_entries_batch(first, &batch) == STATUS_OK);
    weir__shard_append__init(append);
    append->shard = route_shard(route, first->shard)->shard;
    append->to_boot = append->epoch = append->cfg_ver = append->prev_epoch = append->prev_crc = 1;
    append->prev_end = append->commit = append->leader_end = 1000000;
    append->bytes = (uint32_t)batch_builder_size(&batch);
    put_entries_settle(first, &(struct put_outcome){0});
    batch_builder_release(&batch);
    return append;
}

void put_into_shards(uint32_t streams, uint32_t shards)
{
    static const uint8_t data[PUT_DATA_BYTES];
    static struct put_entry entries[PUT_RECORDS];
    struct route *route = make_route(streams, shards);
    for (int call = 0; call < PUT_CALLS; call++) {
        Weir__Append frame = WEIR__APPEND__INIT;
        frame.shards = take_memory(shards * sizeof(Weir__ShardAppend *));
        for (int i = 0; i < PUT_RECORDS; i++) {
            entries[i] =
                (struct put_entry){.record = {.key = arena_format(&memory, "%018d%018d", call, i),
                                              .data = bytes_of(data, sizeof(data))}};
        }
        put_entries_hash(entries, PUT_RECORDS);
        CHECK(put_entries_route(entries, PUT_RECORDS, route_stream(route, streams), UINT64_MAX));
        for (int i = 0; i < PUT_RECORDS; i++) {
            if (entries[i].state == PUT_ROUTED) {
                frame.shards[frame.n_shards++] = store_batch(route, &entries[i]);
            }
        }
        const Weir__Append *received = flat_unpack_list(
            &weir__append__descriptor, flat_pack_list(&frame.base, &memory), &memory);
        CHECK(received != NULL && received->n_shards == frame.n_shards);
    }
    route_free(route);
    arena_release(&memory);
}

void remember_calls(void)
{
    struct producer_table *table = producer_table_new();
    CHECK(table != NULL);
    for (uint32_t i = 1; i <= PUT_CALLS * PUT_RECORDS; i++) {
        struct batch_header h = {.base_offset = i, .append_ms = i, .count = 1};
        uint64_t original;
        put_u64(h.dedup_token, i * UINT64_C(0x9e3779b97f4a7c15));
        CHECK(producer_table_check(table, &h, 0, &original) == STATUS_OK);
        CHECK(producer_table_add(table, &h) == STATUS_OK);
    }
    producer_table_free(table);
}
