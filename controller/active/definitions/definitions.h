/* The definitions of deliveries and SQL applications, what workers report of them, and the schemas
 * of registries.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"
#include "controller/context/definitions.h"
#include "lib/analytics/verdict.h"

#define SQL_KIND "sql"

/* ---- sql_rules.c ---- */

/* What a worker has reported of this version of the application. *out_obstacle lies in the arena. */
enum rules_verdict sql_rules_verdict(const struct controller *c, const Weir__Definition *row,
                                     struct arena *arena, struct bytes *out_obstacle);
/* Whether the stored application has SQL under older rules than ours. */
bool sql_rules_are_old(const struct controller *c, const char *name, struct arena *arena);

/* The tasks of an SQL application that have a worker. False: no worker has reported on it. */
bool sql_count_tasks(const struct controller *c, uint64_t definition, uint64_t *out);

/* ---- definitions.c: borrowed for this turn of the loop ---- */

struct worker_report {
    const char *worker;
    struct bytes body;
    uint64_t age_ms;
};
/* The recent reports on a definition. *cursor is 0 at first. False: there are no more. */
bool definitions_next_report(const struct controller *c, uint64_t definition, size_t *cursor,
                             struct worker_report *out);
