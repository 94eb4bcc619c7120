/* Takes the batches of a read apart. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/details.h>

#include "base/bytes.h"
#include "base/hash_key.h"
#include "base/status.h"
#include "proto/codec/codec.h"

/* As in ReadReply. */
struct reply_details {
    bool are_sent, is_topic;
    uint32_t partition;
};

/* Which shard they must be of, and from where on records are wanted. */
struct decode_source {
    uint64_t shard; /* stream id << 32 | number */
    uint64_t created_s;
    uint64_t offset;
    struct coder *coder;     /* borrowed: opens compressed batches */
    size_t decoded_max;      /* limits decoded_bytes(), by whole batches; 0: no limit */
    bool deaggregate;        /* KPL's aggregated records are taken apart ... */
    struct hash_range range; /* ... and what does not belong into this range is left out */
    struct reply_details details;
};

/* A zeroed struct is empty. `records` point into the bytes that were decoded and into `plain`. Both
 * are the receiver's: decoded_release(). */
struct decoded {
    struct weir_read_record *records;
    struct weir_record_details *details; /* of each record, if the broker has sent them; or NULL */
    size_t count, capacity;
    uint8_t *plain; /* what was compressed */
    size_t plain_size;
    size_t out_of_range;      /* user records that were left out */
    uint64_t out_of_range_ms; /* when the last of them arrived */
    size_t rest_size;         /* of the batches at the end that exceeded the limit */
    uint64_t next_offset;     /* behind the last batch; source->offset when there was none */
    uint64_t newest_ms;       /* arrival of the last batch; 0 when there was none */
    uint32_t data_key;        /* the highest key_id of the batches */
    bool lost;    /* a forced recovery lost records between source->offset and next_offset */
    bool skipped; /* records between source->offset and the first batch are gone */
};

/* Every batch passes its checksums first; control batches are left out, and records below
 * source->offset.
 *
 * CORRUPT    a batch that is cut, damaged, of another shard, or does not follow the one before
 * UNSUPPORTED  compressed or encrypted in a way that this version does not know (an encrypted batch
 *              is decrypted by the broker that serves it)
 * NO_MEMORY */
NODISCARD enum status decode_batches(struct bytes all, const struct decode_source *source,
                                     struct decoded *out);

/* Its memory, without the bytes that were decoded. */
static inline size_t decoded_bytes(const struct decoded *decoded)
{
    return decoded->plain_size +
           decoded->count * (sizeof(*decoded->records) +
                             (decoded->details != NULL ? sizeof(*decoded->details) : 0));
}

void decoded_release(struct decoded *decoded);
