#include "apps/analytics/live/mismatch.h"

#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"

enum {
    KNOWN = MISMATCH_CLOSED | MISMATCH_REOPENED | MISMATCH_PAIRED,
    POSSIBLE = MISMATCH_IF_FEWER | MISMATCH_IF_MORE,
};

/* ---- operators ---- */

/* Whether it depends on the other rows when it emits one. Arrival time and the watermark end alike in both
 * versions. */
static bool depends_on_rows(const struct op *op)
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

static unsigned compare(struct op *op, struct op *old)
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

/* The state behind an operator of the new plan. */
struct followers {
    bool rebuilds_holder, rebuilds_other, keeps_state;
};

/* Only operators with a mark in `feeds` count, by op.number. */
static struct followers followers_of(const struct plan_diff *diff, struct op *op,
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
        found.keeps_state |= op_diff_continues(next);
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
    return op->has_moving_ends && followers_of(o->diff, op, o->after).rebuilds_holder;
}

/* The mismatches of a new operator that the transition does not cope with. */
static unsigned harmful_bits(const struct checked_output *o, const struct op_diff *own)
{
    struct op *op = own->op;
    if (o->after[op->number] == 0 || !depends_on_rows(op) ||
        (own->other && !followers_of(o->diff, op, o->after).rebuilds_holder)) {
        return 0;
    }
    if (!o->check->rewinds || moves_results(o, op)) {
        return KNOWN | POSSIBLE;
    }
    if (op->has_moving_ends && !shape_is_session(op)) {
        return op->skips_closed_rows ? MISMATCH_REOPENED | POSSIBLE : KNOWN | POSSIBLE;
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
    if (o->before[old->number] == 0 || old->kind != own->op->kind || !depends_on_rows(old) ||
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
    harmful &= KNOWN | (errors.in_rebuild ? MISMATCH_IF_FEWER : 0U) |
               (errors.before_update ? MISMATCH_IF_MORE : 0U);
    /* A longer window is meant to be complete. */
    if (!(best & SAME_LENGTH) && !own->op->has_moving_ends) {
        harmful &= ~(unsigned)MISMATCH_REOPENED;
    }
    for (size_t i = 0; i < o->diff->before.plan->operator_count; i++) {
        struct op *old = o->diff->before.operators[i].op;
        if (likeness(o, own, old) == best) {
            unsigned bits = compare(own->op, old) & harmful;
            found |= bits;
            has_match |= bits == 0;
        }
    }
    if (has_match && best != SAME_IN_ALL) {
        found &= MISMATCH_PAIRED;
    }
    return found;
}

enum evidence { EVIDENCE_NONE, EVIDENCE_TEXTS, EVIDENCE_STATE };

static bool mismatches(const struct checked_output *o, const struct op_diff *own,
                       enum evidence evidence, struct row_errors errors)
{
    const unsigned best = harmful_bits(o, own) != 0 ? best_likeness(o, own) : 0;
    bool rows_may_differ = errors.in_rebuild || errors.before_update || !(best & SAME_ROWS);
    return best != 0 &&
           (evidence == EVIDENCE_NONE || (rows_may_differ && moves_results(o, own->op)) ||
            (evidence == EVIDENCE_STATE && check_operator(o, own, errors) != 0));
}

static uint32_t find_outputs(const struct plan_diff *diff, const struct output_check *checks,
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

uint32_t mismatch_outputs(const struct plan_diff *diff, const struct output_check *checks)
{
    return find_outputs(diff, checks, UINT32_MAX, EVIDENCE_NONE, (struct row_errors){0});
}

uint32_t mismatch_without_state(struct plan *plan, bool has_errors)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    shape_mark_all_feeders(plan, feeds);
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op *op = plan->operators[i];
        outputs |= depends_on_rows(op) || (has_errors && watermark_side_at(op, 0)) ? feeds[i] : 0U;
    }
    return outputs;
}

uint32_t mismatch_foresee(const struct plan_diff *diff, const struct output_check *checks,
                          uint32_t outputs, struct row_errors errors)
{
    return find_outputs(diff, checks, outputs, EVIDENCE_TEXTS, errors);
}

uint32_t mismatch_find(const struct plan_diff *diff, const struct output_check *checks,
                       uint32_t outputs, struct row_errors errors)
{
    return find_outputs(diff, checks, outputs, EVIDENCE_STATE, errors);
}

/* ---- rebuilt state behind kept windows ---- */

enum { FEEDS_RUNNING = 1, FEEDS_FINAL = 2, FEEDS_ADDED = 4 };
enum kept_use {
    KEPT_HARMLESS,
    KEPT_REPLACEABLE, /* a rebuilt copy may differ, and only rebuilt running or added results follow it */
    KEPT_SHARED, /* the same, but other results follow it too */
};

static bool may_differ_if_rebuilt(const struct plan_diff *diff, const struct drain *drain,
                                  const struct op_diff *own)
{
    return own->other &&
           (depends_on_rows(own->op) || past_drains_concern(&drain->earlier, diff, own));
}

static bool differs_from_kept(const struct plan_diff *diff, const struct drain *drain,
                              const struct op_diff *own)
{
    return past_drains_are_open(&drain->earlier, diff, own) ||
           (depends_on_rows(own->op) && (compare(own->op, own->other) & KNOWN));
}

/* Whether it leads to a window of an added output that the rebuild fills with earlier records. */
static bool fills_added_window(const struct plan_diff *diff, const struct drain *drain,
                               struct op *op, const uint16_t *feeds)
{
    uint16_t filled[PLAN_OPERATORS_MAX] = {0};
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        filled[i] = feeds[i] == FEEDS_ADDED && !drain->empties[i];
    }
    return followers_of(diff, op, filled).rebuilds_holder;
}

