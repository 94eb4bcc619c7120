/* What the files of lib/sql/plan share. */
#pragma once

#include "lib/sql/operator/standard.h"
#include "lib/sql/plan/plan.h"

/* How a value rises with the time of its row. */
struct rising {
    enum term kind;
    /* Of TERM_TIMED: */
    bool is_time; /* it is that time itself */
    bool lags;    /* it is of a window that has ended: a function of the millisecond before */
    const struct node *node; /* the function, in the names of `binder` */
    const struct binder *binder;
    bool ends_here; /* that window is the one of the SELECT that has `node` */
};

/* A timestamp that lies between ROWTIME + low_ms and ROWTIME + high_ms in every row. */
struct time_offset {
    bool is_known;
    int64_t low_ms, high_ms;
};
static inline bool offset_is_exact(struct time_offset offset)
{
    return offset.is_known && offset.low_ms == offset.high_ms;
}

/* A column that a query may name. */
struct visible {
    struct bytes source, record, name; /* source: the alias */
    struct type type;
    size_t index;
    bool is_hidden;              /* SELECT * leaves it out */
    bool is_rowtime;             /* of its source */
    bool any_case;               /* found without quotes, too */
    bool is_side_time;           /* of a join: an inner SELECT made it of its ROWTIME itself */
    const struct rising *rising; /* as an inner SELECT made it; NULL: it is not known to rise */
    struct time_offset offset;
    bool
        is_event_time; /* `rising` and `offset` hold only behind the watermark: see note_time_use() */
    bool copies_event_time; /* it is an input's event time unchanged, or the MAX of that */
    struct bytes spelling;  /* {NULL, 0}: as `name` */
    size_t key_part;        /* which column of its relation's key it is, from 1; 0: none */
    size_t copy_of;  /* equal for columns of a SELECT that repeat the same one; 0: it is computed */
    uint64_t reads;  /* in rows to rank: a bit for each column that it depends on, modulo 64 */
    bool is_using;   /* hidden only by USING, so b.* has it */
    bool from_using; /* an inner b.* has selected such a column, unlike in release 1.0 */
    bool is_rank;    /* of top N */
    bool may_change; /* in an updating result: a later row of the same key may have another value */
    /* Of its local times: a literal, another column's `names_zone` or &uncertain_zone; NULL: UTC. */
    const struct node *zone;
    const struct node *names_zone; /* stands for its value, if that is the zone of other columns */
};

/* Where rows come from: a stream, or the last operator of a query within. */
struct relation {
    struct op *feed;
    bool is_stream; /* `feed` has many readers */
    size_t stream;  /* its index; SIZE_MAX: it has none */
    size_t width;
    struct type *types;
    struct visible *columns;
    size_t count;
    bool own_time;
    const struct op *clock;   /* of own_time: the same for rows that are in one order of time */
    bool at_window_ends;      /* its rows are results of windows that end together */
    int64_t spread_ms;        /* by which the ROWTIME of a side may be before that of the row */
    bool is_join;             /* ROWTIME of a side is not that of the row */
    struct plan_table *table; /* it is a reference table: no rows come */
    int64_t extent_ms;        /* of OVER in FROM */
    const struct join_part *parts; /* of a join whose streams all have OVER; else NULL */
    bool is_updating;              /* later rows replace earlier ones */
    size_t retraction;             /* the column that marks retractions; 0: none are sent */
    bool has_key;                  /* a row replaces the earlier one with the same key */
    size_t key_count;              /* columns of that, of which not all need be selected */
};

struct parameter { /* of a function that is being put in place */
    struct parameter *next;
    const struct node *zone; /* as visible.zone */
    struct bytes name;
    struct expression *value;
};

/* GROUP BY, while the rest of the SELECT is bound. */
struct grouping {
    struct nodes nodes;
    struct terms terms;
    struct aggregate *aggregates;
    struct node **calls; /* of each aggregate */
    size_t count;
};

