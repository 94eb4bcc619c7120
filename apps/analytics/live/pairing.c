#include "apps/analytics/live/pairing.h"

/* What two outputs have in common. The greatest sum is the best match. */
enum {
    MATCH_NAME = 1,
    MATCH_WINDOWS = 2,
    MATCH_TARGET = 4,
    MATCH_IDENTITY = 8, /* the name and the target */
};

static bool hold_rows_alike(const struct shape *a, const struct shape *b)
{
    return a->sources == b->sources && a->clocks == b->clocks && a->holders == b->holders;
}

/* 0: one cannot continue the other. An output moves only if it holds rows for final results. */
static unsigned match_outputs(const struct shape_side *before, const struct plan_output *old,
                              const struct shape_side *after, const struct plan_output *output)
{
    const struct plan_stream *x = &before->plan->streams[old->stream];
    const struct plan_stream *y = &after->plan->streams[output->stream];
    bool has_name = bytes_equal(x->name, y->name);
    bool has_target = bytes_equal(old->target, output->target);
    if (has_name && has_target) {
        return MATCH_IDENTITY;
    }
    const struct shape a = shape_of(before, old), b = shape_of(after, output);
    if (!has_target && (y->is_updating || (a.windows == 0 && !a.holds_open))) {
        return 0;
    }
    bool has_windows = hold_rows_alike(&a, &b) && (has_name || a.gates == b.gates);
    return (has_target ? MATCH_TARGET : 0U) | (has_windows ? MATCH_WINDOWS : 0U) |
           (has_name ? MATCH_NAME : 0U);
}

struct pairing_search {
    size_t count, old_count;
    unsigned matches[PLAN_INPUTS_MAX][PLAN_INPUTS_MAX]; /* by new and old output */
    unsigned taken[PLAN_INPUTS_MAX];                    /* by old output: the match of its pair */
    struct pairing found;
};

/* With `may_share`, an output can take an old one that has a pair, but not move one that has stayed. */
static void pair_matches(struct pairing_search *s, unsigned match, bool may_share)
{
    for (size_t i = 0; i < s->count; i++) {
        for (size_t k = 0; k < s->old_count && s->found.old[i] == SIZE_MAX; k++) {
            bool moves = match < MATCH_TARGET;
            bool is_free = may_share ? !moves || s->taken[k] < MATCH_TARGET : s->taken[k] == 0;
            if (s->matches[i][k] == match && is_free) {
                s->taken[k] = match;
                s->found.old[i] = k;
                s->found.added &= ~(1U << i);
                s->found.same |= (uint32_t)(match == MATCH_IDENTITY) << i;
                s->found.moved |= (uint32_t)moves << i;
            }
        }
    }
}

struct pairing pairing_find(const struct shape_side *before, const struct shape_side *after)
{
    struct pairing_search s = {.count = after->plan->output_count,
                               .old_count = before->plan->output_count};
    for (size_t i = 0; i < s.count; i++) {
        s.found.old[i] = SIZE_MAX;
        s.found.added |= 1U << i;
        for (size_t k = 0; k < s.old_count; k++) {
            s.matches[i][k] =
                match_outputs(before, &before->plan->outputs[k], after, &after->plan->outputs[i]);
        }
    }
    for (int pass = 0; pass < 2; pass++) {
        for (unsigned match = MATCH_IDENTITY; match > 0; match--) {
            pair_matches(&s, match, pass == 1);
        }
    }
    return s.found;
}
