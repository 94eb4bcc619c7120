/* A stream's settings, from the cached metadata. */
#include <stdio.h>
#include <string.h>

#include <weir/metadata.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "client/admin/stream_history.h"
#include "client/admin/stream_key.h"
#include "client/handle/result.h"
#include "proto/schema/command_version.h"
#include "proto/schema/in_arena.h"

void weir_stream_settings_free(struct weir_stream_settings *settings)
{
    result_free(settings);
}

struct whole_settings {
    struct weir_stream_settings settings; /* first: callers get its address */
    uint32_t retention_mib;
    enum weir_kafka_state kafka;
    bool has_grown;
    uint64_t recoveries;
    uint32_t command_version;
};

bool admin_settings_has_grown(const struct weir_stream_settings *settings)
{
    return ((const struct whole_settings *)settings)->has_grown;
}

bool admin_settings_has_version_9(const struct weir_stream_settings *settings)
{
    return ((const struct whole_settings *)settings)->command_version >= COMMAND_VERSION_9;
}

uint64_t admin_settings_recoveries(const struct weir_stream_settings *settings)
{
    return ((const struct whole_settings *)settings)->recoveries;
}

uint32_t weir_stream_settings_retention_mib(const struct weir_stream_settings *settings)
{
    return ((const struct whole_settings *)settings)->retention_mib;
}

enum weir_kafka_state weir_stream_settings_kafka(const struct weir_stream_settings *settings)
{
    return ((const struct whole_settings *)settings)->kafka;
}

struct asking {
    struct broker_calls calls;
    struct whole_settings *result;
};

static const char *copy(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, bytes_of_string(text)).data;
}

static enum status fill(struct broker_calls *all, const struct cluster *cluster,
                        const struct route_stream *stream, struct error *error)
{
    const Weir__StreamAttributes *from = stream->attributes;
    struct arena *arena = all->arena;
    struct weir_stream_tag *tags = in_arena_take(arena, from->n_tags * sizeof(*tags));
    struct weir_stream_consumer *consumers =
        in_arena_take(arena, from->n_consumers * sizeof(*consumers));
    uint64_t *created_ms = in_arena_take(arena, stream->shard_count * sizeof(*created_ms));
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < from->n_tags; i++) {
        tags[i] = (struct weir_stream_tag){copy(arena, from->tags[i]->key),
                                           copy(arena, from->tags[i]->value)};
    }
    for (size_t i = 0; i < from->n_consumers; i++) {
        const Weir__Consumer *one = from->consumers[i];
        consumers[i] =
            (struct weir_stream_consumer){copy(arena, one->name), one->created_s * 1000,
                                          one->state == WEIR__CONSUMER_STATE__CONSUMER_ACTIVE};
    }
    struct whole_settings *result = CONTAINER_OF(all, struct asking, calls)->result;
    result->command_version = route_settings(cluster_metadata(cluster))->command_version;
    result->has_grown = from->kafka != NULL && from->kafka->n_closed > 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        created_ms[i] = stream->shards[i].created_s * 1000;
        result->has_grown |= from->kafka != NULL && stream->shards[i].waiting;
        result->recoveries += stream->shards[i].generation;
    }
    result->retention_mib = from->retention_mib;
    result->kafka = from->kafka == NULL      ? WEIR_KAFKA_OFF
                    : from->kafka->keeps_all ? WEIR_KAFKA_KEEPS_ALL
                                             : WEIR_KAFKA_ON;
    result->settings = (struct weir_stream_settings){
        .on_demand = from->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND,
        .encryption_key = from->encrypted ? copy(arena, from->key_id) : "",
        .max_record_kib = from->max_record_kib == 0 ? 1024 : from->max_record_kib,
        .tag_count = from->n_tags,
        .tags = tags,
        .consumer_count = from->n_consumers,
        .consumers = consumers,
        .shard_count = stream->shard_count,
        .shard_created_ms = created_ms};
    return STATUS_OK;
}

enum weir_status weir_stream_settings_cached(struct weir_client *client, const char *name,
                                             uint32_t timeout_ms, struct weir_stream_settings **out,
                                             struct weir_error *error)
{
    struct whole_settings *result = result_new(sizeof(*result));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct asking a = {{.stream = admin_text(name), .prepare = fill, .arena = result_arena(result)},
                       result};
    return result_give(result, broker_calls_run(client, &a.calls, timeout_ms, error), out, error);
}

struct stream_visit {
    struct broker_calls calls;
    admin_stream_visitor *visit;
    void *context;
};

static enum status visit_stream(struct broker_calls *all, const struct cluster *cluster,
                                const struct route_stream *stream, struct error *error)
{
    (void)cluster;
    (void)error;
    const struct stream_visit *v = CONTAINER_OF(all, struct stream_visit, calls);
    v->visit(v->context, stream->retention_hours, stream->attributes);
    return STATUS_OK;
}

enum weir_status admin_stream_visit_cached(struct weir_client *client, const char *name,
                                           uint32_t timeout_ms, admin_stream_visitor *visit,
                                           void *context)
{
    struct stream_visit v = {{.stream = admin_text(name), .prepare = visit_stream}, visit, context};
    return broker_calls_run(client, &v.calls, timeout_ms, NULL);
}

enum weir_status admin_has_grown_cached(struct weir_client *client, const char *name,
                                        uint32_t timeout_ms, bool *out, struct weir_error *error)
{
    struct weir_stream_settings *settings = NULL;
    enum weir_status status =
        weir_stream_settings_cached(client, name, timeout_ms, &settings, error);
    *out = settings != NULL && admin_settings_has_grown(settings);
    weir_stream_settings_free(settings);
    return status;
}

struct version_lookup {
    struct broker_calls calls;
    uint32_t version;
};

static enum status copy_command_version(struct broker_calls *all, const struct cluster *cluster,
                                        const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    CONTAINER_OF(all, struct version_lookup, calls)->version =
        route_settings(cluster_metadata(cluster))->command_version;
    return STATUS_OK;
}

enum weir_status admin_has_version_9_cached(struct weir_client *client, uint32_t timeout_ms,
                                            bool *out)
{
    struct version_lookup lookup = {.calls.prepare = copy_command_version};
    enum weir_status status = broker_calls_run(client, &lookup.calls, timeout_ms, NULL);
    *out = lookup.version >= COMMAND_VERSION_9;
    return status;
}

struct key_lookup {
    struct broker_calls calls;
    char key[WEIR_RING_KEY_ID_BYTES];
};

static enum status copy_ring_key(struct broker_calls *all, const struct cluster *cluster,
                                 const struct route_stream *stream, struct error *error)
{
    (void)cluster;
    (void)error;
    struct key_lookup *lookup = CONTAINER_OF(all, struct key_lookup, calls);
    (void)snprintf(lookup->key, sizeof(lookup->key), "%s",
                   stream->attributes->encrypted ? stream->attributes->ring_key : "");
    return STATUS_OK;
}

enum weir_status admin_stream_key_cached(struct weir_client *client, const char *name,
                                         uint32_t timeout_ms, char out[WEIR_RING_KEY_ID_BYTES],
                                         struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct key_lookup lookup = {
        .calls = {.stream = admin_text(name), .prepare = copy_ring_key, .arena = &arena}};
    enum weir_status status = broker_calls_run(client, &lookup.calls, timeout_ms, error);
    memcpy(out, lookup.key, sizeof(lookup.key));
    return status;
}
