/* Expressions over the rows of a batch, a column at a time. Pure; one thread at a time for each.
 *
 * plan/ has checked types before: arguments are as the functions here want them. */
#pragma once

#include "lib/sql/value/rules.h"
#include "lib/sql/value/value.h"

enum fault {
    FAULT_NONE,
    FAULT_DIVIDE_BY_ZERO,
    FAULT_OVERFLOW,
    FAULT_INVALID_ARGUMENT,
    FAULT_LATE_ROW,
    FAULT_STEPS,        /* beyond ROW_STEPS_MAX */
    FAULT_UNNEST,       /* the same, for all rows that UNNEST makes of one */
    FAULT_TEXT,         /* beyond ROW_TEXT_MAX or VALUE_TEXT_MAX */
    FAULT_LIST,         /* LISTAGG or ARRAY_AGG beyond STRING_LENGTH_MAX */
    FAULT_BACKTRACKING, /* beyond the limits of pattern.c */
    FAULT_FUTURE,       /* of AS ROWTIME: see op.ahead_ms */
    FAULT_NO_KEY,       /* see project_requires_key() */
    FAULT_MEMORY,       /* ends the application */
};

struct expression;

/* What the expressions of one operator may take for one row. These decide results, so changing them
 * changes what a replay gives. */
enum {
    ROW_STEPS_MAX = 1 << 25,     /* about a second */
    RULES_1_STEPS_MAX = 1 << 30, /* their releases had no limit, but a worker is shared */
    STEP_BYTES = 32,             /* of text that a function reads */
    ROW_TEXT_MAX = 128 << 20,
    VALUE_TEXT_MAX = 16 << 20,
};

/* Rows are first tried together, with a small part of one row's budget. A trial that exceeds it is
 * void, and its rows are tried in smaller groups. So only a row that runs alone can fail, wherever
 * batches end. Zeroed, it is the budget of such a row. */
enum { TRIAL_STEPS_MAX = ROW_STEPS_MAX / 8, TRIAL_TEXT_MAX = ROW_TEXT_MAX / 8 };
struct budget {
    size_t trial_text; /* bytes that the arena may take in a trial; 0: it is none */
    uint64_t steps;    /* so far */
    enum fault excess; /* once it is set, no more text is computed */
    bool has_rules_1;
};

static inline bool budget_is_void(const struct budget *budget)
{
    return budget->trial_text > 0 && budget->excess != FAULT_NONE;
}

static inline uint64_t budget_row_steps(const struct budget *budget)
{
    return budget->has_rules_1 ? RULES_1_STEPS_MAX : ROW_STEPS_MAX;
}

/* False: it is exceeded. A scalar_fn may then return anything. */
static inline bool budget_spend(struct budget *budget, uint64_t steps)
{
    budget->steps += steps;
    if (budget->steps > (budget->trial_text > 0 ? TRIAL_STEPS_MAX : budget_row_steps(budget))) {
        budget->excess = FAULT_STEPS;
    }
    return budget->excess == FAULT_NONE;
}

/* Rows that failed, by their place in the batch. In a void trial, all have. */
struct faults {
    struct budget budget;
    size_t count;
    uint8_t kinds[BATCH_ROWS]; /* enum fault */
    const struct expression *where[BATCH_ROWS];
};

/* Some rows of a batch, in order. Text that is made lives in `arena`. */
struct rows {
    const struct batch *batch;
    const uint16_t *selection;
    size_t count;
    struct arena *arena;
    struct faults *faults;
};

#define EACH_ROW(rows, r) \
    for (size_t k_ = 0, r; k_ < (rows)->count && ((r) = (rows)->selection[k_], true); k_++)

/* Sets the result's cells and nulls at the rows. */
typedef void expression_fn(struct expression *e, const struct rows *rows);

/* One row of a function whose NULL arguments make NULL. */
struct scalar {
    const struct expression *e;
    struct arena *arena;    /* of the result */
    struct arena *lifetime; /* of the expression */
    bool is_null;           /* the result is, to be set */
    void **memory;          /* what the function keeps from row to row, at first NULL */
    struct budget *budget;  /* for work beyond reading its arguments once */
};
typedef enum fault scalar_fn(struct scalar *scalar, const union cell *arguments, union cell *out);

enum { ARGUMENTS_MAX = 8 };

struct expression {
    expression_fn *run;
    struct type type;
    uint32_t line, column; /* in the SQL text */
    const char *subject;   /* for errors: the function, or what is converted; NULL: nothing */
    uint32_t size, depth;  /* of the calls below it, shared ones each time; `size` saturates */
    size_t argument_count;
    struct expression **arguments;
    size_t index;      /* of a column */
    int64_t parameter; /* what `run` makes of it */
    scalar_fn *scalar;
    enum sql_rules rules; /* whose limits `scalar` has */
    unsigned null_faults; /* a bit for each fault that makes the result NULL instead */
    struct arena *lifetime;
    void *memory;
    struct column *result; /* a column's own is the batch's */
    struct column own;
};

/* The values at the rows. */
const struct column *expression_run(struct expression *e, const struct rows *rows);

/* The rows at which it is true, among those of `rows`; `selection` has room for as many. */
size_t expression_choose(struct expression *e, const struct rows *rows, uint16_t *selection);

