/* The reports of standbys: in words, as JSON and as findings. Pure. */
#pragma once

#include "apps/status/site.h"

/* "standby", "drill", "taking over", or "former primary". */
const char *standby_role_name(const Weir__SiteReport *report);
/* "ready to take over", or what is wrong. */
void standby_state_text(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                        char out[SITE_TEXT_BYTES]);
/* "passed in 12 s at TIME", "failed at TIME: WHY", or "none" for NULL. */
void standby_drill_text(const Weir__SiteDrill *drill, char out[SITE_TEXT_BYTES]);

/* Adds `site`, `last_drill`, `standby` and `sites` to the object that `json` is in. */
void standby_write(const Weir__ArchiveStatus *status, struct json *json);

/* At a standby its own report, and at a primary those of its standbys. */
void judge_standbys(struct judge *judge, const Weir__ArchiveStatus *status);
