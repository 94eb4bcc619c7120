#include "broker/cluster/repair/retention.h"

#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/base.h"
#include "broker/stream/shard/due.h"
#include "broker/stream/shard/floor.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/site_rules.h"

static const uint64_t HOUR_MS = UINT64_C(3600) * 1000;
static const uint64_t MINUTE_MS = UINT64_C(60) * 1000;

bool retention_clock_is_confirmed(const struct shard *shard, const struct peers *peers,
                                  uint64_t wall_ms)
{
    struct replica_view view;
    replica_view(shard->replica, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        uint64_t other_ms;
        if (peers_wall_ms(peers, view.member[i].id.broker, &other_ms)) {
            uint64_t apart = other_ms > wall_ms ? other_ms - wall_ms : wall_ms - other_ms;
            if (apart <= RETENTION_CLOCKS_APART_MS) {
                return true;
            }
        }
    }
    return view.member_count == 0; /* a shard of one replica has only one clock */
}

static void note_retention(struct shard *shard, uint32_t hours)
{
    if (shard->retention_hours != 0 && hours < shard->retention_hours) {
        shard->retention_lowered = true;
    }
    shard->retention_hours = hours;
}

/* For how long dropping this segment uses up its shard's pace. */
static uint64_t pace_ms(const struct log_expired *segment)
{
    uint64_t by_size = MINUTE_MS / RETENTION_SEGMENTS_PER_MINUTE * segment->permille / 1000;
    return min_u64(by_size, segment->span_ms / RETENTION_SPEED);
}

/* The SEAL is the last to go, with the shard. With ordinals a committed batch stays, too (R18). */
static uint64_t below_seal(const struct shard *shard, uint64_t limit)
{
    limit = shard_has_ordinals(shard) ? min_u64(limit, shard->commit - 1) : limit;
    const uint64_t seal_end = replica_kept_seal_end(shard->replica);
    return seal_end != 0 ? min_u64(limit, seal_end - 1) : limit;
}

/* Up to where the log may be dropped now; log_start when nowhere. */
static uint64_t due(struct shard *shard, uint64_t now_ms, uint64_t cutoff_ms)
{
    uint64_t limit = below_seal(shard, shard->commit);
    uint64_t at = shard->log_start;
    if (shard->retention_lowered) {
        at = shard_log_retention(shard->log, cutoff_ms, limit);
        shard->retention_lowered = at > shard->log_start;
        return at;
    }
    struct log_expired segment;
    while (shard_log_expired(shard->log, at, cutoff_ms, &segment) && segment.end <= limit) {
        uint64_t until_ms = max_u64(shard->trim_paced_ms, now_ms) + pace_ms(&segment);
        if (until_ms > now_ms + MINUTE_MS) {
            break;
        }
        shard->trim_paced_ms = until_ms;
        at = segment.end;
    }
    return at;
}

/* True: there is more to do soon. */
static bool expire(struct shard *shard, uint64_t now_ms, uint64_t cutoff_ms)
{
    uint64_t offset = due(shard, now_ms, cutoff_ms);
    if (offset > shard->log_start) {
        enum status status = shard_retain(shard, offset);
        trace(status == STATUS_OK ? TRACE_INFO : TRACE_WARNING, "retention",
              "shard %s: records below offset %llu are older than %u h: %s", SHARD_NAME(shard->id),
              (unsigned long long)offset, shard->retention_hours,
              status == STATUS_OK ? "dropped" : status_text(status));
    }
    if (shard_log_needs_roll(shard->log, cutoff_ms)) {
        return shard_append_roll(shard) == STATUS_OK;
    }
    return shard_log_read_age(shard->log, cutoff_ms);
}

static void drop_before(struct shard *shard, uint64_t cutoff_ms, uint64_t limit, const char *why)
{
    uint64_t offset = shard_log_retention(shard->log, cutoff_ms, below_seal(shard, limit));
    if (offset > shard->log_start) {
        enum status status = shard_retain(shard, offset);
        trace(status == STATUS_OK ? TRACE_DEBUG : TRACE_WARNING, "retention",
              "shard %s: records below offset %llu are %s: %s", SHARD_NAME(shard->id),
              (unsigned long long)offset, why,
              status == STATUS_OK ? "dropped" : status_text(status));
    }
}

/* Nothing below `limit` is needed here (A7), so it has no pace. True: there is more to do soon. */
static bool drop_unneeded(struct shard *shard, uint64_t cutoff_ms, uint64_t limit, const char *why)
{
    drop_before(shard, cutoff_ms, min_u64(limit, shard_base_keep_limit(shard)), why);
    if (shard_log_needs_roll(shard->log, cutoff_ms)) {
        /* Only if that lets the segment go. */
        return shard_log_records(shard->log, shard->commit, shard->seal_end).end <= limit &&
               shard_append_roll(shard) == STATUS_OK;
    }
    return shard_log_read_age(shard->log, cutoff_ms);
}

/* Nobody needs the records below `floor`. Returns up to where they may be dropped now: an archive
 * must get them first, or it would have a gap (A7). */
static uint64_t give_up_below(struct shard *shard, const Weir__StreamAttributes *attributes,
                              uint64_t floor)
{
    if (attributes->archive_local_s == 0) {
        return floor;
    }
    shard_archive_raise_floor(shard, below_seal(shard, min_u64(floor, shard->commit)));
    return min_u64(floor, shard_archive_limit(shard));
}

