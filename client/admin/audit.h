/* Searches of the audit logs, for weirctl: the public structs have fixed sizes. */
#pragma once

#include <weir/process.h>

#include "proto/schema/process.pb-c.h"

enum { AUDIT_TIME_BYTES = 32 };

/* An AuditCoverage. */
struct audit_coverage {
    bool is_known; /* false: the process runs release 1.1 or older */
    char kept_since[AUDIT_TIME_BYTES], cut_at[AUDIT_TIME_BYTES], gap_at[AUDIT_TIME_BYTES];
    uint64_t end_file, end_offset;
};

/* As weir_processes_ask() with WEIR_PROCESS_AUDIT. `coverage` has room for `count`, and is zeroed. A
 * query that `copies` tells each process the end that is in its coverage. */
WEIR_NODISCARD enum weir_status admin_search_audit(
    struct weir_client *client, const struct weir_process_ask *asks, size_t count,
    const Weir__AuditQuery *query, uint32_t timeout_ms, struct weir_process_answer *answers,
    struct audit_coverage *coverage, struct weir_error *error);
