/* Expressions: literals, names and operators. */
#include "lib/sql/text/parser.h"

/* ---- literals and names ---- */

static struct node *literal(struct parser *parser, struct place place, struct type type,
                            union cell value)
{
    struct node *node = node_new(parser, NODE_LITERAL, place);
    node->type = type;
    node->value = value;
    return node;
}

/* Whole numbers are BIGINT or INTEGER, those with a point DECIMAL, those with an exponent DOUBLE. */
static struct node *number(struct parser *parser)
{
    struct token token = parser->token;
    parser_step(parser);
    struct type type = type_of(TYPE_BIGINT);
    unsigned digits = 0, scale = 0;
    bool has_point = false, has_exponent = false;
    for (size_t i = 0; i < token.text.size; i++) {
        uint8_t c = token.text.data[i];
        has_exponent |= (c | 0x20) == 'e';
        has_point |= c == '.';
        digits += c != '.';
        scale += has_point && c != '.';
    }
    bool is_bigint =
        !has_point && digits == 19 && memcmp(token.text.data, "9223372036854775807", 19) <= 0;
    if (has_exponent || (digits > 18 && !is_bigint)) {
        type = type_of(TYPE_DOUBLE);
    } else if (has_point) {
        type = (struct type){TYPE_DECIMAL, (uint8_t)(digits == 0 ? 1 : digits), (uint8_t)scale, 0};
    }
    union cell value = {0};
    struct type text = type_of(TYPE_VARCHAR);
    if (cell_convert(text, (union cell){.text = token.text}, type, parser->arena, &value) !=
        CONVERT_OK) {
        parser_refuse(parser, token.place, NULL, "invalid number");
    }
    if (type.kind == TYPE_BIGINT && value.integer <= INT32_MAX) {
        type.kind = TYPE_INTEGER;
    }
    return literal(parser, token.place, type, value);
}

/* TIMESTAMP '…', DATE '…', TIME '…' */
static struct node *moment(struct parser *parser, enum type_kind kind)
{
    parser_step(parser);
    struct token token = parser->token;
    union cell value = {0};
    parser_step(parser);
    if (!time_parse(kind, token.text, &value.integer)) {
        parser_refuse(parser, token.place,
                      "write it as TIMESTAMP '2026-03-01 10:00:00', DATE "
                      "'2026-03-01' or TIME '10:00:00'",
                      "invalid date or time");
    }
    return literal(parser, token.place, type_of(kind), value);
}

/* ksqlDB writes a->b for a.b. Behind either, no word is reserved. */
static bool take_dot(struct parser *parser)
{
    bool is_arrow = parser_is(parser, "->") &&
                    (parser->after.kind == TOKEN_NAME || token_is_name(&parser->after));
    if (!parser_take(parser, is_arrow ? "->" : ".")) {
        return false;
    }
    parser->saw_standard |= is_arrow;
    if (parser->token.kind == TOKEN_NAME && !parser_is_name(parser)) {
        parser->token.kind = TOKEN_BACKTICKED;
    }
    return true;
}

static struct node *name(struct parser *parser)
{
    struct node *node = node_new(parser, NODE_NAME, parser->token.place);
    node->quoted = parser->token.kind == TOKEN_QUOTED;
    node->spelling = parser->token.spelling;
    node->name = parser_name(parser, "an expression");
    while (take_dot(parser)) {
        struct node *parent = node_new(parser, NODE_NAME, node->place);
        *parent = *node;
        node->parent = parent;
        if (++node->depth > SQL_NESTING_MAX) {
            parser_refuse(parser, node->place, NULL, "this name has too many parts");
        }
        if (parser_is(parser, "*")) {
            parser_step(parser);
            node->kind = NODE_STAR;
            node->qualifier = node->name;
            return node;
        }
        if (node->record.size > 0) { /* a.b.c.d: the record is "b.c" */
            node->record = arena_format(parser->arena, "%.*s.%.*s", NAME_ARGUMENTS(node->record),
                                        NAME_ARGUMENTS(node->name));
        } else if (node->qualifier.size > 0) {
            node->record = node->name;
        }
        node->qualifier = node->qualifier.size > 0 ? node->qualifier : node->name;
        node->place = parser->token.place;
        node->quoted = parser->token.kind == TOKEN_QUOTED;
        node->spelling = parser->token.spelling;
        node->name = parser_name(parser, "a column");
    }
    return node;
}

/* ---- operators, the closest first ---- */

static bool is_moment(const struct parser *parser)
{
    return parser->after.kind == TOKEN_TEXT &&
           (parser_is(parser, "TIMESTAMP") || parser_is(parser, "DATE") ||
            parser_is(parser, "TIME"));
}

