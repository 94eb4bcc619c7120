/* The metadata that a handle has cached: the streams on which its user has a permission.
 *
 * These calls ask no controller, so they work while all are down, and may lag behind a change by a
 * moment. Those of a new handle wait for its first metadata, up to `timeout_ms` (0: 30 s):
 * UNAVAILABLE, or DENIED if its credentials are rejected. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/admin.h>

#ifdef __cplusplus
extern "C" {
#endif

/* As weir_stream_list(). */
WEIR_NODISCARD enum weir_status weir_stream_list_cached(struct weir_client *client,
                                                        uint32_t timeout_ms,
                                                        struct weir_stream_list **out,
                                                        struct weir_error *error);

/* As weir_stream_describe(). */
WEIR_NODISCARD enum weir_status weir_stream_describe_cached(struct weir_client *client,
                                                            const char *name, bool ask_leaders,
                                                            uint32_t timeout_ms,
                                                            struct weir_stream **out,
                                                            struct weir_error *error);

/* For a stream that was described with `ask_leaders`: no record below the shard's `commit` arrived
 * after this Unix time in milliseconds. 0: unknown. */
uint64_t weir_stream_newest_ms(const struct weir_stream *stream, uint32_t shard);

struct weir_stream_tag {
    const char *key, *value;
};

/* A consumer that is registered for enhanced fan-out. */
struct weir_stream_consumer {
    const char *name;
    uint64_t created_ms;
    bool active;
};

/* The caller's, with all that it points to, until weir_stream_settings_free(). It has no tags for a
 * caller who is denied kinesis:ListTagsForStream, and no consumers for one who is denied
 * kinesis:ListStreamConsumers. */
struct weir_stream_settings {
    bool on_demand;
    const char *encryption_key; /* "": new records are not encrypted */
    uint32_t max_record_kib;
    size_t tag_count, consumer_count, shard_count;
    const struct weir_stream_tag *tags;
    const struct weir_stream_consumer *consumers;
    const uint64_t *shard_created_ms; /* by shard number, in whole seconds */
};
void weir_stream_settings_free(struct weir_stream_settings *settings); /* NULL is fine */
/* As weir_stream_retention_mib(). */
uint32_t weir_stream_settings_retention_mib(const struct weir_stream_settings *settings);

enum weir_kafka_state {
    WEIR_KAFKA_OFF,
    WEIR_KAFKA_ON,        /* the stream is a topic: see weir_stream_kafka() */
    WEIR_KAFKA_KEEPS_ALL, /* one with cleanup.policy=compact, whose records never expire */
};
enum weir_kafka_state weir_stream_settings_kafka(const struct weir_stream_settings *settings);

/* NOT_FOUND: no such stream. */
WEIR_NODISCARD enum weir_status weir_stream_settings_cached(struct weir_client *client,
                                                            const char *name, uint32_t timeout_ms,
                                                            struct weir_stream_settings **out,
                                                            struct weir_error *error);

#ifdef __cplusplus
}
#endif
