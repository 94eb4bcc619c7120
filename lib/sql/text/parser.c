#include "lib/sql/text/parser.h"

#include <math.h>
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

bool token_is(const struct token *token, const char *word)
{
    return (token->kind == TOKEN_NAME || token->kind == TOKEN_SIGN) &&
           token->text.size == strlen(word) &&
           memcmp(token->text.data, word, token->text.size) == 0;
}

void parser_begin(struct parser *parser, struct bytes code)
{
    parser->lexer = (struct lexer){
        .code = code, .arena = parser->arena, .errors = parser->errors, .line = 1, .column = 1};
    parser->after = lexer_next(&parser->lexer);
    parser_step(parser);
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

bool parser_take_two(struct parser *parser, const char *first, const char *second)
{
    return parser_is_next(parser, second) && parser_take(parser, first) &&
           parser_take(parser, second);
}

void parser_want(struct parser *parser, const char *word)
{
    if (!parser_take(parser, word)) {
        parser_fail(parser, NULL, word);
    }
}

bool token_is_name(const struct token *token)
{
    static const char *const reserved[] = {
        "AND",       "AS",     "BETWEEN", "BY",     "CASE",     "CREATE", "CROSS",   "ELSE",
        "END",       "EXCEPT", "FROM",    "FULL",   "GROUP",    "HAVING", "IN",      "INNER",
        "INTERSECT", "INTO",   "IS",      "JOIN",   "LEFT",     "LIKE",   "NOT",     "ON",
        "OR",        "ORDER",  "OVER",    "RANGE",  "RIGHT",    "ROWS",   "SELECT",  "THEN",
        "UNION",     "WHEN",   "WHERE",   "WINDOW", "WINDOWED", "WITHIN", "SIMILAR", "PARTITION"};
    if (token->kind == TOKEN_QUOTED || token->kind == TOKEN_BACKTICKED) {
        return true;
    }
    if (token->kind != TOKEN_NAME) {
        return false;
    }
    for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++) {
        if (token_is(token, reserved[i])) {
            return false;
        }
    }
    return true;
}

bool parser_is_name(const struct parser *parser)
{
    return token_is_name(&parser->token);
}

struct bytes parser_name(struct parser *parser, const char *what)
{
    struct bytes name = parser->token.text;
    if (!parser_is_name(parser)) {
        parser_fail(parser,
                    parser->token.kind == TOKEN_NAME ? "a reserved word needs quotes" : NULL, what);
        return bytes_of("", 0);
    }
    parser->saw_standard |= parser->token.kind == TOKEN_BACKTICKED;
    parser_step(parser);
    return name;
}

struct node *parser_column(struct parser *parser)
{
    struct node *node = node_new(parser, NODE_NAME, parser->token.place);
    node->quoted = parser->token.kind == TOKEN_QUOTED;
    node->spelling = parser->token.spelling;
    node->name = parser_name(parser, "a column");
    return node;
}

