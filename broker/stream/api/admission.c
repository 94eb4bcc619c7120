/* Puts that wait for room in the journal, in the order of their arrival. Rejecting one would make its
 * producer send it again, with all that it has sent since. */
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "broker/stream/api/internal.h"

enum {
    CALM_BYTES = API_QUEUED_BYTES_MAX / 8, /* above this, senders are asked for less */
    SLOW_COMMIT_US = 250000,
    CHECK_MS = 100,
    WAIT_MS_MAX = 10000,
    /* Bytes of replication that may overtake for each byte of puts. A put causes twice its size
     * elsewhere, so with 2 or less the followers would never catch up. */
    OVERTAKING_RATIO = 4,
};

struct queued_put {
    struct api_waiter waiter;
    struct api *api;
    struct session_call *call;
    struct put_request request;
    uint8_t batch[];
};

static uint64_t memory_for(const struct session_call *call)
{
    return sizeof(struct queued_put) + sizeof(*call) + call->attachment.size;
}

/* NULL: a put is rejected, whether there is room or not. */
static struct shard *led_shard(const struct api *api, uint64_t id)
{
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, id);
    return shard != NULL && shard->open && !shard->is_alone ? shard : NULL;
}

static bool lacks_room(struct shard *shard, size_t batch_bytes)
{
    return shard != NULL &&
           shard_log_admit(shard->log, batch_bytes + BATCH_SEAL_BYTES) == STATUS_BUSY;
}

/* A repetition needs no room, and its sender must learn that the batch is stored. Nor does a put
 * whose token is being looked up: it gets BUSY. A named producer's put keeps its place instead. */
static bool needs_no_room(const struct shard *shard, const struct session_call *call)
{
    struct batch_header header;
    if (batch_header_decode(call->attachment, &header) != STATUS_OK) {
        return false;
    }
    if (header.producer_id != 0) {
        return shard_has(shard, &header) > 0;
    }
    struct token_batch original;
    enum status status = shard_find_original(shard, &header, &original);
    return status == STATUS_EXISTS || status == STATUS_BUSY;
}

static void reject(struct api *api, struct session_call *call, uint64_t shard)
{
    api_refuse(api, call, shard, STATUS_BUSY, "the leader's disk does not keep up with its puts");
}

static void dequeue(struct api *api, struct api_waiter *waiter, bool is_served)
{
    list_remove(&waiter->node);
    api->admission.bytes -= waiter->memory;
    if (list_empty(&api->admission.queue)) {
        net_timer_stop(api->options.loop, &api->admission.timer);
        api->admission.overtaken = 0;
    }
    waiter->on_dequeued(waiter, is_served);
}

static void on_put_dequeued(struct api_waiter *waiter, bool is_served)
{
    struct queued_put *put = CONTAINER_OF(waiter, struct queued_put, waiter);
    put->call->cancelled = NULL;
    if (is_served) {
        api_append(put->api, put->call, &put->request);
    } else {
        reject(put->api, put->call, put->request.shard);
    }
    free(put);
}

static void on_cancelled(struct session_call *call)
{
    struct queued_put *put = call->data;
    dequeue(put->api, &put->waiter, false);
}

/* False: the next put that is due finds no room. */
static bool resume(struct api *api, bool only_overtaken)
{
    struct api_admission *admission = &api->admission;
    while (!list_empty(&admission->queue)) {
        const struct api_waiter *put = CONTAINER_OF(admission->queue.next, struct api_waiter, node);
        uint64_t due = OVERTAKING_RATIO * (uint64_t)put->batch_bytes;
        if (only_overtaken && admission->overtaken < due) {
            break;
        }
        if (lacks_room(led_shard(api, put->shard), put->batch_bytes)) {
            return false;
        }
        admission->overtaken -= min_u64(admission->overtaken, due);
        dequeue(api, CONTAINER_OF(list_pop(&admission->queue), struct api_waiter, node), true);
    }
    return true;
}

void api_resume_puts(struct api *api)
{
    (void)resume(api, false);
}

bool api_resume_overtaken_puts(struct api *api)
{
    return resume(api, true);
}

void api_note_overtaking(struct api *api, uint64_t bytes)
{
    api->admission.overtaken += list_empty(&api->admission.queue) ? 0 : bytes;
}

static void on_timer(struct net_timer *timer);

