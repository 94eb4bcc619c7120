#include "client/producer/producer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_keys.h"

/* ---- telling ---- */

static void tell_records(struct producer_batch *batch)
{
    uint32_t kept = batch->attempts < WEIR_ATTEMPTS_KEPT ? batch->attempts : WEIR_ATTEMPTS_KEPT;
    struct weir_ack ack = {.status = public_status(batch->status),
                           .text = batch->text,
                           .position = {.shard = batch->lane->shard},
                           .duplicate = batch->duplicate,
                           .attempts = batch->attempts,
                           .attempts_kept = kept,
                           .history = batch->history};
    if (batch->status == STATUS_OK) {
        ack.position = (struct weir_position){.shard_created_s = batch->lane->created_s,
                                              .shard = batch->lane->shard,
                                              .generation = batch->generation,
                                              .offset = batch->base_offset,
                                              .arrival_ms = batch->append_ms};
    }
    uint32_t count = batch->gathered.builder.count, wire = 0;
    for (uint32_t i = batch->moved; i < count; i++) {
        const struct batcher_token *token = &batch->gathered.tokens[i];
        weir_ack_fn *acked = (weir_ack_fn *)token->acked;
        if (acked == NULL) {
            continue;
        }
        if (batch->status == STATUS_OK) {
            struct encoded_place place = encoded_place(&batch->encoded, count, i, &wire);
            ack.position.offset = batch->base_offset + place.index;
            ack.aggregated = place.aggregated;
            ack.sub_sequence = place.sub_sequence;
        }
        acked(&ack, token->context);
    }
}

/* Under the lock. */
static void count_latencies(struct weir_producer *producer, const struct producer_batch *batch)
{
    uint32_t now = put_clock(clock_steady_us());
    for (uint32_t i = 0; i < batch->gathered.builder.count; i++) {
        producer->stats.latency[latency_bucket(now - batch->gathered.tokens[i].put_at)]++;
    }
}

/* Under the lock. */
static void settle_account(struct weir_producer *producer, struct producer_batch *batch)
{
    uint32_t count = batch->gathered.builder.count - batch->moved;
    producer->stats.records_pending -= count;
    producer->stats.bytes_pending -= batch->bytes;
    if (batch->status == STATUS_OK) {
        producer->stats.records_acked += count;
        producer->stats.duplicates += batch->duplicate ? count : 0;
        count_latencies(producer, batch);
    } else {
        producer->stats.records_failed += count;
    }
    list_remove(&batch->outstanding);
    if (!list_empty(&producer->blocked)) {
        (void)pthread_cond_broadcast(&producer->room);
    }
}

void producer_free(struct weir_producer *producer)
{
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        net_timer_stop(producer->client->loop, &producer->lanes[i]->timer);
        free(producer->lanes[i]);
    }
    cluster_unwatch(&producer->watcher);
    (void)pthread_cond_destroy(&producer->room);
    (void)pthread_mutex_destroy(&producer->lock);
    encoder_release(&producer->encoder);
    idmap_free_nodes(&producer->windows);
    free(producer->lanes);
    free(producer->routes);
    free(producer->marks);
    free(producer);
}

static bool is_over(struct weir_producer *producer)
{
    if (!producer->ending) {
        return false;
    }
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        if (!lane_is_quiet(producer->lanes[i])) {
            return false;
        }
    }
    (void)pthread_mutex_lock(&producer->lock);
    bool over = list_empty(&producer->outstanding) && !producer->wake_sent;
    (void)pthread_mutex_unlock(&producer->lock);
    return over;
}

void producer_tell(struct weir_producer *producer)
{
    if (producer->telling) {
        return; /* the one below us goes on */
    }
    producer->telling = true;
    while (!list_empty(&producer->done)) {
        struct producer_batch *batch =
            CONTAINER_OF(list_pop(&producer->done), struct producer_batch, done);
        tell_records(batch);
        if (batch->status != STATUS_OK) {
            flushes_note_failure(producer, batch);
        }
        (void)pthread_mutex_lock(&producer->lock);
        settle_account(producer, batch);
        (void)pthread_mutex_unlock(&producer->lock);
        producer_batch_free(batch);
    }
    flushes_finish(producer);
    producer->telling = false;
    if (is_over(producer)) {
        struct waiter *closer = producer->closer;
        producer_free(producer);
        if (closer != NULL) {
            waiter_wake(closer, NULL, NULL);
        }
    }
}

/* ---- the loop looks ---- */

