/* SELECT DISTINCT: within a window, or in standard SQL among all rows. */
#include "lib/sql/plan/nested.h"
#include "lib/sql/plan/query.h"

/* The first row for each value of all columns. */
static bool first_rows(struct query *query, const struct distinct_options *compared,
                       struct relation *out)
{
    struct planner *planner = query->planner;
    struct arena *arena = &planner->plan->arena;
    struct top_options top = {.types = out->types,
                              .width = out->width,
                              .key_count = compared->column_count,
                              .limit = 1,
                              .keys = plan_take(planner, out->width * sizeof(struct expression *))};
    if (top.key_count > GROUP_KEYS_MAX) {
        plan_error(planner, query->select->place,
                   "write QUALIFY ROW_NUMBER() OVER (PARTITION BY id) = 1",
                   "DISTINCT without a window compares at most %d columns", GROUP_KEYS_MAX);
    }
    for (size_t i = 0; top.keys && i < top.key_count; i++) {
        top.keys[i] = nested_key(planner, expression_column(arena, out->types[compared->columns[i]],
                                                            compared->columns[i]));
    }
    planner->plan->has_unbounded = true;
    if (planner->failed || arena->failed || !relation_pipe(planner, out, top_new(arena, &top))) {
        return false;
    }
    plan_set_ttl(planner, out->feed, 0, query->select->from);
    return relation_extend(planner, out, NULL);
}

/* The event time itself is no window: it would have closed for every straggler. */
static bool selects_event_time(const struct query *query, const struct rising *rising,
                               const struct relation *out)
{
    bool selects = false;
    for (size_t i = 0; i < query->result_count; i++) {
        selects |= rising[i].is_time && out->columns[i].is_event_time;
    }
    return selects && query->planner->is_standard && query->planner->plan->rules >= SQL_RULES_2 &&
           !out->at_window_ends && query->result_count <= GROUP_KEYS_MAX;
}

/* Columns that rise are the window; beside them, the Kinesis dialect does not compare one that
 * is ROWTIME itself. */
bool query_distinct(struct query *query, const struct rising *rising, struct relation *out)
{
    struct planner *planner = query->planner;
    struct arena *arena = &planner->plan->arena;
    struct terms *window = plan_take(planner, sizeof(*window));
    size_t *columns = plan_take(planner, out->width * sizeof(*columns));
    if (!window || !columns ||
        !relation_require_appends(planner, out, query->select->place, "DISTINCT")) {
        return false;
    }
    window->list = plan_take(planner, GROUP_KEYS_MAX * sizeof(struct expression *));
    window->probes = plan_take(planner, GROUP_KEYS_MAX * sizeof(struct expression *));
    window->kinds = plan_take(planner, GROUP_KEYS_MAX * sizeof(enum term));
    struct distinct_options options = {.window = window, .columns = columns, .types = out->types};
    bool has_window = !planner->is_final && !selects_event_time(query, rising, out);
    for (size_t i = 0; i < query->result_count && !planner->failed; i++) {
        const struct target *target = query->target;
        size_t place = COLUMN_FIRST + (target && target->places ? target->places[i] : i);
        if (rising[i].kind != TERM_KEY && !planner->is_final) {
            note_time_use(&query->binder, query->results[i].node);
        }
        if (rising[i].is_time && !planner->is_standard) {
            continue;
        }
        columns[options.column_count++] = place;
        if (has_window && rising[i].kind != TERM_KEY && window->count < GROUP_KEYS_MAX) {
            size_t k = window->count++;
            window->kinds[k] = rising[i].kind;
            window->list[k] = expression_column(arena, out->types[place], place);
            window->probes[k] = rising[i].kind == TERM_TIMED ? bind_probe(&rising[i]) : NULL;
        }
    }
    if (window->count == 0 && planner->is_standard) {
        return first_rows(query, &options, out);
    }
    relation_require_one_clock(planner, out, query->select->place, "DISTINCT may repeat a row");
    if (window->count == 0 && !out->at_window_ends) {
        plan_warn(planner->plan, query->select->place,
                  "select the window, too: STEP(s.ROWTIME BY INTERVAL '1' MINUTE)",
                  "DISTINCT compares only rows of the same millisecond");
    }
    struct op *distinct = distinct_new(arena, out->width, &options);
    if (planner->failed || !plan_add(planner, distinct, out->own_time)) {
        return false;
    }
    query->last->next = distinct;
    out->feed = distinct;
    return true;
}
