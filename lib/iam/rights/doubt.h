/* Whether a broker may go by the rights and keys that it has: not when it has missed a change, and
 * not when it is so alone that it would not hear of one.
 *
 * Brokers tell one another with every ping which versions they have. So one that is cut off from
 * the controllers alone learns that it is behind. While all controllers are away nothing changes,
 * and all go on.
 *
 * Pure: no clock, no I/O. Times are milliseconds of one monotonic clock. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum {
    DOUBT_BEHIND_MS = 700, /* to fetch a change that others have */
    DOUBT_ALONE_MS = 5000, /* without a controller and without most of the brokers */
    DOUBT_TOLD_MS = 6000,  /* what nobody has repeated for so long counts no more: controllers that
                              were restored from a backup begin with older versions */
    /* When a change is as old as this, every broker has it or knows that it has not. */
    DOUBT_SETTLED_MS = 1000,
};

struct doubt_versions {
    uint64_t rights, keys;
};

struct doubt {
    struct doubt_versions newest; /* that anybody has told */
    uint64_t told_ms;             /* when something newer than ours was told last */
    uint64_t behind_ms;           /* since when we have been behind; 0: we are not */
    uint64_t company_ms;          /* when a controller or most of the brokers were heard last */
    uint64_t controller_ms;       /* when a controller was */
};

void doubt_begin(struct doubt *doubt, uint64_t now_ms);
/* Somebody has `told`; we have `own`. */
void doubt_hear(struct doubt *doubt, uint64_t now_ms, const struct doubt_versions *told,
                const struct doubt_versions *own);
void doubt_meet(struct doubt *doubt, uint64_t now_ms, bool hears_controller,
                bool hears_most_brokers);

enum doubt_why { DOUBT_NONE, DOUBT_BEHIND, DOUBT_ALONE, DOUBT_OLD };

/* `life_ms`: how long rights are good without any controller. */
enum doubt_why doubt_why(const struct doubt *doubt, uint64_t now_ms,
                         const struct doubt_versions *own, uint64_t life_ms);
