#include "apps/analytics/live/retired.h"

#include "base/crc32c.h"

enum { RETIRED_MAX = 2 * PLAN_INPUTS_MAX };
/* The numbers of an entry. The newest entry comes first. */
enum { RETIRED_TARGET, RETIRED_NAME, RETIRED_GENERATION, RETIRED_FIELDS };

/* Never 0, which ends the list. */
static uint32_t retired_sum(struct bytes text)
{
    return crc32c(0, text.data, text.size) | 1;
}

uint32_t retired_generation(const struct comparison *c, const struct handover *old, size_t output)
{
    const struct output_pair p = comparison_pair(c, output);
    const struct plan_output *own = &c->after.plan->outputs[output];
    const uint32_t name = retired_sum(c->after.plan->streams[own->stream].name),
                   unused = c->update->version;
    if (p.old != SIZE_MAX && !p.has_moved) {
        return unused; /* it is renamed */
    }
    bool may_be_earlier = p.b.clock || p.b.windows > 0 || p.change.rewinds;
    for (size_t at = 0; at / RETIRED_FIELDS < RETIRED_MAX; at += RETIRED_FIELDS) {
        uint32_t target = handover_generation(old->retired, at + RETIRED_TARGET);
        if (target == retired_sum(own->target)) {
            bool wrote_last = handover_generation(old->retired, at + RETIRED_NAME) == name;
            return wrote_last && !may_be_earlier
                       ? handover_generation(old->retired, at + RETIRED_GENERATION)
                       : unused;
        }
        if (target == 0) {
            return 0; /* which tells workers that its marks cover all its rows */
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
            list = arena_format(
                &c->after.plan->arena, "%u,%u,%u,%.*s", retired_sum(before->outputs[i].target),
                retired_sum(before->streams[before->outputs[i].stream].name),
                may_be_ahead ? c->update->version : handover_generation(old->generations, i),
                (int)list.size, (const char *)list.data);
        }
    }
    size_t size = 0;
    for (size_t numbers = 0; size < list.size && numbers / RETIRED_FIELDS < RETIRED_MAX; size++) {
        numbers += list.data[size] == ',';
    }
    return arena_copy(&c->after.plan->arena, bytes_of(list.data, size));
}
