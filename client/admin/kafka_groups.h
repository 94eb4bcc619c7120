/* Kafka's groups, for tools. */
#pragma once

#include <weir/weir.h>

#include "base/arena.h"
#include "proto/schema/kafka_groups.h"

/* One KAFKA_GROUP_CONTROL (proto/schema/kafka_groups.proto). Blocks; any thread. After OK, *out is in
 * the arena, and may have one of Kafka's errors. */
WEIR_NODISCARD enum weir_status admin_kafka_groups(struct weir_client *client,
                                                   Weir__KafkaGroupControl *call,
                                                   uint32_t timeout_ms, struct arena *arena,
                                                   const Weir__KafkaGroupReply **out,
                                                   struct weir_error *error);
