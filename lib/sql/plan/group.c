/* GROUP BY: its terms, which of them end windows, and its operator. */
#include <stdio.h>

#include "lib/sql/plan/differences.h"
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

bool has_aggregate(const struct node *node)
{
    enum aggregate_kind kind;
    bool has = node->kind == NODE_CALL && !node->over && aggregate_kind_of(node->name, &kind);
    for (size_t i = 0; !has && i < node->arguments.count; i++) {
        has = has_aggregate(node->arguments.list[i]);
    }
    return has;
}

const struct node *query_grouped_node(const struct query *query, const struct node *node)
{
    const struct item *item = query->select->items;
    if (node->kind != NODE_LITERAL || node->type.kind != TYPE_INTEGER || query->select->stagger) {
        const struct node *aliased = aliased_node(&query->binder, item, node);
        return aliased && !has_aggregate(aliased) ? aliased : node;
    }
    int64_t number = 1;
    for (; item && number < node->value.integer && item->value->kind != NODE_STAR; number++) {
        item = item->next;
    }
    if (item && number == node->value.integer && item->value->kind != NODE_STAR &&
        !has_aggregate(item->value)) {
        return item->value;
    }
    plan_warn(query->planner->plan, node->place,
              "columns are numbered from 1; aggregates and * are not allowed here",
              "GROUP BY %lld is a constant, not a column of the SELECT",
              (long long)node->value.integer);
    return node;
}

/* Where no term names ROWTIME, columns that an inner SELECT made of it end the windows. Returns how
 * many do. */
static size_t take_inner_terms(struct query *query)
{
    struct terms *terms = &query->grouping.terms;
    size_t count = 0, bare = 0;
    for (size_t i = 0; i < terms->count; i++) {
        struct rising rising = rising_of(&query->binder, query->grouping.nodes.list[i]);
        terms->kinds[i] = rising.kind;
        if (rising.kind == TERM_TIMED) {
            terms->probes[i] = bind_probe(&rising);
            terms->includes_end |= rising.lags;
            note_time_use(&query->binder, rising.node);
            rounded_time_note_differences(&query->binder, rising.node);
        }
        count += rising.kind != TERM_KEY;
        bare += rising.is_time;
    }
    terms->keeps_time = count == 1 && bare == 1;
    return count;
}

/* Standard SQL has running totals then. */
static bool without_window(struct query *query)
{
    struct planner *planner = query->planner;
    query->is_running = planner->is_standard;
    if (!query->is_running) {
        char hint[256];
        struct bytes source = query->rows.count ? query->rows.columns[query->rows.count - 1].source
                                                : bytes_of("s", 1);
        (void)snprintf(
            hint, sizeof(hint),
            "add the window: STEP(\"%.*s\".ROWTIME BY INTERVAL '1' MINUTE); for event time, first select t AS ROWTIME in an inner SELECT. Running totals need standard SQL, with CREATE TABLE",
            NAME_ARGUMENTS(source));
        plan_error(planner, query->select->group_place, hint,
                   "GROUP BY needs an expression that is monotonic in ROWTIME");
    }
    return query->is_running;
}

bool query_bind_terms(struct query *query)
{
    const struct nodes *nodes = &query->select->group;
    bool has_window = query->select->stagger || query->window;
    struct planner *planner = query->planner;
    struct terms *terms = &query->grouping.terms;
    size_t count = nodes->count;
    if (count > GROUP_KEYS_MAX) {
        plan_error(planner, query->select->group_place, NULL, "at most %d terms in GROUP BY",
                   GROUP_KEYS_MAX);
        return false;
    }
    terms->list = plan_take(planner, (count + 1) * sizeof(struct expression *));
    terms->probes = plan_take(planner, (count + 1) * sizeof(struct expression *));
    terms->kinds = plan_take(planner, (count + 1) * sizeof(enum term));
    query->grouping.aggregates = plan_take(planner, CALLS_MAX * sizeof(struct aggregate));
    query->grouping.calls = plan_take(planner, CALLS_MAX * sizeof(struct node *));
    query->grouping.nodes =
        (struct nodes){count, plan_take(planner, (count + 1) * sizeof(struct node *))};
    if (planner->failed) {
        return false;
    }
    struct binder binder = query->binder;
    bool is_whole = planner->is_final && !has_window &&
                    (!relation_is_ordered(&query->rows) || query->rows.is_join);
    binder.in_term = !is_whole;
    size_t timed = 0, bare = 0;
    for (size_t i = 0; i < count; i++) {
        const struct node *node = query_grouped_node(query, nodes->list[i]);
        query->grouping.nodes.list[i] = (struct node *)(uintptr_t)node;
        bool is_step = query->window && query->window->kind == WINDOW_TUMBLE && i == count - 1;
        terms->kinds[i] = is_whole || (has_window && !is_step) ? TERM_KEY : term_of(&binder, node);
        terms->list[i] = nested_key(binder.planner, bind_node(&binder, node));
        terms->probes[i] =
            terms->kinds[i] == TERM_TIMED ? bind_node(&binder, node) : terms->list[i];
        if (!terms->list[i] || !terms->probes[i]) {
            return false;
        }
        if (terms->kinds[i] == TERM_KEY) {
            key_note_differences(planner, query->select, node);
        } else if (!has_window) {
            rounded_time_note_differences(&binder, node);
        }
        timed += terms->kinds[i] != TERM_KEY;
        bare += terms->kinds[i] == TERM_TIMED && is_rowtime(&binder, node);
    }
    terms->count = count;
    terms->keeps_time = timed == 1 && bare == 1;
    query->is_whole = planner->is_final && !has_window && timed == 0;
    return has_window || timed > 0 || query->is_whole || take_inner_terms(query) > 0 ||
           without_window(query);
}

