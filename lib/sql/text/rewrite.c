/* Functions that are defined in SQL, by other functions. The parser puts the definition in the place
 * of the call, so the planner sees DATE_TRUNC('hour', t) as the window FLOOR(t TO HOUR).
 *
 * In a definition, ?1 is the first argument, ?F(…) is the aggregate that gets DISTINCT, FILTER and
 * OVER, and "A NAME"(…) is a function that applications cannot call or replace. */
#include <strings.h>

#include "lib/sql/text/parser.h"

/* Each name has a blank before and behind it. The first row of a name has its usage. */
static const struct {
    const char *names;
    size_t count; /* of arguments */
    const char *usage, *definition;
} functions[] = {
    {" IFNULL NVL ", 2, "(a, b)", "COALESCE(?1, ?2)"},
    {" IF IIF ", 3, "(condition, then, else)", "CASE WHEN ?1 THEN ?2 ELSE ?3 END"},
    {" LENGTH LEN ", 1, "(text)", "CHAR_LENGTH(?1)"},
    {" UCASE ", 1, "(text)", "UPPER(?1)"},
    {" LCASE ", 1, "(text)", "LOWER(?1)"},
    {" BTRIM ", 1, "(text [, characters])", "TRIM(?1)"},
    {" BTRIM ", 2, "", "TRIM(?2 FROM ?1)"},
    {" INSTR STRPOS ", 2, "(text, part)", "POSITION(?2 IN ?1)"},
    {" LOCATE ", 2, "(part, text)", "POSITION(?1 IN ?2)"},
    {" STARTS_WITH STARTSWITH ", 2, "(text, prefix)", "LEFT(?1, CHAR_LENGTH(?2)) = ?2"},
    {" ENDS_WITH ENDSWITH ", 2, "(text, suffix)", "RIGHT(?1, CHAR_LENGTH(?2)) = ?2"},
    {" STRING_TO_ARRAY ", 2, "(text, delimiter)", "SPLIT(?1, ?2)"},
    {" STR_TO_MAP SPLIT_TO_MAP ", 3, "(text, ',', '=')", "\"SPLIT PAIRS\"(?1, ?2, ?3)"},
    {" STR_TO_MAP ", 1, "", "STR_TO_MAP(?1, ',', '=')"},
    {" MASK ", 1, "(text), or REGEXP_REPLACE(text, pattern, replacement)",
     "REGEXP_REPLACE(REGEXP_REPLACE(REGEXP_REPLACE(REGEXP_REPLACE(?1, '\\p{Lu}', 'X'), '\\p{Ll}', 'x'), '\\p{Nd}', 'n'), '[^Xxn]', '-')"},
    {" AS_VALUE ", 1, "(key)", "COALESCE(?1)"},
    {" ILIKE ", 2, "(text, pattern)", "LOWER(?1) LIKE LOWER(?2)"},
    {" ~ REGEXP ", 2, "(text, pattern)", "REGEXP_LIKE(?1, ?2)"},
    {" !~ ", 2, "", "NOT REGEXP_LIKE(?1, ?2)"},
    {" ~* ", 2, "", "REGEXP_LIKE(?1, '(?i)' || ?2)"},
    {" POW ", 2, "(x, y)", "POWER(?1, ?2)"},
    {" LOG ", 2, "(base, x), LN(x) or LOG10(x)", "LN(?2) / LN(?1)"},
    {" PI ", 0, "()", "3.141592653589793e0"},
    {" RADIANS ", 1, "(degrees)", "?1 * PI() / 180"},
    {" DEGREES ", 1, "(radians)", "?1 * 180 / PI()"},
    {" SIGN ", 1, "(x)", "CASE WHEN ?1 > 0 THEN 1 WHEN ?1 < 0 THEN -1 WHEN ?1 = 0 THEN 0 END"},
    {" TRUNC TRUNCATE ", 1, "(x [, digits])", "CASE WHEN ?1 < 0 THEN CEIL(?1) ELSE FLOOR(?1) END"},
    {" TRUNC ", 2, "", "TRUNCATE(?1, ?2)"},
    {" SHA224 ", 1, "(text)", "SHA2(?1, 224)"},
    {" SHA384 ", 1, "(text)", "SHA2(?1, 384)"},
    {" SHA512 ", 1, "(text)", "SHA2(?1, 512)"},
    {" NOW CURRENT_TIMESTAMP CURRENT_ROW_TIMESTAMP ", 0, "()", "CURRENT_ROW_TIMESTAMP"},
    {" PROCTIME ", 0, "()", "\"ARRIVAL TIME\"()"},
    {" YEAR ", 1, "(t)", "EXTRACT(YEAR FROM ?1)"},
    {" QUARTER ", 1, "(t)", "DATE_PART('quarter', ?1)"},
    {" MONTH ", 1, "(t)", "EXTRACT(MONTH FROM ?1)"},
    {" WEEK ", 1, "(t)", "DATE_PART('week', ?1)"},
    {" DAY DAYOFMONTH ", 1, "(t)", "EXTRACT(DAY FROM ?1)"},
    {" DAYOFWEEK ", 1, "(t)", "DATE_PART('dow', ?1) + 1"},
    {" DAYOFYEAR ", 1, "(t)", "DATE_PART('doy', ?1)"},
    {" HOUR ", 1, "(t)", "EXTRACT(HOUR FROM ?1)"},
    {" MINUTE ", 1, "(t)", "EXTRACT(MINUTE FROM ?1)"},
    {" SECOND ", 1, "(t)", "CAST(EXTRACT(SECOND FROM ?1) AS BIGINT)"},
    {" LAST_DAY ", 1, "(date)",
     "CAST(FLOOR(CAST(?1 AS TIMESTAMP) TO MONTH) + INTERVAL '1' MONTH - INTERVAL '1' DAY AS DATE)"},
    {" DATE TO_DATE ", 1, "(x)", "CAST(?1 AS DATE)"},
    {" TO_DATE PARSE_DATE ", 2, "(text, 'format')", "CHAR_TO_DATE(?2, ?1)"},
    {" TO_TIMESTAMP PARSE_TIMESTAMP ", 2, "(text, 'format')", "CHAR_TO_TIMESTAMP(?2, ?1)"},
    {" PARSE_TIMESTAMP ", 3, "", "\"PARSE TIME\"(?2, ?1, ?3)"},
    {" STRINGTOTIMESTAMP ", 2, "(text, 'format' [, 'zone'])", "STRINGTOTIMESTAMP(?1, ?2, 'UTC')"},
    {" STRINGTOTIMESTAMP ", 3, "", "UNIX_TIMESTAMP(PARSE_TIMESTAMP(?1, ?2, ?3))"},
    {" DATE_FORMAT FORMAT_TIMESTAMP FORMAT_DATE TO_CHAR ", 2, "(t, 'format')",
     "FORMAT_TIMESTAMP(?1, ?2, 'UTC')"},
    {" FORMAT_TIMESTAMP ", 3, "", "\"FORMAT TIME\"(?2, ?1, ?3)"},
    {" TIMESTAMPTOSTRING ", 2, "(milliseconds, 'format' [, 'zone'])",
     "TIMESTAMPTOSTRING(?1, ?2, 'UTC')"},
    {" TIMESTAMPTOSTRING ", 3, "", "FORMAT_TIMESTAMP(\"FROM MILLISECONDS\"(?1), ?2, ?3)"},
    {" FROM_UNIXTIME ", 2, "(seconds [, 'format'])", "DATE_FORMAT(\"FROM SECONDS\"(?1), ?2)"},
    {" UNIX_TIMESTAMP ", 2, "(text [, 'format'])", "\"UNIX TIME\"(CHAR_TO_TIMESTAMP(?2, ?1))"},
    {" UNIX_TIMESTAMP ", 0, "", "\"UNIX TIME\"(NOW())"},
    {" TO_TIMESTAMP_LTZ ", 2, "(seconds, 0) or (milliseconds, 3)",
     "TO_TIMESTAMP(CAST(?1 * POWER(10, 3 - ?2) AS BIGINT))"},
    {" TIMEZONE ", 2, "('zone', t)", "?2 AT TIME ZONE ?1"},
    {" CONVERT_TZ ", 3, "(t, 'from zone', 'to zone')",
     "\"FROM TIME ZONE\"(CAST(?1 AS TIMESTAMP), ?2) AT TIME ZONE ?3"},
    {" DATE_TRUNC ", 3, "('unit', t [, 'zone'])",
     "\"FROM TIME ZONE\"(DATE_TRUNC(?1, ?2 AT TIME ZONE ?3), ?3)"},
    {" TIME_BUCKET ", 2, "(INTERVAL '5' MINUTE, t)", "DATE_BIN(?1, ?2, TIMESTAMP '2000-01-03')"},
    {" DATE_BIN ", 3, "(INTERVAL '5' MINUTE, t, origin)",
     "STEP(?2 - (CAST(?3 AS TIMESTAMP) - DATE '1970-01-01') BY ?1) + (CAST(?3 AS TIMESTAMP) - DATE '1970-01-01')"},
    {" EXTRACTJSONFIELD GET_JSON_OBJECT ", 2, "(json, '$.path')", "\"JSON FIELD\"(?1, ?2)"},
    {" JSON_EXTRACT ", 2, "(json, '$.path')", "JSON_QUERY(?1, ?2)"},
    {" ARRAY_LENGTH JSON_ARRAY_LENGTH JSONB_ARRAY_LENGTH ", 1, "(array)", "CARDINALITY(?1)"},
    {" ARRAY_TO_STRING ", 2, "(array, separator)", "ARRAY_JOIN(?1, ?2)"},
    {" JSON_STRING TO_JSON_STRING ", 1, "(x)", "CAST(TO_JSON(?1) AS STRING)"},
    {" COUNT_IF COUNTIF ", 1, "(condition)", "?COUNT(CASE WHEN ?1 THEN 1 END)"},
    {" COUNT_DISTINCT APPROX_COUNT_DISTINCT ", 1, "(x)", "?COUNT(DISTINCT ?1)"},
    {" VARIANCE ", 1, "(x)", "?VAR_SAMP(?1)"},
    {" BOOL_AND ", 1, "(condition)", "?EVERY(?1)"},
    {" BOOL_OR ", 1, "(condition)", "?ANY(?1)"},
    {" ANY_VALUE EARLIEST_BY_OFFSET ", 1, "(x)", "?FIRST_VALUE(?1) IGNORE NULLS"},
    {" LATEST_BY_OFFSET ", 1, "(x)", "?LAST_VALUE(?1) IGNORE NULLS"},
    {" MEDIAN ", 1, "(x)", "?\"PERCENTILE CONT\"(?1, 0.5)"},
    {" PERCENTILE_CONT PERCENTILE APPROX_PERCENTILE ", 2, "(x, 0.95)",
     "?\"PERCENTILE CONT\"(?1, ?2)"},
    {" PERCENTILE_DISC ", 2, "(0.95) WITHIN GROUP (ORDER BY x)", "?\"PERCENTILE DISC\"(?1, ?2)"},
    {" LISTAGG STRING_AGG ", 2, "(x, 'separator')", "?\"LIST AGG\"(CAST(?1 AS STRING), ?2)"},
    {" LISTAGG ", 1, "", "?LISTAGG(?1, ',')"},
    {" ARRAY_AGG COLLECT_LIST JSON_ARRAYAGG JSON_AGG ", 1, "(x)",
     "CAST('[' || ?LISTAGG(COALESCE(TO_JSON(?1), 'null')) || ']' AS JSON)"},
    {" COLLECT_SET ", 1, "(x)", "CAST('[' || ?LISTAGG(DISTINCT TO_JSON(?1)) || ']' AS JSON)"},
};
enum { FUNCTIONS = sizeof(functions) / sizeof(functions[0]) };

