/* For writing a list of columns as text. It is apart from columns.h, whose names collide with those of
 * SQL's batches. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/arena.h"

enum { COLUMN_DEPTH_MAX = 16 };

/* Appends a name as columns_parse() reads it. With `quote` 0 it is quoted only if it must be. NO_MEMORY. */
NODISCARD enum status column_write_name(struct bytes name, char quote, struct buf *out);
/* Whether columns_parse() accepts it. */
bool columns_are_valid(const char *text);
