/* The current rows of an updating result, as far as a page can show them. Pure; one thread. */
#pragma once

#include "base/bytes.h"

enum { CURRENT_ROWS_MAX = 1000, CURRENT_BYTES_MAX = 1 << 20 };

/* Zeroed, it is empty. */
struct current {
    struct current_row {
        uint64_t id;
        struct buf text; /* empty: the place is free */
    } rows[CURRENT_ROWS_MAX];
    size_t count, bytes;
    size_t freed;      /* the place that was freed last */
    uint64_t left_out; /* rows for which there was no room */
};
void current_release(struct current *current);

/* The text is copied. It takes the place of the row that was removed last, so an update moves nothing.
 * Several rows may have the same id. */
void current_add(struct current *current, uint64_t id, struct bytes text);
/* Removes one row. False: it has none with this id. */
bool current_remove(struct current *current, uint64_t id);
