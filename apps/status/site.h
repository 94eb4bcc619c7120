/* The cluster's place among the sites, and what a restore leaves empty: in words, as JSON and as findings.
 * Pure. A status of an earlier release lacks all of this, and gives empty texts. */
#pragma once

#include <weir/archive.h>

#include "apps/status/finding.h"
#include "proto/schema/archive.pb-c.h"

enum { SITE_TEXT_BYTES = 320 };

/* "2 streams (a, b), 40 queues (c, d, ...)"; "" if `holdings` is empty or NULL. */
void site_holdings_text(const Weir__Holdings *holdings, char out[SITE_TEXT_BYTES]);
/* The same of what a restore would bring back empty. `archive` is a result of weir_archive_status(). */
void site_unprotected_text(const struct weir_archive *archive, char out[SITE_TEXT_BYTES]);
/* "primary", "restored" until its adoption is final, "starting", "behind", "replaced", or that of a
 * standby. */
const char *site_role_name(const Weir__ArchiveStatus *status);
/* A sentence about the same. */
void site_role_text(const Weir__ArchiveStatus *status, char out[SITE_TEXT_BYTES]);

/* Adds its fields to the object that `json` is in. */
void site_write(const Weir__ArchiveStatus *status, struct json *json);

void judge_site(struct judge *judge, const Weir__ArchiveStatus *status);
/* After all checks: removes the findings that follow from one of judge_site(), and whose advice would
 * mislead, as that a delivery which has to wait needs a worker. */
void judge_without_site_effects(struct judge *judge);

/* The limit of --max-behind that is in force, in ms; 0: there is none. */
uint64_t site_cut_off_ms(const Weir__ArchiveStatus *status);