struct sliding {
    struct slide_window *windows;
    const struct window **sources;
    size_t window_count;
    struct aggregate *aggregates;
    struct node **calls;
    size_t count;
    struct window *named; /* the WINDOW clause */
};

enum table_versions { VERSIONS_NONE, VERSIONS_BY_ARRIVAL, VERSIONS_BY_EVENT, TABLE_VERSIONS_COUNT };

/* An input as queries see it. */
struct input_rows {
    struct relation rows; /* with its computed columns, in the order of arrival */
    struct event_time event_time;
    size_t time_column; /* in rows.columns */
    struct op *sorted;  /* the same rows behind the watermark; NULL: no query needs them yet */
    /* With a PRIMARY KEY, from SQL_RULES_3 on: */
    struct relation changes; /* `rows` with their key; feed NULL: no query reads them yet */
    struct op *tables[TABLE_VERSIONS_COUNT];
};

/* What a SELECT asks of the queries in its FROM. */
struct demand {
    const struct select *reader; /* NULL: the rows go to a stream */
    bool retractions;
    bool is_unread; /* a view is only checked: a later reader may limit its rank */
};

/* How a join reads the table that is being planned. */
enum table_use {
    TABLE_NONE,
    TABLE_RESULT,  /* as an updating result */
    TABLE_CHANGES, /* as all rows that come: the join itself finds each key's latest */
};

/* Corrections of SQL_RULES_3 that can make a text of release 1.0 invalid, as bits. */
enum correction {
    CORRECTION_USING = 1,
    CORRECTION_NAME_CASES = 2,
    CORRECTION_DAYS = 4,
    CORRECTION_CREATE_TIME = 8, /* this one, of release 1.2 */
    CORRECTIONS_ALL = 15
};

/* The planner sets all but the first two fields. Only old_rules.c makes several attempts, and reads them. */
struct plan_attempt {
    enum sql_rules rules;
    unsigned omitted, needed; /* corrections */
    bool has_days;            /* a difference of dates counts days */
    bool counts_seconds;      /* with `has_days`: script.counts_seconds */
    bool adds_days;           /* it has a date plus a number */
    bool is_aborted;          /* by a budget or the cluster, so the text may be valid */
    struct place deleting[PLAN_INPUTS_MAX]; /* the names of outputs that get deletions by default */
    size_t deleting_count;
};

struct planner {
    struct plan_attempt *attempt;
    struct plan *plan;
    const struct plan_given *given; /* NULL: there is no cluster */
    struct sql_errors *errors;
    const struct statement *statements;
    const char *pump; /* that is being planned; "": a SELECT */
    uint32_t line;
    bool failed;
    unsigned depth;
    size_t expressions; /* so far: BETWEEN and IN repeat what stands before them */
    const struct script *script;
    struct input_rows *inputs; /* as plan.inputs */
    /* As bits: those that are read as streams; as tables; as tables by event time. */
    uint32_t stream_inputs, table_inputs, awaited_inputs;
    struct op *watermark;      /* NULL: no query needs event time yet */
    bool has_zones;            /* some function so far has a time zone */
    bool has_local_event_time; /* some event time may be a local time */
    const struct select
        *only_result;   /* nothing else leaves the application; NULL: something does */
    bool awaits_end;    /* the watermark does, for some statement with `has_no_late_rows` */
    bool has_late_rows; /* some statement lacks that */
    bool has_unix_seconds, has_unix_ms; /* some UNIX_TIMESTAMP has this unit */
                                        /* Of the statement that is being planned: */
    bool is_standard;
    bool has_no_late_rows; /* its input ends, and it does not ask for a stream */
    bool is_final;         /* nor does its output need changes: see final.h */
    bool is_trial;         /* its operators will be discarded, and must not subscribe to streams */
    bool is_checking;      /* what is bound will not run, so it reads no column of an input */
    bool needs_event_time; /* what a trial finds out */
    bool has_event_time;   /* inputs with a WATERMARK are read behind it */
    bool loses_rows;       /* a key may leave its result, if that is updating */
    bool writes_deletions;
    const struct select *outermost;
    int64_t ttl_ms;
    unsigned view_depth, source_depth;
    struct demand demand;
    enum table_use table_use;
    const struct planned_subquery *subqueries; /* of the SELECT that is being planned */

