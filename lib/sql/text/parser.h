/* Recursive descent over tokens. Private to lib/sql/text.
 *
 * After an error every token is TOKEN_END until parser_recover(), so that all loops end; what the
 * functions return then is never used. They never return NULL where a node is expected. */
#pragma once

#include "lib/sql/text/lexer.h"

/* A query of WITH, while its name is in scope. */
struct named_query {
    struct named_query *next;
    struct bytes name;
    struct nodes columns;
    struct select *query;
    size_t source_count;
};

struct parser {
    struct lexer lexer;
    struct token token, after; /* the present one, and the next */
    struct token before;       /* the last one that was taken */
    struct token refused;      /* what stood where the error was */
    struct arena *arena;
    struct sql_errors *errors;
    enum sql_rules rules;
    bool failed;
    unsigned depth;
    struct node spare; /* when memory runs out */
    /* The last `TO unit` that an interval took without needing it, and the offset of that unit: in
     * FLOOR(t + INTERVAL '2' HOUR TO DAY) it is FLOOR's. */
    enum unit loose_unit;
    uint32_t loose_offset;
    const char *form; /* the syntax of the present clause: the hint where there is no better one */
    bool saw_kinesis, saw_emit; /* the present statement has SELECT STREAM, or ksqlDB's EMIT */
    bool saw_changes;           /* EMIT CHANGES */
    bool saw_standard;          /* or any syntax that Kinesis lacks; only old rules read it */
    struct script *script;      /* NULL: only columns are parsed */
    uint32_t time_digits;       /* after the seconds, of the last TIMESTAMP type */
    size_t node_count;          /* of all expressions so far, shared ones each time */
    size_t inherited_count;     /* columns and options that LIKE has copied */
    struct place open_set;      /* of the STATEMENT SET that awaits its END; line 0: none */
    struct nodes own_functions; /* names behind CREATE FUNCTION, anywhere in the text */
    int64_t ttl_ms;             /* for the next statement */
    struct named_query *named;
    struct select *select; /* whose expressions are being parsed; NULL: none */
    size_t source_count;   /* of the statement, those of a query of WITH at each use */
    /* While the definition of a function is parsed: see rewrite.c. */
    const struct node *rewritten;
    struct node *aggregate;
};

/* "expected WHAT, found …" at the present token; for a phrase of another dialect, that it is not
 * supported and what to write. */
void parser_fail(struct parser *parser, const char *hint, const char *expected);
/* The sentence as it is. */
void parser_refuse(struct parser *parser, struct place place, const char *hint, const char *text);
void parser_refuse_nodes(struct parser *parser, struct place place); /* beyond SQL_NODES_MAX */

/* Reads the first tokens of `code`. */
void parser_begin(struct parser *parser, struct bytes code);
void parser_step(struct parser *parser);
/* Passes over everything up to behind the next ';'. */
void parser_recover(struct parser *parser);

/* Words are unquoted names in upper case; signs are "(" and the like. */
bool token_is(const struct token *token, const char *word);
bool token_is_name(const struct token *token);
bool parser_is(const struct parser *parser, const char *word);
bool parser_is_next(const struct parser *parser, const char *word); /* the token behind */
bool parser_take(struct parser *parser, const char *word);
/* Two words, or none of them. */
bool parser_take_two(struct parser *parser, const char *first, const char *second);
void parser_want(struct parser *parser, const char *word);
bool parser_is_name(const struct parser *parser); /* quoted, or a word that is not reserved */
struct bytes parser_name(struct parser *parser, const char *what);
struct node *parser_column(struct parser *parser);
void parser_column_list(struct parser *parser, struct nodes *out); /* (a, b) */
struct bytes parser_text(struct parser *parser, const char *what);
uint32_t parser_count(struct parser *parser, const char *what, uint32_t most);
/* Takes `TO unit` behind an interval, if it is there. `is_needed`: the interval has several parts. */
void parser_interval_end(struct parser *parser, bool is_needed);
/* An interval or a number of rows, as windows have it. */
int64_t parser_interval(struct parser *parser);
/* Behind INTERVAL in an expression. NULL: it is not of months or years, and nothing was taken. */
struct node *parser_months(struct parser *parser);
/* As node_call(), for operators that may have such an interval on a side. */
struct node *node_arithmetic(struct parser *parser, const char *sign, struct place place,
                             struct node *left, struct node *right);

