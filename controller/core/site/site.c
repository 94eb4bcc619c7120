#include "controller/core/site/site.h"

#include "base/check.h"
#include "lib/archive/mutant.h"
#include "proto/schema/site_rules.h"

#define IN(role) (1U << ROLE_##role)

/* A switch fails before its site restarts, falls behind or is replaced. A site that starts over gets new
 * metadata, which begin as PRIMARY. */
static const struct site_transition {
    unsigned from;
    enum site_event event;
    enum site_role to;
} site_transitions[] = {
    {~0U, SITE_RESET, ROLE_PRIMARY},
    {IN(PRIMARY), SITE_RESTARTS, ROLE_STARTING},
    {IN(PRIMARY) | IN(STARTING), SITE_FALLS_BEHIND, ROLE_BEHIND},
    {IN(STARTING) | IN(BEHIND), SITE_OPENS, ROLE_PRIMARY},

    {IN(PRIMARY), SITE_SWITCH_BEGINS, ROLE_PAUSING},
    {IN(PAUSING) | IN(SWITCHING), SITE_SWITCH_GOES_ON, ROLE_SWITCHING},
    {IN(PAUSING) | IN(SWITCHING), SITE_SWITCH_FAILS, ROLE_PRIMARY},
    {IN(SWITCHING), SITE_SWITCH_ENDS, ROLE_HANDED_OVER},

    {IN(PRIMARY) | IN(STARTING) | IN(BEHIND) | IN(HANDED_OVER) | IN(DRILL), SITE_SEES_CLAIM,
     ROLE_REPLACED},
    {IN(LEAVING_DRILL), SITE_SEES_CLAIM, ROLE_RETURNING},
    {IN(REPLACED) | IN(RETURNING), SITE_ASKED_TO_FOLLOW, ROLE_RETURNING},

    {IN(PRIMARY) | IN(STANDBY) | IN(TAKING_OVER) | IN(ENTERING_DRILL), SITE_FOLLOWS, ROLE_STANDBY},
    {IN(STANDBY) | IN(TAKING_OVER) | IN(ENTERING_DRILL), SITE_ASKED_TO_TAKE_OVER, ROLE_TAKING_OVER},
    {IN(PRIMARY), SITE_RESTORED_FOR_TAKEOVER, ROLE_PRIMARY},

    {IN(STANDBY) | IN(TAKING_OVER) | IN(ENTERING_DRILL), SITE_ASKED_TO_DRILL, ROLE_ENTERING_DRILL},
    {IN(PRIMARY), SITE_RESTORED_FOR_DRILL, ROLE_DRILL},
    {IN(DRILL) | IN(LEAVING_DRILL), SITE_ASKED_TO_FOLLOW, ROLE_LEAVING_DRILL},
};

static void site_check(const Weir__Site *site)
{
    unsigned role = 1U << site_role(site);
    const Weir__SiteHandover *handover = site->handover;
    Weir__SiteHandover__Stage stage = handover != NULL ? handover->stage : SITE_HANDOVER(NONE);
    bool is_handed = stage == SITE_HANDOVER(HANDED);
    bool is_leaving = site->next != NULL && site->next->kind == START_KIND(FOLLOW);
    unsigned replaced = IN(REPLACED) | IN(RETURNING), drills = IN(DRILL) | IN(LEAVING_DRILL);
    unsigned standbys = IN(STANDBY) | IN(TAKING_OVER) | IN(ENTERING_DRILL);

    CHECK((stage == SITE_HANDOVER(PAUSING)) == (role == IN(PAUSING)));
    CHECK((stage > SITE_HANDOVER(PAUSING) && !is_handed) == (role == IN(SWITCHING)));
    CHECK(!is_handed || (role & (IN(HANDED_OVER) | replaced)) != 0);
    CHECK(is_leaving == ((role & (IN(RETURNING) | IN(LEAVING_DRILL))) != 0));
    CHECK(site->next == NULL || is_leaving || (role & standbys) != 0);
    CHECK(site->home != NULL || (role & (standbys | drills)) == 0);
    CHECK(!site->lacks_ends || (role & replaced) != 0);
}

enum site_role site_role_after(const Weir__Site *site, enum site_event event)
{
    enum site_role role = site_role(site);
    if (site != NULL &&
        event != SITE_RESET) { /* a restored state has the start of other machines */
        site_check(site);
        /* A71: nothing takes back a start that is decided, or whose claim may be in the store. */
        if (site_start_is_binding(site->next) && event != SITE_SEES_CLAIM &&
            !ARCHIVE_MUTANT(START_TAKEN_BACK)) {
            return ROLE_NONE;
        }
    }
    if (ARCHIVE_MUTANT(DRILL_UNFENCED) && event == SITE_RESTORED_FOR_DRILL) {
        return ROLE_PRIMARY;
    }
    if (ARCHIVE_MUTANT(PRIMARY_RETURNS) && event == SITE_ASKED_TO_FOLLOW && role == ROLE_PRIMARY) {
        return ROLE_RETURNING;
    }
    for (size_t i = 0; i < sizeof(site_transitions) / sizeof(site_transitions[0]); i++) {
        if (site_transitions[i].event == event && (site_transitions[i].from & 1U << role) != 0) {
            return site_transitions[i].to;
        }
    }
    return ROLE_NONE;
}

void site_store_role(Weir__Site *site, enum site_role role)
{
    site->fence = site_role_fence(role);
    CHECK(site_role(site) == role);
    site_check(site);
}
