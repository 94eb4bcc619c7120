/* This cluster among others that share its archive: claims, standbys, takeovers and switches
 * (docs/internals/archive.md).
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"
#include "proto/schema/site_rules.h"

#define SITE_ACTION(name) WEIR__CMD_SITE__ACTION__##name

/* A40: the adoption is to stop the other restored clusters that are seen to run. */
void archive_override_others(struct controller *c);

/* A worker's struct rest_report (lib/delivery/spec/rest.h). */
void site_switch_take_rest(struct controller *c, struct bytes body);
/* A worker's heartbeat (lib/delivery/spec/heartbeat.h). */
void site_take_heartbeat(struct controller *c, struct bytes body);

/* The id under which health reports what came back empty. */
#define SITE_LOSS_ID "restore"

/* Whether health is to report what came back empty, if anything did. */
bool site_loss_is_open(const struct controller *c);
/* Proposes TELL or ACKNOWLEDGE, with the events that name it. False: nothing came back empty. */
bool site_propose_loss(struct controller *c, Weir__CmdSite__Action action);

/* What the site's archivist has last found in the store, and when (cluster time). NULL: nothing yet, and
 * *out_ms is since when this controller has waited for it. */
const Weir__SiteSurvey *standby_survey(const struct controller *c, uint64_t *out_ms);

/* Whether this site has written that report itself. */
bool standby_is_own(const struct controller *c, const Weir__SiteReport *report);

/* Whether a standby is known to follow this site, and --max-behind has its default. */
bool standby_will_limit_writes(const struct controller *c);