/* Zeroed. NULL: memory is short, and parsing has failed. */
void *parser_allocate(struct parser *parser, size_t size);
struct node *node_new(struct parser *parser, enum node_kind kind, struct place place);
void nodes_add(struct parser *parser, struct nodes *nodes, struct node *node);
/* Counts `part` as lying below the node; rejects trees that are too deep or too large to walk. */
void node_count_part(struct parser *parser, struct node *node, const struct node *part);
/* One more of its arguments, which is counted so. */
void node_argument(struct parser *parser, struct node *node, struct node *argument);
/* `right` may be NULL. */
struct node *node_call(struct parser *parser, const char *name, struct place place,
                       struct node *left, struct node *right);
struct node *node_text(struct parser *parser, struct place place, struct bytes text);
struct node *parser_expression(struct parser *parser);
struct node *parser_sum(struct parser *parser);  /* an expression without comparisons and logic */
struct node *parser_call(struct parser *parser); /* f(…), CASE … END or ARRAY[…] */
bool parser_is_own_function(const struct parser *parser, struct bytes name);
/* The call in terms of the planner's functions. *out_aggregate is what takes FILTER and OVER. */
struct node *parser_rewrite(struct parser *parser, struct node *call, struct node **out_aggregate);
/* Of a function of arrays or maps: its definition by others, or NULL; whether the planner has it. */
const char *parser_nested_definition(const struct parser *parser, const struct node *call);
bool parser_is_nested_call(const struct parser *parser, const struct node *call);
/* Within the brackets of left[index] or MAP[key, value, …]. */
struct node *parser_subscript(struct parser *parser, struct place place, struct node *left);
/* Sets result->in_flink if the call has another definition there. */
void parser_rewrite_for_flink(struct parser *parser, const struct node *call, struct node *result);
struct type parser_type(struct parser *parser);
void parser_column_type(struct parser *parser, struct definition *column); /* with `is_instant` */
void parser_cast_type(struct parser *parser, struct node *cast); /* that has its argument */
/* Gives them the types of type_unlimited(). */
void parser_widen_columns(const struct parser *parser, struct definition *columns);
enum unit parser_unit(struct parser *parser); /* UNIT_NONE: the word is none, nothing was taken */

/* (PARTITION BY … RANGE …), or a name; behind OVER. */
struct window *parser_window(struct parser *parser);
struct window *parser_named_windows(struct parser *parser);
/* TUMBLE( and its like: whether one begins here, and the three places for it. */
bool parser_is_time_window(const struct parser *parser);
void parser_window_source(struct parser *parser, struct source *out);
struct time_window *parser_group_window(struct parser *parser);
struct time_window *parser_window_clause(struct parser *parser); /* NULL: there is none */
bool parser_grace(struct parser *parser); /* GRACE PERIOD; false: there is none */
/* Behind ORDER BY. `out_within_ms` NULL: WITHIN is not allowed. */
struct order *parser_orders(struct parser *parser, int64_t *out_within_ms);
void parser_stream_or_query(struct parser *parser, struct source *out);
struct source *parser_sources(struct parser *parser);
struct select *parser_select(struct parser *parser);
/* Within an expression, behind "(": whether a subquery begins here; and that, up to behind its ")". `name` is
 * that of NODE_QUERY, and `left` may be NULL. */
bool parser_is_subquery(const struct parser *parser);
struct node *parser_subquery(struct parser *parser, struct place place, const char *name,
                             struct node *left);
void select_needs_end(struct select *select, struct place place, enum needs_end why);
/* SELECT * FROM (query). NULL: `query` is, or memory is short. */
struct select *parser_all_of(struct parser *parser, struct select *query);
bool parser_set_ttl(struct parser *parser); /* false: the statement is another one */
/* Applies the hints of a SELECT, from token.hints, to its sources. */
void parser_hints(struct parser *parser, struct place comment, struct source *from);
/* NULL: it is a SET, or only begins or ends a STATEMENT SET, or parsing has failed. */
struct statement *parser_statement(struct parser *parser);
/* WATERMARK and PRIMARY KEY among the columns go to `table`; NULL: only columns are allowed. */
struct definition *parser_columns(struct parser *parser, struct statement *table);
bool parser_watermark(struct parser *parser, struct statement *table); /* false: there is none */
void parser_options(struct parser *parser, struct statement *table);
/* Behind LIKE: puts what the table inherits before its own columns and options. */
void parser_like(struct parser *parser, struct statement *table);
