/* How the text of a stored application is planned. Pure. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "lib/sql/plan/plan.h"

static inline struct plan_given definition_given(const struct definition_body *body)
{
    return (struct plan_given){.is_lenient = body->revision == 0,
                               .is_stored = true,
                               .is_of_1_2 = !body->reads_keys,
                               .keeps_standard = body->keeps_standard,
                               .forms = body->forms,
                               .is_old_text = body->is_old_text,
                               .clock_resets = body->clock_resets,
                               .rules = definition_rules(body)};
}
