/* Turns the counters of brokers into what happened between two samples. Pure. */
#pragma once

#include <weir/monitor.h>

#include "base/status.h"

/* The last sample of each broker. A zeroed struct is empty. */
struct meter {
    struct meter_broker *brokers;
    size_t count, capacity;
};

/* What one broker has served of one stream or shard since its previous sample. */
struct meter_delta {
    uint32_t broker, id;
    struct weir_counters counters;
    uint64_t since;      /* the stamp of that sample */
    uint64_t elapsed_ms; /* by the broker's clock; 0: it has restarted */
};
typedef void meter_delta_fn(const struct meter_delta *delta, void *context);

/* Takes a sample, marked with any `stamp`, and reports each row that has changed. Returns the number
 * of brokers that could be compared: those that answered now, and at some time before. */
size_t meter_update(struct meter *meter, const struct weir_traffic *traffic, uint64_t stamp,
                    meter_delta_fn *on_delta, void *context);
void meter_release(struct meter *meter);
