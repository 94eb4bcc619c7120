/* Private to controller/state/command: what the commands on topics share. They work as those on
 * queues do.
 *
 *     topics.c         create, set, tag, delete; what time takes away
 *     topic_places.c   the streams of topics, and the entrances of FIFO topics
 *     subscriptions.c  their versions
 *     topic_cursors.c  workers' writes, and replays */
#pragma once

#include "controller/state/command/queues.h"

#define HOUR_MS UINT64_C(3600000)

enum {
    TOPIC_SLICES = 16,             /* of a topic's own stream, by default */
    TOPIC_CONFIRMATION_HOURS = 48, /* the life of a token */
};

static inline const Weir__TopicControl *topic_control(const struct queue_change *c)
{
    return c->command->topic->control;
}

/* ---- topics.c ---- */

void topic_store(struct queue_change *c, Weir__TopicRow *row);
void topic_event(struct queue_change *c, const Weir__TopicRow *row, const char *what,
                 const char *detail);
bool topic_has_room(struct queue_change *c, const ProtobufCMessage *row, size_t old_bytes);
/* Whether the first of `count` new rows of this size has room. If not, the rejection says what all need. */
bool topic_has_room_for_all(struct queue_change *c, size_t bytes, uint64_t count);
/* Copies the numbers, flags and strings that `given` names. Returns whether any was different. */
bool topic_copy_settings(ProtobufCMessage *to, const ProtobufCMessage *from, uint32_t given);

/* ---- topic_places.c ---- */

/* Gives the topic the stream, and a FIFO topic the entrance, that its settings ask for. `slices` not 0:
 * a stream of its own. It writes, so it has to be the last step that can fail. */
bool topic_place(struct queue_change *c, Weir__TopicRow *row, uint32_t slices, bool has_new_key);
/* From when on nothing needs what the topic has at `at_ms`: no message, and no token. */
uint64_t topic_expiry_ms(struct queue_change *c, const Weir__TopicRow *row, uint64_t at_ms);
/* When a closed place has no messages any more. */
uint64_t topic_place_due_ms(struct queue_change *c, const Weir__TopicPlace *place);
void topic_place_drop(struct queue_change *c, Weir__TopicRow *row, size_t index);
void topic_free_stream(struct queue_change *c, const Weir__CmdTopic__Free *in);

/* ---- subscriptions.c ---- */

/* The actions from SUBSCRIBE to UNSUBSCRIBE. */
void subscription_change(struct queue_change *c, Weir__TopicRow *topic, Weir__QueueResult *out);
void subscriptions_import(struct queue_change *c, const Weir__TopicImport *in,
                          Weir__TopicImported *out);
void subscription_expire(struct queue_change *c, Weir__SubscriptionRow *row);

/* ---- flows.c ---- */

/* When a version begins or ends. It shares its bucket's filtered count only in between. */
void subscription_adjust_counts(struct queue_change *c, const Weir__SubscriptionRow *row);

/* ---- topic_cursors.c ---- */

void topic_write_cursors(struct queue_change *c, const Weir__TopicCursors *in);
/* Replaces the cursors of its replay. */
void topic_replay(struct queue_change *c, const Weir__TopicRow *topic,
                  const Weir__SubscriptionRow *row);
