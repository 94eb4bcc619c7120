/* The fence (docs/internals/archive.md, A41). A fenced cluster acknowledges no write, delivers nothing and
 * deletes nothing. It can still be read. Pure. */
#pragma once

#include <stdbool.h>

#include "proto/schema/metadata.pb-c.h"

#define SITE_FENCE(name) WEIR__SITE__FENCE__##name
#define SITE_STAGE(name) WEIR__SITE__STAGE__##name

/* `settings` may be NULL. */
static inline Weir__Site__Fence site_fence(const Weir__ClusterSettings *settings)
{
    return settings == NULL || settings->site == NULL ? SITE_FENCE(OPEN) : settings->site->fence;
}

static inline bool site_is_replaced(const Weir__ClusterSettings *settings)
{
    return site_fence(settings) == SITE_FENCE(REPLACED);
}

/* What a refused request is told. NULL: the cluster is not fenced. */
static inline const char *site_fence_text(Weir__Site__Fence fence)
{
    switch ((int)fence) {
    case SITE_FENCE(OPEN):
        return NULL;
    case SITE_FENCE(STARTING):
        return "the cluster has restarted, and first checks that no restored cluster has replaced it";
    case SITE_FENCE(BEHIND):
        return "the archive is further behind than its --max-behind allows: see weirctl archive status";
    case SITE_FENCE(REPLACED):
        return "this cluster was replaced by one that was restored from its archive: use that cluster";
    default:
        return "the cluster is fenced: see weirctl health";
    }
}

static inline const char *site_refusal(const Weir__ClusterSettings *settings)
{
    return site_fence_text(site_fence(settings));
}

/* The cluster has not yet seen which claims were made before it began to use this store. */
static inline bool site_is_new(const Weir__ClusterSettings *settings)
{
    return settings->site != NULL ? settings->site->line == 0
                                  : settings->archive != NULL && settings->archive->is_from_archive;
}

/* Its adoption cannot end any more. */
static inline bool site_has_claimed(const Weir__ClusterSettings *settings)
{
    return settings->site != NULL && settings->site->stage == SITE_STAGE(FINAL);
}
