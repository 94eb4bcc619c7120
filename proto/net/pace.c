#include "proto/net/pace.h"

#include "proto/net/loop.h"

bool pace_has_room(const struct net_loop *loop)
{
    return loop->paced_bytes < PACE_TURN_BYTES && list_empty(&loop->paced);
}

void pace_spend(struct net_loop *loop, size_t bytes)
{
    loop->paced_bytes += bytes;
}

void pace_wait(struct net_loop *loop, struct net_turn *work)
{
    CHECK_HOME(loop->home);
    list_push(&loop->paced, &work->node);
}

void pace_end_turn(struct net_loop *loop)
{
    while (loop->paced_bytes < PACE_TURN_BYTES && !list_empty(&loop->paced)) {
        struct net_turn *work = CONTAINER_OF(list_pop(&loop->paced), struct net_turn, node);
        work->fire(work);
    }
    loop->paced_bytes = 0;
}
