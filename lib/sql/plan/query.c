/* SELECT: rows of a relation are chosen, grouped, computed and sorted. */
#include <stdio.h>
#include <string.h>

#include "lib/sql/plan/call.h"
#include "lib/sql/plan/final.h"

/* ---- the list of a SELECT ---- */

static void drop_result(struct query *query, size_t at)
{
    struct result *result = &query->results[at];
    query->using_count -= result->is_using;
    query->result_count--;
    memmove(result, result + 1, (query->result_count - at) * sizeof(*result));
}

/* The columns of USING in b.* neither take the room of others nor change their names. */
bool query_add(struct query *query, const struct node *node, struct bytes name, struct bytes record)
{
    char made[32];
    struct planner *planner = query->planner;
    for (size_t i = 0; query->result_count == PROJECT_COLUMNS && i < PROJECT_COLUMNS; i++) {
        if (query->results[i].is_using) {
            drop_result(query, i);
        }
    }
    if (query->result_count == PROJECT_COLUMNS) {
        plan_error(planner, node->place, NULL, "at most %d columns", PROJECT_COLUMNS);
        return false;
    }
    bool is_spelled = planner->is_standard && node->spelling.size > 0;
    if (name.size == 0 && node->kind == NODE_NAME) {
        /* user.id is called as the column "user.id" is, not ID */
        const struct visible *column =
            node->qualifier.size > 0 ? name_resolve(&query->binder, node, true) : NULL;
        bool is_path = column && !column->is_hidden && column->name.size > node->name.size &&
                       (node->record.size > 0 || !bytes_equal(column->source, node->qualifier));
        name = is_path ? column->name : is_spelled ? node->spelling : node->name;
    } else if (name.size == 0 && node->spelling.size > 0) {
        name = node->spelling;
    } else if (name.size == 0) {
        (void)snprintf(made, sizeof(made), "EXPR$%zu", query->result_count - query->using_count);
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
    query->planner->plan->has_star = true;
    for (size_t i = 0; i < query->rows.count; i++) {
        const struct visible *column = &query->rows.columns[i];
        bool is_wanted = star->qualifier.size == 0 || bytes_equal(star->qualifier, column->source);
        bool is_using =
            column->is_using && star->qualifier.size > 0 && query->result_count < PROJECT_COLUMNS;
        if ((column->is_hidden && !is_using) || !is_wanted) {
            continue;
        }
        const struct node *node = made_column(query->planner, star->place, &query->rows, i);
        has_any = true;
        if (!query_add(query, node, bytes_of(NULL, 0), column->record)) {
            return false;
        }
        struct result *result = &query->results[query->result_count - 1];
        result->is_using = is_using || column->from_using;
        result->is_inner = column->from_using;
        query->using_count += result->is_using;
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

/* Whether another selected column has the name of this one. */
static bool is_repeated(const struct query *query, size_t at)
{
    size_t count = query->result_count;
    for (const struct item *term = query->select->rank_terms; term && count > 0;
         term = term->next) {
        count--;
    }
    for (size_t i = 0; i < count; i++) {
        if (i != at && is_same_in_any_case(query->results[i].name, query->results[at].name)) {
            return true;
        }
    }
    return false;
}

/* In release 1.0, b.* lacked the columns of USING. It still does where a text relies on that: it selects
 * them otherwise, its INSERT has no room for them, or it is invalid with them. */
static void drop_surplus_using(struct query *query)
{
    for (size_t i = query->result_count; i-- > 0;) {
        const struct result *result = &query->results[i];
        if (!result->is_using) {
            continue;
        }
        bool is_surplus = query->target
                              ? !result->is_inner && query->result_count > query->target->count
                              : is_repeated(query, i);
        struct binder binder = {.planner = query->planner};
        if (is_surplus ||
            !call_is_corrected(&(struct call){.binder = &binder, .node = result->node}) ||
            !correction_applies(query->planner, CORRECTION_USING)) {
            drop_result(query, i);
        }
    }
}

static bool take_items(struct query *query)
{
    struct bytes rowtime = bytes_of_string("ROWTIME");
    query->results = plan_take(query->planner, PROJECT_COLUMNS * sizeof(struct result));
    if (!query->results) {
        return false;
    }
    for (const struct item *item = query->select->items; item; item = item->next) {
        struct bytes alias = query->planner->is_standard ? item->spelling : item->alias;
        bool sets_time = bytes_equal(alias, rowtime) && !target_has(query->target, rowtime);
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
                               : !query_add(query, item->value, alias, bytes_of(NULL, 0)))) {
            return false;
        }
    }
    drop_surplus_using(query);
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

/* It is checked, but neither computed, nor read from records, nor stored by a later operator. */
static struct expression *bind_unread(struct query *query, const struct node *node)
{
    struct planner *planner = query->planner;
    bool was_checking = planner->is_checking;
    planner->is_checking = true;
    bool is_valid = bind_node(&query->binder, node) != NULL;
    planner->is_checking = was_checking;
    return is_valid
               ? expression_constant(&planner->plan->arena, type_of(TYPE_NULL), (union cell){0})
               : NULL;
}

static bool bind_results(struct query *query)
{
    for (size_t i = 0; i < query->result_count; i++) {
        struct result *result = &query->results[i];
        result->value = query_is_read(query, result) ? bind_node(&query->binder, result->node)
                                                     : bind_unread(query, result->node);
        if (query->select->distinct) {
            result->value = quotient_key(query->planner, result->value);
        }
        if (result->value && query->target) {
            const struct target *target = query->target;
            const struct record_column *column =
                &target->stream->columns[target->places ? target->places[i] : i];
            char what[160];
            (void)snprintf(what, sizeof(what), "the value for column \"%.*s\"",
                           NAME_ARGUMENTS(column->name));
            result->value =
                keep_written_date(&query->binder, result->node, result->value, column->type);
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

/* ---- aggregation ---- */

bool query_aggregate_with(struct query *query, struct op *op)
{
    if (!plan_add(query->planner, op, query->rows.own_time)) {
        return false;
    }
    plan_set_ttl(query->planner, op, 0, query->select->from);
    op->where = query->where;
    query->where = NULL;
    query->grouped = op;
    return relation_connect(query->planner, &query->rows, op, 0);
}

static bool plan_sliding(struct query *query)
{
    struct sliding *s = &query->sliding;
    if (s->count == 0) {
        return true;
    }
    struct op *op = slide_new(&query->planner->plan->arena, query->rows.width, s->windows,
                              s->window_count, s->aggregates, s->count);
    return query_aggregate_with(query, op);
}

/* ---- the whole ---- */

bool select_groups_rows(const struct planner *planner, const struct select *select)
{
    bool groups = select->group.count > 0 || select->stagger || select->window ||
                  (planner->is_final && select->having);
    for (const struct item *item = select->items; item && planner->is_standard; item = item->next) {
        groups |= has_aggregate(item->value);
    }
    return groups;
}

/* Several terms are joined by '|', as the KEY of an output is. */
static bool bind_partition_key(struct query *query)
{
    struct planner *planner = query->planner;
    const struct select *select = query->select;
    struct binder rows = {.planner = planner, .relation = &query->rows};
    struct place place = select->partition.list[0]->place;
    if (query->binder.grouping || select->distinct || query->rows.is_updating) {
        plan_error(planner, place, "remove it, or INSERT INTO a table with PRIMARY KEY (k)",
                   "rows that are grouped or updated have their partition key already");
        return false;
    }
    const struct node *key = NULL, *empty = made_text(planner, place, bytes_of_string(""));
    const struct node *bar = made_text(planner, place, bytes_of_string("|"));
    for (size_t i = 0; i < select->partition.count; i++) {
        const struct node *term = select->partition.list[i];
        const struct node *aliased = aliased_node(&rows, select->items, term);
        term = made_call(planner, place, "||", empty, aliased ? aliased : term);
        term = made_call(planner, place, "COALESCE", term, empty);
        key = key ? made_call(planner, place, "||", made_call(planner, place, "||", key, bar), term)
                  : term;
    }
    query->key = bind_node(&rows, key);
    return query->key != NULL;
}

static bool bind_clauses(struct query *query)
{
    const struct select *select = query->select;
    struct planner *planner = query->planner;
    if (select->where) {
        query->where = bind_boolean(&query->binder, select->where, "WHERE");
    }
    if (select_groups_rows(planner, select)) {
        if (!query_bind_terms(query)) {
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
    if (planner->failed || (planner->is_final && !query_choose_overs(query)) ||
        !take_items(query) || !check_count(query) || !bind_results(query)) {
        return false;
    }
    struct binder binder = query->binder;
    binder.aliases = select->items;
    if (select->qualify) {
        query->qualify = bind_boolean(&binder, select->qualify, "QUALIFY");
    }
    binder.overs = NULL;
    if (select->having) {
        query->having = bind_boolean(&binder, select->having, "HAVING");
    }
    return !planner->failed && query_bind_order(query) &&
           (select->partition.count == 0 || bind_partition_key(query));
}

/* A stream is the clock of its rows when they come from several. */
void relation_require_one_clock(struct planner *planner, const struct relation *rows,
                                struct place place, const char *outcome)
{
    if (!relation_is_ordered(rows) && !planner->is_final) {
        plan_refuse_new(
            planner, place, "merge the streams first, and then set event time: ORDER BY t WITHIN …",
            "the event time of these rows is set in several places, so ROWTIME may decrease and %s",
            outcome);
    }
}

/* A window of the last rows, or of all, takes them as they come. */
static bool slides_by_time(const struct sliding *sliding)
{
    bool is_timed = false;
    for (size_t i = 0; i < sliding->window_count; i++) {
        const struct slide_window *window = &sliding->windows[i];
        is_timed |=
            (!window->is_rows && window->extent != TIME_NEVER) || sliding->sources[i]->order;
    }
    return is_timed;
}

static bool reads_time(const struct expression *e)
{
    bool reads = e && !e->run && e->index == COLUMN_TIME;
    for (size_t i = 0; e && !reads && i < e->argument_count; i++) {
        reads = reads_time(e->arguments[i]);
    }
    return reads;
}

/* A retraction has a later ROWTIME than the row that it withdraws, yet must have the same values. */
static bool check_retractions(const struct query *query)
{
    const struct grouping *g = &query->grouping;
    bool reads_before = reads_time(query->grouped ? query->grouped->where : query->where);
    bool reads_after = reads_time(query->having);
    for (size_t i = 0; i < g->terms.count + g->count; i++) {
        reads_before |=
            reads_time(i < g->count ? g->aggregates[i].argument : g->terms.list[i - g->count]);
    }
    for (size_t i = 0; i < query->result_count; i++) {
        const struct target *to = query->target; /* with deletions, it ignores such a column */
        size_t place = to && to->places ? to->places[i] : i;
        bool is_compared = !to || !to->stream->deletion || stream_has_key_column(to->stream, place);
        *(is_compared ? &reads_after : &to->stream->reads_time[COLUMN_FIRST + place]) |=
            reads_time(query->results[i].value);
        if (!is_compared && query->results[i].node) {
            to->stream->has_event_time[COLUMN_FIRST + place] |=
                copies_event_time(&query->binder, query->results[i].node);
        }
    }
    if ((query->rows.retraction && reads_before) || (query->retraction && reads_after)) {
        plan_error(query->planner, query->select->place,
                   "select MAX(t) in the innermost query, and use that",
                   "the ROWTIME of rows that are updated later cannot be aggregated or ranked");
        return false;
    }
    return true;
}

static bool plan_limit(struct query *query, bool ends_flow, struct relation *out)
{
    const struct select *select = query->select;
    struct planner *planner = query->planner;
    if (select->emits_final && out->is_updating) {
        plan_error(planner, select->place,
                   "add WINDOW TUMBLING (SIZE 1 MINUTE), or write EMIT CHANGES",
                   "without a window, no result is final");
        return false;
    }
    if (!select->has_limit && select->offset == 0) {
        return true;
    }
    int64_t count = select->has_limit ? select->limit : INT64_MAX;
    if (((out->retraction || planner->is_final) &&
         !relation_require_appends(planner, out, select->place, "an inner LIMIT")) ||
        !relation_pipe(
            planner, out,
            limit_new(&planner->plan->arena, out->width, select->offset, count, ends_flow))) {
        return false;
    }
    out->feed->filter.text = select->limit;
    planner->plan->has_unbounded = true;
    return true;
}

bool plan_query_over(struct planner *planner, const struct select *select,
                     const struct relation *rows, const struct target *target, struct relation *out)
{
    struct query *query = plan_take(planner, sizeof(*query));
    (void)plan_spend(planner, select->size * NODE_STEPS);
    if (!query || !plan_has_budget(planner)) {
        return false;
    }
    *query = (struct query){.planner = planner,
                            .select = select,
                            .target = target,
                            .rows = *rows,
                            .retraction = rows->retraction};
    *out = (struct relation){.stream = SIZE_MAX};
    if (!relation_scan(planner, &query->rows)) {
        return false;
    }
    if (query->rows.table) {
        plan_error(planner, select->from->place, "stream JOIN table ON …",
                   "a reference table can only be joined to a stream");
        return false;
    }
    query->binder = (struct binder){.planner = planner, .relation = &query->rows};
    if (!query_take_window(query) || !bind_clauses(query)) {
        return false;
    }
    bool is_grouped = query->binder.grouping != NULL;
    if (is_grouped ? !query->is_running : slides_by_time(&query->sliding)) {
        relation_require_one_clock(planner, &query->rows, select->from->place,
                                   is_grouped ? "a window may be emitted twice"
                                              : "a window may have the wrong rows");
    }
    return !planner->failed && (is_grouped ? query_group(query) : plan_sliding(query)) &&
           check_retractions(query) && query_result(query, out) &&
           plan_limit(query, select == planner->only_result && !select->union_all, out);
}

static bool plan_from_source(struct planner *planner, const struct select *select,
                             const struct target *target, struct relation *out)
{
    const struct demand outer = planner->demand;
    struct relation rows;
    planner->demand = (struct demand){
        .reader = select, .retractions = outer.retractions || select_groups_rows(planner, select)};
    bool is_good = plan_source(planner, select->from, select, &rows);
    planner->demand = outer;
    if (is_good && select->subqueries.count > 0 && !select->has_subquery_in_from) {
        is_good = relation_await_subqueries(planner, &rows, select->where);
    }
    if (is_good && select->set) {
        select = select_of_set(planner, select, &rows);
    }
    return is_good && select && plan_query_over(planner, select, &rows, target, out);
}

bool plan_one_query(struct planner *planner, const struct select *select,
                    const struct target *target, struct relation *out)
{
    if (!select_check_streaming(planner, select)) {
        return false;
    }
    bool is_top = false;
    bool is_good = !planner->is_final && plan_top(planner, select, target, out, &is_top);
    if (is_top) {
        return is_good;
    }
    const struct planned_subquery *outer = planner->subqueries;
    is_good = plan_subqueries(planner, select) && plan_from_source(planner, select, target, out);
    planner->subqueries = outer;
    return is_good;
}
