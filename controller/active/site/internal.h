/* What the files of this folder ask of each other. */
#pragma once

#include "controller/active/archive/archive.h"
#include "controller/active/duty.h"
#include "controller/active/site/site.h"
#include "lib/archive/claim.h"
#include "lib/archive/ready.h"

/* ---- standby_reports.c ---- */

/* The site's role, and the standbys: at a standby itself, and at a primary the others. No series unless we are active. */
void standby_metrics(const struct controller *c, struct metrics *m);

/* What this site says of itself. Its texts are borrowed for this turn of the loop. */
Weir__SiteReport standby_own_report(const struct controller *c);
/* Only at a standby. */
struct readiness standby_own_readiness(const struct controller *c);
/* The last report of another site, borrowed likewise. NULL: there is none. */
const Weir__SiteReport *standby_report(const struct controller *c, const char *name);
uint32_t standby_live_brokers(const struct controller *c);
/* Fills in the site and all reports. */
void standby_describe(const struct controller *c, struct arena *arena, Weir__ArchiveStatus *out);

/* ---- standby_services.c ---- */

/* What runs here, and for how much there is room. Borrowed for this turn of the loop. */
Weir__SiteServices *site_services_now(const struct controller *c);

/* ---- site.c ---- */

/* Judges a worker's look, which may be NULL. NULL: the cluster has no claims yet, or the arena has failed. */
Weir__ClaimsReply *site_take_look(struct controller *c, const Weir__ClaimsLook *look,
                                  struct arena *arena);
/* controller_now() when the fence last changed, or this controller became active. */
uint64_t site_fenced_ms(const struct controller *c);
/* The name of a higher claim that no cluster key confirms, or "". */
const char *site_doubtful_claim(const struct controller *c);
/* Nothing happens before version 8 of commands. */
void site_propose(struct controller *c, Weir__CmdSite *command);

/* ---- site_claims.c ---- */

/* The cluster's own claim as it is uploaded; after a handover, the claim for the standby. NULL: the arena has failed. */
Weir__FoundClaim *site_write_claim(const struct controller *c, struct arena *arena);
/* The claim with which a takeover begins. NULL: the arena has failed. */
Weir__FoundClaim *site_write_first_claim(const struct controller *c, const Weir__SiteStart *start,
                                         struct arena *arena);
/* NULL: it is damaged, or no cluster key here confirms it. */
Weir__ClaimContent *site_read_claim(const struct controller *c, const Weir__FoundClaim *found,
                                    struct arena *arena);

/* ---- site_switch.c ---- */

void site_switch_take_logs(struct controller *c, const Weir__ArchiveSync *in);

/* ---- site_holdings.c ---- */

/* Fills in the fields about the site, with the names that the caller may see. */
void site_describe(struct controller *c, const struct session_call *call, struct arena *arena,
                   Weir__ArchiveStatus *out);

/* ---- standby.c ---- */

/* Has the archivist delete the report of that name. */
void standby_forget(struct controller *c, const char *name);
/* This controller has just become active, so brokers may not have found it yet. */
bool standby_is_new(const struct controller *c);
/* Whether restored shards must not be placed yet, because brokers of the site are still starting over. */
bool standby_awaits_brokers(const struct controller *c);
