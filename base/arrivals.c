#include "base/arrivals.h"

#include <stdbool.h>
#include <string.h>

/* The one goes whose neighbours are nearest to one another for their age. */
static void thin(struct arrivals *arrivals)
{
    const struct arrival_moment *m = arrivals->moment;
    uint64_t now_ms = m[arrivals->count - 1].ms;
    size_t least = 1;
    double least_gap = 0;
    for (size_t i = 1; i + 1 < arrivals->count; i++) {
        double gap = (double)(m[i + 1].ms - m[i - 1].ms) / (double)(now_ms - m[i].ms + 1);
        if (i == 1 || gap < least_gap) {
            least = i;
            least_gap = gap;
        }
    }
    arrivals->count--;
    memmove(&arrivals->moment[least], &arrivals->moment[least + 1],
            (arrivals->count - least) * sizeof(arrivals->moment[0]));
}

void arrivals_add(struct arrivals *arrivals, uint64_t end, uint64_t ms)
{
    if (arrivals->count > 0 && arrivals->moment[arrivals->count - 1].end >= end) {
        return;
    }
    if (arrivals->count > 0 && arrivals->moment[arrivals->count - 1].ms >= ms) {
        arrivals->moment[arrivals->count - 1].end = end; /* times never go back */
        return;
    }
    if (arrivals->count == ARRIVALS_MAX) {
        thin(arrivals);
    }
    arrivals->moment[arrivals->count++] = (struct arrival_moment){end, ms};
}

void arrivals_cut(struct arrivals *arrivals, uint64_t end)
{
    while (arrivals->count > 0 && arrivals->moment[arrivals->count - 1].end > end) {
        arrivals->count--;
    }
}

static bool precedes(struct arrival_moment a, struct arrival_moment b)
{
    return a.end != b.end ? a.end < b.end : a.ms <= b.ms;
}

void arrivals_merge(struct arrivals *arrivals, const struct arrivals *other)
{
    const struct arrivals own = *arrivals;
    arrivals->count = 0;
    for (size_t i = 0, k = 0; i < own.count || k < other->count;) {
        bool is_own =
            k == other->count || (i < own.count && precedes(own.moment[i], other->moment[k]));
        const struct arrival_moment *next = is_own ? &own.moment[i++] : &other->moment[k++];
        arrivals_add(arrivals, next->end, next->ms);
    }
}
