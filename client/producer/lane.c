/* One shard of a producer: from its batcher through its delivery to the leader. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/text.h"
#include "client/producer/producer.h"
#include "client/producer/stall.h"
#include "client/producer/strict.h"

void lane_init(struct lane *lane, struct weir_producer *producer, uint32_t shard,
               const struct route_shard *row)
{
    *lane = (struct lane){.producer = producer,
                          .shard = shard,
                          .range = row->range,
                          .created_s = row->created_s,
                          .id = producer->id};
    uint32_t most_ms = producer->options.delivery_timeout_ms / 2; /* the rest is for sending */
    struct batcher_limits limits = {
        .batch_bytes = producer->options.batch_bytes,
        .batch_records = producer->options.batch_records,
        .linger_ms = (uint32_t)min_u64(producer->options.linger_ms, most_ms),
        .gather_ms = (uint32_t)min_u64(producer->options.gather_ms, most_ms)};
    batcher_init(&lane->batcher, &limits);
    list_init(&lane->dirty);
    list_init(&lane->turn);
    delivery_init(&lane->delivery, producer->options.in_flight,
                  cluster_rng(producer->client->cluster));
    lane->delivery.strict = producer->has_identity;
}

void producer_make_strict(struct weir_producer *producer)
{
    producer->is_strict = true;
}

void producer_transcode(struct weir_producer *producer, producer_transcode_fn *transcode)
{
    CHECK(producer->has_identity);
    (void)pthread_mutex_lock(&producer->lock);
    producer->encoding.transcode = transcode;
    (void)pthread_mutex_unlock(&producer->lock);
}

bool lane_is_quiet(const struct lane *lane)
{
    return delivery_idle(&lane->delivery) && lane->delivery.on_its_way == 0;
}

/* ---- where to ---- */

static const struct route_shard *row_of(const struct lane *lane)
{
    return route_shard(cluster_metadata(lane->producer->client->cluster),
                       (uint64_t)lane->producer->stream << 32 | lane->shard);
}

static struct session *session_with(const struct lane *lane, uint32_t broker, uint32_t *out_serial)
{
    return cluster_replica(lane->producer->client->cluster, row_of(lane), broker, out_serial);
}

static void choose_window(struct lane *lane)
{
    struct put_window *window = put_window_of(&lane->producer->windows, row_of(lane), lane->leader);
    if (window != lane->window) {
        list_remove(&lane->turn);
        lane->window = window;
    }
}

void lane_route(struct lane *lane)
{
    struct cluster *cluster = lane->producer->client->cluster;
    const struct route_stream *stream =
        route_stream(cluster_metadata(cluster), lane->producer->stream);
    if (stream != NULL && lane->shard < stream->shard_count) {
        const struct route_shard *row = &stream->shards[lane->shard];
        if (route_is_closed(row)) {
            delivery_seal(&lane->delivery);
        }
        if (row->leader_broker != 0) { /* during an election the last one is as good as any */
            lane->leader = row->leader_broker;
            lane->epoch = row->epoch;
        }
        lane->hint = lane->hint_epoch == row->epoch ? lane->hint : 0;
    }
    struct session *session = session_with(lane, lane->hint, &lane->serial);
    if (session != NULL) {
        lane->leader = lane->hint;
    } else { /* no hint, or to somebody who is gone, by one that did not know that yet */
        session = session_with(lane, lane->leader, &lane->serial);
    }
    uint64_t route = session != NULL ? (uint64_t)lane->serial << 32 | lane->epoch : 0;
    delivery_route(&lane->delivery, route);
    choose_window(lane);
}

static void take_hint(struct lane *lane, const char *hint)
{
    struct cluster *cluster = lane->producer->client->cluster;
    const struct route_stream *stream =
        route_stream(cluster_metadata(cluster), lane->producer->stream);
    uint32_t broker = hint != NULL ? cluster_node_id(hint, "broker") : 0;
    if (broker != 0 && stream != NULL && lane->shard < stream->shard_count) {
        lane->hint = broker;
        lane->hint_epoch = stream->shards[lane->shard].epoch;
        lane_route(lane);
    }
}

/* ---- what has become of batches ---- */

void batch_done(struct producer_batch *batch, enum status status, const char *text)
{
    batch->status = status;
    batch->text = text;
    list_push(&batch->lane->producer->done, &batch->done);
}

