/* The history of each consumer's lag, for LAG_HISTORY. Private to this folder. */
#pragma once

#include "controller/active/health/flows.h"

/* sizes.c owns the table, and takes the samples. */
struct idmap *sizes_trends(const struct controller *c);

/* `sample` is NULL if the consumer exists, but its lag is unknown. */
void trends_record(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                   const struct trend_point *sample);
/* Forgets the consumers that were not recorded since the last call. */
void trends_sweep(const struct controller *c);
