/* What a reader has learned from the schemas that it has met: each field's names, number and default.
 *
 * A reader's columns have only names. If version 1 had `amount = 2` and version 2 has `cents = 2`, only the
 * history tells that the column `amount` takes `cents`. It holds no reference to a schema, so it outlives
 * the old version and its records. apps/registry/history.h keeps it in the cluster.
 *
 * Pure; one thread at a time. */
#pragma once

#include "base/arena.h"
#include "lib/serde/serde.h"

struct serde_history {
    uint64_t changes; /* rises whenever it learns something */
    uint32_t newest;  /* rises with a schema that is newer than all before */
    /* Private: */
    struct known_type *types;
    struct buf versions; /* IDs that are UUIDs, in the order in which they were met */
    uint32_t pinned;
    struct arena arena;
};

/* A zeroed struct is empty. */
void serde_history_release(struct serde_history *history);

/* Appends it as JSON. NO_MEMORY. */
NODISCARD enum status serde_history_write(const struct serde_history *history, struct buf *out);
/* Adds what such a text knows; it may be empty. CORRUPT, NO_MEMORY. */
NODISCARD enum status serde_history_merge(struct serde_history *history, struct bytes text);

/* Says that the reader's columns were written with the newest of its schemas in mind; otherwise the first
 * one counts. That decides which field a name means if Protobuf's versions give it to two numbers. */
void serde_history_pin(struct serde_history *history);
