#include "broker/stream/api/ordered.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/api/links.h"
#include "broker/stream/api/partition.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/quota/quota.h"
#include "broker/stream/shard/ordinals.h"

enum {
    PAUSE_MS = 10,
    OPENING_MS = 500, /* a batch waits so long for a leadership that the metadata announce */
    SPLIT_MS = 3000,  /* for so long it waits for the child of a shard that is sealed */
    /* Told to a client that had to wait for its team's quota. A loop's share may soon be larger. */
    QUOTA_THROTTLE_MS_MAX = 500,
};

struct api_writer {
    struct api *api;
    struct list batches; /* not appended yet; while there are any, it is in one of two lists: */
    struct api_waiter waiter; /* its node is in the admission's queue, or in `paused_writers` */
    atomic_bool is_abandoned;
};

struct api_writer *api_writer_new(struct api *api)
{
    struct api_writer *writer = calloc(1, sizeof(*writer));
    if (writer != NULL) {
        writer->api = api;
        list_init(&writer->batches);
    }
    return writer;
}

void api_writer_abandon(struct api_writer *writer)
{
    writer->is_abandoned = true;
}

static size_t stored_bytes(const struct api_batch *b)
{
    return batch_bytes(&b->header);
}

/* ---- results ---- */

static void fail(struct api_batch *b)
{
    b->order->has_failed |= api_fails_later_batches(b);
    b->done(b);
}

static void on_put_done(struct shard_put *put)
{
    struct api_batch *b = CONTAINER_OF(put, struct api_batch, put);
    struct api *api = b->api;
    api->admission.uncommitted -= stored_bytes(b);
    if (put->status != STATUS_OK) {
        (void)error_set(&b->error, STATUS_UNCERTAIN,
                        "the leader changed before the batch was committed: it may be in the log");
        fail(b);
        return;
    }
    if (!put->duplicate) {
        api_count_put(api, b->shard, b->data_bytes, b->header.count, 0);
        meter_payload_units(api->options.meter, (uint32_t)(b->shard >> 32), b->payload_units);
    }
    histogram_note(&api->committed, net_clock_us() - b->came_us);
    b->error.status = STATUS_OK;
    b->ordinal = kafka_link_offset(&b->link, put->ordinal);
    b->append_ms = put->append_ms;
    b->done(b);
}

/* ---- rates ---- */

/* Only a limit that was set on the stream holds. Returns the debt, in time. */
static uint64_t borrow_from_limit(struct api *api, uint64_t shard, uint64_t bytes)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    const Weir__StreamLimits *own = stream == NULL ? NULL : stream->attributes->limits;
    if (own == NULL || own->write_bytes == 0) {
        return 0;
    }
    const struct api_limits rates = api_limits_of(api, shard);
    return limits_borrow_write(api->limits, &rates, shard, net_now_ms(api->options.loop), bytes);
}

/* BUSY: not yet. THROTTLED: its team may store no more. */
NODISCARD static enum status check_rates(struct api *api, struct api_batch *b)
{
    uint64_t now_ms = net_now_ms(api->options.loop);
    if (borrow_from_limit(api, b->shard, 0) > API_THROTTLE_MS_MAX) {
        return error_set(&b->error, STATUS_BUSY,
                         "the stream's limit of bytes a second is exceeded");
    }
    struct quota *quota = api_quota_of(api, b->shard);
    if (quota_has_room(quota, now_ms)) {
        return STATUS_OK;
    }
    if (quota_is_full(quota)) {
        b->throttle_ms = QUOTA_THROTTLE_MS_MAX;
        api_record_put(api, b->shard, 0, 0, b->header.count);
        return quota_reject(quota, &b->error);
    }
    if (!b->is_over_quota) {
        b->is_over_quota = true;
        status_ignore(quota_reject(quota, &b->error), "it counts once, and gives the reason");
    }
    quota_note_waiting(quota);
    b->throttle_ms = (uint32_t)min_u64(now_ms - b->came_ms + PAUSE_MS, QUOTA_THROTTLE_MS_MAX);
    return b->error.status = STATUS_BUSY;
}

static void charge(struct api *api, struct shard *shard, struct api_batch *b)
{
    quota_spend(api_quota_of(api, b->shard), b->data_bytes);
    uint64_t debt_ms = borrow_from_limit(api, b->shard, b->data_bytes);
    if (debt_ms > 0) {
        b->throttle_ms = (uint32_t)max_u64(b->throttle_ms, min_u64(debt_ms, API_THROTTLE_MS_MAX));
        shard->counters.write_exceeded += b->header.count;
        api_record_put(api, b->shard, 0, 0, b->header.count);
    }
    api_note_kafka_keys(api, b->shard, &b->header, b->payload);
}

