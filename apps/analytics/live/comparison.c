#include "apps/analytics/live/comparison.h"

#include "lib/sql/operator/lineage.h"

/* Of a side of the watermark: its input and event time. 0: it is a table, or there is no such side. */
static uint64_t source_hash(const struct shape_side *side, const struct op *watermark, unsigned i)
{
    const struct watermark_side *own = watermark_side_at(watermark, i);
    const struct lineage *lineage = &side->lineages[watermark->number];
    return own && !own->is_table
               ? lineage_mix(lineage->in[i].hash + (uint64_t)own->future_ms, lineage->times[i])
               : 0;
}

static enum timeline compare_watermarks(const struct comparison *c, const struct output_pair *p)
{
    size_t before = 0, after = 0, common = 0;
    for (unsigned i = 0; i < WATERMARK_SIDES_MAX; i++) {
        uint64_t hash = source_hash(&c->after, p->b.clock, i);
        bool existed = false;
        for (unsigned k = 0; hash != 0 && k < WATERMARK_SIDES_MAX; k++) {
            existed |= hash == source_hash(&c->before, p->a.clock, k);
        }
        before += source_hash(&c->before, p->a.clock, i) != 0;
        after += hash != 0;
        common += existed;
    }
    return common == after ? TIMELINE_SAME : common >= before ? TIMELINE_WIDER : TIMELINE_OTHER;
}

static enum timeline compare_timelines(const struct comparison *c, const struct output_pair *p)
{
    const struct shape *a = &p->a, *b = &p->b;
    if (a->has_rising || a->clock_count > 1 || a->clock_count != b->clock_count ||
        a->keyed_count > SHAPE_KEYED_MAX || (a->has_union && a->has_row_driven)) {
        return TIMELINE_OTHER;
    }
    if (p->has_watermark) {
        return compare_watermarks(c, p);
    }
    bool is_same =
        !a->clock || !b->clock ||
        (a->sources == b->sources && a->clock->kind == b->clock->kind && a->held_ms == 0 &&
         c->before.lineages[a->clock->number].times[0] ==
             c->after.lineages[b->clock->number].times[0]);
    return is_same ? TIMELINE_SAME : TIMELINE_OTHER;
}

static bool has_new_keys(const struct comparison *c, const struct output_pair *p)
{
    uint64_t difference = 0;
    for (size_t i = 0; i < SHAPE_KEYED_MAX && p->a.keyed[i] && p->b.keyed[i]; i++) {
        difference += c->before.lineages[p->a.keyed[i]->number].terms -
                      c->after.lineages[p->b.keyed[i]->number].terms;
    }
    return difference != 0;
}

struct output_pair comparison_pair(const struct comparison *c, size_t output)
{
    struct output_pair p = {.old = c->pairing.old[output],
                            .is_same = c->pairing.same >> output & 1,
                            .is_returning = c->update->returning >> output & 1,
                            .has_moved = c->pairing.moved >> output & 1,
                            .b = shape_of(&c->after, &c->after.plan->outputs[output])};
    if (p.old != SIZE_MAX) {
        p.a = shape_of(&c->before, &c->before.plan->outputs[p.old]);
        shape_align_keyed(&p.a, c->before.lineages, &p.b, c->after.lineages);
        if (p.a.holder_order != p.b.holder_order && p.a.holder_states != p.b.holder_states) {
            p.b.holders = ~p.a.holders; /* the sums are equal if windows swap their lengths */
        }
        /* A sorted row may have the time of the last closed window. */
        p.b.overtakes |= p.b.has_sort && !p.a.has_sort;
        p.has_watermark = p.a.clock && p.b.clock && watermark_side_at(p.a.clock, 0) &&
                          watermark_side_at(p.b.clock, 0);
        p.timeline = compare_timelines(c, &p);
        p.shortens_within = !c->has_new_mapping && shape_shortens_within(&p.a, &p.b);
    }
    p.change = shape_change_of(&p.a, &p.b, c->has_new_mapping, has_new_keys(c, &p));
    p.is_unmarked = !p.is_same || (c->update->lose_marks >> output & 1);
    p.are_keyed_alike = p.timeline != TIMELINE_OTHER && p.a.keyed_count == p.b.keyed_count &&
                        !p.a.has_row_driven && !p.b.has_row_driven;
    for (size_t i = 0; p.are_keyed_alike && i < p.a.keyed_count; i++) {
        const struct op *x = p.a.keyed[i], *y = p.b.keyed[i];
        p.are_keyed_alike =
            x->kind == y->kind && x->own_time == y->own_time &&
            c->before.lineages[x->number].terms == c->after.lineages[y->number].terms;
    }
    return p;
}

