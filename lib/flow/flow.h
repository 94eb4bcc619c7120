/* The rule by which every flow of data is judged, for findings, metrics and alerts alike
 * (docs/decisions/0048-flows.md). proto/schema/flow.proto has the facts. Pure. */
#pragma once

#include <stdbool.h>

#include "proto/schema/flow.pb-c.h"

#define FLOW_KIND(name) WEIR__FLOW__KIND__##name

/* The `detail` of a QUEUE flow whose losses are gaps that may have held no record. */
#define FLOW_UNCERTAIN "uncertain"
/* The `detail` of a QUEUE flow that fails while the sources of its dead letters are not known. */
#define FLOW_UNREAD "not searched"
/* The `detail` of a DELIVERY or SQL flow of which only open rejected records are left. */
#define FLOW_DELETED "deleted"

/* The start of the only error that counts for a stopped SQL application. */
#define FLOW_SQL_UNSAVED "its latest state is not saved"
/* That error, once its tasks have ended. */
#define FLOW_SQL_ENDED_UNSAVED \
    FLOW_SQL_UNSAVED ", and is lost if its input expires: start it, and stop it again once it runs"
/* Begins the error of one that reads a schema without a field for one of its columns. */
#define FLOW_SQL_UNMATCHED "input column "

/* The start of an SQL application's error while its owner has not chosen the form of this output. */
#define FLOW_SQL_STALE "rows that leave its result stay in "

/* The `detail` of WORKER flows that stand for the cluster's own work. Their error is a sentence. */
#define FLOW_ROLE_ESCROW   "escrow"   /* `name`: a broker */
#define FLOW_ROLE_CLEAR    "clear"    /* none: the archive is not encrypted */
#define FLOW_ROLE_RESHARD  "reshard"  /* a stream */
#define FLOW_ROLE_RESTORE  "restore"  /* a stream that came back without its archive */
#define FLOW_ROLE_RESTART  "restart"  /* a worker that could not start again */
#define FLOW_ROLE_PROVIDER "provider" /* an identity provider whose keys cannot be fetched */
#define FLOW_ROLE_RESEAL   "reseal"   /* none, or a controller with another cluster key */
/* `name` is such a resource, and the key for its new data cannot be used. */
#define FLOW_ROLE_STREAM "stream"
#define FLOW_ROLE_QUEUE  "queue"
#define FLOW_ROLE_TOPIC  "topic"

enum {
    FLOW_KINDS = FLOW_KIND(KAFKA) + 1,
    FLOW_FAILING_MS = 10 * 1000,       /* what fails for less is only retried */
    FLOW_ABSENT_MS = 15 * 1000,        /* a restart or a failover takes less */
    FLOW_STALLED_MS = 30 * 1000,       /* beyond the time for which it may buffer */
    FLOW_DROPPING_MS = 60 * 1000,      /* for how long a loss is a finding unless it is stored */
    FLOW_EXPIRING_PERCENT = 80,        /* of the retention */
    FLOW_LARGE_STREAM_BYTES = 1 << 30, /* from which one that grows without a bound is a finding */
    FLOW_ID_BYTES = 340,
    FLOW_LISTED_MAX = 1000, /* flows in one call */
};

/* If several apply, a flow has the last. */
enum flow_state {
    FLOW_OK,
    FLOW_BEHIND, /* it advances, but late */
    FLOW_STALLED,
    FLOW_UNREPORTED,
    FLOW_FAILING,
    FLOW_UNATTENDED,
    FLOW_EXPIRING,
    FLOW_STATES
};

enum flow_state flow_state(const Weir__Flow *flow);
/* In any state. */
bool flow_is_dropping(const Weir__Flow *flow);
bool flow_has_finding(const Weir__Flow *flow);

/* Whether it reads a stream under leases, and records wait. */
bool flow_has_unread_records(const Weir__Flow *flow);

static inline bool flow_waiting_is_upper_bound(const Weir__Flow *flow)
{
    return (flow->is_upper_bound && !flow->is_estimate) ||
           flow->kind == FLOW_KIND(SUBSCRIPTION); /* topics share shards */
}

static inline bool flow_waiting_is_inexact(const Weir__Flow *flow)
{
    return flow->is_estimate || (flow->waiting > 0 && flow_waiting_is_upper_bound(flow));
}

/* `late_ms` of an archive with this configured lag. */
static inline uint64_t flow_archive_late_ms(uint64_t lag_ms)
{
    return 3 * lag_ms + 60000;
}

/* These names are stable: JSON and metrics have them. A kind of a newer release is "flow". */
const char *flow_state_name(enum flow_state state);
const char *flow_kind_name(Weir__Flow__Kind kind);
/* "KIND/NAME/DETAIL", without the empty parts. */
void flow_id(Weir__Flow__Kind kind, const char *name, const char *detail, char out[FLOW_ID_BYTES]);
