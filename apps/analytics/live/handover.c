#include "apps/analytics/live/handover.h"

#include <stdio.h>

#include "apps/analytics/live/comparison.h"
#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/retired.h"
#include "base/cleanup.h"
#include "lib/sql/operator/lineage.h"

enum { GENERATION_BYTES = 12 };

/* Whether the new clock starts where the old one stopped. A new filter before it may be meant to remove
 * a row that had set it too far ahead. */
static bool continues_clock(const struct comparison *c, const struct output_pair *p)
{
    if (p->timeline == TIMELINE_OTHER || !p->b.clock || !p->b.clock->kind->advance) {
        return false;
    }
    return p->has_watermark ? p->timeline == TIMELINE_SAME || !c->may_fall_back
                            : p->a.front == p->b.front;
}

/* Whether all that the new version emits before the update is either closed or flow.is_overdue. */
static bool closes_alike(const struct output_pair *p)
{
    return p->are_keyed_alike && (p->has_watermark || !p->a.clock) &&
           (p->a.holders == p->b.holders ||
            (p->a.windows == p->a.keyed_count && p->b.windows == p->b.keyed_count));
}

/* Otherwise: how long before the old version's last row the new one may emit records that were still
 * held. 1: at the time of that row. */
static int64_t overlap_ms(const struct output_pair *p)
{
    const struct shape *a = &p->a, *b = &p->b;
    if (a->holders == b->holders && a->has_window_starts == b->has_window_starts && !a->overtakes) {
        return 0;
    }
    if (a->overtakes || a->windows > 1 || a->has_window_starts || b->has_window_starts) {
        return a->window_ms + b->window_ms + 1;
    }
    return a->windows > 0 && (b->windows == 0 || b->overtakes || b->has_rising);
}

/* ---- for whoever updates ---- */

/* Whether handover_close() leaves no result to be repeated. */
static bool is_exact(const struct comparison *c, const struct output_pair *p)
{
    const struct shape *a = &p->a, *b = &p->b;
    if (b->opener && c->may_skip) {
        return c->update->has_snapshots;
    }
    if (!c->update->has_snapshots || p->timeline == TIMELINE_OTHER || a->has_stagger ||
        shape_changes_branches(a, b)) {
        return false;
    }
    for (size_t i = 0; i < a->keyed_count; i++) {
        bool stores_start = c->before.plan->rules != SQL_RULES_1 && !c->update->lacks_starts;
        if (shape_is_session(a->keyed[i]) && !stores_start) {
            return false;
        }
    }
    bool keeps_time =
        p->has_watermark || !a->clock || (continues_clock(c, p) && a->gates == b->gates);
    return keeps_time && (closes_alike(p) ||
                          (overlap_ms(p) <= 1 && b->keyed_count == 0 && !shape_regroups(a, b)));
}

/* By shard, an output without state has other producer identities than one with state. */
static bool loses_marks(const struct comparison *c, const struct output_pair *p)
{
    const struct definition_body *body = c->update->body_after;
    return body && body->by_shard && p->a.windows > 0 && p->b.windows == 0 && p->b.keepers == 0;
}

/* Unless handover_close() or a drain prevents it. */
static bool may_repeat(const struct comparison *c, const struct output_pair *p)
{
    return p->old != SIZE_MAX &&
           (p->change.repeats || (p->change.rewinds && (p->is_unmarked || loses_marks(c, p))));
}

/* Whether a rebuild may give a window or watermark the records that an earlier drain has emitted. */
static bool refills_drained(const struct comparison *c, const struct plan_diff *diff,
                            const struct output_pair *p, const struct plan_output *output)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    bool refills = p->a.windows > 0 && p->b.windows == 0; /* it would write the records */
    if (!c->update->follows_drain || (p->a.windows == 0 && !p->a.holds_open)) {
        return false;
    }
    shape_mark_feeders(diff->after.plan, output, 1, feeds);
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        refills |= feeds[i] != 0 && !own->other && own->op->kind->finish;
    }
    return refills;
}

