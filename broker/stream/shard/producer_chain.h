/* A batch of Kafka's, judged along the shards of its partition (proto/route/kafka_chain.h).
 *
 * Each shard's producer table knows only its own log. So if the open shard does not know a batch's
 * producer, or finds the batch out of order, the closed shards are asked too, the newest first. Their
 * tables never change, so their verdicts hold for good. Example: batch 7 was stored just before a
 * split, and its response was lost. The child knows nothing of the retry, but the parent says STORED.
 *
 * Pure: no I/O, no clock. */
#pragma once

#include "broker/stream/shard/producer_table.h"

/* Numbered as ProducerVerdict.Kind in proto/schema/locate.proto. */
enum producer_verdict {
    VERDICT_UNKNOWN, /* the producer has not written there */
    VERDICT_NEXT,    /* the batch follows the producer's last one */
    VERDICT_STORED,
    VERDICT_OUT_OF_ORDER,
    VERDICT_FENCED,
    VERDICT_FORGOTTEN, /* the producer may have written there, but nothing is known of it */
};

enum producer_verdict producer_verdict_of(struct producer_table *table,
                                          const struct batch_header *h);

/* Whether no older shard can change it. */
bool producer_verdict_is_final(enum producer_verdict verdict);

/* The verdict of two stretches of a chain together. */
enum producer_verdict producer_verdict_join(enum producer_verdict newer,
                                            enum producer_verdict older);
