#include "apps/analytics/live/clocks.h"

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"

/* The old clock that is kept, or that would be if it had stored all columns; NULL: there is none. */
static struct op *find_same(const struct plan_diff *diff, size_t number)
{
    const struct lineage *own = &diff->after.lineages[number];
    struct op *found = diff->after.operators[number].other;
    for (size_t i = 0; !found && i < diff->before.plan->operator_count; i++) {
        const struct lineage *old = &diff->before.lineages[i];
        struct op *op = diff->before.operators[i].op;
        if (op->kind->advance && old->state == own->state && old->out.tables == own->out.tables) {
            found = op;
        }
    }
    return found;
}

void clocks_link(const struct plan_diff *diff, const struct drain *drain, bool follows_drain)
{
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        struct op *op = diff->after.operators[i].op;
        /* A sort that has started empty knows nothing of the earlier rows. */
        if (!op->kind->advance || op->predecessor || drain->empties[i] ||
            (follows_drain && !shape_is_watermark(op))) {
            continue;
        }
        op->predecessor = find_same(diff, i);
        if (op->predecessor) {
            struct progress progress = {0};
            (void)operator_since(op->predecessor, &progress);
            op->predecessor_ms = progress.low;
            op->meets_predecessor = true;
        }
    }
}

/* Whether its next_time() is later than all rows that it has got. */
static bool closes_in_order(const struct op *op)
{
    return op->kind->next_time && !op->sets_time && !shape_is_join(op) &&
           strcmp(op->kind->name, "wait for the join's last pairs") != 0;
}

static bool have_same_windows(const struct plan_diff *diff, struct op *op, struct op *old)
{
    return diff->before.lineages[old->number].terms == diff->after.lineages[op->number].terms &&
           operator_reach(old, 0) == operator_reach(op, 0);
}

/* By op.number: bits for the new plan's outputs whose streams an operator feeds. */
struct output_feeds {
    uint16_t before[PLAN_OPERATORS_MAX], after[PLAN_OPERATORS_MAX];
};

static void find_output_feeds(const struct plan_diff *diff, struct output_feeds *out)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        shape_mark_feeders(plan, &plan->outputs[i], (uint16_t)(1U << i), out->after);
        for (size_t k = 0; k < old->output_count; k++) {
            if (bytes_equal(old->outputs[k].target, plan->outputs[i].target)) {
                shape_mark_feeders(old, &old->outputs[k], (uint16_t)(1U << i), out->before);
            }
        }
    }
}

/* The old operator with the same rows that `op` keeps or replaces: one for the same stream, or else an equal
 * one whose streams are no longer written. Other ones may have failed on other rows. NULL: there is
 * none, or more than one. */
static struct op *find_replaced(const struct plan_diff *diff, const struct output_feeds *feeds,
                                struct op *op)
{
    const struct lineage *own = &diff->after.lineages[op->number];
    const struct op *kept = diff->after.operators[op->number].other;
    struct op *found = NULL;
    unsigned best = 0;
    for (size_t i = 0; i < diff->before.plan->operator_count; i++) {
        const struct op_diff *old = &diff->before.operators[i];
        const struct lineage *other = &diff->before.lineages[i];
        bool shares_stream = (feeds->before[i] & feeds->after[op->number]) != 0;
        bool is_candidate =
            kept ? old->op == kept : !old->other && (shares_stream || feeds->before[i] == 0);
        if (!is_candidate || old->op->kind != op->kind || !shape_have_same_rows(other, own) ||
            other->in[0].tables != own->in[0].tables) {
            continue;
        }
        unsigned rank = 2U * shares_stream + have_same_windows(diff, op, old->op);
        if (rank >= best) {
            found = rank > best ? old->op : NULL;
            best = rank;
        }
    }
    return found;
}

static void hold_window(const struct plan_diff *diff, struct op *op, struct op *old,
                        bool lacks_rows)
{
    if (op->own_time && !op->follows_watermark && !lacks_rows) {
        op->open_until_ms = old->kind->next_time(old);
    }
    bool is_closed_by_rows =
        strcmp(op->kind->name, "session window") == 0 ||
        (strcmp(op->kind->name, "window") == 0 && op->is_open_ended && !lacks_rows);
    if (have_same_windows(diff, op, old) && is_closed_by_rows) {
        op->predecessor_ms = op->predecessor ? op->predecessor_ms : TIME_NEVER;
        op->predecessor = op->predecessor ? op->predecessor : old;
        op->meets_predecessor = op->predecessor == old;
    }
}

void clocks_hold_windows(const struct plan_diff *diff, const struct drain *drain, bool lacks_rows)
{
    struct output_feeds feeds = {0};
    find_output_feeds(diff, &feeds);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        struct op *op = diff->after.operators[i].op;
        struct op *old =
            closes_in_order(op) && !drain->empties[i] ? find_replaced(diff, &feeds, op) : NULL;
        if (old) {
            hold_window(diff, op, old, lacks_rows);
        }
    }
}

void clocks_align_stagger(const struct plan *old, const struct op_diff *own, int64_t update_ms)
{
    struct op *op = own->op;
    struct progress progress = {op->own_time ? TIME_NEVER : update_ms, update_ms};
    struct op *watermark = shape_find(old, shape_is_watermark);
    if (op->own_time && op->follows_watermark && watermark) {
        (void)operator_since(watermark, &progress);
    }
    op->predecessor = own->other;
    op->predecessor_ms = progress.low;
    op->skips_held_rows = true;
}

void clocks_close_staggers(const struct plan *plan)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        if (op->skips_held_rows && op->predecessor_ms == TIME_NEVER) {
            stagger_close_all(op);
        }
    }
}

static void advance_linked(const struct plan *plan, bool watermark)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        if (op->meets_predecessor && op->kind->advance && shape_is_watermark(op) == watermark) {
            op->kind->advance(op, op->predecessor_ms);
        }
    }
}

/* The watermark first, since it may feed sorts. */
void clocks_advance(const struct plan *plan)
{
    advance_linked(plan, true);
    advance_linked(plan, false);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (plan->operators[i]->awaits_partners && plan->operators[i]->predecessor) {
            join_meet_predecessor(plan->operators[i]);
        }
    }
}

int64_t clock_oldest_arrival(struct op *op)
{
    int64_t oldest_ms = shape_is_watermark(op) ? watermark_oldest_arrival(op)
                                               : op->kind->since(op, &(struct progress){0});
    return oldest_ms == INT64_MIN ? TIME_NEVER : oldest_ms;
}

void clocks_prefer_rebuilt(const struct plan_diff *diff)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    if (!inputs_reject_more(old, plan) || inputs_reject_more(plan, old)) {
        return;
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op_diff *own = &diff->after.operators[i];
        if (own->other && own->op->kind->advance && !own->has_new_table &&
            clock_oldest_arrival(own->op) != TIME_NEVER &&
            clock_oldest_arrival(own->op) <= clock_oldest_arrival(own->other)) {
            own->other = NULL;
        }
    }
}