/* Built-in functions that Kinesis Data Analytics lacks, as it lacks those above. */
static const char standard_functions[] =
    " REPLACE SPLIT SPLIT_PART SPLIT_INDEX LEFT RIGHT LPAD RPAD REPEAT REVERSE MD5 SHA256 "
    "TO_BASE64 FROM_BASE64 REGEXP_EXTRACT REGEXP_LIKE REGEXP_REPLACE CARDINALITY ARRAY_JOIN "
    "ARRAY_CONTAINS JSON_VALUE JSON_QUERY JSON_EXISTS TO_JSON SIN COS TAN ASIN ACOS ATAN ATAN2 LOG2 "
    "FROM_UNIXTIME TRUNCATE SHA1 SHA2 PARSE_URL ";

/* The definitions of functions whose first argument is a unit. NULL: not for this unit. */
static const struct unit_rules {
    const char *names;
    const char *truncated, *part; /* DATE_TRUNC, DATE_PART */
    int64_t ms, months;           /* its length, for TIMESTAMPADD and TIMESTAMPDIFF */
} units[] = {
    {" MILLISECOND MILLISECONDS ", "FLOOR(?2 TO MILLISECOND)",
     "UNIX_TIMESTAMP(?2) - UNIX_TIMESTAMP(FLOOR(?2 TO SECOND))", 1, 0},
    {" SECOND SECONDS ", "FLOOR(?2 TO SECOND)", "EXTRACT(SECOND FROM ?2)", MS_SECOND, 0},
    {" MINUTE MINUTES ", "FLOOR(?2 TO MINUTE)", "MINUTE(?2)", MS_MINUTE, 0},
    {" HOUR HOURS ", "FLOOR(?2 TO HOUR)", "HOUR(?2)", MS_HOUR, 0},
    {" DAY DAYS ", "FLOOR(?2 TO DAY)", "DAY(?2)", MS_DAY, 0},
    {" WEEK WEEKS ", "TIME_BUCKET(INTERVAL '7' DAY, FLOOR(?2 TO DAY))",
     "(DAYOFYEAR(DATE_TRUNC('week', ?2) + INTERVAL '3' DAY) + 6) / 7", 7 * MS_DAY, 0},
    {" MONTH MONTHS ", "FLOOR(?2 TO MONTH)", "MONTH(?2)", 0, 1},
    {" QUARTER ", "\"START OF QUARTER\"(FLOOR(?2 TO DAY))", "(MONTH(?2) + 2) / 3", 0, 3},
    {" YEAR YEARS ", "FLOOR(?2 TO YEAR)", "YEAR(?2)", 0, 12},
    {" DOY ", NULL, "TIMESTAMPDIFF(DAY, FLOOR(?2 TO YEAR), ?2) + 1", 0, 0},
    {" ISODOW ", NULL, "TIMESTAMPDIFF(DAY, DATE_TRUNC('week', ?2), ?2) + 1", 0, 0},
    {" DOW ", NULL, "DATE_PART('isodow', ?2) % 7", 0, 0},
    {" EPOCH ", NULL, "\"EPOCH MILLISECONDS\"(?2) / 1000e0", 0, 0},
};