void producer_on_wake(struct net_mail *mail)
{
    struct weir_producer *producer = CONTAINER_OF(mail, struct weir_producer, wake);
    struct list dirty;
    (void)pthread_mutex_lock(&producer->lock);
    producer->wake_sent = false;
    bool drop = producer->drop_wanted;
    uint64_t more = producer->drop_for;
    producer->drop_wanted = false;
    producer->drop_for = 0;
    list_move(&dirty, &producer->dirty);
    (void)pthread_mutex_unlock(&producer->lock);
    if (drop) {
        producer_make_room(producer, more);
    }
    for (;;) {
        struct lane *lane = NULL;
        (void)pthread_mutex_lock(&producer->lock); /* a put may mark a lane that is on our list */
        if (!list_empty(&dirty)) {
            lane = CONTAINER_OF(list_pop(&dirty), struct lane, dirty);
        }
        (void)pthread_mutex_unlock(&producer->lock);
        if (lane == NULL) {
            break;
        }
        lane_pump(lane);
    }
    producer_tell(producer);
}

void producer_abandon(struct weir_producer *producer)
{
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        lane_abandon(producer->lanes[i]);
    }
}

void producer_on_change(struct cluster_watcher *watcher)
{
    struct weir_producer *producer = CONTAINER_OF(watcher, struct weir_producer, watcher);
    const struct route *metadata = cluster_metadata(producer->client->cluster);
    bool deleted =
        route_version(metadata) != 0 && route_stream_alive(metadata, producer->stream) == NULL;
    if (deleted && !producer->gone) {
        (void)pthread_mutex_lock(&producer->lock);
        producer->gone = true;
        (void)pthread_cond_broadcast(&producer->room);
        (void)pthread_mutex_unlock(&producer->lock);
        producer_abandon(producer);
    } else if (!producer->gone && !producer->ending) {
        for (uint32_t i = 0; i < producer->lane_count; i++) {
            lane_route(producer->lanes[i]);
            lane_pump(producer->lanes[i]);
        }
    }
    producer_tell(producer);
}

/* ---- puts: any thread ---- */

/* Under the lock: splits and merges change the routes. */
static struct lane *lane_of(const struct weir_producer *producer, struct hash_key key)
{
    uint32_t low = 0;
    /* Without branches: keys are random, so every other one would be mispredicted. */
    for (uint32_t count = producer->route_count; count > 1; count -= count / 2) {
        struct hash_key last = producer->routes[low + count / 2 - 1].range.last;
        bool is_above = last.high == key.high ? last.low < key.low : last.high < key.high;
        low += count / 2 * is_above;
    }
    return producer->routes[low].lane;
}

NODISCARD static enum status make_record(const struct weir_record *record, struct record *out)
{
    *out = (struct record){.key = bytes_of(record->key, record->key_size),
                           .data = bytes_of(record->data, record->data_size),
                           .has_hash_key = record->explicit_hash_key != NULL};
    if (record->key_size == 0) {
        return STATUS_INVALID;
    }
    if (record->key_size > PARTITION_KEY_BYTES_MAX ||
        record->data_size > RECORD_BYTES_MAX - record->key_size) {
        return STATUS_TOO_LARGE;
    }
    return out->has_hash_key ? hash_key_from_decimal(record->explicit_hash_key, &out->hash_key)
                             : STATUS_OK;
}

/* Under the lock: whether `bytes` more fit a buffer of `parts` eighths of its size. */
static bool has_room(const struct weir_producer *producer, uint64_t bytes, uint32_t parts)
{
    const struct weir_producer_stats *stats = &producer->stats;
    return stats->records_pending == 0 ||
           (stats->bytes_pending + bytes <= producer->options.buffer_bytes / 8 * parts &&
            stats->records_pending < (uint64_t)producer->options.buffer_records * parts / 8);
}

/* Under the lock. */
static void wake_loop(struct weir_producer *producer)
{
    if (!producer->wake_sent) {
        producer->wake_sent = true;
        net_mailbox_send(producer->client->mailbox, &producer->wake);
    }
}

/* A loop that is woken under the lock would go to sleep again for it. `wake_sent` keeps a close from
 * coming between. */
static void unlock_and_wake(struct weir_producer *producer)
{
    bool wakes = !producer->wake_sent && !list_empty(&producer->dirty);
    producer->wake_sent |= wakes;
    (void)pthread_mutex_unlock(&producer->lock);
    if (wakes) {
        net_mailbox_send(producer->client->mailbox, &producer->wake);
    }
}

/* Under the lock. */
static void mark_dirty(struct lane *lane)
{
    if (list_empty(&lane->dirty)) {
        list_push(&lane->producer->dirty, &lane->dirty);
    }
}

