/* Calls of functions, and the keywords that some have among their arguments. */
#include "lib/sql/text/parser.h"

static struct node *case_of(struct parser *parser, struct node *call)
{
    struct node *subject = parser_is(parser, "WHEN") ? NULL : parser_expression(parser);
    while (parser_take(parser, "WHEN")) {
        struct node *when = parser_expression(parser);
        if (subject) {
            when = node_call(parser, "=", when->place, subject, when);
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
    static const char *const words[] = {",",      "FROM",  "FOR",   "PLACING", "IN",
                                        "ESCAPE", "USING", "VALUE", ":",       ":="};
    if (parser_take(parser, "TO")) { /* FLOOR(x TO MINUTE) */
        struct place place = parser->token.place;
        call->unit = parser_unit(parser);
        if (call->unit == UNIT_NONE) {
            parser_refuse(parser, place, "DATE_TRUNC('week', t) also takes weeks and quarters",
                          "expected SECOND, MINUTE, HOUR, DAY, MONTH or YEAR");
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

/* EXTRACT(HOUR FROM t). With other fields than the planner's units it is DATE_PART. */
static void extract_field(struct parser *parser, struct node *call)
{
    call->unit = parser_is(parser, "MILLISECOND") ? UNIT_NONE : parser_unit(parser);
    if (call->unit == UNIT_NONE) {
        call->written = call->name;
        call->name = bytes_of_string("DATE_PART");
        node_argument(parser, call, parser_sum(parser));
    }
    parser_want(parser, "FROM");
}

static struct node *argument(struct parser *parser, struct node *call)
{
    if (parser_is_next(parser, ":=") && !is_call(call, "MAP")) { /* STRUCT(name := value) */
        struct node *name = parser_column(parser);
        node_argument(parser, call, node_text(parser, name->place, name->spelling));
        parser_step(parser);
    } else if (parser->after.kind == TOKEN_TEXT) { /* JSON_OBJECT(KEY 'name' VALUE value) */
        (void)parser_take(parser, "KEY");
    }
    struct node *node = parser_expression(parser);
    if (parser_is(parser, "=>")) {
        parser_refuse(
            parser, node->place,
            "pass arguments by position; CROSS JOIN UNNEST(array) AS t(x) gives a row for each element",
            "lambdas and named arguments are not supported");
    }
    return node;
}

static void reject_order(struct parser *parser)
{
    parser_refuse(parser, parser->token.place,
                  "remove it: values are taken in the order of their rows",
                  "ORDER BY in this aggregate is not supported");
}

static void arguments(struct parser *parser, struct node *call)
{
    if (is_call(call, "TRIM")) {
        trim_arguments(parser, call);
    } else if (is_call(call, "POSITION")) {
        do { /* its IN is not the operator, even before a parenthesis */
            node_argument(parser, call, parser_sum(parser));
        } while (take_separator(parser, call));
    } else if (parser_is(parser, "*")) {
        node_argument(parser, call, node_new(parser, NODE_STAR, parser->token.place));
        parser_step(parser);
    } else {
        call->distinct = parser_take(parser, "DISTINCT");
        if (!call->distinct) {
            (void)parser_take(parser, "ALL");
        }
        if (is_call(call, "EXTRACT")) {
            extract_field(parser, call);
        }
        do {
            node_argument(parser, call, argument(parser, call));
        } while (take_separator(parser, call));
        claim_unit(parser, call);
        if (is_call(call, "ARRAY_AGG") && !parser_take_two(parser, "RESPECT", "NULLS")) {
            call->ignores_nulls = parser_take_two(parser, "IGNORE", "NULLS");
        }
    }
    if (is_call(call, "JSON_VALUE")) {
        parser->form =
            "write JSON_VALUE(json, '$.path' [RETURNING type]); COALESCE gives a default";
        call->type = parser_take(parser, "RETURNING") ? parser_type(parser) : call->type;
    }
    if (parser_is(parser, "ORDER")) {
        reject_order(parser);
    }
}

/* PERCENTILE_CONT(0.5) WITHIN GROUP (ORDER BY x) is PERCENTILE_CONT(x, 0.5). */
static void within_group(struct parser *parser, struct node *call)
{
    parser->form = "write PERCENTILE_CONT(0.95) WITHIN GROUP (ORDER BY x), in ascending order";
    parser_want(parser, "(");
    if (is_call(call, "LISTAGG") || is_call(call, "STRING_AGG") || is_call(call, "ARRAY_AGG")) {
        reject_order(parser);
    }
    parser_want(parser, "ORDER");
    parser_want(parser, "BY");
    struct nodes given = call->arguments;
    call->arguments = (struct nodes){0};
    node_argument(parser, call, parser_expression(parser));
    for (size_t i = 0; i < given.count; i++) {
        node_argument(parser, call, given.list[i]);
    }
    (void)parser_take(parser, "ASC");
    parser_want(parser, ")");
}

/* Aggregates skip NULLs, so FILTER makes the argument NULL where its condition does not hold. */
static void filter(struct parser *parser, struct node *call)
{
    parser->form = "write COUNT(*) FILTER (WHERE condition)";
    parser_want(parser, "WHERE");
    struct node *condition = parser_expression(parser);
    parser_want(parser, ")");
    parser->saw_standard = call->has_filter = call->ignores_nulls = true;
    struct nodes given = call->arguments;
    call->arguments = (struct nodes){0};
    for (size_t i = 0; i < given.count; i++) {
        struct node *value = given.list[i];
        if (value->kind == NODE_STAR && is_call(call, "COUNT")) {
            value = node_text(parser, value->place, bytes_of_string("*"));
        }
        node_argument(parser, call,
                      i == 0 ? node_call(parser, "CASE", call->place, condition, value) : value);
    }
}

static void count_window(struct parser *parser, struct node *node, const struct window *over)
{
    for (size_t i = 0; over && i < over->partition.count; i++) {
        node_count_part(parser, node, over->partition.list[i]);
    }
    for (const struct order *order = over ? over->order : NULL; order; order = order->next) {
        node_count_part(parser, node, order->value);
    }
}

/* From behind the opening parenthesis. */
static struct node *function(struct parser *parser, struct node *call)
{
    if (!parser_is(parser, ")")) {
        arguments(parser, call);
    }
    parser_want(parser, ")");
    if (parser_take_two(parser, "WITHIN", "GROUP")) {
        within_group(parser, call);
    }
    const struct node *given = call;
    struct node *result = parser_rewrite(parser, call, &call);
    if (result != given && !parser->rewritten) {
        result->written = given->name;
        parser_rewrite_for_flink(parser, given, result);
    }
    if (parser_take_two(parser, "FILTER", "(")) {
        filter(parser, call);
    }
    if (parser_take(parser, "IGNORE")) {
        parser_want(parser, "NULLS");
        call->ignores_nulls = true;
    } else if (parser_take(parser, "RESPECT")) {
        parser_want(parser, "NULLS");
        call->respects_nulls = true;
    }
    if (parser_take(parser, "OVER")) {
        call->over = parser_window(parser);
        count_window(parser, result, call->over);
    }
    if (call != result && call->has_filter) {
        node_count_part(parser, result, call);
    }
    if (call->kind != NODE_CALL && (call->over || call->has_filter)) {
        parser_refuse(parser, call->place, "write SUM(x) OVER (…), or COUNT(*) FILTER (WHERE …)",
                      "OVER and FILTER are for aggregates");
    }
    return result;
}

static struct node *any_call(struct parser *parser, struct node *call)
{
    if (is_call(call, "CASE")) {
        parser->form = "write CASE WHEN condition THEN value … [ELSE value] END";
        return case_of(parser, call);
    }
    if (parser_take(parser, "[")) {
        if (!parser_is(parser, "]")) {
            arguments(parser, call);
        }
        parser_want(parser, "]");
        return parser_rewrite(parser, call, &call);
    }
    parser_want(parser, "(");
    if (is_call(call, "EXISTS") && parser_is_subquery(parser)) {
        return parser_subquery(parser, parser->before.place, "EXISTS", NULL);
    }
    bool tries = is_call(call, "TRY_CAST") && !parser_is_own_function(parser, call->name);
    if (is_call(call, "CURSOR")) {
        call->kind = NODE_QUERY;
        call->query = parser_select(parser);
    } else if (tries || is_call(call, "CAST")) {
        parser->form = "write CAST(x AS type)";
        parser->saw_standard |= tries;
        call->name = tries ? bytes_of_string("TRY CAST") : call->name;
        node_argument(parser, call, parser_expression(parser));
        parser_want(parser, "AS");
        call->is_built_in = parser->rewritten != NULL;
        parser_cast_type(parser, call);
    } else {
        return function(parser, call);
    }
    parser_want(parser, ")");
    return call;
}

struct node *parser_call(struct parser *parser)
{
    const char *outer = parser->form;
    struct node *call = node_new(parser, NODE_CALL, parser->token.place);
    call->name = parser->token.text;
    parser_step(parser);
    parser->form = "write function(argument, …)";
    call = any_call(parser, call);
    parser->form = outer;
    return call;
}
