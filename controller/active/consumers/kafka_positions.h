/* Kafka's groups as consumers: who reads each partition, and how far that is behind. Private to this
 * folder; on the active controller's loop. */
#pragma once

#include "controller/context/context.h"
#include "proto/schema/kafka_groups.h"

struct metrics;

/* Console consumers and tests leave many groups behind. These cost nothing after an hour. */
enum kafka_selection {
    KAFKA_WATCHED, /* with members, or in use for kafka-watch-groups-after */
    KAFKA_RECENT,  /* also the latest of the others, up to an hour after their last use */
};

/* The message is borrowed for the visit, which returns whether to go on. False: it has ended early,
 * or memory ran out. */
bool kafka_positions_each(const struct controller *c, enum kafka_selection selection,
                          bool (*visit)(Weir__KafkaPositions *positions, void *context),
                          void *context);

/* Adds to the family that is open: the lags of up to `shards` partitions of each group, or for 0 their
 * sum. */
void kafka_lags_write(const struct controller *c, struct metrics *m, bool in_seconds,
                      size_t shards);

bool kafka_group_is_visible(struct controller *c, const struct session_call *call,
                            const char *name);

/* Whether the call is about one topic, of which no member of the stable group has a partition. */
bool kafka_topic_is_unread(const struct controller *c, const Weir__KafkaGroupControl *in);
