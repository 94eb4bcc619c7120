/* Disks of one broker, by disk generation, in the order of its groups. A value, for any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { DISKS_MAX = 64 /* groups of one broker */ };

struct disk_set {
    uint32_t count;
    uint32_t gen[DISKS_MAX];
};

/* Its index, or set->count if it is not in the set. */
static inline uint32_t disk_set_find(const struct disk_set *set, uint32_t disk_gen)
{
    uint32_t at = 0;
    while (at < set->count && set->gen[at] != disk_gen) {
        at++;
    }
    return at;
}

static inline bool disk_set_has(const struct disk_set *set, uint32_t disk_gen)
{
    return disk_set_find(set, disk_gen) < set->count;
}

/* No effect if the set has it, or is full. */
static inline void disk_set_add(struct disk_set *set, uint32_t disk_gen)
{
    if (set->count < DISKS_MAX && !disk_set_has(set, disk_gen)) {
        set->gen[set->count++] = disk_gen;
    }
}

static inline struct disk_set disk_set_of(const uint32_t *gens, size_t count)
{
    struct disk_set set = {0};
    for (size_t i = 0; i < count; i++) {
        disk_set_add(&set, gens[i]);
    }
    return set;
}
