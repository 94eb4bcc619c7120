#include "apps/status/series.h"

#include <stdbool.h>

#include "base/check.h"
#include "base/minmax.h"

double series_get(const struct series *series, uint64_t step)
{
    bool is_kept =
        series->newest != 0 && step <= series->newest && step + SERIES_STEPS > series->newest;
    return (double)(is_kept ? series->values[step % SERIES_STEPS] : NAN);
}

double series_mean(const struct series *series, uint64_t step, uint32_t count)
{
    double sum = 0;
    uint32_t known = 0;
    for (uint32_t i = 0; i < count; i++) {
        double value = series_get(series, step - i);
        if (!isnan(value)) {
            sum += value;
            known++;
        }
    }
    return known > 0 ? sum / known : (double)NAN;
}

/* Makes `step` the newest one, and returns the first step after `since` that is kept. */
static uint64_t advance(struct series *series, uint64_t since, uint64_t step)
{
    CHECK(step >= SERIES_STEPS && step >= series->newest && since < step);
    for (uint64_t at = max_u64(series->newest, step - SERIES_STEPS) + 1; at <= step; at++) {
        series->values[at % SERIES_STEPS] = NAN;
    }
    series->newest = step;
    return max_u64(since, step - SERIES_STEPS) + 1;
}

void series_fill(struct series *series, uint64_t since, uint64_t step, double value)
{
    for (uint64_t at = advance(series, since, step); at <= step; at++) {
        series->values[at % SERIES_STEPS] = (float)value;
    }
}

void series_add(struct series *series, uint64_t since, uint64_t step, double amount)
{
    float rate = (float)(amount * 1000 / SERIES_STEP_MS / (double)(step - since));
    for (uint64_t at = advance(series, since, step); at <= step; at++) {
        float *value = &series->values[at % SERIES_STEPS];
        *value = isnan(*value) ? rate : *value + rate;
    }
}
