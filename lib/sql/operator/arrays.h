/* Functions that make arrays, maps and rows. Arguments and results are canonical text
 * (lib/sql/record/nested.h), and two arrays or maps of a call have one type. Pure. */
#pragma once

#include "lib/sql/operator/expression.h"

/* (json); `memory` is a struct nested_conversion. The parameter says what a mismatch gives. */
enum on_mismatch { MISMATCH_FAULT, MISMATCH_NULL, MISMATCH_UNCHANGED };
scalar_fn scalar_nested_convert;

scalar_fn scalar_nested_text;   /* (value): its canonical text */
scalar_fn scalar_nested_pieces; /* (text, …): one after another */
scalar_fn scalar_nested_order;  /* (a, b): below, at or above 0 */

/* The parameter is one of these. A single element is given as an array of one, and returned as
 * JSON. */
enum array_function {
    ARRAY_CONCAT,
    ARRAY_UNION, /* also of one array */
    ARRAY_INTERSECT,
    ARRAY_EXCEPT,
    ARRAY_REMOVE,
    ARRAY_POSITION,
    ARRAY_REVERSE,
    ARRAY_SLICE, /* (array, from, to) */
    ARRAY_SORT,  /* (array, is ascending, has nulls first) */
    ARRAY_MIN,
    ARRAY_MAX,
    ARRAY_ELEMENT,
    /* Their results have the keys as text, and unsorted: they must be converted. */
    MAP_KEYS,
    MAP_VALUES,
    MAP_ENTRIES,
    MAP_UNION,
    MAP_FROM_ARRAYS,
};
scalar_fn scalar_array_function;
