/* SELECT and its clauses. */
#include <stdio.h>

#include "lib/sql/text/parser.h"

static struct item *items(struct parser *parser)
{
    struct item *first = NULL, **end = &first;
    do {
        struct item *item = parser_allocate(parser, sizeof(*item));
        if (!item) {
            break;
        }
        if (parser_is(parser, "*")) {
            item->value = node_new(parser, NODE_STAR, parser->token.place);
            parser_step(parser);
        } else {
            item->value = parser_expression(parser);
            if (parser_take(parser, "AS") || parser_is_name(parser)) {
                item->spelling = parser->token.spelling;
                parser->saw_kinesis |= parser->rules < SQL_RULES_9 &&
                                       parser_is(parser, "ROWTIME") &&
                                       bytes_equal(item->spelling, parser->token.text);
                item->alias = parser_name(parser, "a name for the column");
            }
        }
        *end = item;
        end = &item->next;
    } while (parser_take(parser, ","));
    return first;
}

/* With NULLS FIRST or LAST, NULL is the largest value. For the other way, `x IS NULL` goes before x. */
static struct order *with_nulls(struct parser *parser, struct order *order)
{
    bool is_first = parser_take_two(parser, "NULLS", "FIRST");
    order->places_nulls = is_first || parser_take_two(parser, "NULLS", "LAST");
    if (!order->places_nulls || is_first == order->descending) {
        return order;
    }
    struct order *nulls = parser_allocate(parser, sizeof(*nulls));
    if (nulls) {
        *nulls = (struct order){
            order, node_call(parser, "IS NULL", order->value->place, order->value, NULL), is_first,
            true};
    }
    return nulls;
}

struct order *parser_orders(struct parser *parser, int64_t *out_within_ms)
{
    struct order *first = NULL, **end = &first;
    do {
        struct order *order = parser_allocate(parser, sizeof(*order));
        if (!order) {
            break;
        }
        order->value = parser_expression(parser);
        if (out_within_ms && parser_take(parser, "WITHIN")) {
            parser_want(parser, "INTERVAL");
            struct place place = parser->token.place;
            *out_within_ms = parser_interval(parser);
            if (*out_within_ms < 0) {
                parser_refuse(parser, place, NULL, "the interval of WITHIN must not be negative");
            }
        }
        order->descending = parser_take(parser, "DESC");
        if (!order->descending) {
            (void)parser_take(parser, "ASC");
        }
        *end = with_nulls(parser, order);
        end = &order->next;
    } while (parser_take(parser, ","));
    return first;
}

/* The three wrong forms of a window that people write most, with what they meant. */
static void refuse_range_in_group(struct parser *parser)
{
    bool is_range = parser_is(parser, "RANGE") || parser_is(parser, "INTERVAL");
    if (is_range) {
        struct place place = parser->token.place;
        char hint[160];
        struct bytes amount = bytes_of_string("'1'"), unit = bytes_of_string("MINUTE");
        while (parser->token.kind == TOKEN_NAME && !parser_is(parser, "PRECEDING")) {
            parser_step(parser);
        }
        if (parser->token.kind == TOKEN_TEXT || parser->token.kind == TOKEN_NUMBER) {
            amount = parser->token.text;
            parser_step(parser);
            unit = parser->token.kind == TOKEN_NAME ? parser->token.text : unit;
        }
        bool is_bare = amount.size > 0 && amount.data[0] != '\'';
        (void)snprintf(hint, sizeof(hint), "STEP(s.ROWTIME BY INTERVAL %s%.*s%s %.*s)",
                       is_bare ? "'" : "", NAME_ARGUMENTS(amount), is_bare ? "'" : "",
                       NAME_ARGUMENTS(unit));
        parser_refuse(parser, place, hint, "GROUP BY takes no RANGE: name the window's steps");
    }
}

