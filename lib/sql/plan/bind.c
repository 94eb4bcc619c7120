/* Names, literals and conversions. */
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

static struct expression *placed(const struct node *node, struct expression *e)
{
    if (e && e->line == 0) {
        e->line = node->place.line;
        e->column = node->place.column;
    }
    return e;
}

bool constant_of(const struct expression *e, union cell *out)
{
    if (!e->run || e->argument_count > 0 || e->own.nulls[0]) {
        return false;
    }
    *out = e->own.cells[0];
    return true;
}

struct expression *convert_to(struct binder *binder, const struct node *node, struct expression *e,
                              struct type type, const char *what)
{
    if (!e) {
        return NULL;
    }
    if (!plan_converts(binder->planner, e->type, type)) {
        plan_error(binder->planner, node->place, conversion_hint(e->type, type),
                   "%s is %s, which cannot be converted to %s", what,
                   plan_type_text(binder->planner, e->type), plan_type_text(binder->planner, type));
        return NULL;
    }
    struct arena *arena = &binder->planner->plan->arena;
    struct expression *converted = plan_convert(binder->planner, e, type);
    if (converted && converted != e && converted->run && !converted->subject) {
        call_allow_null(binder->planner, node, converted);
        converted->subject = (const char *)arena_copy(arena, bytes_of_string(what)).data;
    }
    return placed(node, converted);
}

struct expression *bind_as(struct binder *binder, const struct node *node, struct type type,
                           const char *what)
{
    return convert_to(binder, node, bind_node(binder, node), type, what);
}

struct expression *bind_boolean(struct binder *binder, const struct node *node, const char *what)
{
    struct expression *e = bind_node(binder, node);
    if (e && e->type.kind != TYPE_BOOLEAN && e->type.kind != TYPE_NULL) {
        char type[TYPE_TEXT_BYTES];
        type_print(e->type, type);
        plan_error(binder->planner, node->place, "compare it: x <> 0, or x IS NOT NULL",
                   "%s must be BOOLEAN, but is %s", what, type);
        return NULL;
    }
    return e ? expression_convert(&binder->planner->plan->arena, e, type_of(TYPE_BOOLEAN)) : NULL;
}

const struct node *aliased_node(const struct binder *binder, const struct item *items,
                                const struct node *node)
{
    if (node->kind != NODE_NAME || node->qualifier.size > 0 || name_resolve(binder, node, true)) {
        return NULL;
    }
    while (items && !bytes_equal(items->alias, node->name)) {
        items = items->next;
    }
    return items ? items->value : NULL;
}

/* Behind GROUP BY there are its terms, the aggregates, and the time of the result. */
static struct expression *grouped_name(struct binder *binder, const struct node *node)
{
    if (node->qualifier.size == 0 && bytes_equal(node->name, bytes_of_string("ROWTIME"))) {
        return expression_column(&binder->planner->plan->arena, type_of(TYPE_TIMESTAMP),
                                 COLUMN_TIME);
    }
    const struct node *aggregate =
        binder->planner->is_final ? rank_term(binder->aliases, node) : node;
    if (aggregate != node) { /* SUM(x) AS x … HAVING x > 1 */
        struct binder plain = *binder;
        plain.aliases = NULL;
        return bind_node(&plain, aggregate);
    }
    if (!name_resolve(binder, node, false)) {
        return NULL;
    }
    bool is_time = bytes_equal(node->name, bytes_of_string("ROWTIME"));
    plan_error(binder->planner, node->place,
               is_time ? "ROWTIME alone is the end of the window"
                       : "or put it into an aggregate, as MAX(…)",
               "column \"%.*s\" must be in GROUP BY", NAME_ARGUMENTS(node->name));
    return NULL;
}

static struct expression *bind_name(struct binder *binder, const struct node *node)
{
    for (struct parameter *p = binder->parameters; p; p = p->next) {
        if (node->qualifier.size == 0 && bytes_equal(p->name, node->name)) {
            return p->value;
        }
    }
    const struct node *member = member_access(binder, node);
    if (member) {
        return bind_call(binder, member);
    }
    struct expression *clock = bind_clock(binder, node);
    if (clock) {
        return clock;
    }
    const struct node *aliased =
        binder->aliases ? aliased_node(binder, binder->aliases, node) : NULL;
    if (aliased) {
        struct binder plain = *binder;
        plain.aliases = NULL;
        return bind_node(&plain, aliased);
    }
    if (binder->grouping) {
        return grouped_name(binder, node);
    }
    const struct visible *column = name_resolve(binder, node, false);
    if (!column) {
        return NULL;
    }
    column_note_read(binder->planner, column);
    bool is_number =
        column->is_hidden && bytes_equal(column->name, bytes_of_string("SEQUENCE_NUMBER"));
    binder->planner->plan->needs_sequence_numbers |= is_number;
    size_t index = binder->in_term && column->is_rowtime ? COLUMN_TIME : column->index;
    return expression_column(&binder->planner->plan->arena, column->type, index);
}

/* A function computes its argument wherever it names it, so nested calls multiply the work of each
 * row. False: an error was added. */
