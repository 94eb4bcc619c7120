/* A standby, and how a site starts over (docs/internals/archive.md, A70 to A75). Private to the folder. */
#pragma once

#include "controller/active/site/site.h"
#include "lib/archive/ready.h"

/* ---- standby.c: the duty, and the archivists' calls ---- */

/* What the site's archivist has last found in the store, and when (cluster time). NULL: nothing yet, and
 * *out_ms is since when this controller has waited for it. */
const Weir__SiteSurvey *standby_survey(const struct controller *c, uint64_t *out_ms);
/* Has the archivist delete the report of that name. */
void standby_forget(struct controller *c, const char *name);
/* Whether restored shards must not be placed yet, because brokers of the site are still starting over. */
bool standby_awaits_brokers(const struct controller *c);
/* The metadata is empty, and its first command is to make it a standby's. */
bool standby_is_to_be_founded(const struct controller *c);

/* ---- standby_reports.c ---- */

/* What this site says of itself. Its texts are borrowed for this turn of the loop. */
Weir__SiteReport standby_own_report(const struct controller *c);
/* Only at a standby. */
struct readiness standby_own_readiness(const struct controller *c);
/* The last report of another site, borrowed likewise. NULL: there is none. */
const Weir__SiteReport *standby_report(const struct controller *c, const char *name);
/* Whether this site has written that report itself. */
bool standby_is_own(const struct controller *c, const Weir__SiteReport *report);
uint32_t standby_live_brokers(const struct controller *c);
/* Fills in the site and all reports. */
void standby_describe(const struct controller *c, struct arena *arena, Weir__ArchiveStatus *out);
