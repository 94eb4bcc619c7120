/* Updates in the order of their versions, whole or in parts; and what a replaced image knew better.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/route/internal.h"

static void drop_parts(struct route *route)
{
    while (route->parts != NULL) {
        struct part *part = route->parts;
        route->parts = part->next;
        weir__metadata_update__free_unpacked(part->update, NULL);
        free(part);
    }
    route->last_part = &route->parts;
}

static void clear(struct route *route)
{
    route_release_streams(route->streams, route->stream_count);
    route_index_release(&route->index);
    free(route->brokers);
    free(route->controllers);
    route->streams = NULL;
    route->brokers = NULL;
    route->controllers = NULL;
    route->stream_count = route->broker_count = route->controller_count = 0;
    route->version = 0;
}

void route_free(struct route *route)
{
    if (route != NULL) {
        drop_parts(route);
        clear(route);
        free(route->recalled);
        if (route->settings != NULL) {
            weir__cluster_settings__free_unpacked(route->settings, NULL);
        }
        free(route);
    }
}

NODISCARD static enum status refuse_stale(const struct route *route,
                                          const Weir__MetadataUpdate *update, struct error *error)
{
    return error_set(error, STATUS_STALE,
                     "metadata changes from version %llu do not follow version %llu",
                     (unsigned long long)update->from_version, (unsigned long long)route->version);
}

static bool follows(const struct route *route, const Weir__MetadataUpdate *update)
{
    return update->full || (route->version != 0 && update->from_version == route->version);
}

NODISCARD static enum status apply(struct route *route, const Weir__MetadataUpdate *update,
                                   struct error *error)
{
    if (!follows(route, update)) {
        return refuse_stale(route, update, error);
    }
    if (update->full && route->version != 0 && route->old_streams == NULL) {
        route->old_streams = route->streams;
        route->old_count = route->stream_count;
        route->streams = NULL;
        route->stream_count = 0;
    }
    if (update->full) {
        clear(route);
        route->images++;
    }
    enum status status = route_take_rows(route, update, error);
    route->version = status == STATUS_OK ? update->version : 0;
    route->active_controller = update->active_controller;
    return status;
}

NODISCARD static enum status keep_part(struct route *route, const Weir__MetadataUpdate *update,
                                       struct error *error)
{
    struct part *part = calloc(1, sizeof(*part));
    Weir__MetadataUpdate *copy = (Weir__MetadataUpdate *)route_copy_message(&update->base);
    if (part == NULL || copy == NULL) {
        free(part);
        weir__metadata_update__free_unpacked(copy, NULL);
        drop_parts(route);
        return error_set(error, STATUS_NO_MEMORY, "metadata: out of memory");
    }
    part->update = copy;
    *route->last_part = part;
    route->last_part = &part->next;
    return STATUS_OK;
}

/* ---- what a replaced image knew better ---- */

static void recall_shard(struct route *route, const struct route_shard *old)
{
    const struct route_shard *now = route_shard(route, old->shard);
    if (now == NULL || now->phase == WEIR__SHARD_PHASE__SHARD_DELETED ||
        old->config.version <= now->config.version) {
        return;
    }
    struct route_recalled *grown =
        realloc(route->recalled, (route->recalled_count + 1) * sizeof(*grown));
    if (grown != NULL) { /* else other brokers tell it */
        route->recalled = grown;
        grown[route->recalled_count++] = (struct route_recalled){
            .shard = old->shard, .config = old->config, .previous = old->previous};
    }
}

static void recall(struct route *route)
{
    for (uint32_t i = 0; i < route->old_count && route->version != 0; i++) {
        for (uint32_t n = 0; n < route->old_streams[i].node->row.shard_count; n++) {
            recall_shard(route, &route->old_streams[i].node->row.shards[n]);
        }
    }
    route_release_streams(route->old_streams, route->old_count);
    route->old_streams = NULL;
    route->old_count = 0;
}

const struct route_recalled *route_recalled(const struct route *route, size_t *out_count)
{
    *out_count = route->recalled_count;
    return route->recalled;
}

void route_recalled_forget(struct route *route)
{
    free(route->recalled);
    route->recalled = NULL;
    route->recalled_count = 0;
}

enum status route_apply(struct route *route, const Weir__MetadataUpdate *update,
                        struct error *error)
{
    CHECK_HOME(route->home);
    bool names_one = update->cluster.len == CLUSTER_ID_BYTES;
    if (names_one && route->any_cluster && update->full) {
        memcpy(route->cluster, update->cluster.data, CLUSTER_ID_BYTES);
    }
    if (update->cluster.len != 0 &&
        (!names_one || memcmp(update->cluster.data, route->cluster, CLUSTER_ID_BYTES) != 0)) {
        return error_set(error, STATUS_WRONG_CLUSTER, "metadata of another cluster");
    }
    bool goes_on = route->parts != NULL && !update->full &&
                   update->from_version == route->parts->update->version;
    if (!goes_on) {
        drop_parts(route); /* their rest was lost with the connection */
    }
    if (update->partial) {
        return goes_on || follows(route, update) ? keep_part(route, update, error)
                                                 : refuse_stale(route, update, error);
    }
    enum status status = STATUS_OK;
    for (const struct part *part = route->parts; part != NULL && status == STATUS_OK;
         part = part->next) {
        status = apply(route, part->update, error);
    }
    status = status == STATUS_OK ? apply(route, update, error) : status;
    drop_parts(route);
    recall(route);
    return status;
}

bool route_apply_leaders(struct route *route, const Weir__MetadataUpdate *update)
{
    if (route->version == 0 || update->version <= route->version) {
        return false;
    }
    bool changed = false;
    for (size_t i = 0; i < update->n_shards; i++) {
        const Weir__ShardInfo *info = update->shards[i];
        const struct route_stream *stream = route_stream(route, info->stream);
        struct route_shard *row = stream != NULL && info->number < stream->shard_count
                                      ? &stream->shards[info->number]
                                      : NULL;
        if (row != NULL && row->shard != 0 && info->epoch >= row->epoch) {
            struct route_shard before = *row;
            route_take_leader(info, row);
            bool ends = row->phase == WEIR__SHARD_PHASE__SHARD_SEALED ||
                        row->phase == WEIR__SHARD_PHASE__SHARD_DELETED;
            row->phase = ends ? before.phase : row->phase; /* ends come with all their children */
            changed |= before.epoch != row->epoch || before.leader_broker != row->leader_broker;
        }
    }
    return changed;
}
