/* Reads the streams that queues are over, from any replica, into the cache.
 *
 * Every cursor begins at offset 0. What arrived before the queue's start, has expired or was trimmed
 * is skipped here, by one RESOLVE. At a shard's tip a READ waits for the next record. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/gaps.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/text.h"
#include "base/trace.h"
#include "broker/queue/leader/streams.h"
#include "broker/stream/shard/floor.h"
#include "proto/route/kafka.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/stream_expiry.h"

enum {
    READ_BYTES = 256 * 1024,
    READ_BYTES_MIN = 8 * 1024,
    TIP_FRESH_MS = 20, /* without a poll, a tip is believed for so long */
    POLL_MS = 20 * 1000,
    RESOLVE_OVERDUE_US = 1000 * 1000, /* less than a count waits for it */
    /* Of a broker: its sessions to others carry a limited number of calls. */
    READS_MAX = 256,
    POLLS_MAX = 1024, /* further shards are asked at each tick */
};

void source_notify(struct leadership *l, struct source *source)
{
    if (source->is_awaited) {
        source->is_awaited = false;
        ledger_on_change(l->core, source->part);
    }
}

static const char *reason_of(const struct leader_reply *reply, enum status status)
{
    bool has_text = reply->status != STATUS_OK && reply->text != NULL && reply->text[0] != '\0';
    return has_text ? reply->text : status_text(status);
}

static void note_failure(struct leadership *l, struct source *source, enum status status,
                         const char *reason)
{
    const struct bytes cut = utf8_cut(bytes_of_string(reason), sizeof(source->reason) - 1);
    (void)snprintf(source->reason, sizeof(source->reason), "%.*s", (int)cut.size, reason);
    /* To the core, and to the front, the others would mean something else. */
    source->failure =
        status_is_of_key(status) || status == STATUS_CORRUPT ? status : STATUS_UNAVAILABLE;
    source->failed_ms = ledgers_now_ms(l->set);
}

static bool may_need_archive(const struct source *source, enum rpc_method method,
                             const ProtobufCMessage *message)
{
    if (method == RPC_READ) {
        return ((const Weir__Read *)message)->offset < source->local_start;
    }
    return method == RPC_RESOLVE && (source->local_start != 0 || source->measured_us == 0);
}

/* NULL: not now, and the core will ask again. */
static struct outgoing_call *ask(struct leadership *l, struct source *source,
                                 enum rpc_method method, const ProtobufCMessage *message)
{
    /* Calls that wait for an absent archive must leave room for the others. */
    uint32_t *under_way =
        may_need_archive(source, method, message) ? &l->set->archive_reads : &l->set->stream_reads;
    struct outgoing_call *call =
        *under_way < READS_MAX ? requests_add(l, source->shard, method, message) : NULL;
    if (call == NULL) {
        l->retries_read = true;
        return NULL;
    }
    call->owner = source;
    call->call.any_replica = true;
    requests_count_in(call, under_way);
    return call;
}

/* ---- a shard that was rolled back (docs/decisions/0124-cursors-beyond-the-end.md) ---- */

static void on_end(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct leadership *l = call->leadership;
    struct source *source = call->owner;
    enum status status;
    const Weir__Position *end = requests_unpack(call, reply, &weir__position__descriptor, &status);
    source->is_checking = false;
    if (end == NULL) {
        return;
    }
    uint64_t rolled_back_end = end->offset < call->subject ? end->offset : 0;
    if (rolled_back_end == source->rolled_back_end) {
        return; /* nothing, or nothing more, was skipped */
    }
    if (source->rolled_back_end == 0) {
        trace(TRACE_ERROR, "ledgers",
              "ALARM: shard %s was rolled back to offset %" PRIu64
              ": a queue skips its records below %" PRIu64,
              SHARD_NAME(source->shard), end->offset, call->subject);
    }
    source->rolled_back_end = rolled_back_end;
    source->unchecked.newest_ms = 0;
    ledger_on_gap(l->core, ledgers_cluster_ms(l->set), source->part);
}

