/* SELECT: rows of a relation are chosen, grouped, computed and sorted. */
#include <stdio.h>

#include "apps/analytics/plan/query.h"

/* ---- GROUP BY ---- */

static bool has_aggregate(const struct node *node)
{
    enum aggregate_kind kind;
    bool has = node->kind == NODE_CALL && aggregate_kind_of(node->name, &kind);
    for (size_t i = 0; !has && i < node->arguments.count; i++) {
        has = has_aggregate(node->arguments.list[i]);
    }
    return has;
}

/* An alias or the number of a column stands for its expression. */
static const struct node *grouped_node(const struct query *query, const struct node *node)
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
        }
        count += rising.kind != TERM_KEY;
        bare += rising.is_time;
    }
    terms->keeps_time = count == 1 && bare == 1;
    return count;
}

static bool take_terms(struct query *query, const struct nodes *nodes)
{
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
    binder.in_term = true;
    size_t timed = 0, bare = 0;
    for (size_t i = 0; i < count; i++) {
        const struct node *node = grouped_node(query, nodes->list[i]);
        query->grouping.nodes.list[i] = (struct node *)(uintptr_t)node;
        terms->kinds[i] = query->select->stagger ? TERM_KEY : term_of(&binder, node);
        terms->list[i] = bind_node(&binder, node);
        terms->probes[i] =
            terms->kinds[i] == TERM_TIMED ? bind_node(&binder, node) : terms->list[i];
        if (!terms->list[i] || !terms->probes[i]) {
            return false;
        }
        timed += terms->kinds[i] != TERM_KEY;
        bare += terms->kinds[i] == TERM_TIMED && is_rowtime(&binder, node);
    }
    terms->count = count;
    terms->keeps_time = timed == 1 && bare == 1;
    timed = timed == 0 && !query->select->stagger ? take_inner_terms(query) : timed;
    if (timed == 0 && !query->select->stagger) {
        char hint[256];
        struct bytes source = query->rows.count ? query->rows.columns[query->rows.count - 1].source
                                                : bytes_of("s", 1);
        (void)snprintf(
            hint, sizeof(hint),
            "add the window: STEP(\"%.*s\".ROWTIME BY INTERVAL '1' MINUTE); for event time, first select t AS ROWTIME in an inner SELECT",
            NAME_ARGUMENTS(source));
        plan_error(planner, query->select->group_place, hint,
                   "GROUP BY needs an expression that is monotonic in ROWTIME");
    }
    return timed > 0 || query->select->stagger;
}

static bool plan_grouping(struct query *query)
{
    struct arena *arena = &query->planner->plan->arena;
    struct grouping *g = &query->grouping;
    const struct window *stagger = query->select->stagger;
    struct op *op = stagger
                        ? stagger_new(arena, &g->terms, stagger->extent, g->aggregates, g->count)
                        : group_new(arena, &g->terms, g->aggregates, g->count);
    if (stagger && (stagger->is_rows || stagger->extent <= 0)) {
        plan_error(query->planner, stagger->place, "RANGE INTERVAL '1' MINUTE",
                   "a stagger window needs a length");
        return false;
    }
    if (!plan_add(query->planner, op, query->rows.own_time)) {
        return false;
    }
    op->where = query->where;
    query->where = NULL;
    query->grouped = op;
    return relation_connect(query->planner, &query->rows, op, 0);
}

/* ---- the list of a SELECT ---- */

bool query_add(struct query *query, const struct node *node, struct bytes name, struct bytes record)
{
    char made[32];
    struct planner *planner = query->planner;
    if (query->result_count == PROJECT_COLUMNS) {
        plan_error(planner, node->place, NULL, "at most %d columns", PROJECT_COLUMNS);
        return false;
    }
    if (name.size == 0 && node->kind == NODE_NAME) {
        /* user.id is called as the column "user.id" is, not ID */
        const struct visible *column =
            node->qualifier.size > 0 ? name_resolve(&query->binder, node, true) : NULL;
        bool is_path = column && column->name.size > node->name.size &&
                       (node->record.size > 0 || !bytes_equal(column->source, node->qualifier));
        name = is_path ? column->name : node->name;
    } else if (name.size == 0) {
        (void)snprintf(made, sizeof(made), "EXPR$%zu", query->result_count);
        name = arena_copy(&planner->plan->arena, bytes_of_string(made));
    }
    query->results[query->result_count++] =
        (struct result){.node = node, .name = name, .record = record};
    return true;
}

