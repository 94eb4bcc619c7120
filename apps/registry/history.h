/* Keeps the history of a reader's schemas (lib/serde/history.h) in the cluster, so that all its workers and
 * all its runs know the same. It is a definition with the name of the reader, and is deleted with it. */
#pragma once

#include "lib/delivery/spec/history.h"
#include "lib/serde/history.h"

struct weir_client;

struct history_store {
    struct weir_client *client;
    const char *kind; /* HISTORY_OF_DELIVERY or HISTORY_OF_SQL */
    const char *name; /* of the delivery or the application */
    uint64_t owner;   /* the ID of its definition */
    uint32_t timeout_ms;
    /* Private: */
    bool is_synced;
    uint64_t changes, again_ms;
};

/* Adds what is stored to the history. Blocks. UNAVAILABLE with a message. */
NODISCARD enum status history_load(const struct history_store *store, struct serde_history *history,
                                   struct error *error);

/* The same, and then stores what the history knows beyond that. It returns at once unless this is the first
 * call or the history has changed. So a worker calls it before and after serde_resolve(), and resolves again
 * if the second call has changed the history. After a failure the record must wait. */
NODISCARD enum status history_sync(struct history_store *store, struct serde_history *history,
                                   struct error *error);
