/* CURRENT_TIMESTAMP and its like are the time at which a row arrived: a clock would make replays differ.
 *
 * Behind a watermark ROWTIME is the event time. From SQL_RULES_5 on, the time of arrival therefore
 * travels in a hidden column, from the input through views and joins, until rows are grouped. */
#include "lib/sql/plan/query.h"

/* Of a join, that of the side that came last. NULL: the rows do not have it. */
static const struct node *arrival_of(struct planner *planner, struct place place,
                                     const struct relation *rows)
{
    const struct node *last = NULL;
    for (size_t i = 0; rows->own_time && i < rows->count; i++) {
        if (rows->columns[i].is_hidden &&
            bytes_equal(rows->columns[i].name, bytes_of_string(CLOCK_COLUMN))) {
            const struct node *own = made_column(planner, place, rows, i);
            last = !last ? own
                         : made_call(planner, place, "COALESCE",
                                     made_call(planner, place, "GREATER OF", last, own),
                                     made_call(planner, place, "COALESCE", last, own));
        }
    }
    return last;
}

static struct expression *time_now(struct binder *binder, const struct node *node)
{
    struct planner *planner = binder->planner;
    const struct relation *rows = binder->relation;
    if (planner->is_final) {
        return expression_constant(&planner->plan->arena, type_of(TYPE_TIMESTAMP),
                                   (union cell){.integer = planner->given->now_ms});
    }
    if (rows->own_time && planner->is_standard && !binder->grouping && !binder->is_probe) {
        const struct node *arrival = arrival_of(planner, node->place, rows);
        if (arrival) {
            return bind_node(binder, arrival);
        }
        if (!rows->at_window_ends) {
            planner->plan->lacks_correction |= planner->plan->rules < SQL_RULES_5;
            plan_warn(planner->plan, node->place,
                      "declare a column in the input, arrived AS PROCTIME(), and use that",
                      "here the current time is the row's event time, not the time of its arrival");
        }
    }
    return expression_column(&planner->plan->arena, type_of(TYPE_TIMESTAMP), COLUMN_TIME);
}

struct expression *bind_clock(struct binder *binder, const struct node *node)
{
    static const struct {
        const char *name;
        enum type_kind kind;
    } clocks[] = {{"CURRENT_ROW_TIMESTAMP", TYPE_TIMESTAMP},
                  {"CURRENT_TIMESTAMP", TYPE_TIMESTAMP},
                  {"LOCALTIMESTAMP", TYPE_TIMESTAMP},
                  {"CURRENT_DATE", TYPE_DATE},
                  {"CURRENT_TIME", TYPE_TIME},
                  {"LOCALTIME", TYPE_TIME}};
    for (size_t i = 0; i < sizeof(clocks) / sizeof(clocks[0]); i++) {
        if (!node->quoted && node->qualifier.size == 0 &&
            bytes_equal(node->name, bytes_of_string(clocks[i].name))) {
            return expression_convert(&binder->planner->plan->arena, time_now(binder, node),
                                      type_of(clocks[i].kind));
        }
    }
    return NULL;
}

bool query_pass_arrival(struct query *query)
{
    const struct select *select = query->select;
    bool keeps_rows = !query->binder.grouping && !select->distinct && !query->rows.is_updating &&
                      !query->retraction && !query->planner->is_final;
    const struct node *arrival = keeps_rows && !query->target && query->planner->demand.reader
                                     ? arrival_of(query->planner, select->place, &query->rows)
                                     : NULL;
    return !arrival || (query->arrival = bind_node(&query->binder, arrival)) != NULL;
}

void query_name_arrival(const struct query *query, struct relation *result)
{
    if (query->arrival) {
        result->columns[result->count++] = (struct visible){.name = bytes_of_string(CLOCK_COLUMN),
                                                            .type = query->arrival->type,
                                                            .index = result->width - 1,
                                                            .is_hidden = true};
    }
}

/* ---- AS ROWTIME and WITHIN ---- */

static bool mentions_rowtime(const struct binder *binder, const struct node *node)
{
    bool found = is_rowtime(binder, node);
    for (size_t i = 0; !found && i < node->arguments.count; i++) {
        found = mentions_rowtime(binder, node->arguments.list[i]);
    }
    return found;
}

/* The FUTURE clause of any input applies. A time that is rounded up or added to is meant to be ahead. */
static void limit_clock(const struct planner *planner, const struct node *time, struct op *clock)
{
    const struct event_time *clause = &(struct event_time){0};
    for (size_t i = 0; i < planner->plan->input_count; i++) {
        clause = planner->inputs[i].event_time.has_future ? &planner->inputs[i].event_time : clause;
    }
    clock->expects_past = !is_among(time->name, " CEIL CEILING + ") &&
                          !(clause->has_future && clause->future_ms == 0);
    clock->ahead_ms =
        clock->expects_past && is_new_text(planner) ? ahead_limit(planner, clause) : 0;
}

void query_check_clock(const struct query *query, struct op *clock)
{
    const struct node *time = query->select->within_ms > 0 ? query->order_nodes[0]
                              : query->time_value          ? query->time
                                                           : NULL;
    if (!time || mentions_rowtime(&query->binder, time)) {
        return;
    }
    if (query->rows.own_time) {
        clock->is_second_clock = true;
    } else {
        limit_clock(query->planner, time, clock);
    }
}
