/* What the files of this folder share. Groups live at the active controller
 * (controller/core/coordinator); a broker authorizes their requests, and relays them. */
#pragma once

#include "broker/kafka/access/authorize.h"
#include "proto/schema/kafka_groups.h"

/* ---- relay.c ---- */

/* With an error, `reply` is NULL. Else it is in the request's arena, and may have its own error. */
typedef void relay_member_done(struct kafka_request *r, enum kafka_error error,
                               const Weir__KafkaMemberReply *reply);
typedef void relay_control_done(struct kafka_request *r, void *context, enum kafka_error error,
                                const Weir__KafkaGroupReply *reply);

/* These call the active controller, and repeat the call through a failover. `done` comes once, perhaps
 * before they return. One call at a time; it uses the request's state, timer and `on_gone`. */
void relay_member(struct kafka_request *r, const Weir__KafkaMemberCall *call,
                  relay_member_done *done);
void relay_control(struct kafka_request *r, const Weir__KafkaGroupControl *call,
                   relay_control_done *done, void *context);

enum status relay_open(struct kafka *k, struct error *error);
void relay_drain(struct kafka *k);
void relay_free(struct kafka *k);

/* ---- groups.c ---- */

/* INVALID_GROUP_ID, or the decision. */
NODISCARD enum kafka_error admit_group(struct kafka_request *r, enum access_rule rule,
                                       const char *group);

/* ---- members.c, offsets.c ---- */

kafka_step serve_join_group, serve_sync_group, serve_heartbeat, serve_leave_group;
kafka_step serve_offset_commit, serve_offset_fetch, serve_offset_delete;

/* ---- between Kafka's fields and protobuf's, which borrow from each other ---- */

static inline char *field_of_text(const char *text)
{
    return (char *)(uintptr_t)(text == NULL ? "" : text);
}

static inline ProtobufCBinaryData field_of_bytes(struct bytes bytes)
{
    return (ProtobufCBinaryData){.len = bytes.size, .data = (uint8_t *)(uintptr_t)bytes.data};
}

/* Never null. */
static inline struct bytes bytes_of_field(ProtobufCBinaryData field)
{
    return field.len == 0 ? bytes_of("", 0) : bytes_of(field.data, field.len);
}

static inline const char *null_if_empty(const char *text)
{
    return text[0] == '\0' ? NULL : text;
}

/* The value of a repeated field: `count` messages with their defaults. NULL: the arena has failed. */
void *new_messages(struct arena *arena, const ProtobufCMessageDescriptor *type, size_t count);
