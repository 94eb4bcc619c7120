/* The unique key of a row in 16 bytes, and sets of such keys. A short key is kept as it is, and a longer
 * one as 120 bits of its SHA-256. Pure. Private to this folder. */
#pragma once

#include "base/hash_index.h"
#include "lib/record/cells.h"

struct row_key {
    uint64_t words[2]; /* zeros: a column is null, so no change has this key */
};

/* `cells` has one for each of the key's columns. */
struct row_key row_key_of(const struct columns *columns, const struct cell *cells);

/* Buffers have keys one after another. */
static inline struct row_key row_key_at(struct bytes keys, size_t at)
{
    struct row_key key;
    memcpy(&key, keys.data + at * sizeof(key), sizeof(key));
    return key;
}

/* A zeroed struct is empty. */
struct key_set {
    struct key_member {
        struct row_key key;
        uint32_t value;
    } * members;
    size_t count, capacity;
    struct hash_index index;
};

/* NULL: the set lacks it. */
struct key_member *key_set_find(const struct key_set *set, struct row_key key);
/* EXISTS: the set had the key, and now has this value for it. NO_MEMORY. */
NODISCARD enum status key_set_put(struct key_set *set, struct row_key key, uint32_t value);
void key_set_release(struct key_set *set);
