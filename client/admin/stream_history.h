/* What has happened to a stream, from a handle's cached metadata. For Weir's own programs. */
#pragma once

#include <weir/metadata.h>

/* Whether the stream is a Kafka topic that has got more partitions, so that one key may be in several.
 * It is true from the start of the first split, before any producer can know of the new partition. */
bool admin_settings_has_grown(const struct weir_stream_settings *settings);
/* The same by its name. Blocks and fails as weir_stream_settings_cached(). */
WEIR_NODISCARD enum weir_status admin_has_grown_cached(struct weir_client *client, const char *name,
                                                       uint32_t timeout_ms, bool *out,
                                                       struct weir_error *error);

/* A number that changes whenever a shard may have lost acknowledged records: in a forced recovery, a
 * restore or a takeover. */
uint64_t admin_settings_recoveries(const struct weir_stream_settings *settings);

/* Whether the stream's cluster has reached version 9 of commands, so that no server of 1.3 can join. */
bool admin_settings_has_version_9(const struct weir_stream_settings *settings);
/* The same without a stream. Blocks and fails as weir_stream_settings_cached(). */
WEIR_NODISCARD enum weir_status admin_has_version_9_cached(struct weir_client *client,
                                                           uint32_t timeout_ms, bool *out);
