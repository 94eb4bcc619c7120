#include "base/minmax.h"
#include "controller/core/lag/lag.h"

static void raise_to(struct trend_point *point, struct trend_point sample)
{
    if (point->minute == sample.minute) {
        sample.records = max_u64(sample.records, point->records);
        sample.ms = max_u64(sample.ms, point->ms);
        sample.is_upper_bound |= point->is_upper_bound;
    }
    *point = sample;
}

void trend_record(struct trend *trend, struct trend_point sample)
{
    raise_to(&trend->minutes[sample.minute % TREND_MINUTES], sample);
    sample.minute -= sample.minute % TREND_QUARTER;
    raise_to(&trend->quarters[sample.minute / TREND_QUARTER % TREND_QUARTERS], sample);
}

size_t trend_read(const struct trend *trend, uint32_t now_minute,
                  struct trend_point out[TREND_POINTS])
{
    const uint32_t quarter = now_minute - now_minute % TREND_QUARTER;
    const uint32_t fine_from = quarter + TREND_QUARTER - TREND_MINUTES;
    size_t count = 0;
    for (uint32_t minute = quarter - (TREND_QUARTERS - 1) * TREND_QUARTER; minute <= now_minute;
         minute += minute < fine_from ? TREND_QUARTER : 1) {
        const struct trend_point *point =
            minute < fine_from ? &trend->quarters[minute / TREND_QUARTER % TREND_QUARTERS]
                               : &trend->minutes[minute % TREND_MINUTES];
        if (point->minute == minute) {
            out[count++] = *point;
        }
    }
    return count;
}
