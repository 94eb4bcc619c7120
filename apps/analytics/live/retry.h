/* Puts rejected records through a plan without state again, and writes their rows once. One thread;
 * all calls block. */
#pragma once

#include "apps/analytics/live/live.h"

struct live_retry;

/* Uses the client, plan, limits, timeout, registry, tables and identity of the options, which it
 * borrows. The identity must be that of this retry alone. NULL: `error`. */
struct live_retry *live_retry_open(const struct live_options *options, struct weir_error *error);
void live_retry_close(struct live_retry *retry); /* NULL is fine */

/* Ids must rise, and mark the rows. A record that has any error gives no row: it gets a new code and
 * reason in the arena, and *out_is_used is false. */
enum weir_status live_retry_put(struct live_retry *retry, uint64_t id, size_t input,
                                Weir__RejectedRecord *record, struct arena *arena,
                                bool *out_is_used, struct weir_error *error);
/* Waits until all rows are stored. */
enum weir_status live_retry_flush(struct live_retry *retry, struct weir_error *error);
