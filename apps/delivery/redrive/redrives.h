/* The redrives of a worker. Only the thread that follows the definitions calls these. */
#pragma once

#include "apps/delivery/context/worker.h"

/* Begins what `weirctl delivery redrive` asks of this worker, and ends what it asks no more. False:
 * the definitions could not be read. */
bool redrives_look(struct worker *worker);
/* Of one of worker.redrives; returns the id of the definition that asked for it. Possible repeats also
 * become a warning of its delivery. */
uint64_t redrive_report(struct list *node, struct json *out);
void redrives_end(struct worker *worker);

/* Begins the retries of rejected records that nobody runs, and renews this worker's claims. Blocks. */
void retries_poll(struct worker *worker, uint64_t now_ms);
/* Other workers go on with them when the claims have run out. */
void retries_end(struct worker *worker);