    bool whole_rows[SQL_SHAPES_MAX]; /* of one field, that UNNEST has given whole: old rules */
};

/* As plan_new(). */
struct plan *plan_try(struct plan_attempt *attempt, struct bytes code,
                      const struct plan_given *given, struct sql_errors *errors);
/* False: a stored text runs without it. */
bool correction_applies(struct planner *planner, enum correction which);

struct binder {
    struct planner *planner;
    const struct relation *relation;
    struct grouping *grouping; /* NULL: rows are not grouped */
    struct sliding *sliding;   /* NULL: no OVER here */
    struct overs *overs;       /* takes the place of `sliding`: see final.h */
    struct parameter *parameters;
    bool in_term;               /* s.ROWTIME is the time of the row, whichever side s is */
    const struct item *aliases; /* that names stand for which no column has; NULL: none */
    const struct node *time;    /* what becomes the time of the rows; NULL: they keep theirs */
    const struct node *caller;  /* whose arguments are being bound; NULL: none */
    bool is_probe, lags;        /* of bind_probe() */
};

enum { EXPRESSIONS_MAX = 20000, GROUP_KEYS_MAX = 64, CALLS_MAX = 256, PROJECT_COLUMNS = 900 };

/* Whether the text was not accepted by a release up to 1.3. */
static inline bool is_new_text(const struct planner *planner)
{
    return planner->plan->rules >= SQL_RULES_9 && !planner->plan->is_old_text;
}

/* How far an event time may be ahead of its arrival; 0: any. */
int64_t ahead_limit(const struct planner *planner, const struct event_time *clause);

/* Where ksqlDB and Flink disagree, whether the present statement has ksqlDB's meaning. */
static inline bool follows_ksqldb(const struct planner *planner)
{
    return planner->is_standard && planner->script->is_ksqldb;
}

/* Whether the present statement has Flink's values, where earlier rules had others. */
static inline bool follows_flink(const struct planner *planner)
{
    return planner->is_standard && planner->plan->rules >= SQL_RULES_2;
}

static inline const struct node *node_in_dialect(const struct planner *planner,
                                                 const struct node *node)
{
    return node->in_flink && follows_flink(planner) ? node->in_flink : node;
}

static inline struct sort_term sort_term_of(const struct planner *planner,
                                            const struct order *order, struct expression *value)
{
    return (struct sort_term){value, order->descending,
                              follows_flink(planner) && !order->places_nulls};
}

/* A step is about one comparison of names. Whatever a short text can multiply counts its steps, and
 * may give any answer once they are spent, since the plan fails. */
enum { PLAN_STEPS_MAX = 50000000, STORED_STEPS_MAX = 2000000000, NODE_STEPS = 8 };
static inline unsigned plan_steps_max(const struct planner *planner)
{
    return planner->given && planner->given->is_stored ? STORED_STEPS_MAX : PLAN_STEPS_MAX;
}

static inline bool plan_spend(const struct planner *planner, uint64_t steps)
{
    planner->plan->steps += steps;
    return planner->plan->steps <= plan_steps_max(planner);
}
/* Of time and memory. False: an error was added. */
bool plan_has_budget(struct planner *planner);

/* ---- errors ---- */

/* Remembers that the plan failed. `hint` may be NULL. */
void plan_error(struct planner *planner, struct place place, const char *hint, const char *format,
                ...) __attribute__((format(printf, 4, 5)));
/* For what gives a wrong result: an error in a new text, and a warning in a stored one. */
void plan_refuse_new(struct planner *planner, struct place place, const char *hint,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));
/* For an operator that depends on time: plan_refuse_new() unless the rows are in one order of time. */
void relation_require_one_clock(struct planner *planner, const struct relation *rows,
                                struct place place, const char *outcome);

