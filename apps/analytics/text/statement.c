/* CREATE, DROP and a bare SELECT. */
#include "apps/analytics/text/parser.h"

/* c [TYPE] type [NOT NULL] [MAPPING '$.path'] [START n [FOR n]], … */
struct definition *parser_columns(struct parser *parser)
{
    struct definition *first = NULL, **end = &first;
    do {
        struct definition *column = arena_take(parser->arena, sizeof(*column));
        if (!column) {
            parser_refuse(parser, parser->token.place, NULL, "out of memory");
            break;
        }
        column->place = parser->token.place;
        column->is_unquoted = parser->token.kind == TOKEN_NAME;
        column->name = parser_name(parser, "a column");
        (void)parser_take(parser, "TYPE");
        column->type = parser_type(parser);
        if (parser_take(parser, "NOT")) {
            parser_want(parser, "NULL");
            column->not_null = true;
        }
        if (parser_take(parser, "MAPPING")) {
            column->mapping = parser_text(parser, "a path such as '$.price'");
        }
        if (parser_take(parser, "START")) {
            column->start =
                parser_count(parser, "the position of the first character", TEXT_LENGTH_MAX);
            column->characters = parser_take(parser, "FOR")
                                     ? parser_count(parser, "characters", TEXT_LENGTH_MAX)
                                     : 0;
        }
        *end = column;
        end = &column->next;
    } while (parser_take(parser, ","));
    return first;
}

/* NULL when there is no list. */
static struct definition *definitions(struct parser *parser)
{
    if (!parser_take(parser, "(")) {
        return NULL;
    }
    struct definition *columns = parser_columns(parser);
    parser_want(parser, ")");
    return columns;
}

static void names(struct parser *parser, struct nodes *out)
{
    parser_want(parser, "(");
    do {
        struct node *node = node_new(parser, NODE_NAME, parser->token.place);
        node->name = parser_name(parser, "a column");
        nodes_add(parser, out, node);
    } while (parser_take(parser, ","));
    parser_want(parser, ")");
}

/* '\n', '\t' and the like as people write them. */
static struct bytes delimiter(struct parser *parser)
{
    struct bytes text = parser_text(parser, "a delimiter such as ','");
    if (bytes_equal(text, bytes_of_string("\\r\\n"))) {
        return bytes_of_string("\r\n");
    }
    if (text.size == 2 && text.data[0] == '\\') {
        static const char letters[] = "ntr0", meanings[] = "\n\t\r";
        const char *found = strchr(letters, text.data[1]);
        if (found && text.data[1] != 0) {
            return bytes_of(meanings + (found - letters), 1);
        }
    }
    return text;
}

/* FORMAT JSON [ROW PATH '$'] | FORMAT CSV [COLUMN DELIMITER ','] [ROW DELIMITER '\n'] [HEADER] */
static void format(struct parser *parser, struct record_format *out)
{
    parser_want(parser, "FORMAT");
    if (parser_take(parser, "JSON")) {
        if (parser_take(parser, "ROW")) {
            parser_want(parser, "PATH");
            out->row_path = parser_text(parser, "a path such as '$.rows[0:]'");
        }
        return;
    }
    if (!parser_take(parser, "CSV")) {
        parser_fail(parser, NULL, "JSON or CSV");
        return;
    }
    out->kind = RECORD_CSV;
    for (;;) {
        out->has_header |= parser_take(parser, "HEADER");
        bool is_row = parser_is(parser, "ROW");
        if (!is_row && !parser_is(parser, "COLUMN")) {
            return;
        }
        parser_step(parser);
        parser_want(parser, "DELIMITER");
        *(is_row ? &out->row_delimiter : &out->delimiter) = delimiter(parser);
    }
}

static void cluster_stream(struct parser *parser, struct statement *s)
{
    parser_want(parser, "STREAM");
    s->target_place = parser->token.place;
    s->target = parser_text(parser, "the stream's name in quotes, such as 'orders'");
}

static void order(struct parser *parser, struct statement *s)
{
    if (s->kind != STATEMENT_INPUT || s->order != ORDER_UNSAID) {
        return;
    }
    if (parser_take(parser, "BY")) {
        parser_want(parser, "SHARD");
        s->order = ORDER_BY_SHARD;
    } else if (parser_take(parser, "IN")) {
        parser_want(parser, "ORDER");
        s->order = ORDER_IN_ORDER;
    }
}

static void input(struct parser *parser, struct statement *s)
{
    s->columns = definitions(parser);
    parser_want(parser, "FROM");
    if (s->kind == STATEMENT_TABLE) {
        parser_want(parser, "FILE");
        s->target_place = parser->token.place;
        s->target = parser_text(parser, "the file's name in quotes");
    } else {
        cluster_stream(parser, s);
    }
    if (s->columns || parser_is(parser, "FORMAT")) {
        format(parser, &s->format);
    }
    order(parser, s);
    if (parser_take(parser, "START")) {
        parser_want(parser, "AT");
        if (parser_take(parser, "NOW")) {
            s->start = START_NOW;
        } else if (parser_take(parser, "TRIM_HORIZON")) {
            s->start = START_TRIM_HORIZON;
        } else if (!parser_take(parser, "LAST_STOPPED_POINT")) {
            parser_fail(parser, NULL, "NOW, TRIM_HORIZON or LAST_STOPPED_POINT");
        }
    }
    order(parser, s);
}

