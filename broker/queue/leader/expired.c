/* Whether the offsets that expire ahead of a cursor held records of the queue, and what is stored so
 * that a later leader can tell too (docs/decisions/0160-gaps-of-queues.md). */
#include "base/minmax.h"
#include "broker/queue/leader/streams.h"
#include "proto/wire/batch.h"

enum { CLOCK_SKEW_MS = 1000, NEW_QUEUE_MS = 60 * 1000 };

static uint64_t visible_retention_ms(const struct leadership *l, const struct source *source)
{
    const struct route_stream *row =
        route_stream(l->set->options.route, (uint32_t)(source->shard >> 32));
    return row == NULL ? 0 : row->retention_hours * HOUR_MS;
}

/* Then records of any age can be gone. */
static bool is_retained_by_size(const struct leadership *l, const struct source *source)
{
    const struct route_stream *row =
        route_stream(l->set->options.route, (uint32_t)(source->shard >> 32));
    return row != NULL && row->attributes->retention_mib != 0;
}

/* Whether the floor has only moved to the queue's start. */
static bool is_start_retained(struct leadership *l, const struct source *source)
{
    return !is_retained_by_size(l, source) &&
           ledgers_cluster_ms(l->set) + CLOCK_SKEW_MS <
               source->start_ms + visible_retention_ms(l, source) &&
           source_earliest_ms(l, source) == source->start_ms;
}

static bool is_queue_new(struct leadership *l, const struct source *source)
{
    return ledgers_cluster_ms(l->set) < source->created_ms + NEW_QUEUE_MS;
}

/* Whether a record at or after `offset` has expired for certain. Unless the replica knows, more
 * offsets must have expired unseen than consecutive control batches can take, which are the start
 * and a roll batch of each epoch, a LINEAGE of each generation, and a SEAL. */
static bool has_unseen_records(struct leadership *l, const struct source *source, uint64_t offset)
{
    const struct route_shard *shard = route_shard(l->set->options.route, source->shard);
    return (offset < source->resolved.begin && source->is_resolved_exact) ||
           (shard != NULL &&
            source->expired_unseen > 2 * (uint64_t)shard->epoch +
                                         (uint64_t)shard->generation * BATCH_LINEAGE_OFFSETS + 1);
}

/* Whether no record of the shard can lie before the queue's start, or have expired before its creation. */
static bool has_whole_shard(const struct leadership *l, const struct source *source)
{
    const struct route_shard *shard = route_shard(l->set->options.route, source->shard);
    uint64_t kept_ms = is_retained_by_size(l, source) ? CLOCK_SKEW_MS : HOUR_MS;
    return shard != NULL && shard->created_s * 1000 >= source->start_ms &&
           shard->created_s * 1000 + kept_ms >= source->created_ms;
}

static uint64_t skip_span(struct offset_span span, uint64_t offset)
{
    return offset >= span.begin ? max_u64(offset, span.end) : offset;
}

/* The first offset from `offset` on that may hold a record. */
static uint64_t skip_control(const struct source *source, uint64_t offset)
{
    return skip_span(source->resolved, skip_span(source->control, offset));
}

/* Moves the cursor past expired control batches, which a later leader could take for records. Newer
 * ones stay ahead of it, because a rollback can give their offsets to records. */
void expired_note_control(struct leadership *l, struct source *source,
                          const struct ledger_position *position)
{
    uint64_t end = min_u64(skip_control(source, position->offset), source->floor);
    if (end > position->offset && source->unchecked.newest_ms == 0 &&
        (position->offset > 0 || has_whole_shard(l, source))) {
        source->move = (struct offset_span){position->offset, end};
    }
    uint64_t begin = max_u64(position->offset, source->reported_floor);
    struct cached_record found;
    end = begin;
    while (cache_find(&source->cached, end, &found) && found.is_control &&
           (found.batch_end == end + 1 || found.is_removed)) {
        end = found.batch_end;
    }
    if (end > max_u64(begin, source->control.end)) {
        source->control.begin = begin > source->control.end ? begin : source->control.begin;
        source->control.end = end;
    }
}

/* The periodic counts usually keep the next record in the cache. Otherwise the replica tells. */
void expired_report(struct leadership *l, struct source *source,
                    const struct ledger_position *position, struct ledger_stream_record *out)
{
    uint64_t offset = max_u64(position->offset, source->reported_floor);
    if (position->is_reread || offset >= source->floor) {
        return;
    }
    if (offset == position->offset) {
        source->expired_unseen = 0;
    }
    /* A new cursor is 0, wherever the queue starts. */
    bool knows_start = offset > 0 || has_whole_shard(l, source);
    bool has_record = false;
    offset = skip_control(source, max_u64(offset, 1)); /* a log begins with a control batch */
    struct cached_record found;
    for (; !has_record && offset < source->floor && cache_find(&source->cached, offset, &found);
         offset = found.batch_end) {
        has_record = !found.is_control && found.append_ms >= source->start_ms;
    }
    if (!has_record && offset < source->floor && !is_start_retained(l, source) &&
        (knows_start || !is_queue_new(l, source))) {
        source->expired_unseen += knows_start ? source->floor - offset : 0;
        has_record = knows_start && has_unseen_records(l, source, offset);
        out->may_skip_expired = !has_record && offset < source->resolved.begin;
    }
    if (has_record) {
        source->expired_unseen = 0;
    }
    source->reported_floor = source->floor;
    out->skips_expired = has_record;
}

static bool may_store_start(struct leadership *l, const struct source *source)
{
    return l->replicas.clock_confirmed && !has_whole_shard(l, source) &&
           visible_retention_ms(l, source) != 0 &&
           (source->start_ms <= source->created_ms ||
            ledgers_cluster_ms(l->set) >= source->start_ms + CLOCK_SKEW_MS);
}

/* Whether nothing below the floor was ever the queue's, so that no undo can be meant for it. */
static bool is_floor_start(struct leadership *l, const struct source *source)
{
    return is_start_retained(l, source) ||
           (is_queue_new(l, source) && streams_retention_ms(l, (uint32_t)(source->shard >> 32)) ==
                                           visible_retention_ms(l, source));
}

void expired_store_start(struct leadership *l, struct source *source)
{
    if (is_queue_new(l, source) && may_store_start(l, source) && is_floor_start(l, source) &&
        source->retention_hours * HOUR_MS == visible_retention_ms(l, source)) {
        const struct ledger_cursor to = {.shard = (uint32_t)source->shard,
                                         .offset = max_u64(source->floor, 1)};
        ledger_move_cursor(l->core, ledgers_cluster_ms(l->set), source->part, 0, to);
    }
}

/* `offset` is the next record, or the tip. Once that has expired, no leader could find the start. */
void expired_note_start(struct leadership *l, struct source *source,
                        const struct ledger_position *position, uint64_t offset)
{
    if (position->offset == 0 && may_store_start(l, source) &&
        (is_floor_start(l, source) ||
         skip_span(source->resolved, source->deleted_end) >= source->floor)) {
        source->move = (struct offset_span){0, offset};
    }
}

void expired_end_shard(struct leadership *l, struct source *source)
{
    uint64_t now_ms = ledgers_cluster_ms(l->set);
    bool had_cursor = ledger_end_cursor(l->core, now_ms, source->part, (uint32_t)source->shard,
                                        &source->cursor) ||
                      source->had_cursor;
    source->had_cursor = false;
    if (had_cursor && !is_start_retained(l, source) &&
        (source->commit == 0 ||
         backlog_count(source, max_u64(source->cursor, source->reported_floor)) > 0)) {
        ledger_on_possible_gap(l->core, now_ms, source->part);
    }
}