static void grouping(struct parser *parser, struct select *select)
{
    select->group_place = parser->token.place;
    if (parser_take(parser, "WINDOWED")) {
        parser_want(parser, "BY");
        parser_want(parser, "STAGGER");
        select->stagger = parser_window(parser);
        if (select->stagger) {
            select->group = select->stagger->partition;
        }
    }
    if (parser_take(parser, "GROUP")) {
        parser_want(parser, "BY");
        do {
            if (!select->window && parser_is_time_window(parser)) {
                select->window = parser_group_window(parser);
            } else {
                nodes_add(parser, &select->group, parser_expression(parser));
            }
            refuse_range_in_group(parser);
        } while (parser_take(parser, ","));
    }
}

/* Behind PARTITION BY. */
static void partition_key(struct parser *parser, struct select *select)
{
    parser->saw_standard = true;
    do {
        nodes_add(parser, &select->partition, parser_expression(parser));
    } while (parser_take(parser, ","));
}

void select_needs_end(struct select *select, struct place place, enum needs_end why)
{
    if (select->needs_end == NEEDS_NO_END) {
        select->needs_end = why;
        select->needs_end_place = place;
    }
}

/* ORDER BY, LIMIT, OFFSET, FETCH and EMIT. On a stream, how rows are emitted follows from the query. */
static void ending(struct parser *parser, struct select *select)
{
    if (parser_take(parser, "ORDER")) {
        parser_want(parser, "BY");
        select->order = parser_orders(parser, &select->within_ms);
    }
    for (;; parser->saw_standard = true) {
        parser->saw_emit |= parser_is(parser, "EMIT");
        bool fetches =
            parser_take_two(parser, "FETCH", "FIRST") || parser_take_two(parser, "FETCH", "NEXT");
        if (fetches || parser_take(parser, "LIMIT")) {
            select->has_limit = true;
            select->limit = parser_count(parser, "the number of rows", INT32_MAX);
            if (fetches) {
                (void)(parser_take(parser, "ROWS") || parser_take(parser, "ROW"));
                parser_want(parser, "ONLY");
            }
        } else if (parser_take(parser, "OFFSET")) {
            select_needs_end(select, parser->before.place, NEEDS_END_OFFSET);
            select->offset = parser_count(parser, "the number of rows", INT32_MAX);
            (void)(parser_take(parser, "ROWS") || parser_take(parser, "ROW"));
        } else if (parser_take_two(parser, "EMIT", "FINAL")) {
            select->emits_final = true;
        } else if (parser_take_two(parser, "EMIT", "CHANGES")) {
            parser->saw_changes = true;
        } else {
            return;
        }
    }
}

static void from_clause(struct parser *parser, struct select *select)
{
    size_t subqueries = select->subqueries.count;
    if (subqueries > 0 && !parser_is(parser, "FROM") &&
        (select->from = parser_allocate(parser, sizeof(struct source))) != NULL) {
        *select->from = (struct source){.is_absent = true, .place = select->place};
        return;
    }
    parser_want(parser, "FROM");
    select->from = parser_sources(parser);
    select->has_subquery_in_from = select->subqueries.count > subqueries;
}

static struct select *one_select(struct parser *parser)
{
    struct select *select = parser_allocate(parser, sizeof(*select));
    if (!select) {
        return NULL;
    }
    select->place = parser->token.place;
    parser->select = select;
    parser->form =
        "write SELECT columns FROM stream [JOIN stream ON …] [WHERE …] [GROUP BY …] [HAVING …] [QUALIFY …] [LIMIT n]";
    parser_want(parser, "SELECT");
    const struct place hints = parser->token.hints;
    parser->saw_kinesis |= parser_take(parser, "STREAM");
    select->distinct = parser_take(parser, "DISTINCT");
    if (parser_is(parser, "ON")) {
        parser_fail(parser, NULL, "a column");
    }
    size_t nodes_before = parser->node_count;
    select->items = items(parser);
    from_clause(parser, select);
    parser_hints(parser, hints, select->from);
    select->window = parser_window_clause(parser);
    if (parser_take(parser, "WHERE")) {
        select->where = parser_expression(parser);
    }
    grouping(parser, select);
    if (parser_take_two(parser, "PARTITION", "BY")) {
        partition_key(parser, select);
    }
    if (parser_take(parser, "HAVING")) {
        select->having = parser_expression(parser);
    }
    if (parser_take(parser, "WINDOW")) {
        select->windows = parser_named_windows(parser);
    }
    if (parser_take(parser, "QUALIFY")) {
        select->qualify = parser_expression(parser);
        parser->saw_standard = true;
    }
    ending(parser, select);
    select->size = parser->node_count - nodes_before;
    return select;
}

