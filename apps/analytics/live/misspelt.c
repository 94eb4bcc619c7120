/* Looks for misspelt columns while a plan runs, since its inputs may have been empty when it was created. It
 * changes no row. */
#include "apps/analytics/live/internal.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/flow/flow.h"
#include "lib/sql/record/spelling.h"

enum { SPELLING_BYTES_PER_SECOND = 64 * 1024 }; /* of each input; but at least one record */

struct spelling *misspelt_check_of(const struct plan *plan, size_t input, struct arena *arena)
{
    return plan->inputs[input].is_discovered ? NULL
                                             : spelling_new(arena, plan->inputs[input].reader);
}

void misspelt_open(struct live *live)
{
    const struct plan *plan = live->options->plan;
    struct live_spellings *all = &live->spellings;
    /* A query with an end has had its records checked before. */
    const bool looks = live->stage != STAGE_COMPUTE && !live->options->until_now;
    for (size_t i = 0; looks && i < plan->input_count; i++) {
        all->inputs[i].check = misspelt_check_of(plan, i, &all->arena);
    }
}

void misspelt_begin_round(struct live_spellings *all)
{
    const uint64_t now_ms = clock_steady_ms();
    if (now_ms < all->due_ms) {
        return;
    }
    all->due_ms = now_ms + MS_SECOND;
    for (struct input_spelling *in = all->inputs; in < all->inputs + PLAN_INPUTS_MAX; in++) {
        in->bytes_left = in->check ? SPELLING_BYTES_PER_SECOND : 0;
    }
}

void misspelt_look(struct input_spelling *input, struct bytes record)
{
    spelling_add(input->check, record);
    input->bytes_left -= min_u64(record.size + 1, input->bytes_left);
    if (spelling_verdict(input->check) == SPELLING_RIGHT) {
        *input = (struct input_spelling){0};
    }
}

void misspelt_report(const struct live *live, char out[DEFINITION_TROUBLE_BYTES])
{
    const struct plan *plan = live->options->plan;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct spelling *check = live->spellings.inputs[i].check;
        if (check && spelling_verdict(check) == SPELLING_WRONG) {
            const size_t size = (size_t)snprintf(out, DEFINITION_TROUBLE_BYTES, FLOW_SQL_UNMATCHED);
            spelling_describe(check, plan->streams[plan->inputs[i].stream].name, out + size,
                              DEFINITION_TROUBLE_BYTES - size);
            return;
        }
    }
}
