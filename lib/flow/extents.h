/* The extents of a store of rejected records, and sets of their ids (proto/schema/rejected.proto).
 * Pure. Results are in the arena, and are not valid if that has failed. */
#pragma once

#include "base/arena.h"
#include "proto/schema/rejected.pb-c.h"

enum {
    EXTENT_IDS = 1024, /* a RejectedIds covers so many */
    EXTENT_BITS_BYTES = EXTENT_IDS / 8,
    EXTENT_BYTES = 1 << 20, /* of records; an extent with more takes no further one */
    EXTENT_SPANS_MAX = 64,
    EXTENT_MS = 3600 * 1000, /* it takes records for so long */
};

enum { REJECTED_CLAIM_MS = 30 * 1000, RETRY_NOTE_BYTES_MAX = 4096 }; /* of a retry */

/* ---- sets of ids; `bits` has EXTENT_BITS_BYTES ---- */

bool ids_are_valid(const Weir__RejectedIds *ids);
uint32_t ids_count(const uint8_t *bits);
/* Writes those of `bits` in rising order, and returns how many they are. */
size_t ids_list(uint64_t first, const uint8_t *bits, uint64_t *out);
/* Adds those of `of` that are also in `other` to `bits`, which count from of->first. */
void ids_add_common(const Weir__RejectedIds *of, const Weir__RejectedIds *other, uint8_t *bits);
/* Of ids that rise. */
Weir__RejectedIds **ids_pack(const uint64_t *ids, size_t count, struct arena *arena,
                             size_t *out_count);

/* ---- extents ---- */

bool extent_is_valid(const Weir__RejectedExtent *extent);
/* A record as its extent sees it. */
struct extent_record {
    uint64_t id, floor, bytes;
    uint32_t shard;
    uint64_t place; /* as in RejectedSpan */
};
/* Of records whose ids rise. They have no times. */
Weir__RejectedExtent **extents_pack(const struct extent_record *records, size_t count,
                                    struct arena *arena, size_t *out_count);

/* One that has only the open ids. */
Weir__RejectedExtent *extent_copy_ids(const Weir__RejectedExtent *extent, struct arena *arena);

/* Adds the records of `added`, which have one time, unless they do not fit. */
bool extent_merge(Weir__RejectedExtent *into, const Weir__RejectedExtent *added,
                  struct arena *arena);
/* Whether both may have a record of the same position. */
bool extents_overlap(const Weir__RejectedExtent *a, const Weir__RejectedExtent *b);
