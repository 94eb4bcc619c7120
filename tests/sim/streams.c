/* The workload of weir-sim: producers and readers of streams (client.c). */
#include "tests/sim/world.h"

static void start(struct world *w)
{
    for (uint32_t i = 0; i < w->plan.clients; i++) {
        schedule(w, draw(w, 1, 50 * MS), (struct event){.type = EVENT_CLIENT, .a = i});
    }
}

static void probe(struct world *w, uint32_t shard)
{
    client_put(w, 0, shard);
}

static const char *unfinished(struct world *w)
{
    return clients_are_done(w) ? NULL : "I16: a client's operation is not answered";
}

const struct workload workload = {.program = "weir-sim",
                                  .start = start,
                                  .probe = probe,
                                  .unfinished = unfinished};
