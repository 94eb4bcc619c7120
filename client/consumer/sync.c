/* What goes to the controllers and comes back: LEASE_SYNC and LEASE_CHECKPOINT. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/consumer/consumer.h"
#include "client/reader/mutant.h"

static_assert((int)GAP_EXPIRED == WEIR__LEASE_GAP__LEASE_GAP_EXPIRED &&
                  (int)GAP_LOST == WEIR__LEASE_GAP__LEASE_GAP_LOST,
              "gaps are sent as they are");

static struct mark mark_of(const Weir__LeasePosition *position)
{
    if (position == NULL) {
        return (struct mark){.kind = MARK_OLDEST};
    }
    switch ((unsigned)position->type) {
    case WEIR__LEASE_POSITION_TYPE__LEASE_LATEST:
        return (struct mark){.kind = MARK_NEWEST};
    case WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP:
        return (struct mark){.kind = MARK_TIME, .time_ms = position->timestamp_ms};
    case WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET:
        return mark_at(position->offset, position->sub_sequence);
    case WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END:
        return (struct mark){.kind = MARK_END};
    default:
        return (struct mark){.kind = MARK_OLDEST};
    }
}

/* The offset after the last record that the mark covers, also in part. 0 unless it is an offset. */
static uint64_t covered_end(struct mark mark)
{
    return mark.kind == MARK_AT ? mark.offset + (mark.sub > 0) : 0;
}

static void position_of(struct mark mark, Weir__LeasePosition *out)
{
    weir__lease_position__init(out);
    out->type = mark.kind == MARK_END ? WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END
                                      : WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    out->offset = mark.offset;
    out->sub_sequence = mark.sub;
}

enum status consumer_sync_init(struct weir_consumer *consumer)
{
    size_t streams = consumer->stream_count;
    consumer->sync_streams = calloc(streams, sizeof(*consumer->sync_streams));
    consumer->sync_stream_list = calloc(streams, sizeof(*consumer->sync_stream_list));
    consumer->items = calloc(CHECKPOINT_ITEMS_MAX, sizeof(*consumer->items));
    consumer->item_list = calloc(CHECKPOINT_ITEMS_MAX, sizeof(*consumer->item_list));
    consumer->positions = calloc((size_t)2 * CHECKPOINT_ITEMS_MAX, sizeof(*consumer->positions));
    consumer->item_leases = calloc(CHECKPOINT_ITEMS_MAX, sizeof(*consumer->item_leases));
    if (consumer->sync_streams == NULL || consumer->sync_stream_list == NULL ||
        consumer->items == NULL || consumer->item_list == NULL || consumer->positions == NULL ||
        consumer->item_leases == NULL) {
        return STATUS_NO_MEMORY;
    }
    static const Weir__LeasePositionType types[] = {
        [WEIR_TRIM_HORIZON] = WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON,
        [WEIR_LATEST] = WEIR__LEASE_POSITION_TYPE__LEASE_LATEST,
        [WEIR_AT_TIMESTAMP] = WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP,
    };
    weir__lease_position__init(&consumer->initial);
    consumer->initial.type = types[consumer->from];
    consumer->initial.timestamp_ms =
        consumer->from == WEIR_AT_TIMESTAMP ? consumer->timestamp_ms : 0;
    for (size_t i = 0; i < streams; i++) {
        weir__lease_stream__init(&consumer->sync_streams[i]);
        consumer->sync_streams[i].name = consumer->streams[i];
        consumer->sync_streams[i].initial = &consumer->initial;
        consumer->sync_stream_list[i] = &consumer->sync_streams[i];
    }
    return STATUS_OK;
}

void consumer_sync_release(struct weir_consumer *consumer)
{
    free(consumer->lists);
    free(consumer->sync_streams);
    free(consumer->sync_stream_list);
    free(consumer->items);
    free(consumer->item_list);
    free(consumer->positions);
    free(consumer->item_leases);
}

/* ---- LEASE_SYNC ---- */

/* Where the core can keep it: it is told when the worker ends. */
static const char *keep_text(struct weir_consumer *consumer, const char *text)
{
    if (consumer->core.failed == STATUS_OK) { /* the first failure is the one that counts */
        (void)snprintf(consumer->failed_text, sizeof(consumer->failed_text), "%s", text);
    }
    return consumer->failed_text;
}

