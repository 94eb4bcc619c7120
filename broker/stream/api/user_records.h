/* The records of a stored batch as Kafka's readers see them, each with its ordinal: those of Kafka's
 * own batch, or Weir's with KPL aggregates unpacked. Private. No I/O, no clock. */
#pragma once

#include "lib/kafka_batch/kafka_batch.h"
#include "proto/codec/codec.h"
#include "proto/wire/kpl.h"

/* Borrowed. */
struct user_coders {
    struct coder *native;
    struct kafka_coder *kafka;
};

/* Borrowed from the payload or a coder. A null key or value has no `data`. */
struct user_record {
    struct bytes key, value;
    uint64_t ordinal, offset;
    uint32_t sub_sequence;
    int64_t created_ms;
};

struct user_records {
    enum status status; /* why user_records_next() has ended early: CORRUPT, NO_MEMORY, ... */

    /* Private. */
    const struct batch_header *header;
    struct hash_range range;
    uint64_t ordinal, offset; /* of the next user record, and of the next stored one */
    struct kafka_records kafka;
    struct bytes rest;
    struct kpl_view aggregate; /* while its `count` is not 0 */
};

/* `h` is borrowed, and `payload` decrypted. `range` is the shard's. */
struct user_records user_records_open(struct user_coders coders, const struct batch_header *h,
                                      struct bytes payload, struct hash_range range);
bool user_records_next(struct user_records *records, struct user_record *out);
void user_records_release(struct user_records *records);

/* Where converted batches go. */
struct user_copy {
    struct buf *out;
    size_t max_bytes;      /* of `out` */
    bool may_exceed;       /* if `out` is empty */
    bool uses_append_time; /* the topic does */
    struct hash_range range;
    uint64_t ordinal;           /* the next that the reader wants; it moves on */
    uint64_t data_bytes, count; /* grow by the records that are copied */
};

/* Appends a stored batch that ends above copy->ordinal, as one of Kafka's. Kafka's own goes whole,
 * others from that ordinal on. One without records becomes an empty batch over what was lost.
 *
 * BUSY  there is no room, or only for some of its records
 * CORRUPT, UNSUPPORTED, NO_MEMORY  `out` still has whole batches */
NODISCARD enum status user_records_copy(struct user_coders coders, const struct batch_header *h,
                                        struct bytes payload, struct user_copy *copy);
