/* Expressions, types and windows. */
#include "apps/analytics/text/parser.h"

static struct node *binary(struct parser *parser, const char *name, struct place place,
                           struct node *left, struct node *right)
{
    struct node *node = node_new(parser, NODE_CALL, place);
    node->name = bytes_of_string(name);
    node_argument(parser, node, left);
    if (right) {
        node_argument(parser, node, right);
    }
    return node;
}

/* ---- types ---- */

struct type parser_type(struct parser *parser)
{
    static const struct {
        const char *name;
        enum type_kind kind;
    } names[] = {
        {"BIGINT", TYPE_BIGINT},     {"INTEGER", TYPE_INTEGER},     {"INT", TYPE_INTEGER},
        {"SMALLINT", TYPE_SMALLINT}, {"TINYINT", TYPE_TINYINT},     {"DOUBLE", TYPE_DOUBLE},
        {"FLOAT", TYPE_DOUBLE},      {"REAL", TYPE_REAL},           {"DECIMAL", TYPE_DECIMAL},
        {"DEC", TYPE_DECIMAL},       {"NUMERIC", TYPE_DECIMAL},     {"BOOLEAN", TYPE_BOOLEAN},
        {"CHAR", TYPE_CHAR},         {"CHARACTER", TYPE_CHAR},      {"VARCHAR", TYPE_VARCHAR},
        {"BINARY", TYPE_BINARY},     {"VARBINARY", TYPE_VARBINARY}, {"DATE", TYPE_DATE},
        {"TIME", TYPE_TIME},         {"TIMESTAMP", TYPE_TIMESTAMP}, {"NUMBER", TYPE_NUMBER}};
    struct type type = {0};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (parser_take(parser, names[i].name)) {
            type = type_of(names[i].kind);
            break;
        }
    }
    if (type.kind == TYPE_NULL) {
        parser_fail(parser,
                    parser_is(parser, "TEXT") || parser_is(parser, "STRING") ? "text is VARCHAR(n)"
                                                                             : NULL,
                    "a type");
        return type;
    }
    if (type.kind == TYPE_DOUBLE) {
        (void)parser_take(parser, "PRECISION");
    }
    if (type.kind == TYPE_CHAR) {
        type.length = 1;
        type.kind = parser_take(parser, "VARYING") ? TYPE_VARCHAR : TYPE_CHAR;
    }
    if (type.kind == TYPE_NUMBER && parser_is(parser, "(")) { /* as other dialects have it */
        type.kind = TYPE_DECIMAL;
    }
    if (type.kind == TYPE_DECIMAL) {
        type.precision = DECIMAL_DIGITS_MAX;
    }
    if (parser_take(parser, "(")) {
        if (type.kind == TYPE_DECIMAL) {
            type.precision = (uint8_t)parser_count(parser, "digits", DECIMAL_DIGITS_MAX);
            if (parser_take(parser, ",")) {
                type.scale = (uint8_t)parser_count(parser, "digits after the decimal point",
                                                   type.precision < 18 ? type.precision : 18);
            }
        } else {
            uint32_t length = parser_count(parser, "a length", TEXT_LENGTH_MAX + 1);
            type.length = type_has_bytes(type) ? length : 0; /* TIMESTAMP(3) is what it is */
        }
        parser_want(parser, ")");
    }
    return type;
}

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

static struct node *name(struct parser *parser)
{
    struct node *node = node_new(parser, NODE_NAME, parser->token.place);
    node->quoted = parser->token.kind == TOKEN_QUOTED;
    node->name = parser_name(parser, "an expression");
    while (parser_take(parser, ".")) {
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
        node->name = parser_name(parser, "a column");
    }
    return node;
}

/* ---- functions ---- */

