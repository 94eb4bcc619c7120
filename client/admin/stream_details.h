/* What weirctl shows of streams beyond the public structs, whose sizes are fixed. */
#pragma once

#include <weir/admin.h>

#include "proto/schema/metadata.pb-c.h"

/* For a result of weir_stream_describe(), and borrowed from it. */
const Weir__StreamAttributes *admin_stream_attributes(const struct weir_stream *stream);
/* The same: the arrival time of the newest record that DeleteRecords has deleted from a shard with
 * `status_known`, in Unix milliseconds. 0: there is none. */
uint64_t admin_stream_deleted_ms(const struct weir_stream *stream);

/* Calls `visit` once, on the client's loop, with what it may only borrow; or fails as
 * weir_stream_settings_cached() does. It copies nothing, however many shards there are. */
typedef void admin_stream_visitor(void *context, uint32_t retention_hours,
                                  const Weir__StreamAttributes *stream);
enum weir_status admin_stream_visit_cached(struct weir_client *client, const char *name,
                                           uint32_t timeout_ms, admin_stream_visitor *visit,
                                           void *context);

/* Sends a change that has its kind. As weir_stream_change(). */
enum weir_status admin_stream_set(struct weir_client *client, const char *name,
                                  Weir__StreamControl *body, bool no_wait, uint32_t timeout_ms,
                                  struct weir_error *error);

struct weir_kafka_change;
/* Starts the compaction of a compact topic of an earlier release. Of `how`, only the waiting counts. */
enum weir_status admin_stream_compact(struct weir_client *client, const char *name,
                                      const struct weir_kafka_change *how,
                                      struct weir_error *error);

static inline bool admin_shard_is_open(const Weir__ShardInfo *shard)
{
    return !shard->waiting && shard->phase != WEIR__SHARD_PHASE__SHARD_SEALED &&
           shard->phase != WEIR__SHARD_PHASE__SHARD_DELETED;
}

/* For a result of weir_stream_list(): how many shards of list->streams[index] take records. */
uint32_t admin_open_shards(const struct weir_stream_list *list, size_t index);
/* The same: whether it is a Kafka topic. */
bool admin_is_topic(const struct weir_stream_list *list, size_t index);

/* For a result of weir_stream_list_cached(): whether the caller is denied the consumers of
 * list->streams[index]. */
bool admin_hides_consumers(const struct weir_stream_list *list, size_t index);
