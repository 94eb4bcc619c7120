#include "apps/analytics/live/clocks.h"

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"

static bool is_watermark(const struct op *op)
{
    return watermark_side_at(op, 0) != NULL;
}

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
            (follows_drain && !is_watermark(op))) {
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

/* `op` keeps or replaces the state of `old`, and gets the same rows. */
static void hold_window(const struct plan_diff *diff, struct op *op, struct op *old,
                        bool lacks_rows)
{
    bool has_same_windows =
        diff->before.lineages[old->number].terms == diff->after.lineages[op->number].terms &&
        operator_reach(old, 0) == operator_reach(op, 0);
    if (op->own_time && !op->follows_watermark && !lacks_rows) {
        int64_t end_ms = old->kind->next_time(old);
        op->open_until_ms =
            op->open_until_ms == 0 || end_ms > op->open_until_ms ? end_ms : op->open_until_ms;
    }
    bool is_closed_by_rows =
        strcmp(op->kind->name, "session window") == 0 ||
        (strcmp(op->kind->name, "window") == 0 && op->is_open_ended && !lacks_rows);
    if (has_same_windows && is_closed_by_rows) {
        op->predecessor_ms = op->predecessor ? op->predecessor_ms : TIME_NEVER;
        op->predecessor = op->predecessor ? op->predecessor : old;
        op->meets_predecessor |= op->predecessor == old;
    }
}

void clocks_hold_windows(const struct plan_diff *diff, const struct drain *drain, bool lacks_rows)
{
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        struct op *op = diff->after.operators[i].op;
        const struct lineage *own = &diff->after.lineages[i];
        if (!closes_in_order(op) || drain->empties[i]) {
            continue;
        }
        for (size_t k = 0; k < diff->before.plan->operator_count; k++) {
            const struct op_diff *old = &diff->before.operators[k];
            const struct lineage *other = &diff->before.lineages[k];
            if (old->op->kind == op->kind &&
                old->other == (diff->after.operators[i].other ? op : NULL) &&
                shape_have_same_rows(other, own) && other->in[0].tables == own->in[0].tables) {
                hold_window(diff, op, old->op, lacks_rows);
            }
        }
    }
}

/* The watermark first, since it may feed sorts. */
void clocks_advance(const struct plan *plan)
{
    for (size_t i = 0; i < 2 * plan->operator_count; i++) {
        struct op *op = plan->operators[i % plan->operator_count];
        if (op->meets_predecessor && op->kind->advance &&
            is_watermark(op) == (i < plan->operator_count)) {
            op->kind->advance(op, op->predecessor_ms);
        }
    }
}

/* Of the rows that the clock holds; TIME_NEVER: there are none. */
static int64_t oldest_arrival(struct op *op)
{
    int64_t oldest_ms = is_watermark(op) ? watermark_oldest_arrival(op)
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
            oldest_arrival(own->op) != TIME_NEVER &&
            oldest_arrival(own->op) <= oldest_arrival(own->other)) {
            own->other = NULL;
        }
    }
}
