/* A cut is a moment that the store has completely: all logs are uploaded up to it, and a stored state
 * has every earlier change of streams, queues, topics, keys and permissions. A restore takes Weir's
 * own logs only up to a cut (docs/internals/archive.md). Times are cluster time. */
#pragma once

#include <stdint.h>

enum {
    ARCHIVE_CUTS_MAX = 256,   /* one for each old line that workers read */
    ARCHIVE_STUCK_MS = 10000, /* a shard holds cuts back for at most so long */
};

/* For how long the store has states (A16). The objects that one reaches stay for `keep` after it, and a
 * restore needs some of that time. */
static inline uint64_t archive_state_life_ms(uint64_t keep_ms)
{
    enum { MARGIN_MS = 2 * 3600 * 1000 };
    return keep_ms > 2 * (uint64_t)MARGIN_MS ? keep_ms - MARGIN_MS : keep_ms / 2;
}

/* What a line has of Weir's own logs after this time was given up by a restore. */
struct archive_cut {
    uint64_t line, time_ms;
};
