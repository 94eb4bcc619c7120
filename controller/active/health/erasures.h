/* Erasures at the active controller (docs/internals/erasure.md). Private.
 *
 *     erasure_calls.c    requests, and what brokers and the archivist report
 *     erasure_stages.c   what an erasure waits for, and the duty that moves it on */
#pragma once

#include "base/idmap.h"
#include "controller/active/duty.h"
#include "controller/context/calls.h"
#include "controller/state/db/erasures.h"

/* The newest report about one shard, from one group of a broker, or from the archivist. It owns the
 * message, which is an ErasureSync.Shard or an ErasureSync without shards. */
struct erasure_note {
    struct idmap_node node;
    ProtobufCMessage *message;
};

/* The duty's state. Reports are repeated, so another active controller begins without them. */
struct erasures {
    struct idmap shards;
    struct idmap reporters; /* by erasure_reporter() */
};

enum { ERASURE_ARCHIVIST = 0 };
static inline uint64_t erasure_reporter(uint32_t broker, uint32_t group)
{
    return (uint64_t)broker << 32 | group;
}

/* NULL: there is none. */
static inline const void *erasure_note(const struct idmap *notes, uint64_t key)
{
    const struct erasure_note *note = (const struct erasure_note *)idmap_find(notes, key);
    return note == NULL ? NULL : note->message;
}

void erasures_forget_notes(struct controller *c);

/* The row in its next stage, without its keys. It is due if `waits` is empty, and the arena has not
 * failed. */
Weir__Erasure erasure_next_stage(struct controller *c, const Weir__Erasure *row,
                                 struct arena *arena);
