/* The parts of a declaration: columns, WATERMARK, PRIMARY KEY and options. */
#include "lib/record/debezium.h"
#include "lib/sql/text/parser.h"

/* INTERVAL …, or NONE for 0. */
static int64_t optional_interval(struct parser *parser)
{
    if (parser_take(parser, "NONE")) {
        return 0;
    }
    parser_want(parser, "INTERVAL");
    int64_t ms = parser_interval(parser);
    if (ms <= 0) {
        parser_refuse(parser, parser->before.place, "NONE turns it off",
                      "this interval must be more than 0");
    }
    return ms;
}

bool parser_watermark(struct parser *parser, struct statement *table)
{
    struct event_time *out = &table->event_time;
    const char *outer = parser->form;
    if (out->time || !parser_take_two(parser, "WATERMARK", "FOR")) {
        return false;
    }
    parser->saw_standard = true;
    parser->form =
        "write WATERMARK FOR t AS t - INTERVAL '5' SECOND [IDLE INTERVAL '1' MINUTE] [FUTURE INTERVAL '1' HOUR]";
    *out = (struct event_time){.time = parser_column(parser), .future_ms = FUTURE_DEFAULT_MS};
    parser_want(parser, "AS");
    bool has_parentheses = parser_take(parser, "(");
    const struct node *again = parser_column(parser);
    if (parser_take(parser, "-")) {
        parser_want(parser, "INTERVAL");
        out->lateness_ms = parser_interval(parser);
    }
    if (!is_same_in_any_case(again->name, out->time->name) || out->lateness_ms < 0 ||
        parser_is(parser, "+")) {
        parser_refuse(parser, again->place, parser->form,
                      "a watermark is its column less an interval");
    }
    if (has_parentheses) {
        parser_want(parser, ")");
    }
    for (;;) {
        if (parser_take(parser, "IDLE")) {
            out->has_idle = true;
            out->idle_ms = optional_interval(parser);
        } else if (parser_take(parser, "FUTURE")) {
            out->has_future = true;
            out->future_ms = optional_interval(parser);
        } else {
            parser->form = outer;
            return true;
        }
    }
}

/* The column is a property of the record, by the name that Flink's connectors have for it. */
static void metadata(struct parser *parser, struct definition *column, struct bytes key)
{
    static const struct {
        const char *names;
        enum record_part part;
    } parts[] = {{" timestamp create-time ", PART_CREATE_TIME},
                 {" partition ", PART_PARTITION},
                 {" offset ", PART_OFFSET},
                 {" headers ", PART_HEADERS},
                 {" key ", PART_KEY_BYTES},
                 {" topic ", PART_TOPIC}};
    static const char *const names[][2] = {{"timestamp", "APPROXIMATE_ARRIVAL_TIME"},
                                           {"partition-key", "PARTITION_KEY"},
                                           {"shard-id", "SHARD_ID"},
                                           {"sequence-number", "SEQUENCE_NUMBER"}};
    column->is_metadata = true;
    if (is_among(key, " value.source.timestamp source.timestamp ")) {
        column->mapping = bytes_of_string("$." DEBEZIUM_SOURCE_TIME);
        return;
    }
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        column->part = is_among(key, parts[i].names) ? parts[i].part : column->part;
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (is_same_in_any_case(key, bytes_of_string(names[i][0]))) {
            struct node *hidden = node_new(parser, NODE_NAME, column->place);
            hidden->name = bytes_of_string(names[i][1]);
            column->computed = node_call(parser, "CAST", column->place, hidden, NULL);
            column->computed->type = column->type;
            return;
        }
    }
    if (column->part == PART_VALUE) {
        parser_refuse(
            parser, parser->before.place,
            "write METADATA FROM 'timestamp', 'create-time', 'partition', 'offset', 'headers', 'key', 'topic', 'partition-key', 'shard-id' or 'sequence-number'",
            "records have no such metadata");
    }
}

