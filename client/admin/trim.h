/* Deleting the oldest records of a Kafka topic, for tools. */
#pragma once

#include <weir/weir.h>

/* The caller sets the first two fields. */
struct admin_trim {
    uint32_t partition;
    uint64_t offset; /* Kafka's; the records below it are deleted. UINT64_MAX: all records */

    uint64_t first_offset;    /* of the partition afterwards */
    uint32_t partition_count; /* of the topic */
};

/* Asks the leader of each shard of the partition, and repeats that while one has none. Blocks; any
 * thread. After an error, some of the records may be deleted; the call can be repeated. */
WEIR_NODISCARD enum weir_status admin_trim(struct weir_client *client, const char *stream,
                                           struct admin_trim *trim, uint32_t timeout_ms,
                                           struct weir_error *error);
