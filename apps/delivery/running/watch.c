/* Lets a destination look for records that its target has lost. */
#include "apps/delivery/running/running.h"
#include "apps/delivery/transfer/destination.h"
#include "base/clock.h"

enum { WATCH_MS = 5000 };

void lane_watch_target(struct lane *lane, struct sink *sink)
{
    struct worker *worker = lane->delivery->worker;
    struct plan *plan = plan_keep(lane->newest);
    (void)pthread_mutex_unlock(&lane->lock);
    struct place *place = place_find(worker, plan->spec.own_target, plan->spec.target);
    if (place != NULL && destination_of(worker, place)->watch != NULL &&
        is_lease_held(lane->lease)) {
        const struct destination_trial with = {
            .worker = worker, .sink = sink, .plan = plan, .place = place};
        destination_of(worker, place)->watch(&with, lane);
    }
    place_drop(place);
    plan_drop(plan);
    lane->watch_due_ms = clock_steady_ms() + WATCH_MS;
    (void)pthread_mutex_lock(&lane->lock);
}