/* Whether a rebuild without the old snapshot may reject rows that the old version still held. */
static bool may_reject_held(const struct output_pair *p)
{
    return p->change.rewinds && p->change.adds_late_rows && p->b.clock_count > 0;
}

/* A clock that has a predecessor does not pass the rows that this had buffered. */
static bool adds_late_rows(const struct comparison *c, const struct output_pair *p)
{
    return p->change.rewinds && p->change.adds_late_rows &&
           !(c->update->has_snapshots && (p->has_watermark || p->shortens_within) &&
             p->timeline != TIMELINE_OTHER);
}

/* Whether it writes no row in another output's rewind. */
static bool ignores_rewind(const struct output_pair *p, bool is_updating)
{
    return !is_updating && !p->change.rewinds && (p->old != SIZE_MAX || p->is_returning);
}

/* Whether it has no marks that would hide those rows. */
static bool repeats_in_rewind(const struct output_pair *p, bool is_updating)
{
    return ignores_rewind(p, is_updating) && (p->is_unmarked || p->change.renews);
}

/* Earlier needs stay, since no worker may have taken the last update yet. */
static void add_needs(struct handover *handover, const struct output_pair *p, int64_t now_ms)
{
    handover->reread_ms = p->change.rereads ? now_ms : handover->reread_ms;
    if (p->change.rewinds) {
        handover->rewind_ms = now_ms;
        handover->held_ms = p->a.held_ms > handover->held_ms ? p->a.held_ms : handover->held_ms;
        handover->holds_open |= p->a.holds_open;
    }
}

static void add_history(struct transition *out, const struct output_pair *p, uint32_t bit)
{
    const struct shape *a = &p->a, *b = &p->b;
    if (a->clock && b->within_ms > a->within_ms) {
        out->delayed |= bit;
    }
    if ((a->keyed_count > 0 && b->keyed_count > 0 && b->window_ms > a->window_ms) ||
        (a->has_gates && b->has_gates && a->gates != b->gates)) {
        out->extended |= bit;
    }
}

static bool is_plain(const struct shape *s)
{
    return s->windows == 0 && s->keepers == 0 && !s->clock;
}

/* Unless the new version emits the errors of the drain, the old one writes them. */
static void route_drained_errors(const struct comparison *c, const struct error_outputs *errors,
                                 struct drain *drain)
{
    const struct plan *old = c->update->before;
    drain->defers_errors = c->update->after->has_state && errors->all != errors->plain;
    for (size_t i = 0; !drain->defers_errors && i < old->output_count; i++) {
        const struct shape shape = shape_of(&c->before, &old->outputs[i]);
        drain->old_outputs |= (uint32_t)(shape.has_errors && shape.windows == 0 && !shape.clock)
                              << i;
    }
}

/* A drained output is not checked, so it must rewind if its drain is cancelled. */
static void plan_checks(const struct comparison *c, const struct plan_diff *diff,
                        struct transition *out)
{
    out->checkable =
        mismatch_find(diff, out->checks, UINT32_MAX, EVIDENCE_NONE, (struct row_errors){0});
    out->checked = out->checkable & ~(out->drain.outputs | out->drain.cancelled);
    out->foreseen = mismatch_find(diff, out->checks, out->checked, EVIDENCE_TEXTS,
                                  (struct row_errors){.before_update = c->update->has_errors});
    for (size_t i = 0; i < c->after.plan->output_count; i++) {
        if ((out->checkable & ~out->checked) >> i & 1) {
            struct output_pair p = comparison_pair(c, i);
            out->checks[i].rewinds = p.change.rewinds = p.change.rereads = true;
            add_needs(&out->needs, &p, c->update->now_ms);
        }
    }
}

