/* CREATE, DROP, INSERT and a bare SELECT. */
#include "lib/sql/text/parser.h"

/* NULL when there is no list. */
static struct definition *definitions(struct parser *parser, struct statement *table)
{
    if (!parser_take(parser, "(")) {
        return NULL;
    }
    struct definition *columns = parser_columns(parser, table);
    parser_want(parser, ")");
    return columns;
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

/* FORMAT JSON [GZIP] [ROW PATH '$']
 * FORMAT CSV [GZIP] [COLUMN DELIMITER ','] [ROW DELIMITER '\n'] [HEADER] */
static void format(struct parser *parser, struct record_format *out)
{
    parser_want(parser, "FORMAT");
    if (parser_take(parser, "JSON")) {
        out->has_gzip = parser_take(parser, "GZIP");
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
    out->has_gzip = parser_take(parser, "GZIP");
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
    s->columns = definitions(parser, s);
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
    (void)parser_watermark(parser, s);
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

static void insert(struct parser *parser, struct statement *s)
{
    parser_want(parser, "INSERT");
    parser_want(parser, "INTO");
    s->target_place = parser->token.place;
    s->target = parser_name(parser, "the stream that the pump inserts into");
    while (parser_take(parser, ".")) {
        s->target = parser_name(parser, "the stream that the pump inserts into");
    }
    if (parser_is(parser, "(") && !parser_is_next(parser, "SELECT")) {
        parser_column_list(parser, &s->names);
    }
    s->select = parser_select(parser);
}

static void pump(struct parser *parser, struct statement *s)
{
    (void)(parser_take(parser, "STOPPED") || parser_take(parser, "STARTED"));
    parser_want(parser, "AS");
    insert(parser, s);
    s->dialect = DIALECT_KINESIS;
}

static void view(struct parser *parser, struct statement *s)
{
    s->kind = STATEMENT_VIEW;
    s->dialect = DIALECT_STANDARD;
    struct nodes columns = {0};
    if (parser_is(parser, "(")) {
        parser_column_list(parser, &columns);
    }
    parser_want(parser, "AS");
    s->select = parser_select(parser);
    if (columns.count > 0 && (s->select = parser_all_of(parser, s->select)) != NULL) {
        s->select->from->columns = columns;
    }
}

/* CREATE TABLE and CREATE STREAM, which with columns alone is an in-application stream. */
static void table(struct parser *parser, struct statement *s)
{
    if (parser_take_two(parser, "(", "LIKE")) {
        parser_like(parser, s);
        parser_want(parser, ")");
        s->options = NULL; /* PostgreSQL's form makes a new table */
    } else {
        s->columns = definitions(parser, s);
    }
    if (parser_take(parser, "COMMENT")) {
        (void)parser_text(parser, "a comment in quotes");
    }
    if (parser_take_two(parser, "PARTITIONED", "BY")) {
        parser_column_list(parser, &s->partition);
        s->kind = STATEMENT_CONNECTOR;
    }
    parser_options(parser, s);
    if (parser_take(parser, "LIKE")) {
        parser_like(parser, s);
    }
    if (!s->columns && parser_is(parser, "AS")) {
        s->is_materialized = true;
        view(parser, s);
    } else if (s->kind == STATEMENT_CONNECTOR || s->options || s->event_time.time ||
               s->is_read_only) {
        s->kind = STATEMENT_CONNECTOR;
        s->dialect = DIALECT_STANDARD;
    } else if (!s->columns) {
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
        parser_column_list(parser, &s->names);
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
    if (parser_is(parser, "AS")) {
        parser_refuse(parser, parser->token.place, parser->form,
                      "functions in other languages than SQL are not supported");
    }
    s->columns = definitions(parser, NULL);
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
    const char *form;
} kinds[] = {
    {"TABLE", STATEMENT_CONNECTOR, table,
     "write CREATE TABLE name (column type, … [, WATERMARK FOR …]) [WITH ('stream' = 'name')], or CREATE TABLE name AS SELECT …"},
    {"STREAM", STATEMENT_STREAM, table,
     "write CREATE STREAM name (column type, …) [WITH ('stream' = 'name')], or CREATE STREAM name AS SELECT …"},
    {"VIEW", STATEMENT_VIEW, view, "write CREATE VIEW name AS SELECT …"},
    {"PUMP", STATEMENT_PUMP, pump, "write CREATE PUMP name AS INSERT INTO stream SELECT STREAM …"},
    {"INPUT", STATEMENT_INPUT, input,
     "write CREATE INPUT name (column type, …) FROM STREAM 'name' FORMAT JSON"},
    {"REFERENCE", STATEMENT_TABLE, input,
     "write CREATE REFERENCE TABLE name (column type, …) FROM FILE 'name' FORMAT CSV"},
    {"OUTPUT", STATEMENT_OUTPUT, output,
     "write CREATE OUTPUT FROM stream TO STREAM 'name' FORMAT JSON"},
    {"FUNCTION", STATEMENT_FUNCTION, function,
     "write CREATE FUNCTION name (parameter type, …) RETURNS type RETURN expression"},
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
        parser_fail(parser, kinds[0].form,
                    "TABLE, VIEW, STREAM, PUMP, INPUT, OUTPUT, REFERENCE TABLE or FUNCTION");
    } else if (kinds[i].kind == STATEMENT_TABLE) {
        parser_want(parser, "TABLE");
    }
    return i;
}

/* Behind CREATE or DROP. */
static void declaration(struct parser *parser, struct statement *s, bool drops)
{
    if (!drops && parser_take(parser, "OR")) {
        parser_want(parser, "REPLACE");
        s->replace = true;
    }
    (void)(parser_take(parser, "TEMPORARY") || parser_take(parser, "TEMP"));
    s->is_materialized = parser_take(parser, "MATERIALIZED");
    s->is_read_only = (parser_is_next(parser, "STREAM") || parser_is_next(parser, "TABLE")) &&
                      parser_take(parser, "SOURCE");
    size_t kind = kind_of(parser);
    if (kind == KINDS) {
        return;
    }
    parser->form =
        drops
            ? "write DROP TABLE [IF EXISTS] name; weirctl stream delete removes a stream of the cluster"
            : kinds[kind].form;
    s->kind = drops ? STATEMENT_DROP : kinds[kind].kind;
    s->dropped = kinds[kind].kind;
    s->is_conditional = parser_take_two(parser, "IF", drops ? "EXISTS" : "NOT");
    if (s->is_conditional && !drops) {
        parser_want(parser, "EXISTS");
    }
    if (s->kind != STATEMENT_OUTPUT) {
        s->name_place = parser->token.place;
        do {
            s->name = parser_name(parser, "a name");
        } while (parser_take(parser, "."));
    }
    struct bytes spelling = parser->before.spelling;
    if (!drops) {
        kinds[kind].rest(parser, s);
    }
    s->name = s->dialect == DIALECT_STANDARD ? spelling : s->name;
    if (s->event_time.time) {
        s->dialect = DIALECT_STANDARD;
    }
}

/* BEGIN STATEMENT SET; … END, or EXECUTE STATEMENT SET BEGIN … END. All INSERT statements of a text
 * run together anyway. Returns whether a statement follows before the next semicolon. */
static bool statement_set(struct parser *parser)
{
    struct place place = parser->token.place;
    parser->form = "write BEGIN STATEMENT SET; INSERT …; INSERT …; END;";
    if (parser->open_set.line > 0 && parser_take(parser, "END")) {
        parser->open_set.line = 0;
        return false;
    }
    if (parser_take_two(parser, "BEGIN", "STATEMENT") ||
        parser_take_two(parser, "EXECUTE", "STATEMENT")) {
        parser_want(parser, "SET");
        parser->open_set = place;
        return parser_take(parser, "BEGIN");
    }
    (void)(parser_is_next(parser, "INSERT") && parser_take(parser, "EXECUTE"));
    return true;
}

/* SET 'auto.offset.reset' of ksqlDB, or a setting of how Flink's client prints. False: it is another
 * statement. */
static bool client_setting(struct parser *parser)
{
    bool is_start = is_among(parser->after.text, " auto.offset.reset ");
    if (!parser_is(parser, "SET") ||
        !(is_start || is_among(parser->after.text, " sql-client.execution.result-mode "))) {
        return false;
    }
    parser->form = "write SET 'auto.offset.reset' = 'earliest', or 'latest'";
    parser->script->setting = parser->token.place;
    parser_step(parser);
    parser_step(parser);
    parser_want(parser, "=");
    struct bytes value = parser_text(parser, "a value in single quotes");
    if (is_start && !is_among(value, " earliest latest ")) {
        parser_refuse(parser, parser->before.place, parser->form, "this is no starting position");
    } else if (is_start) {
        parser->script->default_start =
            is_among(value, " earliest ") ? START_TRIM_HORIZON : START_NOW;
    }
    return true;
}

struct statement *parser_statement(struct parser *parser)
{
    struct statement *s = parser_allocate(parser, sizeof(*s));
    if (!s || parser_set_ttl(parser) || client_setting(parser) || !statement_set(parser)) {
        return NULL;
    }
    s->place = s->name_place = parser->token.place;
    parser->saw_standard = parser->saw_kinesis = parser->saw_emit = parser->saw_changes = false;
    parser->source_count = 0;
    s->ttl_ms = parser->ttl_ms;
    if (parser_is(parser, "SELECT") || parser_is(parser, "WITH") || parser_is(parser, "(")) {
        s->kind = STATEMENT_SELECT;
        s->select = parser_select(parser);
        bool is_standard = parser->rules >= SQL_RULES_9 ? parser->saw_emit : parser->saw_standard;
        s->dialect = parser->saw_kinesis ? DIALECT_KINESIS
                     : is_standard       ? DIALECT_STANDARD
                                         : DIALECT_EITHER;
    } else if (parser_is(parser, "INSERT")) {
        parser->form = "write INSERT INTO table [(column, …)] SELECT …";
        s->kind = STATEMENT_PUMP;
        s->dialect = DIALECT_STANDARD;
        insert(parser, s);
        s->name = s->target;
    } else if (parser_take(parser, "CREATE") || parser_take(parser, "DROP")) {
        declaration(parser, s, token_is(&parser->before, "DROP"));
    } else {
        parser_fail(parser, "begin with SELECT * FROM stream", "CREATE, INSERT, SELECT or DROP");
    }
    s->emits_changes = parser->saw_changes;
    return s;
}
