#include "apps/analytics/text/parser.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- tokens ---- */

void parser_refuse(struct parser *parser, struct place place, const char *hint, const char *text)
{
    if (!parser->failed && !parser->lexer.failed) {
        sql_error_add(parser->errors, place, hint, "%s", text);
    }
    if (!parser->failed) {
        parser->refused = parser->token;
    }
    parser->failed = true;
    parser->token.kind = TOKEN_END;
}

static bool token_is(const struct token *token, const char *word)
{
    return (token->kind == TOKEN_NAME || token->kind == TOKEN_SIGN) &&
           token->text.size == strlen(word) &&
           memcmp(token->text.data, word, token->text.size) == 0;
}

#define HINT_STEP    "GROUP BY STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
#define HINT_SLIDE   "f(x) OVER (RANGE INTERVAL '1' MINUTE PRECEDING) returns a result for each row"
#define HINT_STAGGER "the nearest is WINDOWED BY STAGGER, whose windows have a fixed length"
#define HINT_PUMP    "CREATE STREAM s (…); CREATE PUMP p AS INSERT INTO s SELECT STREAM …"
#define HINT_LIST    "weirctl stream list shows streams, weir sql discover STREAM their columns"
#define HINT_CHANGE \
    "the rows of a stream are immutable: use a pump to insert changed rows into a new stream"
#define HINT_WHERE "a stream is unbounded: filter rows with WHERE"

/* Phrases of other dialects. They are looked for only where parsing fails, so their words remain
 * free as names. The first that fits counts; `second` NULL: anything may follow. */
static const struct phrase {
    const char *first, *second, *name, *hint;
} phrases[] = {
    {"TUMBLE", "(", "TUMBLE", HINT_STEP},
    {"TUMBLING", "(", "WINDOW TUMBLING", HINT_STEP},
    {"HOP", "(", "HOP", HINT_SLIDE},
    {"HOPPING", "(", "WINDOW HOPPING", HINT_SLIDE},
    {"CUMULATE", "(", "CUMULATE", HINT_SLIDE},
    {"SESSION", "(", "a session window", HINT_STAGGER},
    {"FILTER", "(", "FILTER",
     "put the condition into the aggregate: COUNT(CASE WHEN … THEN 1 END)"},
    {"USING", "(", "USING", "write ON a.id = b.id"},
    {"NATURAL", "JOIN", "NATURAL JOIN", "write JOIN … ON a.id = b.id"},
    {"FOR", "SYSTEM_TIME", "FOR SYSTEM_TIME", "join a CREATE REFERENCE TABLE without it"},
    {"UNNEST", "(", "UNNEST",
     "MAPPING '$.list[0:].x' in the input produces a row for each element"},
    {"EMIT", "CHANGES", "EMIT CHANGES", "remove it: a window emits its rows when it closes"},
    {"EMIT", "FINAL", "EMIT FINAL", "remove it: a window emits its rows when it closes"},
    {"WATERMARK", "FOR", "WATERMARK", "in a pump: ORDER BY t WITHIN INTERVAL '5' SECOND"},
    {"WITH", "(", "WITH (…)", "CREATE INPUT s (…) FROM STREAM 'name' FORMAT JSON"},
    {"WITH", "TIME", "WITH TIME ZONE", "write TIMESTAMP: all times are UTC"},
    {"WITH", NULL, "WITH", "write a stream and a pump, or FROM (SELECT STREAM …) AS name"},
    {"AT", "TIME", "AT TIME ZONE", "times are UTC: add the offset, as t + INTERVAL '2' HOUR"},
    {"(", "SELECT", "a SELECT in this place", "put it into FROM, and join the two streams"},
    {"ILIKE", NULL, "ILIKE", "write LOWER(x) LIKE '…'"},
    {"NULLS", NULL, "NULLS FIRST or LAST", "NULL is the largest: sort by x IS NULL before x"},
    {"GROUPING", "SETS", "GROUPING SETS", "write a SELECT for each, with UNION ALL between them"},
    {"QUALIFY", NULL, "QUALIFY", "write FROM (SELECT STREAM … OVER …) AS t WHERE …"},
    {"OFFSET", NULL, "OFFSET", HINT_WHERE},
    {"FETCH", "FIRST", "FETCH FIRST", HINT_WHERE},
    {"IF", "NOT", "IF NOT EXISTS", "write CREATE OR REPLACE"},
    {"IF", "EXISTS", "IF EXISTS", "remove it"},
    {"MATERIALIZED", "VIEW", "a materialized view", HINT_PUMP},
    {"INSERT", "INTO", "INSERT INTO outside of a pump", HINT_PUMP},
    {"DELETE", "FROM", "DELETE", HINT_CHANGE},
};

