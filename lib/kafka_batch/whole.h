/* Records with all that Kafka's records have. libweir batches only a partition key and data, so each
 * record's details travel in front of its data, and a finished batch is rewritten as one of Kafka's. */
#pragma once

#include <weir/details.h>

#include "base/bytes.h"

/* Appends the data to put with the partition key `key`. NO_MEMORY. */
NODISCARD enum status whole_wrap(const struct weir_record_details *details, struct bytes key,
                                 struct bytes data, struct buf *out);

/* For producer_transcode(), of a producer that gets only such data. */
void whole_transcode(struct bytes records, bool compresses, struct buf *out);
