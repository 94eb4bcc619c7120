/* Finds a misspelt column of JSON records without a schema: one that no record has, while a record has an
 * undeclared field of almost that name. A column that is merely missing may be optional, and is not reported.
 * Pure; one thread at a time. */
#pragma once

#include "base/arena.h"

/* A name that the columns have at one level of a record. */
struct spelt {
    struct spelt *next, *inner;
    struct bytes text; /* borrowed */
    bool any_case;
    bool is_missing;      /* it is read, and no record has had it */
    struct bytes similar; /* the first undeclared field that was like it; or empty */
};

/* A zeroed struct finds nothing. It keeps using the arena, for at most one short name for each column. */
struct spelling {
    struct arena *arena;
    struct spelt *names;
    size_t missing, wrong; /* names with `is_missing`; of them, those with `similar` */
};

/* Puts a copy of `name` at the end of a list, and returns it. NULL: the arena has failed. */
struct spelt *spelling_declare(struct spelling *spelling, struct spelt **end, struct spelt name);

/* For a delivery's columns, which must outlive it. It finds nothing if they are inferred or take members
 * with dots, or if the arena has failed. */
struct columns;
struct spelling spelling_of_columns(struct arena *arena, const struct columns *columns);

/* One or more JSON objects. What cannot be read is passed over. */
void spelling_add_objects(struct spelling *spelling, struct bytes text);

enum spelling_verdict {
    SPELLING_OPEN,  /* some column has been in no record so far */
    SPELLING_WRONG, /* and another field was like it; a record with the column would undo that */
    SPELLING_RIGHT, /* for good */
};
enum spelling_verdict spelling_verdict(const struct spelling *spelling);

/* With SPELLING_WRONG, writes `"amout" of "orders" is in no record, but …`, with the way out. */
void spelling_describe(const struct spelling *spelling, struct bytes input, char *out, size_t size);
