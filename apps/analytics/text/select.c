/* SELECT, its sources and windows. */
#include <stdio.h>

#include "apps/analytics/text/parser.h"

/* ---- windows ---- */

static void partition(struct parser *parser, struct window *window)
{
    if (parser_take(parser, "PARTITION")) {
        parser_want(parser, "BY");
        do {
            nodes_add(parser, &window->partition, parser_expression(parser));
        } while (parser_take(parser, ","));
    }
    if (parser_is(parser, "ORDER")) {
        parser_refuse(
            parser, parser->token.place,
            "rows are already ordered by ROWTIME; for event time, first select t AS ROWTIME in an inner SELECT",
            "ORDER BY in a window is not supported");
    }
}

static void refuse_following(struct parser *parser)
{
    if (parser_is(parser, "FOLLOWING") || parser_is(parser, "UNBOUNDED")) {
        parser_refuse(parser, parser->token.place,
                      "a window ends at the current row: INTERVAL '1' MINUTE PRECEDING",
                      "unbounded windows and windows with following rows are not supported");
    }
}

/* RANGE INTERVAL … PRECEDING, ROWS n PRECEDING, and both as BETWEEN … AND CURRENT ROW. */
static void extent(struct parser *parser, struct window *window)
{
    window->is_rows = parser_take(parser, "ROWS");
    if (!window->is_rows && parser_is(parser, ")")) {
        parser_refuse(parser, parser->token.place,
                      "add RANGE INTERVAL '1' MINUTE PRECEDING, or ROWS 9 PRECEDING",
                      "a window on a stream needs a length");
    } else if (!window->is_rows) {
        parser_want(parser, "RANGE");
    }
    bool between = parser_take(parser, "BETWEEN");
    refuse_following(parser);
    if (parser_take(parser, "CURRENT")) {
        parser_want(parser, "ROW");
    } else if (window->is_rows) {
        window->extent = parser_count(parser, "the number of preceding rows", 100000000);
        refuse_following(parser);
        parser_want(parser, "PRECEDING");
    } else {
        parser_want(parser, "INTERVAL");
        window->extent = parser_interval(parser);
        refuse_following(parser);
        if (!parser_is(parser, ")") || between) { /* WINDOWED BY STAGGER has no PRECEDING */
            parser_want(parser, "PRECEDING");
        }
    }
    if (between) {
        parser_want(parser, "AND");
        parser_want(parser, "CURRENT");
        parser_want(parser, "ROW");
    }
}

struct window *parser_window(struct parser *parser)
{
    struct window *window = arena_take(parser->arena, sizeof(*window));
    if (!window) {
        parser_refuse(parser, parser->token.place, NULL, "out of memory");
        return NULL;
    }
    window->place = parser->token.place;
    if (!parser_take(parser, "(")) {
        window->is_reference = true;
        window->name = parser_name(parser, "a window");
        return window;
    }
    if (parser_is_name(parser) && !parser_is(parser, "PARTITION")) { /* OVER (w) */
        window->is_reference = true;
        window->name = parser_name(parser, "a window");
    } else {
        partition(parser, window);
        extent(parser, window);
    }
    parser_want(parser, ")");
    return window;
}

/* WINDOW a AS (…), b AS (…) */
static struct window *named_windows(struct parser *parser)
{
    struct window *first = NULL, **end = &first;
    do {
        struct place place = parser->token.place;
        struct bytes name = parser_name(parser, "a name for the window");
        parser_want(parser, "AS");
        struct window *window = parser_window(parser);
        if (!window) {
            break;
        }
        if (window->is_reference) {
            parser_refuse(parser, window->place, NULL, "expected (PARTITION BY … RANGE …)");
        }
        window->name = name;
        window->place = place;
        *end = window;
        end = &window->next;
    } while (parser_take(parser, ","));
    return first;
}

/* ---- FROM ---- */

static struct source *source_new(struct parser *parser)
{
    struct source *source = arena_take(parser->arena, sizeof(*source));
    if (!source) {
        parser_refuse(parser, parser->token.place, NULL, "out of memory");
        return NULL;
    }
    source->place = parser->token.place;
    return source;
}