/* SELECT * and s.* */
static bool expand(struct query *query, const struct node *star)
{
    bool has_any = false;
    for (size_t i = 0; i < query->rows.count; i++) {
        const struct visible *column = &query->rows.columns[i];
        bool is_wanted = star->qualifier.size == 0 || bytes_equal(star->qualifier, column->source);
        if (column->is_hidden || !is_wanted) {
            continue;
        }
        struct node *node = plan_take(query->planner, sizeof(*node));
        if (!node) {
            return false;
        }
        *node = (struct node){.kind = NODE_NAME,
                              .place = star->place,
                              .qualifier = column->source,
                              .record = column->record,
                              .name = column->name,
                              .quoted = true};
        has_any = true;
        if (!query_add(query, node, bytes_of(NULL, 0), column->record)) {
            return false;
        }
    }
    if (!has_any) {
        plan_error(query->planner, star->place, NULL, "FROM has no stream \"%.*s\"",
                   NAME_ARGUMENTS(star->qualifier));
    }
    return has_any;
}

static bool target_has(const struct target *target, struct bytes name)
{
    for (size_t i = 0; target && i < target->stream->count; i++) {
        if (bytes_equal(target->stream->columns[i].name, name)) {
            return true;
        }
    }
    return false;
}

static bool take_items(struct query *query)
{
    struct bytes rowtime = bytes_of_string("ROWTIME");
    query->results = plan_take(query->planner, PROJECT_COLUMNS * sizeof(struct result));
    if (!query->results) {
        return false;
    }
    for (const struct item *item = query->select->items; item; item = item->next) {
        bool sets_time = bytes_equal(item->alias, rowtime) && !target_has(query->target, rowtime);
        if (sets_time) {
            query->time = item->value;
            continue;
        }
        bool is_record;
        if (!record_item(query, item, &is_record)) {
            return false;
        }
        if (!is_record && (item->value->kind == NODE_STAR
                               ? !expand(query, item->value)
                               : !query_add(query, item->value, item->alias, bytes_of(NULL, 0)))) {
            return false;
        }
    }
    return true;
}

/* Their number must be that of the stream's columns. */
static bool check_count(struct query *query)
{
    const struct target *target = query->target;
    if (!target || target->count == query->result_count) {
        return true;
    }
    char hint[256];
    size_t at = (size_t)snprintf(hint, sizeof(hint), "it takes");
    for (size_t i = 0; i < target->count && at < 180; i++) {
        const struct record_column *column =
            &target->stream->columns[target->places ? target->places[i] : i];
        at += (size_t)snprintf(hint + at, sizeof(hint) - at, "%s \"%.*s\"", i > 0 ? "," : "",
                               (int)(column->name.size > 40 ? 40 : column->name.size),
                               (const char *)column->name.data);
    }
    plan_error(query->planner, query->select->place, hint,
               "the SELECT returns %zu columns, but stream \"%.*s\" takes %zu", query->result_count,
               NAME_ARGUMENTS(target->stream->name), target->count);
    return false;
}

static bool bind_results(struct query *query)
{
    for (size_t i = 0; i < query->result_count; i++) {
        struct result *result = &query->results[i];
        result->value = bind_node(&query->binder, result->node);
        if (result->value && query->target) {
            const struct target *target = query->target;
            const struct record_column *column =
                &target->stream->columns[target->places ? target->places[i] : i];
            char what[160];
            (void)snprintf(what, sizeof(what), "the value for column \"%.*s\"",
                           NAME_ARGUMENTS(column->name));
            result->value =
                convert_to(&query->binder, result->node, result->value, column->type, what);
            if (result->value && column->not_null) {
                result->value = expression_call(&query->planner->plan->arena, column->type,
                                                run_require, &result->value, 1);
            }
            if (result->value && column->not_null) {
                result->value->subject =
                    (const char *)arena_copy(&query->planner->plan->arena, column->name).data;
                result->value->line = result->node->place.line;
                result->value->column = result->node->place.column;
            }
        }
        query->planner->failed |= !result->value;
    }
    return !query->planner->failed;
}

/* ---- sliding windows ---- */

static bool plan_sliding(struct query *query)
{
    struct sliding *s = &query->sliding;
    if (s->count == 0) {
        return true;
    }
    struct op *op = slide_new(&query->planner->plan->arena, query->rows.width, s->windows,
                              s->window_count, s->aggregates, s->count);
    if (!plan_add(query->planner, op, query->rows.own_time)) {
        return false;
    }
    op->where = query->where;
    query->where = NULL;
    query->grouped = op;
    return relation_connect(query->planner, &query->rows, op, 0);
}