/* ---- names ---- */

/* NULL: an error was added, unless `is_quiet`. */
const struct visible *name_resolve(const struct binder *binder, const struct node *node,
                                   bool is_quiet);
/* Equal; in any case, if the application has standard SQL. */
bool is_same_name(const struct planner *planner, struct bytes a, struct bytes b);
/* Whether the expression has a name that is `name` in any case. `node` may be NULL. */
bool mentions_name(const struct node *node, struct bytes name);
/* a.b, where `a` is a column with JSON, as a call. NULL: the name is no such thing. */
const struct node *member_access(const struct binder *binder, const struct node *node);
/* An expression reads this column, so an input must not skip it. */
void column_note_read(struct planner *planner, const struct visible *column);
/* The zone of a value that may be a local time. It equals no zone, so AT TIME ZONE warns. */
extern const struct node uncertain_zone;
/* visible.zone for a column that has the values of two others. */
const struct node *common_zone(struct planner *planner, const struct node *a, const struct node *b);
/* visible.zone for a column that `node` computes. */
const struct node *column_zone(const struct binder *binder, const struct node *node,
                               struct type type);
/* `node` computes `column`, and `name` computes `zone`, of the same relation. Notes it if the latter is the
 * former's zone. */
void column_link_zone(const struct binder *binder, const struct node *node, struct visible *column,
                      const struct node *name, struct visible *zone);
bool node_same(const struct binder *binder, const struct node *a, const struct node *b);
/* A stream of the cluster that a SELECT names. NOT_FOUND: there is none. Any other failure is an
 * error of the plan already. */
enum status plan_discover(struct planner *planner, struct bytes name, struct place place,
                          const struct plan_stream **out);
struct plan_stream *plan_stream_find(const struct plan *plan, struct bytes name);
struct plan_table *plan_table_find(const struct plan *plan, struct bytes name);

/* ---- expressions ---- */

/* NULL: an error was added, or memory is short. */
struct expression *bind_node(struct binder *binder, const struct node *node);
struct expression *bind_boolean(struct binder *binder, const struct node *node, const char *what);
/* With a conversion where one is needed; refuses pairs of types that CAST does not know. */
struct expression *bind_as(struct binder *binder, const struct node *node, struct type type,
                           const char *what);
struct expression *convert_to(struct binder *binder, const struct node *node, struct expression *e,
                              struct type type, const char *what);
struct expression *bind_call(struct binder *binder, const struct node *node);
/* NULL also if the name is not CURRENT_TIMESTAMP or its like. */
struct expression *bind_clock(struct binder *binder, const struct node *node);
#define CLOCK_COLUMN "CLOCK TIME" /* hidden: what they give behind a watermark */

/* A value that does not depend on rows. False: it does. */
bool constant_of(const struct expression *e, union cell *out);
struct expression *scalar_new(struct binder *binder, const struct node *node, struct type type,
                              scalar_fn *run, struct expression *const *arguments, size_t count);

/* Nodes that the planner makes. Out of memory they fail the plan, and return a spare one. */
struct node *made_node(struct planner *planner, struct node node);
/* `b`, or both arguments, may be NULL. */
struct node *made_call(struct planner *planner, struct place place, const char *name,
                       const struct node *a, const struct node *b);
struct node *made_literal(struct planner *planner, struct place place, enum type_kind kind,
                          int64_t value);
struct node *made_text(struct planner *planner, struct place place, struct bytes text);
struct node *made_row_time(struct planner *planner, struct place place, int64_t plus_ms);
/* The name of relation->columns[i]. */
struct node *made_column(struct planner *planner, struct place place,
                         const struct relation *relation, size_t i);

uint32_t node_checksum(struct planner *planner, uint32_t sum, const struct node *node);

/* ---- time ---- */