static struct node *case_of(struct parser *parser, struct node *call)
{
    struct node *subject = parser_is(parser, "WHEN") ? NULL : parser_expression(parser);
    while (parser_take(parser, "WHEN")) {
        struct node *when = parser_expression(parser);
        if (subject) {
            when = binary(parser, "=", when->place, subject, when);
        }
        parser_want(parser, "THEN");
        node_argument(parser, call, when);
        node_argument(parser, call, parser_expression(parser));
    }
    if (call->arguments.count == 0) {
        parser_fail(parser, NULL, "WHEN");
    }
    if (parser_take(parser, "ELSE")) {
        node_argument(parser, call, parser_expression(parser));
    }
    parser_want(parser, "END");
    return call;
}

/* TRIM([BOTH | LEADING | TRAILING] [characters] FROM text): its sides are in the name. */
static void trim_arguments(struct parser *parser, struct node *call)
{
    if (parser_take(parser, "LEADING")) {
        call->name = bytes_of_string("LTRIM");
    } else if (parser_take(parser, "TRAILING")) {
        call->name = bytes_of_string("RTRIM");
    } else {
        (void)parser_take(parser, "BOTH");
    }
    struct node *first = parser_is(parser, "FROM") ? NULL : parser_expression(parser);
    if (parser_take(parser, "FROM")) {
        node_argument(parser, call, parser_expression(parser));
    }
    if (first) {
        node_argument(parser, call, first);
    }
}

/* Words that stand between arguments where others have commas. */
static bool take_separator(struct parser *parser, struct node *call)
{
    static const char *const words[] = {",", "FROM", "FOR", "PLACING", "IN", "ESCAPE", "USING"};
    if (parser_take(parser, "TO")) { /* FLOOR(x TO MINUTE) */
        struct place place = parser->token.place;
        call->unit = parser_unit(parser);
        if (call->unit == UNIT_NONE) {
            parser_refuse(parser, place, NULL, "expected SECOND, MINUTE, HOUR, DAY, MONTH or YEAR");
        }
        return false;
    }
    if (parser_take(parser, "BY")) { /* STEP(x BY …) */
        return true;
    }
    if (parser_take(parser, "SIMILAR")) { /* SUBSTRING(text SIMILAR pattern ESCAPE '\') */
        call->name = bytes_of_string("SUBSTRING_SIMILAR");
        return true;
    }
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (parser_take(parser, words[i])) {
            return true;
        }
    }
    return false;
}

/* FLOOR(t + INTERVAL '2' HOUR TO DAY): the interval has taken the unit. */
static void claim_unit(const struct parser *parser, struct node *call)
{
    bool rounds = bytes_equal(call->name, bytes_of_string("FLOOR")) ||
                  bytes_equal(call->name, bytes_of_string("CEIL")) ||
                  bytes_equal(call->name, bytes_of_string("CEILING"));
    if (rounds && call->unit == UNIT_NONE && parser->before.place.offset == parser->loose_offset) {
        call->unit = parser->loose_unit;
    }
}

static struct node *sum(struct parser *parser);

static void arguments(struct parser *parser, struct node *call)
{
    if (parser_take(parser, ")")) {
        return;
    }
    if (bytes_equal(call->name, bytes_of_string("TRIM"))) {
        trim_arguments(parser, call);
    } else if (bytes_equal(call->name, bytes_of_string("POSITION"))) {
        do { /* its IN is not the operator, even before a parenthesis */
            node_argument(parser, call, sum(parser));
        } while (take_separator(parser, call));
    } else if (parser_is(parser, "*")) {
        node_argument(parser, call, node_new(parser, NODE_STAR, parser->token.place));
        parser_step(parser);
    } else {
        call->distinct = parser_take(parser, "DISTINCT");
        if (!call->distinct) {
            (void)parser_take(parser, "ALL");
        }
        do {
            bool is_unit =
                bytes_equal(call->name, bytes_of_string("EXTRACT")) && call->unit == UNIT_NONE;
            if (is_unit && (call->unit = parser_unit(parser)) != UNIT_NONE) {
                parser_want(parser, "FROM");
            } else if (is_unit) {
                parser_refuse(
                    parser, parser->token.place,
                    "UNIX_TIMESTAMP(t) returns milliseconds since 1970, TIMESTAMP_TO_CHAR('EEE', t) the weekday",
                    "EXTRACT takes YEAR, MONTH, DAY, HOUR, MINUTE or SECOND");
            }
            node_argument(parser, call, parser_expression(parser));
        } while (take_separator(parser, call));
        claim_unit(parser, call);
    }
    parser_want(parser, ")");
}

