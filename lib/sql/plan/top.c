/* The top N rows of each key, and the first or latest one: a rank that QUALIFY or the WHERE of the
 * outer SELECT limits.
 *
 * The SELECT is planned with the terms of PARTITION BY and ORDER BY as further columns, the top
 * operator ranks its rows, and a SELECT * drops those columns again. */
#include "lib/sql/operator/retraction.h"
#include "lib/sql/plan/differences.h"
#include "lib/sql/plan/nested.h"
#include "lib/sql/plan/query.h"

enum { RUNNING_LIMIT_MAX = 10000 }; /* each row may change so many ranks */

struct ranked {
    struct planner *planner;
    const struct select *select;
    const struct node *call; /* ROW_NUMBER() OVER … */
    const struct item *item; /* that selects it; NULL: only QUALIFY has it */
    const struct window *over;
    struct top_options options;
    struct relation rows;
    size_t first_term; /* in rows.columns */
    bool is_versioned; /* a join by event time wants all rows, and finds the latest itself */
};

bool is_rank_call(const struct node *node)
{
    return node->over && is_among(node->name, " ROW_NUMBER RANK DENSE_RANK ");
}

enum ranking ranking_of(const struct node *call)
{
    return is_call(call, "RANK")         ? RANKING_RANK
           : is_call(call, "DENSE_RANK") ? RANKING_DENSE_RANK
                                         : RANKING_ROW_NUMBER;
}

/* ---- the limit ---- */

static bool names_rank(const struct ranked *r, const struct node *node)
{
    return node == r->call ||
           (r->item && node->kind == NODE_NAME && mentions_name(node, r->item->alias));
}

/* Looks for `rank <= n`, `< n` or `= n`. Any other use of the rank needs its value. */
static void take_limit(struct ranked *r, const struct node *condition)
{
    if (is_call(condition, "AND") && condition->arguments.count == 2) {
        take_limit(r, condition->arguments.list[0]);
        take_limit(r, condition->arguments.list[1]);
        return;
    }
    for (size_t side = 0; r->options.limit == 0 && condition->arguments.count == 2 && side < 2;
         side++) {
        const struct node *number = condition->arguments.list[!side];
        bool is_strict = is_call(condition, side ? ">" : "<");
        if (names_rank(r, condition->arguments.list[side]) && number->kind == NODE_LITERAL &&
            type_is_integer(number->type) && number->value.integer > is_strict &&
            (is_strict || is_call(condition, "=") || is_call(condition, side ? ">=" : "<="))) {
            r->options.limit = number->value.integer - is_strict;
            r->options.shows_rank |= is_call(condition, "=");
            return;
        }
    }
    r->options.shows_rank |= r->item && mentions_name(condition, r->item->alias);
}

static void find_rank(struct ranked *r)
{
    const struct node *qualify = r->select->qualify;
    const struct select *reader = r->planner->demand.reader;
    if (qualify && qualify->arguments.count == 2 && is_rank_call(qualify->arguments.list[0])) {
        r->call = qualify->arguments.list[0];
    }
    for (const struct item *item = r->select->items; item && !r->call; item = item->next) {
        if (is_rank_call(item->value)) {
            r->item = item;
            r->call = item->value;
        }
    }
    if (r->call && qualify) {
        take_limit(r, qualify);
        r->options.shows_rank |= r->item != NULL;
    } else if (r->call && reader && reader->where && !reader->from->left) {
        take_limit(r, reader->where);
        r->options.shows_rank |= reader->group.count > 0 || reader->partition.count > 0 ||
                                 reader->having || reader->windows || reader->order;
        for (const struct item *item = reader->items; item; item = item->next) {
            r->options.shows_rank |=
                item->value->kind == NODE_STAR || mentions_name(item->value, r->item->alias);
        }
    } else if (r->call && r->planner->demand.is_unread) {
        r->options.limit = 1;
    }
    r->options.shows_rank &= r->options.limit > 1;
}

int64_t rank_limit(struct planner *planner, const struct select *select, const struct node *call)
{
    struct ranked r = {.planner = planner, .select = select};
    find_rank(&r);
    return r.call == call && r.options.limit > 0 ? r.options.limit : INT64_MAX;
}

/* ---- the rows to rank ---- */