/* The same for the first word of a statement. */
static const struct phrase commands[] = {
    {"SHOW", NULL, "SHOW", HINT_LIST},
    {"LIST", NULL, "LIST", HINT_LIST},
    {"DESCRIBE", NULL, "DESCRIBE", HINT_LIST},
    {"EXPLAIN", NULL, "EXPLAIN", "run weir sql explain FILE.sql"},
    {"UPDATE", NULL, "UPDATE", HINT_CHANGE},
    {"ALTER", NULL, "ALTER", "write CREATE OR REPLACE"},
    {"SET", NULL, "SET", "START AT TRIM_HORIZON after an input reads its older records"},
};

static bool phrase_is(const struct phrase *phrase, const struct token *first,
                      const struct token *second)
{
    return token_is(first, phrase->first) && (!phrase->second || token_is(second, phrase->second));
}

/* A phrase's first word may have been taken for a name already. False: none stands here. */
static bool refuse_phrase(struct parser *parser, const struct phrase *list, size_t count)
{
    for (const struct phrase *phrase = list; phrase < list + count; phrase++) {
        bool has_begun = phrase->second && phrase_is(phrase, &parser->before, &parser->token);
        if (has_begun || phrase_is(phrase, &parser->token, &parser->after)) {
            char text[96];
            (void)snprintf(text, sizeof(text), "%s is not supported", phrase->name);
            parser_refuse(parser, has_begun ? parser->before.place : parser->token.place,
                          phrase->hint, text);
            return true;
        }
    }
    return false;
}

void parser_fail(struct parser *parser, const char *hint, const char *expected)
{
    char text[256];
    const struct token *token = &parser->token;
    bool is_first = parser->before.kind == TOKEN_END || token_is(&parser->before, ";");
    if ((is_first && refuse_phrase(parser, commands, sizeof(commands) / sizeof(commands[0]))) ||
        refuse_phrase(parser, phrases, sizeof(phrases) / sizeof(phrases[0]))) {
        return;
    }
    if (token->kind == TOKEN_END || (token->kind == TOKEN_SIGN && token->text.data[0] == ';')) {
        (void)snprintf(text, sizeof(text), "expected %s, but the statement ends here", expected);
    } else {
        (void)snprintf(text, sizeof(text), "expected %s, found %.*s", expected,
                       (int)(token->place.length > 60 ? 60 : token->place.length),
                       (const char *)parser->lexer.code.data + token->place.offset);
    }
    parser_refuse(parser, token->place, hint, text);
}

void parser_step(struct parser *parser)
{
    if (parser->failed) {
        return;
    }
    parser->before = parser->token;
    parser->token = parser->after;
    parser->after = lexer_next(&parser->lexer);
    parser->failed = parser->lexer.failed && parser->token.kind == TOKEN_END;
}

void parser_recover(struct parser *parser)
{
    bool was_ended = parser->lexer.failed;
    parser->failed = false;
    if (was_ended) {
        parser->token.kind = parser->after.kind = TOKEN_END;
        return;
    }
    parser->token = parser->refused;
    while (parser->token.kind != TOKEN_END && !parser_is(parser, ";")) {
        parser_step(parser);
    }
}

bool parser_is(const struct parser *parser, const char *word)
{
    return token_is(&parser->token, word);
}

bool parser_is_next(const struct parser *parser, const char *word)
{
    return token_is(&parser->after, word);
}

bool parser_take(struct parser *parser, const char *word)
{
    bool is_there = parser_is(parser, word);
    if (is_there) {
        parser_step(parser);
    }
    return is_there;
}

void parser_want(struct parser *parser, const char *word)
{
    if (!parser_take(parser, word)) {
        parser_fail(parser, NULL, word);
    }
}

bool parser_is_name(const struct parser *parser)
{
    static const char *const reserved[] = {
        "AND",       "AS",     "BETWEEN", "BY",     "CASE",     "CREATE", "CROSS",   "ELSE",
        "END",       "EXCEPT", "FROM",    "FULL",   "GROUP",    "HAVING", "IN",      "INNER",
        "INTERSECT", "INTO",   "IS",      "JOIN",   "LEFT",     "LIKE",   "NOT",     "ON",
        "OR",        "ORDER",  "OVER",    "RANGE",  "RIGHT",    "ROWS",   "SELECT",  "THEN",
        "UNION",     "WHEN",   "WHERE",   "WINDOW", "WINDOWED", "WITHIN", "SIMILAR", "PARTITION"};
    if (parser->token.kind == TOKEN_QUOTED) {
        return true;
    }
    if (parser->token.kind != TOKEN_NAME) {
        return false;
    }
    for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++) {
        if (parser_is(parser, reserved[i])) {
            return false;
        }
    }
    return true;
}