static struct node *call_of(struct parser *parser)
{
    struct node *call = node_new(parser, NODE_CALL, parser->token.place);
    call->name = parser->token.text;
    parser_step(parser);
    if (bytes_equal(call->name, bytes_of_string("CASE"))) {
        return case_of(parser, call);
    }
    parser_want(parser, "(");
    if (bytes_equal(call->name, bytes_of_string("CURSOR"))) {
        call->kind = NODE_QUERY;
        call->query = parser_select(parser);
        parser_want(parser, ")");
        return call;
    }
    if (bytes_equal(call->name, bytes_of_string("CAST"))) {
        node_argument(parser, call, parser_expression(parser));
        parser_want(parser, "AS");
        call->type = parser_type(parser);
        parser_want(parser, ")");
        return call;
    }
    arguments(parser, call);
    if (parser_take(parser, "IGNORE")) {
        parser_want(parser, "NULLS");
        call->ignores_nulls = true;
    } else if (parser_take(parser, "RESPECT")) {
        parser_want(parser, "NULLS");
    }
    if (parser_take(parser, "OVER")) {
        call->over = parser_window(parser);
    }
    return call;
}

/* ---- operators, the closest first ---- */

static bool is_moment(const struct parser *parser)
{
    return parser->after.kind == TOKEN_TEXT &&
           (parser_is(parser, "TIMESTAMP") || parser_is(parser, "DATE") ||
            parser_is(parser, "TIME"));
}

static struct node *primary(struct parser *parser)
{
    struct place place = parser->token.place;
    if (parser->token.kind == TOKEN_NUMBER) {
        return number(parser);
    }
    if (parser->token.kind == TOKEN_TEXT) {
        union cell value = {.text = parser->token.text};
        parser_step(parser);
        return literal(parser, place, type_of(TYPE_VARCHAR), value);
    }
    if (parser_take(parser, "(")) {
        struct node *inner = parser_expression(parser);
        parser_want(parser, ")");
        enum unit unit = parser_unit(parser); /* (a - b) SECOND */
        if (unit != UNIT_NONE) {
            inner = binary(parser, "SPAN", place, inner, NULL);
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
        union cell value = {.integer = parser_interval(parser)};
        return literal(parser, place, type_of(TYPE_INTERVAL), value);
    }
    if (parser_is(parser, "NULL") || parser_is(parser, "TRUE") || parser_is(parser, "FALSE")) {
        union cell value = {.integer = parser_is(parser, "TRUE")};
        struct type type = type_of(parser_is(parser, "NULL") ? TYPE_NULL : TYPE_BOOLEAN);
        parser_step(parser);
        return literal(parser, place, type, value);
    }
    bool is_call = parser->token.kind == TOKEN_NAME && parser_is_next(parser, "(");
    return is_call || parser_is(parser, "CASE") ? call_of(parser) : name(parser);
}

static struct node *unary(struct parser *parser)
{
    struct place place = parser->token.place;
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, place, NULL, "expressions are nested too deeply");
    }
    struct node *node;
    if (parser_take(parser, "-")) {
        node = binary(parser, "NEGATE", place, unary(parser), NULL);
    } else {
        (void)parser_take(parser, "+");
        node = primary(parser);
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
        left = binary(parser, sign, place, left, unary(parser));
    }
    return left;
}

static struct node *sum(struct parser *parser)
{
    struct node *left = product(parser);
    while (parser_is(parser, "+") || parser_is(parser, "-") || parser_is(parser, "||")) {
        const char *sign = parser_is(parser, "+") ? "+" : parser_is(parser, "-") ? "-" : "||";
        struct place place = parser->token.place;
        parser_step(parser);
        left = binary(parser, sign, place, left, product(parser));
    }
    return left;
}

