/* The parts of the collector's round that fill its series. The collector's thread only. */
#pragma once

#include "apps/console/core/collector.h"

enum { COLLECT_MS = 900 }; /* for one request */

void figures_collect_traffic(struct collector *c, uint64_t step);
void figures_collect_lags(struct collector *c);
/* From the metrics in c->processes, for the steps after `since`. The caller holds the lock. */
void figures_take_metrics(struct collector *c, uint64_t since);
void figures_release(struct collector *c);