/* Whether it is PROCTIME(), or the ROWTIME of made_row_time(). */
bool is_time_call(const struct node *node);
struct time_offset time_offset_of(const struct binder *binder, const struct node *node);
bool mentions_event_time(const struct binder *binder, const struct node *node);
bool copies_event_time(const struct binder *binder,
                       const struct node *node); /* as in struct visible */
/* The index of the first such column; 0: there is none. */
size_t relation_event_time(const struct relation *rows);
/* An operator relies on rows coming in the order of this value. */
void note_time_use(const struct binder *binder, const struct node *node);
/* Sets the column's `offset`, and the `rising` that follows from it. */
void column_set_offset(struct planner *planner, struct visible *column, struct time_offset offset);
/* The offset of what `clause` takes as its time. If it is not known, an error was added. */
struct time_offset time_attribute(struct binder *binder, const struct node *node,
                                  const char *clause);

/* ---- aggregates and windows ---- */

bool aggregate_kind_of(struct bytes name, enum aggregate_kind *out);
/* `window`, or the one of the WINDOW clause that it refers to. NULL: an error was added. */
const struct window *window_named(struct planner *planner, const struct window *clause,
                                  const struct window *window);
/* `binder` sees the rows that are aggregated. False: an error was added. */
bool aggregate_describe(struct binder *binder, const struct node *node, struct aggregate *out);
/* Reads its result from the column `index`, perhaps through a conversion. */
struct expression *aggregate_column(struct binder *binder, const struct aggregate *aggregate,
                                    size_t index);
/* The rows that the aggregate needs of the window. NULL: an error was added. */
const struct window *aggregate_frame(struct planner *planner, const struct node *call,
                                     const struct aggregate *aggregate,
                                     const struct window *window);
/* The column that the aggregate will have behind GROUP BY, or behind the sliding windows. */
struct expression *bind_aggregate(struct binder *binder, const struct node *node);
struct expression *bind_sliding(struct binder *binder, const struct node *node);
/* A rank that nothing limits: in the order of time it is a running count. */
struct expression *bind_row_number(struct binder *binder, const struct node *node);

/* TERM_KEY: it does not rise with time. */
enum term term_of(const struct binder *binder, const struct node *node);
bool is_rowtime(const struct binder *binder, const struct node *node);
/* The first argument of a call that keeps the order of its values; NULL: it is no such call. */
const struct node *term_argument(const struct node *node);
/* As term_of(), and also by the columns of inner SELECTs and by binder.time. With binder.grouping it
 * is about the results. */
struct rising rising_of(const struct binder *binder, const struct node *node);
/* A value of TERM_TIMED as a function of COLUMN_TIME alone. */
struct expression *bind_probe(const struct rising *rising);
/* For bind_node(), with binder.is_probe. NULL: the node is not the time, nor a column made of it. */
struct expression *probe_leaf(const struct binder *binder, const struct node *node);
/* The expression with this alias; NULL: there is none, or a column has the name. */
const struct node *aliased_node(const struct binder *binder, const struct item *items,
                                const struct node *node);

/* ---- joins ---- */

/* What a condition says of the times of a pair: a row of side i has no partner that is more than
 * extent_ms[i] later, if is_known[i]. */
struct bounds {
    bool is_known[2];
    int64_t extent_ms[2];
};
/* Narrows `bounds` by comparisons of ROWTIMEs, which must all hold. `condition` may be NULL. */
void bounds_take(struct bounds *bounds, struct planner *planner, const struct relation *left,
                 const struct relation *right, const struct node *condition);

/* For two values whose equality is found as that of keys. False: they have no common type. */
bool keys_align(struct planner *planner, struct expression **a, struct expression **b,
                struct type *out_common);
bool keys_convert(struct planner *planner, struct expression **a, struct expression **b,
                  struct type common);

/* Describes the rows of the join. */
bool join_columns(struct planner *planner, const struct source *source, const struct relation *left,
                  const struct relation *right, struct relation *out);

/* ---- tables that change ---- */