struct bytes parser_name(struct parser *parser, const char *what)
{
    struct bytes name = parser->token.text;
    if (!parser_is_name(parser)) {
        parser_fail(parser,
                    parser->token.kind == TOKEN_NAME ? "a reserved word needs quotes" : NULL, what);
        return bytes_of("", 0);
    }
    parser_step(parser);
    return name;
}

struct bytes parser_text(struct parser *parser, const char *what)
{
    struct bytes text = parser->token.text;
    if (parser->token.kind != TOKEN_TEXT) {
        parser_fail(parser, NULL, what);
        return bytes_of("", 0);
    }
    parser_step(parser);
    return text;
}

uint32_t parser_count(struct parser *parser, const char *what, uint32_t most)
{
    uint64_t value = 0;
    struct bytes text = parser->token.text;
    bool is_good = parser->token.kind == TOKEN_NUMBER;
    for (size_t i = 0; is_good && i < text.size; i++) {
        is_good = text.data[i] != '.' && value <= most;
        value = value * 10 + (uint64_t)(text.data[i] - '0');
    }
    if (!is_good || value > most) {
        char expected[96];
        (void)snprintf(expected, sizeof(expected), "%s, an integer up to %u", what, most);
        parser_fail(parser, NULL, expected);
        return 0;
    }
    parser_step(parser);
    return (uint32_t)value;
}

/* ---- nodes ---- */

struct node *node_new(struct parser *parser, enum node_kind kind, struct place place)
{
    struct node *node = arena_take(parser->arena, sizeof(*node));
    if (!node) {
        parser_refuse(parser, place, NULL, "out of memory");
        node = &parser->spare;
        *node = (struct node){0};
    }
    node->kind = kind;
    node->place = place;
    return node;
}

void nodes_add(struct parser *parser, struct nodes *nodes, struct node *node)
{
    if ((nodes->count & (nodes->count - 1)) == 0) { /* full at each power of two */
        size_t room = nodes->count == 0 ? 1 : nodes->count * 2;
        struct node **list = arena_take(parser->arena, room * sizeof(*list));
        if (!list) {
            parser_refuse(parser, node->place, NULL, "out of memory");
            return;
        }
        if (nodes->count > 0) {
            memcpy(list, nodes->list, nodes->count * sizeof(*list));
        }
        nodes->list = list;
    }
    nodes->list[nodes->count++] = node;
}

void node_argument(struct parser *parser, struct node *node, struct node *argument)
{
    nodes_add(parser, &node->arguments, argument);
    if (argument->depth >= node->depth) {
        node->depth = argument->depth + 1;
    }
    if (node->depth > SQL_CHAIN_MAX) {
        parser_refuse(parser, node->place, NULL, "this expression is too long");
    }
}

/* ---- units and intervals ---- */

int64_t unit_ms(enum unit unit)
{
    static const int64_t ms[] = {
        [UNIT_MS] = 1,         [UNIT_SECOND] = MS_SECOND, [UNIT_MINUTE] = MS_MINUTE,
        [UNIT_HOUR] = MS_HOUR, [UNIT_DAY] = MS_DAY,       [UNIT_MONTH] = 0,
        [UNIT_YEAR] = 0};
    return ms[unit];
}

enum unit parser_unit(struct parser *parser)
{
    static const struct {
        const char *word;
        enum unit unit;
    } units[] = {{"SECOND", UNIT_SECOND},  {"SECONDS", UNIT_SECOND}, {"MINUTE", UNIT_MINUTE},
                 {"MINUTES", UNIT_MINUTE}, {"HOUR", UNIT_HOUR},      {"HOURS", UNIT_HOUR},
                 {"DAY", UNIT_DAY},        {"DAYS", UNIT_DAY},       {"MONTH", UNIT_MONTH},
                 {"YEAR", UNIT_YEAR},      {"MILLISECOND", UNIT_MS}};
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (parser_take(parser, units[i].word)) {
            return units[i].unit;
        }
    }
    return UNIT_NONE;
}

