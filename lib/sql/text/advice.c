/* Syntax errors, each with the form to use. */
#include <stdio.h>

#include "lib/sql/text/parser.h"

#define HINT_LIST   "weirctl stream list shows streams, weir sql discover STREAM their columns"
#define HINT_CHANGE "the rows of a stream are immutable: write CREATE STREAM changed AS SELECT …"
#define HINT_JOIN   "put the query into FROM, and JOIN it"
#define HINT_SET    "remove it: the INSERT statements of a file run together"

/* Phrases of other dialects. They are looked for only where parsing fails, so their words remain
 * free as names. The first that fits counts; `second` NULL: anything may follow. */
static const struct phrase {
    const char *first, *second, *name, *hint;
} phrases[] = {
    {"NATURAL", "JOIN", "NATURAL JOIN", "write JOIN … ON a.id = b.id"},
    {"ASOF", NULL, "ASOF JOIN",
     "give b a PRIMARY KEY, and write a JOIN b FOR SYSTEM_TIME AS OF a.t ON a.k = b.k"},
    {"(", "SELECT", "a SELECT in this place", HINT_JOIN},
    {"LATERAL", NULL, "LATERAL", "write CROSS JOIN UNNEST(array) AS t(x), or " HINT_JOIN},
    {"MATCH_RECOGNIZE", "(", "MATCH_RECOGNIZE",
     "compare with earlier rows by LAG(x) OVER (PARTITION BY k ORDER BY t)"},
    {"GROUPING", "SETS", "GROUPING SETS", "write a SELECT for each, with UNION ALL between them"},
    {"DISTINCT", "ON", "DISTINCT ON",
     "write QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY t DESC) = 1"},
    {"GRACE", "PERIOD", "GRACE PERIOD in this place",
     "write WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE), or JOIN b WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON …"},
    {"PARTITION", "BY", "PARTITION BY in this place",
     "write SELECT … FROM s [WHERE …] PARTITION BY k"},
    {"PARTITIONED", "BY", "PARTITIONED BY in this place",
     "write CREATE TABLE name (…) PARTITIONED BY (k) WITH (…)"},
    {"TABLESAMPLE", NULL, "TABLESAMPLE", "write WHERE MOD(id, 10) = 0"},
    {"VALUES", "(", "VALUES",
     "put records with weir put, or constant rows into the file of a CREATE REFERENCE TABLE"},
    {"WITH", "RECURSIVE", "WITH RECURSIVE", "write a JOIN for each level"},
    {"ON", "CONFLICT", "ON CONFLICT", "remove it: a later row of a key replaces the earlier ones"},
    {"INSERT", "OVERWRITE", "INSERT OVERWRITE", "write INSERT INTO"},
    {"SOURCE", "CONNECTOR", "a connector", "put records with weir put, or any client of Kinesis"},
    {"SINK", "CONNECTOR", "a connector",
     "weirctl delivery writes streams to files, databases and search"},
    {"GENERATE_SERIES", "(", "GENERATE_SERIES",
     "write FROM s CROSS JOIN UNNEST(ARRAY[1, 2, 3]) AS t(n)"},
    {"CREATE", "INDEX", "CREATE INDEX", "remove it: joins and groups index their keys"},
    {"CREATE", "TYPE", "CREATE TYPE", "write STRUCT<name type, …> in each column"},
    {"CREATE", "CATALOG", "CREATE CATALOG", "remove it: there is one catalog"},
    {"CREATE", "DATABASE", "CREATE DATABASE", "remove it: there is one catalog"},
    {"DELETE", "FROM", "DELETE", HINT_CHANGE},
};

/* The same for the first word of a statement. */
static const struct phrase commands[] = {
    {"%", NULL, "a notebook's % line", "remove this line"},
    {"SHOW", NULL, "SHOW", HINT_LIST},
    {"LIST", NULL, "LIST", HINT_LIST},
    {"DESCRIBE", NULL, "DESCRIBE", HINT_LIST},
    {"EXPLAIN", NULL, "EXPLAIN", "run weir sql explain FILE.sql"},
    {"PRINT", NULL, "PRINT", "write SELECT * FROM stream"},
    {"TERMINATE", NULL, "TERMINATE", "run weirctl sql stop NAME"},
    {"USE", NULL, "USE", "remove it: there is one catalog"},
    {"BEGIN", NULL, "BEGIN", HINT_SET},
    {"EXECUTE", NULL, "EXECUTE", HINT_SET},
    {"MERGE", NULL, "MERGE", HINT_CHANGE},
    {"UPDATE", NULL, "UPDATE", HINT_CHANGE},
    {"ALTER", NULL, "ALTER", "write CREATE OR REPLACE"},
    {"SET", NULL, "SET",
     "--from trim-horizon reads older records, t AT TIME ZONE 'Europe/Berlin' is local time, and WATERMARK … IDLE closes the windows of a quiet input"},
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
    parser_refuse(parser, token->place, hint ? hint : parser->form, text);
}
