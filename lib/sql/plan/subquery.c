/* Subqueries in expressions. They are planned before the rest of their SELECT, whose rows then wait for the end
 * of the input. By then each subquery has its result, which the expression only looks up. */
#include <stdio.h>

#include "lib/sql/plan/final.h"

struct planned_subquery {
    const struct planned_subquery *next;
    const struct select *select;
    struct op *op;
    struct type type;         /* of its first column */
    const struct node *outer; /* of an EXISTS that has become an IN: its left side; else NULL */
};

/* ---- EXISTS with a column of the outer row ---- */

static bool source_has_alias(const struct source *source, struct bytes name)
{
    return source->left
               ? source_has_alias(source->left, name) || source_has_alias(source->right, name)
               : bytes_equal(source->alias.size > 0 ? source->alias : source->name, name);
}

struct correlation {
    struct planner *planner;
    const struct select *outer, *inner;
    struct node *outer_value, *inner_value; /* NULL: none was found */
};

/* The condition without its first equality with an outer column. NULL: nothing remains. */
static struct node *take_correlation(struct correlation *c, struct node *condition)
{
    struct node *const *sides = condition->arguments.list;
    if (is_call(condition, "AND") && condition->arguments.count == 2) {
        struct node *a = take_correlation(c, sides[0]), *b = take_correlation(c, sides[1]);
        return a && b ? made_call(c->planner, condition->place, "AND", a, b) : a ? a : b;
    }
    for (size_t i = 0; !c->outer_value && is_call(condition, "=") && i < 2; i++) {
        struct bytes alias = sides[i]->qualifier;
        if (sides[i]->kind == NODE_NAME && alias.size > 0 &&
            source_has_alias(c->outer->from, alias) && !source_has_alias(c->inner->from, alias)) {
            c->outer_value = sides[i];
            c->inner_value = sides[!i];
            return NULL;
        }
    }
    return condition;
}

/* EXISTS (SELECT … FROM b WHERE b.k = a.k AND x) is (a.k IN (SELECT b.k FROM b WHERE x)) IS TRUE. Returns the
 * query to plan. */
static const struct select *without_correlation(struct planner *planner, const struct select *outer,
                                                const struct select *inner,
                                                const struct node **out_left)
{
    struct correlation c = {.planner = planner, .outer = outer, .inner = inner};
    bool is_plain = inner->where && !select_groups_rows(planner, inner) && !inner->qualify &&
                    !inner->union_all && inner->offset == 0 &&
                    (!inner->has_limit || inner->limit > 0);
    struct node *rest = is_plain ? take_correlation(&c, inner->where) : NULL;
    struct select *keys = c.outer_value ? plan_take(planner, sizeof(*keys)) : NULL;
    struct item *key = keys ? plan_take(planner, sizeof(*key)) : NULL;
    if (!key) {
        return inner;
    }
    key->value = c.inner_value;
    *keys = *inner;
    keys->items = key;
    keys->where = rest;
    keys->order = NULL;
    keys->has_limit = keys->distinct = false;
    *out_left = c.outer_value;
    return keys;
}

/* ---- planning ---- */

/* The names of the outer SELECT are unknown inside. */
static void explain_unknown_names(struct sql_errors *errors, size_t first)
{
    for (struct sql_error *e = errors->list + first; e < errors->list + errors->count; e++) {
        if (strstr(e->text, "FROM has no stream") == e->text) {
            (void)snprintf(
                e->hint, sizeof(e->hint), "%s",
                "a subquery cannot refer to the outer row, but for one a.k = b.k in EXISTS: "
                "JOIN it, or use OVER (PARTITION BY k)");
        }
    }
}

