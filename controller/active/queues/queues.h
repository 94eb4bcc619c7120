/* Queues and topics: their rows at the brokers, their ledgers, and the space that they take.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "base/idmap.h"
#include "controller/context/calls.h"

/* ---- queue_upkeep.c ---- */

/* Fills in the seed and what the configuration says. */
void queues_prepare(const struct controller *c, Weir__CmdQueue *command);
/* For CmdQueue.notes_expiry. */
bool queues_may_note_expiry(const struct controller *c);

/* command_of_ours(), after queues_prepare(). */
void queues_propose(struct controller *c, Weir__CmdQueue *command, size_t weight);

/* ---- queue_feed.c ---- */

/* Has a change replied to when all live brokers have it, or after a second. `body` is its result. */
typedef void queues_change_reply(struct controller *c, struct session_call *call,
                                 const Weir__QueueResult *result);
void queues_await_brokers(struct controller *c, struct session_call *call, struct bytes body,
                          queues_change_reply *reply);
/* Has a poll replied to, with these two numbers, when the version rises or after some seconds. */
typedef void queues_poll_reply(struct controller *c, struct session_call *call, uint64_t position,
                               uint64_t extra);
void queues_await_change(struct controller *c, struct session_call *call, uint64_t position,
                         uint64_t extra, queues_poll_reply *reply);
/* As reply_message(), unless the database has failed: then a missing row would mislead. */
void queues_reply(struct controller *c, struct session_call *call, const ProtobufCMessage *reply);

/* ---- ledgers.c ---- */

/* NULL: its leader has not reported lately. Borrowed for this turn of the loop. */
const Weir__QueueLoads__Ledger *ledgers_last_report(const struct controller *c, uint64_t ledger);

/* ---- surveys.c ---- */

/* Why it does not serve all of its messages, with the names of its queues; or "". */
char *ledgers_problem(struct controller *c, uint64_t ledger, struct arena *arena);

/* ---- topic_space.c ---- */

/* The stream's bytes from the oldest message on that a subscriber still lacks. It is an estimate, by
 * the mean size of each shard's messages. False: a shard's size is not known. */
bool topic_space_owed(struct controller *c, const Weir__TopicStream *stream, uint64_t *out_bytes);
/* Has the messages before those dropped, as far as they fill whole segments. */
void topic_space_free_delivered(struct controller *c, const Weir__TopicStream *stream);

/* ---- topic_archives.c: the streams whose messages somebody has asked to keep ---- */

/* A zeroed struct is empty. */
struct topic_archives {
    struct idmap topics;  /* that have an ArchivePolicy */
    struct idmap streams; /* that hold those archives */
    uint64_t version;     /* of the last row that was read */
    bool is_current;
};

/* Reads a bounded number of the topics that have changed, and sets `is_current`. */
void topic_archives_follow(struct controller *c, struct topic_archives *all);
static inline bool topic_archives_are_in(const struct topic_archives *all, uint32_t stream)
{
    return idmap_find(&all->streams, stream) != NULL;
}
void topic_archives_release(struct topic_archives *all); /* leaves it empty */
