/* Finds the gaps of a log (base/gaps.h) from its epoch history: every epoch begins with one
 * control batch, and a SEAL or a roll batch may lie between. Pure. */
#pragma once

#include "broker/replica/replica.h"

struct gap_source {
    const struct epoch_pair *history; /* oldest first */
    uint32_t history_count;
    uint64_t start, end; /* of the log */
    uint64_t seal_end;   /* 0: the log has no SEAL */
    uint64_t roll_end;   /* of its roll batch; 0: none */
    uint64_t floor_begin,
        floor_end;          /* the control batches that end with its newest FLOOR; 0: none */
    uint64_t control_below; /* so many offsets right below `start` hold no record */
    const uint64_t
        *archived; /* the archive's gaps, ascending and disjoint; those below `start` count */
    size_t archived_values;
    bool was_recovered; /* by force: only then can an epoch begin with a LINEAGE */
};

/* The number of records at offsets [from, to). Takes time only for the epochs after `from`. */
uint64_t gap_source_records(const struct gap_source *log, uint64_t from, uint64_t to);

/* Writes the gaps to `out` and returns the number of elements; `capacity` is at least 4. If they
 * do not fit, the oldest ones become one gap of the same total length: counts from the start of
 * the log and from recent offsets stay exact, and those in between are upper bounds. */
size_t gap_source_list(const struct gap_source *log, uint64_t *out, size_t capacity);
