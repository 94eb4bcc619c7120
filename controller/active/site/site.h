/* The cluster's claim and its fence (docs/internals/archive.md, A40 to A43), and what a restore leaves
 * empty. Private to the folder. */
#pragma once

#include "controller/active/archive/archive.h"
#include "lib/archive/claim.h"
#include "proto/schema/site_rules.h"

#define SITE_ACTION(name) WEIR__CMD_SITE__ACTION__##name

/* ---- site.c ---- */

/* Judges a worker's look, which may be NULL. NULL: the cluster has no claims yet, or the arena has failed. */
Weir__ClaimsReply *site_take_look(struct controller *c, const Weir__ClaimsLook *look,
                                  struct arena *arena);
/* Whether any broker has a session. */
bool site_has_brokers(const struct controller *c);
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

/* A worker's struct rest_report (lib/delivery/spec/rest.h). */
void site_switch_take_rest(struct controller *c, struct bytes body);
void site_switch_take_logs(struct controller *c, const Weir__ArchiveSync *in);

/* ---- site_holdings.c ---- */

/* The id under which health reports what came back empty. */
#define SITE_LOSS_ID "restore"

/* Whether health is to report what came back empty, if anything did. */
bool site_loss_is_open(const struct controller *c);
/* Proposes TELL or ACKNOWLEDGE, with the events that name it. False: nothing came back empty. */
bool site_propose_loss(struct controller *c, Weir__CmdSite__Action action);
/* Fills in the fields about the site, with the names that the caller may see. */
void site_describe(struct controller *c, const struct session_call *call, struct arena *arena,
                   Weir__ArchiveStatus *out);
