/* OVER in a query with final rows, in any order and also behind GROUP BY.
 *
 * All that the calls read becomes further columns. Then each call in turn sorts the rows, and appends its result.
 * A rank comes from the sort itself. For an aggregate, the rows get their dense rank as their time, so that a
 * sliding window finds them in the order of time, and peers at the same time:
 *
 *     SUM(x) OVER (ORDER BY x)      x     5   7   7
 *                                   time  1   2   2
 *                                   sum   5  19  19
 *
 * At last the rows get their own times back. */
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

struct over_call {
    struct over_call *next;
    const struct node *node;
    bool is_rank, is_whole;
    struct top_options sort; /* with the keys of PARTITION BY */
    struct sort_term *terms;
    struct aggregate aggregate;
    struct slide_window frame;
    struct expression *result; /* as the SELECT reads it */
    size_t place;              /* of its result, until the last projection */
};

struct overs {
    const struct select *select;
    struct over_call *calls;
    size_t count;
    size_t
        first; /* the column of the first result. Behind GROUP BY, all aggregates have room before it */
};

/* ---- which way ---- */

static bool slides(const struct query *query, const struct node *call)
{
    const struct window *window = window_named(query->planner, query->select->windows, call->over);
    const struct order *order = window ? window->order : NULL;
    if (!window || window->is_whole || query->binder.grouping ||
        !relation_is_ordered(&query->rows) || is_rank_call(call) || is_call(call, "LEAD")) {
        return false;
    }
    return order ? !order->next && !order->descending &&
                       offset_is_exact(time_offset_of(&query->binder, order->value))
                 : !window->lacks_frame;
}

static bool needs_sort(const struct query *query, const struct node *node)
{
    bool needs = node->over && !slides(query, node);
    for (size_t i = 0; !needs && i < node->arguments.count; i++) {
        needs = needs_sort(query, node->arguments.list[i]);
    }
    return needs;
}

bool query_choose_overs(struct query *query)
{
    const struct select *select = query->select;
    bool needs = select->qualify != NULL;
    for (const struct item *item = select->items; item; item = item->next) {
        needs |= needs_sort(query, item->value);
    }
    for (const struct order *order = select->order; order; order = order->next) {
        needs |= needs_sort(query, order->value);
    }
    if (needs && (query->binder.overs = plan_take(query->planner, sizeof(struct overs))) != NULL) {
        query->binder.overs->select = select;
        query->binder.overs->first = query->binder.grouping
                                         ? COLUMN_FIRST + query->grouping.terms.count + CALLS_MAX
                                         : query->rows.width;
    }
    return !query->planner->failed;
}

/* ---- binding ---- */

static bool bind_over_terms(struct binder *rows, const struct window *window, struct over_call *c)
{
    struct planner *planner = rows->planner;
    struct top_options *sort = &c->sort;
    size_t count = window->partition.count;
    for (const struct order *order = window->order; order; order = order->next) {
        count++;
    }
    if (count > GROUP_KEYS_MAX) {
        plan_error(planner, window->place, NULL, "at most %d terms in OVER", GROUP_KEYS_MAX);
    }
    sort->keys = plan_take(planner, (count + 1) * sizeof(struct expression *));
    sort->terms = c->terms = plan_take(planner, (count + 1) * sizeof(struct sort_term));
    for (size_t i = 0; !planner->failed && i < window->partition.count; i++) {
        const struct node *term = rank_term(rows->aliases, window->partition.list[i]);
        sort->keys[sort->key_count++] = nested_key(planner, bind_node(rows, term));
    }
    for (const struct order *order = window->order; order && !planner->failed;
         order = order->next) {
        struct expression *value = bind_node(rows, rank_term(rows->aliases, order->value));
        if (value && nested_check_sortable(planner, order->value->place, value->type)) {
            c->terms[sort->term_count++] = sort_term_of(planner, order, value);
        }
    }
    if (!planner->failed && !window->order && !window->lacks_frame && !window->is_whole) {
        planner->needs_event_time = true;
        c->terms[sort->term_count++].value =
            expression_column(&planner->plan->arena, type_of(TYPE_TIMESTAMP), COLUMN_TIME);
    }
    return !planner->failed && !planner->plan->arena.failed;
}

static bool has_interval(const struct slide_window *frame)
{
    return !frame->is_rows && frame->extent > 0 && frame->extent != EXTENT_UNBOUNDED;
}

