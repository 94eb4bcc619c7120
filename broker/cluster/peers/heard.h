/* Which pings another broker has answered. Each says when it was sent, so that an answer counts
 * however long it took: a way there and back may take longer than the pause between two pings. Pure;
 * zeroed at first. */
#pragma once

#include <stdint.h>

enum { PINGS_KEPT = 32 };

struct pings {
    uint64_t sequence; /* of the newest */
    uint64_t sent_ms[PINGS_KEPT];
    uint32_t sent_us[PINGS_KEPT];       /* the low bits of a finer clock */
    uint32_t round_trip_us[PINGS_KEPT]; /* 0: not answered */
    uint64_t heard_ms;                  /* when the newest answered one was sent; 0: none was */
};

/* The next one, `pings->sequence + 1`, has been sent. */
void pings_sent(struct pings *pings, uint64_t now_ms, uint64_t clock_us);
void pings_answered(struct pings *pings, uint64_t sequence, uint64_t clock_us);
/* The shortest round trip of the last 16 pings, so a pause of either broker does not count as
 * distance. 0: fewer than half of them are answered. */
uint32_t pings_round_trip_us(const struct pings *pings);
