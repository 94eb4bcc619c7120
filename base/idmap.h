/* An intrusive hash table with 64-bit keys. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct idmap_node {
    struct idmap_node *next;
    uint64_t key;
};

/* A zeroed struct with `seed` set is empty. An empty map owns no memory. */
struct idmap {
    struct idmap_node **buckets;
    uint64_t seed;
    uint32_t count, capacity;
};

static inline uint64_t idmap_mix(uint64_t key)
{
    key = (key ^ key >> 32) * 0x9e3779b97f4a7c15U;
    key = (key ^ key >> 29) * 0xbf58476d1ce4e5b9U;
    return key ^ key >> 32;
}

struct idmap_node *idmap_find(const struct idmap *map, uint64_t key);
/* Its key must be new. false: out of memory. */
bool idmap_add(struct idmap *map, struct idmap_node *node);
void idmap_remove(struct idmap *map, struct idmap_node *node);
/* In no particular order; `after` NULL: the first. */
struct idmap_node *idmap_next(const struct idmap *map, const struct idmap_node *after);
/* All nodes by rising key, in an array that the caller frees. NULL: out of memory. */
struct idmap_node **idmap_sorted(const struct idmap *map);

/* The body may remove `node`, and must add none. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `node` is a name to declare */
#define IDMAP_FOR_EACH(node, map)                                                \
    for (struct idmap_node *node = idmap_next((map), NULL), *node##_next = NULL; \
         node != NULL && ((void)(node##_next = idmap_next((map), node)), true);  \
         node = node##_next)
/* NOLINTEND(bugprone-macro-parentheses) */
