/* Planning of ARRAY, MAP and ROW values. Under SQL_RULES_1 they are the producer's text, and these
 * functions treat them so. NULL is returned, and passed on, after an error. Private to lib/sql/plan. */
#pragma once

#include "lib/sql/operator/arrays.h"
#include "lib/sql/plan/call.h"

/* As type_common(), type_converts() and expression_convert(), also for nested types. */
bool plan_common(struct planner *planner, struct type a, struct type b, struct type *out);
bool plan_converts(const struct planner *planner, struct type from, struct type to);
/* In standard SQL, text that is compared with a number is read as one. False: out of memory. */
bool align_text_with_number(struct planner *planner, struct expression **a, struct expression **b);
struct expression *plan_convert(struct planner *planner, struct expression *e, struct type to);

/* "ARRAY<INTEGER>", in the plan's arena. */
const char *plan_type_text(struct planner *planner, struct type type);

/* The type of that shape. If there are too many, it adds an error. */
struct type nested_type(struct planner *planner, struct json_shape shape);

/* Rewrites JSON as the canonical text of `to`. */
struct expression *nested_convert(struct planner *planner, struct expression *e, struct type to,
                                  enum on_mismatch on_mismatch);

/* As a key: undeclared JSON becomes canonical. */
struct expression *nested_key(struct planner *planner, struct expression *e);
/* Two sides of a comparison: unless they have a nested type in common, JSON becomes canonical. */
bool nested_align(struct planner *planner, struct expression **a, struct expression **b);
/* False, with an error: values of the type would be sorted by their text. */
bool nested_check_sortable(struct planner *planner, struct place place, struct type type);

/* Prepares the arguments of an enum compare, or -1 for IS DISTINCT. False: out of memory. */
bool call_compare_nested(struct call *call, int comparison);

/* An undeclared array is text, but the sample may have given it a hidden copy with its types. For reading
 * its elements: that copy if `array` names such a column, else `array`. */
const struct node *prefer_typed_array(struct binder *binder, const struct node *array);

/* ARRAY<STRING> or MAP<STRING, STRING>. */
struct type nested_strings(struct planner *planner, bool is_map);

/* A constructor, or a function of arrays and maps; else call_unknown(). */
struct expression *call_nested(struct call *call);
/* Its arguments are bound. It also finds NULL, and nested values. */
struct expression *call_array_contains(struct call *call);
