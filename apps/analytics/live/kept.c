#include "apps/analytics/live/kept.h"

#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/mismatch.h"
#include "apps/analytics/live/shape.h"
#include "apps/analytics/live/shifts.h"

enum { FEEDS_RUNNING = 1, FEEDS_FINAL = 2, FEEDS_ADDED = 4 };
enum kept_use {
    KEPT_HARMLESS,
    KEPT_REPLACEABLE, /* a rebuilt copy may differ, and only rebuilt running or added results follow it */
    KEPT_SHARED, /* the same, but other results or expired records need the kept one */
};

struct kept {
    const struct plan_diff *diff;
    const struct drain *drain;
    enum rebuilt_rows rows;
    /* By op.number; in the last two, 0 leaves the operator out: */
    uint16_t feeds[PLAN_OPERATORS_MAX];
    uint16_t filled[PLAN_OPERATORS_MAX]; /* those of added outputs that get earlier records */
    uint16_t final[PLAN_OPERATORS_MAX];
};

static struct kept kept_of(const struct plan_diff *diff, const struct drain *drain,
                           enum rebuilt_rows rows)
{
    struct plan *plan = diff->after.plan;
    struct kept k = {.diff = diff, .drain = drain, .rows = rows};
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        uint16_t final = drain->earlier.added >> i & 1 ? FEEDS_ADDED : FEEDS_FINAL;
        shape_mark_feeders(plan, output,
                           plan->streams[output->stream].is_updating ? FEEDS_RUNNING : final,
                           k.feeds);
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        k.final[i] = k.feeds[i] & FEEDS_FINAL;
        k.filled[i] = (k.feeds[i] & FEEDS_ADDED) && !k.final[i] && !drain->empties[i];
    }
    return k;
}

static bool may_differ_if_rebuilt(const struct kept *k, const struct op_diff *own)
{
    return own->other &&
           (mismatch_is_possible(own->op) || past_drains_concern(&k->drain->earlier, k->diff, own));
}

struct result_walk {
    const struct kept *kept;
    int64_t first_ms; /* of the rows that the results stem from */
    bool is_seen[PLAN_OPERATORS_MAX], is_counted;
};

/* A kept tumbling window that is older than the rebuild holds all those results, so none has passed it. */
static void follow_results(struct op *op, void *context)
{
    struct result_walk *walk = context;
    const struct op_diff *own = &walk->kept->diff->after.operators[op->number];
    if (walk->is_seen[op->number] || walk->kept->feeds[op->number] == 0) {
        return;
    }
    walk->is_seen[op->number] = true;
    walk->is_counted |= op->sets_time || (!op->kind->takes_any_order && !op_diff_continues(own));
    bool is_tumbling = strcmp(op->kind->name, "window") == 0 && !op->is_open_ended;
    if (!own->other || !is_tumbling || op->rows_out > 0 ||
        shape_holds_since(own->other) > walk->first_ms) {
        operator_each_reader(op, follow_results, walk);
    }
}

static bool results_may_be_counted(const struct kept *k, struct op *op)
{
    struct result_walk walk = {.kept = k, .first_ms = op->first_ms};
    operator_each_reader(op, follow_results, &walk);
    return walk.is_counted;
}

static bool fills_rebuilt_state(const struct kept *k, struct op *op)
{
    return ((k->feeds[op->number] & FEEDS_RUNNING) &&
            mismatch_followers(k->diff, op, k->feeds).rebuilds_other) ||
           mismatch_followers(k->diff, op, k->filled).rebuilds_holder;
}

/* One whose copy fills rebuilt state. */
static bool feeds_kept_window(const struct kept *k, struct op *op)
{
    bool follows[PLAN_OPERATORS_MAX] = {0}, found = false;
    operator_each_reader(op, drain_mark_downstream, follows);
    for (size_t i = 0; !found && i < k->diff->after.plan->operator_count; i++) {
        const struct op_diff *next = &k->diff->after.operators[i];
        found =
            follows[i] && next->other && next->op->kind->finish && fills_rebuilt_state(k, next->op);
    }
    return found;
}

/* Whether its closed results may be in other later windows than those of the kept one. */
static bool moves_closed_results(const struct kept *k, struct op *op)
{
    return (shifts_concern(op) || (op->has_moving_ends && k->rows == REBUILT_OTHER_RECORDS)) &&
           feeds_kept_window(k, op) && results_may_be_counted(k, op);
}

/* With the same rows, only stagger windows can differ: they depend on records of any age. A copy that has
 * emitted nothing has closed no window, and only lacks expired records. */
