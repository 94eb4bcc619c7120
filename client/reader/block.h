/* The records of one read, with the memory that they point to. One thread at a time. */
#pragma once

#include "client/reader/decode.h"
#include "proto/net/net.h"

/* Freed by weir_records_free() of its `records`. */
struct records_block {
    struct weir_records records; /* filled in by the reader */
    struct list node;            /* on reader.push.queue */
    struct decoded decoded;
    void *batches;
    size_t size; /* of the batches */
    /* As in ReadReply. */
    uint64_t commit, behind_ms, behind_bytes, behind_gaps;
    bool ended;

    struct weir_child *children;
    char text[]; /* records.archive_error */
};

/* Checks and decodes a good reply to READ or SUBSCRIBE, during its callback. Its body and attachment
 * are invalid afterwards. Errors as decode_batches(). */
NODISCARD enum status records_block_new(struct session *session, const struct session_reply *reply,
                                        const struct decode_source *source,
                                        struct records_block **out);
