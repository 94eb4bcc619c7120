#include "apps/analytics/live/clocks.h"

#include "apps/analytics/live/inputs.h"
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
