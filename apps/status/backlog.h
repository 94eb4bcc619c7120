/* Which records wait for applications, as the shards' leaders have it now. */
#pragma once

#include "apps/status/judge.h"
#include "apps/status/lag.h"

/* Of one application, which the result points to. */
struct judge_backlog backlog_measure(const struct probe *probe, const struct weir_app *app,
                                     bool is_kcl, enum lag_ages ages);

/* Adds the findings about all applications. Blocks for probe_left_ms() at most; what could not be
 * measured by then counts as unknown. With an error, the applications could not be listed. */
enum weir_status backlogs_judge(const struct probe *probe, struct judge *judge);
