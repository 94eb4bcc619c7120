/* The tables of two libraries that read Kinesis without KCL.
 *
 *     NiFi    table APP      streamName, shardId: sequenceNumber, leaseOwner
 *     Spring  any table      metadataKey GROUP:STREAM:SHARD: metadataValue
 *             another one    lockKey GROUP:STREAM:SHARD: lockOwner
 *
 * Both store the sequence number of the last record that was processed, and never delete an item. */
#include <stdlib.h>

#include "base/array.h"
#include "controller/active/consumers/kcl.h"
#include "proto/wire/seqnum.h"

enum { OTHER_LEASES_MAX = 20000 };
#define ENDING_OFFSET ((UINT64_C(1) << 48) - 1) /* of an EndingSequenceNumber */

static const char shard_prefix[] = "shardId-";

struct other_scan {
    const struct controller *c;
    struct arena *arena;
    const struct db_table *table;
    struct other_lease *leases;
    size_t count, capacity;
    bool has_locks;
};

static bool has_hash_key(const struct db_table *table, const char *name)
{
    return strcmp(table->info->key->hash, name) == 0;
}

/* Spring before 3.0 has locks of another form, with a range key. */
static bool is_of_locks(const struct db_table *table)
{
    return has_hash_key(table, "lockKey") && table->info->key->range[0] == '\0';
}

/* NiFi fills APP_migration while it takes over a table of KCL. */
static bool is_of_nifi(const struct db_table *table)
{
    const char *suffix = strrchr(table->info->name, '_');
    return has_hash_key(table, "streamName") && strcmp(table->info->key->range, "shardId") == 0 &&
           (suffix == NULL || strcmp(suffix, "_migration") != 0);
}

/* False: the shard does not exist, or the checkpoint is of an earlier stream of that name. */
static bool locate(const struct controller *c, const char *shard_id, const char *checkpoint,
                   struct other_lease *out)
{
    const struct db_stream *stream = watch_stream_find(c->watch, out->stream);
    struct seqnum last;
    if (stream == NULL || strncmp(shard_id, shard_prefix, strlen(shard_prefix)) != 0) {
        return false;
    }
    out->shard =
        db_shard_id(stream->id, (uint32_t)strtoul(shard_id + strlen(shard_prefix), NULL, 10));
    const struct db_shard *shard = watch_shard(c->watch, out->shard);
    if (shard == NULL || shard->phase == DB_SHARD_DELETED) {
        return false;
    }
    if (seqnum_from_decimal(checkpoint, &last) != STATUS_OK) {
        out->checkpoint = (struct db_position){.type = DB_LATEST};
        return true;
    }
    out->checkpoint = last.offset == ENDING_OFFSET
                          ? (struct db_position){.type = DB_SHARD_END}
                          : (struct db_position){.type = DB_AT_OFFSET, .offset = last.offset + 1};
    return last.created_s == shard->created_s;
}

static bool read_nifi(const struct other_scan *scan, struct other_lease *out)
{
    out->kind = "nifi";
    out->application = scan->table->info->name;
    out->stream = kcl_text(scan->arena, &out->item, "streamName");
    out->owner = kcl_text(scan->arena, &out->item, "leaseOwner");
    out->has_owners = true;
    return locate(scan->c, kcl_text(scan->arena, &out->item, "shardId"),
                  kcl_text(scan->arena, &out->item, "sequenceNumber"), out);
}

/* An anonymous group ends with its process. A table is the application of its own name. */
static bool is_lasting_group(const struct controller *c, const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    const struct db_table *table = db_table_find(c->db, name);
    size_t size = strlen(name);
    return size > 0 && size < DB_LEASE_NAME_BYTES && strspn(name, allowed) == size &&
           strncmp(name, "anonymous.", strlen("anonymous.")) != 0 &&
           (table == NULL || !(has_hash_key(table, "leaseKey") || is_of_nifi(table)));
}

