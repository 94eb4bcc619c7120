#include "base/gaps.h"

#include "base/minmax.h"

uint64_t gaps_count_records(const uint64_t *gaps, size_t values, uint64_t from, uint64_t to)
{
    uint64_t records = to > from ? to - from : 0;
    for (size_t i = 0; i + 1 < values; i += 2) {
        uint64_t begin = gaps[i] > from ? gaps[i] : from;
        uint64_t end = gaps[i + 1] < to ? gaps[i + 1] : to;
        if (begin < end) {
            records -= end - begin < records ? end - begin : records;
        }
    }
    return records;
}

bool gaps_count_is_upper_bound(const uint64_t *gaps, size_t values, uint64_t from,
                               uint64_t listed_from)
{
    if (values >= 2 && gaps[values - 1] < gaps[values - 2] && from < gaps[values - 2]) {
        return from > gaps[values - 1] || from < listed_from;
    }
    return gaps_count_records(gaps, values, from, listed_from) > 0;
}
