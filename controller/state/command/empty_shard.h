/* A shard with neither a replica nor an archive starts again without records, as it would after the
 * restore of the whole cluster (archive_resume.c). This needs no archive and no archivist. */
#pragma once

#include "controller/state/command/command.h"
#include "proto/schema/archive_rules.h"

static inline bool empty_shard_is_requested(const Weir__ArchiveControl *in)
{
    return in->action == WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD &&
           in->before == ARCHIVE_BEFORE_ALL;
}

/* A PLAN_SHARD without a row. Changes nothing. False: *result has the reason. */
NODISCARD bool empty_shard_plan(struct db *db, const Weir__ArchiveControl *in,
                                struct archive_plan *plan, struct db_result *result);
/* For the shard of such a plan, in the same transaction. */
void empty_shard_start(struct db *db, const struct db_shard *old);