static bool read_spring(const struct other_scan *scan, struct other_lease *out)
{
    char *key = kcl_text(scan->arena, &out->item, scan->table->info->key->hash);
    char *stream = strchr(key, ':');
    char *shard = stream == NULL ? NULL : strchr(stream + 1, ':');
    if (shard == NULL) {
        return false;
    }
    *stream = *shard = '\0';
    out->kind = "spring";
    out->application = key;
    out->stream = stream + 1;
    out->owner = kcl_text(scan->arena, &out->item, "lockOwner");
    out->has_owners = scan->has_locks;
    out->table = is_of_locks(scan->table) ? NULL : scan->table;
    return is_lasting_group(scan->c, key) &&
           locate(scan->c, shard + 1, kcl_text(scan->arena, &out->item, "metadataValue"), out);
}

static bool see_other(const struct db_row_of_item *row, void *context)
{
    struct other_scan *scan = context;
    struct other_lease lease = {.table = scan->table,
                                .written_ms = row->time_ms,
                                .created_ms = scan->table->info->created_ms};
    if (memmem(row->item.data, row->item.size, shard_prefix, strlen(shard_prefix)) == NULL) {
        return true; /* Spring keeps all kinds of things in its tables */
    }
    struct bytes rest = arena_copy(scan->arena, row->item);
    if (attribute_decode(&rest, scan->arena, &lease.item) != STATUS_OK) {
        return false;
    }
    if (is_of_nifi(scan->table) ? read_nifi(scan, &lease) : read_spring(scan, &lease)) {
        if (!ARRAY_ROOM(scan->leases, scan->count, scan->capacity)) {
            scan->arena->failed = true;
            return false;
        }
        scan->leases[scan->count++] = lease;
    }
    return scan->count < OTHER_LEASES_MAX && !scan->arena->failed;
}

static int compare_places(const struct other_lease *a, const struct other_lease *b)
{
    int order = strcmp(a->application, b->application);
    return order != 0 ? order : (a->shard > b->shard) - (a->shard < b->shard);
}

/* Of one shard: its checkpoints with the newest first, then its locks. */
static int compare_others(const void *left, const void *right)
{
    const struct other_lease *a = left, *b = right;
    int order = compare_places(a, b);
    order = order != 0 ? order : (a->table == NULL) - (b->table == NULL);
    return order != 0 ? order : (a->written_ms < b->written_ms) - (a->written_ms > b->written_ms);
}

/* Makes one of Spring's checkpoint and lock. Returns how many are left. */
static size_t merge_locks(const struct other_scan *scan, struct other_lease *out)
{
    size_t count = 0;
    for (size_t i = 0; i < scan->count; i++) {
        const struct other_lease *next = &scan->leases[i];
        if (count == 0 || compare_places(&out[count - 1], next) != 0) {
            out[count++] = *next;
        } else if (next->table == NULL && out[count - 1].owner[0] == '\0') {
            out[count - 1].owner = next->owner;
            out[count - 1].written_ms = next->written_ms;
        }
    }
    return count;
}

struct other_lease *kcl_other_leases(const struct controller *c, struct db_table *const *tables,
                                     size_t table_count, struct arena *arena, size_t *out_count)
{
    struct other_scan scan = {.c = c, .arena = arena};
    for (size_t i = 0; i < table_count; i++) {
        scan.has_locks |= is_of_locks(tables[i]);
    }
    for (size_t i = 0; i < table_count && scan.count < OTHER_LEASES_MAX; i++) {
        scan.table = tables[i];
        if (is_of_nifi(scan.table) || has_hash_key(scan.table, "metadataKey") ||
            is_of_locks(scan.table)) {
            kcl_scan(c, scan.table, see_other, &scan);
        }
    }
    struct other_lease *merged = arena_take(arena, (scan.count + 1) * sizeof(*merged));
    if (scan.count > 1) {
        qsort(scan.leases, scan.count, sizeof(*scan.leases), compare_others);
    }
    *out_count = arena->failed ? 0 : merge_locks(&scan, merged);
    free(scan.leases);
    return merged;
}
