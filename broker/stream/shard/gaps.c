#include "broker/stream/shard/gaps.h"

#include "base/check.h"
#include "base/gaps.h"
#include "base/minmax.h"
#include "proto/wire/batch.h"

struct cursor {
    uint32_t epochs_left;
    size_t archived_left;
    bool seal_left, roll_left, below_left, floor_left;
};

static struct cursor cursor_of(const struct gap_source *log)
{
    return (struct cursor){.epochs_left = log->history_count,
                           .archived_left = log->archived_values,
                           .seal_left = log->seal_end > log->start,
                           .roll_left = log->roll_end > log->start,
                           .below_left = log->control_below > 0,
                           .floor_left = log->floor_end > log->floor_begin};
}

static bool next_archived_gap(const struct gap_source *log, struct cursor *at, uint64_t gap[2])
{
    uint64_t records_end = log->start - log->control_below;
    if (at->below_left) {
        at->below_left = false;
        gap[0] = records_end;
        gap[1] = log->start;
        return true;
    }
    while (at->archived_left >= 2) {
        at->archived_left -= 2;
        gap[0] = log->archived[at->archived_left];
        gap[1] = min_u64(log->archived[at->archived_left + 1], records_end);
        if (gap[0] < gap[1]) {
            return true;
        }
    }
    return false;
}

/* The next control batch, newest first. False: there are no more. */
static bool next_control(const struct gap_source *log, struct cursor *at, uint64_t gap[2])
{
    uint32_t left = at->epochs_left;
    bool has_epoch = left > 0 && log->history[left - 1].start >= log->start;
    if (at->seal_left && (!has_epoch || log->history[left - 1].start < log->seal_end)) {
        at->seal_left = false;
        gap[0] = log->seal_end - 1;
        gap[1] = log->seal_end;
        return true;
    }
    /* A roll batch behind a SEAL lies within the FLOOR's gap. */
    if (at->roll_left && (!has_epoch || log->history[left - 1].start < log->roll_end)) {
        at->roll_left = false;
        gap[0] = log->roll_end - 1;
        gap[1] = log->roll_end;
        return true;
    }
    if (!has_epoch) {
        return next_archived_gap(log, at, gap);
    }
    at->epochs_left--;
    uint64_t begin = log->history[left - 1].start;
    uint64_t next = left < log->history_count ? log->history[left].start : log->end;
    bool is_lineage = log->was_recovered && next >= begin + BATCH_LINEAGE_OFFSETS;
    gap[0] = begin;
    gap[1] = begin + (is_lineage ? BATCH_LINEAGE_OFFSETS : 1);
    return true;
}

/* The same, but with the FLOOR's gap in place of the control batches within it. */
static bool next_gap(const struct gap_source *log, struct cursor *at, uint64_t gap[2])
{
    for (;;) {
        const struct cursor before = *at;
        bool has_control = next_control(log, at, gap);
        if (at->floor_left && (!has_control || gap[1] <= log->floor_end)) {
            *at = before;
            at->floor_left = false;
            gap[0] = log->floor_begin;
            gap[1] = log->floor_end;
            return true;
        }
        if (!has_control || gap[0] < log->floor_begin || gap[1] > log->floor_end) {
            return has_control;
        }
    }
}

uint64_t gap_source_records(const struct gap_source *log, uint64_t from, uint64_t to)
{
    struct cursor at = cursor_of(log);
    uint64_t offsets = to > from ? to - from : 0, records = offsets, gap[2];
    while (records > 0 && next_gap(log, &at, gap) && gap[1] > from) {
        records -= offsets - gaps_count_records(gap, 2, from, to);
    }
    return records;
}

size_t gap_source_list(const struct gap_source *log, uint64_t *out, size_t capacity)
{
    CHECK(capacity >= 4);
    struct cursor at = cursor_of(log);
    uint64_t gap[2], merged_end = 0;
    size_t count = 0;
    while (next_gap(log, &at, gap)) {
        bool is_adjacent = count > 0 && out[count - 2] == gap[1];
        if (is_adjacent || count + 4 > capacity) {
            count -= 2;
            merged_end = is_adjacent ? merged_end : max_u64(merged_end, out[count + 1]);
            gap[1] += out[count + 1] - out[count];
        }
        out[count++] = gap[0];
        out[count++] = gap[1];
    }
    if (merged_end != 0) {
        out[count] = merged_end;
        out[count + 1] = out[count - 2];
        count += 2;
    }
    return count;
}
