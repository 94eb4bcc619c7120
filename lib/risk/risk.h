/* What can be lost next: one verdict on the copies of a shard, or on the voting controllers
 * (docs/decisions/0079-risk.md). Readiness, health, the upgrade check and forced recoveries describe
 * the copies as they know them, and act on this verdict.
 *
 * Pure; any thread. The values of both enums are sent in proto/schema/risk.proto. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum copy_state {
    COPY_CURRENT,
    COPY_BEHIND,    /* it runs and votes, but lacks committed records */
    COPY_UNCERTAIN, /* it has lost the end of its log, and no leader repairs it (R13) */
    COPY_HALTED,    /* its log contradicts what was committed (R12) */
    COPY_OFFLINE,   /* its process is down, or its disk has failed: a restart may bring it back */
    COPY_DISK_GONE, /* its broker goes on without that disk, or was removed */
    COPY_MISSING,   /* its disk is in service, and does not have it */
    COPY_STATES
};

enum { RISK_COPIES_MAX = 16 };

/* All voters of one configuration. */
struct copies {
    uint32_t count;
    enum copy_state state[RISK_COPIES_MAX];
    const char
        *zone[RISK_COPIES_MAX]; /* borrowed; NULL: unknown, and assumed to be shared by none */
};

/* In rising order. */
enum risk_level {
    RISK_NONE,           /* any one zone may fail */
    RISK_ZONE,           /* any one process may stop, but the majority depends on one zone */
    RISK_DEGRADED,       /* it works with fewer current copies than it should have */
    RISK_STOPPED,        /* it has no majority until offline copies return */
    RISK_NEEDS_RECOVERY, /* some copies are left, but too few for an election */
    RISK_LOST,           /* no copy is left */
};

struct risk {
    enum risk_level level;
    uint32_t in_state[COPY_STATES]; /* numbers of copies */
    const char *zone;               /* of RISK_ZONE; else NULL */
};

/* `wanted` is the number of copies that there should be. */
struct risk risk_assess(const struct copies *copies, uint32_t wanted);
/* A sole controller is a deliberate choice. Two are not: both are needed. */
struct risk risk_of_controllers(const struct copies *voters);

/* Whether the others are a current majority, so that copy `index` may be wiped and rebuilt. */
bool risk_can_spare(const struct copies *copies, uint32_t index);

/* Whether a running process has its files, though they may be damaged. */
static inline bool copy_is_running(enum copy_state state)
{
    return state < COPY_OFFLINE;
}

/* Completes a sentence about a shard: "lacks a replica". */
const char *risk_text(enum risk_level level);
