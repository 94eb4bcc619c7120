#include "broker/stream/compaction/key_map.h"

#include <stdlib.h>

#include "base/minmax.h"

struct key_slot {
    uint64_t hash[2];
    uint64_t end; /* 0: the slot is free */
};

enum status key_map_init(struct key_map *map, const struct hash_secret secrets[2], uint64_t keys,
                         size_t max_bytes)
{
    const size_t count =
        min_u64(max_bytes / sizeof(*map->slots), 2 * min_u64(keys, UINT32_MAX) + 64);
    *map = (struct key_map){{secrets[0], secrets[1]}, calloc(count, sizeof(*map->slots)), count, 0};
    return map->slots != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

void key_map_release(struct key_map *map)
{
    free(map->slots);
    map->slots = NULL;
}

/* As hash_name(), but under this secret. */
static uint64_t hash_key_with(struct hash_secret secret, struct bytes key)
{
    uint64_t hash = hash_fold(secret.start ^ key.size, secret.factor), last = 0;
    size_t at = 0;
    for (; at + 8 <= key.size; at += 8) {
        hash = hash_fold(hash ^ get_u64(key.data + at), secret.factor);
    }
    for (; at < key.size; at++) {
        last = last << 8 | key.data[at];
    }
    return hash_end(hash_fold(hash ^ last, secret.factor));
}

/* The key's slot, or the free one that it would take, with its hash. */
static struct key_slot *find_slot(const struct key_map *map, struct bytes key, uint64_t hash[2])
{
    hash[0] = hash_key_with(map->secrets[0], key);
    hash[1] = hash_key_with(map->secrets[1], key);
    size_t at = (size_t)((hash[0] >> 32) * map->slot_count >> 32);
    while (map->slots[at].end != 0 &&
           (map->slots[at].hash[0] != hash[0] || map->slots[at].hash[1] != hash[1])) {
        at = at + 1 < map->slot_count ? at + 1 : 0;
    }
    return &map->slots[at];
}

bool key_map_note(struct key_map *map, struct bytes key, uint64_t end)
{
    uint64_t hash[2];
    struct key_slot *slot = find_slot(map, key, hash);
    if (slot->end == 0 && map->count >= map->slot_count / 8 * 7) {
        return false;
    }
    map->count += slot->end == 0;
    *slot = (struct key_slot){{hash[0], hash[1]}, end};
    return true;
}

uint64_t key_map_end(const struct key_map *map, struct bytes key)
{
    uint64_t hash[2];
    return map->count > 0 ? find_slot(map, key, hash)->end : 0;
}
