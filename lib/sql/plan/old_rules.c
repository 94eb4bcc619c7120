/* Plans a stored text as releases up to 1.3 did, because its snapshots and written rows fit only that plan.
 * Those releases left a correction out if it made the text invalid. A new text has one attempt. */
#include "lib/sql/plan/internal.h"

bool correction_applies(struct planner *planner, enum correction which)
{
    const bool is_omitted = (planner->attempt->omitted & which) != 0;
    planner->attempt->needed |= which;
    planner->plan->lacks_correction |= is_omitted;
    return !is_omitted;
}

static struct plan *plan_under_old_rules(struct bytes code, const struct plan_given *given,
                                         struct sql_errors *errors)
{
    struct plan_attempt attempt = {.rules = given->rules};
    struct plan *plan = plan_try(&attempt, code, given, errors);
    while (!plan && errors->count > 0 && !attempt.is_aborted &&
           ++attempt.omitted <= CORRECTIONS_ALL) {
        if ((attempt.omitted & ~attempt.needed) == 0) {
            struct sql_errors others = {0};
            plan = plan_try(&attempt, code, given, &others);
            if (plan || attempt.is_aborted) {
                *errors = others;
            }
        }
    }
    if (plan && attempt.has_days && (attempt.omitted & CORRECTION_DAYS) == 0 &&
        (attempt.counts_seconds || attempt.adds_days)) {
        struct sql_errors others = {0};
        attempt.omitted |= CORRECTION_DAYS;
        struct plan *in_seconds = plan_try(&attempt, code, given, &others);
        if (in_seconds || attempt.is_aborted) {
            plan_free(plan);
            *errors = others;
            return in_seconds;
        }
    }
    return plan;
}

struct plan *plan_new(struct bytes code, const struct plan_given *given, struct sql_errors *errors)
{
    if (given && given->rules != 0 && given->rules < SQL_RULES_9) {
        return plan_under_old_rules(code, given, errors);
    }
    /* Only a plan shows whether rows can leave an output, whose query must then retract them. */
    struct plan_attempt attempt = {.rules = SQL_RULES_NEWEST};
    struct plan *plan = NULL;
    size_t known;
    do {
        known = attempt.deleting_count;
        plan_free(plan);
        plan = plan_try(&attempt, code, given, errors);
    } while (plan && attempt.deleting_count > known);
    for (size_t i = 0; !plan && errors->count > 0 && i < known; i++) {
        sql_error_add(errors, attempt.deleting[i], "to keep them, add 'deletions' = 'false'",
                      "this output must delete the rows that leave its query's result");
    }
    return plan;
}