#define ARRIVAL_COLUMN "ARRIVAL TIME" /* hidden, of inputs with event time beside such a table */

/* NULL: no table of this name has a PRIMARY KEY and a stream. */
const struct statement *keyed_table_find(const struct planner *planner, struct bytes name);
/* Of those: whether all queries read it by its key, and not only joins FOR SYSTEM_TIME. */
static inline bool is_changing_table(const struct statement *table)
{
    return table->kind == STATEMENT_INPUT || table->deletions == DELETIONS_WRITTEN;
}
/* `rows` are those of the stream with this name, which may have a PRIMARY KEY. */
bool relation_apply_key(struct planner *planner, struct bytes name, struct relation *rows);
/* As relation_connect(), for a reader with op.held. If it can, it reads the input's table instead. */
bool relation_connect_table(struct planner *planner, const struct relation *rows, struct op *reader,
                            unsigned side);
static inline bool type_marks_deletions(struct type type)
{
    return type.kind == TYPE_BOOLEAN || (type_is_text(type) && !type_is_json(type));
}
/* The key of a SELECT's result is `count` columns from `first` on, and their copies before them. */
void relation_set_key(struct relation *rows, size_t first, size_t count);
/* Whether the right side of a join is such a table, or claims to be. */
bool source_is_changing(struct planner *planner, struct source *source,
                        const struct select *select);
/* `stream` is the join's left side. */
bool plan_table_join(struct planner *planner, const struct source *source,
                     const struct select *select, struct relation *stream, struct relation *out);

/* ---- outputs with deletions ---- */

/* NULL: no table or view of this name writes deletions. */
const struct statement *deleting_table_find(const struct planner *planner, struct bytes name);
/* Gives the table's stream its key and its column `deletion`. `rows`: of a view's query, else NULL. */
bool stream_allow_deletions(struct planner *planner, const struct statement *table,
                            const struct relation *rows, struct plan_stream *stream);
/* CREATE TABLE … AS SELECT has the key of its query, if all of that is selected. */
void stream_take_query_key(struct planner *planner, const struct relation *rows,
                           struct plan_stream *stream);
bool stream_has_key_column(const struct plan_stream *stream, size_t place);
/* Connects a query's result to its stream, with or without deletions. */
bool relation_write(struct planner *planner, struct relation *rows, struct plan_stream *stream);
/* Once all operators exist. */
void connect_upserts(struct planner *planner);
/* Once the table's options are read: sets its `deletions` and `form`. */
void choose_deletions(struct planner *planner, struct statement *table);
/* Once the queries are planned: sets the output's form, or asks for another attempt with deletions. */
void settle_deletions(struct planner *planner, const struct statement *s,
                      struct plan_output *output);

/* ---- queries ---- */

/* What a SELECT gives: its columns get the types and places of `target`, or their own when it is
 * NULL. */
struct target {
    const struct plan_stream *stream;
    const size_t *places; /* of each item; NULL: one after another */
    size_t count;
};
bool plan_query(struct planner *planner, const struct select *select, const struct target *target,
                struct relation *out);
bool plan_source(struct planner *planner, const struct source *source, const struct select *select,
                 struct relation *out);
/* For one more level of source_depth. False: an error was added. */
bool plan_has_depth(struct planner *planner, struct place place);
bool plan_table_function(struct planner *planner, const struct node *call, struct relation *out);

bool plan_join(struct planner *planner, const struct source *source, const struct select *select,
               struct relation *out);
/* `rows` are those of the join's left side, and become its result. */
bool plan_unnest(struct planner *planner, const struct source *join, struct relation *rows);
/* TABLE(TUMBLE(…)) and its like around `rows`. */
bool plan_window_source(struct planner *planner, const struct source *source,
                        const struct select *select, struct relation *rows);

/* ---- statements ---- */

