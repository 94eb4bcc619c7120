/* Filters and lists of fields as people type them, for the console and the commands alike. Pure.
 *
 *     user.country = DE and total > 9.5 and title != 'war and peace'
 *
 * What could mean something else, such as `or`, is rejected and never taken for part of a value. */
#pragma once

#include "lib/record/condition.h"

enum { WHERE_COMPARISONS_MAX = 16 };

/* Borrows the text and the arena. A blank text is no condition. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status where_parse(struct bytes text, struct arena *arena,
                                  struct json_condition *out, struct error *error);

/* Removes the first of a list of paths, and its comma. */
struct bytes where_take_field(struct bytes *list);