static bool plan_subquery(struct planner *planner, const struct select *outer,
                          const struct node *node, struct planned_subquery *out)
{
    struct relation rows;
    size_t errors = planner->errors->count;
    const struct select *query = is_among(node->name, " EXISTS ")
                                     ? without_correlation(planner, outer, node->query, &out->outer)
                                     : node->query;
    if (!plan_query(planner, query, NULL, &rows)) {
        explain_unknown_names(planner->errors, errors);
        return false;
    }
    if (rows.width != COLUMN_FIRST + 1 && !is_among(node->name, " EXISTS ")) {
        plan_error(planner, node->place, "put the query into FROM, and JOIN it",
                   "this subquery must select one column");
        return false;
    }
    out->select = node->query;
    out->type = rows.types[rows.width - 1];
    out->op = subquery_new(&planner->plan->arena, node->place.line);
    return relation_require_appends(planner, &rows, node->place, "a subquery") &&
           relation_pipe(planner, &rows, out->op);
}

bool plan_subqueries(struct planner *planner, const struct select *select)
{
    const struct demand outer = planner->demand;
    const struct planned_subquery *all = NULL;
    bool is_good = true;
    planner->demand = (struct demand){.retractions = true};
    planner->source_depth++;
    for (size_t i = 0; is_good && i < select->subqueries.count; i++) {
        struct planned_subquery *one = plan_take(planner, sizeof(*one));
        is_good = one && plan_has_depth(planner, select->place) &&
                  plan_subquery(planner, select, select->subqueries.list[i], one);
        if (is_good) {
            one->next = all;
            all = one;
        }
    }
    planner->source_depth--;
    planner->demand = outer;
    planner->subqueries = all;
    return is_good;
}

static bool has_subquery(const struct node *node)
{
    bool has = node->kind == NODE_QUERY;
    for (size_t i = 0; !has && i < node->arguments.count; i++) {
        has = has_subquery(node->arguments.list[i]);
    }
    return has;
}

/* Of `a AND b IN (SELECT …) AND c`, that is `a AND c`. NULL: nothing remains. */
static const struct node *without_subqueries(struct planner *planner, const struct node *condition)
{
    if (!is_call(condition, "AND") || condition->arguments.count != 2) {
        return has_subquery(condition) ? NULL : condition;
    }
    const struct node *a = without_subqueries(planner, condition->arguments.list[0]);
    const struct node *b = without_subqueries(planner, condition->arguments.list[1]);
    return a && b ? made_call(planner, condition->place, "AND", a, b) : a ? a : b;
}

bool relation_await_subqueries(struct planner *planner, struct relation *rows,
                               const struct node *where)
{
    if (!relation_scan(planner, rows) ||
        !relation_pipe(planner, rows, hold_new(&planner->plan->arena, rows->types, rows->width))) {
        return false;
    }
    where = where ? without_subqueries(planner, where) : NULL;
    if (where) {
        rows->feed->where =
            bind_boolean(&(struct binder){.planner = planner, .relation = rows}, where, "WHERE");
    }
    return !planner->failed && relation_lose_order(planner, rows);
}

struct expression *bind_subquery(struct binder *binder, const struct node *node)
{
    struct planner *planner = binder->planner;
    struct arena *arena = &planner->plan->arena;
    const struct planned_subquery *s = planner->subqueries;
    while (s && s->select != node->query) {
        s = s->next;
    }
    if (!s) {
        plan_error(planner, node->place, NULL, "this is not allowed in an expression");
        return NULL;
    }
    if (is_among(node->name, " EXISTS ") && !s->outer) {
        return subquery_exists(arena, s->op);
    }
    if (is_among(node->name, " EXISTS ")) {
        struct node *in = made_call(planner, node->place, "IN", s->outer, NULL);
        in->kind = NODE_QUERY;
        in->query = node->query;
        return bind_node(binder, made_call(planner, node->place, "IS TRUE", in, NULL));
    }
    struct expression *value = expression_column(arena, s->type, COLUMN_FIRST);
    if (!value || node->arguments.count == 0) {
        return value ? subquery_value(arena, s->op, value) : NULL;
    }
    struct expression *wanted = bind_node(binder, node->arguments.list[0]);
    struct type common;
    if (wanted && !keys_align(planner, &wanted, &value, &common)) {
        plan_error(planner, node->place, "CAST one of them",
                   "this value cannot be compared with the column of the subquery");
        return NULL;
    }
    return wanted && keys_convert(planner, &wanted, &value, common)
               ? subquery_contains(arena, s->op, value, wanted)
               : NULL;
}
