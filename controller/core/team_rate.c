#include "controller/core/team_rate.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"

/* The rest is divided equally, so that no loop has nothing. */
static const double by_demand_max = 0.98;

void team_rate_release(struct team_rate *rate)
{
    free(rate->loads);
    *rate = (struct team_rate){0};
}

static bool is_current(const struct team_load *load, uint64_t now_ms)
{
    return now_ms < load->at_ms + TEAM_RATE_LIFE_MS;
}

void team_rate_report(struct team_rate *rate, struct team_load load)
{
    size_t kept = 0;
    for (size_t i = 0; i < rate->count; i++) {
        if (rate->loads[i].loop != load.loop && is_current(&rate->loads[i], load.at_ms)) {
            rate->loads[kept++] = rate->loads[i];
        }
    }
    rate->count = kept;
    if ((load.write_bytes > 0 || load.owed_bytes > 0) &&
        ARRAY_ROOM(rate->loads, rate->count, rate->capacity)) {
        rate->loads[rate->count++] = load;
    }
}

uint64_t team_rate_total(const struct team_rate *rate, uint64_t now_ms)
{
    uint64_t total = 0;
    for (size_t i = 0; i < rate->count; i++) {
        total += is_current(&rate->loads[i], now_ms) ? rate->loads[i].write_bytes : 0;
    }
    return total;
}

/* A loop asks for twice what it has taken, and for what it owes, up to one quota. With 10 % at one
 * loop and a flood at another, the first gets 7 %, so that its debt and with it its share grow. */
double team_rate_share(const struct team_rate *rate, uint64_t now_ms, uint64_t loop, uint64_t quota,
                       uint32_t all_loops)
{
    double own = 0, all = 0;
    for (size_t i = 0; quota != 0 && i < rate->count; i++) {
        const struct team_load *load = &rate->loads[i];
        if (is_current(load, now_ms)) {
            double demand =
                (double)(2 * load->write_bytes + min_u64(load->owed_bytes, quota)) / (double)quota;
            own = load->loop == loop ? demand : own;
            all += demand;
        }
    }
    double by_demand = all < by_demand_max ? all : by_demand_max;
    return (own > 0 ? by_demand * own / all : 0) +
           (1 - by_demand) / (double)max_u64(max_u64(all_loops, rate->count), 1);
}