/* ---- one attempt ---- */

/* BUSY: it may be led here in a moment. */
NODISCARD static enum status find_shard(const struct api *api, struct api_batch *b,
                                        struct shard **out)
{
    uint32_t self = api->options.broker;
    if (api->closing) {
        return error_set(&b->error, STATUS_CLOSING, "broker-%u is stopping", self);
    }
    *out = shards_find(api->options.shards, b->shard);
    if (*out != NULL && (*out)->open && (*out)->epoch >= b->link.first_epoch &&
        shard_has_ordinals(*out)) {
        return STATUS_OK;
    }
    const struct route_shard *row = route_shard(api->options.route, b->shard);
    bool is_opening =
        row != NULL && row->leader_broker == self &&
        net_now_ms(api->options.loop) < min_u64(b->came_ms + OPENING_MS, b->deadline_ms);
    return error_set(&b->error, is_opening ? STATUS_BUSY : STATUS_NOT_LEADER,
                     "broker-%u does not lead this partition", self);
}

/* The batch's shard is sealed, so it goes to the child that continues the partition, which is usually
 * led here too. An error instead would make kafkajs spread the batch's records over the new number of
 * partitions, and send those that were stored again, under the same sequence numbers. */
NODISCARD static enum status follow_split(const struct api *api, struct api_batch *b,
                                          struct shard **out)
{
    const struct route_stream *stream =
        route_stream(api->options.route, (uint32_t)(b->shard >> 32));
    struct kafka_link link;
    if (route_link_of(stream, b->shard, &link) && !kafka_link_is_last(&link)) {
        links_forget_batch(b);
        b->link = kafka_last_link(route_topic(stream), link.partition);
        b->shard = link_shard_id(b->shard, &b->link);
        enum status status = find_shard(api, b, out);
        if (status != STATUS_OK || !(*out)->sealed) {
            return status;
        }
    }
    bool waits = net_now_ms(api->options.loop) < b->came_ms + SPLIT_MS;
    return error_set(&b->error, waits ? STATUS_BUSY : STATUS_SEALED,
                     "the partition's shard is being split");
}

/* Usually without looking up the commit, which may need the disk while the journal is busy. */
static uint64_t first_ordinal(struct api *api, struct shard *shard, const struct kafka_link *link)
{
    uint64_t first = 0;
    struct partition_bounds bounds;
    if (!shard_topic_first(shard, link->first_epoch, &first) &&
        api_partition_bounds(api, shard, &bounds)) {
        first = kafka_link_ordinal(link, bounds.first);
    }
    return links_first_offset(api, shard, link, first);
}

/* OK: on_put_done() follows. EXISTS: a closed link has it. MORE: it needs room in the journal. BUSY: it needs something else. */
NODISCARD static enum status try_append(struct api *api, struct api_batch *b, bool has_room)
{
    struct shard *shard = NULL;
    enum status status = find_shard(api, b, &shard);
    if (status == STATUS_OK && shard->sealed) {
        status = follow_split(api, b, &shard);
    }
    if (status != STATUS_OK) {
        return status;
    }
    shard->first_producer_id = b->first_producer_id;
    shard->topic_epoch = b->link.first_epoch;
    b->first_ordinal = first_ordinal(api, shard, &b->link);
    b->put = (struct shard_put){.encrypt = b->encrypt,
                                .created_ms = b->created_ms,
                                .has_created_ms = b->has_created_ms,
                                .third_ms = api_third_copy_ms(api, b->shard),
                                .done = on_put_done};
    if (b->link.index > 0 && b->header.producer_id != 0 &&
        (status = links_check_producer(api, shard, b)) != STATUS_OK) {
        return status;
    }
    /* A retry takes nothing, and its sender must learn that it is stored. */
    struct token_batch original;
    if (!shard->is_alone &&
        (b->put.is_in_sequence || shard_find_original(shard, &b->header, &original) == STATUS_OK)) {
        status = check_rates(api, b);
        if (status == STATUS_OK && !has_room && !api_has_room(api, shard, stored_bytes(b))) {
            status = error_set(&b->error, STATUS_MORE, "the leader's disk does not keep up");
        }
    }
    if (status != STATUS_OK) {
        return status;
    }
    status = shard_put_kafka(shard, &b->header, b->payload, &b->put, &b->error);
    if (status != STATUS_OK) {
        return status == STATUS_KEY_UNAVAILABLE ? STATUS_BUSY : status; /* it is being fetched */
    }
    api->admission.uncommitted += stored_bytes(b);
    if (!b->put.duplicate) {
        charge(api, shard, b);
    }
    return STATUS_OK;
}