/* FROM page-views: the name has been taken up to its first hyphen. */
static void refuse_hyphen(struct parser *parser, struct place place)
{
    if (!parser_is(parser, "-") || parser->token.place.offset != place.offset + place.length) {
        return;
    }
    struct bytes name = bytes_of(parser->lexer.code.data + place.offset, place.length);
    while (place.offset + name.size < parser->lexer.code.size &&
           !strchr(" \t\r\n;,()", name.data[name.size])) {
        name.size++;
    }
    char hint[160];
    (void)snprintf(hint, sizeof(hint), "write \"%.*s\"", NAME_ARGUMENTS(name));
    place.length = (uint32_t)name.size;
    parser_refuse(parser, place, hint, "a name with a hyphen needs double quotes");
}

/* The windows that other dialects write as TABLE(TUMBLE(TABLE s, …)). */
static bool is_window_function(const struct parser *parser)
{
    return parser_is(parser, "TUMBLE") || parser_is(parser, "HOP") ||
           parser_is(parser, "SESSION") || parser_is(parser, "CUMULATE");
}

static struct source *one_source(struct parser *parser)
{
    struct source *source = source_new(parser);
    if (!source) {
        return NULL;
    }
    if (parser_is(parser, "TABLE") && parser_is_next(parser, "(")) {
        parser_step(parser);
        parser_step(parser);
        if (is_window_function(parser)) {
            parser_fail(parser, NULL, "a table function");
        }
        source->call = parser_expression(parser);
        parser_want(parser, ")");
    } else if (parser_take(parser, "(")) {
        source->query = parser_select(parser);
        parser_want(parser, ")");
    } else if (parser->token.kind == TOKEN_TEXT) {
        parser_fail(parser, "write a name in double quotes, or without quotes", "a stream");
    } else {
        source->name = parser_name(parser, "a stream");
        while (parser_take(parser, ".")) { /* "SCHEMA"."STREAM": one schema is all there is */
            source->place = parser->token.place;
            source->name = parser_name(parser, "a stream");
        }
        refuse_hyphen(parser, source->place);
    }
    if (parser_take(parser, "OVER")) {
        source->over = parser_window(parser);
    }
    if (parser_is(parser, "NATURAL") && parser_is_next(parser, "JOIN")) {
        parser_fail(parser, NULL, "JOIN");
    }
    bool is_using = parser_is(parser, "USING") && parser_is_next(parser, "(");
    bool is_alias = parser_is_name(parser) && !parser_is(parser, "LIMIT") && !is_using;
    if (parser_take(parser, "AS") || is_alias) {
        source->alias = parser_name(parser, "an alias for the stream");
        if (parser_take(parser, "(")) { /* AS l(r) */
            do {
                struct node *column = node_new(parser, NODE_NAME, parser->token.place);
                column->name = parser_name(parser, "a column");
                nodes_add(parser, &source->columns, column);
            } while (parser_take(parser, ","));
            parser_want(parser, ")");
        }
    }
    return source;
}

/* JOIN_NONE: no join follows. */
static enum join join_kind(struct parser *parser, bool *out_has_on)
{
    enum join join = JOIN_NONE;
    *out_has_on = true;
    if (parser_is(parser, "LEFT") || parser_is(parser, "RIGHT") || parser_is(parser, "FULL")) {
        join = parser_is(parser, "LEFT")    ? JOIN_LEFT
               : parser_is(parser, "RIGHT") ? JOIN_RIGHT
                                            : JOIN_FULL;
        parser_step(parser);
        (void)parser_take(parser, "OUTER");
        parser_want(parser, "JOIN");
    } else if (parser_take(parser, "INNER")) {
        join = JOIN_INNER;
        parser_want(parser, "JOIN");
    } else if (parser_take(parser, "JOIN")) {
        join = JOIN_INNER;
    } else if (parser_take(parser, ",")) {
        join = JOIN_INNER;
        *out_has_on = false;
    } else if (parser_take(parser, "CROSS")) {
        parser_want(parser, "JOIN");
        join = JOIN_INNER;
        *out_has_on = false;
    }
    return join;
}

static struct source *sources(struct parser *parser)
{
    struct source *left = one_source(parser);
    for (;;) {
        bool has_on;
        struct place place = parser->token.place;
        enum join join = join_kind(parser, &has_on);
        if (join == JOIN_NONE) {
            return left;
        }
        struct source *whole = source_new(parser);
        struct source *right = one_source(parser);
        if (!whole || !right) {
            return left;
        }
        whole->place = place;
        whole->join = join;
        whole->left = left;
        whole->right = right;
        if (parser_is(parser, "WITHIN")) {
            parser_refuse(parser, parser->token.place,
                          "write ON … AND b.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + INTERVAL …",
                          "JOIN … WITHIN is not supported");
        }
        if (has_on) {
            parser_want(parser, "ON");
            whole->on = parser_expression(parser);
        }
        left = whole;
    }
}