static struct op *running_totals(struct query *query)
{
    struct planner *planner = query->planner;
    const struct grouping *g = &query->grouping;
    struct changes changes;
    const struct node *having = query->select->having;
    bool stays_true = having && (is_call(having, ">") || is_call(having, ">=")) &&
                      is_call(having->arguments.list[0], "COUNT") &&
                      having->arguments.list[1]->kind == NODE_LITERAL && !query->rows.is_updating;
    planner->loses_rows =
        (having && !stays_true) || (query->rows.is_updating && g->terms.count > 0);
    if (having && !stays_true && !planner->writes_deletions) {
        plan_note_difference(planner, having->place, DIFFERENCE_NO_DELETE);
    }
    if (!relation_changes(planner, &query->rows, query->select->place, &changes)) {
        return NULL;
    }
    if (changes.retracted && !changes.retracts && g->terms.count > 0) {
        plan_note_difference(planner, query->select->place, DIFFERENCE_NO_DELETE);
    }
    for (size_t i = 0; changes.retracted && i < g->count; i++) {
        if (!aggregate_can_retract(&g->aggregates[i])) {
            (void)relation_require_appends(planner, &query->rows, g->calls[i]->place,
                                           "this aggregate");
            return NULL;
        }
    }
    if (follows_ksqldb(planner)) { /* it emits for each record: a count makes each one a change */
        const struct node *star = made_node(planner, (struct node){.kind = NODE_STAR});
        (void)bind_node(&query->binder,
                        made_call(planner, query->select->place, "COUNT", star, NULL));
    }
    query->retraction = changes.retracts ? COLUMN_FIRST + g->terms.count + g->count : 0;
    planner->plan->has_unbounded = true;
    changes.event_time = relation_event_time(&query->rows);
    return totals_new(&planner->plan->arena, &g->terms, g->aggregates, g->count, changes);
}

static void note_period(const struct query *query)
{
    const struct binder rows = {.planner = query->planner, .relation = &query->rows};
    const struct grouping *g = &query->grouping;
    int64_t ms = query->window && query->window->offset_ms == 0 ? query->window->slide_ms : 0;
    for (size_t i = 0; i < g->nodes.count; i++) {
        const struct node *term = g->nodes.list[i];
        if ((is_call(term, "STEP") || is_call(term, "FLOOR")) && g->terms.kinds[i] == TERM_TIMED) {
            struct time_offset offset = time_offset_of(&rows, term);
            ms = offset.is_known && offset.high_ms == 0 ? 1 - offset.low_ms : ms;
        }
    }
    struct plan *plan = query->planner->plan;
    if (!query->planner->is_trial && !query->rows.own_time && ms > plan->tumble_ms) {
        plan->tumble_ms = ms;
    }
}

static struct op *windowed(struct query *query)
{
    struct arena *arena = &query->planner->plan->arena;
    const struct grouping *g = &query->grouping;
    const struct time_window *window = query->window;
    if (!relation_require_appends(query->planner, &query->rows, query->select->group_place,
                                  "a window")) {
        return NULL;
    }
    if (query->select->stagger) {
        query->planner->needs_event_time = true;
        return stagger_new(arena, &g->terms, query->select->stagger->extent, g->aggregates,
                           g->count);
    }
    note_period(query);
    if (!window || window->kind == WINDOW_TUMBLE) {
        return group_new(arena, &g->terms, g->aggregates, g->count);
    }
    if (window->kind == WINDOW_SESSION) {
        return session_new(arena, &g->terms, window->size_ms, g->aggregates, g->count);
    }
    const struct hop_window hop = {window->size_ms, window->slide_ms, window->offset_ms,
                                   window->kind == WINDOW_CUMULATE};
    return hop_new(arena, &g->terms, &hop, g->aggregates, g->count);
}

bool query_group(struct query *query)
{
    const struct window *stagger = query->select->stagger;
    if (stagger &&
        (stagger->is_rows || stagger->extent <= 0 || stagger->extent == EXTENT_UNBOUNDED)) {
        plan_error(query->planner, stagger->place, "RANGE INTERVAL '1' MINUTE",
                   "a stagger window needs a length");
        return false;
    }
    return query_aggregate_with(query, query->is_running ? running_totals(query) : windowed(query));
}
