/* The last 15 minutes of a figure, in steps of two seconds. NAN is an unknown value. Pure. */
#pragma once

#include <math.h>
#include <stdint.h>

enum { SERIES_STEP_MS = 2000, SERIES_STEPS = 450 };

/* Steps are numbered from SERIES_STEPS on. A zeroed struct knows no value. */
struct series {
    uint64_t newest;
    float values[SERIES_STEPS];
};

double series_get(const struct series *series, uint64_t step);
/* The mean of the known values among the `count` steps that end with `step`. */
double series_mean(const struct series *series, uint64_t step, uint32_t count);

/* These two write to the steps after `since`, up to and including `step`. Steps that are skipped stay
 * unknown. */
void series_fill(struct series *series, uint64_t since, uint64_t step, double value);
/* Adds an amount as an even rate per second, so that the area under the series is the total. */
void series_add(struct series *series, uint64_t since, uint64_t step, double amount);