static void find_kept_uses(const struct plan_diff *diff, const struct drain *drain,
                           enum kept_use out[PLAN_OPERATORS_MAX])
{
    struct plan *plan = diff->after.plan;
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        uint16_t final = drain->earlier.added >> i & 1 ? FEEDS_ADDED : FEEDS_FINAL;
        shape_mark_feeders(
            plan, output, plan->streams[output->stream].is_updating ? FEEDS_RUNNING : final, feeds);
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        if (!(feeds[i] & (FEEDS_RUNNING | FEEDS_ADDED)) || drain->empties[i] ||
            !may_differ_if_rebuilt(diff, drain, own)) {
            continue;
        }
        const struct followers next = followers_of(diff, own->op, feeds);
        if (((feeds[i] & FEEDS_RUNNING) && next.rebuilds_other) ||
            (past_drains_concern(&drain->earlier, diff, own) &&
             fills_added_window(diff, drain, own->op, feeds))) {
            out[i] =
                !(feeds[i] & FEEDS_FINAL) && !next.keeps_state ? KEPT_REPLACEABLE : KEPT_SHARED;
        }
    }
}

bool mismatch_in_shared(const struct plan_diff *diff, const struct drain *drain, bool is_rebuilt)
{
    enum kept_use uses[PLAN_OPERATORS_MAX] = {0};
    bool found = false;
    find_kept_uses(diff, drain, uses);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        found |= uses[i] == KEPT_SHARED && (!is_rebuilt || differs_from_kept(diff, drain, own));
    }
    return found;
}

uint32_t mismatch_rebuild_shared(struct plan_diff *diff, const struct drain *drain)
{
    struct plan *plan = diff->after.plan;
    enum kept_use uses[PLAN_OPERATORS_MAX] = {0};
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    find_kept_uses(diff, drain, uses);
    shape_mark_all_feeders(plan, feeds);
    for (uint32_t before = UINT32_MAX; outputs != before;) {
        before = outputs;
        for (size_t i = 0; i < plan->operator_count; i++) {
            if (uses[i] == KEPT_SHARED ||
                ((feeds[i] & outputs) &&
                 may_differ_if_rebuilt(diff, drain, &diff->after.operators[i]))) {
                drain_mark_downstream(plan->operators[i], diff->must_rebuild);
                outputs |= feeds[i];
            }
        }
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        if (plan->streams[i].upsert) { /* only it knows the keys that were written */
            diff->must_rebuild[plan->streams[i].upsert->number] = false;
        }
    }
    return outputs;
}

bool mismatch_replace_kept(const struct plan_diff *diff, const struct drain *drain,
                           bool may_replace)
{
    enum kept_use uses[PLAN_OPERATORS_MAX] = {0};
    bool is_exact = true;
    find_kept_uses(diff, drain, uses);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        struct op_diff *own = &diff->after.operators[i];
        if (uses[i] != KEPT_HARMLESS && differs_from_kept(diff, drain, own)) {
            bool is_free = may_replace && uses[i] == KEPT_REPLACEABLE;
            own->other = is_free ? NULL : own->other;
            is_exact &= is_free;
        }
    }
    return is_exact;
}
