/* Kafka's groups at the active controller, for the calls in controller/rpc. The loop's thread only,
 * and only while the controller is active. */
#pragma once

#include "controller/context/calls.h"
#include "controller/core/coordinator/coordinator.h"

struct metrics;

/* The coordinator, which holds the group by now if that has members. NULL: the call has been
 * rejected. */
struct coordinator *kafka_groups_for(struct controller *c, struct session_call *call,
                                     const char *group);
/* It need not hold a group that has members. NULL: there is none. */
const struct coordinator *kafka_groups_core(const struct controller *c);
/* After a change of the coordinator: stores what has changed, and sets the timer. */
void kafka_groups_wake(struct controller *c);

/* With the message as the attachment. */
void kafka_groups_reply(struct session_call *call, const ProtobufCMessage *message);
void kafka_groups_reply_error(struct session_call *call, kafka_group_error error);

/* SET_OFFSETS and REMOVE_OFFSETS; replies when they are durable. */
void kafka_commits_take(struct controller *c, struct session_call *call,
                        const Weir__KafkaGroupControl *in);

/* LIST_POSITIONS and the actions after it; within a read of the rows. */
void kafka_positions_reply(struct controller *c, struct session_call *call,
                           const Weir__KafkaGroupControl *in);

/* Also of a controller that is not active. */
void kafka_groups_metrics(const struct controller *c, struct metrics *m);
void kafka_commits_metrics(const struct controller *c, struct metrics *m);
/* What the members of all groups count for against kafka-members-bytes. */
uint64_t kafka_members_bytes(const struct controller *c);
