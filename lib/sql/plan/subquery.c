/* Subqueries in expressions. They are planned before the rest of their SELECT, whose rows then wait for the end
 * of the input. By then each subquery has its result, which the expression only looks up. */
#include <stdio.h>

#include "lib/sql/plan/final.h"

struct planned_subquery {
    const struct planned_subquery *next;
    const struct select *select;
    struct op *op;
    struct type type; /* of its first column */
};

/* The names of the outer SELECT are unknown inside. */
static void explain_unknown_names(struct sql_errors *errors, size_t first)
{
    for (struct sql_error *e = errors->list + first; e < errors->list + errors->count; e++) {
        if (strstr(e->text, "FROM has no stream") == e->text) {
            (void)snprintf(e->hint, sizeof(e->hint), "%s",
                           "a subquery cannot refer to the outer row: write x IN (SELECT y …), or "
                           "JOIN the subquery");
        }
    }
}

static bool plan_subquery(struct planner *planner, const struct node *node,
                          struct planned_subquery *out)
{
    struct relation rows;
    size_t errors = planner->errors->count;
    if (!plan_query(planner, node->query, NULL, &rows)) {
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
                  plan_subquery(planner, select->subqueries.list[i], one);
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
    if (is_among(node->name, " EXISTS ")) {
        return subquery_exists(arena, s->op);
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
