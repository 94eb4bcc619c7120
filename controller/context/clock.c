/* The time that commands carry, and that deadlines are judged by. Cluster time in the rows only
 * rises: a controller whose clock is a year ahead, and that is active for a moment, must not move
 * it there, or keys would be destroyed and limits of a day would last for a year. So the clocks of
 * the brokers count as much as ours. */
#include <stdlib.h>

#include "controller/context/context.h"

enum { CLOCKS_MAX = 64 };

static const uint64_t alone_ms = 24ULL * 60 * 60 * 1000;

static int compare(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

uint64_t controller_clock_ms(const struct controller *c)
{
    uint64_t clock[CLOCKS_MAX] = {net_wall_ms()}, applied_ms = db_meta(c->db)->time_ms;
    size_t count = 1;
    for (size_t i = 0; i < c->liveness.count && count < CLOCKS_MAX; i++) {
        const struct client *client =
            c->liveness.broker[i].here ? c->liveness.broker[i].session : NULL;
        if (client != NULL && broker_wall_ms(client) != 0) {
            clock[count++] = broker_wall_ms(client);
        }
    }
    if (count == 1) { /* nobody has told yet: what is not far from what was is believed */
        /* A backup may have any age. The first entry after it dates the restore and gives it unused
         * epochs and IDs, before a broker can register. */
        bool is_first = applied_ms == 0 || db_is_to_be_renewed(c->db);
        bool is_believed = clock[0] >= applied_ms && (is_first || clock[0] - applied_ms < alone_ms);
        return is_believed ? clock[0] : applied_ms;
    }
    qsort(clock, count, sizeof(*clock), compare);
    return clock[(count - 1) / 2]; /* of two the earlier one */
}