/* Applies OR REPLACE and DROP. */
/* Leaves no SELECT with DIALECT_EITHER, unless the rules are old. */
void statements_choose_dialects(const struct planner *planner, struct script *script);
struct statement *statements_settle(struct planner *planner, struct statement *all);
/* Turns each CREATE TABLE into an input, a reference table, or a stream and its output. */
void resolve_connectors(struct planner *planner, struct statement *statements);
/* Reports a format that this input, table or output cannot have. */
void check_format(struct planner *planner, const struct statement *s,
                  const struct record_column *columns, size_t count);
/* Plans all pumps, views and SELECTs. */
void plan_queries(struct planner *planner);
/* Plans it on trial, and notes in it what that shows. */
void plan_try_source(struct planner *planner, struct source *source, const struct select *select);
/* Whether there is an OUTPUT FROM "SELECT". */
bool select_has_output(const struct planner *planner);
/* Whether a query has the name in FROM. */
bool is_selected_from(const struct planner *planner, struct bytes name);
const struct statement *statement_find(const struct planner *planner, enum statement_kind kind,
                                       struct bytes name);
size_t *places_of(struct planner *planner, const struct plan_stream *stream,
                  const struct nodes *names);

/* Whether the columns of its value are to be found in its records or in their schemas. */
bool input_lacks_columns(const struct planner *planner, const struct statement *input);
/* Adds them, and sets its format. Anything but OK and NOT_FOUND is an error of the plan. */
enum status input_infer_columns(struct planner *planner, struct statement *input);
/* Columns that were found in records, or declared in standard SQL, fail no record
 * unless a query names them. */
void stream_leave_unread(struct plan_stream *stream);
/* Lets the records decide in which unit each column counts its times. */
void input_give_time_units(struct planner *planner, struct plan_stream *stream,
                           struct bytes source);
/* Prepares the computed columns and the event time of the input that was added last. */
void input_declare(struct planner *planner, const struct statement *input);
bool relation_of_input(struct planner *planner, const struct plan_stream *stream,
                       struct relation *out);
/* Gives the watermark its inputs and sets follows_watermark, once all operators exist. */
void connect_watermark(struct planner *planner);

/* ---- relations ---- */

bool relation_of_stream(struct planner *planner, const struct plan_stream *stream,
                        struct relation *out);
/* Adds `op`, which reads the relation and from now on emits its rows. False if `op` is NULL. */
bool relation_pipe(struct planner *planner, struct relation *relation, struct op *op);
/* Describes one more column of its rows, without a name. NULL: out of memory. */
struct visible *relation_append(struct planner *planner, struct relation *relation,
                                struct type type);
/* Computes the items as further columns. Columns of its operator beyond `width` are dropped. */
bool relation_extend(struct planner *planner, struct relation *relation, const struct item *items);
/* For an operator that reads the relation and updates its results. False: an error was added. */
bool relation_changes(struct planner *planner, const struct relation *relation, struct place place,
                      struct changes *out);
/* False, with an error, if the relation is updating. */
bool relation_require_appends(struct planner *planner, const struct relation *relation,
                              struct place place, const char *what);

/* For op.shown. */
const bool *relation_shown(struct planner *planner, const struct relation *relation);
/* `reader` gets the relation's rows. */
bool relation_connect(struct planner *planner, const struct relation *relation, struct op *reader,
                      unsigned side);
static inline int64_t plan_ttl(const struct planner *planner, const struct source *source)
{
    return planner->is_final ? 0 : source->has_ttl ? source->ttl_ms : planner->ttl_ms;
}
/* Gives the state of the side's rows, which come from `source`, its TTL. */
void plan_set_ttl(struct planner *planner, struct op *op, unsigned side,
                  const struct source *source);
/* For one more operator. False: an error was added. */
bool plan_has_room(struct planner *planner);
/* Adds it to the plan; false when it is NULL. */
bool plan_add(struct planner *planner, struct op *op, bool own_time);

static inline void *plan_take(struct planner *planner, size_t size)
{
    void *memory = arena_take(&planner->plan->arena, size);
    planner->failed |= !memory;
    return memory;
}