NODISCARD static enum status check_later(struct api *api)
{
    return net_timer_start(api->options.loop, &api->admission.timer,
                           net_now_ms(api->options.loop) + CHECK_MS, on_timer);
}

/* A put is rejected just before its sender would give up, who then knows that it is not stored. */
static void on_timer(struct net_timer *timer)
{
    struct api *api = CONTAINER_OF(timer, struct api, admission.timer);
    uint64_t soon_ms = net_now_ms(api->options.loop) + 2 * (uint64_t)CHECK_MS;
    status_ignore(check_later(api), "a timer that has just fired has its room");
    struct list over; /* a reply may cancel other calls */
    list_init(&over);
    LIST_FOR_EACH_SAFE (node, &api->admission.queue) {
        const struct api_waiter *put = CONTAINER_OF(node, struct api_waiter, node);
        if (put->until_ms <= soon_ms || led_shard(api, put->shard) == NULL) {
            list_remove(node);
            list_push(&over, node);
        }
    }
    while (!list_empty(&over)) {
        struct api_waiter *put = CONTAINER_OF(list_pop(&over), struct api_waiter, node);
        dequeue(api, put, led_shard(api, put->shard) == NULL);
    }
    api_resume_puts(api);
}

uint32_t api_pace_ms(const struct api *api)
{
    uint64_t bytes = api->admission.bytes;
    return bytes > CALM_BYTES ? (uint32_t)(bytes * SHARD_PACE_MS_MAX / API_QUEUED_BYTES_MAX) : 0;
}

bool api_is_congested(const struct api *api, uint64_t commit_us)
{
    return commit_us >= SLOW_COMMIT_US && api->admission.uncommitted > CALM_BYTES;
}

/* A broker's batch counts as large as it was before that broker compressed it. */
static void count_received(struct api_admission *admission, const struct session_call *call)
{
    const struct bytes batch = call->attachment;
    struct batch_header h;
    size_t plain = batch.size;
    if (call->caller.role == RPC_ROLE_BROKER && batch_header_decode(batch, &h) == STATUS_OK &&
        batch_bytes(&h) == batch.size) {
        plain = max_u64(codec_batch_plain_bytes(&h, batch), batch.size);
    }
    admission->received_bytes += plain;
    admission->saved_bytes += plain - batch.size;
}

bool api_has_room(const struct api *api, struct shard *shard, size_t batch_bytes)
{
    return list_empty(&api->admission.queue) && !lacks_room(shard, batch_bytes);
}

enum status api_await_room(struct api *api, struct api_waiter *waiter)
{
    struct api_admission *admission = &api->admission;
    if (list_empty(&admission->queue) && check_later(api) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    waiter->until_ms = min_u64(waiter->until_ms, net_now_ms(api->options.loop) + WAIT_MS_MAX);
    list_push(&admission->queue, &waiter->node);
    admission->bytes += waiter->memory;
    admission->delayed++;
    return STATUS_OK;
}

void api_admit(struct api *api, struct session_call *call, const struct put_request *request)
{
    struct shard *shard = led_shard(api, request->shard);
    if (shard != NULL) {
        shard_prefetch_put(shard, call->attachment);
    }
    count_received(&api->admission, call);
    if (shard == NULL || api_has_room(api, shard, call->attachment.size) ||
        needs_no_room(shard, call)) {
        api_append(api, call, request);
        return;
    }
    bool fits = api->admission.bytes + memory_for(call) <= API_QUEUED_BYTES_MAX;
    struct queued_put *put = fits ? malloc(sizeof(*put) + call->attachment.size) : NULL;
    if (put != NULL) {
        *put = (struct queued_put){.waiter = {.shard = request->shard,
                                              .batch_bytes = call->attachment.size,
                                              .memory = memory_for(call),
                                              .until_ms = call->deadline_ms,
                                              .on_dequeued = on_put_dequeued},
                                   .api = api,
                                   .call = call,
                                   .request = *request};
        put->request.pace_ms = api_pace_ms(api);
    }
    if (put == NULL || api_await_room(api, &put->waiter) != STATUS_OK) {
        free(put);
        reject(api, call, request->shard);
        return;
    }
    if (call->attachment.size > 0) {
        call->attachment.data = memcpy(put->batch, call->attachment.data, call->attachment.size);
    }
    call->data = put;
    call->cancelled = on_cancelled;
}
