/* FLOOR, CEIL, STEP, EXTRACT and spans of time. */
#include "lib/sql/plan/call.h"

struct expression *call_with(struct expression *e, int64_t parameter)
{
    if (e) {
        e->parameter = parameter;
    }
    return e;
}

/* FLOOR and CEIL, of numbers and TO a unit of time. */
struct expression *call_floor(struct call *call, bool is_ceil)
{
    struct type type = call->arguments[0]->type;
    enum unit unit = call->node->unit;
    call->count = 1;
    if (unit == UNIT_NONE) {
        if (type_is_integer(type) || type.kind == TYPE_NULL) {
            return call->arguments[0];
        }
        if (!type_is_number(type)) {
            return call_refuse(call, "FLOOR(s.ROWTIME TO MINUTE)",
                               "rounding a time requires TO and a unit");
        }
        return call_correct_quotients(call) && call_as(call, 0, type_of(TYPE_DOUBLE), "this")
                   ? call_scalar(call, type_of(TYPE_DOUBLE),
                                 is_ceil ? scalar_ceil_double : scalar_floor_double)
                   : NULL;
    }
    if (!type_is_time(type) && type.kind != TYPE_INTERVAL) {
        return call_refuse(call,
                           "convert it: CAST(text AS TIMESTAMP), or TO_TIMESTAMP(milliseconds)",
                           "only times and intervals can be rounded TO a unit");
    }
    if (unit >= UNIT_MONTH) {
        int64_t months = unit == UNIT_MONTH ? 1 : 12;
        return call_with(call_scalar(call, type, scalar_floor_month), is_ceil ? -months : months);
    }
    return call_with(call_scalar(call, type, is_ceil ? scalar_ceil_step : scalar_floor_step),
                     unit_ms(unit));
}

struct expression *call_step(struct call *call)
{
    union cell step;
    struct type type = call->arguments[0]->type;
    if (call->count != 2 || !constant_of(call->arguments[1], &step)) {
        return call_refuse(call, "STEP(s.ROWTIME BY INTERVAL '10' SECOND)",
                           "STEP requires a constant after BY");
    }
    struct type by = call->arguments[1]->type;
    bool is_time = type_is_time(type) || type.kind == TYPE_INTERVAL;
    if (is_time != (by.kind == TYPE_INTERVAL) || (!is_time && !type_is_number(type))) {
        return call_refuse(call, "STEP(s.ROWTIME BY INTERVAL '10' SECOND)",
                           "BY takes an interval for times, and a number for numbers");
    }
    if (is_time || (type_is_integer(type) && type_is_integer(by))) {
        call->count = 1;
        return step.integer <= 0
                   ? call_refuse(call, NULL, "the step must be more than 0")
                   : call_with(call_scalar(call, type, scalar_floor_step), step.integer);
    }
    return call_as(call, 0, type_of(TYPE_DOUBLE), "this") &&
                   call_as(call, 1, type_of(TYPE_DOUBLE), "the step")
               ? call_scalar(call, type_of(TYPE_DOUBLE), scalar_step_double)
               : NULL;
}

struct expression *call_extract(struct call *call)
{
    static const char letters[] = {[UNIT_SECOND] = 's', [UNIT_MINUTE] = 'm', [UNIT_HOUR] = 'h',
                                   [UNIT_DAY] = 'd',    [UNIT_MONTH] = 'M',  [UNIT_YEAR] = 'y'};
    struct type type = call->arguments[0]->type;
    if (call->node->unit <= UNIT_MS || (!type_is_time(type) && type.kind != TYPE_INTERVAL)) {
        return call_refuse(call, "EXTRACT(HOUR FROM s.ROWTIME)",
                           "EXTRACT requires a date or time after FROM");
    }
    if (type.kind == TYPE_INTERVAL && call->node->unit >= UNIT_MONTH) {
        plan_warn(call->binder->planner->plan, call->node->place,
                  "write TIMESTAMPDIFF(YEAR, earlier, later), or MONTH",
                  "an interval has no years or months");
        if (call_is_corrected(call)) {
            return call_with(call_scalar(call, type_of(TYPE_BIGINT), scalar_extract), '0');
        }
    }
    struct type seconds = {.kind = TYPE_DOUBLE, .length = FRACTION_CUT};
    type = call->node->unit == UNIT_SECOND ? seconds : type_of(TYPE_BIGINT);
    return call_with(call_scalar(call, type, scalar_extract), letters[call->node->unit]);
}