static bool find_transition(const struct comparison *c, struct transition *out)
{
    struct plan *old = c->update->before, *plan = c->update->after;
    struct drain_output outputs[PLAN_INPUTS_MAX] = {0};
    struct plan_diff diff = comparison_diff(c);
    uint32_t rewinding = 0, unmarked = 0, existing = 0, plain = 0, errors = 0;
    bool is_traced = plan_diff(&diff, true), may_reject = false;
    *out = (struct transition){.pairing = c->pairing,
                               .reroutes = is_traced && drain_finds_rerouting(&diff, &c->pairing)};
    bool changes_state = diff.dropped + diff.rebuilt > 0 || out->reroutes;
    for (size_t i = 0; is_traced && i < plan->output_count; i++) {
        const struct output_pair p = comparison_pair(c, i);
        bool is_updating = plan->streams[plan->outputs[i].stream].is_updating;
        bool moves_results = !is_updating && shape_moves_results(&p.a, &p.b);
        bool overlaps = old->has_state ? may_repeat(c, &p) : p.old != SIZE_MAX && p.b.delays_rows;
        bool repeats = moves_results || (overlaps && !is_updating && changes_state);
        bool refills = !is_updating && refills_drained(c, &diff, &p, &plan->outputs[i]);
        bool is_mismatched = c->update->mismatched >> i & 1;
        bool rewinds = p.change.rewinds || is_mismatched; /* unless it is drained */
        bool is_inexact = refills || is_mismatched || (repeats && !is_exact(c, &p));
        out->checks[i] = (struct output_check){is_updating ? SIZE_MAX : p.old, p.change.rewinds};
        /* A plan without state has no migration, in which some outputs could rewind and others not. */
        outputs[i] = (struct drain_output){
            .old = p.old,
            .is_inexact = plan->has_state ? is_inexact : p.change.rewinds,
            .continues_watermark = pair_continues_watermark(c, &p) && !c->update->follows_drain,
            .moves_results = moves_results,
            .may_rewind = p.has_moved && rewinds,
            .must_stay_whole = is_updating && p.b.windows > 0};
        /* To delete the keys that leave, the state must have all that the old version has put. */
        bool deletes = (diff.restated >> i & 1) && p.old != SIZE_MAX &&
                       old->streams[old->outputs[p.old].stream].upsert;
        out->needs_snapshot |= (uint32_t)(repeats || is_inexact || deletes || p.shortens_within)
                               << i;
        out->changes_marks |= p.is_same && old->streams[old->outputs[p.old].stream].op->has_state !=
                                               plan->streams[plan->outputs[i].stream].op->has_state;
        out->reroutes |= moves_results;
        out->repeating |= (uint32_t)is_inexact << i;
        out->reopening |= (uint32_t)retired_is_behind(c, &diff, i, &p) << i;
        add_history(out, &p, (uint32_t)!is_updating << i);
        rewinding |= (uint32_t)rewinds << i;
        add_needs(&out->needs, &p, c->update->now_ms);
        may_reject |= may_reject_held(&p);
        out->rejecting |= (uint32_t)adds_late_rows(c, &p) << i;
        unmarked |= (uint32_t)repeats_in_rewind(&p, is_updating) << i;
        out->unwindowed |= (uint32_t)(p.a.windows > 0 && p.b.windows == 0 && !is_updating) << i;
        plain |= (uint32_t)(is_plain(&p.a) && is_plain(&p.b)) << i;
        existing |= (uint32_t)p.a.has_errors << i;
        errors |= (uint32_t)p.b.has_errors << i;
    }
    out->errors = (struct error_outputs){errors, errors & existing, errors & plain,
                                         is_traced && drain_errors_reach_kept_state(&diff)};
    out->needs_snapshot |= out->needs_snapshot != 0 || (may_reject && changes_state) ? errors : 0;
    out->needs_snapshot |= rewinding != 0 && changes_state ? unmarked : 0;
    if (out->needs_snapshot && c->update->has_snapshots) {
        drain_plan(&diff, outputs, &out->drain);
    }
    out->rewinds = (rewinding & ~out->drain.outputs) != 0;
    if (out->rewinds && !plan->has_state) {
        out->drain = (struct drain){0};
    }
    out->repeating = (out->repeating & ~out->drain.outputs) | out->drain.overlapping;
    if (out->drain.outputs != 0) {
        route_drained_errors(c, &out->errors, &out->drain);
    }
    if (is_traced) {
        plan_checks(c, &diff, out);
    }
    arena_release(&diff.arena);
    return is_traced;
}