/* Of two processes that were restored from one snapshot, even where that brings back the system's
 * random numbers. */
static void make_token(uint8_t token[BATCH_TOKEN_BYTES])
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    random_fill(token, BATCH_TOKEN_BYTES);
    put_u64(token, get_u64(token) ^ ((uint64_t)now.tv_sec << 30 ^ (uint64_t)now.tv_nsec));
}

void batch_encode(struct producer_batch *batch)
{
    struct weir_producer *producer = batch->lane->producer;
    if (!producer->has_identity) { /* else it is the mark of its last record */
        make_token(batch->token);
    }
    encoded_release(&batch->encoded);
    encode_batch(&producer->encoder, &producer->encoding, &batch->gathered.builder,
                 &batch->encoded);
    batch->delivery.count = batch->encoded.count;
}

static void batch_failed(struct producer_batch *batch, enum status status)
{
    struct weir_producer *producer = batch->lane->producer;
    if (producer->gone && status == STATUS_TIMEOUT) {
        batch_done(batch, STATUS_NOT_FOUND, "the stream was deleted, or access to it was lost");
    } else if (producer->ending && status == STATUS_TIMEOUT) {
        batch_done(batch, STATUS_CANCELLED, "the producer was closed before it could be sent");
    } else if (status == STATUS_TIMEOUT) {
        const struct lane *lane = batch->lane;
        char why[CLUSTER_WHY_BYTES] = "";
        if (lane->refusal[0] == '\0') {
            cluster_why_not(producer->client->cluster, producer->stream, lane->shard, lane->leader,
                            why);
        }
        (void)snprintf(batch->detail, sizeof(batch->detail),
                       "the delivery timeout passed and the record is not stored: %s",
                       lane->refusal[0] != '\0' ? lane->refusal : why);
        batch_done(batch, status, batch->detail);
    } else if (status == STATUS_UNCERTAIN) {
        batch_done(
            batch, status,
            batch->lane->delivery.renumber
                ? "the shard has lost track of this producer, as after a restore; the record may or may not be stored"
                : "timed out waiting for the acknowledgement; the record may or may not be stored");
    } else {
        batch_done(batch, status, status_text(status));
    }
}

static bool take_reply(struct producer_batch *batch, struct bytes body, uint32_t *out_pace_ms)
{
    Weir__PutReply *reply = weir__put_reply__unpack(NULL, body.size, body.data);
    if (reply == NULL) {
        return false;
    }
    batch->base_offset = reply->base_offset;
    batch->append_ms = reply->append_ms;
    batch->generation = reply->generation;
    batch->duplicate = reply->duplicate;
    *out_pace_ms = reply->pace_ms;
    weir__put_reply__free_unpacked(reply, NULL);
    return true;
}

/* ---- why it waits ---- */

struct progress_check {
    struct net_mail mail;
    struct weir_producer *producer;
    struct waiter waiter;
};

static void on_progress_check(struct net_mail *mail)
{
    struct progress_check *check = CONTAINER_OF(mail, struct progress_check, mail);
    const struct weir_producer *producer = check->producer;
    const char *refusal = NULL;
    char why[CLUSTER_WHY_BYTES] = "no shard has answered";
    bool is_sending = false;
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        const struct lane *lane = producer->lanes[i];
        if (delivery_idle(&lane->delivery)) {
            continue;
        }
        uint32_t serial = 0;
        const struct session *session = session_with(lane, lane->leader, &serial);
        if (lane->refusal[0] != '\0') {
            refusal = lane->refusal;
        } else if (session == NULL) {
            cluster_why_not(producer->client->cluster, producer->stream, lane->shard, lane->leader,
                            why);
        } else if (session_is_sending(session, ATTEMPT_MS)) {
            is_sending = true;
        }
    }
    struct weir_error error;
    (void)handle_error(&error, STATUS_TIMEOUT, "%s", refusal != NULL ? refusal : why);
    waiter_wake(&check->waiter, NULL, is_sending && refusal == NULL ? NULL : &error);
}