/* The archive also keeps what arrived after `trim_before_ms`, since subscribers may replay it. */
static bool drop_trimmed(struct shard *shard, const Weir__StreamAttributes *attributes)
{
    uint32_t number = (uint32_t)shard->id;
    uint64_t limit = number < attributes->n_trim_offsets ? attributes->trim_offsets[number] : 0;
    if (limit <= shard->log_start) {
        if (attributes->archive_held_ms <= attributes->trim_before_ms) {
            shard_archive_raise_floor(shard, limit);
        }
        return false;
    }
    bool is_all = shard_log_records(shard->log, shard->commit, shard->seal_end).end <= limit;
    limit = is_all ? shard->commit : limit;
    if (attributes->archive_local_s != 0) {
        bool is_old = shard->is_last_ms_known && shard->last_ms < attributes->trim_before_ms;
        uint64_t floor =
            is_old ? limit : shard_log_retention(shard->log, attributes->trim_before_ms, limit);
        (void)give_up_below(shard, attributes, floor > shard->log_start ? floor : 0);
        limit = min_u64(limit, shard_archive_limit(shard));
    }
    return drop_unneeded(shard, attributes->trim_before_ms, limit, "trimmed");
}

/* No clock is involved, so it needs neither a confirmation nor a pace. */
static void drop_excess(struct shard *shard, const Weir__StreamAttributes *attributes)
{
    if (attributes->retention_mib == 0 || archive_forbids_size(attributes) ||
        shard->is_compacting || !shard_knows_base(shard)) {
        return;
    }
    uint64_t bytes = (uint64_t)attributes->retention_mib << 20;
    uint64_t offset = shard_log_excess(shard->log, bytes, below_seal(shard, shard->commit));
    /* A base goes as a whole, once the log is large enough without it. The compactor drops what lies
     * below its cut. */
    if (offset > max_u64(shard->log_start, shard_base(shard).directory)) {
        offset = shard_log_excess(shard->log, bytes, give_up_below(shard, attributes, offset));
    }
    if (offset > max_u64(shard->log_start, shard_base(shard).directory)) {
        enum status status = shard_retain(shard, offset);
        trace(status == STATUS_OK ? TRACE_DEBUG : TRACE_WARNING, "retention",
              "shard %s: records below offset %llu exceed %u MiB: %s", SHARD_NAME(shard->id),
              (unsigned long long)offset, attributes->retention_mib,
              status == STATUS_OK ? "dropped" : status_text(status));
    }
}

/* Whether the last segment should end, so that a later floor lets it go. */
static bool holds_much_deleted(const struct shard *shard, uint64_t deleted_end)
{
    struct log_segment last;
    if (!shard_log_segment_near(shard->log, shard->end, &last) || last.base >= deleted_end ||
        shard_log_records(shard->log, shard->commit, shard->seal_end).end <=
            max_u64(last.base, shard->log_start)) {
        return false;
    }
    return deleted_end == shard->end ||
           shard_log_bytes_between(shard->log, max_u64(last.base, shard->log_start), deleted_end,
                                   NULL) >= RETENTION_DELETED_BYTES;
}

/* What lies below the floor needs no clock either. An archive must get it first, or its chain would
 * have a gap (A7). True: there is more to do soon. */
static bool drop_deleted(struct shard *shard, const Weir__StreamAttributes *attributes)
{
    uint64_t deleted_end = shard_deleted_end(shard);
    if (deleted_end <= shard->log_start || attributes->lacks_archive) {
        return false;
    }
    uint64_t limit = attributes->archive_local_s != 0 ? shard_archive_limit(shard) : shard->commit;
    drop_before(shard, UINT64_MAX, min_u64(limit, deleted_end), "deleted");
    return holds_much_deleted(shard, deleted_end) && shard_append_roll(shard) == STATUS_OK;
}

bool retention_run(struct shards *shards, const struct route *route, const struct peers *peers,
                   uint64_t now_ms, uint64_t wall_ms)
{
    bool soon = false;
    if (site_refusal(route_settings(route)) != NULL) {
        return false;
    }
    if (route_version(route) != 0 && route_settings(route)->escrow_above != 0) {
        return false; /* a retention may have been raised since the restored backup */
    }
    shards_sweep(shards, SHARD_TASK_RETENTION, SHARDS_PER_SWEEP);
    FOR_EACH_DUE (shard, shards, SHARD_TASK_RETENTION) {
        const struct route_stream *stream = route_stream(route, (uint32_t)(shard->id >> 32));
        if (stream == NULL || !shard->open) {
            continue; /* without metadata nothing is dropped (R16) */
        }
        note_retention(shard, archive_kept_hours(route_settings(route)->archive, stream->attributes,
                                                 stream->retention_hours, wall_ms));
        uint64_t keep_ms = shard->retention_hours * HOUR_MS;
        uint64_t local_ms = stream->attributes->archive_local_s * UINT64_C(1000);
        shard_archive_refresh(shard);
        drop_excess(shard, stream->attributes);
        if (drop_deleted(shard, stream->attributes)) {
            shard_mark(shard, SHARD_TASK_RETENTION);
            soon = true;
        }
        if (shard->commit == shard->log_start ||
            !retention_clock_is_confirmed(shard, peers, wall_ms)) {
            continue;
        }
        bool has_more =
            local_ms != 0 && wall_ms > local_ms && !stream_is_ledger(stream->name) &&
            drop_unneeded(shard, wall_ms - local_ms, shard_archive_limit(shard), "archived");
        has_more = drop_trimmed(shard, stream->attributes) || has_more;
        if (keep_ms != 0 && wall_ms > keep_ms) {
            has_more = expire(shard, now_ms, wall_ms - keep_ms) || has_more;
        }
        if (has_more) {
            shard_mark(shard, SHARD_TASK_RETENTION);
            soon = true;
        }
    }
    return soon;
}