/* Whether a new tumbling or hopping window may begin before the old version's last row: from 10 to 30
 * seconds it may, but not from 30 to 10. */
static bool recounts(const struct plan *old, const struct output_pair *p)
{
    const struct shape *a = &p->a, *b = &p->b;
    if (p->old == SIZE_MAX || old->streams[old->outputs[p->old].stream].is_updating ||
        p->has_moved || a->holders == b->holders || b->windows != 1 ||
        b->keyed_count + b->delayers > 0 || b->window_ms == 0) {
        return false;
    }
    return a->window_ms == 0 || a->window_ms % b->window_ms != 0 ||
           (a->first_end_ms - b->first_end_ms) % b->window_ms != 0;
}

static void warn(const struct comparison *c, const struct output_pair *p, bool is_drained,
                 bool repeats, struct place place, struct sql_errors *warnings)
{
    static const char hint[] =
        "filters and joins that come after the SELECT that sets event time cannot move it";
    bool is_unbounded = p->timeline == TIMELINE_OTHER && p->change.rewinds && p->a.holds_open;
    if (is_drained) {
        const struct bytes former =
            p->has_moved ? c->update->before->outputs[p->old].target : bytes_of("", 0);
        sql_error_add(
            warnings, place, p->change.has_new_front ? hint : NULL,
            "warning: the update drains this output%s%.*s: changed windows close early with the "
            "records that they have, %s",
            p->has_moved ? " into the stream " : "", NAME_ARGUMENTS(former),
            repeats ? "but those in shared or kept state may be in rows of both versions"
                    : "and the new ones start empty");
    } else if (repeats || (may_repeat(c, p) && !is_exact(c, p))) {
        sql_error_add(warnings, place, p->change.has_new_front ? hint : NULL,
                      "warning: the update may change this output's times or windows; to lose no "
                      "record, %s may be in rows of both versions",
                      is_unbounded ? "any that the input retains" : "the most recent ones");
    } else if (recounts(c->update->before, p)) {
        sql_error_add(
            warnings, place, "to avoid that, write the new version to a new stream",
            "warning: the first new window is whole, so it may count again the records of rows that are already written");
    }
    if (p->timeline == TIMELINE_WIDER && !pair_survives_fallback(p)) {
        sql_error_add(
            warnings, place, "read an input that lags behind in an application of its own",
            "warning: the added input shares this output's watermark, so its rows are late until they reach that time");
    }
}

/* Returns the output's generation. One that may mismatch needs new marks for the rewind of plan_checks(). */
static uint32_t plan_output(const struct comparison *c, const struct output_pair *p, size_t output,
                            const struct transition *transition, struct handover *handover)
{
    const struct handover_update *update = c->update;
    bool may_mismatch = update->has_snapshots && (transition->checkable >> output & 1);
    bool falls_back = p->timeline == TIMELINE_WIDER && c->may_fall_back;
    bool renews =
        ((p->change.renews || may_mismatch) && !falls_back) || (update->restated >> output & 1);
    add_needs(handover, p, update->now_ms);
    if (p->old != SIZE_MAX && p->change.adds_late_rows) {
        handover->mixed_ms = update->now_ms;
    }
    return !p->is_same ? retired_generation(c, handover, output, p)
           : renews    ? update->version
                       : handover_generation(handover->generations, p->old);
}

