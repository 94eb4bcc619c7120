/* Decides which output of the old version each output of an update continues. Pure. */
#pragma once

#include "apps/analytics/live/shape.h"

/* By the index of an output in the new plan. */
struct pairing {
    size_t old[PLAN_INPUTS_MAX]; /* its index in the old plan; SIZE_MAX: it is new */
    uint32_t same;               /* bits of the outputs that keep their name and their stream */
    uint32_t moved;              /* bits of those that get another stream */
    uint32_t added;              /* bits of the new ones */
};

/* Both sides need their lineages. Several outputs may continue the same one. */
struct pairing pairing_find(const struct shape_side *before, const struct shape_side *after);
