#include "apps/analytics/exchange/moments.h"

#include "base/array.h"

void moments_add(struct moments *moments, struct moment_counts moment)
{
    if (moment.time_ms < moments->from_ms ||
        (moments->end_ms != 0 && moment.time_ms >= moments->end_ms)) {
        return;
    }
    if (moments->count > 0 && moments->list[moments->count - 1].time_ms == moment.time_ms) {
        moments->list[moments->count - 1].records += moment.records;
        moments->list[moments->count - 1].errors += moment.errors;
    } else if (ARRAY_ROOM(moments->list, moments->count, moments->capacity)) {
        moments->list[moments->count++] = moment;
    } else {
        moments->failed = true;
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

void moments_compact(struct moments *moments, int64_t position_ms)
{
    if (moments_are_full(moments) && position_ms > moments->from_ms) {
        struct moment_counts passed = moments_take(moments, position_ms);
        passed.time_ms = position_ms - 1;
        moments_add(moments, passed);
    }
}

void moments_limit(struct moments *moments, int64_t position_ms, uint64_t now_ms)
{
    if (position_ms != moments->position_ms) {
        moments->position_ms = position_ms;
        moments->moved_ms = now_ms;
    } else if (moments_are_full(moments) && now_ms - moments->moved_ms >= MOMENTS_STALL_MS) {
        moments->end_ms =
            (position_ms > moments->from_ms ? position_ms : moments->from_ms) + MOMENTS_LEAD_MS;
    }
}
