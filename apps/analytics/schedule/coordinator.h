/* The decisions of the coordinator, which is the most senior worker: how many tasks each
 * application has, and where they run. Pure. A wrong or late decision costs time, never a row. */
#pragma once

#include "apps/analytics/schedule/schedule.h"

struct scaling {
    uint32_t split_millicores; /* a task that uses so much is overloaded */
    int64_t after_ms; /* ... and is split after so long; idle ones wait ten times as long */
};

/* What the controllers have of an application. */
struct wanted_app {
    uint64_t id;
    uint32_t version;
    bool is_paused;
    char name[132];
};

struct wanted_apps {
    struct wanted_app *list; /* by id */
    size_t count;
};
const struct wanted_app *wanted_app(const struct wanted_apps *wanted, uint64_t id); /* or NULL */

/* Adds the entries that bring the schedule closer to `wanted`. Of the schedule it changes only the
 * trends. Call it again when they have been applied. */
void coordinate(struct schedule *schedule, const struct wanted_apps *wanted,
                const struct scaling *scaling, struct entries *out);

/* What `weirctl sql describe` shows. False: no task of the application has a worker. */
bool app_report(const struct schedule *schedule, const struct scheduled_app *app,
                const struct scaling *scaling, struct definition_report *out);
