#include "lib/flow/flow.h"

#include <stdio.h>

enum flow_state flow_state(const Weir__Flow *flow)
{
    if (flow->retention_ms > 0 &&
        flow->oldest_ms >= flow->retention_ms / 100 * FLOW_EXPIRING_PERCENT) {
        return FLOW_EXPIRING;
    }
    if (flow->unattended_ms >= FLOW_ABSENT_MS) {
        return FLOW_UNATTENDED;
    }
    if (flow->failing_ms >= FLOW_FAILING_MS) {
        return FLOW_FAILING;
    }
    if (flow->unreported_ms >= FLOW_ABSENT_MS) {
        return FLOW_UNREPORTED;
    }
    if (flow->still_ms >= flow->hold_ms + FLOW_STALLED_MS) {
        return FLOW_STALLED;
    }
    return flow->late_ms > 0 && flow->oldest_ms > flow->late_ms ? FLOW_BEHIND : FLOW_OK;
}

bool flow_is_dropping(const Weir__Flow *flow)
{
    return flow->has_open_loss || (flow->dropped > 0 && flow->dropped_ms < FLOW_DROPPING_MS);
}

bool flow_has_finding(const Weir__Flow *flow)
{
    return flow_state(flow) != FLOW_OK || flow_is_dropping(flow) || flow->is_rejecting ||
           flow->has_wrong_table || flow->has_old_rules || flow->keeps_rebalancing;
}

bool flow_has_unread_records(const Weir__Flow *flow)
{
    return flow->waiting > 0 && flow->source[0] != '\0' && flow->kind != FLOW_KIND(SQL);
}

const char *flow_state_name(enum flow_state state)
{
    static const char *const names[FLOW_STATES] = {"ok",      "behind",     "stalled", "unreported",
                                                   "failing", "unattended", "expiring"};
    return names[state];
}

const char *flow_kind_name(Weir__Flow__Kind kind)
{
    static const char *const names[FLOW_KINDS] = {
        "app",   "kcl",          "delivery", "sql",    "topics",  "subscription", "fifo_topic",
        "queue", "dead_letters", "redrive",  "ledger", "archive", "worker",       "kafka"};
    return (unsigned)kind < FLOW_KINDS ? names[kind] : "flow";
}

void flow_id(Weir__Flow__Kind kind, const char *name, const char *detail, char out[FLOW_ID_BYTES])
{
    (void)snprintf(out, FLOW_ID_BYTES, "%s%s%s%s%s", flow_kind_name(kind),
                   name[0] != '\0' ? "/" : "", name, detail[0] != '\0' ? "/" : "", detail);
}