const char *sql_function_usage(struct bytes name)
{
    for (size_t i = 0; i < FUNCTIONS; i++) {
        if (is_among(name, functions[i].names)) {
            return functions[i].usage;
        }
    }
    return is_among(name, " DATE_PART ")       ? "('unit', t)"
           : is_among(name, " TIMESTAMPADD ")  ? "(unit, count, t)"
           : is_among(name, " TIMESTAMPDIFF ") ? "(unit, from, to)"
                                               : NULL;
}

/* The result borrows from `definition`. `out_aggregate` may be NULL. */
static struct node *expand(struct parser *parser, const struct node *call, const char *definition,
                           struct node **out_aggregate)
{
    struct parser inner = {.arena = parser->arena,
                           .errors = parser->errors,
                           .rules = parser->rules,
                           .rewritten = call};
    if (parser->failed) {
        return &parser->spare;
    }
    parser_begin(&inner, bytes_of_string(definition));
    struct node *result = parser_expression(&inner);
    parser->saw_standard = true;
    if (inner.failed) {
        parser->refused = parser->token;
        parser->failed = true;
        parser->token.kind = TOKEN_END;
        return &parser->spare;
    }
    if (out_aggregate) {
        *out_aggregate = inner.aggregate ? inner.aggregate : result;
        (*out_aggregate)->distinct |= call->distinct;
    }
    return result;
}

