/* What the files of apps/analytics/schedule share. */
#pragma once

#include "apps/analytics/schedule/coordinator.h"

/* schedule.c */
void schedule_advance_clock(struct schedule *schedule, int64_t time_ms);
/* False: out of memory. */
bool schedule_apply_entry(struct schedule *schedule, uint64_t author, const struct entry *entry);
/* Whether it reports a trouble that keeps it from running. */
bool task_is_blocked(const struct task_status *status);

/* layouts.c */
/* After every change of an application. False: out of memory. */
bool app_advance(struct scheduled_app *app);
bool layout_is_valid(const struct layout *layout);
/* Whether keys are to move at the limit, but a task is blocked or has no worker. */
bool app_key_move_is_stalled(const struct scheduled_app *app);
/* Whether writers have taken keys over, and only the input has their state. */
bool app_rebuilds_keys(const struct scheduled_app *app);
/* Until that migration ends, the stored snapshots still contain the rows that were drained. */
bool app_migrates_after_drain(const struct scheduled_app *app);

/* tallies.c */
/* Adds what is new in a writer's report to the application's counts. Returns the tally to keep. */
struct task_tally tallies_accept(struct scheduled_app *app, const struct task_status *last,
                                 struct task_tally reported, int64_t now_ms);
/* Sets where the writers of the next layout begin to count. `inherits`: as they inherit checkpoints.
 * False: out of memory. */
bool tallies_hand_over(struct scheduled_app *app, bool inherits, struct scheduled_task *next);

/* sizing.c: the layout that a running application should have. Updates app.trend. */
struct layout sizing_layout(const struct schedule *schedule, struct scheduled_app *app,
                            const struct scaling *scaling);