/* ---- a writer ---- */

static void on_dequeued(struct api_waiter *waiter, bool is_served);

static void on_writers_timer(struct net_timer *timer)
{
    api_resume_writers(CONTAINER_OF(timer, struct api, writers_timer));
}

NODISCARD static enum status pause_writer(struct api_writer *writer)
{
    struct api *api = writer->api;
    enum status status =
        net_timer_is_set(&api->writers_timer)
            ? STATUS_OK
            : net_timer_start(api->options.loop, &api->writers_timer,
                              net_now_ms(api->options.loop) + PAUSE_MS, on_writers_timer);
    if (status == STATUS_OK) {
        list_push(&api->paused_writers, &writer->waiter.node);
    }
    return status;
}

/* OK: the writer waits, and tries this batch again. */
NODISCARD static enum status wait_for(struct api_writer *writer, struct api_batch *b,
                                      enum status lack)
{
    if (net_now_ms(writer->api->options.loop) >= b->deadline_ms) {
        return b->error.status == STATUS_KEY_UNAVAILABLE ? STATUS_KEY_UNAVAILABLE : STATUS_TIMEOUT;
    }
    writer->waiter = (struct api_waiter){.shard = b->shard,
                                         .until_ms = b->deadline_ms,
                                         .batch_bytes = stored_bytes(b),
                                         .on_dequeued = on_dequeued};
    return lack == STATUS_MORE ? api_await_room(writer->api, &writer->waiter)
                               : pause_writer(writer);
}

NODISCARD static enum status check_wanted(const struct api_writer *writer, struct api_batch *b)
{
    if (b->order->has_failed) {
        return error_set(&b->error, STATUS_NOT_LEADER,
                         "an earlier batch for this partition has failed: send both again");
    }
    return writer->is_abandoned && !b->is_unanswered
               ? error_set(&b->error, STATUS_CANCELLED, "the connection has closed")
               : STATUS_OK;
}

/* `has_room`: the admission has just given the first batch its turn. */
static void drain(struct api_writer *writer, bool has_room)
{
    for (; !list_empty(&writer->batches); has_room = false) {
        struct api_batch *b = CONTAINER_OF(writer->batches.next, struct api_batch, node);
        enum status status = check_wanted(writer, b);
        status = status == STATUS_OK ? try_append(writer->api, b, has_room) : status;
        if (status == STATUS_BUSY || status == STATUS_MORE) {
            status = wait_for(writer, b, status);
            if (status == STATUS_OK) {
                return;
            }
        }
        list_remove(&b->node);
        links_forget_batch(b);
        if (status == STATUS_EXISTS) {
            b->error.status = STATUS_OK;
            b->done(b);
        } else if (status != STATUS_OK) {
            b->error.status = status;
            fail(b);
        }
    }
}

static void on_dequeued(struct api_waiter *waiter, bool is_served)
{
    drain(CONTAINER_OF(waiter, struct api_writer, waiter), is_served);
}

void api_resume_writers(struct api *api)
{
    struct list due;
    list_init(&due);
    net_timer_stop(api->options.loop, &api->writers_timer);
    if (!list_empty(&api->paused_writers)) { /* they take turns at what a quota has left */
        list_push(&api->paused_writers, list_pop(&api->paused_writers));
    }
    while (!list_empty(&api->paused_writers)) {
        list_push(&due, list_pop(&api->paused_writers));
    }
    while (!list_empty(&due)) {
        drain(CONTAINER_OF(list_pop(&due), struct api_writer, waiter.node), false);
    }
}

void api_write(struct api_writer *writer, struct api_batch *batch)
{
    struct api *api = writer->api;
    bool is_waiting = !list_empty(&writer->batches);
    batch->api = api;
    batch->came_us = net_clock_us();
    batch->came_ms = net_now_ms(api->options.loop);
    api->admission.received_bytes += stored_bytes(batch);
    list_push(&writer->batches, &batch->node);
    if (!is_waiting) {
        drain(writer, false);
    }
}
