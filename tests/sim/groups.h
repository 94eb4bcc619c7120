/* Brokers with two disks. A part of world.h.
 *
 * Each `struct broker` is a group: one disk, and an endpoint with links of its own. With
 * plan.two_disks, endpoints 4 and 5 are the second groups of brokers 1 and 2. Both groups of a broker
 * have its id in their replicas' names, share a boot id and a clock, and crash and start together.
 * Their disks fail, fill and are lost separately. */
#pragma once

#include "tests/sim/world.h"

enum {
    TWO_DISK_BROKERS = 3,   /* in such a world */
    SECOND_DISK_GEN = 1001, /* the first generation of a second disk */
};

static inline uint32_t endpoint_of(struct replica_id id)
{
    return id.broker + (id.disk_gen >= SECOND_DISK_GEN ? TWO_DISK_BROKERS : 0);
}

static inline uint32_t broker_id_of(const struct world *w, uint32_t endpoint)
{
    return w->plan.two_disks && endpoint > TWO_DISK_BROKERS ? endpoint - TWO_DISK_BROKERS
                                                            : endpoint;
}

/* The other group of its broker, or NULL. */
static inline struct broker *sibling_of(struct world *w, const struct broker *b)
{
    uint32_t other = b->id > TWO_DISK_BROKERS ? b->id - TWO_DISK_BROKERS : b->id + TWO_DISK_BROKERS;
    return w->plan.two_disks && other <= w->plan.brokers ? &w->broker[other] : NULL;
}
