/* Kafka's groups, for tools. */
#pragma once

#include <weir/monitor.h>
#include <weir/weir.h>

#include "base/arena.h"
#include "proto/schema/kafka_groups.h"
#include "proto/schema/locate.pb-c.h"

/* One KAFKA_GROUP_CONTROL (proto/schema/kafka_groups.proto). Blocks; any thread. After OK, *out is in
 * the arena, and may have one of Kafka's errors. */
WEIR_NODISCARD enum weir_status admin_kafka_groups(struct weir_client *client,
                                                   Weir__KafkaGroupControl *call,
                                                   uint32_t timeout_ms, struct arena *arena,
                                                   const Weir__KafkaGroupReply **out,
                                                   struct weir_error *error);

/* As weir_history_get(), of the group that query->application names. */
WEIR_NODISCARD enum weir_status admin_group_history(struct weir_client *client,
                                                    const struct weir_history_query *query,
                                                    uint32_t timeout_ms, struct weir_history **out,
                                                    struct weir_error *error);

#define LOCATE_BY(name) WEIR__LOCATE__BY__##name

/* One LOCATE (proto/schema/locate.proto). */
struct admin_locating {
    uint32_t shard; /* its number */
    Weir__Locate__By by;
    uint64_t value;
    uint32_t sub_sequence;

    /* The result; zeroed at first. */
    bool is_answered, is_found;
    uint64_t ordinal;
    struct weir_position position; /* if it is found */
    uint64_t retention_ms;         /* of the stream */
};

/* Asks the leaders side by side, each once. Blocks; any thread. OK: all are answered; else some may
 * be. `error` may be NULL. */
enum weir_status admin_locate(struct weir_client *client, const char *stream,
                              struct admin_locating *all, size_t count, uint32_t timeout_ms,
                              struct weir_error *error);
