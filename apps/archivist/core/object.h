/* The names and layouts of the archive's objects. Pure; decoders accept any bytes.
 *
 * Numbers are little-endian. Every object ends with a trailer, which for a piece covers only its
 * index, and in a pack follows the directory:
 *
 *     u32 magic   u32 format   u32 CRC-32C of what it covers, and of these two
 *
 *     piece   batches as stored; for the first one and after each 64 KiB: u64 offset, u64 append
 *             time, u32 place in the piece; trailer
 *     page    256 entries; trailer
 *     head    u64 shard, u64 chain_ms, u32 is_provisional; its start and tip as in row.h; for each
 *             of 4 levels: u32 count, entries; u32 count, batch headers of producers; trailer
 *     entry   u64 line, lease, attempt, begin, end, bytes; SHA-256; u64 last_ms, bytes_before,
 *             pieces_before, batch_bytes
 *     pack    u32 count; for each fragment: u64 shard, u64 begin, u64 end, u32 bytes; trailer; then
 *             the batches of all fragments. In a joined pack, a fragment of 0 bytes stands for
 *             batches that were left out because pieces have them
 *
 * Format 3 is for objects in which an ordinal is above 0. It adds u64 ordinal_end, u64
 * created_max_ms and u32 epoch to each entry of an index or a node. After a head's tip it adds the
 * first two, the u64 ordinal of its start, and u32 has_holes. */
#pragma once

#include "apps/archivist/core/io.h"
#include "proto/wire/batch.h"

#ifndef ARCHIVE_NODE_ENTRIES /* the simulator has fewer */
#    define ARCHIVE_NODE_ENTRIES 256
#endif

enum {
    ARCHIVE_OBJECT_BYTES = 32 * 1024 * 1024, /* at most; larger ones would be uploaded in parts */
    ARCHIVE_BLOCK_BYTES = 4 * 1024 * 1024,
    ARCHIVE_STRETCH_BYTES = 64 * 1024,
    ARCHIVE_LEVELS = 4,
    ARCHIVE_TRAILER_BYTES = 12,
    ARCHIVE_FRAGMENT_BYTES = 28,
};

/* ---- names ---- */

enum archive_kind { ARCHIVE_PIECE, ARCHIVE_PAGE, ARCHIVE_HEAD };

struct archive_name {
    char text[ARCHIVE_NAME_BYTES];
};

struct archive_name archive_name_of(uint64_t shard, enum archive_kind kind,
                                    const struct archive_object *object);
/* Of all of a shard's objects in a line, followed by `rest`. */
struct archive_name archive_shard_prefix(uint64_t line, uint64_t shard, const char *rest);
/* Of all of a line's "packs", "state" or "cuts", followed by `rest`. */
struct archive_name archive_line_prefix(uint64_t line, const char *folder, const char *rest);
struct archive_name archive_pack_name(uint64_t line, uint64_t time_ms, uint64_t worker,
                                      uint64_t attempt);
/* Of a pack that replaces those of its worker with the attempts `first` to `last` (A62). */
struct archive_name archive_joined_name(uint64_t line, uint64_t time_ms, uint64_t worker,
                                        uint64_t attempt, uint64_t first, uint64_t last);
struct archive_name archive_state_name(uint64_t line, uint64_t time_ms, uint64_t index);
struct archive_name archive_marker_name(uint64_t line);

/* False: it is not a name of ours. `bytes` and `hash` of *out are zero. */
bool archive_name_parse(const char *name, uint64_t shard, enum archive_kind *out_kind,
                        struct archive_object *out);
/* A directory keeps a file under another name until it is whole. Gives the name that it was to get;
 * false: it is no such file. */
bool archive_name_unfinished(const char *name, struct archive_name *out);
/* The line that a name begins with; 0: none. */
uint64_t archive_name_line(const char *name);
/* The shard that a piece, page or head would belong to. */
uint64_t archive_name_shard(const char *name);
/* When a pack or a state was written, or the time of a cut; 0: it is none of them. */
uint64_t archive_name_time(const char *name);

/* The attempts of one worker whose batches a pack has. */
struct archive_pack_span {
    uint64_t worker, first, last;
    bool is_joined;
};
/* False: it is not the name of a pack. */
bool archive_name_span(const char *name, struct archive_pack_span *out);

/* The last log entry in a state, or the one that a cut needs; 0: it is neither. */
uint64_t archive_name_index(const char *name);
/* Orders the states of a line, whatever the clocks did. None in plaintext is newer than an encrypted
 * one. `than` may be "". */
bool archive_state_is_newer(const char *name, const char *than);
/* Ends the name of a state or a cut that was uploaded before all of its records (A23). */
#define ARCHIVE_STATE_AHEAD ".ahead"

/* A92: a name says whether its object is encrypted. That of a piece, page, head or pack has this bit
 * in its attempt, and that of a state has this text after its index. */
#define ARCHIVE_ATTEMPT_ENCRYPTED (UINT64_C(1) << 62)
#define ARCHIVE_STATE_ENCRYPTED   ".enc"

