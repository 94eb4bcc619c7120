/* What one event loop may still take of each team's writes (docs/internals/quotas.md). A write asks
 * only this; quotas_report() and quotas_on_shares() are the exchange with the active controller.
 *
 * Pure; one home thread. Times are steady milliseconds. */
#pragma once

#include <stdint.h>
#include <string.h>

#include "base/arena.h"
#include "base/status.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "proto/schema/team.pb-c.h"

enum {
    QUOTA_SHARE_LIFE_MS = 5000, /* after that a loop has at least an equal share */
};

struct quotas;
struct quota; /* of one team; valid until the next quotas_on_settings() */

/* NULL when out of memory. */
struct quotas *quotas_new(void);
void quotas_free(struct quotas *all); /* NULL is fine */

/* After every change of the metadata. `settings` is borrowed until the next call. `all_loops` is
 * how many event loops the cluster's brokers have together. */
void quotas_on_settings(struct quotas *all, const Weir__ClusterSettings *settings,
                        uint32_t all_loops);

/* These remember their answers. NULL: it has no team, or `all` is NULL. */
struct quota *quotas_of_stream(struct quotas *all, uint32_t id, const char *name,
                               const Weir__StreamAttributes *attributes);
struct quota *quotas_of_queue(struct quotas *all, const Weir__QueueRow *row);
struct quota *quotas_of_topic(struct quotas *all, const Weir__TopicRow *row);

/* Whether a write of any size may come now: a large one leaves a debt. `quota` may be NULL. */
bool quota_has_room(struct quota *quota, uint64_t now_ms);
/* The same for a subscription's copy into a queue or stream. It also has room if only the messages that
 * topics have yet to deliver make the team full. */
bool quota_has_room_for_copy(struct quota *quota, uint64_t now_ms);
/* quota_has_room() and quota_reject() for a publish, which also waits for the team's fan-out. */
NODISCARD enum status quota_admit_publish(struct quota *quota, uint64_t now_ms,
                                          struct error *error);
/* Counts a write that has found no room, and says why. Returns THROTTLED. */
enum status quota_reject(struct quota *quota, struct error *error);
/* Whether the lack of room is one of stored bytes, which waiting does not end. */
bool quota_is_full(const struct quota *quota);
/* A write still waits for room, so this loop could use a larger share. */
void quota_note_waiting(struct quota *quota);
/* After quota_has_room(). `quota` may be NULL. */
void quota_spend(struct quota *quota, uint64_t bytes);

/* Whether the text of a THROTTLED is that of quota_reject(). */
static inline bool quota_is_reason(const char *text)
{
    return strncmp(text, "Team ", strlen("Team ")) == 0;
}

/* What was written since the last call, in the arena. False: there are no teams, or no memory. */
bool quotas_report(struct quotas *all, uint64_t now_ms, struct arena *arena, Weir__TeamLoads *out);
void quotas_on_shares(struct quotas *all, uint64_t now_ms, const Weir__TeamShares *in);
