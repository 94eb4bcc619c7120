/* How many records follow a cursor: its offsets, less those of control batches. The shard's leader
 * lists those in its log, and an archivist those below it
 * (docs/decisions/0163-counts-of-archived-backlogs.md). */
#include "base/gaps.h"
#include "base/minmax.h"
#include "broker/queue/leader/streams.h"
#include "proto/schema/data.pb-c.h"

enum {
    SIZE_FRESH_US = 1000 * 1000,
    LIST_RETRY_MS = 3000,
    LIST_PATIENCE_MS = 4000, /* another replica would have the archivist begin again */
    LISTS_MAX = 8,           /* of a broker, so that archivists have time for reads */
};

static void on_archived_gaps(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct leadership *l = call->leadership;
    struct source *source = call->owner;
    struct archived_gaps *known = &source->archived;
    enum status status;
    const Weir__Position *found =
        requests_unpack(call, reply, &weir__position__descriptor, &status);
    known->is_listing = false;
    size_t size = found == NULL ? 0 : found->n_gaps / 2 * sizeof(struct offset_span);
    if (found == NULL || found->gaps_end <= known->listed.end ||
        (size > 0 && buf_append(&known->spans, found->gaps, size) != STATUS_OK)) {
        known->retry_ms = ledgers_now_ms(l->set) + LIST_RETRY_MS;
    } else {
        known->listed.end = found->gaps_end;
    }
    --*call->counter; /* its successor takes its place */
    call->counter = NULL;
    (void)backlog_is_listed(l, source);
}

/* Keeps only what is known from `offset` on. */
static void forget_gaps_below(struct archived_gaps *known, uint64_t offset)
{
    if (offset < known->listed.begin || offset > known->listed.end) {
        known->spans.size = 0;
        known->listed.end = offset;
    }
    known->listed.begin = offset;
    struct offset_span *spans = (void *)known->spans.data;
    size_t passed = 0;
    while (passed < known->spans.size / sizeof(*spans) && spans[passed].end <= offset) {
        passed++;
    }
    if (passed > 0) {
        known->spans.size -= passed * sizeof(*spans);
        memmove(spans, spans + passed, known->spans.size);
    }
}

bool backlog_is_listed(struct leadership *l, struct source *source)
{
    struct archived_gaps *known = &source->archived;
    struct ledger_cursor cursor;
    if (known->is_listing) {
        return false;
    }
    if (source->local_start == 0 ||
        !ledger_find_cursor(l->core, source->part, (uint32_t)source->shard, &cursor)) {
        return true;
    }
    forget_gaps_below(known, max_u64(cursor.offset, source->floor));
    if (known->listed.end >= source->local_start || ledgers_now_ms(l->set) < known->retry_ms) {
        return true;
    }
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = source->shard;
    message.type = WEIR__POSITION_TYPE__POSITION_AT_OFFSET;
    message.offset = known->listed.end;
    message.lists_gaps = true;
    struct outgoing_call *call = l->set->gap_lists < LISTS_MAX
                                     ? requests_add(l, source->shard, RPC_RESOLVE, &message.base)
                                     : NULL;
    if (call != NULL) {
        call->owner = source;
        call->on_reply = on_archived_gaps;
        call->call.any_replica = true;
        call->call.patience_ms = LIST_PATIENCE_MS;
        requests_count_in(call, &l->set->gap_lists);
        known->is_listing = true;
    }
    return false;
}

uint64_t backlog_count(const struct source *source, uint64_t offset)
{
    uint64_t count = gaps_count_records(source->gaps, source->gap_values, offset, source->commit);
    const struct offset_span *spans = (const void *)source->archived.spans.data;
    for (size_t i = 0; i < source->archived.spans.size / sizeof(*spans); i++) {
        /* Both lists may have the same gap. */
        count -= min_u64(count, gaps_count_records(source->gaps, source->gap_values,
                                                   max_u64(spans[i].begin, offset),
                                                   min_u64(spans[i].end, source->commit)));
    }
    return count;
}

/* Whether backlog_count() may take control batches or expired records for messages. */
static bool may_count_too_many(const struct source *source, uint64_t offset)
{
    const struct offset_span listed = source->archived.listed;
    bool is_floor_current = net_clock_us() < source->floor_until_us;
    uint64_t examined =
        is_floor_current && offset >= listed.begin ? max_u64(offset, listed.end) : offset;
    return gaps_count_is_upper_bound(source->gaps, source->gap_values, examined,
                                     source->local_start);
}

struct ledger_backlog streams_backlog(void *context, const struct ledger_position *position)
{
    struct source *source;
    enum status status = source_find(context, position->part, position->shard, &source);
    if (status != STATUS_OK) {
        return (struct ledger_backlog){.is_estimate =
                                           status != STATUS_SEALED && status != STATUS_NOT_FOUND};
    }
    source->cursor = position->offset;
    (void)source_is_measured(context, source, net_clock_us() - SIZE_FRESH_US);
    /* Followers list no gaps, and a cursor stays before those that end a shard. */
    uint64_t offset = max_u64(position->offset, source->floor);
    struct cached_record found;
    while (offset < source->commit && cache_find(&source->cached, offset, &found) &&
           found.is_control) {
        offset = found.batch_end;
    }
    uint64_t records = backlog_count(source, offset);
    /* Without the word of the leader, the end of the shard may be outdated too. */
    return (struct ledger_backlog){.records = records,
                                   .is_upper_bound =
                                       records > 0 && may_count_too_many(source, offset),
                                   .is_estimate = !source->has_gaps};
}
