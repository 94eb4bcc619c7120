/* Combines pages of metrics that several threads wrote, each of its own part. Pure. */
#pragma once

#include "base/metrics.h"

enum metrics_rule { METRICS_SUM, METRICS_MAX, METRICS_MIN };

/* Replaces *m by one page with each family and each sample once, in the order in which they first
 * appear in *m and then in `pages`. On those a family may appear any number of times. `rule_of` says
 * how samples of a gauge with equal labels combine; those of other types add up. */
void metrics_merge(struct metrics *m, const struct metrics *pages, size_t count,
                   enum metrics_rule (*rule_of)(struct bytes family));