static void take_assigned(struct weir_consumer *consumer, const Weir__LeaseAssigned *row,
                          uint64_t now)
{
    struct weir_lease *lease = lease_new(consumer, row->stream, row->shard);
    if (lease == NULL) {
        return; /* it is said again */
    }
    if (!core_assigned(&consumer->core, &lease->core, row->shard, row->counter,
                       mark_of(row->checkpoint), now)) {
        free(lease);
        return;
    }
    struct mark origin = {.kind = MARK_OLDEST};
    if (row->from_first) {
        origin = mark_at(row->checkpoint != NULL ? row->checkpoint->offset : 0, 0);
    }
    core_assigned_start(&lease->core, origin, row->gaps, now + row->begins_in_ms);
    if (row->checkpoint != NULL && row->checkpoint->timestamp_ms != 0 &&
        lease->core.stored.kind != MARK_TIME) {
        lease->history.end =
            max_u64(covered_end(lease->core.stored), covered_end(mark_of(row->pending)));
        lease->history.newest_ms = row->checkpoint->timestamp_ms;
    }
    if (row->pending != NULL) {
        core_assigned_pending(&lease->core, mark_of(row->pending),
                              bytes_of(row->note.data, row->note.len));
    }
    if (row->failure != NULL) {
        const Weir__LeaseFailure *failure = row->failure;
        core_assigned_suspects(&lease->core, (struct suspects){.first = mark_of(failure->first),
                                                               .end = mark_of(failure->end),
                                                               .count = failure->records,
                                                               .attempts = failure->attempts});
        (void)snprintf(lease->failed_error, sizeof(lease->failed_error), "%s", failure->error);
    }
    (void)pthread_mutex_lock(&consumer->lock);
    if (row->memo.len > 0 && row->memo.len < sizeof(lease->memo.text)) {
        memcpy(lease->memo.text, row->memo.data, row->memo.len);
    }
    consumer->counters.leases++;
    (void)pthread_mutex_unlock(&consumer->lock);
}

static void take_reply(struct weir_consumer *consumer, const Weir__LeaseSyncReply *reply)
{
    uint64_t now = clock_steady_ms();
    for (size_t i = 0; i < reply->n_lost; i++) {
        core_lost(&consumer->core, reply->lost[i]);
    }
    consumer->opening.is_early = consumer->opening.opened != NULL && reply->latest_in_ms > 0;
    for (size_t i = 0; i < reply->n_assigned && !consumer->opening.is_early; i++) {
        take_assigned(consumer, reply->assigned[i], now);
    }
    for (size_t i = 0; i < reply->n_hand_over; i++) {
        core_hand_over(&consumer->core, reply->hand_over[i]->counter,
                       reply->hand_over[i]->within_ms, now);
    }
    consumer_take_stop(consumer, reply);
    if (reply->n_missing > 0) {
        char text[WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "there is no stream '%s' any more", reply->missing[0]);
        consumer_trouble(consumer, NULL, STATUS_NOT_FOUND, text);
    } else {
        consumer_end_trouble(consumer, NULL);
    }
    uint64_t next_ms = reply->next_sync_ms > 0 ? reply->next_sync_ms : 1;
    if (consumer->opening.is_early) {
        next_ms = min_u64(next_ms, reply->latest_in_ms);
    }
    core_synced(&consumer->core, now, reply->term_ms, next_ms);
}

static void on_sync(struct cluster_call *call, const struct cluster_reply *reply)
{
    struct weir_consumer *consumer = CONTAINER_OF(call, struct weir_consumer, sync);
    Weir__LeaseSyncReply *answer = NULL;
    enum status status = reply->status;
    if (status == STATUS_OK) {
        answer = weir__lease_sync_reply__unpack(NULL, reply->body.size, reply->body.data);
        status = answer == NULL ? STATUS_CORRUPT : STATUS_OK;
    }
    if (answer != NULL) {
        take_reply(consumer, answer);
        weir__lease_sync_reply__free_unpacked(answer, NULL);
    } else {
        const char *text =
            status == STATUS_CORRUPT ? "the controllers' answer is malformed" : reply->text;
        core_sync_failed(&consumer->core, clock_steady_ms(), status, keep_text(consumer, text));
        if (consumer->core.failed == STATUS_OK) { /* else it ends, and says so */
            consumer_trouble(consumer, NULL, status, text);
        }
    }
    consumer_pump(consumer);
}

/* Also of a lease that is released, so that a worker which ends because of the failure reports it. */
static void list_failure(struct weir_consumer *consumer, const struct weir_lease *lease)
{
    Weir__LeaseSync *body = &consumer->sync_body;
    const struct suspects *suspects = &lease->core.suspects;
    if (!core_reports_suspects(&lease->core) || body->n_failures == FAILURES_IN_SYNC) {
        return;
    }
    struct failure_message *out = &consumer->failures[body->n_failures];
    weir__lease_failure__init(&out->message);
    position_of(suspects->first, &out->first);
    position_of(suspects->end, &out->end);
    out->message.shard = lease->core.shard;
    out->message.first = &out->first;
    out->message.end = &out->end;
    out->message.records = suspects->count;
    out->message.attempts = suspects->attempts;
    out->message.error = memcpy(out->error, lease->failed_error, sizeof(out->error));
    body->failures = consumer->failure_list;
    body->failures[body->n_failures++] = &out->message;
}

