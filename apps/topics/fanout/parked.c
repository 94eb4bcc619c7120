#include "apps/topics/fanout/parked.h"

#include "base/minmax.h"

/* The pause between probes doubles at first, and is then a tenth of the outage so far. */
enum { PROBE_MIN_MS = 250, PROBE_DOUBLED_MS = 4000, PROBE_PARTS = 10, PROBE_MAX_MS = 120000 };
/* The clock's steps grow with the spans, which bounds the scans' cost. */
enum { SPANS_PER_MS = 256 };

static uint64_t probe_pause_ms(uint64_t outage_ms)
{
    uint64_t most = min_u64(max_u64(outage_ms / PROBE_PARTS, PROBE_DOUBLED_MS), PROBE_MAX_MS);
    return min_u64(max_u64(outage_ms, PROBE_MIN_MS), most);
}

static uint64_t next_step_ms(const struct fanout_parked *parked)
{
    return parked->clock_ms + parked->spans.count / SPANS_PER_MS;
}

static uint64_t due_in(const struct fanout_parked *parked, const struct fanout_scan *scan,
                       const struct span *span)
{
    bool is_held = span->is_kept || (span->retries > 0 && parked_is_away(parked));
    if (scan == &parked->held) {
        return is_held ? span->due_ms : FANOUT_NONE;
    }
    return is_held ? span->expires_ms : span->due_ms;
}

/* A scan goes round by offset, so that the log is read in order and every span gets its turn. */
static bool find(struct fanout_parked *parked, struct fanout_scan *scan, uint64_t by_ms)
{
    if (scan->due_ms > by_ms) {
        return false;
    }
    const struct spans *spans = &parked->spans;
    uint64_t earliest_ms = FANOUT_NONE;
    for (uint32_t i = 0, first = spans_find(spans, scan->offset); i < spans->count; i++) {
        const struct span *span = &spans->items[(first + i) % spans->count];
        earliest_ms = min_u64(earliest_ms, due_in(parked, scan, span));
        if (earliest_ms <= by_ms) {
            parked->wanted = span->from;
            scan->offset = span->from + 1;
            return true;
        }
    }
    scan->due_ms = earliest_ms;
    return false;
}

static void choose(struct fanout_parked *parked)
{
    uint32_t at = spans_find(&parked->spans, parked->wanted);
    if (at < parked->spans.count && parked->spans.items[at].from == parked->wanted) {
        return;
    }
    uint64_t held_ms =
        min_u64(parked->clock_ms, parked->may_probe ? FANOUT_NONE : parked->accepted_ms);
    if (!find(parked, &parked->timed, parked->clock_ms) && !find(parked, &parked->held, held_ms)) {
        parked->wanted = FANOUT_NONE;
        parked->may_probe = false;
    }
}

static void rescan(struct fanout_parked *parked)
{
    parked->timed.due_ms = parked->held.due_ms = 0;
}

void parked_add(struct fanout_parked *parked, struct span span, uint32_t spans_max)
{
    spans_add(&parked->spans, span);
    const struct span *added = &parked->spans.items[spans_find(&parked->spans, span.from)];
    parked->timed.due_ms = min_u64(parked->timed.due_ms, due_in(parked, &parked->timed, added));
    parked->held.due_ms = min_u64(parked->held.due_ms, due_in(parked, &parked->held, added));
    if (parked->spans.count > spans_max) {
        spans_coarsen(&parked->spans, spans_max - spans_max / 8);
        rescan(parked);
    }
    choose(parked);
}

void parked_take(struct fanout_parked *parked, struct fanout_item *item)
{
    const struct span *span = &parked->spans.items[spans_find(&parked->spans, parked->wanted)];
    item->retries = span->retries;
    item->trials = span->trials;
    item->is_kept = span->is_kept;
    item->is_trial = span->is_kept && span->due_ms <= parked->accepted_ms;
    parked->may_probe = false;
    (void)parked_skip(parked, parked->wanted, parked->wanted + 1);
}

bool parked_skip(struct fanout_parked *parked, uint64_t from, uint64_t to)
{
    bool has_changed = spans_remove(&parked->spans, from, to);
    choose(parked);
    return has_changed;
}

void parked_tick(struct fanout_parked *parked, uint64_t now_ms, bool is_quiet)
{
    if (now_ms >= next_step_ms(parked)) {
        parked->clock_ms = now_ms;
    }
    if (is_quiet && parked->clock_ms >= max_u64(parked->probe_ms, parked->held.due_ms)) {
        parked->may_probe = true;
        parked->probe_ms =
            now_ms + probe_pause_ms(parked->is_failing ? now_ms - parked->failing_ms : 0);
    }
    choose(parked);
}

uint64_t parked_due_ms(const struct fanout_parked *parked, bool is_quiet)
{
    if (parked->spans.count == 0 || parked->wanted != FANOUT_NONE) {
        return FANOUT_NONE;
    }
    uint64_t held_ms = parked->held.due_ms;
    if (held_ms > parked->accepted_ms) {
        held_ms = is_quiet ? max_u64(held_ms, parked->probe_ms) : FANOUT_NONE;
    }
    return max_u64(min_u64(parked->timed.due_ms, held_ms), next_step_ms(parked));
}

static void set_away_failures(struct fanout_parked *parked, uint32_t count)
{
    bool was_away = parked_is_away(parked);
    parked->away_failures = (uint32_t)min_u64(count, FANOUT_AWAY_FAILURES);
    if (parked_is_away(parked) != was_away) {
        rescan(parked);
    }
}

void parked_note_failure(struct fanout_parked *parked, uint64_t now_ms, bool is_away)
{
    if (!parked->is_failing) {
        parked->is_failing = true;
        parked->failing_ms = now_ms;
        parked->probe_ms = now_ms + PROBE_MIN_MS;
    }
    set_away_failures(parked, is_away ? parked->away_failures + 1 : 0);
}

void parked_note_done(struct fanout_parked *parked, uint64_t now_ms, bool is_delivered)
{
    set_away_failures(parked, 0);
    parked->probe_ms = now_ms;
    if (is_delivered) {
        parked->is_failing = false;
        parked->accepted_ms = now_ms;
    }
}
