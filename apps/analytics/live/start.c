#include "apps/analytics/live/start.h"

#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/temporal.h"
#include "lib/sql/plan/partition.h"

static bool keeps_table(const struct op *op)
{
    return op->held || op->table || operator_is_temporal(op);
}

static bool remembers_output(const struct plan *plan, const struct op *op)
{
    bool does = false;
    for (size_t i = 0; i < plan->stream_count; i++) {
        does |= plan->streams[i].upsert == op;
    }
    return does;
}

enum start_need start_need_of(const struct plan *plan, struct op *op)
{
    if (op->kind->takes_any_order || op->sets_time || keeps_table(op) ||
        remembers_output(plan, op)) {
        return NEEDS_NOTHING;
    }
    const int64_t reach_ms = operator_reach(op, 0);
    return op->has_moving_ends                            ? NEEDS_OPENING
           : op->expiries && reach_ms == REACH_OF_ROWS_MS ? NEEDS_ROWS
           : reach_ms > 1                                 ? NEEDS_LENGTH
           : op->is_open_ended                            ? NEEDS_ALL
                                                          : NEEDS_NOTHING;
}

struct filling {
    bool *filled;
    const struct op *giver;
};

static void take_filled(struct op *reader, void *context)
{
    const struct filling *f = context;
    f->filled[f->giver->number] |= f->filled[reader->number];
}

void start_mark_filled(const struct plan *plan, bool out[PLAN_OPERATORS_MAX])
{
    struct op *order[PLAN_OPERATORS_MAX];
    for (size_t i = plan_sort_operators(plan, order); i-- > 0;) {
        struct op *op = order[i];
        const enum start_need need = start_need_of(plan, op);
        out[op->number] = keeps_table(op) || (need != NEEDS_NOTHING && need != NEEDS_ALL);
        operator_each_reader(op, take_filled, &(struct filling){out, op});
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        out[i] |= plan->operators[i]->sets_time;
    }
}

void start_hold_totals(struct plan *plan, bool holds)
{
    bool filled[PLAN_OPERATORS_MAX] = {0};
    start_mark_filled(plan, filled);
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        op->awaits_start = holds && !filled[i] && op->is_open_ended;
    }
}

/* ---- expired records ---- */

/* Of the rows that an operator gets, and then of those that it gives. */
struct wholeness {
    int64_t from_ms; /* in their own time: none is missing from then on */
    bool is_windowed;
};

struct cutting {
    struct wholeness *all;
    struct wholeness given;
};

static void pass_wholeness(struct op *reader, void *context)
{
    const struct cutting *c = context;
    struct wholeness *own = &c->all[reader->number];
    own->from_ms = c->given.from_ms > own->from_ms ? c->given.from_ms : own->from_ms;
    own->is_windowed |= c->given.is_windowed;
}

/* The earliest time of a result that needs no row before `from_ms`. With windows of a minute and rows
 * from 10:00:30 on, that is 10:01:00.001, since a window's result has the time of its end. */
static int64_t first_whole(struct op *op, int64_t from_ms)
{
    int64_t low = from_ms, high = from_ms + operator_reach(op, from_ms) + 1;
    while (low < high) {
        const int64_t middle = low + (high - low) / 2;
        const bool is_whole = operator_oldest_start(op, middle - 1) >= from_ms;
        low = is_whole ? low : middle + 1;
        high = is_whole ? middle : high;
    }
    return low;
}

void start_find_cuts(struct plan *plan, const struct start_times *start, int64_t *out)
{
    struct op *order[PLAN_OPERATORS_MAX];
    struct wholeness all[PLAN_OPERATORS_MAX];
    const size_t count = plan_sort_operators(plan, order);
    for (size_t i = 0; i < plan->operator_count; i++) {
        all[i] = (struct wholeness){INT64_MIN, false};
    }
    for (size_t i = 0; i < count; i++) {
        struct op *op = order[i];
        struct wholeness *own = &all[op->number];
        own->from_ms = own->from_ms == INT64_MIN ? start->whole_ms : own->from_ms;
        if (op->sets_time && !op->own_time && !op->gives_window_starts) {
            own->from_ms = start->whole_event_ms;
        } else if (shape_is_session(op) && !shape_is_stagger(op)) {
            op->whole_ms = own->from_ms + operator_reach(op, own->from_ms);
        } else if (start_need_of(plan, op) == NEEDS_LENGTH) {
            *own = (struct wholeness){first_whole(op, own->from_ms), true};
        }
        operator_each_reader(op, pass_wholeness, &(struct cutting){all, *own});
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        const struct wholeness *own = &all[plan->streams[i].op->number];
        out[i] = own->is_windowed ? own->from_ms : INT64_MIN;
    }
}
