#include "apps/analytics/live/retired.h"

#include "base/crc32c.h"
#include "base/minmax.h"
#include "lib/sql/operator/standard.h"

enum { RETIRED_MAX = 2 * PLAN_INPUTS_MAX };
/* A clock that equals no other, since any rebuild could reopen windows. */
enum { RETIRED_DRAINED = 2 };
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

/* Of the columns that are read from the output's inputs. Release 1.1 has added it to the clocks. */
static uint32_t retired_columns(struct plan *plan, size_t output)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t sum = 0;
    shape_mark_feeders(plan, &plan->outputs[output], 1, feeds);
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *input = &plan->streams[plan->inputs[i].stream];
        for (size_t k = 0; feeds[input->op->number] != 0 && k < input->count; k++) {
            sum += input->columns[k].is_unused ? 0 : shape_columns_sum(0, &input->columns[k], 1);
        }
    }
    return sum;
}

/* Of all that decides when its results close, but for a single delay and aligned windows; 0: arrival time
 * alone does. Lineages would not do, since they differ between processes. */
static uint32_t retired_clock(const struct shape *shape, uint32_t columns)
{
    bool depends_on_rows = shape->has_gates || shape->has_rising_term || shape->has_join;
    if (!shape->clock && !depends_on_rows) {
        return 0;
    }
    const struct watermark_side *input =
        shape->clock && shape->clock_count == 1 ? watermark_side_at(shape->clock, 0) : NULL;
    uint32_t sum = shape->clocks + (shape->clock_count > 1 ? shape->withins : 0);
    if (input && !watermark_side_at(shape->clock, 1)) {
        const int64_t limits[] = {input->idle_ms, input->future_ms};
        sum = crc32c(input->time_sum + shape->clock->flow->clock_resets, limits, sizeof(limits));
    }
    sum += depends_on_rows ? shape->gates + shape->holders : 0;
    return (sum + shape->front + columns) | 1;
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

/* Whether the update keeps all windows of an output. */
static bool keeps_windows(const struct plan_diff *diff, const struct plan_output *output)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    bool are_kept = true;
    shape_mark_feeders(diff->after.plan, output, 1, feeds);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        are_kept &= feeds[i] == 0 || own->other || !shape_is_window(own->op);
    }
    return are_kept;
}

bool retired_is_behind(const struct comparison *c, const struct plan_diff *diff, size_t output,
                       const struct output_pair *p)
{
    struct plan *plan = c->after.plan;
    if (p->old != SIZE_MAX || !c->update->body_before ||
        plan->streams[plan->outputs[output].stream].is_updating) {
        return false;
    }
    const struct bytes list = c->update->body_before->handover.retired;
    const size_t at = retired_find(list, plan, &plan->outputs[output]);
    if (at == SIZE_MAX) {
        return false;
    }
    /* Records of any age decide where a stagger window begins. */
    if (p->b.has_stagger && !keeps_windows(diff, &plan->outputs[output])) {
        return true;
    }
    const uint32_t clock = handover_generation(list, at + RETIRED_CLOCK);
    bool holds_written = p->b.delays_rows || (clock != 0 && p->b.windows > 0);
    bool has_same_clock = clock == retired_clock(&p->b, 0) ||
                          clock == retired_clock(&p->b, retired_columns(plan, output));
    return holds_written &&
           (!has_same_clock ||
            retired_delay_ms(&p->b) > handover_generation(list, at + RETIRED_DELAY_MS));
}

struct bytes retired_update(const struct comparison *c, const struct handover *old)
{
    struct plan *before = c->before.plan;
    struct bytes list = old->retired.size > 0 ? old->retired : bytes_of("", 0);
    uint32_t staying = 0;
    for (size_t i = 0; i < c->after.plan->output_count; i++) {
        staying |= c->pairing.same >> i & 1 ? 1U << c->pairing.old[i] : 0;
    }
    for (size_t i = 0; i < before->output_count; i++) {
        if (!(staying >> i & 1)) {
            const struct shape shape = shape_of(&c->before, &before->outputs[i]);
            const uint32_t clock = retired_clock(&shape, 0);
            bool has_history = c->update->follows_drain || (c->update->has_history && clock != 0);
            has_history &= !(c->update->spared >> i & 1);
            list = arena_format(&c->after.plan->arena, "%u,%u,%u,%u,%u,%.*s",
                                retired_sum(before->outputs[i].target),
                                retired_sum(before->streams[before->outputs[i].stream].name),
                                shape.clock ? c->update->version
                                            : handover_generation(old->generations, i),
                                has_history ? RETIRED_DRAINED : clock, retired_delay_ms(&shape),
                                (int)list.size, (const char *)list.data);
        }
    }
    size_t size = 0;
    for (size_t numbers = 0; size < list.size && numbers / RETIRED_FIELDS < RETIRED_MAX; size++) {
        numbers += list.data[size] == ',';
    }
    return arena_copy(&c->after.plan->arena, bytes_of(list.data, size));
}
