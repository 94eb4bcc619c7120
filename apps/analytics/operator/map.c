#include "apps/analytics/operator/map.h"

#include "apps/analytics/operator/internal.h"

void map_init(struct map *map, struct op *op)
{
    *map = (struct map){.op = op, .next = op->maps};
    op->maps = map;
}

void map_release(struct map *map)
{
    btree_release(&map->tree);
    buf_release(&map->key.buf);
    buf_release(&map->value.buf);
}

/* False: the flow has failed, now or earlier. */
static inline bool is_usable(struct map *map)
{
    struct flow *flow = map->op->flow;
    if (map->key.failed || map->value.failed || flow->pager->error) {
        operator_fail_storage(map->op);
    }
    return !flow->failed;
}

static void put(struct map *map, struct bytes key, struct bytes value)
{
    struct pager *pager = map->op->flow->pager;
    if (is_usable(map)) {
        map->tree.pager = pager;
        btree_put(&map->tree, key, value);
    }
    if (is_usable(map) && !pager->scratch && pager_bytes(pager) > pager->budget) {
        operator_count(map->op, map->op->bytes);
    }
}

void map_put(struct map *map)
{
    put(map, encoded(&map->key), encoded(&map->value));
}

void map_delete(struct map *map)
{
    btree_delete(&map->tree, encoded(&map->key));
    (void)is_usable(map);
}

void map_delete_found(struct map *map)
{
    btree_delete(&map->tree, map->tree.key);
    (void)is_usable(map);
}

void map_delete_range(struct map *map)
{
    while (map_scan(map)) {
        map_delete_found(map);
    }
}

void map_clear(struct map *map)
{
    btree_clear(&map->tree);
    (void)is_usable(map);
}

bool map_seek_to(struct map *map, enum seek seek, struct bytes key, size_t prefix)
{
    bool is_found = !map->key.failed && btree_seek(&map->tree, seek, key, prefix);
    map->prefix = prefix;
    map->found = reader_of(is_found ? map->tree.value : bytes_of(NULL, 0));
    return is_usable(map) && is_found;
}

bool map_seek(struct map *map, enum seek seek, size_t prefix)
{
    return map_seek_to(map, seek, encoded(&map->key), prefix);
}

bool map_get(struct map *map)
{
    return map_seek(map, SEEK_EQUAL, 0);
}

bool map_scan(struct map *map)
{
    return map_seek(map, SEEK_AT_LEAST, map->key.buf.size);
}

bool map_first(struct map *map)
{
    return map_seek_to(map, SEEK_AT_LEAST, bytes_of(NULL, 0), 0);
}

bool map_next(struct map *map)
{
    return map_seek_to(map, SEEK_AFTER, map->tree.key, map->prefix);
}

int64_t map_first_time(struct map *map)
{
    if (!map_first(map)) {
        return TIME_NEVER;
    }
    struct reader key = reader_of(map->tree.key);
    return key_decode_integer(&key);
}

void map_persist(struct map *map, struct archive *archive)
{
    uint64_t count = archive_count(archive, map->tree.count, INT64_MAX);
    for (uint64_t i = 0; i < count && archive_is_good(archive); i++) {
        if (archive_restores(archive)) {
            struct bytes key, value;
            archive_pair(archive, &key, &value);
            put(map, key, value);
        } else if (i == 0 ? map_first(map) : map_next(map)) {
            archive_pair(archive, &map->tree.key, &map->tree.value);
        }
        if (map->op->flow->failed) {
            archive_fail(archive, STATUS_IO);
        }
    }
}
