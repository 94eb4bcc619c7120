/* What a function has made of a window, stored in an internal stream of its shard, so that every attempt
 * sends the same (window.h, W12; docs/decisions/0161-stored-results.md). All functions block.
 * Those with a lane run on its thread, without its lock. `input` is a checksum of the window. */
#pragma once

#include "apps/delivery/context/worker.h"

/* Creates the shard's stream if plan_is_exact(): one full broker can prevent that, but no write. */
void results_prepare(struct lane *lane);
/* They count once the note has *out. False: the shard is lost, or the cluster does not take them and
 * the wait has ended, which is reported. `is_exact`: the target is promised each record once. */
bool results_store(struct lane *lane, uint32_t input, const struct bundle *bundle, bool is_exact,
                   struct window_results *out);
/* Also restores lane->sent.filtered. *out is empty before, and the caller releases it in any case.
 * NOT_FOUND: they are gone, or are of other input. UNAVAILABLE: try again. */
NODISCARD enum status results_load(struct lane *lane, uint32_t input,
                                   const struct window_results *results, struct bundle *out,
                                   struct error *error);

/* Whether the window's records have passed half of their retention. */
bool window_may_expire(const struct lane *lane);

/* Once the note names only what was stored last: deletes the shard's older streams. */
void results_prune(struct lane *lane);
/* Once the shard's end is checkpointed: deletes all of its streams. */
void results_finish(struct lane *lane);

/* A step for worker_repeat(), with the worker: deletes the streams of deleted deliveries, and those
 * whose results have all expired, as after a change of the source or the removal of the function. */
enum { RESULTS_SWEEP_MS = 5000 };
void results_sweep(void *context);
