#include "apps/analytics/live/retired.h"

#include "apps/analytics/live/live.h"

enum { RETIRED_MAX = 2 * PLAN_INPUTS_MAX };

/* Of its name and stream. Never 0, which ends the list. */
static uint32_t retired_sum(const struct plan *plan, size_t output)
{
    return live_output_sum(plan, bytes_of("", 0), output);
}

uint32_t retired_generation(const struct comparison *c, const struct handover *old, size_t output)
{
    const struct output_pair p = comparison_pair(c, output);
    const uint32_t own = retired_sum(c->after.plan, output), unused = c->update->version;
    bool is_renamed = p.old != SIZE_MAX && !p.has_moved;
    bool may_be_earlier = p.b.clock || p.b.windows > 0 || p.change.rewinds;
    for (size_t i = 0; i < RETIRED_MAX; i++) {
        uint32_t sum = handover_generation(old->retired, 2 * i);
        if (sum == own) {
            return may_be_earlier ? unused : handover_generation(old->retired, 2 * i + 1);
        }
        if (sum == 0) {
            return is_renamed ? unused : 0; /* 0 tells workers that the marks cover all its rows */
        }
    }
    return unused; /* it may have dropped out of the list */
}

struct bytes retired_update(const struct comparison *c, const struct handover *old)
{
    const struct plan *before = c->before.plan;
    struct bytes list = old->retired.size > 0 ? old->retired : bytes_of("", 0);
    uint32_t staying = 0;
    for (size_t i = 0; i < c->after.plan->output_count; i++) {
        staying |= c->pairing.same >> i & 1 ? 1U << c->pairing.old[i] : 0;
    }
    for (size_t i = 0; i < before->output_count; i++) {
        if (!(staying >> i & 1)) {
            bool may_be_ahead = shape_of(&c->before, &before->outputs[i]).clock != NULL;
            list = arena_format(&c->after.plan->arena, "%u,%u,%.*s", retired_sum(before, i),
                                may_be_ahead ? c->update->version
                                             : handover_generation(old->generations, i),
                                (int)list.size, (const char *)list.data);
        }
    }
    size_t size = 0;
    for (size_t numbers = 0; size < list.size && numbers / 2 < RETIRED_MAX; size++) {
        numbers += list.data[size] == ',';
    }
    return arena_copy(&c->after.plan->arena, bytes_of(list.data, size));
}
