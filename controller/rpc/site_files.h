/* The files by which a controller starts over with its site (docs/internals/archive.md, A71):
 *
 *   site-ID.state   the state of the start with that ID, as weir-archivist fetch-state would write it
 *   site-next       a SiteStart that this controller is ready for
 *   site-decided    the same file, once the start is decided
 *   site-start      the same file, once the former log is set aside
 *   site-revoked    a CmdRights with the former log's rows of certificates, until the new one has them
 *
 * Any thread. Blocks. All errors are IO or CORRUPT. */
#pragma once

#include <limits.h>

#include "base/status.h"
#include "controller/rpc/rpc.h"
#include "proto/schema/command.pb-c.h"
#include "proto/schema/metadata.pb-c.h"

/* Stores `site-next`, and the synced file `state` as its state unless that is NULL. */
NODISCARD enum status site_files_stage(const char *dir, const Weir__SiteStart *start,
                                       const char *state, struct error *error);
/* The ID in `site-next`, or 0. */
uint64_t site_files_staged_id(const char *dir);
NODISCARD enum status site_files_decide(const char *dir, struct error *error);

/* Stores `site-revoked`, or deletes it if there are no rows. */
NODISCARD enum status site_files_store_revoked(const char *dir, const Weir__CmdRights *rows,
                                               struct error *error);
/* *out is for the caller to free, or NULL if there is no such file. */
NODISCARD enum status site_files_read_revoked(const char *dir, Weir__CmdRights **out,
                                              struct error *error);
