/* The parts from which a restore's state is made, as the store has them. fetch-state without the
 * cluster key writes them to a file, and each controller opens that with its own key:
 *
 *     STATE_BUNDLE_MAGIC   u64 cut_ms   for each of two states: u64 size, name; u64 size, object
 *
 * Thread: any. */
#pragma once

#include "lib/archive_file/cipher.h"

#define STATE_BUNDLE_MAGIC "weir encrypted state 1\n"

struct stored_state {
    struct bytes name; /* below PREFIX/CLUSTER-UUID/ */
    struct bytes object;
};

struct state_bundle {
    uint64_t cut_ms; /* 0: it has none */
    struct stored_state chosen;
    struct stored_state consistent; /* whose positions it gets; empty: it keeps its own */
};

/* Appends the file. NO_MEMORY. */
NODISCARD enum status state_bundle_write(const struct state_bundle *bundle, struct buf *out,
                                         struct error *error);
/* Gives the backup that the file stands for, in an empty buffer. CORRUPT; DENIED: the set lacks its
 * key; NO_MEMORY. */
NODISCARD enum status state_bundle_open(struct bytes file, struct cipher_keys *keys,
                                        struct buf *out, struct error *error);
