#include "apps/analytics/live/retired.h"

#include "base/crc32c.h"
#include "base/minmax.h"
#include "lib/sql/operator/standard.h"

enum { RETIRED_MAX = 2 * PLAN_INPUTS_MAX };
/* A clock that equals no other, since any rebuild could refill the windows. */
enum { RETIRED_DRAINED = 2 };
/* The numbers of an entry. The newest entry comes first. */
enum {
    RETIRED_TARGET,
    RETIRED_NAME,
    RETIRED_GENERATION,
    RETIRED_CLOCK,
    RETIRED_DELAY_MS,
    RETIRED_COLUMNS,
    RETIRED_FIELDS
};

/* Never 0, which ends the list. */
static uint32_t retired_sum(struct bytes text)
{
    return crc32c(0, text.data, text.size) | 1;
}

/* Of the inputs' columns that are read, or else of all MAPPINGs. */
static uint32_t retired_columns(const struct plan *plan, bool only_mappings)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *input = &plan->streams[plan->inputs[i].stream];
        for (size_t k = 0; k < input->count; k++) {
            const struct record_column *c = &input->columns[k];
            bool counts = only_mappings ? c->path.size > 0 : !c->is_unused;
            sum += counts ? shape_columns_sum(0, c, 1) : 0;
        }
    }
    return sum;
}

/* Of all that decides when its results close, but for a single delay and aligned windows; 0: arrival time
 * alone does. Lineages would not do, since they differ between processes. */
static uint32_t retired_clock(const struct plan *plan, const struct shape *shape)
{
    bool depends_on_rows = shape->has_gates || shape->has_rising_term || shape->has_join;
    if (!shape->clock && !depends_on_rows) {
        return 0;
    }
    const struct watermark_side *input =
        shape->clock_count == 1 ? watermark_side_at(shape->clock, 0) : NULL;
    uint32_t sum = shape->clocks + (shape->clock_count > 1 ? shape->withins : 0);
    if (input && !watermark_side_at(shape->clock, 1)) {
        const int64_t limits[] = {input->idle_ms, input->future_ms};
        sum = crc32c(input->time_sum, limits, sizeof(limits));
    }
    sum += depends_on_rows ? shape->gates + shape->holders : 0;
    return (sum + shape->front + retired_columns(plan, true)) | 1;
}

static uint32_t retired_delay_ms(const struct shape *shape)
{
    return (uint32_t)min_u64((uint64_t)shape->within_ms, UINT32_MAX);
}

uint32_t retired_generation(const struct comparison *c, const struct handover *old, size_t output,
                            const struct output_pair *p)
{
    const struct plan_output *own = &c->after.plan->outputs[output];
    const uint32_t name = retired_sum(c->after.plan->streams[own->stream].name),
                   unused = c->update->version;
    if (p->old != SIZE_MAX && !p->has_moved) {
        return unused; /* it is renamed */
    }
    bool may_be_earlier = p->b.clock || p->b.windows > 0 || p->change.rewinds;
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

/* The newest entry with the output's stream and name, or else with its stream; SIZE_MAX: there is none. */
static size_t retired_find(struct bytes list, const struct plan *plan,
                           const struct plan_output *output)
{
    size_t found = SIZE_MAX;
    for (size_t at = 0; at / RETIRED_FIELDS < RETIRED_MAX; at += RETIRED_FIELDS) {
        if (handover_generation(list, at + RETIRED_TARGET) != retired_sum(output->target)) {
            continue;
        }
        if (handover_generation(list, at + RETIRED_NAME) ==
            retired_sum(plan->streams[output->stream].name)) {
            return at;
        }
        found = found < at ? found : at;
    }
    return found;
}

/* After a longer delay, event time stands still at that of the shorter one. */
static uint32_t retired_least_delay_ms(struct bytes list, size_t entry)
{
    uint64_t least = UINT32_MAX;
    for (size_t at = entry; at / RETIRED_FIELDS < RETIRED_MAX; at += RETIRED_FIELDS) {
        if (handover_generation(list, at + RETIRED_TARGET) ==
                handover_generation(list, entry + RETIRED_TARGET) &&
            handover_generation(list, at + RETIRED_CLOCK) != 0) {
            least = min_u64(least, handover_generation(list, at + RETIRED_DELAY_MS));
        }
    }
    return (uint32_t)least;
}

enum retired_risk retired_risk(const struct comparison *c, size_t output,
                               const struct output_pair *p)
{
    const struct plan *plan = c->after.plan;
    if (p->old != SIZE_MAX || !c->update->body_before ||
        plan->streams[plan->outputs[output].stream].is_updating) {
        return RETIRED_SAFE;
    }
    const struct bytes list = c->update->body_before->handover.retired;
    const size_t at = retired_find(list, plan, &plan->outputs[output]);
    if (at == SIZE_MAX) {
        return RETIRED_SAFE;
    }
    const uint32_t former = handover_generation(list, at + RETIRED_CLOCK),
                   clock = retired_clock(plan, &p->b);
    if (!p->b.delays_rows && (former == 0 || p->b.windows == 0)) {
        return RETIRED_SAFE;
    }
    if (former != clock || retired_delay_ms(&p->b) > retired_least_delay_ms(list, at)) {
        return RETIRED_BEHIND;
    }
    bool reads_alike =
        retired_columns(plan, false) == handover_generation(list, at + RETIRED_COLUMNS);
    return clock == 0 || reads_alike ? RETIRED_SAFE : RETIRED_IF_ROWS_FAIL;
}

struct bytes retired_update(const struct comparison *c, const struct handover *old)
{
    const struct plan *before = c->before.plan;
    struct bytes list = old->retired.size > 0 ? old->retired : bytes_of("", 0);
    uint32_t staying = 0;
    for (size_t i = 0; i < c->after.plan->output_count; i++) {
        const struct output_pair p = comparison_pair(c, i);
        bool stands_still = p.a.clock && p.b.within_ms > p.a.within_ms;
        staying |= p.is_same && !stands_still ? 1U << p.old : 0;
    }
    for (size_t i = 0; i < before->output_count; i++) {
        if (!(staying >> i & 1)) {
            const struct shape shape = shape_of(&c->before, &before->outputs[i]);
            list = arena_format(
                &c->after.plan->arena, "%u,%u,%u,%u,%u,%u,%.*s",
                retired_sum(before->outputs[i].target),
                retired_sum(before->streams[before->outputs[i].stream].name),
                shape.clock ? c->update->version : handover_generation(old->generations, i),
                c->update->follows_drain ? RETIRED_DRAINED : retired_clock(before, &shape),
                retired_delay_ms(&shape), retired_columns(before, false), (int)list.size,
                (const char *)list.data);
        }
    }
    size_t size = 0;
    for (size_t numbers = 0; size < list.size && numbers / RETIRED_FIELDS < RETIRED_MAX; size++) {
        numbers += list.data[size] == ',';
    }
    return arena_copy(&c->after.plan->arena, bytes_of(list.data, size));
}