static void on_first_later_record(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct leadership *l = call->leadership;
    struct source *source = call->owner;
    enum status status;
    const Weir__Position *first =
        requests_unpack(call, reply, &weir__position__descriptor, &status);
    source->is_checking = false;
    if (first == NULL) {
        return;
    }
    source->unchecked.newest_ms = 0;
    /* A forced recovery also replaces records, but gives their offsets to no others. */
    const struct route_shard *row = route_shard(l->set->options.route, source->shard);
    if (first->offset < call->subject && row != NULL && row->generation == 0) {
        trace(TRACE_ERROR, "ledgers",
              "ALARM: shard %s was rolled back to offset %" PRIu64
              ": a queue has skipped its records below %" PRIu64,
              SHARD_NAME(source->shard), first->offset, call->subject);
        ledger_on_gap(l->core, ledgers_cluster_ms(l->set), source->part);
    }
}

/* No leader survives a rollback, so one check for each epoch is enough. */
static void note_shard_epoch(const struct leadership *l, struct source *source)
{
    const struct route_shard *row = route_shard(l->set->options.route, source->shard);
    if (row != NULL && row->epoch != source->epoch) {
        source->epoch = row->epoch;
        source->control = (struct offset_span){0};
        source->unchecked = source->unchecked.newest_ms == 0 ? source->passed : source->unchecked;
    }
}

/* A replica may lag, so only what a leader confirms afterwards proves a rollback. */
static void check_cursor(struct leadership *l, struct source *source, uint64_t replica_commit)
{
    note_shard_epoch(l, source);
    bool is_beyond = source->cursor > replica_commit || source->rolled_back_end != 0;
    if (source->is_checking || (!is_beyond && source->unchecked.newest_ms == 0)) {
        return;
    }
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = source->shard;
    message.type = is_beyond ? WEIR__POSITION_TYPE__POSITION_LATEST
                             : WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    message.timestamp_ms = source->unchecked.newest_ms + 1;
    struct outgoing_call *call = ask(l, source, RPC_RESOLVE, &message.base);
    if (call != NULL) {
        call->call.any_replica = false;
        call->subject = is_beyond ? source->cursor : source->unchecked.end;
        call->on_reply = is_beyond ? on_end : on_first_later_record;
        source->is_checking = true;
    }
}

/* The cursor will pass what is in the cache, even if the shard no longer has it. */
static void note_read_ahead(const struct leadership *l, struct source *source)
{
    struct cached_record last;
    note_shard_epoch(l, source);
    if (source->read_to > source->passed.end &&
        cache_find(&source->cached, source->read_to - 1, &last)) {
        source->passed = (struct passed_records){source->read_to, last.append_ms};
    }
}

/* ---- where the queue begins in a shard, and how much follows ---- */

static void on_status(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct source *source = call->owner;
    enum status status;
    const Weir__ShardStatusReply *message =
        requests_unpack(call, reply, &weir__shard_status_reply__descriptor, &status);
    source->is_measuring = false;
    source->measured_us = call->cookie;
    source->has_gaps = false;
    if (message == NULL || message->n_shards != 1) {
        return;
    }
    const Weir__ShardStatus *shard = message->shards[0];
    check_cursor(call->leadership, source, shard->commit);
    source->commit = max_u64(source->commit, shard->commit);
    source->local_start = shard->local_start;
    source->has_gaps = shard->n_members > 0;
    const struct route_stream *stream =
        route_stream(call->leadership->set->options.route, (uint32_t)(source->shard >> 32));
    /* A replica that has just started may not know of the archive. */
    if (shard->local_start != 0 || (stream != NULL && stream->attributes->archive_local_s == 0 &&
                                    !stream->attributes->lacks_archive)) {
        source->deleted_end = shard->log_start;
    }
    uint64_t *gaps = shard->n_gaps == 0 ? NULL : malloc(shard->n_gaps * sizeof(*gaps));
    if (gaps != NULL) {
        free(source->gaps);
        source->gaps = memcpy(gaps, shard->gaps, shard->n_gaps * sizeof(*gaps));
        source->gap_values = shard->n_gaps;
    }
}

