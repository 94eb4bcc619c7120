#include "apps/analytics/live/mismatch.h"

#include "apps/analytics/live/shape.h"
#include "apps/analytics/live/shifts.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"

enum { POSSIBLE = MISMATCH_IF_FEWER | MISMATCH_IF_MORE };

/* ---- operators ---- */

bool mismatch_is_possible(const struct op *op)
{
    if (!op->kind->finish || watermark_side_at(op, 0) || shape_is_join(op)) {
        return op->awaits_partners;
    }
    return op->has_moving_ends || op->kind->is_clock || (op->own_time && !op->follows_watermark);
}

/* It has emitted the rows before this time; TIME_NEVER: it has had none. */
static int64_t progress_of(struct op *op)
{
    struct progress progress = {TIME_NEVER, TIME_NEVER};
    if (op->kind->next_time) {
        return op->kind->next_time(op);
    }
    (void)operator_since(op, &progress);
    return progress.low;
}

unsigned mismatch_compare(struct op *op, struct op *old)
{
    if (op->kind->compare) {
        return op->kind->compare(op, old);
    }
    int64_t own_ms = progress_of(op), old_ms = progress_of(old);
    if (own_ms == old_ms || old_ms == TIME_NEVER) {
        return 0;
    }
    return own_ms > old_ms ? MISMATCH_CLOSED : MISMATCH_REOPENED;
}

struct followers mismatch_followers(const struct plan_diff *diff, struct op *op,
                                    const uint16_t *feeds)
{
    bool follows[PLAN_OPERATORS_MAX] = {0};
    struct followers found = {0};
    operator_each_reader(op, drain_mark_downstream, follows);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *next = &diff->after.operators[i];
        if (!follows[i] || feeds[i] == 0 || next->op->kind->takes_any_order) {
            continue;
        }
        found.rebuilds_holder |= !op_diff_continues(next) && next->op->kind->finish;
        found.rebuilds_other |= !op_diff_continues(next) && !drain_applies_to(next->op);
    }
    return found;
}

/* ---- outputs ---- */

struct checked_output {
    const struct plan_diff *diff;
    const struct output_check *check;
    uint16_t before[PLAN_OPERATORS_MAX], after[PLAN_OPERATORS_MAX]; /* marks of its operators */
};

/* Whether other rows could move its results into other rebuilt windows, whose state would not show it. */
static bool moves_results(const struct checked_output *o, struct op *op)
{
    return op->has_moving_ends && mismatch_followers(o->diff, op, o->after).rebuilds_holder;
}

/* The mismatches of a new operator that the transition does not cope with. */
static unsigned harmful_bits(const struct checked_output *o, const struct op_diff *own)
{
    struct op *op = own->op;
    if (o->after[op->number] == 0 || !mismatch_is_possible(op) ||
        (own->other && !mismatch_followers(o->diff, op, o->after).rebuilds_holder)) {
        return 0;
    }
    if (!o->check->rewinds || moves_results(o, op)) {
        return MISMATCH_KNOWN | POSSIBLE;
    }
    if (op->has_moving_ends && !shape_is_session(op)) {
        return op->skips_closed_rows ? MISMATCH_REOPENED | POSSIBLE : MISMATCH_KNOWN | POSSIBLE;
    }
    return op->awaits_partners ? MISMATCH_PAIRED : 0;
}

enum {
    SAME_KIND = 1,
    SAME_LENGTH = 2,
    SAME_TERMS = 4,
    SAME_SIDE = 8,
    SAME_ROWS = 16,
    SAME_IN_ALL = 31
};