enum weir_status producer_check_progress(struct weir_producer *producer, struct weir_error *error)
{
    CHECK(producer->client->own_thread && !handle_is_own_thread(producer->client));
    struct progress_check check = {.mail.run = on_progress_check, .producer = producer};
    waiter_init(&check.waiter);
    net_mailbox_send(producer->client->mailbox, &check.mail);
    return waiter_wait(&check.waiter, NULL, error);
}

/* ---- pacing ---- */

/* The shard's leader asks for less. */
static void pace(struct lane *lane, enum status status, uint32_t ms, uint64_t now_ms)
{
    struct weir_producer *producer = lane->producer;
    ms = ms < PACE_MS_MAX ? ms : PACE_MS_MAX;
    bool refused =
        status == STATUS_BUSY || status == STATUS_THROTTLED || status == STATUS_DISK_FULL;
    if (ms == 0 && !refused) {
        return;
    }
    delivery_pace(&lane->delivery, ms > 0 ? now_ms + ms : 0);
    (void)pthread_mutex_lock(&producer->lock);
    producer->stats.throttled++;
    producer->stats.paced_ms += ms;
    (void)pthread_mutex_unlock(&producer->lock);
}

/* Holds the lane back while its leader's window is full. */
static void check_window(struct lane *lane, uint64_t now_ms)
{
    lane->delivery.held = lane->window != NULL && !put_window_is_open(lane->window, now_ms);
    if (lane->delivery.held && list_empty(&lane->turn)) {
        list_push(&lane->window->waiting, &lane->turn);
    }
}

/* The room that a reply makes goes to the lanes that have waited longest. */
static void leave_window(struct put_flight *flight, enum status status, uint32_t pace_ms,
                         uint64_t now_ms)
{
    struct put_window *window = flight->window;
    if (window == NULL) {
        return;
    }
    put_window_reply(flight, status, pace_ms, now_ms);
    while (!list_empty(&window->waiting) && put_window_is_open(window, now_ms)) {
        lane_pump(CONTAINER_OF(list_pop(&window->waiting), struct lane, turn));
    }
}

static void note_attempt(struct producer_batch *batch, enum status status, uint64_t now_ms)
{
    uint32_t kept = batch->attempts < WEIR_ATTEMPTS_KEPT ? batch->attempts : WEIR_ATTEMPTS_KEPT;
    if (kept == WEIR_ATTEMPTS_KEPT) {
        kept--;
        memmove(batch->history, batch->history + 1, kept * sizeof(*batch->history));
    }
    uint64_t sent_ms = batch->delivery.sent_ms;
    batch->history[kept] = (struct weir_attempt){.status = public_status(status),
                                                 .broker = batch->lane->leader,
                                                 .duration_ms = (uint32_t)(now_ms - sent_ms),
                                                 .started_ms = sent_ms};
    batch->attempts++;
}

static void put_done(struct session_request *request, const struct session_reply *reply)
{
    struct producer_batch *batch = CONTAINER_OF(request, struct producer_batch, request);
    struct lane *lane = batch->lane;
    struct weir_producer *producer = lane->producer;
    enum status status = reply->status;
    uint64_t now_ms = clock_steady_ms();
    uint32_t pace_ms = status == STATUS_OK ? 0 : number_behind(reply->hint, "wait-");
    if (status == STATUS_OK && !take_reply(batch, reply->body, &pace_ms)) {
        status = STATUS_UNCERTAIN; /* acknowledged in words that we do not understand */
    }
    note_attempt(batch, status, now_ms);
    pace(lane, status, pace_ms, now_ms);
    switch (delivery_reply(&lane->delivery, &batch->delivery, status, now_ms)) {
    case DELIVERY_ACKED:
        lane->refusal[0] = '\0';
        batch_done(batch, STATUS_OK, NULL);
        break;
    case DELIVERY_FAILED:
        (void)snprintf(batch->detail, sizeof(batch->detail), "%s", reply->error.text);
        batch_done(batch, batch->delivery.maybe ? STATUS_UNCERTAIN : status, batch->detail);
        break;
    case DELIVERY_KEPT:
        /* The batches behind a rejected one find a gap, which must not hide the cause. */
        if (lane->refusal[0] == '\0' ||
            (status != STATUS_OUT_OF_ORDER && status != STATUS_UNKNOWN_PRODUCER)) {
            (void)snprintf(lane->refusal, sizeof(lane->refusal), "%s", reply->error.text);
        }
        if (status == STATUS_NOT_LEADER) {
            take_hint(lane, reply->hint);
        }
        break;
    }
    leave_window(&batch->flight, status, pace_ms, now_ms);
    lane_pump(lane);
    producer_tell(producer);
}

