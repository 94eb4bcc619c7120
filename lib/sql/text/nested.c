/* Functions of arrays and maps that are defined by others, in the notation of rewrite.c. */
#include "lib/sql/text/parser.h"

static const struct {
    const char *names;
    size_t count; /* of arguments */
    const char *definition;
} functions[] = {
    {" ARRAY_AGG COLLECT_LIST ", 1, "\"ARRAY OF\"(?\"LIST AGG\"(\"ARRAY ITEM\"(?1), ','))"},
    {" COLLECT_SET ", 1, "\"ARRAY OF\"(?\"LIST AGG\"(DISTINCT \"ARRAY VALUE\"(?1), ','))"},
    {" ARRAY_APPEND ", 2, "ARRAY_CONCAT(?1, ARRAY[?2])"},
    {" ARRAY_PREPEND ", 2, "ARRAY_CONCAT(ARRAY[?2], ?1)"},
    {" ARRAY_CAT ", 2, "ARRAY_CONCAT(?1, ?2)"},
    {" ARRAY_REMOVE ", 2, "\"ARRAY WITHOUT\"(?1, ARRAY[?2])"},
    {" ARRAY_POSITION ", 2, "CASE WHEN ?2 IS NOT NULL THEN \"ARRAY FIND\"(?1, ARRAY[?2]) END"},
    {" ARRAY_SLICE ", 2, "ARRAY_SLICE(?1, ?2, -1)"},
    {" ARRAY_SORT ", 1, "ARRAY_SORT(?1, TRUE)"},
    {" ARRAY_SORT ", 2, "ARRAY_SORT(?1, ?2, ?2)"},
    {" AS_MAP ", 2, "MAP_FROM_ARRAYS(?1, ?2)"},
};

const char *parser_nested_definition(const struct parser *parser, const struct node *call)
{
    size_t count = parser->rules >= SQL_RULES_2 ? call->arguments.count : 0;
    if (count == 1 && is_call(call, "ARRAY_AGG") &&
        (call->ignores_nulls || parser_is(parser, "IGNORE"))) {
        return "\"ARRAY OF\"(?\"LIST AGG\"(\"ARRAY VALUE\"(?1), ','))";
    }
    if (count == 2 && is_call(call, "ARRAY_SORT") && type_is_text(call->arguments.list[1]->type)) {
        return "ARRAY_SORT(?1, UPPER(?2) NOT LIKE 'DESC%', FALSE)"; /* ksqlDB's */
    }
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
        if (functions[i].count == count && is_among(call->name, functions[i].names)) {
            return functions[i].definition;
        }
    }
    return NULL;
}

bool parser_is_nested_call(const struct parser *parser, const struct node *call)
{
    const struct nodes *given = &call->arguments;
    bool is_struct = is_call(call, "STRUCT") && given->count > 0 && given->count % 2 == 0;
    for (size_t i = 0; is_struct && i < given->count; i += 2) {
        is_struct = given->list[i]->kind == NODE_LITERAL && type_is_text(given->list[i]->type);
    }
    return parser->rules >= SQL_RULES_2 &&
           (is_struct ||
            is_among(call->name,
                     " ARRAY ROW MAP ELEMENT ARRAY_CONCAT ARRAY_DISTINCT ARRAY_UNION ARRAY_EXCEPT "
                     "ARRAY_INTERSECT ARRAY_REVERSE ARRAY_SLICE ARRAY_SORT ARRAY_MIN ARRAY_MAX "
                     "MAP_KEYS MAP_VALUES MAP_ENTRIES MAP_UNION MAP_FROM_ARRAYS "));
}

struct node *parser_subscript(struct parser *parser, struct place place, struct node *left)
{
    struct node *first = parser_expression(parser);
    if (left->kind != NODE_NAME || !is_among(left->name, " MAP ") || !parser_is(parser, ",")) {
        return node_call(parser, "[]", place, left, first);
    }
    struct node *map = node_call(parser, "MAP", left->place, first, NULL);
    map->is_built_in = true;
    while (parser_take(parser, ",")) {
        node_argument(parser, map, parser_expression(parser));
    }
    return map;
}
