/* Which operators of a new plan get the rows of a table from those of the old one. Unlike other state,
 * these may come from an operator of another kind, and with other columns. */
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/table.h"
#include "lib/sql/plan/diff.h"

static const struct held_lineage *held_by(const struct diff_side *side, size_t i)
{
    return &side->lineages[i].held;
}

/* NULL: the arena has failed. */
static struct table_donor *donor_new(struct plan_diff *diff, size_t old, size_t heir)
{
    const struct held_lineage *from = held_by(&diff->before, old),
                              *to = held_by(&diff->after, heir);
    struct table_donor *donor = arena_take(&diff->arena, sizeof(*donor));
    size_t *places = arena_take(&diff->arena, to->width * sizeof(*places));
    if (!donor || !places) {
        return NULL;
    }
    *donor = (struct table_donor){.op = diff->before.operators[old].op,
                                  .places = places,
                                  .has_other_time = from->time != to->time};
    for (size_t k = 0; k < to->width; k++) {
        places[k] = SIZE_MAX;
        for (size_t i = 0; places[k] == SIZE_MAX && i < from->width; i++) {
            bool is_same =
                !from->columns[i].is_absent && from->columns[i].hash == to->columns[k].hash;
            places[k] = is_same ? i : SIZE_MAX;
        }
    }
    return donor;
}

/* `only_read`: else also those that are kept for later queries. */
static size_t count_missing(const struct lineage *heir, const struct table_donor *donors,
                            bool only_read)
{
    const struct stored_rows *stored = &heir->stored[heir->held.side];
    size_t count = 0;
    for (size_t k = 0; k < heir->held.width; k++) {
        const struct column_lineage *column = &heir->held.columns[k];
        bool is_missing = stored->width > 0
                              ? stored->columns[k].is_read || k == heir->held.time_column
                              : !(only_read ? column->is_unread : column->is_absent);
        for (const struct table_donor *donor = donors; donor; donor = donor->next) {
            is_missing &= donor->places[k] == SIZE_MAX;
        }
        count += is_missing;
    }
    return count;
}

/* All with the same versions, or else the one that has most columns. */
static const struct table_donor *find_donors(struct plan_diff *diff, size_t heir)
{
    const struct lineage *own = &diff->after.lineages[heir];
    const struct table_donor *alike = NULL, *other = NULL;
    for (size_t i = 0; i < diff->before.plan->operator_count; i++) {
        struct table_donor *donor = held_by(&diff->before, i)->identity == own->held.identity
                                        ? donor_new(diff, i, heir)
                                        : NULL;
        if (donor && !donor->has_other_time) {
            donor->next = alike;
            alike = donor;
        } else if (donor && (!other ||
                             count_missing(own, donor, false) < count_missing(own, other, false))) {
            other = donor;
        }
    }
    return alike ? alike : other;
}

static void find_inheritance(struct plan_diff *diff, size_t heir)
{
    struct op_diff *own = &diff->after.operators[heir];
    const struct lineage *lineage = &diff->after.lineages[heir];
    const struct table_donor *donors = find_donors(diff, heir);
    bool lacks_read = !own->other && count_missing(lineage, donors, true) > 0;
    bool is_of_view = lineage->in[lineage->held.side].has_retractions; /* that refeeds it */
    if (!donors || (lacks_read && is_of_view)) {
        return;
    }
    own->donors = donors;
    own->is_inherited = !own->other;
    own->lacks_columns = !own->other && count_missing(lineage, donors, false) > 0;
    own->rereads = own->lacks_columns || (!own->other && donors->has_other_time);
    for (size_t i = 0; !lacks_read && i < diff->before.plan->operator_count; i++) {
        diff->before.operators[i].is_inherited |=
            held_by(&diff->before, i)->identity == lineage->held.identity;
    }
}

/* The readers of a table hold none of its rows. */
static void follow_tables(const struct diff_side *side)
{
    for (size_t i = 0; i < side->plan->operator_count; i++) {
        struct op_diff *own = &side->operators[i];
        if (own->op->table) {
            own->is_inherited = op_diff_continues(&side->operators[own->op->table->number]);
        }
    }
}

void plan_diff_find_heirs(struct plan_diff *diff)
{
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        if (diff->after.operators[i].op->held) {
            find_inheritance(diff, i);
        }
    }
    follow_tables(&diff->before);
    follow_tables(&diff->after);
}

void plan_diff_inherit(const struct plan_diff *diff)
{
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        if (own->donors && (own->is_inherited || diff->rebuilt > 0)) {
            table_inherit(own->op, own->donors);
        }
    }
}
