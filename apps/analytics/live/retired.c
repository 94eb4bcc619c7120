#include "apps/analytics/live/retired.h"

#include "base/crc32c.h"
#include "base/minmax.h"
#include "lib/sql/operator/standard.h"

enum { RETIRED_MAX = 2 * PLAN_INPUTS_MAX };
/* The numbers of an entry. The newest entry comes first. */
enum {
    RETIRED_TARGET,
    RETIRED_NAME,
    RETIRED_GENERATION,
    RETIRED_CLOCK,
    RETIRED_DELAY_MS,
    RETIRED_FIELDS
};

/* Never 0, which ends the list. */
static uint32_t retired_sum(struct bytes text)
{
    return crc32c(0, text.data, text.size) | 1;
}

static uint32_t retired_mappings(const struct plan *plan)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *input = &plan->streams[plan->inputs[i].stream];
        for (const struct record_column *c = input->columns; c < input->columns + input->count;
             c++) {
            sum += c->path.size > 0 ? crc32c(retired_sum(c->name), c->path.data, c->path.size) : 0;
        }
    }
    return sum;
}

/* Of all that may set the event time, but for a single delay; 0: it is in arrival time. Lineages would not
 * do, since they differ between processes. */
static uint32_t retired_clock(const struct plan *plan, const struct shape *shape)
{
    if (!shape->clock) {
        return 0;
    }
    const struct watermark_side *input = watermark_side_at(shape->clock, 0);
    uint32_t sum = shape->clocks + (shape->clock_count > 1 ? shape->withins : 0);
    if (input && shape->clock_count == 1 && !watermark_side_at(shape->clock, 1)) {
        const int64_t limits[] = {input->idle_ms, input->future_ms};
        sum = crc32c(input->time_sum, limits, sizeof(limits));
    }
    return (sum + shape->front + retired_mappings(plan)) | 1;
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

bool retired_is_behind(const struct comparison *c, const struct handover *old, size_t output,
                       const struct output_pair *p)
{
    const struct plan *plan = c->after.plan;
    const size_t at = retired_find(old->retired, plan, &plan->outputs[output]);
    if (at == SIZE_MAX || p->old != SIZE_MAX || !p->b.clock ||
        plan->streams[plan->outputs[output].stream].is_updating) {
        return false;
    }
    const uint32_t clock = handover_generation(old->retired, at + RETIRED_CLOCK);
    bool holds_written = p->b.delays_rows || (clock != 0 && p->b.windows > 0);
    return holds_written &&
           (clock != retired_clock(plan, &p->b) ||
            retired_delay_ms(&p->b) > handover_generation(old->retired, at + RETIRED_DELAY_MS));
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
            const struct shape shape = shape_of(&c->before, &before->outputs[i]);
            list = arena_format(&c->after.plan->arena, "%u,%u,%u,%u,%u,%.*s",
                                retired_sum(before->outputs[i].target),
                                retired_sum(before->streams[before->outputs[i].stream].name),
                                shape.clock ? c->update->version
                                            : handover_generation(old->generations, i),
                                retired_clock(before, &shape), retired_delay_ms(&shape),
                                (int)list.size, (const char *)list.data);
        }
    }
    size_t size = 0;
    for (size_t numbers = 0; size < list.size && numbers / RETIRED_FIELDS < RETIRED_MAX; size++) {
        numbers += list.data[size] == ',';
    }
    return arena_copy(&c->after.plan->arena, bytes_of(list.data, size));
}
