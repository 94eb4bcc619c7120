/* The cluster's time, as far as a run can know it. */
#include <weir/control.h>

#include "apps/analytics/live/internal.h"
#include "base/clock.h"

/* A shard without records has time all the same. A query may go by this machine's clock, but an
 * application would close its windows early for good. */
void shards_compare_clocks(struct live *live)
{
    const struct weir_app_request request = {.action = WEIR_APP_LIST};
    struct weir_apps *apps = NULL;
    struct weir_error ignored;
    if (weir_app(live->options->client, &request, live->options->timeout_ms, &apps, &ignored) ==
            WEIR_OK &&
        apps->time_ms > 0) {
        live->clock_offset_ms = (int64_t)apps->time_ms - (int64_t)clock_steady_ms();
    } else if (!live->options->identity) {
        live->clock_offset_ms = (int64_t)clock_unix_ms() - (int64_t)clock_steady_ms();
    }
    weir_apps_free(apps);
}

void shards_pass_time(struct live *live)
{
    if (live->clock_offset_ms == 0) {
        shards_compare_clocks(live);
    }
    if (live->clock_offset_ms != 0) {
        course_idle(&live->course, (int64_t)clock_steady_ms() + live->clock_offset_ms);
    }
}
