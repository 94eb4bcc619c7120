/* The site's state machine: which event takes a site from one role to the next, and the steps by which it
 * starts over (docs/internals/archive.md, "Roles", and A70 to A75). Pure. A command does this:
 *
 *     enum site_role role = site_role_after(site, SITE_ASKED_TO_DRILL);
 *     if (role != ROLE_NONE) {
 *         site->next = start;
 *         site_store_role(site, role);
 *     } */
#pragma once

#include <stdbool.h>

#include "lib/archive/role.h"

/* ---- site.c ---- */

enum site_event {
    SITE_RESET,    /* its archive moves or is removed, or its state is restored as a whole */
    SITE_RESTARTS, /* all brokers */
    SITE_OPENS,    /* the reason for STARTING or BEHIND is gone */
    SITE_FALLS_BEHIND,
    SITE_SEES_CLAIM, /* a higher one */
    SITE_SWITCH_BEGINS,
    SITE_SWITCH_GOES_ON, /* to any stage but the last */
    SITE_SWITCH_ENDS,
    SITE_SWITCH_FAILS,
    SITE_FOLLOWS, /* only without an archive */
    SITE_ASKED_TO_TAKE_OVER,
    SITE_ASKED_TO_DRILL,
    SITE_ASKED_TO_FOLLOW,
    SITE_RESTORED_FOR_TAKEOVER, /* these two: in the new metadata, after SITE_RESET */
    SITE_RESTORED_FOR_DRILL,
};

/* ROLE_NONE: the event changes nothing, as when a command arrives late or twice. `site` may be NULL. */
enum site_role site_role_after(const Weir__Site *site, enum site_event event);
/* Stores the role's fence; nothing else assigns it. The caller has stored the switch or the start that
 * belongs to the role. CHECKs that, and the invariants. */
void site_store_role(Weir__Site *site, enum site_role role);

/* ---- fence.c ---- */

/* What an active controller knows. Times are in ms of one steady clock. */
struct site_sight {
    uint64_t began_ms;  /* when it became active */
    uint64_t fenced_ms; /* when the fence last changed, or began_ms */
    uint64_t
        looked_ms; /* when the last look began that found no claim which replaces the cluster */
    uint64_t timely_ms; /* when the cluster was last within its limit */
    bool has_looked;    /* such a look has begun since fenced_ms */
};

/* A42, A44: the fence that a primary should have now. It waits `starting_ms` for the first look after
 * a restart, and a restore would lose the last `unsaved_ms`. Updates `timely_ms`. */
Weir__Site__Fence site_fence_wanted(const Weir__ClusterSettings *settings, struct site_sight *sight,
                                    uint64_t now_ms, uint64_t starting_ms, uint64_t unsaved_ms);

/* ---- start.c ---- */

enum { SITE_GIVEN_UP_MAX = 16 };

/* A70: why a standby with so many living brokers could not take over, or "". `survey` is NULL if none
 * is recent. The text is static, or borrowed from the survey. */
const char *site_obstacle(const Weir__SiteSurvey *survey, uint32_t brokers);
/* A73: the number of a takeover's first claim, when the store's highest has that one. */
uint64_t site_claim_number(uint64_t highest_number);
/* A71: whether the start is to be decided, when so many of all `members` have stored its state. Learners
 * count, since the new log makes them vote. */
bool site_start_is_stored(uint32_t stored, uint32_t members);
/* A71: whether `step` may replace `next`, which may be NULL. A state can be chosen again until it is decided. */
bool site_start_may_advance(const Weir__SiteStart *next, const Weir__SiteStart *step);

struct site_given_up {
    Weir__GivenUp newest, *list[SITE_GIVEN_UP_MAX];
};

/* A72, A74: adds to `home` what the site leaves behind when it starts over: its origin, and a drill's line.
 * `home` then borrows from `room` and the settings. */
void site_give_up(const Weir__ClusterSettings *settings, struct site_given_up *room,
                  Weir__SiteHome *home);
