/* Records and errors by their millisecond of arrival, until a position has passed them. Pure; one
 * thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { MOMENTS_MAX = 256 * 1024 }; /* further ones are merged into the last */

struct moment_counts {
    int64_t time_ms;
    uint64_t records, errors;
};

/* Zeroed, it is empty. The owner frees `list`. */
struct moments {
    int64_t from_ms;            /* earlier ones were counted before, and are ignored */
    struct moment_counts *list; /* in the order in which they were added */
    size_t count, capacity;
};

void moments_add(struct moments *moments, struct moment_counts moment);
/* Removes those before `until_ms`, and returns their sum. */
struct moment_counts moments_take(struct moments *moments, int64_t until_ms);
