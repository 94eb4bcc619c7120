/* All interleavings of workers, crashes, frozen workers that go on, requests that arrive late, a
 * change of the definition, a move to it and a rewind, for three records: the real core decides what each worker
 * does, and after every step each record below the checkpoint must be in exactly one object. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Rules that are in the shell, not in the core, taken out one at a time. */
enum search_without {
    SEARCH_ALL_RULES,
    SEARCH_RANDOM_NAMES,       /* W3: names that follow from who writes */
    SEARCH_NAMES_WITH_END,     /* W3: ... and from where the window ends */
    SEARCH_NOT_ACKNOWLEDGED,   /* W4: the checkpoint moves when everything is sent */
    SEARCH_REWOUND_SAME_NAMES, /* W7 */
    SEARCH_MOVE_NOT_STORED,    /* W9: a window moves without a durable note */
    SEARCH_MOVE_NOT_CHECKED,   /* W9: ... although the old target may have a part of it */
    SEARCH_REPAIRED_EARLY,     /* the old target accepts a stale write after the move */
};

struct search_result {
    size_t states;
    bool broken;
    char path[2000]; /* what led to it */
};

struct search_bounds {
    unsigned records, workers, updates, rewinds;
    bool first_wins; /* the store refuses what is there already (If-None-Match) */
    bool outage; /* the first version's target rejects writes for a while, so that windows move */
    enum search_without without;
};

struct search_result search_run(const struct search_bounds *bounds);
