/* Chooses the version of the rules for a text that has none yet. */
#include "lib/sql/plan/internal.h"

/* A text that was written for the whole ROW keeps working: it takes the field itself, or is invalid under
 * the newest rules. */
struct plan *plan_new(struct bytes code, const struct plan_given *given, struct sql_errors *errors)
{
    bool has_rules = given && given->rules, wants_newer = false;
    struct plan *usual =
        plan_under(has_rules ? given->rules : SQL_RULES_3, code, given, errors, &wants_newer);
    if (has_rules || !wants_newer) {
        return usual;
    }
    errors->count = 0;
    struct plan *newest = plan_under(SQL_RULES_NEWEST, code, given, errors, &wants_newer);
    if (usual && !newest) {
        errors->count = 0;
        return usual;
    }
    plan_free(usual);
    return newest;
}
