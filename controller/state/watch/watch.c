#include "controller/state/watch/watch.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/shard_names.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/watch/internal.h"

static enum status status_of(bool has_memory)
{
    return has_memory ? STATUS_OK : STATUS_NO_MEMORY;
}

/* With its attributes, from the database. */
static enum status stream_load(struct watch *watch, struct db *db, const struct db_stream *stream)
{
    Weir__StreamAttributes *attributes = db_attributes_get(db, stream->id);
    if (attributes == NULL || !watch_describe_keys(db, stream, attributes) ||
        !definition_tags_inherit(db, stream->name, attributes)) {
        weir__stream_attributes__free_unpacked(attributes, NULL);
        return STATUS_NO_MEMORY;
    }
    shard_names_learn(stream->id, stream->name);
    return status_of(watch_put_stream(watch, stream, attributes));
}

static enum status settings_load(struct watch *watch, struct db *db)
{
    Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (watch->settings != NULL && watch->settings->rights_version != settings->rights_version) {
        watch->access_version = watch->version;
    }
    weir__cluster_settings__free_unpacked(watch->settings, NULL);
    watch->settings = settings;
    return STATUS_OK;
}

struct watch *watch_new(void)
{
    return calloc(1, sizeof(struct watch));
}

void watch_free(struct watch *watch)
{
    if (watch == NULL) {
        return;
    }
    watch_clear(watch);
    for (size_t set = 0; set < WATCH_STREAM_SETS; set++) {
        rows_release(&watch->stream_sets[set]);
    }
    for (size_t set = 0; set < WATCH_SHARD_SETS; set++) {
        rows_release(&watch->shard_sets[set]);
    }
    rows_release(&watch->streams);
    rows_release(&watch->shards);
    rows_release(&watch->made);
    weir__cluster_settings__free_unpacked(watch->settings, NULL);
    free(watch->brokers);
    free(watch->disks);
    free(watch->history.change);
    free(watch);
}

void watch_controllers_set(struct watch *watch, const struct watch_controller *controllers,
                           size_t count)
{
    CHECK(count <= WATCH_CONTROLLERS_MAX);
    memcpy(watch->controller, controllers, count * sizeof(*controllers));
    watch->controller_count = count;
}

const struct watch_controller *watch_controller(const struct watch *watch, uint32_t id)
{
    for (size_t i = 0; i < watch->controller_count; i++) {
        if (watch->controller[i].id == id) {
            return &watch->controller[i];
        }
    }
    return NULL;
}

void watch_active_set(struct watch *watch, uint32_t controller)
{
    watch->active = controller;
}

static void take_meta(struct watch *watch, const struct db *db)
{
    const struct db_meta *meta = db_meta(db);
    watch->version = meta->version;
    watch->has_cluster = meta->has_cluster;
    memcpy(watch->cluster, meta->cluster, CLUSTER_ID_BYTES);
}

struct loading {
    struct watch *watch;
    struct db *db;
    enum status status;
};

static void load_broker(const struct db_broker *broker, void *context)
{
    struct loading *loading = context;
    if (loading->status == STATUS_OK) {
        loading->status = status_of(watch_put_broker(loading->watch, broker));
    }
}

static void load_stream(const struct db_stream *stream, void *context)
{
    struct loading *loading = context;
    if (loading->status == STATUS_OK) {
        loading->status = stream_load(loading->watch, loading->db, stream);
    }
}

static void load_shard(const struct db_shard *shard, void *context)
{
    struct loading *loading = context;
    struct watch *watch = loading->watch;
    if (loading->status == STATUS_OK) {
        loading->status =
            status_of(watch_put_shard(watch, shard) && rows_merge(&watch->shards, &watch->made));
    }
}

enum status watch_load(struct watch *watch, struct db *db)
{
    struct loading loading = {.watch = watch, .db = db};
    watch_clear(watch);
    db_reads_begin(db);
    db_broker_each(db, load_broker, &loading);
    db_stream_each(db, load_stream, &loading);
    db_shard_each(db, 0, load_shard, &loading);
    if (loading.status == STATUS_OK) {
        loading.status = settings_load(watch, db);
    }
    db_reads_end(db);
    take_meta(watch, db);
    watch->access_version = watch->version;
    history_reset(&watch->history, watch->version);
    return loading.status == STATUS_OK ? db_error(db)->status : loading.status;
}

/* One row again from the database, and into the history. */
static enum status refresh(struct watch *watch, struct db *db, enum change_kind kind, uint64_t id)
{
    enum status status = STATUS_OK;
    struct db_broker broker;
    struct db_stream stream;
    struct db_shard shard;
    if (kind == CHANGE_BROKER && db_broker_get(db, (uint32_t)id, &broker)) {
        status = status_of(watch_put_broker(watch, &broker));
    } else if (kind == CHANGE_STREAM && db_stream_get(db, (uint32_t)id, &stream)) {
        watch->access_version = watch->version;
        status = stream_load(watch, db, &stream);
    } else if (kind == CHANGE_SHARD && db_shard_get(db, id, &shard)) {
        status = status_of(watch_put_shard(watch, &shard));
    } else if (kind == CHANGE_SETTINGS) {
        status = settings_load(watch, db);
    } else if (kind == CHANGE_DELETED && !db_stream_get(db, (uint32_t)id, &stream)) {
        watch_delete_stream(watch, (uint32_t)id);
    }
    if (status != STATUS_OK) {
        return status;
    }
    return history_add(&watch->history, db_history_bound(db, WATCH_HISTORY_MAX),
                       (struct change){.version = watch->version, .id = id, .kind = kind});
}

static enum status refresh_all(struct watch *watch, struct db *db, enum change_kind kind,
                               const struct db_ids *ids)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < ids->count && status == STATUS_OK; i++) {
        status = refresh(watch, db, kind, ids->id[i]);
    }
    return status == STATUS_OK ? status_of(rows_merge(&watch->shards, &watch->made)) : status;
}

enum status watch_apply(struct watch *watch, struct db *db, const struct db_changes *changes)
{
    if (changes->renewed) {
        return watch_load(watch, db);
    }
    take_meta(watch, db);
    uint64_t one = 1;
    const struct db_ids settings = {.id = &one, .count = changes->settings ? 1 : 0};
    const struct db_ids *const ids[CHANGE_KINDS] = {
        [CHANGE_BROKER] = &changes->brokers, [CHANGE_STREAM] = &changes->streams,
        [CHANGE_SHARD] = &changes->shards,   [CHANGE_DELETED] = &changes->deleted_streams,
        [CHANGE_SETTINGS] = &settings,
    };
    enum status status = STATUS_OK;
    db_reads_begin(db);
    for (int kind = 0; kind < CHANGE_KINDS && status == STATUS_OK; kind++) {
        status = refresh_all(watch, db, (enum change_kind)kind, ids[kind]);
    }
    db_reads_end(db);
    return status;
}

uint64_t watch_version(const struct watch *watch)
{
    return watch->version;
}

uint64_t watch_access_version(const struct watch *watch)
{
    return watch->access_version;
}

const Weir__ClusterSettings *watch_settings(const struct watch *watch)
{
    return watch->settings;
}