/* What only the columns of tables have behind their types. */
static void table_attributes(struct parser *parser, struct statement *table,
                             struct definition *column, struct node *name)
{
    if (parser_take(parser, "METADATA")) {
        metadata(parser, column,
                 parser_take(parser, "FROM") ? parser_text(parser, "a name in quotes")
                                             : column->name);
        column->is_virtual = parser_take(parser, "VIRTUAL");
    } else if (parser_take(parser, "KEY")) {
        metadata(parser, column, bytes_of_string("partition-key"));
        column->part = PART_KEY_FIELD;
    } else if (parser_take(parser, "HEADERS")) {
        metadata(parser, column, bytes_of_string("headers"));
    } else if (parser_take_two(parser, "HEADER", "(")) {
        column->is_metadata = true;
        column->part = PART_HEADER;
        column->part_name = parser_text(parser, "the header's name in quotes");
        parser_want(parser, ")");
    } else if (parser_take_two(parser, "PRIMARY", "KEY")) {
        nodes_add(parser, &table->names, name);
        (void)parser_take_two(parser, "NOT", "ENFORCED");
    }
    if (parser_take(parser, "COMMENT")) {
        (void)parser_text(parser, "a comment in quotes");
    }
}

void parser_column_type(struct parser *parser, struct definition *column)
{
    uint32_t from = parser->token.place.offset;
    column->is_instant = parser_is(parser, "TIMESTAMP_LTZ") || parser_is(parser, "TIMESTAMPTZ");
    column->type = parser_type(parser);
    if (token_is(&parser->before, "ZONE")) {
        column->is_instant = true;
        for (uint32_t i = from; i + strlen("WITHOUT") < parser->before.place.offset; i++) {
            column->is_instant &=
                !is_among(bytes_of(parser->lexer.code.data + i, strlen("WITHOUT")), " WITHOUT ");
        }
    }
}

/* c [TYPE] type [[NOT] NULL] [MAPPING '$.path'] [START n [FOR n]], or c AS expression */
static void one_column(struct parser *parser, struct statement *table, struct definition *column)
{
    struct node *name = parser_column(parser);
    *column = (struct definition){.place = name->place,
                                  .name = name->name,
                                  .spelling = name->spelling,
                                  .is_unquoted = !name->quoted};
    if (table && parser_take(parser, "AS")) {
        column->computed = parser_expression(parser);
        return;
    }
    (void)parser_take(parser, "TYPE");
    parser_column_type(parser, column);
    if (parser_take(parser, "NOT")) {
        parser_want(parser, "NULL");
        column->not_null = true;
    } else {
        (void)parser_take(parser, "NULL");
    }
    if (parser_take(parser, "MAPPING")) {
        column->mapping = parser_text(parser, "a path such as '$.price'");
    }
    if (parser_take(parser, "START")) {
        column->start =
            parser_count(parser, "the position of the first character", TEXT_LENGTH_MAX);
        column->characters =
            parser_take(parser, "FOR") ? parser_count(parser, "characters", TEXT_LENGTH_MAX) : 0;
    }
    if (table) {
        table_attributes(parser, table, column, name);
    }
}

struct definition *parser_columns(struct parser *parser, struct statement *table)
{
    struct definition *first = NULL, **end = &first;
    do {
        if (table && parser_take_two(parser, "PRIMARY", "KEY")) {
            parser_column_list(parser, &table->names);
            (void)parser_take_two(parser, "NOT", "ENFORCED");
        } else if (!table || !parser_watermark(parser, table)) {
            *end = parser_allocate(parser, sizeof(**end));
            if (!*end) {
                break;
            }
            one_column(parser, table, *end);
            end = &(*end)->next;
        }
    } while (parser_take(parser, ","));
    return first;
}

static struct bytes option_word(struct parser *parser, const char *what)
{
    struct token token = parser->token;
    if (token.kind == TOKEN_SIGN || token.kind == TOKEN_END) {
        parser_fail(parser, NULL, what);
    }
    parser_step(parser);
    return token.kind == TOKEN_NUMBER ? token.text : token.spelling;
}

void parser_options(struct parser *parser, struct statement *table)
{
    struct table_option **end = &table->options;
    if (!parser_take_two(parser, "WITH", "(")) {
        return;
    }
    parser->form = "write WITH ('stream' = 'name', 'format' = 'json')";
    do {
        struct table_option *option = *end = parser_allocate(parser, sizeof(*option));
        if (!option) {
            return;
        }
        option->place = parser->token.place;
        option->name = option_word(parser, "an option");
        parser_want(parser, "=");
        option->value = option_word(parser, "the option's value");
        parser->script->is_ksqldb |= is_among(option->name, " kafka_topic value_format ");
        parser->script->is_flink |= is_among(option->name, " connector connector.type ");
        end = &option->next;
    } while (parser_take(parser, ","));
    parser_want(parser, ")");
}