static bool is_text(const struct node *node)
{
    return node->kind == NODE_LITERAL && type_is_text(node->type);
}

/* ---- units ---- */

static const char *unit_definition(struct parser *parser, const struct node *call,
                                   const struct unit_rules *unit)
{
    long long length = unit->ms + unit->months;
    if (call->arguments.count == 2) {
        return is_call(call, "DATE_TRUNC") ? unit->truncated : unit->part;
    }
    struct bytes text;
    if (is_call(call, "TIMESTAMPADD")) {
        text = arena_format(
            parser->arena,
            unit->ms ? "?3 + ?2 * INTERVAL '%lld ms'" : "\"ADD MONTHS\"(?3, ?2 * %lld)", length);
    } else {
        text = arena_format(parser->arena,
                            unit->ms ? "(UNIX_TIMESTAMP(?3) - UNIX_TIMESTAMP(?2)) / %lld"
                                     : "\"MONTHS BETWEEN\"(?2, ?3) / %lld",
                            length);
    }
    return length > 0 ? (const char *)text.data : NULL;
}

static struct node *with_unit(struct parser *parser, struct node *call)
{
    const struct node *first = call->arguments.list[0];
    struct bytes name = is_text(first) ? first->value.text : first->name;
    for (size_t i = 0; name.size > 0 && i < sizeof(units) / sizeof(units[0]); i++) {
        const char *definition =
            is_among(name, units[i].names) ? unit_definition(parser, call, &units[i]) : NULL;
        if (definition) {
            return expand(parser, call, definition, NULL);
        }
    }
    parser_refuse(
        parser, first->place,
        "use MILLISECOND, SECOND, MINUTE, HOUR, DAY, WEEK, MONTH, QUARTER or YEAR; EXTRACT also takes DOW, ISODOW, DOY and EPOCH",
        "this is no unit of time for this function");
    return call;
}