/* (a - b) MINUTE: an interval that CAST counts in minutes. */
struct expression *call_span(struct call *call)
{
    struct type type = call->arguments[0]->type;
    if (type.kind != TYPE_INTERVAL || call->node->unit >= UNIT_MONTH) {
        return call_refuse(call, "(a - b) SECOND is the time between two timestamps",
                           "this is not an interval");
    }
    type.length = (uint32_t)unit_ms(call->node->unit);
    struct expression *e = expression_call(call->arena, type, run_coalesce, call->arguments, 1);
    return e;
}

/* Whether the call is only valid if its argument is an interval. `node` may be NULL. */
static bool takes_interval(const struct node *node)
{
    if (!node) {
        return false;
    }
    bool takes = node->unit != UNIT_NONE || is_call(node, "EPOCH SECONDS") ||
                 is_call(node, "EPOCH MILLISECONDS");
    for (size_t i = 0; i < node->arguments.count && !is_call(node, "*"); i++) {
        takes |= node->arguments.list[i]->type.kind == TYPE_INTERVAL;
    }
    return takes;
}

/* Release 1.0 always gave the interval, which counts seconds. */
struct expression *call_days(struct call *call, struct expression *interval)
{
    const struct binder *binder = call->binder;
    if (!interval || !binder->planner->is_standard || call->node->is_built_in ||
        takes_interval(binder->caller)) {
        return interval;
    }
    if (!call_is_corrected(call) || !correction_applies(binder->planner, CORRECTION_DAYS)) {
        if (binder->planner->script->scales_seconds) {
            binder->planner->plan->relies_on_old_rules =
                "its SQL may take a difference of dates for seconds, which would then count days";
        }
        return interval;
    }
    binder->planner->attempt->has_days = true;
    binder->planner->attempt->counts_seconds = binder->planner->script->counts_seconds;
    struct type whole = type_of(TYPE_BIGINT);
    interval->type = whole; /* milliseconds */
    struct expression *sides[] = {
        interval, expression_constant(call->arena, whole, (union cell){.integer = MS_DAY})};
    return expression_call(call->arena, whole, run_divide, sides, 2);
}

/* Where differences of dates count seconds it stays invalid, so a text that was valid keeps its meaning. */
bool call_adds_days(const struct call *call, char sign)
{
    const struct planner *planner = call->binder->planner;
    struct type left = call->arguments[0]->type, right = call->arguments[1]->type;
    return planner->is_standard && (planner->attempt->omitted & CORRECTION_DAYS) == 0 &&
           (((sign == '+' || sign == '-') && left.kind == TYPE_DATE && type_is_integer(right)) ||
            (sign == '+' && right.kind == TYPE_DATE && type_is_integer(left)));
}

struct expression *call_add_days(struct call *call, expression_fn *run)
{
    struct expression **days = &call->arguments[call->arguments[0]->type.kind == TYPE_DATE];
    struct type span = type_of(TYPE_INTERVAL);
    struct expression *factors[] = {
        expression_constant(call->arena, span, (union cell){.integer = MS_DAY}),
        expression_convert(call->arena, *days, type_of(TYPE_BIGINT))};
    call->binder->planner->attempt->adds_days = true;
    *days = expression_call(call->arena, span, run_multiply, factors, 2);
    return expression_call(call->arena, type_of(TYPE_DATE), run, call->arguments, 2);
}

static bool is_whole_days(const struct expression *interval)
{
    union cell ms;
    if (interval->run == run_multiply || interval->run == run_negate) {
        return is_whole_days(interval->arguments[0]);
    }
    return constant_of(interval, &ms) && ms.integer % MS_DAY == 0;
}

struct type call_moved_type(const struct call *call, size_t time, size_t interval)
{
    struct type type = call->arguments[time]->type;
    if (type.kind == TYPE_DATE && follows_flink(call->binder->planner)) {
        if (is_whole_days(call->arguments[interval])) {
            return type;
        }
        /* Not in TIMESTAMPADD, nor for the difference of two times, which Flink lacks. */
        if (call->node->written.size == 0 && call->arguments[interval]->run != run_subtract) {
            plan_note_difference(call->binder->planner, call->node->place,
                                 DIFFERENCE_DATE_PLUS_HOURS);
        }
    }
    return type.kind == TYPE_TIME ? type : type_of(TYPE_TIMESTAMP);
}

bool call_reads_fractions(const struct call *call)
{
    return follows_flink(call->binder->planner) && call->node->is_built_in &&
           (is_call(call->node, "CHAR_TO_TIMESTAMP") || is_call(call->node, "PARSE TIME"));
}