/* SELECT * FROM (query) */
struct select *parser_all_of(struct parser *parser, struct select *query)
{
    struct select *select = parser_allocate(parser, sizeof(*select));
    struct source *source = parser_allocate(parser, sizeof(*source));
    struct item *item = parser_allocate(parser, sizeof(*item));
    if (!select || !source || !item || !query) {
        return NULL;
    }
    item->value = node_new(parser, NODE_STAR, query->place);
    *source = (struct source){.place = query->place, .query = query};
    *select = (struct select){.place = query->place, .items = item, .from = source};
    return select;
}

static struct select *union_part(struct parser *parser)
{
    if (!parser_take(parser, "(")) {
        return one_select(parser);
    }
    struct select *select = parser_all_of(parser, parser_select(parser));
    parser_want(parser, ")");
    if (select) {
        parser->select = select;
        ending(parser, select);
    }
    return select;
}

/* Behind WITH: name [(columns)] AS (query), … */
static void named_queries(struct parser *parser)
{
    parser->saw_standard = true;
    parser->form = "write WITH name AS (SELECT …) SELECT …";
    if (parser_is(parser, "RECURSIVE")) {
        parser_fail(parser, NULL, "a name");
    }
    do {
        struct named_query *named = parser_allocate(parser, sizeof(*named));
        size_t sources_before = parser->source_count;
        if (!named) {
            return;
        }
        named->name = parser_name(parser, "a name for the query");
        if (parser_is(parser, "(")) {
            parser_column_list(parser, &named->columns);
        }
        parser_want(parser, "AS");
        parser_want(parser, "(");
        named->query = parser_select(parser);
        parser_want(parser, ")");
        named->source_count = parser->source_count - sources_before;
        named->next = parser->named;
        parser->named = named;
    } while (parser_take(parser, ","));
}

/* ---- UNION, INTERSECT and EXCEPT ---- */

/* What stands behind the last part is meant for the whole. */
static void move_ending(struct select *last, struct select *whole, bool with_order)
{
    whole->has_limit = last->has_limit;
    whole->limit = last->limit;
    whole->offset = last->offset;
    last->has_limit = false;
    last->offset = 0;
    if (with_order) {
        whole->order = last->order;
        last->order = NULL;
    }
}

/* A copy of the union, which its ORDER BY sorts as a whole. */
static struct select *sorted_union(struct parser *parser, const struct select *part)
{
    struct select *first = NULL, *last = NULL;
    for (struct select **end = &first; part; part = part->union_all, end = &last->union_all) {
        if ((*end = last = parser_allocate(parser, sizeof(*last))) == NULL) {
            return NULL;
        }
        *last = *part;
    }
    struct select *whole = parser_all_of(parser, first);
    if (whole && last) {
        move_ending(last, whole, true);
    }
    return whole;
}

/* On a stream, the last part of a UNION ALL keeps its ORDER BY. */
static struct select *end_union(struct parser *parser, struct select *first, struct select *last)
{
    bool is_sorted = last->order && last->within_ms == 0;
    const struct select *sorted = is_sorted ? sorted_union(parser, first) : NULL;
    struct select *whole =
        last->has_limit || last->offset > 0 ? parser_all_of(parser, first) : first;
    if (whole && whole != first) {
        move_ending(last, whole, false);
    }
    if (whole) {
        whole->in_final = sorted;
    }
    return whole;
}

