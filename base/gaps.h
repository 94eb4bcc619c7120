/* Gaps: the offsets of a shard that hold no records, because control batches (EPOCH_START, LINEAGE,
 * SEAL) take them. The difference of two offsets is a number of records only without these.
 *
 * Leaders send gaps as a flat array: begin, end, begin, end ... The ranges are half-open, disjoint
 * and in any order.
 *
 * If they do not all fit, the oldest are merged into one of the same total length. The array then
 * ends with the range in which those really lie, reversed (end, begin) so that it counts as no gap.
 * Pure, any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The array elements for which a leader has room, for one shard. */
enum { GAPS_VALUES_MIN = 8, GAPS_VALUES_MAX = 1024 };

/* The number of records at offsets [from, to); 0 if from >= to. `values` is the number of array
 * elements. The array may come from the network: a malformed one gives at most to - from. */
uint64_t gaps_count_records(const uint64_t *gaps, size_t values, uint64_t from, uint64_t to);

/* Whether a count from `from` to the shard's end may be too high because gaps were merged, or
 * because it has offsets below `listed_from`, where the array lacks the gaps of the archive. */
bool gaps_count_is_upper_bound(const uint64_t *gaps, size_t values, uint64_t from,
                               uint64_t listed_from);
