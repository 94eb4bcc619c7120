/* What a query with an end needs of a sample (record.h), beside its columns. Pure; one thread at a time. */
#pragma once

#include "lib/sql/record/record.h"

/* Follows the name of an array in that of its typed copy. */
#define TYPED_ARRAY_SUFFIX "[]"

/* Then "12.5" among numbers, and "" among numbers or times, do not make their column text. */
void sample_cover_period(struct sample *sample);

/* The next two follow sample_columns(). */

/* Whether this column is text because only some of its values are numbers. */
bool sample_has_numbers_as_text(const struct sample *sample, size_t column);

/* Declares a typed copy of each array of numbers, or of objects with several fields, in the sample's arena:
 * `"items[]" ARRAY<ROW<…>> MAPPING '$.items', …`. Empty: there is none. */
struct bytes sample_typed_arrays(struct sample *sample);
