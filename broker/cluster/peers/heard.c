#include "broker/cluster/peers/heard.h"

enum { PINGS_MEASURED = 16 };

void pings_sent(struct pings *pings, uint64_t now_ms, uint64_t clock_us)
{
    pings->sequence++;
    pings->sent_ms[pings->sequence % PINGS_KEPT] = now_ms;
    pings->sent_us[pings->sequence % PINGS_KEPT] = (uint32_t)clock_us;
    pings->round_trip_us[pings->sequence % PINGS_KEPT] = 0;
}

void pings_answered(struct pings *pings, uint64_t sequence, uint64_t clock_us)
{
    if (sequence == 0 || sequence > pings->sequence || pings->sequence - sequence >= PINGS_KEPT) {
        return; /* of an earlier boot, or too old to say anything */
    }
    uint64_t sent_ms = pings->sent_ms[sequence % PINGS_KEPT];
    pings->heard_ms = sent_ms > pings->heard_ms ? sent_ms : pings->heard_ms;
    uint32_t took_us = (uint32_t)clock_us - pings->sent_us[sequence % PINGS_KEPT];
    pings->round_trip_us[sequence % PINGS_KEPT] = took_us > 0 ? took_us : 1;
}

uint32_t pings_round_trip_us(const struct pings *pings)
{
    uint32_t shortest_us = UINT32_MAX, answered = 0;
    for (uint64_t age = 0; age < PINGS_MEASURED && age < pings->sequence; age++) {
        uint32_t took_us = pings->round_trip_us[(pings->sequence - age) % PINGS_KEPT];
        answered += took_us != 0;
        shortest_us = took_us != 0 && took_us < shortest_us ? took_us : shortest_us;
    }
    return answered >= PINGS_MEASURED / 2 ? shortest_us : 0;
}
