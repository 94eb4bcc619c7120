/* The rule for a broker whose work does not spread over its event loops, by its metrics. */
#include <stdlib.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"

enum { LOOP_SATURATED_PERCENT = 90, LOOP_IDLE_PERCENT = 50 };

struct loop_loads {
    unsigned count, idle;
    unsigned busiest; /* its number, from 1 */
    double busiest_percent;
};

static struct loop_loads read_loop_loads(const char *metrics)
{
    struct loop_loads loads = {0};
    char loop[PROM_LABEL_BYTES];
    double ratio = 0;
    while (prom_next(&metrics, "weir_loop_busy_ratio", "loop", loop, &ratio)) {
        loads.count++;
        loads.idle += ratio * 100 < LOOP_IDLE_PERCENT;
        if (ratio * 100 > loads.busiest_percent) {
            loads.busiest_percent = ratio * 100;
            loads.busiest = (unsigned)strtoul(loop, NULL, 10);
        }
    }
    return loads;
}

/* Group N runs on loop N, so the loops above the number of groups only serve connections. */
static const char *way_to_spread(const struct loop_loads *loads, double groups)
{
    if (loads->busiest > groups) {
        return "a few connections bring most of its requests: have those clients open more";
    }
    if (groups < loads->count) {
        return "it has fewer groups than loops: raise groups-per-dir, restart one broker at a time, and run weirctl rebalance. A single busy shard also needs a split";
    }
    return "run weirctl rebalance. If weirctl top shows one busy shard, split it; if one client is busy, have it open more connections";
}

void judge_loops(struct judge *judge, const char *name, const char *metrics)
{
    const struct loop_loads loads = read_loop_loads(metrics);
    if (loads.busiest_percent >= LOOP_SATURATED_PERCENT && loads.idle > 0) {
        judge_add(
            judge, ABOUT(CODE(loop_saturated), "broker", name), WARNING,
            way_to_spread(&loads, prom_max(metrics, "weir_disk_groups")),
            "%s is limited by loop-%u, which uses %.0f %% of a core, while %u of its %u loops %s mostly idle",
            name, loads.busiest, loads.busiest_percent, loads.idle, loads.count,
            loads.idle == 1 ? "is" : "are");
    }
}