static void add_item(struct ranked *r, struct item ***end, struct item item)
{
    struct item *added = plan_take(r->planner, sizeof(*added));
    if (added) {
        *added = item;
        added->next = NULL;
        **end = added;
        *end = &added->next;
    }
}

const struct node *rank_term(const struct item *items, const struct node *term)
{
    for (const struct item *item = items; item && term->kind == NODE_NAME; item = item->next) {
        if (term->qualifier.size == 0 && bytes_equal(item->alias, term->name) &&
            has_aggregate(item->value)) {
            return item->value;
        }
    }
    return term;
}

static struct item term_item(const struct ranked *r, const struct node *term)
{
    return (struct item){.value = (struct node *)(uintptr_t)rank_term(r->select->items, term)};
}

/* The rank is 1 until the operator says otherwise. */
static bool plan_rows(struct ranked *r)
{
    struct planner *planner = r->planner;
    struct select *inner = plan_take(planner, sizeof(*inner));
    if (!inner) {
        return false;
    }
    *inner = *r->select;
    inner->qualify = NULL;
    inner->partition.count = 0;
    inner->order = NULL;
    inner->within_ms = 0;
    inner->distinct = inner->has_limit = false;
    struct item **end = &inner->items;
    struct node *one = made_literal(planner, r->call->place, TYPE_BIGINT, 1);
    for (const struct item *item = r->select->items; item; item = item->next) {
        add_item(
            r, &end,
            (struct item){NULL, item == r->item ? one : item->value, item->alias, item->spelling});
    }
    struct item **added = end;
    for (; r->options.key_count < r->over->partition.count; r->options.key_count++) {
        add_item(r, &end, term_item(r, r->over->partition.list[r->options.key_count]));
    }
    for (const struct order *order = r->over->order; order; order = order->next) {
        add_item(r, &end, term_item(r, order->value));
        r->options.term_count++;
    }
    add_item(r, &end, (struct item){.value = one});
    inner->rank_terms = *added;
    size_t terms = r->options.key_count + r->options.term_count;
    if (terms > GROUP_KEYS_MAX) {
        plan_error(planner, r->over->place, NULL, "at most %d terms in OVER", GROUP_KEYS_MAX);
    }
    const struct demand outer = planner->demand;
    planner->demand = (struct demand){.retractions = true};
    bool is_good = !planner->failed && plan_one_query(planner, inner, NULL, &r->rows);
    planner->demand = outer;
    r->first_term = r->rows.count - 2 - terms; /* the rank and ROWTIME follow them */
    return is_good;
}

/* ---- the operator ---- */

static struct expression *term_value(const struct ranked *r, size_t i)
{
    const struct visible *column = &r->rows.columns[r->first_term + i];
    if (i >= r->options.key_count) {
        (void)nested_check_sortable(r->planner, r->over->place, column->type);
    }
    return nested_key(r->planner,
                      expression_column(&r->planner->plan->arena, column->type, column->index));
}

/* Whether it only removes duplicates. The event time itself is no window then: that would have closed
 * for a straggler whose key is new. */
static bool keeps_first_rows(const struct ranked *r)
{
    const struct order *order = r->over->order;
    const struct visible *first = &r->rows.columns[r->first_term + r->options.key_count];
    return r->planner->is_standard && r->planner->plan->rules >= SQL_RULES_2 &&
           !r->rows.at_window_ends && r->options.ranking == RANKING_ROW_NUMBER &&
           (!order || (!order->next && !order->descending && offset_is_exact(first->offset)));
}

/* A key that rises with time is the window; best one that the results of a window share. */
static void find_window(struct ranked *r)
{
    static enum term kinds[] = {TERM_TIMED};
    const struct visible *key = NULL;
    for (size_t i = 0; i < r->options.key_count && !r->rows.is_updating; i++) {
        const struct visible *column = &r->rows.columns[r->first_term + i];
        if (column->is_event_time && offset_is_exact(column->offset) && keeps_first_rows(r)) {
            continue;
        }
        if (column->rising && column->rising->kind == TERM_TIMED &&
            (!key || offset_is_exact(column->offset))) {
            key = column;
        }
    }
    struct terms *window = key ? plan_take(r->planner, sizeof(*window)) : NULL;
    struct expression **values = plan_take(r->planner, 2 * sizeof(struct expression *));
    if (window && values) {
        bool keeps_time = offset_is_exact(key->offset);
        values[0] = expression_column(&r->planner->plan->arena, key->type, key->index);
        values[1] = bind_probe(key->rising);
        *window = (struct terms){.count = 1,
                                 .list = values,
                                 .probes = values + 1,
                                 .kinds = kinds,
                                 .keeps_time = keeps_time,
                                 .includes_end = !keeps_time && key->rising->lags};
        r->planner->needs_event_time |= key->is_event_time;
        r->options.window = window;
        if (!keeps_time) {
            rounded_time_note_differences(key->rising->binder, key->rising->node);
        }
    }
}

