/* Flushes: waiting for the records that were put so far, and reporting those that failed. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "client/producer/producer.h"

struct flush {
    struct net_mail mail;
    struct list node;
    struct net_timer timer;
    struct weir_producer *producer;
    uint64_t number;      /* over when no batch up to this one is outstanding */
    uint64_t deadline_ms; /* UINT64_MAX: none */
    struct failures failures;
    weir_flushed_fn *report; /* or, if it only waits: */
    weir_done_fn *done;
    void *context;
};

static uint32_t records_of(const struct producer_batch *batch)
{
    return batch->gathered.builder.count - batch->moved;
}

static void add_failure(struct failures *failures, uint32_t count, const struct weir_error *why)
{
    if (failures->count == 0) {
        failures->first = *why;
    }
    failures->count += count;
}

void flushes_note_failure(struct weir_producer *producer, const struct producer_batch *batch)
{
    uint32_t count = records_of(batch);
    if (count == 0) {
        return;
    }
    struct weir_error why;
    (void)handle_error(&why, batch->status, "%s",
                       batch->text != NULL ? batch->text : status_text(batch->status));
    const struct route_stream *stream =
        route_stream(cluster_metadata(producer->client->cluster), producer->stream);
    client_log(TRACE_ERROR, "producer", "%u record%s for shard %u of %s failed: %s", count,
               count == 1 ? "" : "s", batch->lane->shard,
               stream != NULL ? stream->name : "a deleted stream", why.text);
    bool is_reported = false;
    LIST_FOR_EACH (node, &producer->flushes) {
        struct flush *flush = CONTAINER_OF(node, struct flush, node);
        if (flush->report != NULL && batch->number <= flush->number) {
            add_failure(&flush->failures, count, &why);
            is_reported = true;
        }
    }
    if (!is_reported) {
        add_failure(&producer->unreported, count, &why);
    }
}

static bool is_waiting(const struct flush *flush)
{
    struct weir_producer *producer = flush->producer;
    (void)pthread_mutex_lock(&producer->lock);
    bool waits =
        !list_empty(&producer->outstanding) &&
        CONTAINER_OF(producer->outstanding.next, struct producer_batch, outstanding)->number <=
            flush->number;
    (void)pthread_mutex_unlock(&producer->lock);
    return waits;
}

static void finish(struct flush *flush, uint64_t pending)
{
    const struct failures *failures = &flush->failures;
    struct weir_error error = {.status = WEIR_OK};
    if (failures->count > 0) {
        (void)handle_error(&error, (enum status)failures->first.status,
                           "%" PRIu64 " record%s failed: %s", failures->count,
                           failures->count == 1 ? "" : "s", failures->first.text);
    } else if (pending > 0) {
        (void)handle_error(&error, STATUS_TIMEOUT,
                           "the flush timed out with %" PRIu64 " record%s not yet acknowledged",
                           pending, pending == 1 ? "" : "s");
    }
    list_remove(&flush->node);
    net_timer_stop(flush->producer->client->loop, &flush->timer);
    if (flush->report != NULL) {
        flush->report(&(struct weir_flush_result){failures->count, pending}, &error,
                      flush->context);
    } else {
        flush->done(&error, flush->context);
    }
    free(flush);
}

void flushes_finish(struct weir_producer *producer)
{
    LIST_FOR_EACH_SAFE (node, &producer->flushes) {
        struct flush *flush = CONTAINER_OF(node, struct flush, node);
        if (is_waiting(flush)) {
            return;
        }
        finish(flush, 0);
    }
}

static void on_timeout(struct net_timer *timer)
{
    struct flush *flush = CONTAINER_OF(timer, struct flush, timer);
    struct weir_producer *producer = flush->producer;
    uint64_t pending = 0;
    (void)pthread_mutex_lock(&producer->lock);
    LIST_FOR_EACH (node, &producer->outstanding) {
        const struct producer_batch *batch = CONTAINER_OF(node, struct producer_batch, outstanding);
        pending += batch->number <= flush->number ? records_of(batch) : 0;
    }
    (void)pthread_mutex_unlock(&producer->lock);
    finish(flush, pending);
}

static void on_flush(struct net_mail *mail)
{
    struct flush *flush = CONTAINER_OF(mail, struct flush, mail);
    struct weir_producer *producer = flush->producer;
    (void)pthread_mutex_lock(&producer->lock);
    flush->number = producer->flushed_number = producer->next_number;
    (void)pthread_mutex_unlock(&producer->lock);
    list_push(&producer->flushes, &flush->node);
    if (flush->report != NULL) {
        flush->failures = producer->unreported;
        producer->unreported.count = 0;
    }
    handle_timer(producer->client, &flush->timer, flush->deadline_ms, on_timeout);
    for (uint32_t i = 0; i < producer->lane_count; i++) {
        lane_pump(producer->lanes[i]);
    }
    producer_tell(producer);
}

/* ---- any thread ---- */

static enum weir_status start(struct weir_producer *producer, uint32_t timeout_ms,
                              weir_flushed_fn *report, weir_done_fn *done, void *context)
{
    if (handle_is_inherited(producer->client)) {
        return WEIR_INVALID;
    }
    struct flush *flush = malloc(sizeof(*flush));
    if (flush == NULL) {
        return WEIR_NO_MEMORY;
    }
    *flush =
        (struct flush){.mail.run = on_flush,
                       .producer = producer,
                       .deadline_ms = timeout_ms == 0 ? UINT64_MAX : clock_steady_ms() + timeout_ms,
                       .report = report,
                       .done = done,
                       .context = context};
    net_mailbox_send(producer->client->mailbox, &flush->mail);
    return WEIR_OK;
}

enum weir_status weir_producer_flush_async(struct weir_producer *producer, weir_done_fn *done,
                                           void *context)
{
    return start(producer, 0, NULL, done, context);
}

enum weir_status weir_producer_flush_within_async(struct weir_producer *producer,
                                                  uint32_t timeout_ms, weir_flushed_fn *done,
                                                  void *context)
{
    return start(producer, timeout_ms, done, NULL, context);
}

enum weir_status weir_producer_flush(struct weir_producer *producer, struct weir_error *error)
{
    enum weir_status status = handle_check_blocking(producer->client, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct waiter waiter;
    waiter_init(&waiter);
    status = weir_producer_flush_async(producer, waiter_done, &waiter);
    return waiter_wait_begun(&waiter, (enum status)status, &(struct error){0}, NULL, error);
}

struct flush_waiter {
    struct waiter waiter;
    struct weir_flush_result result;
};

static void on_flushed(const struct weir_flush_result *result, const struct weir_error *error,
                       void *context)
{
    struct flush_waiter *wait = context;
    wait->result = *result;
    waiter_wake(&wait->waiter, NULL, error);
}

enum weir_status weir_producer_flush_within(struct weir_producer *producer, uint32_t timeout_ms,
                                            struct weir_flush_result *out, struct weir_error *error)
{
    struct flush_waiter wait = {.result = {0}};
    enum weir_status status = handle_check_blocking(producer->client, error);
    if (status == WEIR_OK) {
        waiter_init(&wait.waiter);
        status = weir_producer_flush_within_async(producer, timeout_ms, on_flushed, &wait);
        status =
            waiter_wait_begun(&wait.waiter, (enum status)status, &(struct error){0}, NULL, error);
    }
    if (out != NULL) {
        *out = wait.result;
    }
    return status;
}
