/* Types, as columns and CAST name them. */
#include "lib/sql/text/parser.h"

static struct type named_type(struct parser *parser)
{
    static const struct {
        const char *name;
        enum type_kind kind;
    } names[] = {{"BIGINT", TYPE_BIGINT},
                 {"INTEGER", TYPE_INTEGER},
                 {"INT", TYPE_INTEGER},
                 {"SMALLINT", TYPE_SMALLINT},
                 {"TINYINT", TYPE_TINYINT},
                 {"DOUBLE", TYPE_DOUBLE},
                 {"FLOAT", TYPE_DOUBLE},
                 {"REAL", TYPE_REAL},
                 {"DECIMAL", TYPE_DECIMAL},
                 {"DEC", TYPE_DECIMAL},
                 {"NUMERIC", TYPE_DECIMAL},
                 {"BOOLEAN", TYPE_BOOLEAN},
                 {"CHAR", TYPE_CHAR},
                 {"CHARACTER", TYPE_CHAR},
                 {"VARCHAR", TYPE_VARCHAR},
                 {"BINARY", TYPE_BINARY},
                 {"VARBINARY", TYPE_VARBINARY},
                 {"DATE", TYPE_DATE},
                 {"TIME", TYPE_TIME},
                 {"TIMESTAMP", TYPE_TIMESTAMP},
                 {"NUMBER", TYPE_NUMBER},
                 {"BOOL", TYPE_BOOLEAN},
                 {"INT2", TYPE_SMALLINT},
                 {"INT4", TYPE_INTEGER},
                 {"INT8", TYPE_BIGINT},
                 {"FLOAT4", TYPE_REAL},
                 {"FLOAT8", TYPE_DOUBLE},
                 {"BYTES", TYPE_VARBINARY},
                 {"BYTEA", TYPE_VARBINARY},
                 {"UUID", TYPE_VARCHAR},
                 {"TIMESTAMPTZ", TYPE_TIMESTAMP},
                 {"TIMESTAMP_LTZ", TYPE_TIMESTAMP}};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (parser_take(parser, names[i].name)) {
            return type_of(names[i].kind);
        }
    }
    if (parser_take(parser, "STRING") || parser_take(parser, "TEXT")) {
        return type_string();
    }
    if (parser_take(parser, "JSON") || parser_take(parser, "JSONB")) {
        return type_json(SHAPE_ANY);
    }
    parser_fail(
        parser,
        parser_is(parser, "INTERVAL")
            ? "write INTERVAL '5' MINUTE"
            : "use STRING, INT, BIGINT, DOUBLE, DECIMAL(p,s), BOOLEAN, DATE, TIMESTAMP, JSON, ARRAY<type>, MAP<STRING, type> or ROW<name type, …>",
        "a type");
    return type_of(TYPE_NULL);
}

/* Other engines have 38 digits, which values rarely use: one that needs more than 19 is an error of
 * its row. */
static void decimal_digits(struct parser *parser, struct type *type)
{
    enum { DECLARED_MAX = 38, WIDE_SCALE_MAX = 9 };
    uint32_t digits = parser_count(parser, "digits", DECLARED_MAX);
    bool is_wide = digits > DECIMAL_DIGITS_MAX;
    type->precision = (uint8_t)(is_wide ? DECIMAL_DIGITS_MAX : digits);
    if (parser_take(parser, ",")) {
        const char *outer = parser->form;
        parser->form = "a DECIMAL holds 19 digits in all: write DECIMAL(19,6), or DOUBLE";
        type->scale = (uint8_t)parser_count(parser, "digits after the decimal point",
                                            is_wide       ? WIDE_SCALE_MAX
                                            : digits < 18 ? digits
                                                          : 18);
        parser->form = outer;
    }
}