/* ---- doing it ---- */

/* Ids that the controllers give have neither of the two highest bits. */
static uint64_t id_of(struct lane *lane)
{
    if (lane->identity != lane->delivery.identity) {
        lane->identity = lane->delivery.identity;
        random_fill(&lane->id, sizeof(lane->id));
        lane->id = (lane->id | (uint64_t)1 << (PRODUCER_NAMED_BIT - 1)) &
                   ~((uint64_t)1 << PRODUCER_NAMED_BIT);
    }
    return lane->id;
}

static void send_batch(struct lane *lane, struct producer_batch *batch)
{
    struct weir_producer *producer = lane->producer;
    Weir__Put put = WEIR__PUT__INIT;
    put.shard = (uint64_t)producer->stream << 32 | lane->shard;
    struct batch_name name = {.producer_id = id_of(lane),
                              .epoch = batch->delivery.epoch,
                              .sequence = batch->delivery.sequence};
    memcpy(name.token, batch->token, sizeof(name.token));
    struct bytes piece = encoded_finish(&batch->encoded, &batch->gathered.builder, &name);
    struct session_payload payload = {.body = &put.base, .pieces = &piece, .piece_count = 1};
    uint32_t serial = 0;
    struct session *session = session_with(lane, lane->leader, &serial);
    enum status status = STATUS_BUSY;
    if (session != NULL && serial == lane->serial) {
        status = session_call(session, RPC_PUT, payload, ATTEMPT_MS, &batch->request, put_done);
    }
    if (status == STATUS_OK) {
        if (lane->window != NULL) {
            batch->flight = put_window_send(lane->window, piece.size, batch->delivery.sent_ms);
        }
        (void)pthread_mutex_lock(&producer->lock);
        producer->stats.batches_sent++;
        producer->stats.batches_resent += batch->delivery.attempts > 1;
        producer->stats.records_sent += batch->encoded.count;
        producer->stats.bytes_sent += piece.size;
        (void)pthread_mutex_unlock(&producer->lock);
        return;
    }
    note_attempt(batch, status, clock_steady_ms());
    if (status == STATUS_UNAVAILABLE || status == STATUS_NO_MEMORY) {
        status = STATUS_BUSY; /* not a byte has left */
    }
    if (delivery_reply(&lane->delivery, &batch->delivery, status, clock_steady_ms()) ==
        DELIVERY_FAILED) {
        batch_done(batch, batch->delivery.maybe ? STATUS_UNCERTAIN : status, status_text(status));
    }
}

static void run_effects(struct lane *lane, uint64_t now)
{
    struct delivery_effect effect;
    while (delivery_next(&lane->delivery, now, &effect)) {
        struct producer_batch *batch = CONTAINER_OF(effect.batch, struct producer_batch, delivery);
        switch (effect.type) {
        case DELIVERY_DO_SEND:
            send_batch(lane, batch);
            check_window(lane, now);
            break;
        case DELIVERY_DO_CANCEL:
            session_cancel(&batch->request);
            break;
        case DELIVERY_DO_FAIL:
            batch_failed(batch, effect.status);
            break;
        }
    }
}

/* Under the lock. Records that are put while a flush waits gather as usual: in an outage, each would
 * otherwise become a batch of its own. */
static bool is_flushed(const struct lane *lane)
{
    struct batcher_batch *open = lane->batcher.open;
    return open != NULL && CONTAINER_OF(open, struct producer_batch, gathered)->number <=
                               lane->producer->flushed_number;
}

/* Moves what should go from the batcher to the delivery. Returns when the batcher will have more
 * because of time alone. */
