/* The bytes of a base (docs/internals/compaction.md): its chunks and its directory.
 *
 * A chunk has the records that a pass has kept, as runs: neighbours from one stored batch, which are a
 * batch again when they are read. After a byte with FORMAT_BASE, each run has these varints and then its
 * payload. Those with a plus are what it adds to the run before, or to zero:
 *
 *   +offset  count  +ordinal_end  ordinals  +append_ms  +created_max_ms  epoch  generation
 *   codec + 8 if it has ordinals + 16 if it is a LINEAGE    payload_bytes
 *
 * A directory is a u32 with FORMAT_BASE, struct base_summary and a struct base_entry for each chunk, as
 * little-endian u64s.
 *
 * Pure; any thread. Decoders take any bytes, and return CORRUPT or UNSUPPORTED for what they refuse. */
#pragma once

#include "proto/wire/batch.h"

enum {
    BASE_CHUNK_BYTES = 512 * 1024, /* before compression. They grow with a base of over 16 GiB */
    BASE_CHUNKS_MAX = 200 * 1000,
    BASE_RUN_OVERHEAD_MAX = 128,
};

/* ---- chunks ---- */

/* Writes or reads the runs of one chunk. Zeroed, with `rest` for reading, it is at the beginning. */
struct base_cursor {
    struct batch_header last; /* only what a run stores is set */
    struct bytes rest;
};

/* `h` begins at or above the end of the run before it. NO_MEMORY. */
NODISCARD enum status base_chunk_append(struct base_cursor *cursor, const struct batch_header *h,
                                        struct bytes payload, struct buf *chunk);

NODISCARD enum status base_chunk_open(struct bytes chunk, struct base_cursor *out);
/* The next run is cursor->last. MORE: there is none. */
NODISCARD enum status base_chunk_next(struct base_cursor *cursor, struct bytes *out_payload);

/* ---- the directory ---- */

/* Times are Unix milliseconds. */
struct base_summary {
    uint64_t first_ms; /* no record at or above the base's first offset arrived earlier */
    /* Below `clean_end` a pass has compared the keys. That is below the cut after an erasure, or if
     * there were more keys than fit into memory. */
    uint64_t clean_end, clean_ordinal, clean_ms;
    uint64_t clean_records, clean_bytes, other_bytes; /* bytes before the chunks' compression */
    uint64_t stored_bytes;                            /* of all chunks */
    /* The tombstones below `aging_end` have replaced their keys' values since `aging_ms`. 0: none of
     * them can go. */
    uint64_t aging_end, aging_ms;
    uint64_t erasure, erased_records; /* the newest that is done, and what it has removed */
};

/* Each field but `offset` is the greatest up to the end of the chunk. */
struct base_entry {
    uint64_t offset; /* of the CHUNK batch */
    uint64_t end, ordinal_end, append_ms, created_max_ms, epoch;
};

struct base_directory {
    struct base_summary summary;
    size_t count;
    const uint8_t *entries; /* borrowed from the payload */
};

NODISCARD enum status base_directory_encode(const struct base_summary *summary,
                                            const struct base_entry *entries, size_t count,
                                            struct buf *out);
NODISCARD enum status base_directory_decode(struct bytes payload, struct base_directory *out);
struct base_entry base_directory_at(const struct base_directory *directory, size_t index);

/* How many offsets from this one on are chunks of the directory. */
uint64_t base_chunks_from(const struct base_directory *directory, uint64_t offset);

/* ---- reading ---- */

/* The first run that reaches all of these. Zero is no condition. */
struct base_goal {
    uint64_t end, ordinal_end, append_ms, created_max_ms, epoch;
};

/* The index of the chunk that has it; the count of chunks if none does. */
size_t base_find_chunk(const struct base_directory *directory, const struct base_goal *goal);

/* Moves *offset and *ordinal to the end of the last run of the chunk before the goal, if there is one. */
NODISCARD enum status base_chunk_seek(struct bytes chunk, const struct base_goal *goal,
                                      uint64_t *offset, uint64_t *ordinal);

/* What stands for offsets whose records are removed. */
enum base_gaps { BASE_GAPS_OMITTED, BASE_GAPS_AS_GAP, BASE_GAPS_AS_LINEAGE };

struct base_read {
    uint64_t shard;
    uint32_t key_id; /* of the chunk */
    enum base_gaps gaps;
    size_t max_bytes;     /* but one run at least */
    uint32_t max_records; /* 0: any number */
    /* Where to begin, and the time of the last record before, or an earlier one. Both move on. */
    uint64_t offset, last_ms;
};

/* Appends the batches of a chunk from read->offset on. The first may begin below. Unless gaps are
 * omitted, each begins where the one before it ends. NO_MEMORY, too. */
NODISCARD enum status base_chunk_read(struct bytes chunk, struct base_read *read, struct buf *out);
/* The same for offsets up to `end` that have no record. It may stop before. */
NODISCARD enum status base_read_gap(struct base_read *read, uint64_t end, struct buf *out);
