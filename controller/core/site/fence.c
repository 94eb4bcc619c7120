#include "base/minmax.h"
#include "controller/core/site/site.h"
#include "lib/archive/ready.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/site_rules.h"

enum {
    BEHIND_FOR_MS = 2000,    /* the lag can seem greater for a moment, when workers come or go */
    BEHIND_GRACE_MS = 10000, /* and for longer, to a controller that has just become active */
};

Weir__Site__Fence site_fence_wanted(const Weir__ClusterSettings *settings, struct site_sight *sight,
                                    uint64_t now_ms, uint64_t starting_ms, uint64_t unsaved_ms)
{
    const Weir__ArchiveSettings *archive = settings->archive;
    uint64_t limit_ms = standby_cut_off_ms(archive, settings->site->services);
    if (site_fence(settings) == SITE_FENCE(STARTING)) {
        return sight->has_looked                         ? SITE_FENCE(OPEN)
               : now_ms < sight->fenced_ms + starting_ms ? SITE_FENCE(STARTING)
               : limit_ms != 0                           ? SITE_FENCE(BEHIND)
                                                         : SITE_FENCE(OPEN);
    }
    if (limit_ms == 0) {
        sight->timely_ms = now_ms;
        return SITE_FENCE(OPEN);
    }
    /* By default only the looks count, so that one stuck shard does not stop the cluster. */
    uint64_t behind_ms =
        max_u64(now_ms - sight->looked_ms, archive_max_behind_ms(archive) != 0 ? unsaved_ms : 0);
    if (site_fence(settings) == SITE_FENCE(BEHIND)) {
        return sight->has_looked && behind_ms + archive->lag_ms / 2 < limit_ms ? SITE_FENCE(OPEN)
                                                                               : SITE_FENCE(BEHIND);
    }
    sight->timely_ms = behind_ms <= limit_ms ? now_ms : sight->timely_ms;
    return now_ms > max_u64(sight->timely_ms + BEHIND_FOR_MS, sight->began_ms + BEHIND_GRACE_MS)
               ? SITE_FENCE(BEHIND)
               : SITE_FENCE(OPEN);
}
