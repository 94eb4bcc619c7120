/* The process: which deliveries it runs, and what it reports. */
#pragma once

#include "apps/delivery/context/worker.h"

/* reconcile.c */

void deliveries_init(struct worker *worker, struct worker_process *process, uint64_t memory);
void deliveries_reconcile(void *context);    /* a step for worker_repeat(), with the worker */
void deliveries_stop(struct worker *worker); /* returns when all shards are handed over */

/* reports.c */

void deliveries_report(struct worker *worker, uint64_t now_ms);     /* into worker.watch, if due */
void deliveries_write_metrics(struct worker *w, struct metrics *m); /* any thread */

/* members.c: which workers deliver what. */

/* All know all, by what each says of itself. */
void members_take(struct members *members, const struct weir_definitions *list, const char *self);
/* Opens the deliveries that are this worker's, and ends the others. */
void members_assign(struct worker *worker, uint64_t now_ms);

/* schemas.c: fetches what readers need from registries. */

enum { SCHEMAS_POLL_MS = 25 };
void schemas_poll(void *context);         /* a step for worker_repeat(), with the worker */
void schemas_stop(struct worker *worker); /* after its last step */

/* trial.c */

/* For worker_requests: "ok", or why the delivery of this name cannot work. */
bool trial_respond(void *worker, const struct weir_definition *request, struct buf *response);
/* Runs one of the probes of trial_suspect(). Blocks. */
NODISCARD enum status trial_probe(struct worker *worker, const char *resource, struct error *error);