/* Whether a row that was emitted can be displaced: not if rows come in the order of their ranks. */
static bool take_order(struct ranked *r)
{
    const struct order *order = r->over->order;
    const struct visible *first = &r->rows.columns[r->first_term + r->options.key_count];
    bool is_by_time = order && !order->next && offset_is_exact(first->offset);
    r->options.prefers_later = order && order->descending && first->type.kind == TYPE_TIMESTAMP;
    if (r->options.prefers_later && !is_by_time && !order->next) {
        plan_note_difference(r->planner, order->value->place, DIFFERENCE_EQUAL_TIMES);
    }
    if (r->options.window) {
        return false;
    }
    if (is_by_time && !order->descending) {
        r->planner->needs_event_time |= first->is_event_time;
        return r->rows.is_updating;
    }
    return order || r->rows.is_updating;
}

static bool gives_versions(const struct ranked *r)
{
    const struct order *order = r->over->order;
    const struct visible *first = &r->rows.columns[r->first_term + r->options.key_count];
    return r->planner->table_use == TABLE_CHANGES && r->options.limit == 1 && !r->options.window &&
           !r->rows.retraction && order && !order->next && order->descending &&
           first->is_event_time && offset_is_exact(first->offset);
}

/* If the ranked rows have all columns of their key. */
static void set_identity(const struct ranked *r)
{
    const struct relation *rows = &r->rows;
    size_t *columns = plan_take(r->planner, (rows->key_count + 1) * sizeof(*columns)), found = 0;
    for (const struct visible *c = rows->columns; columns && c < rows->columns + rows->count; c++) {
        if (c->key_part > 0 && c->key_part <= rows->key_count &&
            rows->types[c->index].kind != TYPE_NULL) {
            found += columns[c->key_part - 1] == 0;
            columns[c->key_part - 1] = c->index;
        }
    }
    if (rows->has_key && found == rows->key_count) {
        top_set_identity(rows->feed, columns, found);
    }
}

static bool add_operator(struct ranked *r)
{
    struct planner *planner = r->planner;
    struct top_options *options = &r->options;
    struct sort_term *terms = plan_take(planner, (options->term_count + 1) * sizeof(*terms));
    options->keys = plan_take(planner, (options->key_count + 1) * sizeof(struct expression *));
    if (!terms || !options->keys ||
        !relation_changes(planner, &r->rows, r->call->place, &options->changes)) {
        return false;
    }
    uint32_t sum = node_checksum(planner, (uint32_t)options->limit, r->call);
    size_t i = 0;
    for (; i < options->key_count; i++) {
        options->keys[i] = term_value(r, i);
    }
    for (const struct order *order = r->over->order; order; order = order->next, i++) {
        terms[i - options->key_count] = sort_term_of(planner, order, term_value(r, i));
        /* A time attribute is not NULL, so the first rows that earlier rules kept remain valid. */
        terms[i - options->key_count].is_null_least &=
            order->descending || !offset_is_exact(r->rows.columns[r->first_term + i].offset);
        sum = node_checksum(planner, sum + order->descending, order->value);
    }
    options->terms = terms;
    options->types = r->rows.types;
    options->width = r->rows.width;
    options->ranking = ranking_of(r->call);
    find_window(r);
    r->is_versioned = gives_versions(r);
    if (r->is_versioned) {
        return true;
    }
    r->rows.is_updating = options->is_updating = take_order(r);
    options->is_final = !options->window && !r->rows.is_updating;
    options->changes.retracts &= r->rows.is_updating;
    options->changes.event_time = relation_event_time(&r->rows);
    if (!options->window && options->ranking != RANKING_ROW_NUMBER) {
        plan_error(planner, r->call->place,
                   "use ROW_NUMBER(), or PARTITION BY window_start, window_end",
                   "%.*s is supported only within a window", NAME_ARGUMENTS(r->call->name));
    } else if (r->rows.is_updating && options->limit > RUNNING_LIMIT_MAX) {
        plan_error(planner, r->call->place,
                   "lower the limit, or PARTITION BY window_start, window_end",
                   "without a window, ranks go up to %d", RUNNING_LIMIT_MAX);
    }
    if (planner->failed || planner->plan->arena.failed ||
        !relation_pipe(planner, &r->rows, top_new(&planner->plan->arena, options))) {
        return false;
    }
    if (options->changes.retracted && planner->plan->has_ttl) {
        set_identity(r);
    }
    if (options->is_updating && options->limit > 1 && !options->shows_rank &&
        !options->changes.retracts) {
        plan_note_difference(planner, r->call->place, DIFFERENCE_NO_DELETE);
    }
    planner->loses_rows = options->changes.retracted || options->limit > 1;
    plan_set_ttl(planner, r->rows.feed, 0, r->select->from);
    r->rows.feed->filter.text = sum;
    planner->plan->has_unbounded |= !options->window;
    return true;
}