bool handover_plan(const struct handover_update *update, struct handover *handover,
                   struct transition *transition, struct sql_errors *warnings)
{
    struct plan *plan = update->after;
    AUTO(arena_release) struct arena arena = {0};
    struct comparison c;
    uint32_t *generations = arena_take(&plan->arena, (plan->output_count + 1) * sizeof(uint32_t));
    char *text = arena_take(&plan->arena, (plan->output_count + 1) * GENERATION_BYTES);
    bool repeats_errors = false, may_reject = false;
    size_t size = 0;
    if (!generations || !text || !comparison_init(&c, update, &arena) ||
        !find_transition(&c, transition)) {
        return false;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct output_pair p = comparison_pair(&c, i);
        bool is_drained = transition->drain.outputs >> i & 1;
        warn(&c, &p, is_drained && p.old != SIZE_MAX, transition->repeating >> i & 1,
             plan->outputs[i].target_place, warnings);
        generations[i] = plan_output(&c, &p, i, transition, handover);
        if (transition->reopening >> i & 1) {
            sql_error_add(
                warnings, plan->outputs[i].target_place, NULL,
                "warning: this output is added again and may reopen its windows, so records may be in rows of both versions");
        }
        repeats_errors |= !is_drained && adds_late_rows(&c, &p);
        may_reject |= transition->needs_snapshot && may_reject_held(&p);
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        bool renews = (repeats_errors || may_reject) && shape_of(&c.after, output).has_errors;
        generations[i] = renews ? update->version : generations[i];
        /* The worker skips a drain that would overlap if its outputs are empty. */
        if (renews && (repeats_errors || (transition->repeating && transition->rejecting))) {
            sql_error_add(
                warnings, output->target_place, NULL,
                "warning: rows buffered by the old version may be late for the new one; %s",
                update->has_snapshots
                    ? "if their errors cannot be told from earlier ones, the application waits for --accept-repeats"
                    : "to report each of them, errors from shortly before the update may be repeated");
        }
        size += (size_t)snprintf(text + size, GENERATION_BYTES, "%u,", generations[i]);
    }
    handover->mixed_ms = inputs_differ(update->before, plan) ? update->now_ms : handover->mixed_ms;
    handover->retired = retired_update(&c, handover);
    handover->generations = bytes_of(text, size);
    return !plan->arena.failed;
}

/* ---- for workers ---- */

bool handover_transition(const struct handover_update *update, struct transition *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct comparison c;
    return comparison_init(&c, update, &arena) && find_transition(&c, out);
}

void handover_cancel_drain(struct transition *transition)
{
    struct transition left = {.pairing = transition->pairing,
                              .drain.cancelled = transition->drain.cancelled,
                              .drain.earlier = transition->drain.earlier,
                              .delayed = transition->delayed,
                              .extended = transition->extended,
                              .checked = transition->checked};
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        left.checks[i] = transition->checks[i];
        left.drain.cancelled |= transition->drain.outputs & (uint32_t)left.checks[i].rewinds << i;
    }
    *transition = left;
}

/* Returns the time that the old clock had reached. */
static int64_t link_predecessors(const struct output_pair *p, int64_t arrival_ms)
{
    struct progress clock = {arrival_ms, arrival_ms};
    if (p->a.clock) {
        (void)operator_since(p->a.clock, &clock);
    }
    if (p->has_watermark || p->shortens_within) {
        p->b.clock->predecessor = p->a.clock;
        p->b.clock->predecessor_ms = clock.low;
    }
    for (size_t i = 0; p->are_keyed_alike && i < p->b.keyed_count; i++) {
        p->b.keyed[i]->predecessor = p->a.keyed[i];
        p->b.keyed[i]->predecessor_ms = p->a.keyed[i]->own_time ? clock.low : arrival_ms;
    }
    return clock.low;
}

