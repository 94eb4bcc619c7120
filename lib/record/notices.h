/* Changes of what a table's columns mean, in words for `weirctl health`. Pure. */
#pragma once

enum { NOTICE_BYTES = 256 };

/* Lists for clauses_add(). A zeroed struct has none. */
struct column_notices {
    char siblings[NOTICE_BYTES]; /* "price__double beside price" */
    char outdated[NOTICE_BYTES]; /* why rows that the table already has differ from their source */
};

void column_notices_merge(struct column_notices *to, const struct column_notices *from);