/* In the definition of a function: ?1 is its first argument, and ?F(…) its aggregate. */
static struct node *placeholder(struct parser *parser)
{
    if (parser->token.kind != TOKEN_NUMBER) {
        parser->aggregate = parser_call(parser);
        return parser->aggregate;
    }
    const struct nodes *arguments = &parser->rewritten->arguments;
    uint32_t number = parser_count(parser, "an argument", (uint32_t)arguments->count);
    return number > 0 ? arguments->list[number - 1] : &parser->spare;
}

/* As number(), and sets script.counts_seconds and scales_seconds, which only old rules read. */
static struct node *written_number(struct parser *parser)
{
    bool is_factor = is_among(parser->before.text, " * / ") || parser_is_next(parser, "*");
    struct node *node = number(parser);
    union cell whole;
    if (!parser->failed &&
        cell_convert(node->type, node->value, type_of(TYPE_BIGINT), NULL, &whole) == CONVERT_OK) {
        parser->script->counts_seconds |=
            (whole.integer != 0 && whole.integer % 3600 == 0) || (whole.integer == 60 && is_factor);
        parser->script->scales_seconds |=
            whole.integer != 0 && whole.integer % (is_factor ? 60 : 86400) == 0;
    }
    return node;
}

static struct node *primary(struct parser *parser)
{
    struct place place = parser->token.place;
    if (parser->rewritten && parser_take(parser, "?")) {
        return placeholder(parser);
    }
    if (parser->token.kind == TOKEN_NUMBER) {
        return parser->script && !parser->rewritten ? written_number(parser) : number(parser);
    }
    if (parser->token.kind == TOKEN_TEXT) {
        union cell value = {.text = parser->token.text};
        parser_step(parser);
        return literal(parser, place, type_of(TYPE_VARCHAR), value);
    }
    if (parser_take(parser, "(")) {
        if (parser_is_subquery(parser)) {
            return parser_subquery(parser, place, "SELECT", NULL);
        }
        struct node *inner = parser_expression(parser);
        if (parser_is(parser, ",")) {
            parser_refuse(parser, place, "write a = 1 AND b = 2, or JSON_ARRAY(a, b) for one value",
                          "a list in parentheses is not supported here");
        }
        parser_want(parser, ")");
        enum unit unit = parser_unit(parser); /* (a - b) SECOND */
        if (unit != UNIT_NONE) {
            inner = node_call(parser, "SPAN", place, inner, NULL);
            inner->unit = unit;
            parser_interval_end(parser, false);
        }
        return inner;
    }
    if (is_moment(parser)) {
        return moment(parser, parser_is(parser, "DATE")   ? TYPE_DATE
                              : parser_is(parser, "TIME") ? TYPE_TIME
                                                          : TYPE_TIMESTAMP);
    }
    if (parser_is(parser, "INTERVAL") && parser->after.kind != TOKEN_SIGN) {
        parser_step(parser);
        struct node *months = parser_months(parser);
        union cell value = {.integer = months ? 0 : parser_interval(parser)};
        return months ? months : literal(parser, place, type_of(TYPE_INTERVAL), value);
    }
    if (parser_is(parser, "NULL") || parser_is(parser, "TRUE") || parser_is(parser, "FALSE")) {
        union cell value = {.integer = parser_is(parser, "TRUE")};
        struct type type = type_of(parser_is(parser, "NULL") ? TYPE_NULL : TYPE_BOOLEAN);
        parser_step(parser);
        return literal(parser, place, type, value);
    }
    bool is_function =
        (parser->token.kind == TOKEN_NAME || parser->rewritten) && parser_is_next(parser, "(");
    bool is_array = parser_is(parser, "ARRAY") && parser_is_next(parser, "[");
    return is_function || is_array || parser_is(parser, "CASE") ? parser_call(parser)
                                                                : name(parser);
}

/* As in PostgreSQL, a NUMERIC without digits keeps the fraction. */
static struct node *colon_cast(struct parser *parser, struct place place, struct node *value)
{
    struct node *cast = node_call(parser, "CAST", place, value, NULL);
    cast->is_built_in = true;
    parser_cast_type(parser, cast);
    if (cast->type.kind == TYPE_DECIMAL && !token_is(&parser->before, ")")) {
        cast->in_flink = node_call(parser, "TO NUMERIC", place, value, NULL);
    }
    return cast;
}

