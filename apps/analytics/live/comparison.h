/* Each output of an update in both versions, from which handover.c plans the transition. Pure. */
#pragma once

#include "apps/analytics/live/handover.h"
#include "apps/analytics/live/shape.h"

struct comparison {
    const struct handover_update *update;
    struct shape_side before, after;
    struct pairing pairing;
    bool has_new_mapping;
    bool may_fall_back; /* the watermark, for an added input: see pair_survives_fallback() */
    bool
        may_skip; /* all outputs with a shape.opener, which they may share, allow it: see can_skip() */
};

enum timeline {
    TIMELINE_OTHER, /* the times of the two versions' rows cannot be compared */
    TIMELINE_SAME,
    TIMELINE_WIDER, /* the same, but a further input shares the watermark */
};

struct output_pair {
    size_t old; /* as in struct pairing */
    bool is_same, has_moved, is_returning;
    bool is_unmarked; /* its marks hide no row that the old version has written */
    struct shape a, b;
    struct shape_change change;
    enum timeline timeline;
    bool has_watermark;   /* as its only clock, in both */
    bool shortens_within; /* and nothing else moves event time */
    bool are_keyed_alike; /* each of shape.keyed has a predecessor at the same index */
};

/* The lineages are allocated in `arena`. False: out of memory. */
bool comparison_init(struct comparison *c, const struct handover_update *update,
                     struct arena *arena);
struct plan_diff comparison_diff(const struct comparison *c); /* ready for plan_diff() */
struct output_pair comparison_pair(const struct comparison *c, size_t output);

/* An added input may set the watermark back. The marks of unchanged windows then hide the results that
 * come again, and nothing else but rows that were late before. */
bool pair_survives_fallback(const struct output_pair *p);
bool pair_continues_watermark(const struct comparison *c, const struct output_pair *p);