/* Under the lock, before `bytes` are put. Batches that wait for more records may take only half of
 * the buffer. If they filled it, puts would wait or fail while nothing is being sent. */
static void limit_gathering(struct weir_producer *producer, uint64_t bytes)
{
    if (producer->recent_records == 0 ||
        (producer->recent_bytes + bytes <= producer->options.buffer_bytes / 2 &&
         producer->recent_records < producer->options.buffer_records / 2)) {
        return;
    }
    producer->recent_bytes = producer->recent_records = 0;
    producer->flushed_number = producer->next_number;
    for (uint32_t i = 0; i < producer->route_count; i++) {
        if (producer->routes[i].lane->batcher.open != NULL) {
            mark_dirty(producer->routes[i].lane);
        }
    }
}

struct blocked_put {
    struct list node; /* on producer.blocked */
    uint64_t bytes;
};

/* Under the lock. Whether `put` leaves room for the one that has waited longest. Otherwise small
 * records could keep a large one waiting for ever. */
static bool may_go_first(const struct weir_producer *producer, const struct blocked_put *put)
{
    if (list_empty(&producer->blocked) || producer->blocked.next == &put->node) {
        return true;
    }
    const struct blocked_put *oldest =
        CONTAINER_OF(producer->blocked.next, struct blocked_put, node);
    return producer->stats.records_pending > 0 && has_room(producer, oldest->bytes + put->bytes, 8);
}

/* Under the lock. BUSY: there is none now. */
NODISCARD static enum status find_room(struct weir_producer *producer, uint64_t bytes)
{
    if (producer->closing) {
        return STATUS_CLOSING;
    }
    if (producer->gone) {
        return STATUS_NOT_FOUND;
    }
    limit_gathering(producer, bytes);
    bool fits = has_room(producer, bytes, 8);
    if (!fits && producer->options.when_full == WEIR_WHEN_FULL_DROP_OLDEST) {
        fits = has_room(producer, bytes, 10);
        producer->drop_wanted = true;
        producer->drop_for = fits || producer->drop_for > bytes ? producer->drop_for : bytes;
        wake_loop(producer);
    }
    return fits ? STATUS_OK : STATUS_BUSY;
}

/* Under the lock. Waits for room where that is allowed, and then updates *now_us. */
NODISCARD static enum status wait_for_room(struct weir_producer *producer, uint64_t bytes,
                                           uint64_t *now_us)
{
    enum weir_when_full when_full = producer->options.when_full;
    struct blocked_put put = {.bytes = bytes};
    enum status status = find_room(producer, bytes);
    if ((status == STATUS_OK && may_go_first(producer, &put)) || when_full == WEIR_WHEN_FULL_FAIL ||
        !producer->client->own_thread || handle_is_own_thread(producer->client)) {
        return status;
    }
    list_push(&producer->blocked, &put.node);
    while (status == STATUS_BUSY || (status == STATUS_OK && when_full == WEIR_WHEN_FULL_WAIT &&
                                     !may_go_first(producer, &put))) {
        wake_loop(producer); /* for those that this put has added so far */
        (void)pthread_cond_wait(&producer->room, &producer->lock);
        status = find_room(producer, bytes);
    }
    if (producer->blocked.next == &put.node) {
        (void)pthread_cond_broadcast(&producer->room); /* another is the oldest now */
    }
    list_remove(&put.node);
    *now_us = clock_steady_us();
    return status;
}

/* Under the lock. */
NODISCARD static enum status add(struct weir_producer *producer, struct lane *lane,
                                 const struct record *record, struct batcher_token token,
                                 uint64_t now_us, bool *out_news)
{
    token.put_at = put_clock(now_us);
    token.order = producer->stats.records_put;
    producer->has_timeouts |= token.timeout_ms != 0;
    enum status status = producer_gather(lane, record, token, now_us / 1000, NULL, out_news);
    if (status == STATUS_OK) {
        producer->recent_records++;
        producer->recent_bytes += producer_cost(record);
        producer->stats.records_pending++;
        producer->stats.records_put++;
        producer->stats.bytes_pending += producer_cost(record);
        producer->stats.bytes_put += record->data.size;
    }
    return status;
}

/* Under the lock: of the batch that the record was just added to. */
static void set_mark(struct lane *lane, struct weir_mark mark)
{
    struct producer_batch *batch =
        CONTAINER_OF(lane->batcher.open, struct producer_batch, gathered);
    hash_key_to_bytes((struct hash_key){mark.high, mark.low}, batch->token);
}

static bool is_well_marked(const struct weir_producer *producer, const struct weir_record *record)
{
    bool has_mark = record->mark.high != 0 || record->mark.low != 0;
    return has_mark == producer->has_identity && (!has_mark || record->timeout_ms == 0);
}

