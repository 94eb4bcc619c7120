/* What those who watch a shard are told of it. */
#include "base/minmax.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/base.h"
#include "broker/stream/shard/floor.h"
#include "broker/stream/shard/gaps.h"
#include "broker/stream/shard/internal.h"

enum { FOLLOWER_ALLOWANCE_MS = 500 }; /* for the way there and back, and its sync */
enum { REFUSALS_TOGETHER_MS = 3000 };

uint64_t shards_two_copies(const struct shards *set)
{
    return set->two_copies;
}

static uint64_t since(uint64_t now, uint64_t before)
{
    return now > before ? now - before : 0;
}

static uint64_t clock_of(const struct shard *shard)
{
    return shard->set->hooks.now_ms(shard->set->hooks.context);
}

static bool is_seen_long_ago(const struct shard *shard)
{
    return clock_of(shard) >= shard->seen_ms + FOLLOWER_ALLOWANCE_MS;
}

static void observe_commit(struct shard *shard)
{
    if (is_seen_long_ago(shard)) {
        shard->commit_before = shard->commit_seen;
        shard->commit_seen = shard->commit;
        shard->seen_ms = clock_of(shard);
    } else if (shard->commit_seen != shard->commit) {
        shard_mark(shard, SHARD_TASK_COUNTS);
    }
}

void shard_observe(struct shard *shard, struct shard_counters *out)
{
    const struct shard_counters *now = &shard->counters, *before = &shard->counted;
    *out = (struct shard_counters){
        .in_bytes = since(now->in_bytes, before->in_bytes),
        .in_records = since(now->in_records, before->in_records),
        .out_bytes = since(now->out_bytes, before->out_bytes),
        .out_records = since(now->out_records, before->out_records),
        .write_exceeded = since(now->write_exceeded, before->write_exceeded),
        .read_exceeded = since(now->read_exceeded, before->read_exceeded),
        .iterator_age_ms = now->iterator_age_ms,
    };
    shard->counted = *now;
    observe_commit(shard);
    shard_mark(shard, SHARD_TASK_REPLICATION);
}

/* Readers that are passed together come one after another. The time of the first one counts. */
void shard_note_refusal(struct shard *shard, struct shard_refusal refusal)
{
    struct shard_refusal *last = &shard->refusal;
    if (refusal.offset <= last->offset && refusal.ordinal <= last->ordinal) {
        return;
    }
    if (last->ms == 0 || clock_of(shard) > last->ms + REFUSALS_TOGETHER_MS) {
        last->ms = clock_of(shard);
    }
    last->offset = max_u64(last->offset, refusal.offset);
    last->ordinal = max_u64(last->ordinal, refusal.ordinal);
    shard_mark(shard, SHARD_TASK_SIZES);
}

struct shard_refusal shard_last_refusal(const struct shard *shard)
{
    struct shard_refusal last = shard->refusal;
    last.ms = last.ms == 0 ? 0 : since(clock_of(shard), last.ms);
    return last;
}

uint64_t shard_removed_end(const struct shard *shard)
{
    const bool is_dropped = /* and not only moved to the archive */
        shard_first(shard) >= shard->log_start && shard_log_dropped_end_is_exact(shard->log);
    return max_u64(shard_deleted(shard).offset, is_dropped ? shard_log_dropped_end(shard->log) : 0);
}

static struct gap_source gap_source_of(const struct shard *shard)
{
    struct gap_source log = {.start = shard->log_start,
                             .end = shard->end,
                             .seal_end = shard->seal_end,
                             .roll_end = shard_log_roll_end(shard->log),
                             .was_recovered = shard->generation > 0 || shard->log_generation > 0};
    log.history = replica_history(shard->replica, &log.history_count);
    const struct floor_gap floor = floor_gap_of(shard);
    log.floor_begin = max_u64(floor.begin, log.start);
    log.floor_end = floor.end;
    if (log.seal_end != 0 && floor.end > log.seal_end) { /* with roll batches and further SEALs */
        log.floor_begin = max_u64(min_u64(floor.begin, log.seal_end - 1), log.start);
        log.floor_end = log.end;
    }
    /* In a quiet archived or compacted shard, readers that have all records stay there. */
    uint64_t dropped_end = archive_records_end(shard);
    const uint64_t cut = shard_base(shard).cut;
    if (cut != 0 && cut == shard->base_end_cut && dropped_end <= cut && cut <= log.start) {
        dropped_end = min_u64(dropped_end, shard->base_end); /* the last ones were erased */
    }
    if (dropped_end < log.start && (shard_retention(shard).local_s != 0 || cut != 0)) {
        log.control_below = log.start - dropped_end;
    }
    const struct shard_archive *archive = archive_told(shard);
    if (archive != NULL) {
        log.archived = archive->gaps;
        log.archived_values = archive->gap_values;
    }
    return log;
}

uint64_t shard_count_records(const struct shard *shard, uint64_t from, uint64_t to)
{
    const struct gap_source log = gap_source_of(shard);
    return gap_source_records(&log, from, to);
}

size_t shard_list_gaps(const struct shard *shard, uint64_t *out, size_t capacity)
{
    const struct gap_source log = gap_source_of(shard);
    return gap_source_list(&log, out, capacity);
}

bool shard_member_lags(const struct shard *shard, const struct replica_member_view *member)
{
    uint64_t due = is_seen_long_ago(shard) ? shard->commit_seen : shard->commit_before;
    return !member->connected || member->match < due;
}

void shard_lack(const struct shard *shard, struct shard_lack *out)
{
    struct replica_view view;
    replica_view(shard->replica, &view);
    uint64_t now_ms = clock_of(shard);
    *out = (struct shard_lack){.whole = view.role == REPLICA_LEADING && view.open,
                               .lag_ms = view.lacking_ms == 0 ? 0 : since(now_ms, view.lacking_ms)};
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct replica_member_view *member = &view.member[i];
        if (member->learner) {
            continue;
        }
        if (shard_member_lags(shard, member)) {
            out->whole = false;
            out->missing = member->id.broker;
        }
        out->voters[out->count] = member->id;
        out->lag[out->count++] = shard_count_records(shard, member->match, view.last.end);
        uint64_t behind = shard_count_records(shard, member->match, view.commit);
        out->behind = behind > out->behind ? behind : out->behind;
    }
}
