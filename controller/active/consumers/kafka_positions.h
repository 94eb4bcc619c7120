/* Kafka's groups as consumers: who reads each partition, and how far that is behind. Private to this
 * folder; on the active controller's loop. */
#pragma once

#include "controller/context/context.h"
#include "proto/schema/kafka_groups.h"

struct metrics;

/* Adds to the family that is open: the lags of up to `shards` partitions of each group, or for 0 their
 * sum. */
void kafka_lags_write(const struct controller *c, struct metrics *m, bool in_seconds,
                      size_t shards);

/* Whether the call is about one topic, of which no member of the stable group has a partition. */
bool kafka_topic_is_unread(const struct controller *c, const Weir__KafkaGroupControl *in);
