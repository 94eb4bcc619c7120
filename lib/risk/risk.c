#include "lib/risk/risk.h"

#include <string.h>

#include "base/check.h"

/* R4: a majority is certain, or all reply. */
static bool can_elect(uint32_t certain, uint32_t uncertain, uint32_t voters)
{
    return certain > voters / 2 || certain + uncertain == voters;
}

/* The zone without which no majority is left, or NULL. */
static const char *critical_zone(const struct copies *copies)
{
    for (uint32_t i = 0; i < copies->count; i++) {
        uint32_t inside = 0;
        for (uint32_t j = i; copies->zone[i] != NULL && j < copies->count; j++) {
            inside += copies->zone[j] != NULL && strcmp(copies->zone[i], copies->zone[j]) == 0;
        }
        if (copies->count - inside <= copies->count / 2) {
            return copies->zone[i];
        }
    }
    return NULL;
}

struct risk risk_assess(const struct copies *copies, uint32_t wanted)
{
    CHECK(copies->count <= RISK_COPIES_MAX);
    struct risk risk = {0};
    uint32_t *in = risk.in_state;
    for (uint32_t i = 0; i < copies->count; i++) {
        CHECK(copies->state[i] < COPY_STATES);
        in[copies->state[i]]++;
    }
    uint32_t certain = in[COPY_CURRENT] + in[COPY_BEHIND];
    if (in[COPY_DISK_GONE] + in[COPY_MISSING] == copies->count) {
        risk.level = RISK_LOST;
    } else if (!can_elect(certain + in[COPY_OFFLINE], in[COPY_UNCERTAIN], copies->count)) {
        risk.level = RISK_NEEDS_RECOVERY;
    } else if (!can_elect(certain, in[COPY_UNCERTAIN], copies->count)) {
        risk.level = RISK_STOPPED;
    } else if (in[COPY_CURRENT] < copies->count || copies->count < wanted) {
        risk.level = RISK_DEGRADED;
    } else {
        risk.zone = critical_zone(copies);
        risk.level = risk.zone != NULL ? RISK_ZONE : RISK_NONE;
    }
    return risk;
}

struct risk risk_of_controllers(const struct copies *voters)
{
    return risk_assess(voters, voters->count == 1 ? 1 : 3);
}

bool risk_can_spare(const struct copies *copies, uint32_t index)
{
    CHECK(index < copies->count);
    struct copies rest = *copies;
    rest.state[index] = COPY_DISK_GONE;
    return risk_assess(&rest, rest.count).in_state[COPY_CURRENT] > rest.count / 2;
}

const char *risk_text(enum risk_level level)
{
    switch (level) {
    case RISK_NONE:
        return "is safe";
    case RISK_ZONE:
        return "has most of its replicas in one zone";
    case RISK_DEGRADED:
        return "lacks a replica";
    case RISK_STOPPED:
        return "has no majority of its replicas";
    case RISK_NEEDS_RECOVERY:
        return "has too few usable replicas for an election";
    case RISK_LOST:
        break;
    }
    return "has no replica left";
}