void parser_rewrite_for_flink(struct parser *parser, const struct node *call, struct node *result)
{
    if (parser->failed || parser->rules < SQL_RULES_2) {
        return;
    }
    struct bytes name = call->name;
    if (bytes_equal(call->written, bytes_of_string("EXTRACT"))) {
        name = call->arguments.list[0]->name;
    }
    const char *definition = is_among(name, " DOW ")     ? "DAYOFWEEK(?2)"
                             : is_among(name, " EPOCH ") ? "\"EPOCH SECONDS\"(?2)"
                             : is_among(name, " SIGN ")
                                 ? "CASE WHEN ?1 > 0 THEN 1 WHEN ?1 < 0 THEN -1 ELSE ?1 END"
                                 : NULL;
    if (definition) {
        struct node *other = expand(parser, call, definition, NULL);
        other->written = name;
        result->in_flink = other;
    }
}

/* ---- any number of arguments ---- */

/* The arguments from `first` on are added to `start`, `width` at a time: in `step`, ?1 is the result so
 * far, ?2 the call's first argument, and ?3 and ?4 are the next ones. */
static const struct fold {
    const char *names;
    size_t first, width;
    const char *start, *step, *end;
} folds[] = {
    {" CONCAT ", 0, 1, "''", "?1 || ?3", "?1"},
    {" CONCAT_WS ", 1, 1, "''", "?1 || COALESCE(?2 || ?3, '')",
     "SUBSTRING(?1 FROM CHAR_LENGTH(?2) + 1)"},
    {" GREATEST ", 1, 1, "?1", "\"GREATER OF\"(?1, ?3)", "?1"},
    {" LEAST ", 1, 1, "?1", "\"LESSER OF\"(?1, ?3)", "?1"},
    {" ARRAY JSON_ARRAY JSON_BUILD_ARRAY ", 0, 1, "''",
     "?1 || ',' || COALESCE(TO_JSON(?3), 'null')",
     "CAST('[' || SUBSTRING(?1 FROM 2) || ']' AS JSON)"},
    {" JSON_OBJECT JSON_BUILD_OBJECT JSONB_BUILD_OBJECT STRUCT ", 0, 2, "''",
     "?1 || ',' || TO_JSON('' || ?3) || ':' || COALESCE(TO_JSON(?4), 'null')",
     "CAST('{' || SUBSTRING(?1 FROM 2) || '}' AS JSON)"},
};

static struct node *folded(struct parser *parser, struct node *call, const struct fold *fold)
{
    const struct nodes *given = &call->arguments;
    if (given->count < fold->first || given->count % fold->width != 0) {
        parser_refuse(parser, call->place,
                      fold->width == 2 ? "write JSON_OBJECT('name' VALUE x, …)" : parser->form,
                      "an argument is missing");
        return call;
    }
    struct node *list[4] = {expand(parser, call, fold->start, NULL),
                            given->count > 0 ? given->list[0] : NULL};
    const struct node step = {.place = call->place, .arguments = {4, list}};
    for (size_t i = fold->first; i < given->count; i += fold->width) {
        list[2] = given->list[i];
        list[3] = given->list[i + fold->width - 1];
        list[0] = expand(parser, &step, fold->step, NULL);
    }
    return expand(parser, &step, fold->end, NULL);
}

/* ---- constants in the notation of other engines ---- */

/* Of one field of a format, which becomes these letters of Java. */
static uint8_t name_case(const char *field, const char *letters)
{
    if (letters[0] == 'a') {
        return field[0] >= 'a' ? NAMES_LOWER : NAMES_NOT_LOWER;
    }
    if (letters[0] != 'E' && strncmp(letters, "MMM", 3) != 0) {
        return field[0] == '"' ? NAMES_UNCHANGED : 0;
    }
    return field[0] >= 'a' ? NAMES_LOWER : field[1] >= 'a' ? NAMES_UNCHANGED : NAMES_UPPER;
}

