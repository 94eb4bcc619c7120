/* Chooses the version of the rules for a text that has none yet, and the corrections that it allows. */
#include "lib/sql/plan/internal.h"

bool correction_applies(struct planner *planner, enum correction which, struct place place)
{
    planner->attempt->needed |= which;
    if ((planner->attempt->omitted & which) == 0) {
        return true;
    }
    if (which == CORRECTION_USING) {
        plan_warn(planner->plan, place, "select the columns by name",
                  "this * leaves out the columns of USING, because the SQL is invalid with them");
    } else if (which == CORRECTION_DAYS) {
        plan_warn(
            planner->plan, place, "TIMESTAMPDIFF(DAY, earlier, later) gives the number of days",
            "the difference of two dates counts seconds, because the SQL uses one as an INTERVAL or has a number such as 86400");
    } else if (which == CORRECTION_CREATE_TIME) {
        plan_warn(
            planner->plan, place,
            "declare t TIMESTAMP(3) METADATA FROM 'create-time', and a WATERMARK FOR t",
            "this topic's time is the time of arrival, because the SQL is invalid with the create time");
    } else {
        plan_warn(planner->plan, place, "write a format in the same case in SELECT and GROUP BY",
                  "names are printed as Mar, Sun and PM, because two formats differ only in case");
    }
    return false;
}

/* A text that is also valid if differences of dates count seconds may have been written for release 1.0.
 * It keeps them if it computes with seconds anywhere. Its readers may do so too, hence the warning. */
static struct plan *choose_date_unit(struct plan *in_days, const struct plan_attempt *attempt,
                                     struct bytes code, const struct plan_given *given,
                                     struct sql_errors *errors)
{
    struct plan_attempt released = {.rules = attempt->rules,
                                    .omitted = attempt->omitted | CORRECTION_DAYS};
    struct sql_errors others = {0};
    struct plan *in_seconds = plan_try(&released, code, given, &others);
    if ((attempt->counts_seconds || attempt->adds_days) && (in_seconds || released.is_aborted)) {
        plan_free(in_days);
        *errors = others;
        return in_seconds;
    }
    if (in_seconds) {
        plan_warn(in_days, attempt->days, "write TIMESTAMPDIFF(DAY, earlier, later), or SECOND",
                  "the difference of two dates counts days; in release 1.0 it counted seconds");
    }
    plan_free(in_seconds);
    return in_days;
}

/* A text that a correction makes invalid is planned without it. That depends only on the text and the
 * rules, so every worker gets the same plan. The errors are those with all corrections. */
static struct plan *plan_under(enum sql_rules rules, struct bytes code,
                               const struct plan_given *given, struct sql_errors *errors,
                               struct plan_attempt *out)
{
    struct plan_attempt attempt = {.rules = rules};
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
    *out = attempt;
    bool has_days = plan && attempt.days.line > 0 && (attempt.omitted & CORRECTION_DAYS) == 0;
    return has_days ? choose_date_unit(plan, &attempt, code, given, errors) : plan;
}

/* The text under SQL_RULES_5; NULL: they change no clock of it, or make it invalid. */
static struct plan *plan_with_arrivals(struct bytes code, const struct plan_given *given)
{
    struct plan_attempt attempt;
    struct plan *plan = plan_under(SQL_RULES_5, code, given, &(struct sql_errors){0}, &attempt);
    if (plan && plan->clock.line == 0) {
        plan_free(plan);
        return NULL;
    }
    return plan;
}

/* A text that was written for the whole ROW keeps working: it takes the field itself, or is invalid under
 * SQL_RULES_4. */
struct plan *plan_new(struct bytes code, const struct plan_given *given, struct sql_errors *errors)
{
    bool has_rules = given && given->rules;
    struct plan_attempt first, second;
    struct plan *usual =
        plan_under(has_rules ? given->rules : SQL_RULES_3, code, given, errors, &first);
    struct plan *newer =
        first.reads_clock && first.rules < SQL_RULES_5 ? plan_with_arrivals(code, given) : NULL;
    if (newer && (has_rules || (newer->single_field.line != 0 && !first.wants_newer))) {
        if (usual) {
            usual->lacks_correction = true;
        }
        plan_free(newer);
        return usual;
    }
    if (!newer && !has_rules && first.wants_newer) {
        errors->count = 0;
        newer = plan_under(SQL_RULES_4, code, given, errors, &second);
    }
    if (usual || newer) {
        errors->count = 0;
    }
    if (newer) {
        plan_free(usual);
    }
    return newer ? newer : usual;
}
