/* How far a FIFO topic's stream has the messages of its entrance. An entrance that was rolled back
 * uses its numbers again, with later times (docs/decisions/0124-cursors-beyond-the-end.md). Pure. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

struct relay_mark {
    uint64_t number;
    uint64_t newest_ms; /* no message up to that number was sent later; 0: not known */
};

/* A put's token, part of the format `topic`: the number, little-endian, one of these, and the time
 * in seven bytes, which release 1.0 ignores and leaves zero. */
enum { TOKEN_GOES_ON = 1, TOKEN_ENDED = 2 };

static inline void relay_mark_write(struct relay_mark mark, uint8_t kind, uint8_t *token)
{
    put_u64(token, mark.number);
    put_u64(token + 8, mark.newest_ms << 8 | kind);
}

/* The later of `mark` and the token's. The number goes back only if both have a time. */
static inline struct relay_mark relay_mark_advance(struct relay_mark mark, const uint8_t *token)
{
    const struct relay_mark other = {get_u64(token), get_u64(token + 8) >> 8};
    bool has_later_time = mark.newest_ms != 0 && other.newest_ms > mark.newest_ms;
    return other.number > mark.number || has_later_time ? other : mark;
}

static inline bool relay_mark_covers(struct relay_mark mark, uint64_t number, uint64_t sent_ms)
{
    return number <= mark.number && (mark.newest_ms == 0 || sent_ms <= mark.newest_ms);
}
