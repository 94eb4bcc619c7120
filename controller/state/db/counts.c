/* Sums over all streams, in memory. Before a stream's rows change, its share is taken out; the next
 * question adds it again. So the answers depend only on the rows, as commands need. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/rejected_stream.h"
#include "base/results_stream.h"
#include "controller/state/db/internal.h"
#include "proto/schema/command_version.h"

/* When so many streams change without a question, as in the loss of a zone, all are counted anew. */
enum { CHANGED_MIN = 1024, CHANGED_PART = 32 };

static uint64_t key_of(const struct db_disk_load *disk)
{
    return (uint64_t)disk->broker << 32 | disk->disk_gen;
}

static void count_replica(struct db *db, const struct db_disk_load *replica, uint32_t sign)
{
    struct db_counts *c = &db->counts;
    ARRAY_SEARCH(size_t, at, c->disk_count, key_of(&c->disks[at]) < key_of(replica));
    if (at == c->disk_count || key_of(&c->disks[at]) != key_of(replica)) {
        if (!ARRAY_ROOM(c->disks, c->disk_count, c->disk_capacity)) {
            db_abort(db, STATUS_NO_MEMORY, "out of memory");
            return;
        }
        memmove(c->disks + at + 1, c->disks + at, (c->disk_count++ - at) * sizeof(*c->disks));
        c->disks[at] =
            (struct db_disk_load){.broker = replica->broker, .disk_gen = replica->disk_gen};
    }
    c->disks[at].replicas += sign;
    c->disks[at].preferred += sign * replica->preferred;
}

/* Adds (1) or takes out (-1) the streams in [first, end). */
static void count_streams(struct db *db, uint32_t first, uint32_t end, int sign)
{
    uint64_t from = db_shard_id(first, 0), to = db_shard_id(end, 0);
    db->counts.open_shards += (uint64_t)sign * DB_NUMBER(db, DB_SHARDS_OPEN, from, to);

    sqlite3_stmt *each = DB_USE(db, DB_DISK_LOADS, from, to, DB_SHARD_DELETED);
    for (struct db_disk_load one = {0};
         DB_NEXT(db, each, one.broker, one.disk_gen, one.preferred);) {
        count_replica(db, &one, (uint32_t)sign);
    }

    each = DB_USE(db, DB_ATTRIBUTES_EACH, first, end);
    for (struct bytes packed = {0}; DB_NEXT(db, each, packed);) {
        Weir__StreamAttributes *a = db_unpack(db, &weir__stream_attributes__descriptor, packed);
        if (a != NULL && a->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND) {
            db->counts.on_demand += (uint32_t)sign;
        }
        weir__stream_attributes__free_unpacked(a, NULL);
    }
}

void db_counts_forget(struct db *db)
{
    free(db->counts.disks);
    free(db->counts.changed.id);
    db->counts = (struct db_counts){0};
}

void db_counts_before_change(struct db *db, uint32_t stream)
{
    struct db_counts *c = &db->counts;
    size_t before = c->changed.count;
    if (!c->are_known) {
        return;
    }
    if (before > CHANGED_MIN + c->open_shards / CHANGED_PART ||
        !db_ids_insert(&c->changed, stream)) {
        db_counts_forget(db);
    } else if (c->changed.count > before) {
        count_streams(db, stream, stream + 1, -1);
    }
}

static const struct db_counts *current(struct db *db)
{
    struct db_counts *c = &db->counts;
    if (!c->are_known) {
        count_streams(db, 0, INT32_MAX, 1);
        c->are_known = true;
    }
    while (c->changed.count > 0) {
        uint32_t stream = (uint32_t)c->changed.id[--c->changed.count];
        count_streams(db, stream, stream + 1, 1);
    }
    return c;
}

uint64_t db_shards_open(struct db *db)
{
    return current(db)->open_shards;
}

uint64_t db_shards_in_quota(struct db *db, uint32_t command_version)
{
    const char *prefix = RESULTS_STREAM_PREFIX;
    uint64_t open = db_shards_open(db);
    if (command_version < COMMAND_VERSION_6) {
        return open;
    }
    if (command_version >= COMMAND_VERSION_9) {
        const char *stores = REJECTED_STREAM_PREFIX;
        open -= min_u64(open, DB_NUMBER(db, DB_STREAMS_NAMED, stores, DB_STREAM_DELETING));
    }
    return open - min_u64(open, DB_NUMBER(db, DB_STREAMS_NAMED, prefix, DB_STREAM_DELETING));
}

uint32_t db_streams_on_demand(struct db *db)
{
    return current(db)->on_demand;
}

void db_disk_load_each(struct db *db, void (*visit)(const struct db_disk_load *load, void *context),
                       void *context)
{
    const struct db_counts *c = current(db);
    for (size_t i = 0; i < c->disk_count; i++) {
        if (c->disks[i].replicas > 0) {
            visit(&c->disks[i], context);
        }
    }
}

uint64_t db_resource_count(struct db *db)
{
    return DB_NUMBER(db, DB_RESOURCE_COUNT);
}