static void on_resolved(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct source *source = call->owner;
    enum status status;
    const Weir__Position *position =
        requests_unpack(call, reply, &weir__position__descriptor, &status);
    source->is_resolving = false;
    source->resolved_us = call->cookie;
    source->floor_until_us = position != NULL ? UINT64_MAX : 0;
    if (position != NULL) {
        source->floor = max_u64(source->floor, position->offset);
        if (position->records_end != 0 && position->offset >= source->resolved.end) {
            source->resolved = (struct offset_span){position->records_end, position->offset};
            source->is_resolved_exact = position->is_records_end_exact;
        }
        source->is_floor_stale = false;
        expired_store_start(call->leadership, source);
    } else if (source->is_floor_stale) {
        note_failure(call->leadership, source, status, reason_of(reply, status));
    }
    ledger_on_read(call->leadership->core);
}

uint64_t source_earliest_ms(struct leadership *l, const struct source *source)
{
    const struct route_stream *row =
        route_stream(l->set->options.route, (uint32_t)(source->shard >> 32));
    return row == NULL ? source->start_ms
                       : max_u64(source->start_ms,
                                 stream_expired_ms(row->attributes, ledgers_cluster_ms(l->set)));
}

static void resolve(struct leadership *l, struct source *source)
{
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = source->shard;
    message.timestamp_ms = source_earliest_ms(l, source);
    message.type = message.timestamp_ms == 0 ? WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON
                                             : WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    source->floor_until_us = min_u64(source->floor_until_us, net_clock_us() + RESOLVE_OVERDUE_US);
    struct outgoing_call *call =
        source->is_resolving ? NULL : ask(l, source, RPC_RESOLVE, &message.base);
    if (call != NULL) {
        call->on_reply = on_resolved;
        call->cookie = net_clock_us();
        source->is_resolving = true;
    }
}

bool source_is_measured(struct leadership *l, struct source *source, uint64_t since_us)
{
    if (source->resolved_us < since_us) {
        resolve(l, source);
    }
    Weir__ShardStatusRequest message = WEIR__SHARD_STATUS_REQUEST__INIT;
    message.n_shards = 1;
    message.shards = &source->shard;
    struct outgoing_call *call = source->measured_us >= since_us || source->is_measuring
                                     ? NULL
                                     : ask(l, source, RPC_SHARD_STATUS, &message.base);
    if (call != NULL) {
        call->on_reply = on_status;
        call->cookie = net_clock_us();
        source->is_measuring = true;
    }
    return min_u64(source->resolved_us, source->measured_us) >= since_us;
}

/* The core removes messages by this, so a shortening counts only when it cannot be undone. */
uint64_t streams_retention_ms(void *context, uint32_t stream)
{
    const struct leadership *l = context;
    const struct route_stream *row = route_stream(l->set->options.route, stream);
    if (row == NULL) {
        return 0;
    }
    return HOUR_MS * archive_kept_hours(route_settings(l->set->options.route)->archive,
                                        row->attributes, row->retention_hours,
                                        ledgers_cluster_ms(l->set));
}

/* ---- reading ---- */

static void note_first(const struct leadership *l, struct source *source,
                       const Weir__ReadReply *reply)
{
    source->first = max_u64(source->first, reply->log_start);
    source->first_ms = ledgers_now_ms(l->set);
}

