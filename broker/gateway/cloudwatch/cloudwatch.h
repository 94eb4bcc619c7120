/* Metrics that clients send to CloudWatch: PutMetricData in each of its wire forms, shown on the page
 * /metrics/clients of the broker that got them. Nothing of it is stored.
 *
 * One home thread, that of the loop. */
#pragma once

#include "base/metrics.h"
#include "broker/gateway/services.h"

struct monitoring;

/* Registers the service "monitoring"; keeps at most `series_max` series. NULL when out of memory. */
struct monitoring *monitoring_new(struct services *services, uint32_t series_max);
void monitoring_free(struct monitoring *monitoring); /* NULL is fine */

/* The page. NO_MEMORY. */
NODISCARD enum status monitoring_write_page(struct monitoring *monitoring, struct buf *out);
/* How many series there are, for the broker's own page. */
void monitoring_metrics(const struct monitoring *monitoring, struct metrics *m);