static struct node *negated(struct parser *parser, struct node *node, bool is_not)
{
    return is_not ? binary(parser, "NOT", node->place, node, NULL) : node;
}

/* x IS [NOT] NULL, TRUE, FALSE, DISTINCT FROM y */
static struct node *is_what(struct parser *parser, struct node *left, struct place place)
{
    bool is_not = parser_take(parser, "NOT");
    if (parser_take(parser, "NULL") || parser_take(parser, "UNKNOWN")) {
        return negated(parser, binary(parser, "IS NULL", place, left, NULL), is_not);
    }
    if (parser_take(parser, "DISTINCT")) {
        parser_want(parser, "FROM");
        return negated(parser, binary(parser, "IS DISTINCT", place, left, sum(parser)), is_not);
    }
    const char *name = parser_take(parser, "TRUE") ? "IS TRUE" : "IS FALSE";
    if (name[3] == 'F') {
        parser_want(parser, "FALSE");
    }
    return negated(parser, binary(parser, name, place, left, NULL), is_not);
}

static struct node *between(struct parser *parser, struct place place, struct node *value,
                            struct node *low, struct node *high)
{
    struct node *above = binary(parser, ">=", place, value, low);
    return binary(parser, "AND", place, above, binary(parser, "<=", place, value, high));
}

static struct node *matching(struct parser *parser, struct node *left, struct place place)
{
    if (parser_take(parser, "BETWEEN")) {
        bool is_symmetric = !parser_take(parser, "ASYMMETRIC") && parser_take(parser, "SYMMETRIC");
        struct node *low = sum(parser);
        parser_want(parser, "AND");
        struct node *high = sum(parser);
        struct node *node = between(parser, place, left, low, high);
        return is_symmetric
                   ? binary(parser, "OR", place, node, between(parser, place, left, high, low))
                   : node;
    }
    if (parser_take(parser, "IN")) {
        parser_want(parser, "(");
        if (parser_is(parser, "SELECT")) {
            parser_refuse(parser, parser->token.place, "join the two streams",
                          "IN (SELECT …) is not supported");
        }
        struct node *any = NULL;
        do {
            struct node *equal = binary(parser, "=", place, left, parser_expression(parser));
            any = any ? binary(parser, "OR", place, any, equal) : equal;
        } while (parser_take(parser, ","));
        parser_want(parser, ")");
        return any;
    }
    bool is_like = parser_take(parser, "LIKE");
    if (!is_like) {
        parser_want(parser, "SIMILAR");
        parser_want(parser, "TO");
    }
    struct node *node = binary(parser, is_like ? "LIKE" : "SIMILAR TO", place, left, sum(parser));
    if (parser_take(parser, "ESCAPE")) {
        node_argument(parser, node, sum(parser));
    }
    return node;
}

static struct node *comparison(struct parser *parser)
{
    static const char *const signs[] = {"=", "<>", "!=", "<=", ">=", "<", ">"};
    struct node *left = sum(parser);
    for (;;) {
        struct place place = parser->token.place;
        const char *sign = NULL;
        for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]) && !sign; i++) {
            sign = parser_is(parser, signs[i]) ? signs[i] : NULL;
        }
        if (sign) {
            parser_step(parser);
            left = binary(parser, sign[0] == '!' ? "<>" : sign, place, left, sum(parser));
            continue;
        }
        if (parser_take(parser, "IS")) {
            left = is_what(parser, left, place);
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
    struct node *node = binary(parser, "NOT", place, negation(parser), NULL);
    parser->depth--;
    return node;
}

static struct node *conjunction(struct parser *parser)
{
    struct node *left = negation(parser);
    while (parser_is(parser, "AND")) {
        struct place place = parser->token.place;
        parser_step(parser);
        left = binary(parser, "AND", place, left, negation(parser));
    }
    return left;
}

struct node *parser_expression(struct parser *parser)
{
    struct node *left = conjunction(parser);
    while (parser_is(parser, "OR")) {
        struct place place = parser->token.place;
        parser_step(parser);
        left = binary(parser, "OR", place, left, conjunction(parser));
    }
    return left;
}