static bool bind_clauses(struct query *query)
{
    const struct select *select = query->select;
    struct planner *planner = query->planner;
    if (select->where) {
        query->where = bind_boolean(&query->binder, select->where, "WHERE");
    }
    if (select->group.count > 0 || select->stagger) {
        if (!take_terms(query, &select->group)) {
            return false;
        }
        query->binder.grouping = &query->grouping;
    } else if (select->having) {
        plan_error(planner, select->having->place, "use WHERE", "HAVING needs a GROUP BY");
    } else {
        query->sliding =
            (struct sliding){.windows = plan_take(planner, CALLS_MAX * sizeof(struct slide_window)),
                             .sources = plan_take(planner, CALLS_MAX * sizeof(struct window *)),
                             .aggregates = plan_take(planner, CALLS_MAX * sizeof(struct aggregate)),
                             .calls = plan_take(planner, CALLS_MAX * sizeof(struct node *)),
                             .named = select->windows};
        query->binder.sliding = &query->sliding;
    }
    if (planner->failed || !take_items(query) || !check_count(query) || !bind_results(query)) {
        return false;
    }
    if (select->having) {
        struct binder binder = query->binder;
        binder.aliases = select->items;
        query->having = bind_boolean(&binder, select->having, "HAVING");
    }
    return !planner->failed && query_bind_order(query);
}

/* A stream is the clock of its rows when they come from several. */
static void warn_of_clocks(const struct query *query)
{
    const struct op *clock = query->rows.clock;
    if (clock && clock->kind->takes_any_order) {
        plan_warn(
            query->planner->plan, query->select->from->place,
            "merge the streams first, and then set event time: ORDER BY t WITHIN …",
            "the event time of these rows is set in several places, so ROWTIME may decrease and a window may be emitted twice");
    }
}

static bool one_query(struct planner *planner, const struct select *select,
                      const struct target *target, struct relation *out)
{
    struct query *query = plan_take(planner, sizeof(*query));
    if (!query) {
        return false;
    }
    *query = (struct query){.planner = planner, .select = select, .target = target};
    *out = (struct relation){.stream = SIZE_MAX};
    if (!plan_source(planner, select->from, select, &query->rows)) {
        return false;
    }
    if (query->rows.table) {
        plan_error(planner, select->from->place, "stream JOIN table ON …",
                   "a reference table can only be joined to a stream");
        return false;
    }
    query->binder = (struct binder){.planner = planner, .relation = &query->rows};
    if (!bind_clauses(query)) {
        return false;
    }
    bool is_grouped = query->binder.grouping != NULL;
    if (is_grouped || query->sliding.count > 0) {
        warn_of_clocks(query);
    }
    return (is_grouped ? plan_grouping(query) : plan_sliding(query)) && query_result(query, out);
}

bool plan_query(struct planner *planner, const struct select *select, const struct target *target,
                struct relation *out)
{
    if (!one_query(planner, select, target, out)) {
        return false;
    }
    if (!select->union_all) {
        return true;
    }
    /* Further parts give their rows to the same place, in the first one's types. */
    struct op *all = stream_op_new(&planner->plan->arena, SIZE_MAX);
    struct plan_stream *like = plan_take(planner, sizeof(*like));
    if (!like || !plan_add(planner, all, out->own_time)) {
        return false;
    }
    out->feed->next = all;
    for (size_t i = 0; i < out->count; i++) {
        out->columns[i].rising = NULL;
    }
    like->count = out->width - COLUMN_FIRST;
    like->name = bytes_of_string("UNION");
    like->columns = plan_take(planner, (like->count + 1) * sizeof(struct record_column));
    for (size_t i = 0; like->columns && i < like->count; i++) {
        like->columns[i] = (struct record_column){.name = out->columns[i].name,
                                                  .type = out->types[COLUMN_FIRST + i]};
    }
    struct target same = {like, NULL, like->count};
    for (const struct select *part = select->union_all; part && !planner->failed;
         part = part->union_all) {
        struct relation rows;
        if (!one_query(planner, part, target ? target : &same, &rows)) {
            return false;
        }
        rows.feed->next = all;
        out->own_time |= rows.own_time;
        out->clock = rows.clock == out->clock ? out->clock : all;
        out->at_window_ends &= rows.at_window_ends;
    }
    planner->plan->needs_order = true;
    out->feed = all;
    out->is_stream = true;
    return !planner->failed;
}