/* PostgreSQL's format of a time with Java's letters. */
static void translate_format(struct parser *parser, struct node *format)
{
    static const char *const pairs[][2] = {
        {"YY", "yy"},  {"HH24", "HH"},    {"HH12", "hh"}, {"HH", "hh"},
        {"MI", "mm"},  {"MM", "MM"},      {"SS", "ss"},   {"MS", "SSS"},
        {"DD", "dd"},  {"Month", "MMMM"}, {"Mon", "MMM"}, {"Day", "EEEE"},
        {"Dy", "EEE"}, {"AM", "a"},       {"PM", "a"},    {"\"", "'"}};
    enum { PAIRS = sizeof(pairs) / sizeof(pairs[0]) };
    const char *from = (const char *)arena_copy(parser->arena, format->value.text).data;
    char *text = parser_allocate(parser, 2 * format->value.text.size + 1), *to = text;
    uint8_t *cases = parser_allocate(parser, 2 * format->value.text.size + 1);
    for (bool is_quoted = false; from && text && cases && *from != '\0';) {
        size_t i = is_quoted ? PAIRS - 1 : 0;
        while (i < PAIRS && strncasecmp(from, pairs[i][0], strlen(pairs[i][0])) != 0) {
            i++;
        }
        is_quoted ^= *from == '"';
        if (i < PAIRS) {
            cases[to - text] = name_case(from, pairs[i][1]);
            format->name_cases |= cases[to - text];
            to = stpcpy(to, pairs[i][1]);
            from += strlen(pairs[i][0]);
        } else {
            *to++ = *from++;
        }
    }
    format->value.text = bytes_of_string(text ? text : "");
    format->letter_cases = bytes_of(cases, format->name_cases != 0 ? format->value.text.size : 0);
}

/* In a file for Flink, a constant first argument without \, ( or [ is the text to search. */
static bool may_be_pattern(const struct parser *parser, struct bytes text)
{
    bool may = parser->rules < SQL_RULES_2 || !parser->script || !parser->script->is_flink;
    for (size_t i = 0; i < text.size; i++) {
        may |= strchr("\\([", text.data[i]) != NULL;
    }
    return may;
}

static void adapt_constants(struct parser *parser, struct node *call)
{
    struct node **list = call->arguments.list;
    int64_t ms;
    if (call->arguments.count < 2) {
        return;
    }
    if (is_text(list[1]) &&
        (is_call(call, "TO_CHAR") ||
         (is_among(call->name, " TO_TIMESTAMP TO_DATE ") &&
          memmem(list[1]->value.text.data, list[1]->value.text.size, "DD", 2)))) {
        translate_format(parser, list[1]);
    } else if (is_text(list[0]) && is_among(call->name, " TIME_BUCKET DATE_BIN ") &&
               sql_parse_duration(list[0]->value.text, &ms)) {
        list[0]->type = type_of(TYPE_INTERVAL);
        list[0]->value.integer = ms;
    } else if (is_call(call, "REGEXP_EXTRACT") && is_text(list[0]) &&
               list[1]->kind != NODE_LITERAL && may_be_pattern(parser, list[0]->value.text)) {
        struct node *pattern = list[0]; /* ksqlDB has it first */
        list[0] = list[1];
        list[1] = pattern;
    }
}

struct node *parser_rewrite(struct parser *parser, struct node *call, struct node **out_aggregate)
{
    size_t count = call->arguments.count;
    *out_aggregate = call;
    call->is_built_in = parser->rewritten != NULL;
    if (parser->failed || parser_is_own_function(parser, call->name)) {
        return call;
    }
    parser->saw_standard |= is_among(call->name, standard_functions);
    const char *nested = parser_nested_definition(parser, call);
    if (nested || parser_is_nested_call(parser, call)) {
        parser->saw_standard = true;
        return nested ? expand(parser, call, nested, out_aggregate) : call;
    }
    adapt_constants(parser, call);
    for (size_t i = 0; i < FUNCTIONS; i++) {
        if (functions[i].count == count && is_among(call->name, functions[i].names)) {
            return expand(parser, call, functions[i].definition, out_aggregate);
        }
    }
    for (size_t i = 0; i < sizeof(folds) / sizeof(folds[0]); i++) {
        if (is_among(call->name, folds[i].names)) {
            *out_aggregate = folded(parser, call, &folds[i]);
        }
    }
    if ((count == 2 && is_among(call->name, " DATE_TRUNC DATE_PART ")) ||
        (count == 3 && is_among(call->name, " TIMESTAMPADD TIMESTAMPDIFF "))) {
        *out_aggregate = with_unit(parser, call);
    }
    return *out_aggregate;
}
