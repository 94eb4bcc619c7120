/* Planning with planner.is_final: the input ends, so an operator may wait for all of its rows. Private to
 * lib/sql/plan. False or NULL: an error was added. */
#pragma once

#include "lib/sql/operator/final.h"
#include "lib/sql/plan/query.h"

/* Begins the hint for what only a final query allows. */
#define ASK_HISTORY "ask about the existing records with --until-now, or "

/* Whether its rows come in the order of their times, and as time passes. */
static inline bool relation_is_ordered(const struct relation *rows)
{
    return !rows->clock || !rows->clock->kind->takes_any_order;
}
/* From here on they do not, and no operator that reads them is told the time. */
bool relation_lose_order(struct planner *planner, struct relation *rows);
/* If it is a reference table and the query is final, lets its rows come. */
bool relation_scan(struct planner *planner, struct relation *rows);
/* Sorts all rows by `options`, of which the keys, terms, limit, ranking and prefers_later are set. Appends their
 * rank and one more column. The terms may read columns beyond the relation's width. */
bool relation_rank(struct planner *planner, struct relation *rows, struct top_options options);

/* Refuses a SELECT that is valid only if it is final. */
bool select_check_streaming(struct planner *planner, const struct select *select);
/* The one row of a SELECT without FROM. */
bool plan_single_row(struct planner *planner, struct relation *out);
/* For INTERSECT or EXCEPT over `rows`, the SELECT that groups them. */
const struct select *select_of_set(struct planner *planner, const struct select *select,
                                   const struct relation *rows);

/* Whether ORDER BY sorts the whole result. Its terms then follow the result's columns until query_sort(). */
static inline bool query_sorts_all(const struct query *query)
{
    return query->planner->is_final && query->select->order && query->select->within_ms == 0;
}
/* As query_ordered_node(), but also by the name that a column has without AS, and within the term that
 * NULLS FIRST or LAST has added. */
const struct node *final_ordered_node(const struct query *query, const struct order *order);
bool query_sort(struct query *query, struct relation *out);

/* ---- subqueries ---- */

/* Plans those of the SELECT's expressions, and sets planner.subqueries. */
bool plan_subqueries(struct planner *planner, const struct select *select);
/* The rows wait until the subqueries that were planned so far have their results. Those that fail a part of
 * `where` without a subquery need not; it may be NULL. */
bool relation_await_subqueries(struct planner *planner, struct relation *rows,
                               const struct node *where);
struct expression *bind_subquery(struct binder *binder, const struct node *node);

/* ---- OVER in any order ---- */

/* Sets binder.overs, unless sliding windows can compute the SELECT's calls as its rows come. */
bool query_choose_overs(struct query *query);
struct expression *bind_over(struct binder *binder, const struct node *node);
/* Once all is bound and grouped: sets query.with_overs. WHERE or HAVING is applied first. */
bool query_compute_overs(struct query *query);