/* LEAD is LAG in the opposite order. */
static bool bind_over_aggregate(struct binder *rows, const struct window *window,
                                struct over_call *c)
{
    struct planner *planner = rows->planner;
    struct node *call = made_node(planner, *c->node);
    c->sort.prefers_later = is_call(call, "LEAD");
    call->name = c->sort.prefers_later ? bytes_of_string("LAG") : call->name;
    for (size_t i = 0; i < c->sort.term_count; i++) {
        c->terms[i].descending ^= c->sort.prefers_later;
    }
    if (!aggregate_describe(rows, call, &c->aggregate) ||
        (window = aggregate_frame(planner, call, &c->aggregate, window)) == NULL) {
        return false;
    }
    c->frame =
        (struct slide_window){window->is_rows, window->extent, c->sort.keys, c->sort.key_count};
    c->is_whole = window->is_whole;
    c->aggregate.has_peers = (c->is_whole || !window->is_rows) && !is_call(call, "LAG");
    if (has_interval(&c->frame) && (c->sort.term_count != 1 || c->terms[0].descending ||
                                    c->terms[0].value->type.kind != TYPE_TIMESTAMP)) {
        plan_error(planner, window->place, "write ORDER BY CAST(t AS TIMESTAMP), or use ROWS",
                   "a RANGE of time needs ORDER BY one TIMESTAMP, ascending");
        return false;
    }
    c->terms[0].is_null_least |= has_interval(&c->frame);
    return true;
}

struct expression *bind_over(struct binder *binder, const struct node *node)
{
    struct planner *planner = binder->planner;
    struct overs *overs = binder->overs;
    struct over_call **at = &overs->calls;
    while (*at && (*at)->node != node) {
        at = &(*at)->next;
    }
    if (*at) {
        return (*at)->result;
    }
    struct binder rows = *binder;
    rows.overs = NULL;
    rows.sliding = NULL;
    rows.aliases = overs->select->items;
    const struct window *window = window_named(planner, overs->select->windows, node->over);
    struct over_call *c = plan_take(planner, sizeof(*c));
    if (!window || !c || !bind_over_terms(&rows, window, c)) {
        return NULL;
    }
    c->node = node;
    c->is_rank = is_rank_call(node);
    if (c->is_rank) {
        c->sort.ranking = ranking_of(node);
        c->sort.prefers_later = c->sort.term_count > 0 && c->terms[0].descending &&
                                c->terms[0].value->type.kind == TYPE_TIMESTAMP;
    } else if (!bind_over_aggregate(&rows, window, c)) {
        return NULL;
    }
    size_t index = overs->first + overs->count++;
    c->result = c->is_rank ? expression_column(&planner->plan->arena, type_of(TYPE_BIGINT), index)
                           : aggregate_column(&rows, &c->aggregate, index);
    *at = c;
    return c->result;
}

/* ---- operators ---- */

/* The columns of a projection that is being made. */
struct projection {
    struct planner *planner;
    struct expression **columns;
    struct type *types;
    size_t count;
};

/* Adds *value, which from then on reads that column. It may be NULL. */
static void carry_column(struct projection *p, struct expression **value)
{
    if (*value && p->count < PROJECT_COLUMNS && !p->planner->failed) {
        p->columns[p->count] = *value;
        p->types[p->count] = (*value)->type;
        *value = expression_column(&p->planner->plan->arena, (*value)->type, p->count);
    }
    p->count += *value != NULL;
}

/* Begins with the first `count` columns of the rows, of which `time` replaces the first unless it is NULL. */
static struct projection projection_of(struct planner *planner, const struct relation *rows,
                                       size_t count, struct expression *time)
{
    struct projection p = {planner,
                           plan_take(planner, PROJECT_COLUMNS * sizeof(struct expression *)),
                           plan_take(planner, PROJECT_COLUMNS * sizeof(struct type)), 0};
    for (size_t i = 0; i < count; i++) {
        struct expression *column =
            i == COLUMN_TIME && time ? time
                                     : expression_column(&planner->plan->arena, rows->types[i], i);
        carry_column(&p, &column);
    }
    return p;
}

static bool projection_add(const struct projection *p, struct place place, struct relation *rows)
{
    struct planner *planner = p->planner;
    struct arena *arena = &planner->plan->arena;
    if (p->count > PROJECT_COLUMNS) {
        plan_error(planner, place, "select fewer in an inner SELECT",
                   "with the terms of OVER, rows have more than %d columns", PROJECT_COLUMNS);
    }
    if (planner->failed || arena->failed ||
        !relation_pipe(planner, rows, project_new(arena, p->columns, p->count, false))) {
        return false;
    }
    rows->types = p->types;
    rows->width = p->count;
    return true;
}