static uint64_t take_batches(struct lane *lane, uint64_t now, bool all)
{
    struct weir_producer *producer = lane->producer;
    bool idle = delivery_idle(&lane->delivery);
    bool room = all || idle || delivery_has_room(&lane->delivery);
    uint64_t more_at = UINT64_MAX;
    struct list batches;
    list_init(&batches);
    (void)pthread_mutex_lock(&producer->lock);
    bool flush = all || is_flushed(lane);
    struct batcher_batch *taken;
    while ((taken = batcher_take(&lane->batcher, now, idle, room || flush, flush)) != NULL) {
        list_push(&batches, &taken->node);
        idle = false;
    }
    if (room) {
        more_at = batcher_deadline(&lane->batcher, idle);
    }
    (void)pthread_mutex_unlock(&producer->lock);
    while (!list_empty(&batches)) { /* encoded while others put */
        struct batcher_batch *next = CONTAINER_OF(list_pop(&batches), struct batcher_batch, node);
        struct producer_batch *batch = CONTAINER_OF(next, struct producer_batch, gathered);
        batch_encode(batch);
        batch->delivery.deadline_ms = next->first_ms + producer->options.delivery_timeout_ms;
        delivery_add(&lane->delivery, &batch->delivery);
    }
    return more_at;
}

/* What a closed shard has not got waits for its children, and fails when its time is over. Returns
 * when that is. */
static uint64_t take_late(struct lane *lane, uint64_t now)
{
    struct weir_producer *producer = lane->producer;
    (void)pthread_mutex_lock(&producer->lock);
    uint64_t since = batcher_oldest_ms(&lane->batcher);
    (void)pthread_mutex_unlock(&producer->lock);
    uint64_t until =
        since == UINT64_MAX ? UINT64_MAX : since + producer->options.delivery_timeout_ms;
    return now < until ? until : take_batches(lane, now, true);
}

static void on_timer(struct net_timer *timer)
{
    struct lane *lane = CONTAINER_OF(timer, struct lane, timer);
    struct weir_producer *producer = lane->producer;
    lane_pump(lane);
    producer_tell(producer);
}

/* Batches wait and nothing happens: perhaps somebody else leads, and we were not told. Returns when
 * to look again. */
static uint64_t watch_for_stall(struct lane *lane, uint64_t now)
{
    if (list_empty(&lane->delivery.queue)) {
        return UINT64_MAX;
    }
    const struct delivery_batch *head =
        CONTAINER_OF(lane->delivery.queue.next, struct delivery_batch, node);
    uint64_t since = head->state == DELIVERY_ON_ITS_WAY ? head->sent_ms
                     : lane->delivery.held              ? lane->window->sent_ms
                                                        : 0;
    if (now - since >= STALL_MS) {
        cluster_doubt(lane->producer->client->cluster, lane->producer->stream);
        return now + STALL_MS;
    }
    return since + STALL_MS;
}

void lane_pump(struct lane *lane)
{
    uint64_t now = clock_steady_ms();
    if (lane->moved) {
        return;
    }
    check_window(lane, now);
    uint64_t early_at = lane_expire(lane, now);
    uint64_t more_at;
    bool was_idle;
    lane->delivery.strict |= lane->producer->is_strict;
    do { /* again when all of the queue ran out of time: what was gathered behind it is next */
        was_idle = delivery_idle(&lane->delivery);
        more_at = lane->delivery.sealed && !lane->delivery.strict ? take_late(lane, now)
                                                                  : take_batches(lane, now, false);
        run_effects(lane, now);
    } while (!was_idle && delivery_idle(&lane->delivery));
    bool may_move = !lane->delivery.strict && !lane->producer->ending && !lane->producer->gone;
    if (may_move && delivery_is_over(&lane->delivery)) {
        uint64_t move_at = producer_move(lane, now);
        if (lane->moved) {
            net_timer_stop(lane->producer->client->loop, &lane->timer);
            return;
        }
        more_at = move_at < more_at ? move_at : more_at;
    }
    uint64_t stall_at = watch_for_stall(lane, now);
    uint64_t next = delivery_deadline(&lane->delivery);
    next = more_at < next ? more_at : next;
    next = stall_at < next ? stall_at : next;
    next = early_at < next ? early_at : next;
    handle_timer(lane->producer->client, &lane->timer, next, on_timer);
}

void lane_soon(struct lane *lane)
{
    if (!lane->moved) {
        lane_route(lane);
        handle_timer(lane->producer->client, &lane->timer, clock_steady_ms(), on_timer);
    }
}

void lane_abandon(struct lane *lane)
{
    (void)take_batches(lane, clock_steady_ms(), true);
    delivery_abandon(&lane->delivery);
    lane_pump(lane);
}