/* The lists of what is held and released. */
NODISCARD static enum status fill_lists(struct weir_consumer *consumer, uint64_t now)
{
    Weir__LeaseSync *body = &consumer->sync_body;
    size_t count = consumer->core.lease_count;
    uint64_t *lists = realloc(consumer->lists, (8 * count + 1) * sizeof(*lists));
    if (lists == NULL) {
        return STATUS_NO_MEMORY;
    }
    consumer->lists = lists;
    body->shards = lists;
    body->counters = lists + count;
    body->bytes_per_s = lists + 2 * count;
    body->released = lists + 3 * count;
    body->stalled = lists + 4 * count;
    body->queued = lists + 5 * count;
    body->failing = lists + 6 * count;
    body->behind = lists + 7 * count;
    LIST_FOR_EACH (node, &consumer->core.leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        if (core_holds(lease)) {
            body->shards[body->n_shards++] = lease->shard;
            body->counters[body->n_counters++] = lease->counter;
            body->bytes_per_s[body->n_bytes_per_s++] = (uint64_t)lease->bytes_per_s;
            lease_list_progress(CONTAINER_OF(lease, struct weir_lease, core), now, body);
        } else if (lease->phase == CORE_RELEASED) {
            body->released[body->n_released++] = lease->counter;
        }
        list_failure(consumer, CONTAINER_OF(lease, struct weir_lease, core));
    }
    return STATUS_OK;
}

void consumer_sync(struct weir_consumer *consumer)
{
    Weir__LeaseSync *body = &consumer->sync_body;
    weir__lease_sync__init(body);
    body->application = consumer->application;
    body->worker = consumer->worker;
    body->incarnation.data = consumer->incarnation;
    body->incarnation.len = sizeof(consumer->incarnation);
    body->join = !consumer->core.joined;
    body->rejoin =
        body->join && consumer->core.term_ms != 0 && !MUTANT_IS(CONSUMER_MUTANT_REJOINS_AS_NEW);
    body->streams = consumer->sync_stream_list;
    body->n_streams = consumer->stream_count;
    body->draining = consumer->core.stopping;
    body->leaving = consumer->core.leaving;
    uint64_t now = clock_steady_ms();
    body->stops_at_tip_ms = consumer_stops_at_tip_ms(consumer, now);
    enum status status = fill_lists(consumer, now);
    core_sync_sent(&consumer->core, now);
    if (status == STATUS_OK) {
        status = cluster_call(consumer->client->cluster, &consumer->sync, RPC_LEASE_SYNC,
                              &body->base, false, SYNC_TIMEOUT_MS, on_sync);
    }
    if (status != STATUS_OK) {
        core_sync_failed(&consumer->core, now, status, status_text(status));
    }
}

/* ---- LEASE_CHECKPOINT ---- */

static void count_checkpoint(struct weir_consumer *consumer, enum status status)
{
    (void)pthread_mutex_lock(&consumer->lock);
    consumer->counters.checkpoints += status == STATUS_OK;
    consumer->counters.checkpoints_failed += status != STATUS_OK;
    (void)pthread_mutex_unlock(&consumer->lock);
}

static void report_failed_rewind(struct weir_lease *lease, enum status status)
{
    char text[WEIR_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text),
                   "the shard was rolled back, and waits until its checkpoint is moved back: %s",
                   status == STATUS_INVALID
                       ? "upgrade all controllers, or run weirctl app reset or delivery rewind"
                       : status_text(status));
    consumer_trouble(lease->consumer, lease, STATUS_UNAVAILABLE, text);
}

static void answer_items(struct weir_consumer *consumer, enum status status,
                         const Weir__LeaseCheckpointReply *reply)
{
    uint64_t now = clock_steady_ms();
    size_t count = consumer->checkpoint_body.n_items;
    consumer->checkpoint_busy = false;
    for (size_t i = 0; i < count; i++) {
        enum status result = status;
        if (reply != NULL) {
            result = i < reply->n_results ? (enum status)reply->results[i] : STATUS_CORRUPT;
        }
        if (!consumer->item_leases[i]->core.sending_origin) {
            count_checkpoint(consumer, result);
        }
        struct weir_lease *lease = consumer->item_leases[i];
        core_checkpointed(&consumer->core, &lease->core, result, now);
        if (lease->core.sending_rewind && lease->core.phase <= CORE_DRAINING) {
            report_failed_rewind(lease, result);
        }
    }
}

