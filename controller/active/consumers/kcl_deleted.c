/* The leases that Amazon's client library has deleted, and a reset needs again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/split.h"
#include "controller/active/consumers/kcl.h"

enum { ATTRIBUTES_MAX = 8 }; /* of an item that is made here */

static struct attribute text_named(const char *name, struct bytes text)
{
    return (struct attribute){.kind = ATTRIBUTE_S, .name = bytes_of_string(name), .bytes = text};
}

static struct bytes shard_name(struct arena *arena, uint32_t number)
{
    return arena_format(arena, "shardId-%012u", number);
}

static struct attribute parents_of(const struct db_lineage *lineage, struct arena *arena)
{
    struct attribute set = {.kind = ATTRIBUTE_SS,
                            .name = bytes_of_string("parentShardId"),
                            .items = arena_take(arena, DB_PARENTS_MAX * sizeof(*set.items))};
    for (uint32_t i = 0; i < lineage->parent_count && !arena->failed; i++) {
        uint32_t rank = 0; /* the members of a set are sorted */
        for (uint32_t k = 0; k < lineage->parent_count; k++) {
            rank += lineage->parent[k] < lineage->parent[i];
        }
        set.items[rank] = text_named("", shard_name(arena, lineage->parent[i]));
        set.count++;
    }
    return set;
}

/* `model` is another lease of the stream. It shows the form of keys, and whether items name their
 * stream and their type. */
static struct attribute item_of(const struct db_shard *shard, const struct attribute *model,
                                struct arena *arena)
{
    static const char *const copied[] = {"streamName", "entityType"};
    const struct bytes name = shard_name(arena, (uint32_t)shard->id);
    const char *key = kcl_text(arena, model, "leaseKey");
    struct attribute item = {.kind = ATTRIBUTE_M,
                             .items = arena_take(arena, ATTRIBUTES_MAX * sizeof(*item.items))};
    if (arena->failed) {
        return item;
    }
    const int prefix = (int)(strstr(key, "shardId-") - key);
    item.items[item.count++] =
        text_named("leaseKey", arena_format(arena, "%.*s%s", prefix, key, (const char *)name.data));
    item.items[item.count++] =
        (struct attribute){.kind = ATTRIBUTE_N,
                           .name = bytes_of_string("ownerSwitchesSinceCheckpoint"),
                           .bytes = bytes_of_string("0")};
    if (shard->lineage.parent_count > 0) {
        item.items[item.count++] = parents_of(&shard->lineage, arena);
    }
    if (attribute_get(model, bytes_of_string("shardId")) != NULL) {
        item.items[item.count++] = text_named("shardId", name);
    }
    for (size_t i = 0; i < sizeof(copied) / sizeof(*copied); i++) {
        const char *text = kcl_text(arena, model, copied[i]);
        if (text[0] != '\0') {
            item.items[item.count++] = text_named(copied[i], bytes_of_string(text));
        }
    }
    return item;
}

/* NULL: out of memory. */
static Weir__LeaseInfo *lease_of(const struct db_shard *shard, const struct kcl_lease *model,
                                 struct arena *arena)
{
    struct kcl_lease *made = arena_take(arena, sizeof(*made));
    Weir__LeasePosition *end = arena_take(arena, sizeof(*end));
    if (arena->failed) {
        return NULL;
    }
    weir__lease_position__init(end);
    end->type = WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
    *made = (struct kcl_lease){.info = WEIR__LEASE_INFO__INIT,
                               .table = model->table,
                               .item = item_of(shard, &model->item, arena),
                               .is_deleted = true};
    made->info.shard = shard->id;
    made->info.stream = model->info.stream;
    made->info.checkpoint = end;
    return &made->info;
}

static bool has_lease(const Weir__AppReply *app, uint64_t shard)
{
    for (size_t i = 0; i < app->n_leases; i++) {
        if (app->leases[i]->shard == shard) {
            return true;
        }
    }
    return false;
}

