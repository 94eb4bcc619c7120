/* The objects that an interrupted redrive of release 1.0 has stored. A function may have given it other
 * results, but their names still follow from the error object, a record's second, and the partition keys
 * that the name itself shows. So one listing finds them for all error objects, each of which is known
 * here by its name_origin.shard (docs/decisions/0161-stored-results.md). One thread at a time. */
#pragma once

#include "apps/delivery/server/worker.h"
#include "base/arena.h"

#define REDRIVEN_EXTENSION ".redriven"

enum { REDRIVE_PART = WINDOW_MOVES_MAX + 1 }; /* name_origin.part, which no window has */

struct leftover {
    const char *key;
    uint64_t origin;
    bool is_settled;  /* deleted, reported, or kept since it has what this redrive would store */
    bool is_redriven; /* errors that have been delivered since */
};

/* The owner sets the first two members, which are borrowed, and zeroes the rest. */
struct leftovers {
    const char *delivery;
    const struct plan *plan;
    struct leftover *found;
    size_t count, capacity;
    struct leftover_second *seconds;
    size_t second_count, second_capacity;
    struct arena arena;
};
void leftovers_release(struct leftovers *all);

/* Adds an error object's records to the search. NO_MEMORY. */
NODISCARD enum status leftovers_expect(struct leftovers *all, uint64_t origin,
                                       const struct group *records);
/* Adds the leftovers among the objects of `part`, WINDOW_DATA or WINDOW_ERRORS. Blocks.
 * INVALID: their names do not identify them. Else as objects_each(). */
NODISCARD enum status leftovers_search(struct leftovers *all, enum window_part part,
                                       struct objects *objects, const struct target *target,
                                       const char *bucket, struct error *error);
/* Both are valid until the next one is added. NULL: there is none, or no memory. */
struct leftover *leftovers_find(const struct leftovers *all, struct bytes key);
struct leftover *leftovers_add(struct leftovers *all, uint64_t origin, struct bytes key);
