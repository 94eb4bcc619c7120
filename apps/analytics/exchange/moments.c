#include "apps/analytics/exchange/moments.h"

#include "base/array.h"

void moments_add(struct moments *moments, struct moment_counts moment)
{
    if (moment.time_ms < moments->from_ms) {
        return;
    }
    bool is_new =
        moments->count == 0 || moments->list[moments->count - 1].time_ms != moment.time_ms;
    if (is_new && moments->count < MOMENTS_MAX &&
        ARRAY_ROOM(moments->list, moments->count, moments->capacity)) {
        moments->list[moments->count++] = moment;
    } else if (moments->count > 0) {
        moments->list[moments->count - 1].records += moment.records;
        moments->list[moments->count - 1].errors += moment.errors;
    }
}

struct moment_counts moments_take(struct moments *moments, int64_t until_ms)
{
    struct moment_counts sum = {.time_ms = until_ms};
    size_t kept = 0;
    for (size_t i = 0; i < moments->count; i++) {
        if (moments->list[i].time_ms < until_ms) {
            sum.records += moments->list[i].records;
            sum.errors += moments->list[i].errors;
        } else {
            moments->list[kept++] = moments->list[i];
        }
    }
    moments->count = kept;
    return sum;
}
