/* Windows: those of OVER, and those that group rows. */
#include "lib/sql/text/parser.h"

/* ---- OVER ---- */

static void partition(struct parser *parser, struct window *window)
{
    if (parser_take(parser, "PARTITION")) {
        parser_want(parser, "BY");
        do {
            nodes_add(parser, &window->partition, parser_expression(parser));
        } while (parser_take(parser, ","));
    }
    if (parser_take_two(parser, "ORDER", "BY")) {
        window->order = parser_orders(parser, NULL);
        parser->saw_standard = true;
    }
}

static void refuse_following(struct parser *parser)
{
    if (parser_is(parser, "FOLLOWING") || parser_is_next(parser, "FOLLOWING")) {
        parser_refuse(parser, parser->token.place,
                      "a window ends at the current row: INTERVAL '1' MINUTE PRECEDING",
                      "windows with following rows are not supported");
    }
}

/* RANGE INTERVAL … PRECEDING, ROWS n PRECEDING, and both as BETWEEN … AND CURRENT ROW. */
static void extent(struct parser *parser, struct window *window)
{
    window->is_rows = parser_take(parser, "ROWS");
    if (!window->is_rows && parser_is(parser, ")")) {
        window->lacks_frame = true;
        window->extent = EXTENT_UNBOUNDED;
        return;
    }
    if (!window->is_rows) {
        parser_want(parser, "RANGE");
    }
    bool between = parser_take(parser, "BETWEEN");
    if (parser_take(parser, "UNBOUNDED")) {
        window->extent = EXTENT_UNBOUNDED;
        parser_want(parser, "PRECEDING");
    } else if (parser_take(parser, "CURRENT")) {
        parser_want(parser, "ROW");
    } else if (window->is_rows) {
        window->extent = parser_count(parser, "the number of preceding rows", 100000000);
        refuse_following(parser);
        parser_want(parser, "PRECEDING");
    } else {
        parser_want(parser, "INTERVAL");
        window->extent = parser_interval(parser);
        refuse_following(parser);
        if (!parser_is(parser, ")") || between) { /* WINDOWED BY STAGGER has no PRECEDING */
            parser_want(parser, "PRECEDING");
        }
    }
    if (between) {
        parser_want(parser, "AND");
        struct place place = parser->token.place;
        window->is_whole = parser->select && window->extent == EXTENT_UNBOUNDED &&
                           parser_take_two(parser, "UNBOUNDED", "FOLLOWING");
        if (window->is_whole) {
            select_needs_end(parser->select, place, NEEDS_END_FOLLOWING);
            return;
        }
        refuse_following(parser);
        parser_want(parser, "CURRENT");
        parser_want(parser, "ROW");
    }
}

struct window *parser_window(struct parser *parser)
{
    struct window *window = parser_allocate(parser, sizeof(*window));
    if (!window) {
        return NULL;
    }
    window->place = parser->token.place;
    if (!parser_take(parser, "(")) {
        window->is_reference = true;
        window->name = parser_name(parser, "a window");
        return window;
    }
    if (parser_is_name(parser) && !parser_is(parser, "PARTITION")) { /* OVER (w) */
        window->is_reference = true;
        window->name = parser_name(parser, "a window");
    } else {
        const char *outer = parser->form;
        parser->form =
            "a window ends at the current row: OVER (PARTITION BY k ORDER BY t RANGE BETWEEN INTERVAL '1' MINUTE PRECEDING AND CURRENT ROW)";
        partition(parser, window);
        extent(parser, window);
        parser->form = outer;
    }
    parser_want(parser, ")");
    return window;
}

/* WINDOW a AS (…), b AS (…) */
struct window *parser_named_windows(struct parser *parser)
{
    struct window *first = NULL, **end = &first;
    do {
        struct place place = parser->token.place;
        struct bytes name = parser_name(parser, "a name for the window");
        parser_want(parser, "AS");
        struct window *window = parser_window(parser);
        if (!window) {
            break;
        }
        if (window->is_reference) {
            parser_refuse(parser, window->place, NULL, "expected (PARTITION BY … RANGE …)");
        }
        window->name = name;
        window->place = place;
        *end = window;
        end = &window->next;
    } while (parser_take(parser, ","));
    return first;
}

/* ---- TUMBLE, HOP, CUMULATE and SESSION ---- */