/* ---- the rest ---- */

static struct item *items(struct parser *parser)
{
    struct item *first = NULL, **end = &first;
    do {
        struct item *item = arena_take(parser->arena, sizeof(*item));
        if (!item) {
            parser_refuse(parser, parser->token.place, NULL, "out of memory");
            break;
        }
        if (parser_is(parser, "*")) {
            item->value = node_new(parser, NODE_STAR, parser->token.place);
            parser_step(parser);
        } else {
            item->value = parser_expression(parser);
            if (parser_take(parser, "AS") || parser_is_name(parser)) {
                item->alias = parser_name(parser, "a name for the column");
            }
        }
        *end = item;
        end = &item->next;
    } while (parser_take(parser, ","));
    return first;
}

static struct order *orders(struct parser *parser, struct select *select)
{
    struct order *first = NULL, **end = &first;
    do {
        struct order *order = arena_take(parser->arena, sizeof(*order));
        if (!order) {
            parser_refuse(parser, parser->token.place, NULL, "out of memory");
            break;
        }
        order->value = parser_expression(parser);
        if (parser_take(parser, "WITHIN")) {
            parser_want(parser, "INTERVAL");
            struct place place = parser->token.place;
            select->within_ms = parser_interval(parser);
            if (select->within_ms < 0) {
                parser_refuse(parser, place, NULL, "the interval of WITHIN must not be negative");
            }
        }
        order->descending = parser_take(parser, "DESC");
        if (!order->descending) {
            (void)parser_take(parser, "ASC");
        }
        *end = order;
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
            nodes_add(parser, &select->group, parser_expression(parser));
            refuse_range_in_group(parser);
        } while (parser_take(parser, ","));
    }
}

static struct select *one_select(struct parser *parser)
{
    struct select *select = arena_take(parser->arena, sizeof(*select));
    if (!select) {
        parser_refuse(parser, parser->token.place, NULL, "out of memory");
        return NULL;
    }
    select->place = parser->token.place;
    if (parser_is(parser, "WITH") || parser_is(parser, "VALUES")) {
        parser_refuse(parser, select->place, "write a stream and a pump, or a SELECT within FROM",
                      "WITH and VALUES are not supported");
    }
    parser_want(parser, "SELECT");
    (void)parser_take(parser, "STREAM");
    select->distinct = parser_take(parser, "DISTINCT");
    select->items = items(parser);
    parser_want(parser, "FROM");
    select->from = sources(parser);
    if (parser_take(parser, "WHERE")) {
        select->where = parser_expression(parser);
    }
    grouping(parser, select);
    if (parser_take(parser, "HAVING")) {
        select->having = parser_expression(parser);
    }
    if (parser_take(parser, "WINDOW")) {
        select->windows = named_windows(parser);
    }
    if (parser_take(parser, "ORDER")) {
        parser_want(parser, "BY");
        select->order = orders(parser, select);
    }
    if (parser_is(parser, "LIMIT")) {
        parser_refuse(parser, parser->token.place, "a stream is unbounded: filter rows with WHERE",
                      "LIMIT is not supported");
    }
    return select;
}

struct select *parser_select(struct parser *parser)
{
    struct select *first = NULL, **end = &first;
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, parser->token.place, NULL, "queries are nested too deeply");
    }
    do {
        *end = one_select(parser);
        if (!*end) {
            break;
        }
        end = &(*end)->union_all;
        if (parser_is(parser, "EXCEPT") || parser_is(parser, "INTERSECT")) {
            parser_refuse(parser, parser->token.place, "join the two streams",
                          "EXCEPT and INTERSECT are not supported");
        }
        if (parser_is(parser, "UNION") && !parser_is_next(parser, "ALL")) {
            parser_refuse(parser, parser->token.place, "write UNION ALL",
                          "a UNION that removes duplicates is not supported");
        }
    } while (parser_take(parser, "UNION") && parser_take(parser, "ALL"));
    parser->depth--;
    return first;
}
