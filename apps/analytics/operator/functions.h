/* What the table of functions lists. Private to apps/analytics/operator. */
#pragma once

#include "apps/analytics/operator/expression.h"

/* Text made of `size` bytes in the arena; FAULT_MEMORY when there are none. */
enum fault scalar_text(struct scalar *scalar, size_t size, uint8_t **data, union cell *out);

/* A byte position behind `count` characters from `from` on; the end when there are fewer. */
size_t text_skip(struct bytes text, size_t from, int64_t count);

scalar_fn scalar_upper, scalar_lower, scalar_initcap;
scalar_fn scalar_like, scalar_similar, scalar_regex_replace, scalar_regex_substring,
    scalar_similar_substring, scalar_regex_group;
scalar_fn scalar_char_to_timestamp, scalar_timestamp_to_char, scalar_to_timestamp,
    scalar_unix_timestamp, scalar_difference;