static bool is_affordable(struct planner *planner, const struct node *node,
                          const struct expression *e)
{
    enum { CALL_STEPS = 50, DEPTH_MAX = 4 * SQL_CHAIN_MAX };
    if (e->depth > DEPTH_MAX) {
        plan_error(planner, node->place, NULL, "this expression is nested too deeply");
        return false;
    }
    uint64_t calls = planner->depth == 0 ? (uint64_t)e->size + 1 : 1;
    return plan_spend(planner, calls * CALL_STEPS) || plan_has_budget(planner);
}

struct expression *bind_node(struct binder *binder, const struct node *node)
{
    struct arena *arena = &binder->planner->plan->arena;
    struct expression *e = NULL;
    if (binder->planner->depth > SQL_CHAIN_MAX || binder->planner->expressions > EXPRESSIONS_MAX) {
        bool is_deep = binder->planner->depth > SQL_CHAIN_MAX;
        plan_error(
            binder->planner, node->place,
            is_deep ? NULL
                    : "the limit is 20000, counting a view or a repeated argument at each use",
            is_deep ? "this expression is nested too deeply" : "there are too many expressions");
        return NULL;
    }
    if (!plan_has_budget(binder->planner)) {
        return NULL;
    }
    binder->planner->expressions++;
    binder->planner->depth++;
    if (binder->grouping && node->kind != NODE_LITERAL) {
        /* the terms themselves were bound on the rows before */
        struct binder rows = *binder;
        rows.grouping = NULL;
        for (size_t i = 0; i < binder->grouping->nodes.count && !e; i++) {
            if (node_same(&rows, binder->grouping->nodes.list[i], node)) {
                e = expression_column(arena, binder->grouping->terms.list[i]->type,
                                      COLUMN_FIRST + i);
            }
        }
    }
    if (binder->is_probe) {
        e = probe_leaf(binder, node);
    }
    if (!e) {
        switch (node->kind) {
        case NODE_NAME:
            e = bind_name(binder, node);
            break;
        case NODE_LITERAL:
            e = expression_constant(arena, node->type, node->value);
            break;
        case NODE_CALL:
            e = bind_call(binder, node_in_dialect(binder->planner, node));
            call_allow_null(binder->planner, node,
                            e && (e->line == 0 || expression_converts(e)) ? e : NULL);
            break;
        case NODE_QUERY:
            e = bind_subquery(binder, node);
            break;
        case NODE_STAR:
            plan_error(binder->planner, node->place, NULL, "this is not allowed in an expression");
            break;
        }
    }
    binder->planner->depth--;
    e = e && is_affordable(binder->planner, node, e) ? e : NULL;
    binder->planner->failed |= !e;
    return placed(node, e);
}

/* ---- what rises with time ---- */

bool is_rowtime(const struct binder *binder, const struct node *node)
{
    const struct visible *column =
        node->kind == NODE_NAME ? name_resolve(binder, node, true) : NULL;
    return is_time_call(node) || (column && (column->index == COLUMN_TIME || column->is_rowtime));
}

static bool is_constant(const struct node *node)
{
    if (node->kind == NODE_LITERAL) {
        return true;
    }
    enum aggregate_kind kind;
    if (node->kind != NODE_CALL || node->arguments.count == 0 || node->over ||
        aggregate_kind_of(node->name, &kind)) {
        return false;
    }
    for (size_t i = 0; i < node->arguments.count; i++) {
        if (!is_constant(node->arguments.list[i])) {
            return false;
        }
    }
    return true;
}

const struct node *term_argument(const struct node *node)
{
    static const char *const keep_order[] = {
        "FLOOR",          "CEIL", "CEILING", "STEP", "SPAN", "CAST",           "TO_TIMESTAMP",
        "UNIX_TIMESTAMP", "+",    "-",       "*",    "/",    "FROM TIME ZONE", "START OF QUARTER"};
    if (node->kind != NODE_CALL || node->arguments.count == 0) {
        return NULL;
    }
    bool keeps = false;
    for (size_t i = 0; i < sizeof(keep_order) / sizeof(keep_order[0]); i++) {
        keeps |= is_call(node, keep_order[i]);
    }
    for (size_t i = 1; keeps && i < node->arguments.count; i++) {
        keeps = is_constant(node->arguments.list[i]) && !is_call(node->arguments.list[i], "NEGATE");
    }
    if (is_call(node, "CAST") && (node->type.kind == TYPE_TIME || type_has_bytes(node->type))) {
        return NULL; /* midnight comes again */
    }
    const struct node *argument = node->arguments.list[0];
    bool is_day = (is_call(node, "FLOOR") && node->unit >= UNIT_DAY) ||
                  (is_call(node, "CAST") && node->type.kind == TYPE_DATE);
    /* Clocks are set back, but dates are not. */
    if (is_day && is_call(argument, "AT TIME ZONE") && is_constant(argument->arguments.list[1])) {
        return argument->arguments.list[0];
    }
    return keeps ? argument : NULL;
}

enum term term_of(const struct binder *binder, const struct node *node)
{
    for (; node; node = term_argument(node)) {
        if (is_rowtime(binder, node)) {
            return TERM_TIMED;
        }
        if (is_call(node, "MONOTONIC") && node->arguments.count == 1) {
            return TERM_RISING;
        }
    }
    return TERM_KEY;
}
