#include "lib/archive/role.h"

#include "proto/schema/site_rules.h"

static const struct {
    Weir__Site__Fence fence;
    struct shown_role shown;
} site_roles[SITE_ROLES] = {
    [ROLE_PRIMARY] = {SITE_FENCE(OPEN), {"primary", SITE_ROLE(PRIMARY)}},
    [ROLE_STARTING] = {SITE_FENCE(STARTING), {"starting", SITE_ROLE(PRIMARY)}},
    [ROLE_BEHIND] = {SITE_FENCE(BEHIND), {"behind", SITE_ROLE(PRIMARY)}},
    [ROLE_PAUSING] = {SITE_FENCE(OPEN), {"primary", SITE_ROLE(PRIMARY)}},
    [ROLE_SWITCHING] = {SITE_FENCE(SWITCHING), {"switching", SITE_ROLE(PRIMARY)}},
    [ROLE_HANDED_OVER] = {SITE_FENCE(SWITCHING), {"switching", SITE_ROLE(PRIMARY)}},
    [ROLE_REPLACED] = {SITE_FENCE(REPLACED), {"replaced", SITE_ROLE(PRIMARY)}},
    [ROLE_RETURNING] = {SITE_FENCE(REPLACED), {"replaced", SITE_ROLE(PRIMARY)}},
    [ROLE_STANDBY] = {SITE_FENCE(STANDBY), {"standby", SITE_ROLE(STANDBY)}},
    [ROLE_TAKING_OVER] = {SITE_FENCE(STANDBY), {"taking over", SITE_ROLE(TAKING_OVER)}},
    [ROLE_ENTERING_DRILL] = {SITE_FENCE(STANDBY), {"drill", SITE_ROLE(DRILL)}},
    [ROLE_DRILL] = {SITE_FENCE(DRILL), {"drill", SITE_ROLE(DRILL)}},
    [ROLE_LEAVING_DRILL] = {SITE_FENCE(DRILL), {"drill", SITE_ROLE(DRILL)}},
};

enum site_role site_role(const Weir__Site *site)
{
    if (site == NULL) {
        return ROLE_PRIMARY;
    }
    Weir__SiteHandover__Stage stage =
        site->handover != NULL ? site->handover->stage : SITE_HANDOVER(NONE);
    switch ((int)site->fence) {
    case SITE_FENCE(OPEN):
        return stage == SITE_HANDOVER(PAUSING) ? ROLE_PAUSING : ROLE_PRIMARY;
    case SITE_FENCE(STARTING):
        return ROLE_STARTING;
    case SITE_FENCE(SWITCHING):
        return stage == SITE_HANDOVER(HANDED) ? ROLE_HANDED_OVER : ROLE_SWITCHING;
    case SITE_FENCE(REPLACED):
        return site->next != NULL ? ROLE_RETURNING : ROLE_REPLACED;
    case SITE_FENCE(STANDBY):
        return site->next == NULL                         ? ROLE_STANDBY
               : site->next->kind == START_KIND(TAKEOVER) ? ROLE_TAKING_OVER
                                                          : ROLE_ENTERING_DRILL;
    case SITE_FENCE(DRILL):
        return site->next != NULL ? ROLE_LEAVING_DRILL : ROLE_DRILL;
    default:
        return ROLE_BEHIND;
    }
}

Weir__Site__Fence site_role_fence(enum site_role role)
{
    return site_roles[role].fence;
}

struct shown_role site_shown_role(const Weir__Site *site, const Weir__ArchiveSettings *archive)
{
    enum site_role role = site_role(site);
    if (site_roles[role].fence == SITE_FENCE(OPEN) && site_is_unconfirmed(site, archive)) {
        return (struct shown_role){"restored", SITE_ROLE(PRIMARY)};
    }
    bool takes_over = role == ROLE_LEAVING_DRILL && site->next->then_takes_over;
    return site_roles[takes_over ? ROLE_TAKING_OVER : role].shown;
}