/* x::type, x[1], x[1].a, x->'a', x->>'a', x AT TIME ZONE 'name' */
static struct node *postfix(struct parser *parser)
{
    struct node *node = primary(parser);
    for (;; parser->saw_standard = true) {
        struct place place = parser->token.place;
        if (parser_take(parser, "::")) {
            node = colon_cast(parser, place, node);
        } else if (parser_take(parser, "[")) {
            node = parser_subscript(parser, place, node);
            if (!parser_take(parser, "]")) {
                parser_fail(parser, "write array[1] or map['key']; MAP['key', x] makes a map", "]");
            }
        } else if (take_dot(parser)) {
            struct bytes member = parser_column(parser)->spelling;
            node = node_call(parser, ".", place, node, node_text(parser, place, member));
            node->spelling = member;
        } else if (parser_take(parser, "->") || parser_take(parser, "->>")) {
            const char *sign = token_is(&parser->before, "->") ? "->" : "->>";
            node = node_call(parser, sign, place, node, primary(parser));
        } else if (parser_take_two(parser, "AT", "TIME")) {
            parser_want(parser, "ZONE");
            node = node_call(parser, "AT TIME ZONE", place, node, primary(parser));
        } else {
            return node;
        }
    }
}

static struct node *unary(struct parser *parser)
{
    struct place place = parser->token.place;
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, place, NULL, "expressions are nested too deeply");
    }
    struct node *node;
    if (parser_take(parser, "-")) {
        node = node_arithmetic(parser, "NEGATE", place, unary(parser), NULL);
    } else {
        (void)parser_take(parser, "+");
        node = postfix(parser);
    }
    parser->depth--;
    return node;
}

static struct node *product(struct parser *parser)
{
    struct node *left = unary(parser);
    while (parser_is(parser, "*") || parser_is(parser, "/") || parser_is(parser, "%")) {
        const char *sign = parser_is(parser, "*") ? "*" : parser_is(parser, "/") ? "/" : "MOD";
        struct place place = parser->token.place;
        parser_step(parser);
        left = node_arithmetic(parser, sign, place, left, unary(parser));
    }
    return left;
}

struct node *parser_sum(struct parser *parser)
{
    struct node *left = product(parser);
    while (parser_is(parser, "+") || parser_is(parser, "-") || parser_is(parser, "||")) {
        const char *sign = parser_is(parser, "+") ? "+" : parser_is(parser, "-") ? "-" : "||";
        struct place place = parser->token.place;
        parser_step(parser);
        left = node_arithmetic(parser, sign, place, left, product(parser));
    }
    return left;
}

static struct node *negated(struct parser *parser, struct node *node, bool is_not)
{
    return is_not ? node_call(parser, "NOT", node->place, node, NULL) : node;
}

/* x IS [NOT] NULL, TRUE, FALSE, DISTINCT FROM y */
static struct node *is_what(struct parser *parser, struct node *left, struct place place)
{
    bool is_not = parser_take(parser, "NOT");
    if (parser_take(parser, "NULL") || parser_take(parser, "UNKNOWN")) {
        return negated(parser, node_call(parser, "IS NULL", place, left, NULL), is_not);
    }
    if (parser_take(parser, "DISTINCT")) {
        parser_want(parser, "FROM");
        return negated(parser, node_call(parser, "IS DISTINCT", place, left, parser_sum(parser)),
                       is_not);
    }
    if (parser_take(parser, "JSON")) {
        struct node *json = node_call(parser, "TRY CAST", place, left, NULL);
        json->type = type_json(SHAPE_ANY);
        return negated(parser, node_call(parser, "IS NULL", place, json, NULL), !is_not);
    }
    const char *name = parser_take(parser, "TRUE") ? "IS TRUE" : "IS FALSE";
    if (name[3] == 'F') {
        parser_want(parser, "FALSE");
    }
    return negated(parser, node_call(parser, name, place, left, NULL), is_not);
}

static struct node *between(struct parser *parser, struct place place, struct node *value,
                            struct node *low, struct node *high)
{
    struct node *above = node_call(parser, ">=", place, value, low);
    return node_call(parser, "AND", place, above, node_call(parser, "<=", place, value, high));
}

