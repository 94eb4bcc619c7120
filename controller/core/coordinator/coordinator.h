/* The coordinator of Kafka's consumer groups: the classic protocol with static members, as a pure
 * core. It runs at the active controller, and holds the groups that have members.
 *
 *     EMPTY -> PREPARING_REBALANCE -> COMPLETING_REBALANCE -> STABLE
 *       ^         |     ^  all have joined       |  the leader   |
 *       +---------+     +------------------------+--- syncs -----+  somebody joins, or is gone
 *
 * States, timeouts and errors are those of Kafka's coordinator, with two additions:
 *
 * - A JOIN is answered only when its generation and members are stored, and a SYNC when the
 *   assignments are. So a failover never gives out a generation twice, and the rows know every member
 *   that could commit. The next coordinator continues from the stored state, whichever that is.
 * - Every call may be repeated, since the relaying broker chooses a new member's ID.
 *
 * Times are monotonic milliseconds. No I/O, clock or randomness. One thread at a time. */
#pragma once

#include "base/arena.h"
#include "base/status.h"
#include "proto/schema/kafka_groups.h"

struct coordinator;

struct coordinator_limits {
    uint32_t initial_delay_ms; /* an empty group waits so long for further members */
    uint32_t session_min_ms, session_max_ms;
    uint32_t group_members; /* pending ones included */
    uint64_t members_bytes; /* of all groups */
};

/* Gets the one reply to a call, during that call or a later one. The reply is borrowed. It is NULL
 * if the call must be repeated: the coordinator is freed, or out of memory. It must not call the
 * coordinator. */
typedef void coordinator_answer(void *caller, const Weir__KafkaMemberReply *reply);

/* NULL: out of memory. */
struct coordinator *coordinator_new(const struct coordinator_limits *limits,
                                    coordinator_answer *answer);
void coordinator_free(struct coordinator *k); /* NULL is fine */

/* Whether it holds the group. If not, the rows have all that there is to know of it. */
bool coordinator_holds(const struct coordinator *k, const char *name);
/* Continues a stored group that it does not hold, and gives each member a full session. That must
 * come before any call about the group. One without members is held until the next tick. NO_MEMORY. */
NODISCARD enum status coordinator_load(struct coordinator *k, uint64_t now_ms,
                                       const Weir__KafkaGroup *stored);

/* Keeps nothing of `in`, whose `member` is set. `caller` is not NULL. */
void coordinator_call(struct coordinator *k, uint64_t now_ms, const Weir__KafkaMemberCall *in,
                      void *caller);

/* Whether a commit may be proposed; it counts as a heartbeat. The rows judge it again. */
kafka_group_error coordinator_admit_commit(struct coordinator *k, uint64_t now_ms,
                                           const Weir__KafkaCommit *in);
/* Removes all members of the group, if it holds that. */
void coordinator_dismiss_all(struct coordinator *k, uint64_t now_ms, const char *name);
/* Whether the group is empty, but its rows may still have members. */
bool coordinator_is_emptying(const struct coordinator *k, const char *name);

/* Does what is due. coordinator_due_ms() says when that is next; UINT64_MAX: never. */
void coordinator_tick(struct coordinator *k, uint64_t now_ms);
uint64_t coordinator_due_ms(const struct coordinator *k);

/* The messages of these two are in the arena, and borrow from the coordinator until its next call.
 * NULL: there is no such group, or the arena has failed. */

/* The members of a stable group have their assignments, and their metadata for its protocol. */
Weir__KafkaGroup *coordinator_describe(const struct coordinator *k, const char *name,
                                       bool with_members, struct arena *arena);
/* The next group that has changed. The caller stores it, and reports to coordinator_stored(). Until
 * then its further changes gather. */
Weir__KafkaGroup *coordinator_take_changed(struct coordinator *k, struct arena *arena);
/* If it has failed, the group is offered again. */
void coordinator_stored(struct coordinator *k, uint64_t now_ms, const char *name, bool is_stored);

struct coordinator_counts {
    uint64_t members, members_bytes;  /* now */
    uint64_t rebalances, expirations; /* since it was made */
};
const struct coordinator_counts *coordinator_counts(const struct coordinator *k);
