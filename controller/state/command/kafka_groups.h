/* The rules for Kafka's offsets that the active controller needs too. The database's thread. */
#pragma once

#include "controller/state/db/kafka_groups.h"

/* A group without members and offsets is kept for so long, or for the offsets' retention if that
 * is shorter. */
enum { KAFKA_EMPTY_GROUP_MS = 10 * 60 * 1000 };

/* Whether an Expiry at this cluster time would delete anything of the group. Changes nothing. */
bool command_kafka_has_expired(struct db *db, const struct db_kafka_group *group, uint64_t now_ms,
                               uint64_t retention_ms);