/* Of rows that relation_rank() has sorted. In a RANGE of time, NULLs are peers long before all others. */
static struct expression *time_in_frame(struct arena *arena, const struct over_call *c,
                                        const struct relation *rows)
{
    const struct type type = type_of(TYPE_TIMESTAMP);
    struct expression *long_ago =
        expression_constant(arena, type, (union cell){.integer = -(INT64_C(1) << 55)});
    struct expression *values[] = {c->terms[0].value, long_ago};
    return c->is_whole || c->sort.term_count == 0 ? long_ago
           : has_interval(&c->frame) ? expression_call(arena, type, run_coalesce, values, 2)
                                     : expression_column(arena, type, rows->width - 2);
}

static bool append_aggregate(struct planner *planner, struct over_call *c, struct relation *rows)
{
    struct arena *arena = &planner->plan->arena;
    size_t width = rows->width, count = rows->count;
    c->sort.key_count = 0;
    c->sort.ranking = RANKING_DENSE_RANK;
    if (c->sort.term_count > 0 && !relation_rank(planner, rows, c->sort)) {
        return false;
    }
    const struct projection timed =
        projection_of(planner, rows, width, time_in_frame(arena, c, rows));
    if (!projection_add(&timed, c->node->place, rows) ||
        !relation_pipe(planner, rows, slide_new(arena, width, &c->frame, 1, &c->aggregate, 1)) ||
        !relation_append(planner, rows, c->aggregate.type)) {
        return false;
    }
    rows->count = count;
    const struct peers_options peers = {rows->types, width, 1, &c->frame, &c->aggregate};
    return !c->aggregate.has_peers || relation_pipe(planner, rows, peers_new(arena, &peers));
}

static bool take_rows_before_overs(struct query *query)
{
    struct relation *rows = &query->with_overs;
    *rows = query->rows;
    if (query->grouped) {
        rows->feed = query->grouped;
        rows->is_stream = false;
        rows->count = 0;
        rows->types = query_types_behind(query, &rows->width);
    }
    return rows->types != NULL;
}

bool query_compute_overs(struct query *query)
{
    if (!take_rows_before_overs(query)) {
        return false;
    }
    struct relation *rows = &query->with_overs;
    struct planner *planner = query->planner;
    struct arena *arena = &planner->plan->arena;
    const struct select *select = query->select;
    const struct overs *overs = query->binder.overs;
    const size_t width = rows->width;
    struct expression *time = expression_column(arena, type_of(TYPE_TIMESTAMP), COLUMN_TIME);
    struct projection p = projection_of(planner, rows, width, NULL);
    carry_column(&p, &time);
    for (struct over_call *c = overs->calls; c; c = c->next) {
        carry_column(&p, &c->aggregate.argument);
        carry_column(&p, &c->aggregate.otherwise);
        for (size_t i = 0; i < c->sort.key_count; i++) {
            carry_column(&p, &c->sort.keys[i]);
        }
        for (size_t i = 0; i < c->sort.term_count; i++) {
            carry_column(&p, &c->terms[i].value);
        }
    }
    if (!relation_require_appends(planner, rows, select->place, "OVER") ||
        !projection_add(&p, select->place, rows) || !relation_lose_order(planner, rows)) {
        return false;
    }
    rows->feed->where = query->having ? query->having : query->where;
    for (struct over_call *c = overs->calls; c; c = c->next) {
        bool may_drop = overs->count == 1 && c->is_rank && (select->qualify || !select->has_limit);
        c->place = rows->width;
        c->sort.limit = may_drop ? rank_limit(planner, select, c->node) : INT64_MAX;
        if (!(c->is_rank ? relation_rank(planner, rows, c->sort)
                         : append_aggregate(planner, c, rows))) {
            return false;
        }
    }
    p = projection_of(planner, rows, width, time);
    while (p.count < overs->first && !planner->failed && !arena->failed) {
        struct expression *unused = expression_column(arena, type_of(TYPE_NULL), COLUMN_KEY);
        carry_column(&p, &unused);
    }
    for (struct over_call *c = overs->calls; c; c = c->next) {
        struct expression *result = expression_column(arena, rows->types[c->place], c->place);
        carry_column(&p, &result);
    }
    return projection_add(&p, select->place, rows);
}
