/* Random applications and records for them. All streams have the columns k, v, t and w. */
#pragma once

#include "base/rng.h"
#include "lib/sql/plan/plan.h"

/* In a text that sets event time behind a window, a join or another event time. */
#define QUERY_SETS_TIME_LATER "-- time is set behind state"

enum { QUERY_BYTES = 16384, QUERY_INPUTS = 2, QUERY_RECORD_BYTES = 96 };

/* A text with a few pumps, each of which reads inputs or the streams before it. */
void query_generate(struct rng *rng, char out[QUERY_BYTES]);
/* plan_new(). A text that merges event times before a window is planned as a stored one, which goes on. */
struct plan *query_plan(const char *sql, struct sql_errors *errors);

struct query_record {
    int64_t arrival_ms;
    char text[QUERY_RECORD_BYTES];
};

/* Of one shard, in bursts and with quiet times. Their own times run slower or faster than those of
 * arrival, and some are late or missing; a few values are outliers. Less than a day in all. */
void query_records(struct rng *rng, struct query_record *out, unsigned count);