static const struct {
    const char *name, *form;
} kinds[] = {
    [WINDOW_TUMBLE] = {"TUMBLE",
                       "write FROM TABLE(TUMBLE(TABLE s, DESCRIPTOR(t), INTERVAL '1' MINUTE))"},
    [WINDOW_HOP] =
        {"HOP",
         "write FROM TABLE(HOP(TABLE s, DESCRIPTOR(t), INTERVAL '1' MINUTE, INTERVAL '5' MINUTE)): the slide, then the size"},
    [WINDOW_CUMULATE] =
        {"CUMULATE",
         "write FROM TABLE(CUMULATE(TABLE s, DESCRIPTOR(t), INTERVAL '1' HOUR, INTERVAL '1' DAY)): the step, then the size"},
    [WINDOW_SESSION] =
        {"SESSION",
         "write FROM TABLE(SESSION(TABLE s PARTITION BY k, DESCRIPTOR(t), INTERVAL '5' MINUTE))"},
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

static size_t kind_here(const struct parser *parser)
{
    size_t kind = 0;
    while (kind < KINDS && !parser_is(parser, kinds[kind].name)) {
        kind++;
    }
    return kind;
}

bool parser_is_time_window(const struct parser *parser)
{
    return kind_here(parser) < KINDS && parser_is_next(parser, "(") &&
           !parser_is_own_function(parser, parser->token.text);
}

/* Takes its name and the parenthesis. NULL: out of memory. */
static struct time_window *begin_window(struct parser *parser, size_t kind)
{
    struct time_window *window = parser_allocate(parser, sizeof(*window));
    if (window) {
        *window =
            (struct time_window){.kind = (enum time_window_kind)kind, .place = parser->token.place};
    }
    parser->saw_standard = true;
    parser->form = kind < KINDS ? kinds[kind].form : parser->form;
    parser_step(parser);
    parser_want(parser, "(");
    return window;
}

static void end_window(struct parser *parser, const struct time_window *window,
                       const char *outer_form)
{
    bool slides = window->kind == WINDOW_HOP || window->kind == WINDOW_CUMULATE;
    parser_want(parser, ")");
    if (window->size_ms <= 0 || (slides && window->slide_ms <= 0)) {
        parser_refuse(parser, window->place, parser->form,
                      "the intervals of a window must be more than 0");
    } else if (window->slide_ms > window->size_ms) {
        parser_refuse(parser, window->place, parser->form,
                      "this window advances by more than its size");
    } else if (window->kind == WINDOW_CUMULATE && window->size_ms % window->slide_ms != 0) {
        parser_refuse(parser, window->place, parser->form,
                      "the size must be a multiple of the step");
    }
    parser->form = outer_form;
}

/* , [name =>] INTERVAL … */
static int64_t next_interval(struct parser *parser, const char *name)
{
    parser_want(parser, ",");
    (void)parser_take_two(parser, name, "=>");
    parser_want(parser, "INTERVAL");
    return parser_interval(parser);
}

static void lengths(struct parser *parser, struct time_window *window)
{
    if (window->kind == WINDOW_HOP || window->kind == WINDOW_CUMULATE) {
        window->slide_ms = next_interval(parser, window->kind == WINDOW_HOP ? "SLIDE" : "STEP");
    }
    window->size_ms = next_interval(parser, window->kind == WINDOW_SESSION ? "GAP" : "SIZE");
    if (window->kind != WINDOW_SESSION && parser_is(parser, ",")) {
        window->offset_ms = next_interval(parser, "OFFSET");
    }
}

void parser_window_source(struct parser *parser, struct source *out)
{
    const char *outer = parser->form;
    struct time_window *window = out->window = begin_window(parser, kind_here(parser));
    if (!window) {
        return;
    }
    (void)parser_take_two(parser, "DATA", "=>");
    (void)parser_take(parser, "TABLE");
    parser_stream_or_query(parser, out);
    if (window->kind == WINDOW_SESSION && parser_take_two(parser, "PARTITION", "BY")) {
        if (parser_is(parser, "(")) {
            parser_column_list(parser, &window->partition);
        } else {
            nodes_add(parser, &window->partition, parser_column(parser));
        }
    }
    parser_want(parser, ",");
    (void)parser_take_two(parser, "TIMECOL", "=>");
    (void)parser_take(parser, "DESCRIPTOR");
    window->time = parser_expression(parser);
    lengths(parser, window);
    end_window(parser, window, outer);
}

struct time_window *parser_group_window(struct parser *parser)
{
    const char *outer = parser->form;
    struct time_window *window = begin_window(parser, kind_here(parser));
    if (window) {
        window->time = parser_expression(parser);
        lengths(parser, window);
        end_window(parser, window, outer);
    }
    return window;
}

bool parser_grace(struct parser *parser)
{
    if (!parser_take_two(parser, "GRACE", "PERIOD")) {
        return false;
    }
    struct script *script = parser->script;
    int64_t ms = parser_interval(parser);
    if (ms < 0) {
        parser_refuse(parser, parser->before.place, "write GRACE PERIOD 1 MINUTE",
                      "a grace period must not be negative");
    }
    script->has_grace = true;
    script->grace_ms = ms > script->grace_ms ? ms : script->grace_ms;
    return true;
}

struct time_window *parser_window_clause(struct parser *parser)
{
    const char *outer = parser->form;
    size_t kind = parser_is_next(parser, "TUMBLING")  ? WINDOW_TUMBLE
                  : parser_is_next(parser, "HOPPING") ? WINDOW_HOP
                  : parser_is_next(parser, "SESSION") ? WINDOW_SESSION
                                                      : KINDS;
    if (kind == KINDS || !parser_is(parser, "WINDOW")) {
        return NULL;
    }
    struct lexer ahead = parser->lexer;
    struct token third = lexer_next(&ahead);
    if (!token_is(&third, "(")) { /* WINDOW session AS (…) */
        return NULL;
    }
    parser_step(parser);
    struct time_window *window = begin_window(parser, kind);
    if (!window) {
        return NULL;
    }
    parser->form =
        "write WINDOW TUMBLING (SIZE 1 MINUTE), HOPPING (SIZE 5 MINUTES, ADVANCE BY 1 MINUTE) or SESSION (5 MINUTES)";
    window->time = node_new(parser, NODE_NAME, window->place);
    window->time->name = bytes_of_string("ROWTIME");
    (void)parser_take(parser, "SIZE");
    window->size_ms = parser_interval(parser);
    if (kind == WINDOW_HOP) {
        parser_want(parser, ",");
        parser_want(parser, "ADVANCE");
        parser_want(parser, "BY");
        window->slide_ms = parser_interval(parser);
    }
    bool has_grace = false;
    while (parser_take(parser, ",")) {
        if (parser_take(parser, "RETENTION")) {
            (void)parser_interval(parser);
            window->has_retention = true;
        } else if (parser_grace(parser)) {
            has_grace = true;
        } else {
            parser_fail(parser, NULL, "GRACE PERIOD or RETENTION");
        }
    }
    parser->script->no_grace = has_grace ? parser->script->no_grace : window->place;
    end_window(parser, window, outer);
    return window;
}
