/* The state of operators: ordered maps that spill to the scratch file, and that are saved, restored
 * and released with their operator. Private to lib/sql/operator.
 *
 * A caller encodes map_key(), and map_value() for a put, and then calls what uses them. What is
 * found stays valid until the next search of that map. An error fails the flow; from then on
 * nothing is found. */
#pragma once

#include "lib/sql/operator/archive.h"
#include "lib/sql/operator/operator.h"
#include "lib/sql/store/btree.h"
#include "lib/sql/store/hash_table.h"

struct map {
    struct op *op;
    struct map *next; /* of the same operator */
    struct btree tree;
    struct hash_table table; /* of a hashed map; it or the tree is empty */
    struct encoder copy;     /* of the value that was found there */
    size_t swept;            /* entries of the table when abandoned ones were last deleted */
    bool is_hashed;
    struct encoder key, value;
    struct reader found; /* the value; its key is tree.key */
    size_t prefix;       /* bytes that the keys of the present scan share */
};

/* The order of the calls for an operator is part of the format of snapshots. */
void map_init(struct map *map, struct op *op);
/* For a map that is mostly used by whole keys. It is a hash table until memory is short or a search
 * needs the order, and again once it is empty. map_get() sets only `found`. */
void map_init_hashed(struct map *map, struct op *op);
/* After a search that needed the order: makes a hashed map a hash table again, if there is room. */
void map_rehash(struct map *map);
void map_release(struct map *map);
void map_persist(struct map *map, struct archive *archive);

static inline struct encoder *map_key(struct map *map)
{
    return encoder_reset(&map->key);
}

static inline struct encoder *map_value(struct map *map)
{
    return encoder_reset(&map->value);
}

void map_put(struct map *map);
void map_delete(struct map *map);
void map_clear(struct map *map);

bool map_get(struct map *map);
/* The nearest entry that shares `prefix` bytes with the key. */
bool map_seek(struct map *map, enum seek seek, size_t prefix);
bool map_seek_to(struct map *map, enum seek seek, struct bytes key, size_t prefix);
bool map_scan(struct map *map);  /* the first entry that starts with the key */
bool map_first(struct map *map); /* of all */
/* The entry after the one that was found, with the same prefix. The map may have changed. */
bool map_next(struct map *map);
void map_delete_found(struct map *map);
/* Deletes all entries that start with the key. */
void map_delete_range(struct map *map);
/* The entries whose keys start with a lower integer are not used any more. A hash table keeps them until
 * it has doubled. */
void map_abandon_before(struct map *map, int64_t number);

/* Puts the entry that was found in `from`. */
void map_copy_found(struct map *map, const struct map *from);

/* The integer with which the first key starts; TIME_NEVER: the map is empty. That entry is found. */
int64_t map_first_time(struct map *map);

/* ---- hash tables that count against the operator's memory ---- */

/* False: there is no room. */
bool counted_table_put(struct op *op, struct hash_table *table, struct bytes key,
                       struct bytes value);
void counted_table_clear(struct op *op, struct hash_table *table);
void counted_table_release(struct op *op, struct hash_table *table);