static void pump(struct parser *parser, struct statement *s)
{
    (void)(parser_take(parser, "STOPPED") || parser_take(parser, "STARTED"));
    parser_want(parser, "AS");
    parser_want(parser, "INSERT");
    parser_want(parser, "INTO");
    s->target_place = parser->token.place;
    s->target = parser_name(parser, "the stream that the pump inserts into");
    while (parser_take(parser, ".")) {
        s->target = parser_name(parser, "the stream that the pump inserts into");
    }
    if (parser_is(parser, "(") && !parser_is_next(parser, "SELECT")) {
        names(parser, &s->names);
    }
    s->select = parser_select(parser);
}

static void stream(struct parser *parser, struct statement *s)
{
    if (parser_is(parser, "AS")) {
        parser_refuse(parser, parser->token.place,
                      "CREATE STREAM s (…); CREATE PUMP p AS INSERT INTO "
                      "s SELECT STREAM …",
                      "a stream is filled by a pump, not by AS SELECT");
        return;
    }
    s->columns = definitions(parser);
    if (!s->columns) {
        parser_fail(parser, NULL, "(column type, …)");
    }
    if (parser_take(parser, "DESCRIPTION")) {
        (void)parser_text(parser, "a description in quotes");
    }
}

static void output(struct parser *parser, struct statement *s)
{
    parser_want(parser, "FROM");
    s->name_place = parser->token.place;
    s->name = parser_name(parser, "the output's source stream");
    parser_want(parser, "TO");
    cluster_stream(parser, s);
    format(parser, &s->format);
    if (parser_take(parser, "KEY")) {
        names(parser, &s->names);
    }
}

/* What may stand before a function's RETURN, in any order. False: none stands here. */
static bool function_note(struct parser *parser, struct statement *s)
{
    static const char *const notes[] = {"LANGUAGE", "SQL", "DETERMINISTIC", "CONTAINS", "NOT"};
    for (size_t i = 0; i < sizeof(notes) / sizeof(notes[0]); i++) {
        if (parser_take(parser, notes[i])) {
            return true;
        }
    }
    if (parser_take(parser, "RETURNS")) {
        parser_want(parser, "NULL");
        s->null_on_null = true;
    } else if (!parser_take(parser, "CALLED")) {
        return false;
    }
    parser_want(parser, "ON");
    parser_want(parser, "NULL");
    parser_want(parser, "INPUT");
    return true;
}

static void function(struct parser *parser, struct statement *s)
{
    s->columns = definitions(parser);
    if (!s->columns) {
        parser_want(parser, "(");
        parser_want(parser, ")");
    }
    parser_want(parser, "RETURNS");
    s->type = parser_type(parser);
    while (function_note(parser, s)) {
    }
    parser_want(parser, "RETURN");
    s->body = parser_expression(parser);
}

static const struct {
    const char *word;
    enum statement_kind kind;
    void (*rest)(struct parser *parser, struct statement *s);
} kinds[] = {
    {"STREAM", STATEMENT_STREAM, stream}, {"PUMP", STATEMENT_PUMP, pump},
    {"INPUT", STATEMENT_INPUT, input},    {"REFERENCE", STATEMENT_TABLE, input},
    {"OUTPUT", STATEMENT_OUTPUT, output}, {"FUNCTION", STATEMENT_FUNCTION, function},
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

/* The word that says what is created or dropped; KINDS after an error. */
static size_t kind_of(struct parser *parser)
{
    size_t i = 0;
    while (i < KINDS && !parser_take(parser, kinds[i].word)) {
        i++;
    }
    if (i == KINDS) {
        parser_fail(parser,
                    parser_is(parser, "TABLE") || parser_is(parser, "VIEW")
                        ? "an in-application stream is CREATE STREAM"
                        : NULL,
                    "STREAM, PUMP, INPUT, OUTPUT, REFERENCE TABLE or FUNCTION");
    } else if (kinds[i].kind == STATEMENT_TABLE) {
        parser_want(parser, "TABLE");
    }
    return i;
}

struct statement *parser_statement(struct parser *parser)
{
    struct statement *s = arena_take(parser->arena, sizeof(*s));
    if (!s) {
        parser_refuse(parser, parser->token.place, NULL, "out of memory");
        return NULL;
    }
    s->place = s->name_place = parser->token.place;
    if (parser_is(parser, "SELECT")) {
        s->kind = STATEMENT_SELECT;
        s->select = parser_select(parser);
        return s;
    }
    bool drops = parser_take(parser, "DROP");
    if (!drops && !parser_take(parser, "CREATE")) {
        parser_fail(parser, NULL, "CREATE, SELECT or DROP");
        return NULL;
    }
    if (!drops && parser_take(parser, "OR")) {
        parser_want(parser, "REPLACE");
        s->replace = true;
    }
    size_t kind = kind_of(parser);
    if (kind == KINDS) {
        return NULL;
    }
    s->kind = drops ? STATEMENT_DROP : kinds[kind].kind;
    s->dropped = kinds[kind].kind;
    if (s->kind != STATEMENT_OUTPUT) {
        s->name_place = parser->token.place;
        s->name = parser_name(parser, "a name");
        while (parser_take(parser, ".")) {
            s->name = parser_name(parser, "a name");
        }
    }
    if (!drops) {
        kinds[kind].rest(parser, s);
    }
    return s;
}
