/* Where to begin the search of a long list of names: the first item whose name has the same
 * names_hash(). The caller compares names from there on, so it keeps its own rules for case.
 *
 * Pure; one thread at a time. A zeroed table is empty. Its memory is the arena's. */
#pragma once

#include "base/arena.h"
#include "lib/record/names.h"

struct name_table {
    struct name_slot {
        void *item; /* NULL: the slot is free */
        uint32_t hash;
    } * slots;
    uint32_t count, size; /* at most half are used */
};

/* Call it for each item, in the order of the list. False: out of memory. */
NODISCARD bool name_table_add(struct name_table *table, struct arena *arena, struct bytes name,
                              void *item);

/* NULL: no name in the list matches, in any case. */
void *name_table_first(const struct name_table *table, struct bytes name);
