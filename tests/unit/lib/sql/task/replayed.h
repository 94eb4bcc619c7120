/* Runs SQL over a few records, for tests of values and formats. Results are valid until the next call. */
#pragma once

#include <string.h>

#include "lib/sql/plan/plan.h"
#include "tests/support/test.h"

/* One record for the only input, and before it the file of the only table, if there is one. A line
 * for each row, as CSV with NULL for NULL; then one for each error, as "NAME: message". A text that
 * has errors gives the first, as "message (hint)". `given` may be NULL. */
const char *replayed_with(const struct plan_given *given, const char *sql, const char *table,
                          struct bytes record);

/* The same for the record and then an empty one, both with that partition key. */
const char *replayed_with_tombstone(const char *sql, const char *record, struct bytes key);

static inline const char *replayed(const char *sql, const char *record)
{
    return replayed_with(NULL, sql, NULL, bytes_of_string(record));
}

static inline void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" is not in: %s", part, text);
    }
}
