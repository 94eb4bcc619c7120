/* CREATE TABLE … LIKE: a declaration inherits from an earlier one. */
#include "lib/sql/text/parser.h"

enum { INHERITED_MAX = 20000 };

enum feature {
    FEATURE_CONSTRAINTS,
    FEATURE_GENERATED,
    FEATURE_METADATA,
    FEATURE_OPTIONS,
    FEATURE_PARTITIONS,
    FEATURE_WATERMARKS,
    FEATURES
};

/* NULL: there is none, and parsing has failed. */
static const struct statement *find_base(struct parser *parser)
{
    const struct statement *base = NULL;
    struct bytes name;
    do {
        name = parser_name(parser, "a table");
    } while (parser_take(parser, "."));
    for (const struct statement *s = parser->script->statements; s; s = s->next) {
        bool is_table = s->kind == STATEMENT_CONNECTOR || s->kind == STATEMENT_STREAM;
        if (!is_same_in_any_case(s->name, name)) {
            continue;
        }
        if (s->kind == STATEMENT_DROP) {
            base = NULL;
        } else if (is_table && !(base && s->is_conditional)) {
            base = s;
        }
    }
    if (!base) {
        parser_refuse(parser, parser->before.place,
                      "declare it first: CREATE TABLE name (column type, …)",
                      "LIKE needs a table that is declared earlier");
    }
    return base;
}

/* The table's own parts always replace inherited ones, so INCLUDING and OVERWRITING are the same. */
static void read_exclusions(struct parser *parser, bool excluded[FEATURES])
{
    static const char *const names[FEATURES] = {"CONSTRAINTS", "GENERATED",  "METADATA",
                                                "OPTIONS",     "PARTITIONS", "WATERMARKS"};
    bool is_named[FEATURES] = {0}, has_parentheses = parser_take(parser, "(");
    while (parser_take(parser, "EXCLUDING") || parser_take(parser, "INCLUDING") ||
           parser_take(parser, "OVERWRITING")) {
        bool is_all = parser_is(parser, "ALL"), is_known = is_all;
        for (size_t i = 0; i < FEATURES; i++) {
            if (is_all ? !is_named[i] : parser_is(parser, names[i])) {
                excluded[i] = token_is(&parser->before, "EXCLUDING");
                is_named[i] = !is_all;
                is_known = true;
            }
        }
        if (!is_known) {
            parser_fail(parser, NULL,
                        "ALL, CONSTRAINTS, GENERATED, METADATA, OPTIONS, PARTITIONS or WATERMARKS");
        }
        parser_step(parser);
    }
    if (has_parentheses) {
        parser_want(parser, ")");
    }
}

/* NULL: parsing has failed. */
static void *copy_part(struct parser *parser, const void *part, size_t size)
{
    if (++parser->inherited_count > INHERITED_MAX) {
        parser_refuse(parser, parser->before.place, "split it into several applications",
                      "too many columns and options are inherited");
    }
    void *copy = parser->failed ? NULL : parser_allocate(parser, size);
    return copy ? memcpy(copy, part, size) : NULL;
}

static bool has_column(const struct definition *columns, struct bytes name)
{
    while (columns && !is_same_in_any_case(columns->name, name)) {
        columns = columns->next;
    }
    return columns != NULL;
}

static void inherit_columns(struct parser *parser, struct statement *table,
                            const struct statement *base, const bool excluded[FEATURES])
{
    struct definition *own = table->columns, **end = &table->columns;
    for (const struct definition *d = base->columns; d; d = d->next) {
        bool is_excluded = (d->computed || d->is_metadata) &&
                           excluded[d->is_metadata ? FEATURE_METADATA : FEATURE_GENERATED];
        if (!is_excluded && !has_column(own, d->name) &&
            (*end = copy_part(parser, d, sizeof(*d))) != NULL) {
            end = &(*end)->next;
        }
    }
    *end = own;
}

static void inherit_options(struct parser *parser, struct statement *table,
                            const struct statement *base)
{
    struct table_option *own = table->options, **end = &table->options;
    for (const struct table_option *option = base->options;
         option && (*end = copy_part(parser, option, sizeof(*option))) != NULL;
         option = option->next) {
        end = &(*end)->next;
    }
    *end = own;
}

void parser_like(struct parser *parser, struct statement *table)
{
    bool excluded[FEATURES] = {0};
    parser->form =
        "write CREATE TABLE name [(column type, …)] [WITH (…)] LIKE other [(EXCLUDING OPTIONS)]";
    const struct statement *base = find_base(parser);
    if (!base) {
        return;
    }
    read_exclusions(parser, excluded);
    inherit_columns(parser, table, base, excluded);
    if (!excluded[FEATURE_OPTIONS]) {
        inherit_options(parser, table, base);
    }
    if (!excluded[FEATURE_WATERMARKS] && !table->event_time.time) {
        table->event_time = base->event_time;
    }
    if (!excluded[FEATURE_PARTITIONS] && table->partition.count == 0) {
        table->partition = base->partition;
    }
    if (!excluded[FEATURE_CONSTRAINTS] && table->names.count == 0) {
        table->names = base->names;
    }
}