static bool differs_from_kept(const struct kept *k, const struct op_diff *own)
{
    struct op *op = own->op;
    bool is_compared = shape_is_stagger(op)
                           ? results_may_be_counted(k, op)
                           : k->rows != REBUILT_SAME_ROWS && mismatch_is_possible(op);
    unsigned harmful =
        op->rows_out > 0 ? MISMATCH_KNOWN : MISMATCH_KNOWN & ~(unsigned)MISMATCH_CLOSED;
    return past_drains_are_open(&k->drain->earlier, k->diff, own) || moves_closed_results(k, op) ||
           (is_compared && (mismatch_compare(op, own->other) & harmful));
}

/* Whether kept state can give way to its rebuilt copy, and no expired record is lost. */
static bool is_expendable(const struct kept *k, const struct op_diff *own)
{
    struct op *op = own->op;
    if (!own->other || !drain_applies_to(op)) {
        return false;
    }
    for (size_t i = 0; i < k->diff->after.plan->operator_count; i++) {
        const struct op_diff *twin = &k->diff->after.operators[i];
        if (twin != own && twin->other == own->other && k->feeds[i] != 0 &&
            (k->final[i] || !fills_rebuilt_state(k, twin->op))) {
            return true; /* the state continues there */
        }
    }
    if (k->rows == REBUILT_NOT_YET || !shape_is_window(op)) {
        return false;
    }
    /* A copy that is still before that time has had only late rows. */
    int64_t since = shape_holds_since(own->other);
    return since == TIME_NEVER ||
           (op->rows_in > 0 && since > op->first_ms && op->kind->next_time(op) > since);
}

static enum kept_use use_of(const struct kept *k, const struct op_diff *own)
{
    struct op *op = own->op;
    if (k->drain->empties[op->number] || !may_differ_if_rebuilt(k, own) ||
        !fills_rebuilt_state(k, op)) {
        return KEPT_HARMLESS;
    }
    bool follows[PLAN_OPERATORS_MAX] = {0};
    bool is_shared = k->final[op->number] || op->skips_held_rows ||
                     (k->diff->lacks_input && !is_expendable(k, own));
    operator_each_reader(op, drain_mark_downstream, follows);
    for (size_t i = 0; !is_shared && i < k->diff->after.plan->operator_count; i++) {
        const struct op_diff *next = &k->diff->after.operators[i];
        is_shared = follows[i] && k->feeds[i] != 0 && op_diff_continues(next) &&
                    (next->op->skips_held_rows || !is_expendable(k, next));
    }
    return is_shared ? KEPT_SHARED : KEPT_REPLACEABLE;
}

/* Whether it matters at which times the rebuild emits its results, since a later window of the old version
 * has had them. */
static bool feeds_old_window(const struct kept *k, struct op *op)
{
    return mismatch_followers(k->diff, op, k->final).rebuilds_holder || feeds_kept_window(k, op);
}

void kept_align_staggers(const struct plan_diff *diff, const struct drain *drain, int64_t update_ms)
{
    const struct kept k = kept_of(diff, drain, REBUILT_NOT_YET);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        struct op *op = own->op;
        if (shape_is_stagger(op) && use_of(&k, own) == KEPT_SHARED && !op->skips_closed_rows &&
            !past_drains_concern(&drain->earlier, diff, own) && !feeds_old_window(&k, op)) {
            clocks_align_stagger(diff->before.plan, own, update_ms);
        }
    }
}

bool kept_shared_differs(const struct plan_diff *diff, const struct drain *drain,
                         enum rebuilt_rows rows)
{
    const struct kept k = kept_of(diff, drain, rows);
    bool found = false;
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        found |= use_of(&k, own) == KEPT_SHARED &&
                 (rows == REBUILT_NOT_YET || differs_from_kept(&k, own));
    }
    return found;
}

uint32_t kept_rebuild_shared(struct plan_diff *diff, const struct drain *drain)
{
    struct plan *plan = diff->after.plan;
    const struct kept k = kept_of(diff, drain, REBUILT_NOT_YET);
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    shape_mark_all_feeders(plan, feeds);
    for (uint32_t before = UINT32_MAX; outputs != before;) {
        before = outputs;
        for (size_t i = 0; i < plan->operator_count; i++) {
            const struct op_diff *own = &diff->after.operators[i];
            if (use_of(&k, own) == KEPT_SHARED ||
                ((feeds[i] & outputs) && may_differ_if_rebuilt(&k, own))) {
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

void kept_replace(const struct plan_diff *diff, const struct drain *drain, enum rebuilt_rows rows)
{
    const struct kept k = kept_of(diff, drain, rows);
    bool replaced[PLAN_OPERATORS_MAX] = {0};
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        if (use_of(&k, own) == KEPT_REPLACEABLE && differs_from_kept(&k, own)) {
            drain_mark_downstream(own->op, replaced);
        }
    }
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        if (replaced[i] && k.feeds[i] != 0) {
            diff->after.operators[i].other = NULL;
        }
    }
}
