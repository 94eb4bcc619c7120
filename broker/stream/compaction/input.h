/* What a pass reads, taken apart: pieces into batches, those into records, and a record into its keys.
 * Each "next" returns MORE or false at the end. Private. */
#pragma once

#include "broker/stream/compaction/pass.h"
#include "lib/kafka_batch/kafka_batch.h"
#include "proto/codec/codec.h"
#include "proto/wire/kpl.h"

struct pass_pieces {
    const struct bytes *more;
    uint32_t more_count;
    struct bytes rest;
};

NODISCARD enum status pass_pieces_next(struct pass_pieces *p, struct batch_header *h,
                                       struct bytes *payload);

struct record_coders {
    struct coder own;
    struct kafka_coder kafka;
};

/* They borrow from the coders. A copy of the struct reads them again. */
struct pass_records {
    const struct batch_header *header;
    uint32_t index;
    struct kafka_records kafka;
    struct bytes rest;
    /* The one that was taken last. */
    struct pass_record record;
    struct kafka_record of_kafka;
    struct record of_weir;
};

NODISCARD enum status pass_records_open(struct record_coders *coders, const struct batch_header *h,
                                        struct bytes payload, struct pass_records *out);
NODISCARD enum status pass_records_next(struct pass_records *r);

/* The keys of a stored record, as Kafka's readers see them. */
struct pass_keys {
    const struct pass_record *record; /* NULL once its own key is taken */
    struct kpl_view aggregate;        /* if its `count` is not 0 */
};

NODISCARD enum status pass_keys_open(const struct pass_record *record, struct pass_keys *out);
/* Call it until it returns false. */
bool pass_keys_next(struct pass_keys *keys, struct hash_range range, struct bytes *out);
