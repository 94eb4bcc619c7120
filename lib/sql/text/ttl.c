/* How long state is kept: SET 'table.exec.state.ttl', and the hint STATE_TTL. */
#include "lib/sql/text/parser.h"

/* A number alone counts milliseconds. */
static int64_t duration(struct parser *parser)
{
    struct place place = parser->token.place;
    struct bytes text = parser_text(parser, "a duration in single quotes");
    int64_t ms = 0;
    if (!parser->failed &&
        (!(sql_parse_duration(text, &ms) ||
           sql_parse_duration(arena_format(parser->arena, "%.*s ms", NAME_ARGUMENTS(text)), &ms)) ||
         ms < 0)) {
        parser_refuse(parser, place, "write '36 h', '7 d', or '0' for no expiry",
                      "this is no duration");
    }
    return ms;
}

bool parser_set_ttl(struct parser *parser)
{
    if (parser->rules < SQL_RULES_2 || !parser_is(parser, "SET") ||
        !bytes_equal(parser->after.text, bytes_of_string("table.exec.state.ttl"))) {
        return false;
    }
    parser->form = "write SET 'table.exec.state.ttl' = '36 h'";
    parser->script->ttl_place = parser->token.place;
    parser_step(parser);
    parser_step(parser);
    parser_want(parser, "=");
    parser->ttl_ms = duration(parser);
    return true;
}

static bool set_source_ttl(struct source *source, struct bytes name, int64_t ms)
{
    bool is_found = false;
    for (; source; source = source->left) {
        is_found |= set_source_ttl(source->right, name, ms);
        if (name.size > 0 &&
            (is_same_in_any_case(source->alias, name) || is_same_in_any_case(source->name, name))) {
            source->has_ttl = is_found = true;
            source->ttl_ms = ms;
        }
    }
    return is_found;
}

/* Behind STATE_TTL( */
static void hint_options(struct parser *hints, struct source *from)
{
    hints->form = "write STATE_TTL('table' = '36 h', …)";
    do {
        const struct token name = hints->token;
        parser_step(hints);
        parser_want(hints, "=");
        if (!set_source_ttl(from, name.text, duration(hints))) {
            parser_refuse(hints, name.place, NULL, "FROM has no table or alias of this name");
        }
    } while (parser_take(hints, ","));
    parser_want(hints, ")");
}

/* Other hints stay comments, whatever they contain. */
void parser_hints(struct parser *parser, struct place comment, struct source *from)
{
    enum { OPENING_BYTES = 3, CLOSING_BYTES = 2 };
    struct sql_errors errors = {0};
    struct parser hints = {.arena = parser->arena, .errors = &errors, .rules = parser->rules};
    if (comment.length == 0 || parser->failed || parser->rules < SQL_RULES_2) {
        return;
    }
    hints.lexer = (struct lexer){
        .code = bytes_of(parser->lexer.code.data, comment.offset + comment.length - CLOSING_BYTES),
        .arena = parser->arena,
        .errors = &errors,
        .at = comment.offset + OPENING_BYTES,
        .line = comment.line,
        .column = comment.column + OPENING_BYTES};
    hints.token = lexer_next(&hints.lexer);
    hints.after = lexer_next(&hints.lexer);
    while (hints.token.kind != TOKEN_END) {
        if (!parser_take_two(&hints, "STATE_TTL", "(")) {
            parser_step(&hints);
            continue;
        }
        hint_options(&hints, from);
        parser->script->ttl_place = comment;
        if (errors.count > 0) {
            parser_refuse(parser, errors.list[0].place, errors.list[0].hint, errors.list[0].text);
        }
    }
}