/* 0: the new operator cannot continue the old one. */
static unsigned likeness(const struct checked_output *o, const struct op_diff *own, struct op *old)
{
    const struct lineage *a = &o->diff->before.lineages[old->number];
    const struct lineage *b = &o->diff->after.lineages[own->op->number];
    if (o->before[old->number] == 0 || old->kind != own->op->kind || !mismatch_is_possible(old) ||
        (own->other && own->other != old)) {
        return 0;
    }
    return SAME_KIND | (operator_reach(old, 0) == operator_reach(own->op, 0) ? SAME_LENGTH : 0U) |
           (a->terms == b->terms ? SAME_TERMS : 0U) |
           (a->in[0].hash == b->in[0].hash || a->in[1].hash == b->in[1].hash ? SAME_SIDE : 0U) |
           (shape_have_same_rows(a, b) && a->in[0].tables == b->in[0].tables ? SAME_ROWS : 0U);
}

static unsigned best_likeness(const struct checked_output *o, const struct op_diff *own)
{
    unsigned best = 0;
    for (size_t i = 0; i < o->diff->before.plan->operator_count; i++) {
        unsigned bits = likeness(o, own, o->diff->before.operators[i].op);
        best = bits > best ? bits : best;
    }
    return best;
}

/* Returns the harmful bits. It must match all old operators that differ only in their values, or else one of
 * the most similar. Any two joins with other rows would match, so all of those count. */
static unsigned check_operator(const struct checked_output *o, const struct op_diff *own,
                               struct row_errors errors)
{
    const unsigned best = best_likeness(o, own);
    unsigned harmful = harmful_bits(o, own), found = 0;
    bool has_match = false;
    harmful &= MISMATCH_KNOWN | (errors.in_rebuild ? MISMATCH_IF_FEWER : 0U) |
               (errors.before_update ? MISMATCH_IF_MORE : 0U);
    /* A longer window is meant to be complete. */
    if (!(best & SAME_LENGTH) && !own->op->has_moving_ends) {
        harmful &= ~(unsigned)MISMATCH_REOPENED;
    }
    for (size_t i = 0; i < o->diff->before.plan->operator_count; i++) {
        struct op *old = o->diff->before.operators[i].op;
        if (likeness(o, own, old) == best) {
            unsigned bits = mismatch_compare(own->op, old) & harmful;
            found |= bits;
            has_match |= bits == 0;
        }
    }
    if (has_match && best != SAME_IN_ALL) {
        found &= MISMATCH_PAIRED;
    }
    return found;
}

static bool mismatches(const struct checked_output *o, const struct op_diff *own,
                       enum evidence evidence, struct row_errors errors)
{
    const unsigned best = harmful_bits(o, own) != 0 ? best_likeness(o, own) : 0;
    bool rows_may_differ =
        errors.in_rebuild || errors.before_update || !(best & SAME_ROWS) || shifts_concern(own->op);
    return best != 0 &&
           (evidence == EVIDENCE_NONE || (rows_may_differ && moves_results(o, own->op)) ||
            (evidence == EVIDENCE_STATE && check_operator(o, own, errors) != 0));
}

uint32_t mismatch_find(const struct plan_diff *diff, const struct output_check *checks,
                       uint32_t outputs, enum evidence evidence, struct row_errors errors)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    uint32_t found = 0;
    for (size_t i = 0; i < plan->output_count; i++) {
        if (!(outputs >> i & 1) || checks[i].old == SIZE_MAX) {
            continue;
        }
        struct checked_output o = {.diff = diff, .check = &checks[i]};
        shape_mark_feeders(old, &old->outputs[checks[i].old], 1, o.before);
        shape_mark_feeders(plan, &plan->outputs[i], 1, o.after);
        for (size_t k = 0; k < plan->operator_count; k++) {
            found |= (uint32_t)mismatches(&o, &diff->after.operators[k], evidence, errors) << i;
        }
    }
    return found;
}

uint32_t mismatch_without_state(struct plan *plan, bool has_errors)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    shape_mark_all_feeders(plan, feeds);
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op *op = plan->operators[i];
        outputs |=
            mismatch_is_possible(op) || (has_errors && watermark_side_at(op, 0)) ? feeds[i] : 0U;
    }
    return outputs;
}