/* `last_ms`: the time of the old version's last row. */
static int64_t closed_until(const struct output_pair *p, int64_t last_ms)
{
    if (closes_alike(p)) {
        return TIME_NEVER;
    }
    for (size_t i = 0; i < p->a.keyed_count; i++) {
        int64_t start =
            shape_is_session(p->a.keyed[i]) ? session_oldest_start(p->a.keyed[i]) : TIME_NEVER;
        last_ms = start < last_ms ? start : last_ms;
    }
    return time_before(last_ms, overlap_ms(p));
}

static struct closed_output close_drained(const struct comparison *c, size_t output)
{
    const struct handover_update *update = c->update;
    const struct output_pair p = comparison_pair(c, output);
    struct closed_output closed = {.stream = update->after->outputs[output].stream,
                                   .until_ms = TIME_NEVER,
                                   .is_drained = true};
    if (pair_continues_watermark(c, &p)) {
        closed.clock = p.b.clock;
        closed.clock_ms = link_predecessors(&p, update->now_ms);
    }
    return closed;
}

/* For an output that may yet emit rows with the time of its last one. Its rebuild may have counted fewer
 * such rows, and the old marks would then hide them. */
static void keep_marks(const struct handover_update *update, const struct output_pair *p,
                       size_t output, struct closed_output *closed)
{
    closed->old_stream = update->before->outputs[p->old].stream;
    closed->keeps_marks = handover_generation(update->body_before->handover.generations, p->old) ==
                          handover_generation(update->body_after->handover.generations, output);
}

bool handover_close(const struct handover_update *update, const struct drain *drain,
                    const int64_t *last_ms, struct closed_results *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct comparison c;
    *out = (struct closed_results){.time_ms = update->now_ms};
    if (!comparison_init(&c, update, &arena)) {
        return false;
    }
    for (size_t i = 0; i < update->after->output_count; i++) {
        size_t stream = update->after->outputs[i].stream;
        const struct output_pair p = comparison_pair(&c, i);
        bool is_updating = update->after->streams[stream].is_updating;
        bool is_cancelled = drain->cancelled >> i & 1;
        bool is_silent = ignores_rewind(&p, is_updating) && !is_cancelled;
        if (drain->outputs >> i & 1) {
            out->outputs[out->count++] = close_drained(&c, i);
        } else if (p.b.opener && c.may_skip) {
            p.b.opener->predecessor = p.a.opener;
            p.b.opener->predecessor_ms = update->now_ms;
            p.b.opener->skips_closed_rows = true;
            out->outputs[out->count++] = (struct closed_output){.stream = stream,
                                                                .until_ms = INT64_MIN,
                                                                .regroups = true,
                                                                .held_after_ms = INT64_MIN};
        } else if (p.timeline != TIMELINE_OTHER) {
            out->outputs[out->count++] = (struct closed_output){
                .stream = stream,
                .until_ms = is_silent && p.a.has_row_driven
                                ? TIME_NEVER
                                : closed_until(&p, last_ms[update->before->outputs[p.old].stream]),
                .clock = continues_clock(&c, &p) ? p.b.clock : NULL,
                .clock_ms = link_predecessors(&p, update->now_ms),
                .writes_all = is_cancelled,
                .regroups = p.a.holders != p.b.holders,
                .held_after_ms = time_before(shape_open_since(&p.a), overlap_ms(&p))};
        } else if (is_silent) {
            out->outputs[out->count++] =
                (struct closed_output){.stream = stream, .until_ms = TIME_NEVER};
        }
        bool may_tie = p.a.has_row_driven || (p.a.overtakes && p.timeline == TIMELINE_SAME);
        if (p.is_same && ((drain->outputs >> i & 1) || (is_silent && may_tie))) {
            keep_marks(update, &p, i, &out->outputs[out->count - 1]);
        }
    }
    return true;
}