enum archive_cipher {
    ARCHIVE_PUBLIC, /* it holds nothing to hide, such as a cut or the marker */
    ARCHIVE_CLEAR,  /* records or metadata, not encrypted */
    ARCHIVE_ENCRYPTED,
    ARCHIVE_SHARED, /* a claim or a report, whose first bytes say whether it is encrypted */
};
enum archive_cipher archive_name_cipher(const char *name);
/* `name` may have anything before its last slash. */
bool archive_state_is_encrypted(const char *name);

/* ---- searches ---- */

/* Looks for the first batch that ends above `offset`, and has at least the other values. None of them
 * falls along a log. Only objects with ordinals know epochs. */
struct archive_goal {
    uint64_t offset, time_ms, ordinal_end, created_max_ms;
    uint32_t epoch;
};

/* Whether it asks for more than an offset. */
static inline bool archive_goal_is_search(const struct archive_goal *goal)
{
    return goal->time_ms != 0 || goal->ordinal_end != 0 || goal->created_max_ms != 0;
}

/* `at` has the end and the other values of a batch. */
static inline bool archive_goal_is_met(const struct archive_goal *goal, struct archive_goal at)
{
    return at.offset > goal->offset && at.time_ms >= goal->time_ms &&
           at.ordinal_end >= goal->ordinal_end && at.created_max_ms >= goal->created_max_ms &&
           at.epoch >= goal->epoch;
}

/* ---- trees ---- */

/* A piece, or a page with all below it. */
struct archive_entry {
    struct archive_object object;
    uint64_t last_ms;                     /* no batch is younger */
    uint64_t bytes_before, pieces_before; /* in the chain */
    uint64_t batch_bytes;                 /* of a piece: where its index begins */
    uint64_t ordinal_end, created_max_ms; /* of its last batch, ... */
    uint32_t epoch;                       /* ... as is this */
};

struct archive_node {
    uint32_t count;
    struct archive_entry entries[ARCHIVE_NODE_ENTRIES];
};

/* Level 0 lists pieces, each higher one pages of the level below. Higher levels are older. */
struct archive_head {
    uint64_t shard, chain_ms;
    bool is_provisional; /* of a restored cluster that may be a drill */
    bool has_holes;      /* as of its last repair; such a head has format 2 at least (A30) */
    struct archive_start first;
    struct archive_tip tip;
    struct archive_node levels[ARCHIVE_LEVELS];
    struct buf producers; /* batch headers, oldest first; before them, the newest FLOOR and BASE */
};

/* Encoders append, and fail only with NO_MEMORY. Decoders return CORRUPT, UNSUPPORTED for a newer
 * format, or NO_MEMORY. */
NODISCARD enum status archive_page_encode(const struct archive_node *page, struct buf *out);
NODISCARD enum status archive_page_decode(struct bytes in, struct archive_node *out);
NODISCARD enum status archive_head_encode(const struct archive_head *head, struct buf *out);
NODISCARD enum status archive_head_decode(struct bytes in, struct archive_head *out);

/* An idempotent producer with an allocated id, such as Kafka's. */
bool archive_producer_is_unnamed(uint64_t id);
/* The batch is the newest of the head's chain. NO_MEMORY. */
NODISCARD enum status archive_head_note(struct archive_head *head, const struct batch_header *h,
                                        const uint8_t header[BATCH_HEADER_BYTES]);

/* ---- pieces ---- */

/* Moves *place on to the next sound batch in a piece or pack that may be damaged. False: none. */
bool archive_batch_find(struct bytes in, size_t *place, struct batch_header *out);

/* The most that a piece's batches may have. */
size_t archive_piece_room(bool has_ordinals);
/* Appends the index to whole, checked batches. `has_ordinals`: the last one's is above 0. NO_MEMORY. */
NODISCARD enum status archive_piece_finish(struct buf *piece, bool has_ordinals);

/* A stretch of a piece's batches: at least 64 KiB, unless it is the last. */
struct archive_stretch {
    uint64_t begin, end; /* offsets */
    uint64_t place;      /* where it begins in the piece */
};
/* The stretch in which to look for the goal. */
NODISCARD enum status archive_index_find(struct bytes index, const struct archive_entry *piece,
                                         const struct archive_goal *goal,
                                         struct archive_stretch *out);

/* ---- packs ---- */

struct archive_fragment {
    uint64_t shard, begin, end;
    uint64_t place, bytes; /* in the pack */
};

/* The bytes of a directory with so many fragments. */
static inline uint64_t archive_directory_bytes(uint64_t count)
{
    return 4 + count * ARCHIVE_FRAGMENT_BYTES + ARCHIVE_TRAILER_BYTES;
}
NODISCARD enum status archive_directory_encode(const struct archive_fragment *fragments,
                                               size_t count, struct buf *out);
/* Appends struct archive_fragment to *out. `in` is the pack's beginning, with all of the directory. */
NODISCARD enum status archive_directory_decode(struct bytes in, struct buf *out);
