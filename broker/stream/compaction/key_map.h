/* Where each key's newest record ends. Two keys are taken for one only if 128 bits of a secret hash
 * agree. It never grows. Private. */
#pragma once

#include "base/hash.h"

struct key_map {
    struct hash_secret secrets[2];
    struct key_slot *slots;
    size_t slot_count, count;
};

/* For so many keys, as far as they fit into `max_bytes`. NO_MEMORY. */
NODISCARD enum status key_map_init(struct key_map *map, const struct hash_secret secrets[2],
                                   uint64_t keys, size_t max_bytes);
void key_map_release(struct key_map *map); /* `count` stays */

/* `end` is not 0. False: the map is full, and lacks the key. */
bool key_map_note(struct key_map *map, struct bytes key, uint64_t end);
/* 0: it lacks the key. */
uint64_t key_map_end(const struct key_map *map, struct bytes key);