static void on_checkpointed(struct cluster_call *call, const struct cluster_reply *reply)
{
    struct weir_consumer *consumer = CONTAINER_OF(call, struct weir_consumer, checkpointing);
    Weir__LeaseCheckpointReply *answer = NULL;
    enum status status = reply->status;
    if (status == STATUS_OK) {
        answer = weir__lease_checkpoint_reply__unpack(NULL, reply->body.size, reply->body.data);
        status = answer == NULL ? STATUS_CORRUPT : STATUS_OK;
    }
    answer_items(consumer, status, answer);
    weir__lease_checkpoint_reply__free_unpacked(answer, NULL);
    consumer_pump(consumer);
}

static void fill_item(struct core_lease *lease, Weir__LeaseCheckpointItem *out,
                      Weir__LeasePosition positions[2])
{
    weir__lease_checkpoint_item__init(out);
    out->shard = lease->shard;
    out->counter = lease->counter;
    position_of(lease->sent, &positions[0]);
    if (lease->sent.kind == MARK_END) {
        positions[0].sub_sequence = lease->gaps;
    }
    if (lease->sending_origin) {
        positions[0].type = WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON;
    }
    const struct read_history *history = &CONTAINER_OF(lease, struct weir_lease, core)->history;
    if (lease->sending_rewind) {
        positions[0].type = WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP;
        positions[0].timestamp_ms = history->newest_ms + 1;
    } else if (lease->sent.kind == MARK_AT && covered_end(lease->sent) <= history->end) {
        positions[0].timestamp_ms = history->newest_ms;
    }
    if (!lease->sending_prepare) {
        out->checkpoint = &positions[0];
        return;
    }
    out->pending = &positions[0];
    out->note.data = lease->sent_note.data;
    out->note.len = lease->sent_note.size;
    if (lease->sending_advance) {
        position_of(lease->sent_done, &positions[1]);
        out->checkpoint = &positions[1];
    }
}

/* While one call is under way the others gather: one command of the controllers for many shards. */
void consumer_checkpoint(struct weir_consumer *consumer)
{
    if (consumer->checkpoint_busy || list_empty(&consumer->checkpoints)) {
        return;
    }
    Weir__LeaseCheckpoint *body = &consumer->checkpoint_body;
    weir__lease_checkpoint__init(body);
    body->application = consumer->application;
    body->worker = consumer->worker;
    body->incarnation.data = consumer->incarnation;
    body->incarnation.len = sizeof(consumer->incarnation);
    body->items = consumer->item_list;
    while (body->n_items < CHECKPOINT_ITEMS_MAX && !list_empty(&consumer->checkpoints)) {
        struct weir_lease *lease =
            CONTAINER_OF(list_pop(&consumer->checkpoints), struct weir_lease, checkpoint);
        size_t i = body->n_items++;
        fill_item(&lease->core, &consumer->items[i], &consumer->positions[2 * i]);
        if (consumer->items[i].checkpoint != NULL) {
            lease->sent_memo = lease_get_memo(lease);
            consumer->items[i].memo.data = (uint8_t *)lease->sent_memo.text;
            consumer->items[i].memo.len = strlen(lease->sent_memo.text);
        }
        consumer->item_list[i] = &consumer->items[i];
        consumer->item_leases[i] = lease;
    }
    consumer->checkpoint_busy = true;
    enum status status =
        cluster_call(consumer->client->cluster, &consumer->checkpointing, RPC_LEASE_CHECKPOINT,
                     &body->base, true, CHECKPOINT_TIMEOUT_MS, on_checkpointed);
    consumer->checkpointing.ends_at_restart = true;
    if (status != STATUS_OK) {
        answer_items(consumer, status, NULL);
        consumer_pump(consumer);
    }
}

/* On snapshots, the offsets that were read since then are given to new records. */
void consumer_check_restart(struct weir_consumer *consumer)
{
    uint32_t restarts = cluster_restarts(consumer->client->cluster);
    if (restarts == consumer->restarts) {
        return;
    }
    consumer->restarts = restarts;
    LIST_FOR_EACH (node, &consumer->core.leases) {
        core_lost(&consumer->core, CONTAINER_OF(node, struct core_lease, node)->counter);
    }
    while (!list_empty(&consumer->checkpoints)) {
        struct weir_lease *lease =
            CONTAINER_OF(list_pop(&consumer->checkpoints), struct weir_lease, checkpoint);
        core_checkpointed(&consumer->core, &lease->core, STATUS_FENCED, clock_steady_ms());
    }
    if (consumer->core.lease_count > 0) {
        consumer_trouble(consumer, NULL, STATUS_UNAVAILABLE,
                         "the whole cluster was unreachable: shards resume at their checkpoints");
    }
}