/* SELECT *, is_right FROM (query) */
static struct select *side_of_set(struct parser *parser, struct select *query, bool is_right)
{
    struct select *side = parser_all_of(parser, query);
    struct item *flag = side ? parser_allocate(parser, sizeof(*flag)) : NULL;
    if (!flag) {
        return NULL;
    }
    flag->value = node_new(parser, NODE_LITERAL, query->place);
    flag->value->type = type_of(TYPE_BOOLEAN);
    flag->value->value.integer = is_right;
    side->items->next = flag;
    return side;
}

/* Of the operator at `place`. With SET_NONE, that is a UNION without duplicates. */
static struct select *combine(struct parser *parser, struct place place, enum set_operation set,
                              struct select *left, struct select *right)
{
    struct select *first = set ? side_of_set(parser, left, false) : parser_all_of(parser, left);
    struct select *whole = parser_all_of(parser, first);
    if (!whole || !right) {
        return NULL;
    }
    move_ending(right, whole, true);
    first->union_all = set ? side_of_set(parser, right, true) : parser_all_of(parser, right);
    whole->set = set;
    whole->distinct = set == SET_NONE;
    select_needs_end(whole, place, set ? NEEDS_END_SET : NEEDS_END_UNION);
    return whole;
}

/* Takes the word, unless ALL follows. */
static bool take_set_word(struct parser *parser, const char *word)
{
    if (parser_is_next(parser, "ALL") || !parser_take(parser, word)) {
        return false;
    }
    (void)parser_take(parser, "DISTINCT");
    return true;
}

static struct select *intersection(struct parser *parser)
{
    struct select *left = union_part(parser);
    for (struct place place; place = parser->token.place, take_set_word(parser, "INTERSECT");) {
        left = combine(parser, place, SET_INTERSECT, left, union_part(parser));
        parser->depth++;
    }
    return left;
}

static struct select *set_of_parts(struct parser *parser)
{
    struct select *first = intersection(parser), *last = first;
    while (last) {
        struct place place = parser->token.place;
        bool is_except = take_set_word(parser, "EXCEPT");
        if (parser->depth > SQL_NESTING_MAX) {
            parser_refuse(parser, place, NULL, "queries are nested too deeply");
        } else if (parser_is(parser, "EXCEPT") || parser_is(parser, "INTERSECT")) {
            parser_refuse(parser, place, "leave out ALL",
                          "EXCEPT ALL and INTERSECT ALL are not supported");
        }
        if (is_except || take_set_word(parser, "UNION")) {
            first = last = combine(parser, place, is_except ? SET_EXCEPT : SET_NONE, first,
                                   intersection(parser));
            parser->depth++;
        } else if (parser_take_two(parser, "UNION", "ALL")) {
            last = last->union_all = intersection(parser);
        } else {
            return last == first ? first : end_union(parser, first, last);
        }
    }
    return first;
}

struct select *parser_select(struct parser *parser)
{
    struct named_query *named = parser->named;
    struct select *outer = parser->select;
    const unsigned depth = parser->depth;
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, parser->token.place, NULL, "queries are nested too deeply");
    }
    if (parser_take(parser, "WITH")) {
        named_queries(parser);
    }
    struct select *select = set_of_parts(parser);
    parser->depth = depth;
    parser->named = named;
    parser->select = outer;
    return select;
}

/* ---- subqueries ---- */

bool parser_is_subquery(const struct parser *parser)
{
    return parser->select && !parser->rewritten &&
           (parser_is(parser, "SELECT") ||
            (parser->rules >= SQL_RULES_9 && parser_is(parser, "WITH") &&
             token_is_name(&parser->after)));
}

struct node *parser_subquery(struct parser *parser, struct place place, const char *name,
                             struct node *left)
{
    const char *form = parser->form;
    struct node *node = node_new(parser, NODE_QUERY, place);
    select_needs_end(parser->select, place, left ? NEEDS_END_IN : NEEDS_END_SUBQUERY);
    node->name = bytes_of_string(name);
    node->query = parser_select(parser);
    parser->form = form;
    parser_want(parser, ")");
    if (left) {
        node_argument(parser, node, left);
    }
    nodes_add(parser, &parser->select->subqueries, node);
    return node;
}
