/* How many of a log's offsets are records of producers, and when those arrived. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/storage/log/private.h"

/* Each epoch begins with a control batch: a LINEAGE, the only one of that size, or an EPOCH_START. */
static uint64_t control_offsets(uint64_t begin, uint64_t end)
{
    return end - begin >= BATCH_LINEAGE_OFFSETS ? BATCH_LINEAGE_OFFSETS : 1;
}

struct log_records log_history_records(const struct epoch_pair *history, uint32_t count,
                                       uint64_t start, uint64_t end, uint64_t seal_end)
{
    struct log_records r = {.count = end > start ? end - start : 0, .end = end};
    bool is_sealed = seal_end > start && seal_end <= end;
    r.count -= is_sealed ? 1 : 0;
    r.end -= is_sealed && r.end == seal_end ? 1 : 0;
    for (uint32_t i = count; i-- > 0 && history[i].start >= start;) {
        uint64_t begin = history[i].start, next = i + 1 < count ? history[i + 1].start : end;
        if (begin >= end) {
            continue; /* not committed */
        }
        uint64_t control = control_offsets(begin, next < end ? next : end);
        r.count -= control;
        r.end = r.end == begin + control ? begin : r.end;
        r.end -= is_sealed && r.end == seal_end ? 1 : 0;
    }
    return r;
}

static struct log_records join_records(struct log_records before, struct log_records after)
{
    return (struct log_records){.count = before.count + after.count,
                                .end = after.count > 0 ? after.end : before.end};
}

static struct log_records records_around_roll(const struct shard_log *log, uint64_t start,
                                              uint64_t end, uint64_t seal_end)
{
    const struct epoch_pair *history = log->history;
    uint32_t count = log->history_count;
    if (log->roll_end <= start || log->roll_end > end) {
        return log_history_records(history, count, start, end, seal_end);
    }
    return join_records(log_history_records(history, count, start, log->roll_end - 1, seal_end),
                        log_history_records(history, count, log->roll_end, end, seal_end));
}

struct log_records log_records_between(const struct shard_log *log, uint64_t start, uint64_t end,
                                       uint64_t seal_end)
{
    end = seal_end != 0 ? min_u64(end, max_u64(seal_end, start)) : end;
    uint64_t gap_begin = max_u64(log->floor_gap_begin, start);
    uint64_t gap_end = min_u64(log->floor_gap_end, end);
    return gap_begin >= gap_end ? records_around_roll(log, start, end, seal_end)
                                : join_records(records_around_roll(log, start, gap_begin, seal_end),
                                               records_around_roll(log, gap_end, end, seal_end));
}

void shard_log_set_floor_gap(struct shard_log *log, uint64_t begin, uint64_t end)
{
    log->floor_gap_begin = begin;
    log->floor_gap_end = end;
}

struct log_records shard_log_records(const struct shard_log *log, uint64_t end, uint64_t seal_end)
{
    return log_records_between(log, log->log_start, end, seal_end);
}

bool log_arrivals_ensure(struct shard_log *log)
{
    if (log->arrivals == NULL) {
        log->arrivals = calloc(1, sizeof(*log->arrivals));
    }
    return log->arrivals != NULL;
}

void log_arrivals_note(struct shard_log *log, const struct batch_header *h)
{
    enum { STEP_MS = 1024 }; /* the batches of one step share a moment */
    if (!log->has_appended) {
        log->has_appended = true;
        log->undated_end = h->base_offset;
    }
    if ((h->flags & BATCH_CONTROL) != 0 || !log_arrivals_ensure(log)) {
        return; /* ages are only lower bounds */
    }
    struct arrivals *known = log->arrivals;
    if (known->count > 0 &&
        known->moment[known->count - 1].ms / STEP_MS == h->append_ms / STEP_MS) {
        known->count--;
    }
    arrivals_add(known, h->base_offset + h->count, h->append_ms);
}

void log_arrivals_cut(struct shard_log *log, uint64_t end)
{
    if (log->arrivals != NULL) {
        arrivals_cut(log->arrivals, end);
    }
}

void shard_log_arrivals(const struct shard_log *log, struct arrivals *out)
{
    *out = (struct arrivals){0};
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct segment *segment = log->segment[i];
        const struct segment_index *index = &segment->index;
        if (segment->first_ms != 0 && segment->end > segment->base) {
            arrivals_add(out, segment->base + 1, segment->first_ms);
        }
        for (uint32_t k = 0; k < index->count; k += index->count / ARRIVALS_MAX + 1) {
            arrivals_add(out, index->entry[k].offset + 1, index->entry[k].ms);
        }
    }
    if (log->arrivals != NULL) {
        arrivals_merge(out, log->arrivals);
    }
}
