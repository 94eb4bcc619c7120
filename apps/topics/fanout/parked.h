/* Which parked message is tried next. Private to this folder.
 *
 * A span is timed while its policy has retries. It is held if they are used up or the subscriber is
 * away: then it also waits for the subscriber to accept a message, for its turn as the probe, or for
 * the end of its retention. A first attempt is never held, since a subscriber that seems away may only
 * have met a run of bad messages. */
#pragma once

#include "apps/topics/fanout/fanout.h"

static inline bool parked_is_away(const struct fanout_parked *parked)
{
    return parked->away_failures >= FANOUT_AWAY_FAILURES;
}

/* Each of these updates `wanted`. */
void parked_add(struct fanout_parked *parked, struct span span, uint32_t spans_max);
/* The wanted message is open again, as `item`. */
void parked_take(struct fanout_parked *parked, struct fanout_item *item);
bool parked_skip(struct fanout_parked *parked, uint64_t from, uint64_t to); /* false: no change */
/* `is_quiet`: no retry is open, so a probe may begin. */
void parked_tick(struct fanout_parked *parked, uint64_t now_ms, bool is_quiet);

/* When the next tick is needed, or FANOUT_NONE. */
uint64_t parked_due_ms(const struct fanout_parked *parked, bool is_quiet);
void parked_note_failure(struct fanout_parked *parked, uint64_t now_ms, bool is_away);
void parked_note_done(struct fanout_parked *parked, uint64_t now_ms, bool is_delivered);
