/* What a shard's leader is asked beside records: hot keys, and offsets by time. */
#include <weir/monitor.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/handle/result.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/monitor.pb-c.h"

struct asking {
    struct broker_calls calls;
    uint32_t shard;
    Weir__GetHotKeys hot_keys;
    Weir__Resolve *resolves; /* NULL: it asks for hot keys */
    size_t count;
};

static enum status prepare(struct broker_calls *all, const struct cluster *cluster,
                           const struct route_stream *stream, struct error *error)
{
    (void)cluster;
    struct asking *a = CONTAINER_OF(all, struct asking, calls);
    const struct route_shard *row =
        a->shard < stream->shard_count ? &stream->shards[a->shard] : NULL;
    if (row == NULL || row->shard == 0 || row->phase == WEIR__SHARD_PHASE__SHARD_DELETED) {
        return error_set(error, STATUS_NOT_FOUND, "%s has no shard %u", stream->name, a->shard);
    }
    if (row->leader_broker == 0) {
        return error_set(error, STATUS_UNAVAILABLE, "shard %u has no leader", a->shard);
    }
    enum status status = broker_calls_make(all, a->count);
    a->hot_keys.shard = row->shard;
    for (size_t i = 0; status == STATUS_OK && i < a->count; i++) {
        if (a->resolves != NULL) {
            a->resolves[i].shard = row->shard;
        }
        all->calls[all->count++] = (struct broker_call){
            .broker = row->leader_broker,
            .body = a->resolves != NULL ? &a->resolves[i].base : &a->hot_keys.base};
    }
    return status;
}

/* OK: every call has its reply. */
static enum weir_status ask(struct weir_client *client, struct asking *a, uint32_t timeout_ms,
                            struct weir_error *error)
{
    a->calls.prepare = prepare;
    enum weir_status status = broker_calls_run(client, &a->calls, timeout_ms, error);
    for (size_t i = 0; status == WEIR_OK && i < a->count; i++) {
        const struct broker_call *call = &a->calls.calls[i];
        if (call->reply == NULL) {
            status = handle_error(error, call->error.status, "%s", call->error.text);
        }
    }
    return status;
}

enum weir_status weir_offsets_get(struct weir_client *client, const char *stream, uint32_t shard,
                                  const uint64_t *times_ms, size_t count, uint32_t timeout_ms,
                                  uint64_t *out_offsets, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Resolve resolves[WEIR_OFFSETS_MAX];
    if (count > WEIR_OFFSETS_MAX) {
        return handle_error(error, STATUS_INVALID, "a call resolves at most %d times",
                            WEIR_OFFSETS_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        weir__resolve__init(&resolves[i]);
        resolves[i].type = WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
        resolves[i].timestamp_ms = times_ms[i];
    }
    struct asking a = {.calls = {.stream = admin_text(stream),
                                 .method = RPC_RESOLVE,
                                 .reply_type = &weir__position__descriptor,
                                 .arena = &arena},
                       .shard = shard,
                       .resolves = resolves,
                       .count = count};
    enum weir_status status = ask(client, &a, timeout_ms, error);
    for (size_t i = 0; status == WEIR_OK && i < count; i++) {
        out_offsets[i] = ((const Weir__Position *)a.calls.calls[i].reply)->offset;
    }
    return status;
}

void weir_hot_keys_free(struct weir_hot_keys *hot_keys)
{
    result_free(hot_keys);
}

static void take_hot_keys(const Weir__HotKeys *reply, struct weir_hot_keys *out)
{
    out->sampled_ms = reply->sampled_ms;
    out->bytes = reply->bytes;
    out->records = reply->records;
    for (; out->count < reply->n_keys && out->count < WEIR_HOT_KEYS_MAX; out->count++) {
        const Weir__HotKeys__Key *key = reply->keys[out->count];
        out->keys[out->count] =
            (struct weir_hot_key){key->key.data, key->key.len, key->bytes, key->records};
    }
    for (size_t i = 0; i < reply->n_buckets && i < WEIR_HOT_BUCKETS; i++) {
        out->buckets[i] = reply->buckets[i];
    }
    if (reply->split.len == HASH_KEY_BYTES) {
        hash_key_to_decimal(hash_key_from_bytes(reply->split.data), out->split);
    }
}

enum weir_status weir_hot_keys_get(struct weir_client *client, const char *stream, uint32_t shard,
                                   uint32_t timeout_ms, struct weir_hot_keys **out,
                                   struct weir_error *error)
{
    struct weir_hot_keys *result = result_new(sizeof(*result));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct asking a = {.calls = {.stream = admin_text(stream),
                                 .method = RPC_HOT_KEYS,
                                 .reply_type = &weir__hot_keys__descriptor,
                                 .arena = result_arena(result)},
                       .shard = shard,
                       .hot_keys = WEIR__GET_HOT_KEYS__INIT,
                       .count = 1};
    enum weir_status status = ask(client, &a, timeout_ms, error);
    if (status == WEIR_OK) {
        take_hot_keys(a.calls.calls[0].reply, result);
    }
    return result_give(result, status, out, error);
}
