/* Streams that are Kafka topics, and their partitions. Thread and lifetimes as in route.h. */
#pragma once

#include "base/bytes.h"
#include "proto/route/kafka_chain.h"
#include "proto/route/route.h"

enum { ROUTE_TOPIC_ID_BYTES = 16 };

/* NULL: the stream is NULL, not switched on, or being deleted. */
const Weir__KafkaTopic *route_topic(const struct route_stream *stream);

/* NULL: there is no such topic. */
const struct route_stream *route_topic_by_name(const struct route *route, struct bytes name);
const struct route_stream *route_topic_by_id(const struct route *route,
                                             const uint8_t id[ROUTE_TOPIC_ID_BYTES]);

/* 0: it is no topic. */
uint32_t route_partition_count(const struct route_stream *stream);
/* The partition's open shard. NULL: there is no such partition. */
const struct route_shard *route_partition(const struct route_stream *stream, int32_t partition);

/* False: the shard is in no partition, for example because it was closed before the switch. */
bool route_link_of(const struct route_stream *stream, uint64_t shard, struct kafka_link *out);
/* NULL: the link's shard has expired. */
const struct route_shard *route_link_shard(const struct route_stream *stream,
                                           const struct kafka_link *link);
/* The link before this one. False: there is none, or its shard has expired. */
bool route_previous_link(const struct route_stream *stream, const struct kafka_link *link,
                         struct kafka_link *out);
