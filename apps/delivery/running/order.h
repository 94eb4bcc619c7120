/* The order of each key across the partitions of a topic that has grown (window/precedence.h), for one
 * delivery in one worker. A thread reads all shards, also those of other workers, and asks the
 * controllers for their checkpoints. So workers need not talk to each other, and none keeps any state. */
#pragma once

#include "apps/delivery/context/worker.h"
#include "apps/delivery/window/precedence.h"

/* Whether the definition's destination has keys, and its source has grown as a topic. Asks only the
 * cached metadata. Any thread but libweir's own. */
bool order_is_needed(struct worker *worker, const struct spec *spec);

/* NULL: out of memory or threads. */
struct key_order *order_start(struct delivery *delivery, const char *stream);
/* After the delivery's last lane. Blocks. NULL is fine. */
void order_stop(struct key_order *order);

/* The others are for any thread, also with a lane's lock. */

/* Before a new lane's first record: checkpoints may have gone back. */
void order_forget(struct key_order *order);

/* As precedence_is_awaited(). */
bool order_is_awaited(struct key_order *order, uint32_t shard, struct window_mark from);

/* Judges the shard's record before `at`, and waits up to `wait_ms` for news if it is not free. Then *why,
 * unless NULL, says what it waits for. */
enum precedence_verdict order_judge(struct key_order *order, uint32_t shard, struct window_mark at,
                                    uint32_t wait_ms, struct error *why);
