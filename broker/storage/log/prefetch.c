/* What the next append to a log will touch. */
#include "base/prefetch.h"
#include "broker/storage/log/private.h"

static void prefetch_arrays(const struct shard_log *log)
{
    const struct tail *tail = &log->tail;
    if (tail->ring.count > 0) {
        __builtin_prefetch(tail_at(tail, 0));
        prefetch_bytes(tail_at(tail, tail->ring.count), sizeof(*tail->entry));
    }
    if (log->segment_count > 0) {
        __builtin_prefetch(&log->segment[log->segment_count - 1]);
    }
    if (log->history_count > 0) {
        __builtin_prefetch(&log->history[log->history_count - 1]);
    }
    __builtin_prefetch(log->arrivals);
}

void shard_log_prefetch(const struct shard_log *log, unsigned depth)
{
    if (depth == 0) {
        PREFETCH_MEMBERS(log, journal, cached);
        PREFETCH_MEMBERS(log, has_appended, arrivals);
        return;
    }
    if (depth == 1) {
        prefetch_arrays(log);
        return;
    }
    if (log->segment_count == 0) {
        return;
    }
    const struct segment *last = log->segment[log->segment_count - 1];
    if (depth == 2) {
        PREFETCH_MEMBERS(last, end, refs);
        if (log->arrivals != NULL && log->arrivals->count > 0) {
            __builtin_prefetch(&log->arrivals->moment[log->arrivals->count - 1]);
        }
    } else if (last->index.count > 0) {
        __builtin_prefetch(&last->index.entry[last->index.count - 1]);
    }
}
