/* Retention by size and Kafka's DeleteRecords remove records of any age, and a reader that begins at a
 * time is not told. Blocks; any thread but the client's. */
#pragma once

#include <weir/admin.h>

/* The arrival time, in Unix milliseconds, from which the stream still has all records; 0: it has
 * dropped none. UNAVAILABLE: a shard does not respond. */
WEIR_NODISCARD enum weir_status sized_stream_whole_since(struct weir_client *client,
                                                         const char *name, uint32_t timeout_ms,
                                                         int64_t *out_ms, struct weir_error *error);