/* All of these may return NULL: the arena has failed. */
struct expression *expression_column(struct arena *arena, struct type type, size_t index);
struct expression *expression_constant(struct arena *arena, struct type type, union cell value);
struct expression *expression_call(struct arena *arena, struct type type, expression_fn *run,
                                   struct expression *const *arguments, size_t count);
struct expression *expression_convert(struct arena *arena, struct expression *from, struct type to);
/* Whether its type says what it cuts and rejects. */
bool expression_converts(const struct expression *e);

/* Which values made `e` fail at this row of the batch on which it last ran; "": nothing to tell. */
enum { FAULT_TEXT_BYTES = 400 };
void fault_describe(const struct expression *e, const struct batch *batch, size_t row,
                    char out[FAULT_TEXT_BYTES]);

void fault_set(const struct rows *rows, size_t row, const struct expression *e, enum fault fault);
/* The same, unless that fault makes the result of `e` NULL. */
void expression_fail(struct expression *e, const struct rows *rows, size_t row, enum fault fault);
const char *fault_name(enum fault fault);

/* Operators. Of arithmetic both arguments have the type of the result, but for `*` of DECIMAL, whose
 * scales differ. Of comparisons both have the same, or both are exact numbers. DECIMAL is divided as
 * DOUBLE. */
enum compare {
    COMPARE_EQUAL,
    COMPARE_UNEQUAL,
    COMPARE_LESS,
    COMPARE_LESS_EQUAL,
    COMPARE_MORE,
    COMPARE_MORE_EQUAL
};
expression_fn run_compare;                                   /* parameter: enum compare */
expression_fn run_distinct;                                  /* IS DISTINCT FROM */
expression_fn run_and, run_or, run_not, run_is_null, run_is; /* run_is: parameter 0 or 1 */
expression_fn run_add, run_subtract, run_multiply, run_divide, run_negate;
expression_fn run_case;     /* [when, then]…, [else]: all `then` of the result's type */
expression_fn run_coalesce; /* ditto */
expression_fn run_null_if;  /* [a = b]; `memory` is a, which that comparison computes */
expression_fn run_require;  /* a NULL is a fault */
expression_fn run_scalar;   /* calls `scalar` for each row */

/* What can be called by name. `parameters`, a letter each: t text, i whole number, d number as
 * DOUBLE, m TIMESTAMP, D DATE, T TIME, v INTERVAL; behind '?' they may lack. `result`: a letter, j for
 * JSON, or '=' for the type of the first argument. Several rows may have the same name: the first that fits. */
struct function {
    const char *name, *parameters;
    char result;
    scalar_fn *run;
    const char *usage; /* "SUBSTRING(text FROM start FOR length)" */
};
/* By name, from `after` (NULL: the first) on. */
const struct function *function_find(struct bytes name, const struct function *after);
size_t function_names(struct bytes *out, size_t most);

/* FLOOR, CEIL, STEP and EXTRACT: for the planner, which sets `parameter`. */
scalar_fn scalar_floor_step; /* parameter: ms, or a whole number */
scalar_fn scalar_ceil_step;
scalar_fn scalar_floor_month; /* parameter: 1 or 12 months; CEIL: negative */
scalar_fn scalar_step_double; /* the second argument is the step */
scalar_fn scalar_floor_double, scalar_ceil_double;
scalar_fn scalar_extract; /* parameter: 'y', 'M', 'd', 'h', 'm', 's' (a DOUBLE); '0' gives 0 */

/* Functions that lose no digit: their arguments are whole numbers, DECIMAL or NUMBER, of any scale.
 * A result that is a NUMBER or a DOUBLE is computed as a DOUBLE when an argument is such a fraction. */
scalar_fn scalar_exact_arithmetic; /* parameter: '+', '-', '*', '/', '%', or 's' for STEP */
scalar_fn scalar_exact_unary;      /* parameter: '-', 'a' for ABS, 'f' for FLOOR, 'c' for CEIL */
scalar_fn scalar_exact_round;      /* not of NUMBER; parameter: whether it truncates */
/* An INTERVAL and a DOUBLE, to the nearest millisecond. Parameter: '*' or '/'. */
scalar_fn scalar_scale_interval;
/* The simple fraction or number of 12 digits that a quotient misses only by binary rounding; else the
 * quotient. */
scalar_fn scalar_exact_quotient;
/* The same for the result of the parameter: '+', '-', '%', or 's' for STEP. */
scalar_fn scalar_quotient_arithmetic;

/* GREATEST (parameter: 1) and LEAST (-1) of two values of the result's type. */
scalar_fn scalar_extreme;
scalar_fn scalar_try_cast;
scalar_fn scalar_written_date; /* of a text with a date and an offset; other text is unchanged */

/* The function with Flink's values; mostly `run` itself. */
scalar_fn *scalar_in_flink(scalar_fn *run);
/* A DOUBLE or a BOOLEAN as text. */
scalar_fn scalar_text_in_flink;
enum { DOUBLE_TEXT_MAX = 24 };

/* Seconds since 1970: a DOUBLE to a TIMESTAMP, and a TIMESTAMP to a BIGINT. */
scalar_fn scalar_from_seconds, scalar_to_seconds;
/* GREATEST (parameter 1) or LEAST (-1) of two values, which skips a NULL as ksqlDB does. */
expression_fn run_extreme;
