/* Which records a tail, a search or an export wants. Pure. */
#pragma once

#include "apps/console/request/routes.h"
#include "lib/record/search.h"

/* A zeroed struct accepts every record. */
struct record_filter {
    struct bytes key; /* empty: any */
    struct record_search search;
};

/* From the parameters key, match, where, path, op and value, which it borrows, as it does the arena. Release it
 * after any status. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status record_filter_open(struct record_filter *filter, const struct params *params,
                                         struct arena *arena, struct error *error);
void record_filter_release(struct record_filter *filter);
bool record_filter_is_empty(const struct record_filter *filter);
