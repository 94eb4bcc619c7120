/* The coordinator and the schedule, with workers that only report what a test tells them to. */
#pragma once

#include "apps/analytics/schedule/coordinator.h"
#include "tests/support/test.h"

enum { APPS_MAX = 1000, AFTER_S = 30 };
static const struct scaling scaling = {700, (int64_t)AFTER_S * 1000};

static struct scene {
    struct schedule schedule;
    struct wanted_app apps[APPS_MAX];
    struct wanted_apps wanted;
    struct profile profile;
    uint64_t first_worker, last_worker; /* those that are alive */
    int64_t now_ms, lag_ms;
    int64_t open_ms;             /* for how long the window of the last writer has been open */
    uint32_t reading, computing; /* millicores that each application needs */
    int64_t snapshot_ms, reread_ms;
    bool is_draining, is_drained, has_advice, has_error;
    bool has_no_exchange, is_stuck, never_settles, never_splits, is_starting, has_gap;
} s;

static inline void apply(struct entries *entries)
{
    assert_int_equal(schedule_apply(&s.schedule, encoded(&entries->record), s.now_ms), STATUS_OK);
    buf_release(&entries->record.buf);
}

static inline void post(uint64_t author, struct entry entry)
{
    struct entries entries = {.author = author};
    entries_add(&entries, &entry);
    apply(&entries);
}

static inline void begin(size_t apps, uint64_t workers, enum division division)
{
    schedule_release(&s.schedule);
    s = (struct scene){.wanted = {s.apps, apps},
                       .first_worker = 1,
                       .last_worker = workers,
                       .now_ms = 100000000,
                       .profile = {.division = division,
                                   .begin = 1,
                                   .text_sum = 1,
                                   .open_shards = 12,
                                   .reach_ms = INT64_MAX}};
    for (size_t i = 0; i < apps; i++) {
        s.apps[i] = (struct wanted_app){.id = 8 * (i + 1), .version = 1};
    }
    post(1, (struct entry){.type = ENTRY_ADOPT, .number = SCHEDULE_ALL_SLOTS});
}

static inline void report(const struct scheduled_app *app, uint32_t i)
{
    const struct scheduled_task task = app->tasks[i];
    const struct layout *layout = &app->layout;
    int64_t time_ms = s.now_ms - s.lag_ms;
    uint32_t used = i >= layout->writers
                        ? s.reading / layout->readers
                        : (s.computing + (layout->readers > 0 ? 0 : s.reading)) / layout->writers;
    int64_t from_ms = time_ms - (i + 1 == layout->writers ? s.open_ms : 0);
    bool settles =
        s.apps->version > layout->version && layout_is_by_key(layout) && !s.never_settles;
    struct task_status status = {
        .checkpoint = {time_ms, from_ms, .text_sum = 1, .snapshot_ms = s.snapshot_ms},
        .time_ms = s.reread_ms != 0 ? s.reread_ms : time_ms,
        .wanted_ms = s.apps->is_paused || settles ? 0 : time_ms + 3000,
        .start_ms = !s.is_starting,
        .millicores = used < 1000 ? used : 1000,
        .is_stuck = s.is_stuck,
        .interruptions = task.status.interruptions};
    from_ms = s.is_drained ? FROM_MS_DRAINED : from_ms;
    status.checkpoint.from_ms = s.is_draining ? FROM_MS_DRAINING : from_ms;
    if (app_has_fallback(app) && !s.never_splits) {
        status.checkpoint.snapshot_ms = time_ms;
    }
    status.has_gap = s.has_gap;
    status.is_advice = s.has_advice;
    status.trouble[0] = s.has_advice || s.has_error ? '!' : '\0';
    status.checkpoint = s.is_stuck ? task.status.checkpoint : status.checkpoint;
    if (task.worker >= s.first_worker) {
        post(task.worker,
             (struct entry){ENTRY_PROFILE, i, app->id, task.lease, .profile = s.profile});
        post(task.worker, (struct entry){task.is_revoked ? ENTRY_RELEASE : ENTRY_STATUS, i, app->id,
                                         task.lease, .status = status});
    }
}

static inline void pass(unsigned seconds)
{
    for (; seconds > 0; seconds--, s.now_ms += 1000) {
        for (uint64_t id = s.first_worker; id <= s.last_worker; id++) {
            post(id, (struct entry){.type = ENTRY_HEARTBEAT, .worker.cores = 4});
        }
        for (size_t a = 0; a < s.schedule.app_count; a++) {
            const struct scheduled_app *app = &s.schedule.apps[a];
            for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
                report(app, i);
            }
            if (app->next.readers > 0 &&
                app->next.version != app->layout.version) { /* it keeps no state */
                post(s.first_worker,
                     (struct entry){.type = ENTRY_RESIZE,
                                    .app = app->id,
                                    .number = app->layout.number,
                                    .layout = {.version = app->next.version, .writers = 1}});
            } else if (!s.has_no_exchange && app->next.number != 0) {
                post(s.first_worker, (struct entry){.type = ENTRY_PREPARED,
                                                    .app = app->id,
                                                    .number = app->next.number});
            }
        }
        struct entries entries = {.author = s.first_worker};
        coordinate(&s.schedule, &s.wanted, &scaling, &entries);
        apply(&entries);
    }
}

static inline size_t tasks_of(uint64_t worker)
{
    size_t count = 0;
    for (size_t a = 0; a < s.schedule.app_count; a++) {
        for (uint32_t i = 0; i < layout_tasks(&s.schedule.apps[a].layout); i++) {
            count += s.schedule.apps[a].tasks[i].worker == worker;
        }
    }
    return count;
}

#define ASSERT_TASKS(read, write)                                                             \
    assert_int_equal(s.schedule.apps->layout.readers * 100 + s.schedule.apps->layout.writers, \
                     (read)*100 + (write))