/* '90', '1.5', '1:30', '1 10:00': each part counts the next smaller unit. False: malformed. */
static bool interval_ms(struct bytes text, enum unit unit, int64_t *out)
{
    char copy[64], *at = copy;
    if (text.size == 0 || text.size >= sizeof(copy)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    bool is_negative = *at == '-';
    at += is_negative;
    double ms = 0;
    for (;; unit--) {
        char *end;
        if (*at < '0' || *at > '9' || unit < UNIT_SECOND) {
            return false;
        }
        ms += strtod(at, &end) * (double)unit_ms(unit);
        if (*end == '\0') {
            break;
        }
        if (*end != ':' && *end != ' ') {
            return false;
        }
        at = end + 1;
    }
    *out = (int64_t)(is_negative ? -ms - 0.5 : ms + 0.5);
    return ms < 1e15;
}

static void skip_digits(struct parser *parser)
{
    if (parser_take(parser, "(")) {
        do {
            (void)parser_count(parser, "digits", 99);
        } while (parser_take(parser, ","));
        parser_want(parser, ")");
    }
}

void parser_interval_end(struct parser *parser, bool is_needed)
{
    if (!parser_take(parser, "TO")) {
        return;
    }
    parser->loose_offset = parser->token.place.offset;
    enum unit unit = parser_unit(parser);
    if (unit == UNIT_NONE) {
        parser_fail(parser, NULL, "SECOND, MINUTE, HOUR, DAY, MONTH or YEAR");
    }
    parser->loose_unit = is_needed ? UNIT_NONE : unit;
    skip_digits(parser);
}

int64_t parser_interval(struct parser *parser)
{
    struct token amount = parser->token;
    if (amount.kind != TOKEN_TEXT && amount.kind != TOKEN_NUMBER) {
        parser_fail(parser, "write it as INTERVAL '10' SECOND", "the length of the interval");
        return 0;
    }
    parser_step(parser);
    struct place place = parser->token.place;
    enum unit unit = parser_unit(parser);
    if (unit == UNIT_NONE) {
        parser_fail(parser, "write it as INTERVAL '10' SECOND", "SECOND, MINUTE, HOUR or DAY");
    }
    if (unit >= UNIT_MONTH) {
        parser_refuse(parser, place, "specify it in days",
                      "intervals of months and years are not supported");
    }
    skip_digits(parser); /* MINUTE(2), SECOND(10, 3) */
    parser_interval_end(parser, memchr(amount.text.data, ':', amount.text.size) ||
                                    memchr(amount.text.data, ' ', amount.text.size));
    int64_t ms = 0;
    if (!parser->failed && !interval_ms(amount.text, unit, &ms)) {
        parser_refuse(parser, amount.place, "write it as INTERVAL '10' SECOND",
                      "invalid interval length");
    }
    return ms;
}

/* ---- the whole ---- */

struct statement *sql_parse(struct bytes code, struct arena *arena, struct sql_errors *errors)
{
    struct parser parser = {
        .lexer = {.code = code, .arena = arena, .errors = errors, .line = 1, .column = 1},
        .arena = arena,
        .errors = errors,
    };
    if (code.size > SQL_CODE_BYTES_MAX) {
        sql_error_add(errors, (struct place){1, 1, 0, 1}, NULL,
                      "the SQL code has %zu bytes; the limit is %d", code.size, SQL_CODE_BYTES_MAX);
        return NULL;
    }
    struct statement *first = NULL, **end = &first;
    parser.after = lexer_next(&parser.lexer);
    parser_step(&parser);
    for (;;) {
        while (parser_take(&parser, ";")) {
        }
        if (parser.token.kind == TOKEN_END) {
            return first;
        }
        struct statement *statement = parser_statement(&parser);
        if (!parser.failed && parser.token.kind != TOKEN_END && !parser_is(&parser, ";")) {
            parser_fail(&parser, NULL, "';'");
        }
        if (parser.failed) {
            parser_recover(&parser);
        } else if (statement) {
            *end = statement;
            end = &statement->next;
        }
    }
}

struct definition *sql_parse_columns(struct bytes text, struct arena *arena,
                                     struct sql_errors *errors)
{
    struct parser parser = {
        .lexer = {.code = text, .arena = arena, .errors = errors, .line = 1, .column = 1},
        .arena = arena,
        .errors = errors,
    };
    parser.after = lexer_next(&parser.lexer);
    parser_step(&parser);
    struct definition *columns = parser_columns(&parser);
    if (!parser.failed && parser.token.kind != TOKEN_END) {
        parser_fail(&parser, NULL, "','");
    }
    return parser.failed ? NULL : columns;
}
