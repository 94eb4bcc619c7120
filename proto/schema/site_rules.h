/* The fence (docs/internals/archive.md, A41). A fenced cluster acknowledges no write, delivers nothing and
 * deletes nothing. It can still be read. Pure. */
#pragma once

#include <stdbool.h>

#include "proto/schema/metadata.pb-c.h"

/* The obstacle in the report of a standby with too few brokers. `site follow` waits longer for it. */
#define SITE_LACKS_BROKERS "fewer than three of its brokers run"

#define SITE_FENCE(name)    WEIR__SITE__FENCE__##name
#define SITE_STAGE(name)    WEIR__SITE__STAGE__##name
#define START_KIND(name)    WEIR__SITE_START__KIND__##name
#define START_STEP(name)    WEIR__SITE_START__STEP__##name
#define SITE_ROLE(name)     WEIR__SITE_REPORT__ROLE__##name
#define SITE_HANDOVER(name) WEIR__SITE_HANDOVER__STAGE__##name

/* `settings` may be NULL. */
static inline Weir__Site__Fence site_fence(const Weir__ClusterSettings *settings)
{
    return settings == NULL || settings->site == NULL ? SITE_FENCE(OPEN) : settings->site->fence;
}

static inline bool site_is_replaced(const Weir__ClusterSettings *settings)
{
    return site_fence(settings) == SITE_FENCE(REPLACED);
}

/* It is a standby, perhaps in a drill, and serves only administrators. */
static inline bool site_is_standby(const Weir__ClusterSettings *settings)
{
    return site_fence(settings) == SITE_FENCE(STANDBY) || site_fence(settings) == SITE_FENCE(DRILL);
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
    case SITE_FENCE(STANDBY):
        return "this cluster is a standby: use the primary, or see weirctl site takeover";
    case SITE_FENCE(DRILL):
        return "this cluster is a standby in a drill, which only administrators can read: use the primary";
    case SITE_FENCE(SWITCHING):
        return "the cluster is switching to its standby site: retry";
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

/* The start can no longer be cancelled: it is decided, or its claim may be in the store. `next` may be NULL. */
static inline bool site_start_is_binding(const Weir__SiteStart *next)
{
    return next != NULL &&
           (next->step == START_STEP(DECIDED) ||
            (next->kind == START_KIND(TAKEOVER) && next->step != START_STEP(ASKED)));
}

/* It has taken over, and has not yet made the claim that says where its shards have resumed. */
static inline bool site_is_taking_over(const Weir__ClusterSettings *settings)
{
    const Weir__Site *site = settings->site;
    return site != NULL && site->began != NULL && site->began->kind == START_KIND(TAKEOVER) &&
           site->stage == SITE_STAGE(FINAL) && site->number == site->began->claim_number &&
           site->fence != SITE_FENCE(REPLACED) && settings->archive != NULL;
}

/* It was restored as a whole, and has not replaced the original: it may be a drill. Both may be NULL. */
static inline bool site_is_unconfirmed(const Weir__Site *site, const Weir__ArchiveSettings *archive)
{
    if (site != NULL && site->line != 0) {
        return site->is_restored && site->stage != SITE_STAGE(FINAL);
    }
    return archive != NULL && archive->is_from_archive && archive->n_old_lines > 0 &&
           !archive->owns_old_lines;
}

/* ---- a planned switch (lib/archive/handover.h). `settings` may be NULL ---- */

/* NULL: none is under way or done. */
static inline const Weir__SiteHandover *site_handover(const Weir__ClusterSettings *settings)
{
    const Weir__SiteHandover *last =
        settings != NULL && settings->site != NULL ? settings->site->handover : NULL;
    return last != NULL && last->stage != SITE_HANDOVER(NONE) ? last : NULL;
}

static inline bool site_handover_has_reached(const Weir__ClusterSettings *settings,
                                             Weir__SiteHandover__Stage stage)
{
    return site_handover(settings) != NULL && site_handover(settings)->stage >= stage;
}

/* The store has everything that this cluster has ever acknowledged, and the cluster stays fenced. */
static inline bool site_was_handed_over(const Weir__ClusterSettings *settings)
{
    return site_handover_has_reached(settings, SITE_HANDOVER(HANDED));
}

/* The id of the handover from whose final state this cluster was restored, or 0. */
static inline uint64_t site_arrival(const Weir__ClusterSettings *settings)
{
    return settings != NULL && settings->site != NULL ? settings->site->arrival : 0;
}

/* And that handover has succeeded, so the cluster goes on exactly where the primary has stopped. */
static inline bool site_has_arrived(const Weir__ClusterSettings *settings)
{
    return site_arrival(settings) != 0 && settings->site->has_arrived;
}

/* An empty standby knows no access key, and must not call one wrong: its client would give up. */
static inline bool site_lacks_keys(const Weir__ClusterSettings *settings)
{
    return site_fence(settings) == SITE_FENCE(STANDBY);
}

/* Clients that name several sites are to use another one. */
static inline bool site_is_secondary(const Weir__ClusterSettings *settings)
{
    return site_is_replaced(settings) || site_is_standby(settings) ||
           site_was_handed_over(settings);
}
