/* Keeps the units of a flow's times (lib/record/time_units.h) in the cluster. A worker asks once for each
 * column that has numbers, on the thread that reads the first one. */
#pragma once

#include "apps/registry/memory.h"
#include "lib/delivery/spec/history.h"
#include "lib/record/time_units.h"

struct units_store {
    struct flow_memory memory;
    const char
        *source; /* another stream's columns have units of their own; "": their keys have it */
    /* Until the upgrade from 1.3 is finished, the flow reads numbers as that release does. */
    bool may_precede_upgrade;
};

/* The names are copied, and the client is borrowed. False: out of memory. */
NODISCARD bool units_use_cluster(struct time_units *units, const struct units_store *store);
