/* What Kafka's records have beyond a partition key and data, on its way to a reader that asks for it
 * (Read.details). The broker sends a batch with BATCH_CODEC_DETAILED, which is never stored:
 *
 *   0  u32  the size of the records
 *   4  ...  ordinary records (proto/wire/batch.h), and then the details of each:
 *
 *           u8 flags   create time - append time   [key size, key]   header count, size, headers
 *
 * Numbers are varints, and the time is zigzag. The key is left out if it is null or the partition key.
 * Headers are as Kafka encodes them. Pure. Decoders accept any bytes. */
#pragma once

#include "proto/wire/batch.h"

enum { DETAILS_OVERHEAD_MAX = 26 }; /* of one record, beside its key and headers */

/* Borrowed. A null key has no `data`. */
struct record_details {
    struct bytes key, headers;
    uint32_t header_count;
    int64_t created_ms;
    bool is_tombstone;
};

/* NO_MEMORY: `out` is as before. */
NODISCARD enum status details_append(const struct record_details *details,
                                     const struct record *record, uint64_t append_ms,
                                     struct buf *out);

/* Takes the details of `record` off `rest`. False: they are malformed. */
NODISCARD bool details_next(struct bytes *rest, const struct record *record, uint64_t append_ms,
                            struct record_details *out);

/* Divides a payload. False: it is malformed. */
NODISCARD bool details_split(struct bytes payload, struct bytes *out_records,
                             struct bytes *out_details);

/* Takes the next header off `rest`. A null value has no `data`. False: there is none. */
bool headers_next(struct bytes *rest, struct bytes *out_name, struct bytes *out_value);

/* The value of the last header with this name. False: there is none. */
bool headers_find(struct bytes headers, struct bytes name, struct bytes *out_value);
