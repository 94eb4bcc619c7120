/* What the files of apps/analytics/prepare share. */
#pragma once

#include "apps/analytics/prepare/prepare.h"

/* Fills `out` for an update from `diff->before` to `diff->after`, and completes the diff. */
enum weir_status forecast_update(const struct preparation *p, const struct definition_body *body,
                                 struct plan_diff *diff, struct forecast *out,
                                 struct weir_error *error);

/* The newest rules that all workers run. This release's, if the caller can see no worker. */
enum weir_status fetch_worker_rules(const struct preparation *p, uint32_t *out,
                                    struct weir_error *error);
