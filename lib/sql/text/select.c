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

/* LIMIT, FETCH and EMIT. How rows are emitted follows from the query, so EMIT only marks the dialect. */
static void ending(struct parser *parser, struct select *select)
{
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
        } else if (parser_take_two(parser, "EMIT", "FINAL")) {
            select->emits_final = true;
        } else if (!parser_take_two(parser, "EMIT", "CHANGES")) {
            return;
        }
    }
}

static struct select *one_select(struct parser *parser)
{
    struct select *select = parser_allocate(parser, sizeof(*select));
    if (!select) {
        return NULL;
    }
    select->place = parser->token.place;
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
    parser_want(parser, "FROM");
    select->from = parser_sources(parser);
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
    if (parser_take(parser, "ORDER")) {
        parser_want(parser, "BY");
        select->order = parser_orders(parser, &select->within_ms);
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

/* The LIMIT behind the last part of a union is that of the whole. */
static struct select *limit_union(struct parser *parser, struct select *first, struct select *last)
{
    if (!last || last == first || !last->has_limit) {
        return first;
    }
    struct select *whole = parser_all_of(parser, first);
    if (whole) {
        whole->has_limit = true;
        whole->limit = last->limit;
        last->has_limit = false;
    }
    return whole;
}

struct select *parser_select(struct parser *parser)
{
    struct select *first = NULL, *last, **end = &first;
    struct named_query *outer = parser->named;
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, parser->token.place, NULL, "queries are nested too deeply");
    }
    if (parser_take(parser, "WITH")) {
        named_queries(parser);
    }
    do {
        *end = last = union_part(parser);
        if (!*end) {
            break;
        }
        end = &(*end)->union_all;
        if (parser_is(parser, "EXCEPT") || parser_is(parser, "INTERSECT")) {
            parser_refuse(parser, parser->token.place, "join the two streams",
                          "EXCEPT and INTERSECT are not supported");
        }
        if (parser_is(parser, "UNION") && !parser_is_next(parser, "ALL")) {
            parser_refuse(parser, parser->token.place,
                          "write UNION ALL, and SELECT DISTINCT around it",
                          "a UNION that removes duplicates is not supported");
        }
    } while (parser_take(parser, "UNION") && parser_take(parser, "ALL"));
    parser->depth--;
    parser->named = outer;
    return limit_union(parser, first, last);
}
