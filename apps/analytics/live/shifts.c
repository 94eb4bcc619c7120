#include "apps/analytics/live/shifts.h"

#include "apps/analytics/live/drain.h"
#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/pauses.h"
#include "lib/sql/operator/standard.h"

/* The first records may be late ones, or those of a shard that lags in event time. */
enum { FIRST_RECORDS_MS = 10 * MS_SECOND };

static bool is_watched(struct op *op)
{
    return shape_is_stagger(op) && stagger_pauses(op)->is_active;
}

/* What lies between the inputs and a window. */
struct upstream {
    int64_t delay_ms;     /* for which it may hold a row */
    struct op *watermark; /* NULL: the window follows none */
};

static struct upstream upstream_of(const struct plan *plan, const struct op *window,
                                   int64_t time_ms)
{
    struct upstream found = {0};
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        bool follows[PLAN_OPERATORS_MAX] = {0};
        operator_each_reader(op, drain_mark_downstream, follows);
        if (op->kind->finish && follows[window->number]) {
            found.delay_ms += operator_reach(op, time_ms);
            found.watermark =
                window->follows_watermark && watermark_side_at(op, 0) ? op : found.watermark;
        }
    }
    return found;
}

void shifts_watch(struct shifts *s, struct plan *plan, int64_t from_ms, uint64_t emptied)
{
    *s = (struct shifts){.plan = plan, .from_ms = from_ms};
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        if (shape_is_stagger(op) && !(emptied & past_drain_bit(plan, op))) {
            pauses_start(stagger_pauses(op),
                         op->own_time ? TIME_NEVER
                                      : from_ms + upstream_of(plan, op, from_ms).delay_ms);
        }
    }
}

bool shifts_are_complete(struct shifts *s, int64_t time_ms)
{
    if (s->plan && s->complete_ms == 0) {
        s->complete_ms = (time_ms > s->from_ms ? time_ms : s->from_ms) + FIRST_RECORDS_MS;
    }
    return s->plan && time_ms >= s->complete_ms;
}

void shifts_mark_complete(struct shifts *s)
{
    for (size_t i = 0; i < s->plan->operator_count; i++) {
        struct op *op = s->plan->operators[i];
        if (!is_watched(op) || !op->own_time) {
            continue;
        }
        const struct upstream upstream = upstream_of(s->plan, op, s->complete_ms);
        struct pauses *pauses = stagger_pauses(op);
        pauses->complete_ms = upstream.watermark ? watermark_latest(upstream.watermark) : INT64_MIN;
        pauses->margin_ms = upstream.delay_ms + 1;
    }
    s->complete_ms = TIME_NEVER;
}

/* The window has had all rows before this time. */
static int64_t window_clock(const struct plan *plan, struct op *window, int64_t position_ms)
{
    const struct upstream upstream = upstream_of(plan, window, position_ms);
    struct progress progress = {window->own_time ? INT64_MIN : position_ms, position_ms};
    if (upstream.watermark) {
        (void)operator_since(upstream.watermark, &progress);
    }
    int64_t passed = time_before(progress.low, upstream.delay_ms),
            told = stagger_pauses(window)->clock_ms;
    return passed > told ? passed : told;
}

/* Of a later window: whether it may hold rows up to this time, however far the clock is. */
static bool may_stay_open(struct op *op, int64_t time_ms)
{
    if (shape_is_stagger(op)) {
        return true; /* its own windows are then shifted */
    }
    if (!op->has_moving_ends && (!op->own_time || op->follows_watermark)) {
        return false;
    }
    int64_t since = shape_holds_since(op);
    return since == TIME_NEVER ? op->own_time && !op->follows_watermark : since <= time_ms;
}

static bool may_be_held(const struct plan *plan, struct op *window, int64_t clock_ms)
{
    bool follows[PLAN_OPERATORS_MAX] = {0}, is_retimed[PLAN_OPERATORS_MAX] = {0};
    int64_t until_ms = stagger_pauses(window)->shifted_until_ms;
    operator_each_reader(window, drain_mark_downstream, follows);
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        until_ms += follows[i] && op->kind->finish ? operator_reach(op, clock_ms) : 0;
        if (follows[i] && (op->has_moving_ends || (op->sets_time && !op->gives_window_starts))) {
            operator_each_reader(op, drain_mark_downstream, is_retimed);
        }
    }
    bool is_held = until_ms >= clock_ms;
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        is_held |= follows[i] && op->kind->finish &&
                   (is_retimed[i] || (shape_is_window(op) && may_stay_open(op, until_ms)));
    }
    return is_held;
}

uint32_t shifts_finish(struct shifts *s, int64_t position_ms)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    if (!s->plan) {
        return 0;
    }
    shape_mark_all_feeders(s->plan, feeds);
    for (size_t i = 0; i < s->plan->operator_count; i++) {
        struct op *op = s->plan->operators[i];
        if (is_watched(op)) {
            struct pauses *pauses = stagger_pauses(op);
            bool differs = pauses->shifted_until_ms != INT64_MIN &&
                           may_be_held(s->plan, op, window_clock(s->plan, op, position_ms));
            pauses_release(pauses);
            pauses->may_be_shifted = differs;
            outputs |= differs ? feeds[i] : 0U;
        }
    }
    *s = (struct shifts){0};
    return outputs;
}

bool shifts_concern(struct op *op)
{
    return shape_is_stagger(op) && stagger_pauses(op)->may_be_shifted;
}
