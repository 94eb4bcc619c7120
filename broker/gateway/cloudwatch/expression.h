/* Metric math: the queries of GetMetricData, evaluated over the series of a reading.
 *
 * Everything lives in the reading's arena and is never changed once it is built. Errors fail the
 * reading; the result is then an empty array, so callers need not check after each step. Private to
 * this folder. */
#pragma once

#include "broker/gateway/cloudwatch/reading.h"

enum { EXPRESSION_ARGUMENTS_MAX = 3 };

struct time_series {
    struct grid grid;
    double *values;              /* grid.count of them; NAN: no data point */
    const struct metric *metric; /* that it was computed from; NULL: none, or several */
    enum statistic statistic;    /* of that metric */
    struct bytes label;          /* within an array */
};

/* A zeroed struct is an empty array. */
struct operand {
    enum operand_kind { OPERAND_ARRAY, OPERAND_SERIES, OPERAND_SCALAR, OPERAND_TEXT } kind;
    double scalar;
    struct bytes text;
    struct time_series *series;
    uint32_t count, capacity; /* of `series` */
};

struct query {
    const struct value *input;
    struct bytes id;
    enum { QUERY_NEW, QUERY_RUNNING, QUERY_DONE } state;
    struct operand result;
};

struct evaluation {
    struct reading *reading;
    struct query *queries;
    uint32_t query_count;
    int64_t period_s; /* of the running query, for series that have no other */
    uint32_t depth, searches;
    size_t values; /* computed so far */
};

/* ---- expression.c ---- */

/* Evaluates a query, and those that it refers to, each once. */
struct operand expression_evaluate(struct evaluation *e, struct query *query);

/* ---- functions.c ---- */

/* Counts values that are computed or read against the limit of a request. False: it has failed. */
bool evaluation_spend(struct evaluation *e, size_t values);
/* Appends to an array. */
void operand_append(struct evaluation *e, struct operand *array, const struct time_series *series);
/* One statistic of a selection. `s` NULL: a series without data points. */
struct operand operand_of_selection(struct evaluation *e, const struct selection *s,
                                    struct grid grid, enum statistic statistic);

enum math_operator {
    OPERATOR_OR,
    OPERATOR_AND,
    OPERATOR_EQUAL,
    OPERATOR_UNEQUAL,
    OPERATOR_AT_MOST,
    OPERATOR_AT_LEAST,
    OPERATOR_LESS,
    OPERATOR_GREATER,
    OPERATOR_ADD,
    OPERATOR_SUBTRACT,
    OPERATOR_MULTIPLY,
    OPERATOR_DIVIDE,
    OPERATOR_POWER,
};
struct operand operator_apply(struct evaluation *e, enum math_operator op, struct operand left,
                              struct operand right);
struct operand function_call(struct evaluation *e, struct bytes name,
                             const struct operand *arguments, uint32_t count);

/* ---- search.c ---- */

/* The series of all metrics that match the text of a SEARCH. */
struct operand search_metrics(struct evaluation *e, struct bytes text, enum statistic statistic,
                              struct grid grid);