static bool lacks_a_parent(const Weir__AppReply *app, const struct kcl_lease *lease)
{
    const struct attribute *parents = attribute_get(&lease->item, bytes_of_string("parentShardId"));
    for (size_t i = 0; parents != NULL && parents->kind == ATTRIBUTE_SS && i < parents->count;
         i++) {
        struct bytes name = parents->items[i].bytes;
        char number[16];
        (void)bytes_split(&name, '-');
        (void)snprintf(number, sizeof(number), "%.*s", (int)name.size, (const char *)name.data);
        if (!has_lease(app, strtoul(number, NULL, 10))) {
            return true;
        }
    }
    return false;
}

/* Only a sequence number tells the stream of an application that reads one stream. */
static enum status name_stream(const struct controller *c, const char *name, struct arena *arena,
                               Weir__AppReply *app, struct error *error)
{
    struct db_stream stream = {0};
    if (app->n_leases == 0 || app->leases[0]->stream[0] != '\0') {
        return STATUS_OK;
    }
    if (name[0] != '\0' && !db_stream_find(c->db, name, &stream)) {
        return error_set(error, STATUS_NOT_FOUND, "there is no stream %s", name);
    }
    for (size_t i = 0; i < app->n_leases; i++) {
        Weir__LeaseInfo *lease = app->leases[i];
        if (stream.id == 0 && lacks_a_parent(app, CONTAINER_OF(lease, struct kcl_lease, info))) {
            return error_set(
                error, STATUS_INVALID,
                "%s has finished shards without a lease, and no checkpoint tells its stream: add --stream",
                app->applications[0]->name);
        }
        lease->stream = (char *)(uintptr_t)arena_copy(arena, bytes_of_string(name)).data;
        lease->shard = db_shard_id(stream.id, (uint32_t)lease->shard);
    }
    return STATUS_OK;
}

/* A finished shard has a descendant with a lease, and so lies below one. This visits the closed shards
 * between a lease and the one before it, and returns their number. `out` may be NULL. */
static size_t add_below(const struct controller *c, const Weir__AppReply *app, size_t index,
                        struct arena *arena, Weir__LeaseInfo **out)
{
    const struct kcl_lease *lease = CONTAINER_OF(app->leases[index], struct kcl_lease, info);
    const uint32_t stream = (uint32_t)(lease->info.shard >> 32);
    struct db_stream row;
    size_t count = 0;
    if (!db_stream_get(c->db, stream, &row)) {
        return 0;
    }
    bool follows = index > 0 && app->leases[index - 1]->shard >> 32 == stream;
    for (uint64_t id = follows ? app->leases[index - 1]->shard + 1 : db_shard_id(stream, 0);
         id < lease->info.shard && (uint32_t)id < row.shard_count; id++) {
        struct db_shard shard;
        if (db_shard_get(c->db, id, &shard) && shard.phase != DB_SHARD_DELETED &&
            shard.lineage.state == DB_SHARD_CLOSED) {
            if (out != NULL) {
                out[count] = lease_of(&shard, lease, arena);
            }
            count++;
        }
    }
    return count;
}

enum status kcl_add_deleted_leases(const struct controller *c, const char *stream,
                                   struct arena *arena, Weir__AppReply *app, struct error *error)
{
    enum status status = name_stream(c, stream, arena, app, error);
    size_t room = app->n_leases, count = 0;
    if (status != STATUS_OK) {
        return status;
    }
    for (size_t i = 0; i < app->n_leases; i++) {
        room += add_below(c, app, i, arena, NULL);
    }
    Weir__LeaseInfo **all = arena_take(arena, (room + 1) * sizeof(*all));
    for (size_t i = 0; i < app->n_leases && !arena->failed; i++) {
        count += add_below(c, app, i, arena, all + count);
        all[count++] = app->leases[i];
    }
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    app->leases = all;
    app->n_leases = count;
    return STATUS_OK;
}
