/* Turns a result with retractions into the upserts and deletions of a table with a key. The rules of
 * operator.h apply. */
#pragma once

#include "lib/sql/operator/operator.h"

struct upsert_options {
    const struct type *types;
    size_t width;             /* the last column marks retractions, and in its output deletions */
    struct expression **keys; /* plain columns */
    size_t key_count;
    const bool *reads_time;     /* of each column: so a retraction may have another value */
    const bool *has_event_time; /* of each column: in a deletion it advances to flow.change_time */
    uint32_t columns_sum;       /* of their names and types */
    uint64_t identity; /* of the table and its key: an update that keeps it keeps the state */
};

/* Emits at most one row for each key that a change touches. Of several current rows with one key, the
 * latest counts. The options are copied; what they point to is borrowed. */
struct op *upsert_new(struct arena *arena, const struct upsert_options *options);

/* Once its writers are connected: finds those among `operators` whose results it gets, and takes their
 * TTL. False: the arena has failed. */
bool upsert_find_sources(struct arena *arena, struct op *op, struct op *const *operators,
                         size_t count);
