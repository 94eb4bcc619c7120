#include "lib/sql/operator/map.h"

#include "lib/sql/operator/internal.h"

static void count_table(struct op *op, const struct hash_table *table, size_t before)
{
    if (hash_table_bytes(table) != before) {
        op->flow->used += hash_table_bytes(table) - before;
        operator_count(op, op->bytes);
    }
}

bool counted_table_put(struct op *op, struct hash_table *table, struct bytes key,
                       struct bytes value)
{
    const struct flow *flow = op->flow;
    size_t before = hash_table_bytes(table);
    /* A little less than operator_may_take() allows, so that windows are not pushed out. */
    size_t most = flow->limit > 0 && flow->scratch ? flow->limit / 16 * 11 : SIZE_MAX;
    bool is_put = hash_table_put(table, key, value, most > flow->used ? most - flow->used : 0);
    count_table(op, table, before);
    return is_put;
}

void counted_table_clear(struct op *op, struct hash_table *table)
{
    size_t before = hash_table_bytes(table);
    hash_table_clear(table);
    count_table(op, table, before);
}

void counted_table_release(struct op *op, struct hash_table *table)
{
    size_t before = hash_table_bytes(table);
    hash_table_release(table);
    count_table(op, table, before);
}

void map_init(struct map *map, struct op *op)
{
    *map = (struct map){.op = op, .next = op->maps};
    op->maps = map;
}

void map_init_hashed(struct map *map, struct op *op)
{
    map_init(map, op);
    map->is_hashed = true;
}

void map_release(struct map *map)
{
    hash_table_release(&map->table);
    btree_release(&map->tree);
    buf_release(&map->copy.buf);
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

static void put_into_tree(struct map *map, struct bytes key, struct bytes value)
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

static void move_to_tree(struct map *map)
{
    hash_table_sort(&map->table);
    for (size_t i = 0; i < map->table.count; i++) {
        const struct hash_entry entry = hash_table_sorted(&map->table, i);
        put_into_tree(map, entry.key, entry.value);
    }
    counted_table_release(map->op, &map->table);
}

void map_rehash(struct map *map)
{
    struct hash_table table = {0};
    for (bool has_more = map->is_hashed && map_first(map); has_more; has_more = map_next(map)) {
        if (!counted_table_put(map->op, &table, map->tree.key, map->tree.value)) {
            counted_table_release(map->op, &table);
            return;
        }
    }
    if (table.count > 0) {
        counted_table_release(map->op, &map->table);
        btree_clear(&map->tree);
        map->table = table;
    }
}

static void put(struct map *map, struct bytes key, struct bytes value)
{
    if (map->is_hashed && map->tree.count == 0) {
        if (!is_usable(map) || counted_table_put(map->op, &map->table, key, value)) {
            return;
        }
        move_to_tree(map);
    }
    put_into_tree(map, key, value);
}

void map_put(struct map *map)
{
    put(map, encoded(&map->key), encoded(&map->value));
}

void map_copy_found(struct map *map, const struct map *from)
{
    put(map, from->tree.key, from->tree.value);
}

void map_delete(struct map *map)
{
    hash_table_delete(&map->table, encoded(&map->key));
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
    if (map->table.count > 0) {
        move_to_tree(map);
    }
    btree_delete_range(&map->tree, encoded(&map->key));
    (void)is_usable(map);
}

void map_abandon_before(struct map *map, int64_t number)
{
    if (map->table.count > 2 * map->swept) {
        size_t before = hash_table_bytes(&map->table);
        key_encode_integer(map_key(map), number);
        hash_table_delete_before(&map->table, encoded(&map->key));
        map->swept = map->table.count;
        count_table(map->op, &map->table, before);
    }
    for (int64_t first; map->tree.count > 0 && (first = map_first_time(map)) < number;) {
        key_encode_integer(map_key(map), first);
        map_delete_range(map);
    }
}

void map_clear(struct map *map)
{
    counted_table_clear(map->op, &map->table);
    btree_clear(&map->tree);
    (void)is_usable(map);
}

bool map_seek_to(struct map *map, enum seek seek, struct bytes key, size_t prefix)
{
    if (map->table.count > 0) {
        move_to_tree(map);
    }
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
    if (map->table.count == 0) {
        return map_seek(map, SEEK_EQUAL, 0);
    }
    struct bytes value = {0};
    bool is_found = hash_table_get(&map->table, encoded(&map->key), &value);
    raw_encode(encoder_reset(&map->copy), value);
    map->value.failed |= map->copy.failed;
    map->found = reader_of(encoded(&map->copy));
    return is_usable(map) && is_found;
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
    uint64_t count = archive_count(archive, map->tree.count + map->table.count, INT64_MAX);
    size_t cursor = 0;
    for (uint64_t i = 0; i < count && archive_is_good(archive); i++) {
        if (archive_restores(archive)) {
            struct bytes key, value;
            archive_pair(archive, &key, &value);
            put(map, key, value);
        } else if (map->table.count > 0) {
            struct hash_entry entry = hash_table_next(&map->table, &cursor);
            archive_pair(archive, &entry.key, &entry.value);
        } else if (i == 0 ? map_first(map) : map_next(map)) {
            archive_pair(archive, &map->tree.key, &map->tree.value);
        }
        if (map->op->flow->failed) {
            archive_fail(archive, STATUS_IO);
        }
    }
}
