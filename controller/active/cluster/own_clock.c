/* A controller whose clock is far from the brokers' hands over to another one. It would reject
 * certificates as expired or not yet valid, and so lock out every client that connects. */
#include <stdlib.h>

#include "base/trace.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"

enum {
    EVERY_MS = 1000,
    CLOCK_MS = 2000, /* how far the clocks of half of the brokers may be off */
    FAR_MS = 5 * 60 * 1000,
    AGAIN_MS = 10 * 60 * 1000, /* all controllers may be wrong, and one has to stay */
};

/* Kept while another controller is active. */
struct own_clock {
    uint64_t stays_until_ms;
};

bool expiry_clock_is_confirmed(const struct controller *c, uint64_t wall_ms)
{
    size_t here = 0, agree = 0;
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        if (client->broker != 0) {
            uint64_t now = broker_wall_ms(client);
            uint64_t off = now > wall_ms ? now - wall_ms : wall_ms - now;
            here++;
            agree += now != 0 && off <= CLOCK_MS;
        }
    }
    return agree > 0 && 2 * agree >= here;
}

static uint64_t tick(struct controller *c)
{
    struct own_clock *own = duty_state(c, DUTY_OWN_CLOCK);
    uint64_t cluster_ms = controller_clock_ms(c), now_ms = controller_now(c);
    long long offset_ms = (long long)(net_wall_ms() - cluster_ms);
    if (llabs(offset_ms) > FAR_MS && now_ms >= own->stays_until_ms &&
        expiry_clock_is_confirmed(c, cluster_ms) && controller_yield(c)) {
        own->stays_until_ms = now_ms + AGAIN_MS;
        trace(TRACE_ERROR, "controller",
              "the clock of this machine is off by %lld ms from the brokers': another controller "
              "takes over. Set the clock",
              offset_ms);
    }
    return now_ms + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + EVERY_MS;
}

const struct duty own_clock_duty = {
    .state_bytes = sizeof(struct own_clock),
    .begin = begin,
    .tick = tick,
};