static void take_batches(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct leadership *l = call->leadership;
    struct source *source = call->owner;
    enum status status;
    const Weir__ReadReply *message =
        requests_unpack(call, &(struct leader_reply){.status = reply->status, .body = reply->body},
                        &weir__read_reply__descriptor, &status);
    for (uint32_t i = 0; status == STATUS_OK && i < reply->piece_count; i++) {
        status = read_into_cache(l->set, &source->cached, call->subject, reply->pieces[i]);
    }
    if (status == STATUS_EXPIRED) {
        source->is_floor_stale = true;
    } else if (status != STATUS_OK) {
        note_failure(l, source, status, reason_of(reply, status));
    } else {
        source->reason[0] = '\0';
        note_first(l, source, message);
        source->commit = max_u64(source->commit, message->commit);
        source->end = message->ended ? min_u64(source->end, message->next_offset) : source->end;
        if (message->next_offset >= source->read_to) {
            source->read_to = message->next_offset;
            source->tip_ms = message->next_offset >= message->commit ? ledgers_now_ms(l->set) : 0;
            note_read_ahead(l, source);
        } else if (reply->piece_count == 0) {
            note_failure(l, source, STATUS_UNAVAILABLE, "a replica lags");
        }
    }
    ledger_on_read(l->core);
}

static void on_read(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct source *source = call->owner;
    source->is_reading[call->cookie] = false;
    take_batches(call, reply);
}

static void on_poll(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct source *source = call->owner;
    source->is_polling = false;
    source_notify(call->leadership, source);
    if (reply->status == STATUS_OK) {
        take_batches(call, reply);
    }
}

static Weir__Read read_at(const struct leadership *l, const struct source *source, uint64_t offset)
{
    /* What is read ahead for all shards has to fit the cache. */
    uint64_t share = l->set->options.cache_bytes / (4 * l->set->source_count);
    Weir__Read message = WEIR__READ__INIT;
    message.shard = source->shard;
    message.offset = offset;
    message.max_bytes = (uint32_t)max_u64(READ_BYTES_MIN, min_u64(share, READ_BYTES));
    return message;
}

static void poll_tip(struct leadership *l, struct source *source)
{
    Weir__Read message = read_at(l, source, source->read_to);
    message.wait_ms = POLL_MS;
    struct outgoing_call *call = source->is_polling || l->set->stream_polls >= POLLS_MAX
                                     ? NULL
                                     : requests_add(l, source->shard, RPC_READ, &message.base);
    if (call != NULL) {
        call->owner = source;
        call->subject = message.offset;
        call->on_reply = on_poll;
        call->call.is_idle = true;
        call->call.patience_ms = POLL_MS + LEDGERS_TICK_MS;
        requests_count_in(call, &l->set->stream_polls);
        source->is_polling = true;
    }
}

/* What the core is told of an offset that the cache lacks. */
NODISCARD static enum status fetch(struct leadership *l, struct source *source, uint64_t offset)
{
    if (offset >= source->end) {
        return STATUS_SEALED;
    }
    bool knows_tip = source->is_polling || ledgers_now_ms(l->set) < source->tip_ms + TIP_FRESH_MS;
    if (offset >= source->read_to && knows_tip) {
        source->is_awaited = true;
        poll_tip(l, source);
        return STATUS_NOT_FOUND;
    }
    if (source->failed_ms != 0 && ledgers_now_ms(l->set) < source->failed_ms + READ_FAILURE_MS) {
        source->is_awaited = true;
        return source->failure;
    }
    if (source->is_floor_stale || (offset == 0 && source->resolved_us == 0)) {
        resolve(l, source);
        return STATUS_MORE;
    }
    uint32_t lane = offset >= source->read_to;
    const Weir__Read message = read_at(l, source, offset);
    struct outgoing_call *call =
        source->is_reading[lane] ? NULL : ask(l, source, RPC_READ, &message.base);
    if (call != NULL) {
        call->subject = offset;
        call->cookie = lane;
        call->on_reply = on_read;
        source->is_reading[lane] = true;
    }
    return STATUS_MORE;
}

static void on_first(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct source *source = call->owner;
    enum status status;
    const Weir__ReadReply *message =
        requests_unpack(call, reply, &weir__read_reply__descriptor, &status);
    source->is_asking_first = false;
    if (message != NULL) {
        note_first(call->leadership, source, message);
    } else {
        note_failure(call->leadership, source, status, reason_of(reply, status));
    }
    ledger_on_read(call->leadership->core);
}

