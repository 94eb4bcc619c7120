/* What the files of apps/analytics/prepare share. */
#pragma once

#include "apps/analytics/prepare/prepare.h"

/* Fills `out` for an update from `diff->before` to `diff->after`, and completes the diff. */
enum weir_status forecast_update(const struct preparation *p, const struct definition_body *body,
                                 struct plan_diff *diff, struct forecast *out,
                                 struct weir_error *error);

bool preparation_has_old_workers(const struct preparation *p);
