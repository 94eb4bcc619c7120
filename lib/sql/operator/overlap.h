/* Aggregates with members (DISTINCT, percentiles, LISTAGG) in overlapping windows. Private to
 * lib/sql/operator.
 *
 * Each row of a key's open windows is in the one that closes next. So these windows share one set of
 * members, from which a value is removed when its last window has closed. */
#pragma once

#include "lib/sql/operator/aggregation.h"

struct overlap {
    struct aggregation *aggregation; /* whose `members` hold all of the state */
    bool slides;                     /* else all rows of the open windows have the same last one */
    struct group shared;  /* of the present key; the mark is the end of its last window */
    struct encoder value; /* a copy of one that is read from the map */
};

/* False: the arena has failed. */
bool overlap_init(struct overlap *overlap, struct aggregation *g, struct arena *arena, bool slides);
void overlap_release(struct overlap *overlap);

/* Adds one of the present rows to the shared aggregates of all open windows up to `last_end`. */
void overlap_add(struct overlap *overlap, size_t row, int64_t last_end);
/* Adds it to the other aggregates, in the aggregation's present group. */
void overlap_add_unshared(struct overlap *overlap, size_t row);
/* For operator_kind.split. The ids of the groups rise by aggregation.next_id. */
void overlap_split(struct overlap *overlap, struct overlap *from, const struct split *split);
/* Completes and emits the aggregation's present group, which has this key, as its window closes. */
void overlap_emit(struct overlap *overlap, struct bytes key, int64_t end);
