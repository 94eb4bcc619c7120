/* The pure part of route.c: how long it is worth waiting for a broker's answer.
 *
 * A broker that is cut off does not answer and says nothing of it. What was asked of it is sent
 * again as soon as somebody else leads the shard: the same bytes with the same token, so that it is
 * stored once (docs/internals/moves.md). And where all other brokers are silent while the
 * controllers suppose them alive, it is this one that is cut off: a client that is told so goes to
 * another, one that waits here waits for nothing.
 *
 * A read that any replica can serve soon leaves a silent broker, but waits for a busy one: repeating
 * it would add to the load that made it slow, and count twice towards the shard's read limit. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum {
    ATTEMPT_LOOK_MS = 100,     /* between two looks at an attempt under way */
    ATTEMPT_CUT_OFF_MS = 1500, /* a broker that hears nobody tries for so long */
    ATTEMPT_ROUND = 6,         /* attempts in which every replica of a shard was asked */
    ATTEMPT_TIMEOUT_MS = 2000, /* of a call that only the leader can serve */
    ATTEMPT_SILENT_MS = 700,   /* a read waits so long for a silent broker */
};

struct attempt {
    uint32_t asked, asked_epoch; /* the broker, and the shard's epoch in the image of that moment */
    uint32_t leader, epoch;      /* in the image of now; leader 0: nobody is known */
    uint32_t attempts;           /* this one included */
    uint64_t since_ms;           /* the first of them began so long ago */
    uint64_t age_ms;             /* this one began so long ago */
    uint32_t patience_ms;        /* it may take at least so long */
    bool is_silent;              /* the broker that was asked */
    bool any_replica;            /* others may answer, too */
    bool cut_off;                /* all living brokers are silent */
};

enum attempt_next { ATTEMPT_WAIT, ATTEMPT_AGAIN, ATTEMPT_OVER };

/* How long an attempt at another broker may take, `left_ms` before the call's deadline. Never 0. */
uint32_t attempt_timeout_ms(uint64_t left_ms, uint32_t patience_ms, bool any_replica);

/* What to do with an attempt that has not been answered yet. */
enum attempt_next attempt_judge(const struct attempt *attempt);

/* Between attempts: whether another one would be in vain. */
bool attempt_is_vain(const struct attempt *attempt);
