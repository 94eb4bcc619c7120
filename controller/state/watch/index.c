/* The rows of the image and their indexes, which change together and only here. */
#include "base/array.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/stream_name.h"
#include "controller/state/watch/internal.h"

/* ---- brokers ---- */

const struct db_broker *watch_broker(const struct watch *watch, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, watch->broker_count, watch->brokers[at].id < id);
    return at < watch->broker_count && watch->brokers[at].id == id ? &watch->brokers[at] : NULL;
}

const struct db_broker *watch_brokers(const struct watch *watch, size_t *out_count)
{
    *out_count = watch->broker_count;
    return watch->brokers;
}

bool watch_put_broker(struct watch *watch, const struct db_broker *broker)
{
    ARRAY_SEARCH(size_t, at, watch->broker_count, watch->brokers[at].id < broker->id);
    if (at == watch->broker_count || watch->brokers[at].id != broker->id) {
        if (!ARRAY_ROOM(watch->brokers, watch->broker_count, watch->broker_capacity)) {
            return false;
        }
        memmove(watch->brokers + at + 1, watch->brokers + at,
                (watch->broker_count++ - at) * sizeof(*broker));
    }
    watch->brokers[at] = *broker;
    return true;
}

/* ---- disks ---- */

const struct watch_disk *watch_disks(const struct watch *watch, size_t *out_count)
{
    *out_count = watch->disk_count;
    return watch->disks;
}

static uint64_t disk_key(struct replica_id id)
{
    return (uint64_t)id.broker << 32 | id.disk_gen;
}

/* Only adding can fail. */
static bool count_voters(struct watch *watch, const struct db_shard *shard, int change)
{
    for (uint32_t v = 0; shard->phase != DB_SHARD_DELETED && v < shard->cfg.voter_count; v++) {
        const struct replica_id id = {.broker = shard->cfg.voter[v].broker,
                                      .disk_gen = shard->cfg.voter[v].disk_gen};
        ARRAY_SEARCH(size_t, at, watch->disk_count, disk_key(watch->disks[at].id) < disk_key(id));
        if (at == watch->disk_count || !replica_id_equal(watch->disks[at].id, id)) {
            if (!ARRAY_ROOM(watch->disks, watch->disk_count, watch->disk_capacity)) {
                return false;
            }
            memmove(watch->disks + at + 1, watch->disks + at,
                    (watch->disk_count++ - at) * sizeof(*watch->disks));
            watch->disks[at] = (struct watch_disk){.id = id};
        }
        watch->disks[at].voters += (uint32_t)change;
    }
    return true;
}

/* ---- shards ---- */

const struct db_shard *watch_shard(const struct watch *watch, uint64_t id)
{
    return rows_get(&watch->shards, id);
}

const struct db_shard *const *watch_shards(const struct watch *watch, size_t *out_count)
{
    *out_count = watch->shards.count;
    return (const void *)watch->shards.row;
}

const struct db_shard *const *watch_shards_in(const struct watch *watch, enum watch_shard_set set,
                                              size_t *out_count)
{
    *out_count = watch->shard_sets[set].count;
    return (const void *)watch->shard_sets[set].row;
}

static bool has_unmade(const struct db_config *config)
{
    bool has = false;
    for (uint32_t v = 0; v < config->voter_count; v++) {
        has = has || !config->voter[v].made;
    }
    return has;
}

bool watch_put_shard(struct watch *watch, const struct db_shard *shard)
{
    struct db_shard *row = rows_get(&watch->shards, shard->id);
    if (row == NULL) {
        struct shard_row *made = calloc(1, sizeof(*made));
        if (made == NULL || !rows_set(&watch->made, shard->id, made)) {
            free(made);
            return false;
        }
        row = &made->row;
    }
    bool good = count_voters(watch, row, -1) && count_voters(watch, shard, 1);
    *row = *shard;
    CONTAINER_OF(row, struct shard_row, row)->packed_size = 0;
    bool exists = row->phase != DB_SHARD_DELETED;
    const bool is_in[WATCH_SHARD_SETS] = {
        [WATCH_MOVING] = row->move.state != 0,
        [WATCH_FEW_VOTERS] = exists && row->cfg.voter_count < REPLICAS_PER_SHARD,
        [WATCH_UNMADE] =
            row->phase == DB_SHARD_ACTIVE && (has_unmade(&row->cfg) || has_unmade(&row->prev_cfg)),
        [WATCH_NOT_OPEN] = exists && row->lineage.state != DB_SHARD_OPEN,
    };
    for (size_t set = 0; good && set < WATCH_SHARD_SETS; set++) {
        good = rows_set(&watch->shard_sets[set], row->id, is_in[set] ? row : NULL);
    }
    return good;
}