void parser_column_list(struct parser *parser, struct nodes *out)
{
    parser_want(parser, "(");
    do {
        nodes_add(parser, out, parser_column(parser));
    } while (parser_take(parser, ","));
    parser_want(parser, ")");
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
        is_good = text.data[i] >= '0' && text.data[i] <= '9' && value <= most;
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

void *parser_allocate(struct parser *parser, size_t size)
{
    void *memory = arena_take(parser->arena, size);
    if (!memory) {
        parser_refuse(parser, parser->token.place, NULL, "out of memory");
    }
    return memory;
}

struct node *node_new(struct parser *parser, enum node_kind kind, struct place place)
{
    struct node *node = arena_take(parser->arena, sizeof(*node));
    if (!node) {
        parser_refuse(parser, place, NULL, "out of memory");
        node = &parser->spare;
        *node = (struct node){0};
    }
    node->kind = kind;
    node->place = parser->rewritten ? parser->rewritten->place : place;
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

void parser_refuse_nodes(struct parser *parser, struct place place)
{
    parser_refuse(parser, place,
                  "the limit is 200000 terms, counting a repeated argument at each use",
                  "there are too many expressions");
}

void node_count_part(struct parser *parser, struct node *node, const struct node *part)
{
    if (part->depth >= node->depth) {
        node->depth = part->depth + 1;
    }
    if (node->depth > SQL_CHAIN_MAX) {
        parser_refuse(parser, node->place, NULL, "this expression is too long");
    }
    node->size += part->size + 1;
    if (node->size > SQL_NODES_MAX) {
        parser_refuse_nodes(parser, node->place);
    }
}

void node_argument(struct parser *parser, struct node *node, struct node *argument)
{
    nodes_add(parser, &node->arguments, argument);
    node_count_part(parser, node, argument);
}

struct node *node_call(struct parser *parser, const char *name, struct place place,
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

struct node *node_text(struct parser *parser, struct place place, struct bytes text)
{
    struct node *node = node_new(parser, NODE_LITERAL, place);
    node->type = type_of(TYPE_VARCHAR);
    node->value.text = text;
    return node;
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
    if (ms >= 1e15) {
        return false;
    }
    *out = (int64_t)(is_negative ? -ms - 0.5 : ms + 0.5);
    return true;
}

/* 0: the word is no unit of a fixed length. */
static int64_t ms_of_word(struct bytes word)
{
    static const struct {
        const char *words;
        int64_t ms;
    } units[] = {{" ms millisecond milliseconds ", 1},
                 {" s sec secs second seconds ", MS_SECOND},
                 {" m min mins minute minutes ", MS_MINUTE},
                 {" h hour hours ", MS_HOUR},
                 {" d day days ", MS_DAY},
                 {" week weeks ", 7 * MS_DAY}};
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (is_among(word, units[i].words)) {
            return units[i].ms;
        }
    }
    return 0;
}

bool sql_parse_duration(struct bytes text, int64_t *out_ms)
{
    char copy[132], *at = copy;
    double ms = 0;
    (void)snprintf(copy, sizeof(copy), "%.*s", NAME_ARGUMENTS(text));
    do {
        char *word;
        double amount = strtod(at, &word);
        bool has_amount = word > at;
        word += strspn(word, " ");
        size_t size = strcspn(word, " 0123456789");
        int64_t unit = ms_of_word(bytes_of(word, size));
        ms += amount * (double)unit;
        if (!has_amount || unit == 0 || !(fabs(ms) < 1e15)) {
            return false;
        }
        at = word + size + strspn(word + size, " ");
    } while (*at != '\0');
    *out_ms = llround(ms);
    return true;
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
    int64_t ms = 0;
    if (sql_parse_duration(amount.text, &ms)) { /* INTERVAL '5 minutes' */
        return ms;
    }
    int64_t each = parser->token.kind == TOKEN_NAME ? ms_of_word(parser->token.text) : 0;
    if ((each == 1 || each > MS_DAY) && interval_ms(amount.text, UNIT_SECOND, &ms) &&
        llabs(ms) < INT64_MAX / each) {
        parser_step(parser);
        return ms * each / MS_SECOND;
    }
    struct place place = parser->token.place;
    enum unit unit = parser_unit(parser);
    if (unit >= UNIT_MONTH || parser_is(parser, "MONTHS") ||
        memmem(amount.text.data, amount.text.size, "mon", 3) ||
        memmem(amount.text.data, amount.text.size, "year", 4)) {
        parser_refuse(
            parser, place,
            "specify it in days, or write t + INTERVAL '1' MONTH or GROUP BY DATE_TRUNC('month', t)",
            "intervals of months and years are not supported here");
    }
    if (unit == UNIT_NONE) {
        parser_fail(parser, "write it as INTERVAL '10' SECOND", "SECOND, MINUTE, HOUR or DAY");
    }
    skip_digits(parser); /* MINUTE(2), SECOND(10, 3) */
    parser_interval_end(parser, memchr(amount.text.data, ':', amount.text.size) ||
                                    memchr(amount.text.data, ' ', amount.text.size));
    if (!parser->failed && !interval_ms(amount.text, unit, &ms)) {
        parser_refuse(parser, amount.place, "write it as INTERVAL '10' SECOND",
                      "invalid interval length");
    }
    return ms;
}

/* ---- the whole ---- */

static void note_word(struct script *script, struct bytes word)
{
    script->uses_rowtime |= is_among(word, " ROWTIME WINDOW WITHIN ");
    script->uses_dollar_rowtime |= is_among(word, " $ROWTIME ");
    script->uses_position |= is_among(word, " ROWPARTITION ROWOFFSET ");
}

/* An application's function has precedence over a built-in one, wherever it is created. */
static void scan_words(struct parser *parser, struct bytes code)
{
    struct sql_errors ignored = {0};
    struct parser scan = {.arena = parser->arena, .errors = &ignored, .rules = parser->rules};
    for (parser_begin(&scan, code); scan.token.kind != TOKEN_END; parser_step(&scan)) {
        if (scan.token.kind != TOKEN_TEXT) {
            note_word(parser->script, scan.token.text);
        }
        if (parser_take(&scan, "FUNCTION")) {
            while (parser_is_next(&scan, ".") && !scan.failed) {
                parser_step(&scan);
                parser_step(&scan);
            }
            nodes_add(parser, &parser->own_functions,
                      node_text(parser, scan.token.place, scan.token.text));
        }
    }
}

bool parser_is_own_function(const struct parser *parser, struct bytes name)
{
    for (size_t i = 0; i < parser->own_functions.count; i++) {
        if (bytes_equal(parser->own_functions.list[i]->value.text, name)) {
            return true;
        }
    }
    return false;
}

struct script *sql_parse(struct bytes code, enum sql_rules rules, struct arena *arena,
                         struct sql_errors *errors)
{
    struct script *script = arena_take(arena, sizeof(*script));
    struct parser parser = {.arena = arena, .errors = errors, .rules = rules, .script = script};
    if (!script ||
        !(script->shapes = arena_take(arena, SQL_SHAPES_MAX * sizeof(*script->shapes)))) {
        return NULL;
    }
    if (code.size > SQL_CODE_BYTES_MAX) {
        sql_error_add(errors, (struct place){1, 1, 0, 1}, NULL,
                      "the SQL code has %zu bytes; the limit is %d", code.size, SQL_CODE_BYTES_MAX);
        return NULL;
    }
    struct statement **end = &script->statements;
    scan_words(&parser, code);
    parser_begin(&parser, code);
    for (;;) {
        while (parser_take(&parser, ";")) {
        }
        if (parser.token.kind == TOKEN_END) {
            break;
        }
        struct statement *statement = parser_statement(&parser);
        if (!parser.failed && parser.token.kind != TOKEN_END && !parser_is(&parser, ";")) {
            parser_fail(&parser, NULL, "';'");
        }
        if (parser.failed) {
            parser_recover(&parser);
        } else if (statement) {
            if (statement->dialect == DIALECT_STANDARD) {
                parser_widen_columns(&parser, statement->columns);
            }
            script->has_standard |= statement->dialect == DIALECT_STANDARD;
            *end = statement;
            end = &statement->next;
        }
    }
    for (struct statement *s = script->statements; s && rules >= SQL_RULES_9; s = s->next) {
        if (script->is_flink || script->is_ksqldb) {
            parser_widen_columns(&parser, s->columns);
        }
    }
    script->changing_hint = parser.lexer.changing_hint;
    if (parser.open_set.line > 0) {
        parser_refuse(&parser, parser.open_set, "write END; after its last INSERT",
                      "this STATEMENT SET has no END");
    }
    return script;
}

struct definition *sql_parse_stated_columns(struct bytes text, enum sql_rules rules,
                                            struct script *script, struct arena *arena,
                                            struct sql_errors *errors)
{
    struct parser parser = {.arena = arena, .errors = errors, .rules = rules, .script = script};
    parser_begin(&parser, text);
    struct definition *columns = parser_columns(&parser, NULL);
    parser_widen_columns(&parser, columns);
    return parser.failed ? NULL : columns;
}

struct definition *sql_parse_columns(struct bytes text, enum sql_rules rules, struct arena *arena,
                                     struct sql_errors *errors)
{
    struct parser parser = {.arena = arena, .errors = errors, .rules = rules};
    parser_begin(&parser, text);
    struct definition *columns = parser_columns(&parser, NULL);
    if (!parser.failed && parser.token.kind != TOKEN_END) {
        parser_fail(&parser, NULL, "','");
    }
    return parser.failed ? NULL : columns;
}
