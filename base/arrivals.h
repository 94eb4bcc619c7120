/* When a log's records arrived, in constant space: some moments at which its end was known, dense for
 * the last minutes and thin for what is longer ago. Pure. One thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { ARRIVALS_MAX = 32 };

/* Zeroed at first. Ends ascend. */
struct arrivals {
    size_t count;
    struct arrival_moment {
        uint64_t end, ms; /* all records below `end` had arrived by then, in Unix milliseconds */
    } moment[ARRIVALS_MAX];
};

/* Does nothing unless `end` is above the newest moment's. */
void arrivals_add(struct arrivals *arrivals, uint64_t end, uint64_t ms);
/* The log was truncated at `end`. */
void arrivals_cut(struct arrivals *arrivals, uint64_t end);
/* Adds the moments of another observer of the same log. */
void arrivals_merge(struct arrivals *arrivals, const struct arrivals *other);
