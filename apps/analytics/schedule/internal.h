/* What the files of apps/analytics/schedule share. */
#pragma once

#include "apps/analytics/schedule/coordinator.h"

/* schedule.c */
void schedule_advance_clock(struct schedule *schedule, int64_t time_ms);
/* False: out of memory. */
bool schedule_apply_entry(struct schedule *schedule, uint64_t author, const struct entry *entry);
bool layout_is_valid(const struct layout *layout);
/* Until that migration ends, the stored snapshots still contain the rows that were drained. */
bool app_migrates_after_drain(const struct scheduled_app *app);

/* sizing.c: the layout that a running application should have. Updates app.trend. */
struct layout sizing_layout(const struct schedule *schedule, struct scheduled_app *app,
                            const struct scaling *scaling);
