/* Spreads large replies over the turns of a loop. Copying, encoding and encrypting a hundred of them
 * in one turn would hold up heartbeats and replication for seconds. On the loop's thread. */
#pragma once

#include "proto/net/net.h"

enum {
    PACE_TURN_BYTES = 4 * 1024 * 1024, /* the reply that exceeds this is the last of its turn */
    PACE_SMALL_BYTES = 64 * 1024,      /* smaller replies need not wait */
};

/* False: this turn has had its share, or others wait already. */
bool pace_has_room(const struct net_loop *loop);
void pace_spend(struct net_loop *loop, size_t bytes);

/* Fires `work` when a turn has room, in the order of these calls. net_turn_cancel() withdraws it. */
void pace_wait(struct net_loop *loop, struct net_turn *work);
