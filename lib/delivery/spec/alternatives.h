/* A partition key with a default, such as .user.id // .guest // "unknown", evaluated without jq.
 *
 * This is a shortcut, which gives jq's value or none. It leaves to jq whatever is unusual: a record
 * that is not strict JSON, a step into a value of the wrong type, a number that jq might write in
 * another way. Pure. */
#pragma once

#include "base/arena.h"

enum { ALTERNATIVES_MAX = 4 };

/* Borrows from the expression. */
struct alternatives {
    struct bytes terms[ALTERNATIVES_MAX]; /* paths, or values in JSON */
    size_t count;
};

/* False: it is not of this form. */
bool alternatives_parse(const char *expression, struct alternatives *out);

/* The value as text, borrowed from the record, the expression or the arena. It is empty for null, an
 * object and an array. False: jq must be asked, or the arena has failed. */
bool alternatives_evaluate(const struct alternatives *alternatives, struct bytes record,
                           struct arena *arena, struct bytes *out);
