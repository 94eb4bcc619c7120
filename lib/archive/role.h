/* A site's role: what its fence, its switch and its next start mean together. The role is not stored.
 * controller/core/site changes it. Pure; `site` and `archive` may be NULL, and texts are static. */
#pragma once

#include "proto/schema/archive.pb-c.h"

enum site_role {
    ROLE_NONE,           /* no site has it */
    ROLE_PRIMARY,        /* it takes writes, as does any cluster without an archive */
    ROLE_STARTING,       /* all brokers have restarted, and it has not looked at the claims since */
    ROLE_BEHIND,         /* its archive is further behind than --max-behind */
    ROLE_PAUSING,        /* a switch has begun, and it still takes writes */
    ROLE_SWITCHING,      /* the switch has stopped the writes, and can still fail */
    ROLE_HANDED_OVER,    /* the switch is past its point of no return */
    ROLE_REPLACED,       /* it has seen a higher claim */
    ROLE_RETURNING,      /* it is replaced, and about to start over as a standby */
    ROLE_STANDBY,        /* it is empty, and follows the primary's archive */
    ROLE_TAKING_OVER,    /* a standby that is about to start over as the primary */
    ROLE_ENTERING_DRILL, /* a standby that is about to start over in a drill */
    ROLE_DRILL,          /* it has restored the archive, behind a fence */
    ROLE_LEAVING_DRILL,  /* a drill that is about to start over as a standby */
    SITE_ROLES,
};

enum site_role site_role(const Weir__Site *site);
Weir__Site__Fence site_role_fence(enum site_role role);

/* The role that people see, which tells fewer apart. */
struct shown_role {
    const char *name;                /* at the site itself, such as "taking over" */
    Weir__SiteReport__Role reported; /* to other sites */
};

struct shown_role site_shown_role(const Weir__Site *site, const Weir__ArchiveSettings *archive);