/* ---- the result ---- */

static bool describe_result(struct ranked *r)
{
    struct relation *rows = &r->rows;
    const struct terms *window = r->options.window;
    size_t rank = rows->width, count = rows->count;
    if (!r->is_versioned && (!relation_append(r->planner, rows, type_of(TYPE_BIGINT)) ||
                             !relation_append(r->planner, rows, type_of(TYPE_BOOLEAN)))) {
        return false;
    }
    rows->count = count;
    rows->retraction = r->options.changes.retracts && !r->is_versioned ? rank + 1 : 0;
    rows->has_key = false;
    if (r->options.limit == 1 && !window) {
        relation_set_key(rows, r->first_term, r->options.key_count);
    }
    for (size_t i = 0; i + 1 < count; i++) {
        struct visible *column = &rows->columns[i];
        if (i >= r->first_term) {
            column->is_hidden = true;
        }
        column->is_rank =
            i + 2 == count || (r->item && is_same_in_any_case(column->name, r->item->alias));
        if (column->is_rank && r->options.shows_rank) {
            column->index = rank;
        }
        if (rows->is_updating || (window && !window->keeps_time)) {
            column_set_offset(r->planner, column, (struct time_offset){0});
        }
    }
    return true;
}

static bool select_result(struct ranked *r, const struct target *target, struct relation *out)
{
    struct planner *planner = r->planner;
    const struct select *given = r->select;
    struct select *select = plan_take(planner, sizeof(*select));
    struct source *from = plan_take(planner, sizeof(*from));
    if (!select || !from) {
        return false;
    }
    from->place = given->from->place;
    *select = (struct select){.place = given->place,
                              .distinct = given->distinct,
                              .from = from,
                              .where = given->qualify,
                              .partition = given->partition,
                              .order = given->order,
                              .within_ms = given->within_ms,
                              .has_limit = given->has_limit,
                              .limit = given->limit,
                              .union_all = given->union_all};
    if (!r->item) {
        select->where = made_call(planner, given->qualify->place, "",
                                  made_column(planner, r->call->place, &r->rows, r->rows.count - 2),
                                  given->qualify->arguments.list[1]);
        select->where->name = given->qualify->name;
    }
    struct item **end = &select->items;
    add_item(r, &end,
             (struct item){.value = made_node(
                               planner, (struct node){.kind = NODE_STAR, .place = given->place})});
    planner->only_result = planner->only_result == given ? select : planner->only_result;
    return !planner->failed && plan_query_over(planner, select, &r->rows, target, out);
}

bool plan_top(struct planner *planner, const struct select *select, const struct target *target,
              struct relation *out, bool *out_is_one)
{
    struct ranked r = {.planner = planner, .select = select};
    find_rank(&r);
    *out_is_one = r.options.limit > 0 || select->qualify;
    if (r.options.limit == 0) {
        if (select->qualify) {
            plan_error(
                planner, select->qualify->place,
                "write QUALIFY ROW_NUMBER() OVER (…) <= 10; filter by other results in an outer SELECT",
                "QUALIFY must limit a rank");
        }
        return false;
    }
    r.over = window_named(planner, select->windows, r.call->over);
    return r.over && plan_rows(&r) && add_operator(&r) && describe_result(&r) &&
           select_result(&r, target, out);
}
