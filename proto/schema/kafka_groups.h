/* The fixed limits of kafka_groups.proto, and short names for its values. Any thread. */
#pragma once

#include <stdbool.h>

#include "proto/schema/kafka_groups.pb-c.h"

enum {
    KAFKA_GROUP_NAME_BYTES = 256,     /* also of protocols and instances; with the zero */
    KAFKA_MEMBER_ID_BYTES = 256 + 37, /* such a name, a dash and a UUID */
    KAFKA_PROTOCOLS_MAX = 32,         /* of a member */

    /* A member fits into a command, and a group or all its offsets into a frame's attachment. */
    KAFKA_MEMBER_BYTES_MAX = 512 * 1024, /* without its assignment */
    KAFKA_ASSIGNMENT_BYTES_MAX = 448 * 1024,
    KAFKA_GROUP_BYTES_MAX = 12 * 1024 * 1024,
    KAFKA_GROUP_OFFSETS_BYTES_MAX = 8 * 1024 * 1024,

    KAFKA_OFFSET_BYTES = 64, /* what an offset counts for, beside its metadata */
    KAFKA_OFFSET_METADATA_MAX = 4096,
    KAFKA_COMMIT_PARTITIONS_MAX = 20000,
    KAFKA_COMMIT_BYTES_MAX = 900 * 1024,
};

typedef Weir__KafkaGroupError__Code kafka_group_error;

#define GROUP_ERROR(name)  WEIR__KAFKA_GROUP_ERROR__CODE__##name
#define GROUP_STATE(name)  WEIR__KAFKA_GROUP__STATE__##name
#define GROUP_ACTION(name) WEIR__KAFKA_GROUP_CONTROL__ACTION__##name
#define MEMBER_CALL(name)  WEIR__KAFKA_MEMBER_CALL__KIND__##name

/* In Kafka's words. */
static inline const char *kafka_group_state_name(Weir__KafkaGroup__State state)
{
    return state == GROUP_STATE(STABLE)                 ? "Stable"
           : state == GROUP_STATE(PREPARING_REBALANCE)  ? "PreparingRebalance"
           : state == GROUP_STATE(COMPLETING_REBALANCE) ? "CompletingRebalance"
                                                        : "Empty";
}

/* These leave out what the caller may not see, and deny nothing. */
static inline bool kafka_action_lists(Weir__KafkaGroupControl__Action action)
{
    return action == GROUP_ACTION(LIST) || action == GROUP_ACTION(LIST_POSITIONS) ||
           action == GROUP_ACTION(LIST_RECENT) || action == GROUP_ACTION(FIND);
}

static inline bool kafka_action_only_reads(Weir__KafkaGroupControl__Action action)
{
    return kafka_action_lists(action) || action == GROUP_ACTION(DESCRIBE) ||
           action == GROUP_ACTION(GET_OFFSETS) || action == GROUP_ACTION(POSITIONS) ||
           action == GROUP_ACTION(FORMER_OFFSETS);
}

static inline size_t kafka_partitions_in(Weir__KafkaOffsets *const *topics, size_t count)
{
    size_t partitions = 0;
    for (size_t i = 0; i < count; i++) {
        partitions += topics[i]->n_partitions;
    }
    return partitions;
}
