/* A delivery at work: its consumer, and a lane for each shard that it holds. */
#pragma once

#include "apps/delivery/context/worker.h"

/* delivery.c */

/* Begins to deliver. NULL: out of memory. */
struct delivery *delivery_new(struct worker *worker, const char *name, uint64_t id);
/* Opens its consumer, unless that is open, or was tried just now. */
void delivery_open(struct delivery *delivery, uint64_t now_ms);
/* Whether it was opened without the order of keys (order.h), and needs that by now. It is then ended and
 * opened again, so that the records of its open windows are read once more. Any thread but libweir's. */
bool delivery_lacks_order(struct delivery *delivery, const struct spec *spec);
/* Another version or run: open windows are cut. Takes `plan` over. */
void delivery_update(struct delivery *delivery, struct plan *plan, uint32_t run);
/* The longest time for which it, or one of its shards, has been trying the same again. */
uint64_t delivery_waiting_ms(struct delivery *delivery, uint64_t now_ms);
/* What it says to the controllers. False: nothing new, or out of memory. */
bool delivery_report(struct delivery *delivery, uint64_t now_ms, struct json *out);
/* Hands its shards over, and frees it, on a thread of its own. */
void delivery_end(struct delivery *delivery);

/* lane.c */

/* `plan` is the newest, `pending` that of a window that was prepared (or NULL); both are taken over.
 * NULL: out of memory. */
struct lane *lane_new(struct delivery *delivery, struct weir_lease *lease,
                      const struct weir_lease_start *start, uint32_t run, struct plan *plan,
                      struct plan *pending, const struct window_note *note);
void lane_take(struct lane *lane, const struct weir_delivery *records);
void lane_update(struct lane *lane, struct plan *plan, uint32_t run);
/* On its thread: stores another note for the window that is sent. False: the shard is lost. */
bool lane_store_note(struct lane *lane, const struct window_note *note);
/* Waits until what is on its way is committed, or in trouble, or for `ms`. */
void lane_settle(struct lane *lane, uint32_t ms);
void lane_free(struct lane *lane);

/* watch.c */

/* On the lane's thread, between windows: calls destination.watch, and sets watch_due_ms. Called with the
 * lock, which is free meanwhile. */
void lane_watch_target(struct lane *lane, struct sink *sink);

/* correct.c */

/* All groups of the window that the lane sends. False: the shard is somebody else's. */
bool send_window(struct lane *lane, struct sink *sink, const struct window_span *span);
/* For parcel.is_leased, of a struct weir_lease. */
bool is_lease_held(const void *lease);