static void delete_shards(struct watch *watch, uint64_t first, uint64_t end)
{
    struct rows *all = &watch->shards;
    for (size_t i = rows_lower(all, first); i < all->count && all->id[i] < end; i++) {
        (void)count_voters(watch, all->row[i], -1);
        free(all->row[i]);
    }
    rows_delete(all, first, end);
    for (size_t set = 0; set < WATCH_SHARD_SETS; set++) {
        rows_delete(&watch->shard_sets[set], first, end);
    }
}

/* ---- streams ---- */

const struct db_stream *watch_stream(const struct watch *watch, uint32_t id)
{
    return rows_get(&watch->streams, id);
}

const struct db_stream *watch_stream_find(const struct watch *watch, const char *name)
{
    IDMAP_FOR_KEY (node, &watch->names, hash_name(bytes_of_string(name))) {
        const struct stream_row *stream = CONTAINER_OF(node, struct stream_row, by_name);
        if (strcmp(stream->row.name, name) == 0) {
            return &stream->row;
        }
    }
    return NULL;
}

const Weir__StreamAttributes *watch_attributes(const struct watch *watch, uint32_t stream)
{
    const struct stream_row *row = rows_get(&watch->streams, stream);
    return row == NULL ? NULL : row->attributes;
}

const struct db_stream *const *watch_streams(const struct watch *watch, size_t *out_count)
{
    *out_count = watch->streams.count;
    return (const void *)watch->streams.row;
}

const struct db_stream *const *watch_streams_in(const struct watch *watch,
                                                enum watch_stream_set set, size_t *out_count)
{
    *out_count = watch->stream_sets[set].count;
    return (const void *)watch->stream_sets[set].row;
}

size_t watch_stream_count(const struct watch *watch)
{
    return watch->streams.count - watch->stream_sets[WATCH_HIDDEN].count;
}

static bool is_unsettled(const Weir__StreamAttributes *a)
{
    bool waits = a->updating != 0;
    for (size_t i = 0; i < a->n_consumers && !waits; i++) {
        waits = a->consumers[i]->state != WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
    }
    return waits;
}

static void stream_release(struct watch *watch, struct stream_row *row)
{
    idmap_remove(&watch->names, &row->by_name);
    weir__stream_attributes__free_unpacked(row->attributes, NULL);
}

bool watch_put_stream(struct watch *watch, const struct db_stream *stream,
                      Weir__StreamAttributes *attributes)
{
    struct stream_row *row = rows_get(&watch->streams, stream->id);
    if (row != NULL) {
        stream_release(watch, row);
    } else {
        row = malloc(sizeof(*row));
        if (row == NULL || !rows_set(&watch->streams, stream->id, row)) {
            weir__stream_attributes__free_unpacked(attributes, NULL);
            free(row);
            return false;
        }
    }
    *row = (struct stream_row){.row = *stream,
                               .by_name.key = hash_name(bytes_of_string(stream->name)),
                               .attributes = attributes};
    idmap_insert(&watch->names, &row->by_name);
    const bool is_in[WATCH_STREAM_SETS] = {
        [WATCH_HIDDEN] = stream_is_hidden(stream->name),
        [WATCH_ON_DEMAND] = attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND,
        [WATCH_UNSETTLED] = stream->state != DB_STREAM_DELETING && is_unsettled(attributes),
        [WATCH_ARCHIVED] = attributes->archive_local_s != 0,
        [WATCH_LACKS_ARCHIVE] = attributes->lacks_archive && stream->state != DB_STREAM_DELETING,
    };
    bool good = true;
    for (size_t set = 0; good && set < WATCH_STREAM_SETS; set++) {
        good = rows_set(&watch->stream_sets[set], stream->id, is_in[set] ? row : NULL);
    }
    return good;
}

void watch_delete_stream(struct watch *watch, uint32_t id)
{
    struct stream_row *row = rows_get(&watch->streams, id);
    uint64_t next = (uint64_t)id + 1;
    if (row != NULL) {
        stream_release(watch, row);
        free(row);
    }
    rows_delete(&watch->streams, id, next);
    for (size_t set = 0; set < WATCH_STREAM_SETS; set++) {
        rows_delete(&watch->stream_sets[set], id, next);
    }
    delete_shards(watch, db_shard_id(id, 0), next << 32);
}

void watch_clear(struct watch *watch)
{
    delete_shards(watch, 0, UINT64_MAX);
    while (watch->made.count > 0) {
        free(watch->made.row[--watch->made.count]);
    }
    while (watch->streams.count > 0) {
        watch_delete_stream(watch, (uint32_t)watch->streams.id[watch->streams.count - 1]);
    }
    watch->broker_count = watch->disk_count = 0;
}