bool pair_survives_fallback(const struct output_pair *p)
{
    return p->is_same && p->are_keyed_alike && p->a.holders == p->b.holders && p->a.windows > 0 &&
           !p->a.has_join && !p->a.has_union;
}

static bool has_only_an_opener(const struct shape *s)
{
    return s->opener && s->windows == 1 && s->keepers == 0 && !s->clock && !s->has_window_starts &&
           !s->has_union && !s->has_errors;
}

/* Other rows would open a stagger or MONOTONIC window at other times. So the new one gets only the rows
 * of the old one's open windows, if no other state needs the earlier results. */
static bool can_skip(const struct comparison *c, const struct output_pair *p)
{
    if (!has_only_an_opener(&p->a) || !has_only_an_opener(&p->b)) {
        return false;
    }
    const struct lineage *x = &c->before.lineages[p->a.opener->number];
    const struct lineage *y = &c->after.lineages[p->b.opener->number];
    return p->a.opener->kind == p->b.opener->kind && p->a.sources == p->b.sources &&
           x->terms == y->terms && x->out.tables == y->out.tables && !c->has_new_mapping;
}

struct plan_diff comparison_diff(const struct comparison *c)
{
    struct plan_diff diff = {.before.plan = c->before.plan, .after.plan = c->after.plan};
    memcpy(diff.before.tables, c->before.tables, sizeof(diff.before.tables));
    memcpy(diff.after.tables, c->after.tables, sizeof(diff.after.tables));
    diff.after.expired = c->update->body_after ? c->update->body_after->handover.expired : 0;
    return diff;
}

bool comparison_init(struct comparison *c, const struct handover_update *update,
                     struct arena *arena)
{
    *c = (struct comparison){
        .update = update,
        .before = shape_side_of(update->before, update->body_before, update->now_ms),
        .after = shape_side_of(update->after, update->body_after, update->now_ms),
        .has_new_mapping = shape_has_new_mapping(update->before, update->after),
        .may_fall_back = true,
        .may_skip = true};
    struct plan_diff diff = comparison_diff(c);
    bool is_traced = plan_diff(&diff, false);
    *arena = diff.arena;
    if (!is_traced) {
        return false;
    }
    c->before.lineages = diff.before.lineages;
    c->after.lineages = diff.after.lineages;
    c->pairing = pairing_find(&c->before, &c->after);
    const struct op *old_openers[PLAN_INPUTS_MAX], *new_openers[PLAN_INPUTS_MAX];
    for (size_t i = 0; i < update->after->output_count; i++) {
        const struct output_pair p = comparison_pair(c, i);
        c->may_fall_back &= p.timeline != TIMELINE_WIDER || pair_survives_fallback(&p);
        c->may_skip &= !p.b.opener || can_skip(c, &p);
        old_openers[i] = p.a.opener;
        new_openers[i] = p.b.opener;
        for (size_t k = 0; p.b.opener && k < i; k++) { /* an operator has one predecessor */
            c->may_skip &= new_openers[k] != p.b.opener || old_openers[k] == p.a.opener;
        }
    }
    return true;
}

bool pair_continues_watermark(const struct comparison *c, const struct output_pair *p)
{
    return p->has_watermark && compare_watermarks(c, p) != TIMELINE_OTHER;
}
