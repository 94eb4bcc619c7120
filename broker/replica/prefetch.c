/* What the next step of a replica will touch. */
#include "base/prefetch.h"
#include "broker/replica/core.h"

void replica_prefetch(const struct replica *r, bool leads, unsigned depth)
{
    if (depth == 0) {
        PREFETCH_MEMBERS(r, log, report_pending);
        PREFETCH_MEMBERS(r, epoch, holes.count);
        PREFETCH_MEMBERS(r, granted, filling);
        if (leads) {
            PREFETCH_MEMBERS(r, epoch_base, member[1]);
            PREFETCH_MEMBERS(r, heir, third.group[0]);
        }
        return;
    }
    if (r->history.count > 0) {
        __builtin_prefetch(&r->history.pair[r->history.count - 1]);
    }
    __builtin_prefetch(r->writes.pending);
}
