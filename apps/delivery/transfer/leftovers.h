/* The objects of an earlier redrive that stored no results: one of release 1.0, or without a function.
 * Their names follow from the error object, a record's second, and the partition keys that the name
 * itself shows. So a listing finds them for all error objects, each of which is known here by its
 * name_origin.shard (docs/decisions/0161-stored-results.md). One thread at a time.
 *
 * A redrive searches the current bucket, under the prefixes of each version since the errors. It lists
 * 10,000 names of data and of errors each. A search is incomplete, too, if names do not show the time and each
 * partition key, if the target has changed, or if a table has partition keys. For a version without a
 * function, lookup.c then asks for each name that it would write. */
#pragma once

#include "apps/delivery/transfer/object.h"
#include "base/arena.h"

#define REDRIVEN_EXTENSION ".redriven"

enum { REDRIVE_PART = WINDOW_MOVES_MAX + 1 }; /* name_origin.part, which no window has */

struct leftover {
    const char *key;
    uint64_t origin;
    uint32_t version; /* that has stored it, if a search has found it */
    bool is_stored;   /* else only its name is known */
    bool is_settled;  /* reported */
};

/* The owner sets the first three members, and zeroes the rest. */
struct leftovers {
    const char *delivery;
    const atomic_bool *stop;
    size_t keys_left[WINDOW_ERRORS + 1]; /* that the searches of each part may still list */
    struct leftover *found;
    size_t count, capacity;
    struct leftover_second *seconds;
    size_t second_count, second_capacity;
    struct arena arena;
};
void leftovers_release(struct leftovers *all);

/* Adds an error object's records to the search, and borrows its key. NO_MEMORY. */
NODISCARD enum status leftovers_expect(struct leftovers *all, const struct plan *plan,
                                       const char *key, uint64_t origin,
                                       const struct group *records);
struct leftover_scope {
    const struct plan *plan; /* of the earlier redrive */
    enum window_part part;   /* WINDOW_DATA, and then WINDOW_ERRORS */
    const struct target *target;
    const char *bucket;
};
/* Adds those that it finds. Blocks. After an error there may be more. */
NODISCARD enum status leftovers_search(struct leftovers *all, const struct leftover_scope *scope,
                                       struct objects *objects, struct error *error);
/* Both are valid until the next one is added. NULL: there is none, or no memory. */
struct leftover *leftovers_find(const struct leftovers *all, struct bytes key);
struct leftover *leftovers_add(struct leftovers *all, uint64_t origin, struct bytes key);
