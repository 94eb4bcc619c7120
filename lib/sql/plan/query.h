/* A SELECT while it is planned. Private to lib/sql/plan. */
#pragma once

#include "lib/sql/plan/internal.h"

/* A column of the result. */
struct result {
    const struct node *node;
    struct bytes name, record; /* r.COLUMN1 */
    struct expression *value;
    bool is_using; /* a column of USING in b.* */
    bool is_inner; /* that b.* is in an inner query */
};

struct query {
    struct planner *planner;
    const struct select *select;
    const struct target *target;
    struct relation rows;       /* of FROM */
    struct relation with_overs; /* what the projection reads, if there is binder.overs */
    struct binder binder;
    struct grouping grouping;
    struct sliding sliding;
    struct expression *where, *having, *qualify;
    struct expression *key;     /* of PARTITION BY; NULL: there is none */
    struct expression *arrival; /* the last column, CLOCK_COLUMN; NULL: there is none */
    struct result *results;
    size_t result_count;
    size_t using_count;            /* of the results with is_using */
    const struct node *time;       /* … AS ROWTIME */
    struct expression *time_value; /* of `time`, where that changes the rows' times */
    const struct node *order_nodes[GROUP_KEYS_MAX];
    struct expression *order_values[GROUP_KEYS_MAX];
    struct op *grouped; /* groups or slides before the projection; NULL: nothing does */
    struct op *peers;   /* between those two; NULL: no RANGE frame needs it */
    struct op *last;    /* behind the projection */
    const struct time_window *window; /* that groups the rows, in terms of ROWTIME; NULL: none */
    bool is_running;                  /* it groups without a window */
    bool is_whole;                    /* or, if it is final, until the input ends */
    size_t retraction; /* as relation.retraction, of the rows that the projection gets */
};

/* One more column of the result; {NULL, 0} as its name: it gets one. */
bool query_add(struct query *query, const struct node *node, struct bytes name,
               struct bytes record);

/* Functions that make several columns of a text. False: an error was added. */
bool record_item(struct query *query, const struct item *item, bool *out_is_one);

/* AS ROWTIME and ORDER BY's terms, before the operators are made: there may be aggregates that only they have. */
bool query_bind_order(struct query *query);

/* Sets `arrival`, if an outer SELECT may need it. False: an error was added. */
bool query_pass_arrival(struct query *query);
void query_name_arrival(const struct query *query, struct relation *result);

/* Of the rows that grouping or sliding windows give. NULL: out of memory. */
struct type *query_types_behind(struct query *query, size_t *out_width);

/* The projection and what comes behind it; `out` gets the names of the columns. */
bool query_result(struct query *query, struct relation *out);

/* The expression that an alias or a column number in ORDER BY or GROUP BY stands for, or else `node`. */
const struct node *query_ordered_node(const struct query *query, const struct node *node);

/* Sets time_sum, filter and columns of the SELECT's operators, once they all exist. */
void query_set_checksums(const struct query *query, struct op *projection);

bool select_groups_rows(const struct planner *planner, const struct select *select);
/* Whether it has an aggregate without OVER. */
bool has_aggregate(const struct node *node);
/* The expression that a term of GROUP BY stands for, before the results are bound. */
const struct node *query_grouped_node(const struct query *query, const struct node *node);
/* Binds GROUP BY; once the aggregates are bound, too, adds its operator. */
bool query_bind_terms(struct query *query);
bool query_group(struct query *query);
/* Adds `op` as query.grouped; it takes over WHERE. False if `op` is NULL. */
bool query_aggregate_with(struct query *query, struct op *op);

/* If TUMBLE, HOP, CUMULATE or SESSION groups the rows: sets query.window, and replaces query.select
 * by one that says window_start and its like in terms of ROWTIME. */
bool query_take_window(struct query *query);

/* A SELECT without its UNION; and the same over rows that are planned already. */
bool plan_one_query(struct planner *planner, const struct select *select,
                    const struct target *target, struct relation *out);
bool plan_query_over(struct planner *planner, const struct select *select,
                     const struct relation *rows, const struct target *target,
                     struct relation *out);

/* The top rows of each key. *out_is_one false: the SELECT filters by no rank. */
bool plan_top(struct planner *planner, const struct select *select, const struct target *target,
              struct relation *out, bool *out_is_one);

bool is_rank_call(const struct node *node);
enum ranking ranking_of(const struct node *call);
/* The highest value of this rank that the SELECT or its reader lets pass; INT64_MAX: any. */
int64_t rank_limit(struct planner *planner, const struct select *select, const struct node *call);
/* What a term of OVER stands for: the alias of an aggregate for that. */
const struct node *rank_term(const struct item *items, const struct node *term);

/* Finds the key of the result, if it has one. */
void query_pass_key(const struct query *query, struct relation *out);

/* SELECT DISTINCT, on the rows of the result. */
bool query_distinct(struct query *query, const struct rising *rising, struct relation *out);

/* False: the SELECT that reads this one has no use for the column. */
bool query_is_read(const struct query *query, const struct result *result);

/* If the query sets an event time, by `clock`: limits how far that may be ahead, or warns of a second one. */
void query_check_clock(const struct query *query, struct op *clock);