static struct type scalar_type(struct parser *parser)
{
    struct script *script = parser->script;
    if (script && script->first_float.line == 0 &&
        (parser_is(parser, "FLOAT") || parser_is(parser, "REAL"))) {
        script->first_float = parser->token.place;
    }
    struct type type = named_type(parser);
    parser->time_digits = 6;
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
            decimal_digits(parser, &type);
        } else {
            uint32_t length = parser_count(parser, "a length", TEXT_LENGTH_MAX + 1);
            type.length = type_has_bytes(type) ? length : 0;
            parser->time_digits = length;
        }
        parser_want(parser, ")");
    }
    if (script && type.kind == TYPE_TIMESTAMP) {
        script->has_other_time_digits |= parser->time_digits != 3;
    }
    if (type_is_time(type) && (parser_take(parser, "WITH") || parser_take(parser, "WITHOUT"))) {
        (void)parser_take(parser, "LOCAL");
        parser_want(parser, "TIME");
        parser_want(parser, "ZONE");
    }
    return type;
}

/* Flink and ksqlDB keep all of a text, whatever length its column declares. */
static struct type widened(const struct parser *parser, struct type type)
{
    if (type_has_bytes(type) && !type_is_json(type) && type.length < TEXT_LENGTH_MAX) {
        type.length = parser->rules >= SQL_RULES_9 ? STRING_LENGTH_MAX : type.length;
        if (parser->script) {
            parser->script->has_short_column = true;
        }
    }
    return parser->rules >= SQL_RULES_2 ? type_unlimited(type) : type;
}

void parser_widen_columns(const struct parser *parser, struct definition *columns)
{
    for (struct definition *d = columns; d; d = d->next) {
        d->type = widened(parser, d->type);
    }
}

static struct type shaped(struct parser *parser, struct json_shape shape)
{
    struct type type = type_json(SHAPE_ANY);
    parser_widen_columns(parser, shape.fields);
    shape.element = widened(parser, shape.element);
    if (!parser->script || !shape_add(parser->script->shapes, shape, parser->rules, &type)) {
        parser_refuse(parser, parser->before.place, "declare it as JSON",
                      "there are too many ARRAY, MAP and ROW types");
    }
    return type;
}

/* ARRAY<type>, MAP<key, type>, ROW<name type, …> or ROW(…), STRUCT<…> */
static struct type nested_type(struct parser *parser)
{
    struct json_shape shape = {.is_object = !parser_is(parser, "ARRAY")};
    struct token word = parser->token;
    parser_step(parser);
    bool has_parentheses = parser_take(parser, "(");
    if (!has_parentheses) {
        parser_want(parser, "<");
    }
    if (token_is(&word, "MAP")) {
        shape.key = scalar_type(parser);
        shape.key = type_is_text(shape.key) ? type_string() : shape.key;
        if (type_is_binary(shape.key)) {
            parser_refuse(parser, word.place, "write MAP<STRING, type>",
                          "the keys of a map are text, numbers or times");
        }
        parser_want(parser, ",");
    }
    if (token_is(&word, "MAP") || token_is(&word, "ARRAY")) {
        struct definition element = {0};
        parser_column_type(parser, &element);
        shape.element = element.type;
        shape.is_instant = element.is_instant;
        (void)parser_take(parser, "NULL");
    } else {
        shape.fields = parser_columns(parser, NULL);
    }
    parser_want(parser, has_parentheses ? ")" : ">");
    return shaped(parser, shape);
}

struct type parser_type(struct parser *parser)
{
    if (++parser->depth > SQL_NESTING_MAX) {
        parser_refuse(parser, parser->token.place, NULL, "types are nested too deeply");
    }
    bool is_nested = parser_is(parser, "ARRAY") || parser_is(parser, "MAP") ||
                     parser_is(parser, "ROW") || parser_is(parser, "STRUCT");
    struct type type = is_nested ? nested_type(parser) : scalar_type(parser);
    while (parser_take_two(parser, "[", "]")) {
        type = shaped(parser, (struct json_shape){.element = type});
    }
    parser->depth--;
    return type;
}

void parser_cast_type(struct parser *parser, struct node *cast)
{
    cast->type = parser_type(parser);
    if (cast->type.kind == TYPE_TIMESTAMP && parser->time_digits < 3 &&
        parser->rules >= SQL_RULES_2) {
        struct node *precise = node_new(parser, NODE_CALL, cast->place);
        struct node *step = node_new(parser, NODE_LITERAL, cast->place);
        *precise = *cast;
        step->type = type_of(TYPE_INTERVAL);
        step->value.integer = power_of_ten(3 - (int)parser->time_digits);
        cast->in_flink = node_call(parser, "STEP", cast->place, precise, step);
    }
}
