/* Searches the archive's copy of the audit logs (base/audit_stream.h). */
#pragma once

#include "apps/cli/common/program.h"
#include "base/bytes.h"
#include "client/admin/audit.h"

/* Times are as in AuditQuery; empty: none. */
struct audit_archived {
    struct buf lines; /* the newest 16 MiB or more that match, some of them twice. The caller's */
    char since[AUDIT_TIME_BYTES];  /* it has the period of every log that existed after this time */
    char cut_at[AUDIT_TIME_BYTES]; /* lines up to this time did not fit */
    char gap_at[AUDIT_TIME_BYTES]; /* the latest time in the period at which it omits lines */
    struct weir_error failure;     /* why it could not be read */
};

/* `out` is zeroed, and stays so in a cluster without a copy. */
void audit_archived_search(const struct program *program, const Weir__AuditQuery *query,
                           uint64_t from_ms, struct audit_archived *out);
