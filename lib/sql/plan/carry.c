/* Running state that has changed is rebuilt, unless some of its input has expired. Then it continues as it
 * is, if it has the same keys: a new filter applies to later records, and aggregates are matched one by one.
 *
 * For example, COUNT(*) has reached 166 when SUM(v) is added, and 140 records are retained. The count goes
 * on from 166, and only the sum is rebuilt from those 140. */
#include "lib/sql/operator/lineage.h"
#include "lib/sql/plan/diff.h"

/* A top N would keep rows that the new filter rejects. Retractions must find the rows that they withdraw. */
static bool can_be_carried(const struct diff_side *side, size_t i)
{
    const struct op *op = side->operators[i].op;
    const struct lineage *l = &side->lineages[i];
    return op->expiries && !op->held && !op_diff_continues(&side->operators[i]) &&
           l->in[1].hash == 0 && !l->in[0].has_retractions && (op->kind->carry || !l->updates);
}

/* Whether the two belong to one query, and only their filters and the aggregates of a total differ. State
 * before them must be the same, or a rebuild of that would give rows which the old one has already had. */
static bool are_akin(const struct plan_diff *diff, size_t old, size_t heir)
{
    const struct op *x = diff->before.operators[old].op, *y = diff->after.operators[heir].op;
    const struct lineage *a = &diff->before.lineages[old], *b = &diff->after.lineages[heir];
    return can_be_carried(&diff->before, old) && can_be_carried(&diff->after, heir) &&
           x->kind == y->kind && strcmp(x->pump, y->pump) == 0 &&
           a->in[0].selection.source == b->in[0].selection.source &&
           a->in[0].states == b->in[0].states &&
           (y->kind->carry ? a->terms == b->terms : a->own == b->own);
}

/* SIZE_MAX: there is none, or it is not clear which state belongs to which operator. */
static size_t find_ancestor(const struct plan_diff *diff, size_t heir)
{
    size_t found = SIZE_MAX, ancestors = 0, heirs = 0;
    for (size_t i = 0; i < diff->before.plan->operator_count; i++) {
        if (are_akin(diff, i, heir)) {
            found = i;
            ancestors++;
        }
    }
    for (size_t i = 0; ancestors == 1 && i < diff->after.plan->operator_count; i++) {
        heirs += are_akin(diff, found, i);
    }
    return heirs == 1 ? found : SIZE_MAX;
}

static size_t find_aggregate(const struct lineage *l, uint64_t hash)
{
    for (size_t i = 0; i < l->aggregate_count; i++) {
        if (l->aggregates[i] == hash) {
            return i;
        }
    }
    return SIZE_MAX;
}

/* False: none of the old aggregates continues. */
static bool match_aggregates(struct plan_diff *diff, size_t old, size_t heir)
{
    const struct lineage *a = &diff->before.lineages[old], *b = &diff->after.lineages[heir];
    struct op_diff *own = &diff->after.operators[heir];
    size_t *places = arena_take(&diff->arena, (b->aggregate_count + 1) * sizeof(*places));
    size_t dropped = 0;
    for (size_t i = 0; i < a->aggregate_count; i++) {
        dropped += find_aggregate(b, a->aggregates[i]) == SIZE_MAX;
    }
    if (!places || (dropped > 0 && dropped == a->aggregate_count)) {
        return false;
    }
    for (size_t k = 0; k < b->aggregate_count; k++) {
        places[k] = find_aggregate(a, b->aggregates[k]);
        own->rereads |= places[k] == SIZE_MAX;
    }
    own->places = places;
    diff->before.operators[old].changes_aggregates = dropped > 0 && own->rereads;
    return true;
}

size_t plan_diff_carry(struct plan_diff *diff)
{
    size_t count = 0;
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        struct op_diff *own = &diff->after.operators[i];
        const struct lineage *to = &diff->after.lineages[i];
        size_t old =
            to->in[0].is_partial && !diff->must_rebuild[i] ? find_ancestor(diff, i) : SIZE_MAX;
        if (old != SIZE_MAX &&
            (diff->before.lineages[old].own == to->own || match_aggregates(diff, old, i))) {
            own->other = diff->before.operators[old].op;
            own->is_carried = true;
            diff->before.operators[old].other = own->op;
            count++;
        }
    }
    return count;
}
