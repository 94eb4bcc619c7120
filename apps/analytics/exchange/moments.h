/* Records and errors by their millisecond of arrival, until a position has passed them. Pure; one
 * thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    MOMENTS_FULL = 256 * 1024,
    MOMENTS_STALL_MS = 5000, /* after which the other shards no longer wait for the slowest */
    MOMENTS_LEAD_MS = 10000, /* of input that is still counted then, so that each run advances */
};

struct moment_counts {
    int64_t time_ms;
    uint64_t records, errors;
};

/* Zeroed, it is empty. The owner frees `list`. */
struct moments {
    int64_t from_ms;            /* earlier ones were counted before, and are ignored */
    struct moment_counts *list; /* in the order in which they were added */
    size_t count, capacity;
    /* From this time on they are ignored, so the run must end at this position; 0: none is. */
    int64_t end_ms;
    bool failed;         /* out of memory */
    int64_t position_ms; /* of the last moments_limit() */
    uint64_t moved_ms;   /* when that changed */
    /* lane_add() adds up the errors before this time, whether they are ignored or not. */
    int64_t update_ms;
    uint64_t errors_before_update;
};

void moments_add(struct moments *moments, struct moment_counts moment);
/* Removes those before `until_ms`, and returns their sum. */
struct moment_counts moments_take(struct moments *moments, int64_t until_ms);

/* Whether only the slowest shard should be read further. */
static inline bool moments_are_full(const struct moments *moments)
{
    return moments->count >= MOMENTS_FULL && moments->end_ms == 0;
}

/* If they are full, merges those before the position. No later take may be of an earlier time. */
void moments_compact(struct moments *moments, int64_t position_ms);
/* Sets `end_ms` if they are full and the position has stalled. `now_ms` is of a steady clock. */
void moments_limit(struct moments *moments, int64_t position_ms, uint64_t now_ms);