static struct node *matching(struct parser *parser, struct node *left, struct place place)
{
    if (parser_take(parser, "BETWEEN")) {
        bool is_symmetric = !parser_take(parser, "ASYMMETRIC") && parser_take(parser, "SYMMETRIC");
        struct node *low = parser_sum(parser);
        parser_want(parser, "AND");
        struct node *high = parser_sum(parser);
        struct node *node = between(parser, place, left, low, high);
        return is_symmetric
                   ? node_call(parser, "OR", place, node, between(parser, place, left, high, low))
                   : node;
    }
    if (parser_take(parser, "IN")) {
        parser_want(parser, "(");
        if (parser_is_subquery(parser)) {
            return parser_subquery(parser, parser->token.place, "IN", left);
        }
        struct node *any = NULL;
        do {
            struct node *equal = node_call(parser, "=", place, left, parser_expression(parser));
            any = any ? node_call(parser, "OR", place, any, equal) : equal;
        } while (parser_take(parser, ","));
        parser_want(parser, ")");
        return any;
    }
    bool is_like = parser_take(parser, "LIKE");
    if (!is_like) {
        parser_want(parser, "SIMILAR");
        parser_want(parser, "TO");
    }
    struct node *node =
        node_call(parser, is_like ? "LIKE" : "SIMILAR TO", place, left, parser_sum(parser));
    if (parser_take(parser, "ESCAPE")) {
        node_argument(parser, node, parser_sum(parser));
    }
    return node;
}

/* PostgreSQL's ILIKE, ~, ~* and !~. NULL: none stands here; ILIKE may be an alias. */
static struct node *loose_match(struct parser *parser, struct node *left)
{
    struct place place = parser->token.place;
    bool has_operand = parser->after.kind == TOKEN_TEXT || token_is_name(&parser->after) ||
                       parser_is_next(parser, "(");
    bool is_not = parser_take_two(parser, "NOT", "ILIKE");
    const char *name = is_not || (has_operand && parser_take(parser, "ILIKE")) ? "ILIKE"
                       : parser_take(parser, "~")                              ? "~"
                       : parser_take(parser, "~*")                             ? "~*"
                       : parser_take(parser, "!~")                             ? "!~"
                                                                               : NULL;
    if (!name) {
        return NULL;
    }
    struct node *call = node_call(parser, name, place, left, parser_sum(parser));
    return negated(parser, parser_rewrite(parser, call, &call), is_not);
}

static struct node *comparison(struct parser *parser)
{
    static const char *const signs[] = {"=", "<>", "!=", "<=", ">=", "<", ">"};
    struct node *left = parser_sum(parser);
    for (;;) {
        struct place place = parser->token.place;
        const char *sign = NULL;
        for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]) && !sign; i++) {
            sign = parser_is(parser, signs[i]) ? signs[i] : NULL;
        }
        if (sign) {
            parser_step(parser);
            left = node_call(parser, sign[0] == '!' ? "<>" : sign, place, left, parser_sum(parser));
            continue;
        }
        struct node *test =
            parser_take(parser, "IS") ? is_what(parser, left, place) : loose_match(parser, left);
        if (test) {
            left = test;
            continue;
        }
        bool is_not = parser_is(parser, "NOT");
        const struct token *token = is_not ? &parser->after : &parser->token;
        bool matches =
            token->kind == TOKEN_NAME && (bytes_equal(token->text, bytes_of_string("LIKE")) ||
                                          bytes_equal(token->text, bytes_of_string("BETWEEN")) ||
                                          bytes_equal(token->text, bytes_of_string("IN")) ||
                                          bytes_equal(token->text, bytes_of_string("SIMILAR")));
        /* SUBSTRING(x SIMILAR …) and POSITION(x IN …) have these words for themselves */
        bool is_operator =
            matches && (is_not || !parser_is(parser, "SIMILAR") || parser_is_next(parser, "TO"));
        if (!is_operator || (parser_is(parser, "IN") && !parser_is_next(parser, "("))) {
            return left;
        }
        (void)(is_not && parser_take(parser, "NOT"));
        left = negated(parser, matching(parser, left, place), is_not);
    }
}

static struct node *negation(struct parser *parser)
{
    struct place place = parser->token.place;
    if (!parser_take(parser, "NOT")) {
        return comparison(parser);
    }
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, place, NULL, "expressions are nested too deeply");
    }
    struct node *node = node_call(parser, "NOT", place, negation(parser), NULL);
    parser->depth--;
    return node;
}

static struct node *conjunction(struct parser *parser)
{
    struct node *left = negation(parser);
    while (parser_is(parser, "AND")) {
        struct place place = parser->token.place;
        parser_step(parser);
        left = node_call(parser, "AND", place, left, negation(parser));
    }
    return left;
}

struct node *parser_expression(struct parser *parser)
{
    size_t before = parser->node_count; /* those within it count themselves, too */
    struct node *left = conjunction(parser);
    while (parser_is(parser, "OR")) {
        struct place place = parser->token.place;
        parser_step(parser);
        left = node_call(parser, "OR", place, left, conjunction(parser));
    }
    if (parser->node_count <= before + left->size) {
        parser->node_count = before + left->size + 1;
    }
    if (parser->node_count > SQL_NODES_MAX) {
        parser_refuse_nodes(parser, left->place);
    }
    return left;
}
