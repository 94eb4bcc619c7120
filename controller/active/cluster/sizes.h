/* What leaders have last reported of their shards' logs. On the active controller's loop. */
#pragma once

#include <stdint.h>

#include "proto/schema/monitor.pb-c.h"

struct controller;

/* The offset at which the shard's log starts; 0 until its leader has reported. */
uint64_t sizes_log_start(const struct controller *c, uint64_t shard);

/* The lag of each native and KCL application in each of its streams. It is borrowed for the visit. */
void sizes_each_lag(const struct controller *c,
                    void (*visit)(const Weir__Sizes__Lag *lag, void *context), void *context);

struct metrics;
void sizes_write_warnings(const struct controller *c, struct metrics *m);
