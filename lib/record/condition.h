/* A comparison with a value in a JSON record, as people type it: item.sku = A-86, total > 9.5. Pure.
 *
 * The path is one of path.h. Here a dot may also be part of a member's name or stand before an index,
 * and an array without an index stands for any of its items. */
#pragma once

#include "base/arena.h"
#include "base/status.h"
#include "lib/record/numeral.h"

struct json_condition {
    struct bytes path;  /* each step after a dot; empty: there is no condition */
    struct bytes value; /* without its quotes */
    const char *op;     /* =, !=, <, <=, > or >=; NULL: the path only has to exist */
    bool is_number, is_time, is_boolean;
    struct numeral number;
    int64_t meaning;             /* of a time, in microseconds; of a boolean */
    struct json_condition *next; /* must hold too, in the same object; or NULL */
    struct found_values *found;  /* private */
};

/* Borrows the texts and the arena. `op` NULL is =. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status json_condition_parse(struct bytes path, const char *op, struct bytes value,
                                           struct arena *arena, struct json_condition *out,
                                           struct error *error);

/* Numbers, times and booleans are compared by their meaning, all else as text. False if no object of the record has such a path. */
bool json_condition_holds(const struct json_condition *condition, struct bytes record,
                          struct arena *scratch);

/* Appends the values at the condition's path, with ", " between them: the contents of strings, and
 * all else as it is written. Returns their number. */
size_t json_condition_values(const struct json_condition *condition, struct bytes record,
                             struct arena *scratch, struct buf *out);
