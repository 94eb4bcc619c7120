/* FROM: streams, queries, table functions and joins. */
#include <ctype.h>
#include <stdio.h>

#include "lib/sql/text/parser.h"

enum { SOURCES_MAX = 4096 };

static struct source *source_new(struct parser *parser)
{
    struct source *source = parser_allocate(parser, sizeof(*source));
    if (!source) {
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

void parser_stream_or_query(struct parser *parser, struct source *out)
{
    out->place = parser->token.place;
    if (parser_take(parser, "(")) {
        out->query = parser_select(parser);
        parser_want(parser, ")");
        return;
    }
    if (parser->token.kind == TOKEN_TEXT) {
        parser_fail(parser, "write a name in double quotes, or without quotes", "a stream");
    }
    do { /* "SCHEMA"."STREAM": one schema is all there is */
        out->place = parser->token.place;
        out->name = parser_name(parser, "a stream");
    } while (parser_take(parser, "."));
    refuse_hyphen(parser, out->place);
    const struct named_query *named = parser->named;
    while (named && !is_same_in_any_case(named->name, out->name)) {
        named = named->next;
    }
    if (named) {
        out->query = named->query;
        out->columns = named->columns;
    }
    parser->source_count += 1 + (named ? named->source_count : 0);
    if (parser->source_count > SOURCES_MAX) {
        parser_refuse(parser, out->place, "INSERT INTO a table what is used many times",
                      "this statement reads too many streams");
    }
}

/* Words that begin a clause are not reserved: what follows tells them from an alias. */
static bool is_alias(const struct parser *parser)
{
    static const char *const clauses[][2] = {
        {"USING", "("}, {"NATURAL", "JOIN"}, {"MATCH_RECOGNIZE", "("}};
    for (size_t i = 0; i < sizeof(clauses) / sizeof(clauses[0]); i++) {
        if (parser_is(parser, clauses[i][0]) && parser_is_next(parser, clauses[i][1])) {
            return false;
        }
    }
    bool may_be_clause = parser_is(parser, "EMIT") || parser_is(parser, "FETCH") ||
                         parser_is(parser, "QUALIFY") || parser_is(parser, "TABLESAMPLE") ||
                         parser_is(parser, "OFFSET");
    return parser_is_name(parser) && !parser_is(parser, "LIMIT") &&
           !(may_be_clause &&
             (token_is_name(&parser->after) || parser->after.kind == TOKEN_NUMBER));
}

/* In `a ANTI JOIN b`, the word would be an alias, and the join an inner one. It stays an alias in a text
 * that uses it as one. */
static void refuse_other_join(struct parser *parser)
{
    if (parser->token.kind != TOKEN_NAME ||
        !is_among(parser->token.text, " ANTI SEMI ASOF POSITIONAL OUTER ") ||
        !(parser_is_next(parser, "JOIN") || parser_is_next(parser, "LEFT"))) {
        return;
    }
    const struct bytes code = parser->lexer.code, word = parser->token.text;
    for (size_t dot = word.size + 1; dot < code.size; dot++) {
        uint8_t before = code.data[dot - word.size - 1];
        if (code.data[dot] == '.' && !isalnum(before) && before != '_' &&
            is_same_in_any_case(bytes_of(code.data + dot - word.size, word.size), word)) {
            return;
        }
    }
    if (parser->rules < SQL_RULES_3) {
        if (parser->script) {
            parser->script->has_misread_join = true;
        }
        return;
    }
    parser_refuse(
        parser, parser->token.place,
        "write JOIN, LEFT JOIN … WHERE b.id IS NULL, FULL JOIN, or JOIN … FOR SYSTEM_TIME AS OF",
        "this kind of join is not supported");
}

static bool take_unnest(struct parser *parser, struct source *source)
{
    static const char *const names[] = {"UNNEST", "JSON_ARRAY_ELEMENTS", "JSONB_ARRAY_ELEMENTS",
                                        "JSON_ARRAY_ELEMENTS_TEXT", "JSONB_ARRAY_ELEMENTS_TEXT"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        (void)(parser_is_next(parser, names[i]) && parser_take(parser, "LATERAL"));
        if (parser_take_two(parser, names[i], "(")) {
            source->array = parser_expression(parser);
            parser_want(parser, ")");
            source->has_ordinality = parser_take_two(parser, "WITH", "ORDINALITY");
            parser->saw_standard = true;
            return true;
        }
    }
    if (parser_is(parser, "LATERAL") &&
        (parser_is_next(parser, "(") || parser_is_next(parser, "TABLE"))) {
        parser_fail(parser, NULL, "a stream");
    }
    return false;
}

static struct source *one_source(struct parser *parser)
{
    struct source *source = source_new(parser);
    if (!source) {
        return NULL;
    }
    bool is_wrapped = parser_take_two(parser, "TABLE", "(");
    if (parser_is_time_window(parser)) {
        parser_window_source(parser, source);
    } else if (is_wrapped) {
        source->call = parser_expression(parser);
    } else if (!take_unnest(parser, source)) {
        parser_stream_or_query(parser, source);
    }
    if (is_wrapped) {
        parser_want(parser, ")");
    }
    if (parser_take_two(parser, "FOR", "SYSTEM_TIME")) {
        parser_want(parser, "AS");
        parser_want(parser, "OF");
        source->as_of = parser_expression(parser);
        parser->saw_standard = true;
    }
    if (parser_take(parser, "OVER")) {
        source->over = parser_window(parser);
    }
    refuse_other_join(parser);
    if (parser_take(parser, "AS") || is_alias(parser)) {
        struct node *alias = parser_column(parser);
        source->alias = alias->name;
        if (parser_is(parser, "(")) { /* AS l(r) */
            source->columns = (struct nodes){0};
            parser_column_list(parser, &source->columns);
        } else if (source->array) {
            nodes_add(parser, &source->columns, alias);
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

static struct bytes qualifier_of(struct parser *parser, struct source *source)
{
    while (source->left) {
        source = source->left;
    }
    if (source->alias.size == 0 && source->name.size == 0) {
        source->alias = arena_format(parser->arena, "query at %u", source->place.offset);
    }
    return source->alias.size > 0 ? source->alias : source->name;
}

/* USING (a, b) compares the right side's columns with those of the first stream. */
static void using_columns(struct parser *parser, struct source *join)
{
    if (join->join == JOIN_RIGHT || join->join == JOIN_FULL) {
        parser_refuse(parser, parser->before.place,
                      "write ON a.id = b.id, and select COALESCE(a.id, b.id)",
                      "USING is not supported in RIGHT and FULL joins");
    }
    parser->saw_standard = true;
    parser_column_list(parser, &join->using);
    for (size_t i = 0; !parser->failed && i < join->using.count; i++) {
        struct node *right = join->using.list[i], *left = node_new(parser, NODE_NAME, right->place);
        *left = *right;
        left->qualifier = qualifier_of(parser, join->left);
        right->qualifier = qualifier_of(parser, join->right);
        struct node *equal = node_call(parser, "=", right->place, left, right);
        join->on = join->on ? node_call(parser, "AND", right->place, join->on, equal) : equal;
    }
}

struct source *parser_sources(struct parser *parser)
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
        if (!whole || !left || !right) {
            return left;
        }
        whole->place = place;
        whole->join = join;
        whole->left = left;
        whole->right = right;
        if (parser_take(parser, "WITHIN")) {
            (void)parser_take(parser, "INTERVAL");
            whole->within_ms = parser_is(parser, "(") ? 0 : parser_interval(parser);
            parser->saw_standard = true;
            if (whole->within_ms <= 0) {
                parser_refuse(
                    parser, place,
                    "write WITHIN 1 HOUR, or ON … AND b.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + INTERVAL '1' HOUR",
                    "WITHIN takes one duration of more than 0");
            }
            parser->script->no_grace = parser_grace(parser) ? parser->script->no_grace : place;
        }
        if (has_on && parser_take(parser, "USING")) {
            using_columns(parser, whole);
        } else if (has_on) {
            parser_want(parser, "ON");
            whole->on = parser_expression(parser);
        }
        left = whole;
    }
}