enum { READY_MAX = 64 };

/* Records as they go into batches: what can be found out without the lock. */
struct ready {
    struct record records[READY_MAX];
    struct hash_key hashes[READY_MAX];
    size_t count;
};

/* An error is that of the record after those that are ready. */
NODISCARD static enum status make_ready(const struct weir_producer *producer,
                                        const struct weir_record *given, size_t count,
                                        struct ready *out)
{
    struct bytes keys[READY_MAX];
    enum status status = STATUS_OK;
    size_t i = 0;
    for (; i < count && i < READY_MAX; i++) {
        struct record *record = &out->records[i];
        status = make_record(&given[i], record);
        status =
            status == STATUS_OK && !is_well_marked(producer, &given[i]) ? STATUS_INVALID : status;
        if (status != STATUS_OK) {
            break;
        }
        keys[i] = record->has_hash_key ? (struct bytes){0} : record->key;
        out->hashes[i] = record->hash_key;
    }
    if (i > 0) {
        hash_keys_of_partition_keys(keys, i, out->hashes);
    }
    out->count = i;
    return status;
}

/* Under the lock. */
NODISCARD static enum status take(struct weir_producer *producer, const struct weir_record *given,
                                  const struct record *record, struct hash_key hash,
                                  weir_ack_fn *acked, uint64_t *now_us)
{
    struct batcher_token token = {.acked = (void (*)(void))acked, .context = given->context};
    if (given->timeout_ms < producer->options.delivery_timeout_ms) {
        token.timeout_ms = given->timeout_ms;
    }
    enum status status = producer->has_identity && marks_have(producer, hash, given->mark)
                             ? STATUS_EXISTS
                             : wait_for_room(producer, producer_cost(record), now_us);
    if (status != STATUS_OK) {
        return status;
    }
    struct lane *lane = lane_of(producer, hash);
    bool news = false;
    status = add(producer, lane, record, token, *now_us, &news);
    if (status == STATUS_OK && producer->has_identity) {
        set_mark(lane, given->mark);
    }
    if (status == STATUS_OK && news) {
        mark_dirty(lane);
    }
    return status;
}

enum weir_status weir_put(struct weir_producer *producer, const struct weir_record *given,
                          weir_ack_fn *acked)
{
    size_t taken;
    return weir_put_many(producer, given, 1, acked, &taken);
}

/* Many under one lock: else the loop would send the first alone, and let the others linger. */
enum weir_status weir_put_many(struct weir_producer *producer, const struct weir_record *records,
                               size_t count, weir_ack_fn *acked, size_t *out_taken)
{
    struct ready ready;
    enum status status = handle_is_inherited(producer->client) ? STATUS_INVALID : STATUS_OK;
    size_t taken = 0;
    while (taken < count && status == STATUS_OK) {
        enum status next = make_ready(producer, &records[taken], count - taken, &ready);
        (void)pthread_mutex_lock(&producer->lock);
        uint64_t now_us = clock_steady_us();
        for (size_t i = 0; i < ready.count && status == STATUS_OK; i++) {
            status =
                take(producer, &records[taken], &ready.records[i], ready.hashes[i], acked, &now_us);
            taken += status == STATUS_OK;
        }
        unlock_and_wake(producer);
        status = status == STATUS_OK ? next : status;
    }
    *out_taken = taken;
    return public_status(status);
}

struct put_waiter {
    struct waiter waiter;
    struct weir_position position;
};

static void put_wait_acked(const struct weir_ack *ack, void *context)
{
    struct put_waiter *put = context;
    struct weir_error error = {.status = ack->status};
    put->position = ack->position;
    (void)snprintf(error.text, sizeof(error.text), "%s", ack->text != NULL ? ack->text : "");
    waiter_wake(&put->waiter, NULL, &error);
}

enum weir_status weir_put_wait(struct weir_producer *producer, const struct weir_record *record,
                               struct weir_position *out, struct weir_error *error)
{
    enum weir_status status = handle_check_blocking(producer->client, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct put_waiter put;
    struct weir_record waited = *record;
    waiter_init(&put.waiter);
    waited.context = &put;
    status = weir_put(producer, &waited, put_wait_acked);
    if (status != WEIR_OK) {
        struct weir_error refused = {.status = status};
        (void)snprintf(refused.text, sizeof(refused.text), "%s", weir_status_text(status));
        waiter_wake(&put.waiter, NULL, &refused);
    }
    status = waiter_wait(&put.waiter, NULL, error);
    if (status == WEIR_OK && out != NULL) {
        *out = put.position;
    }
    return status;
}
