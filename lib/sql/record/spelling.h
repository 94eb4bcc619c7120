/* Finds a misspelt column of JSON records without a schema: one that no record has, while a record has an
 * undeclared field of almost that name. A column that is merely missing may be optional, and is not reported.
 * Pure; one thread at a time. */
#pragma once

#include "lib/sql/record/record.h"

struct spelling;

/* For the columns that a query reads. It borrows the reader's names, and keeps using the arena, for at most one
 * short name for each column. NULL: the format has no such names, or the arena has failed. */
struct spelling *spelling_new(struct arena *arena, const struct record_reader *reader);

/* What cannot be read is passed over. */
void spelling_add(struct spelling *spelling, struct bytes record);

enum spelling_verdict {
    SPELLING_OPEN,  /* some column has been in no record so far */
    SPELLING_WRONG, /* and another field was like it; a record with the column would undo that */
    SPELLING_RIGHT, /* for good */
};
enum spelling_verdict spelling_verdict(const struct spelling *spelling);

/* With SPELLING_WRONG, writes `"amout" of "orders" is in no record, but …`, with the way out. */
void spelling_describe(const struct spelling *spelling, struct bytes input, char *out, size_t size);
