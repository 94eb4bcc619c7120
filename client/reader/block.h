/* The records of one read, with the memory that they point to. A reply that would take too much
 * memory is decoded in parts, a block each. One thread at a time for each block. */
#pragma once

#include "client/reader/decode.h"
#include "proto/net/net.h"

/* Freed by weir_records_free() of its `records`. */
struct records_block {
    struct weir_records records; /* filled in by the reader */
    struct list node;            /* on reader.undecoded */
    struct decoded decoded;
    struct reply_memory *memory; /* shared by the parts of a reply */
    struct bytes batches;        /* of this part */
    size_t size;                 /* of all batches of the reply in its last part, and else 0 */
    struct records_block *rest;  /* owned: the next part, not decoded; or NULL */
    /* As in ReadReply. */
    uint64_t commit, behind_ms, behind_bytes, behind_gaps;
    bool lacks_gaps;
    bool ended;
    struct reply_details details;

    bool is_unreachable;
    uint64_t misrouted; /* records_misrouted() */
    struct weir_child *children;
    char text[]; /* records.archive_error */
};

/* Keeps a good reply to READ or SUBSCRIBE, during its callback. Its body and attachment are invalid
 * afterwards. CORRUPT, NO_MEMORY. */
NODISCARD enum status records_block_new(struct session *session, const struct session_reply *reply,
                                        struct records_block **out);

/* Checks and decodes what the source allows, and leaves the rest in block->rest. On the errors of
 * decode_batches() it frees the block. */
NODISCARD enum status records_block_decode(struct records_block *block,
                                           const struct decode_source *source);

/* The memory that is freed with it, if parts are freed in order. */
static inline size_t records_block_bytes(const struct records_block *block)
{
    return sizeof(*block) + block->size + decoded_bytes(&block->decoded);
}
