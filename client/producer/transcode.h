/* For Weir's own programs, which copy Kafka's records with their keys, headers and create times. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

struct weir_producer;

/* Appends one record batch of Kafka that has as many records as `records`, an uncompressed payload
 * (proto/wire/batch.h). `compresses`: the producer's options ask for that. On the handle's thread. */
typedef void producer_transcode_fn(struct bytes records, bool compresses, struct buf *out);

/* From now on each batch is sent as that function rewrites it. Only for a producer with an identity, and
 * a cluster with version 9 of commands. Any thread, before the first put. */
void producer_transcode(struct weir_producer *producer, producer_transcode_fn *transcode);
