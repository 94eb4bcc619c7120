/* A function or operator that is being bound. Private to lib/sql/plan. */
#pragma once

#include "lib/record/time_pattern.h"
#include "lib/sql/plan/differences.h"

struct call {
    struct binder *binder;
    const struct node *node;
    struct arena *arena;
    struct expression *arguments[ARGUMENTS_MAX];
    size_t count;
};

/* NULL, with an error at the call. `hint` may be NULL. */
struct expression *call_refuse(struct call *call, const char *hint, const char *text);
struct expression *call_scalar(struct call *call, struct type type, scalar_fn *run);
/* Converts an argument in its place. */
struct expression *call_as(struct call *call, size_t i, struct type type, const char *what);
struct expression *call_with(struct expression *e, int64_t parameter);

/* ABS, MOD, ROUND, FLOOR, CEIL and STEP where no digit may be lost. *out_is_one false: it is none
 * of them, or its arguments are of other types. */
struct expression *call_exact(struct call *call, bool *out_is_one);
/* Removes the binary rounding error from arguments that are quotients of exact numbers, for a call whose
 * result it would change: 0.3 / 0.1 is just below 3. False: out of memory. */
bool call_correct_quotients(struct call *call);
/* The same for a key, which may be NULL. */
struct expression *quotient_key(struct planner *planner, struct expression *e);

/* NULL, with an error that says what to write instead. */
struct expression *call_unknown(struct call *call);
/* NULL, with an error: the arguments fit no form of the function. */
struct expression *call_misfit(struct call *call, const struct function *function);
/* What to write instead of an operation that has no meaning. NULL: nothing is known. */
const char *arithmetic_hint(struct type left, char sign, struct type right);
/* The same for a number that is to become a time, or the other way. */
const char *conversion_hint(struct type from, struct type to);
/* Warns of a comparison whose result is the same for every row. */
void call_check_comparison(struct call *call);
/* Warns of TSDIFF and of groups in a replacement, and checks formats of times that are constant. False: an error was added. */
bool call_check(struct call *call);
/* Only the last, for a format that is the first argument. */
bool call_check_format(struct call *call, enum time_dialect dialect);
/* Warns if the first argument, which is taken as milliseconds since 1970, looks like seconds. */
void call_check_milliseconds(struct call *call);

/* plan_corrects() at the call. */
bool call_is_corrected(const struct call *call);

/* CREATE FUNCTION: its expression stands in place of the call. */
struct expression *call_own(struct call *call, const struct statement *function);

/* Prepares `e` for a conversion: the DATE of a text is the day as written, whatever its offset. NULL: out of
 * memory. */
struct expression *keep_written_date(struct binder *binder, const struct node *node,
                                     struct expression *e, struct type to);
struct expression *call_cast(struct call *call, int64_t tries);
struct expression *call_numeric(struct call *call, int64_t unused); /* x::NUMERIC */
/* Of a CAST or a function's signature, in the present statement's dialect. */
struct type type_as_declared(const struct planner *planner, struct type type);

/* The type of a time plus or minus an interval, which are the arguments with these indexes. */
struct type call_moved_type(const struct call *call, size_t time, size_t interval);
/* Whether any number of S in the call's time format is a fraction of a second. */
bool call_reads_fractions(const struct call *call);

/* FLOOR and CEIL, of numbers and TO a unit of time. */
struct expression *call_floor(struct call *call, bool is_ceil);
struct expression *call_step(struct call *call);
struct expression *call_extract(struct call *call);
/* (a - b) MINUTE: an interval that CAST counts in minutes. */
struct expression *call_span(struct call *call);
/* The difference of two dates as a number of days, unless the text expects the `interval`. */
struct expression *call_days(struct call *call, struct expression *interval);
/* A DATE plus or minus a number of days. */
bool call_adds_days(const struct call *call, char sign);
struct expression *call_add_days(struct call *call, expression_fn *run);

/* Functions whose last argument is a time zone. */
enum zone_function { ZONE_TO_LOCAL, ZONE_FROM_LOCAL, ZONE_FORMAT, ZONE_PARSE };
struct expression *call_time_zone(struct call *call, int64_t function);

/* A number since 1970 as a TIMESTAMP. What is a time already stays one. */
struct expression *call_from_epoch(struct call *call, int64_t is_seconds);
/* EXTRACT(EPOCH …): whole seconds of a time; those of an interval have a fraction. */
struct expression *call_epoch_seconds(struct call *call, int64_t unused);
struct expression *call_from_unixtime(struct call *call, int64_t unused);
/* UNIX_TIMESTAMP in standard SQL. `is_parsed`: the argument was text, or there was none. */
struct expression *call_unix_timestamp(struct call *call, int64_t is_parsed);
/* ksqlDB's ROWTIME is a number: converts the timestamps that an operator uses as such. False: out of
 * memory. */
bool call_use_times_as_numbers(struct call *call);

struct typed_function {
    const char *name;
    size_t count; /* of arguments */
    struct expression *(*bind)(struct call *call, int64_t variant);
    int64_t variant;
    const char *hint;
};
const struct typed_function *typed_function_find(const struct node *node); /* NULL: it is none */