/* A topic's records may be deleted while the cache has them. OK: `first` is recent enough to tell. A
 * poll at the tip would have been answered at the FLOOR. */
NODISCARD static enum status refresh_first(struct leadership *l, struct source *source)
{
    uint64_t now_ms = ledgers_now_ms(l->set);
    if (source->is_polling || now_ms < source->first_ms + FLOOR_TRUSTED_MS) {
        return STATUS_OK;
    }
    if (source->failed_ms != 0 && now_ms < source->failed_ms + READ_FAILURE_MS) {
        source->is_awaited = true;
        return source->failure;
    }
    Weir__Read message = read_at(l, source, BATCH_OFFSET_MAX);
    message.uncounted = true;
    struct outgoing_call *call =
        source->is_asking_first ? NULL : ask(l, source, RPC_READ, &message.base);
    if (call != NULL) {
        call->on_reply = on_first;
        source->is_asking_first = true;
    }
    return STATUS_MORE;
}

static bool is_of_topic(const struct leadership *l, const struct source *source)
{
    return route_topic(route_stream(l->set->options.route, (uint32_t)(source->shard >> 32))) !=
           NULL;
}

/* Records that arrived earlier are not the queue's, or not any more. */
static uint64_t horizon_ms(struct leadership *l, const struct source *source)
{
    const struct route_stream *row =
        route_stream(l->set->options.route, (uint32_t)(source->shard >> 32));
    uint64_t retention_ms = row == NULL ? 0 : row->retention_hours * HOUR_MS;
    uint64_t now_ms = ledgers_cluster_ms(l->set);
    bool expires = l->replicas.clock_confirmed && retention_ms != 0 && now_ms > retention_ms;
    return max_u64(source_earliest_ms(l, source), expires ? now_ms - retention_ms : 0);
}

enum status streams_read(void *context, const struct ledger_position *position,
                         struct ledger_stream_record *out)
{
    struct leadership *l = context;
    struct source *source;
    enum status status = source_find(l, position->part, position->shard, &source);
    if (status == STATUS_SEALED && !position->is_reread) {
        source_note_deleted(l, position);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (!source->knows_cursor && position->newest_ms != 0 && !source->is_checking) {
        source->knows_cursor = true;
        source->unchecked = (struct passed_records){position->offset, position->newest_ms};
        source->passed = source->passed.end < position->offset ? source->unchecked : source->passed;
    }
    if (!position->is_reread && position->offset == source->cursor) {
        expired_note_control(l, source, position);
    }
    uint64_t offset = max_u64(position->offset, source->floor), lost = 0;
    const bool is_topic = is_of_topic(l, source);
    struct cached_record found;
    for (; cache_find(&source->cached, offset, &found); offset = found.batch_end) {
        if (found.is_control) {
            lost += found.batch_end > offset + 1 && !found.is_removed;
        } else if (found.append_ms < horizon_ms(l, source)) {
            source->floor = found.batch_end;
            source->is_floor_stale = true;
        } else if (is_topic && offset < source->first) {
            source->floor = found.batch_end = source->first;
            source->is_floor_stale = true;
        } else if (is_topic && (status = refresh_first(l, source)) != STATUS_OK) {
            return status;
        } else {
            expired_note_start(l, source, position, lost == 0 ? offset : 0);
            *out = (struct ledger_stream_record){
                .offset = offset,
                .arrival_ms = found.append_ms,
                .key = record_has_key(&found.record) ? found.record.key : (struct bytes){0},
                .data = found.record.data,
                .lost = lost,
                .data_key = found.key_id};
            expired_report(l, source, position, out);
            return STATUS_OK;
        }
    }
    expired_report(l, source, position, out);
    status = fetch(l, source, offset);
    if (status == STATUS_NOT_FOUND && lost == 0) {
        expired_note_start(l, source, position, offset);
    }
    return status;
}
