#include "apps/topics/enqueue/enqueue.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_transfer.pb-c.h"

enum {
    CALL_MESSAGES_MAX = 1000,
    CALL_BYTES = 1024 * 1024, /* unless one message is larger */
    MESSAGE_OVERHEAD_BYTES = 320,
    CALL_MS = 10 * 1000, /* a broker gives up after 8 s, and says why */
    PAUSE_MS_MIN = 10,
    PAUSE_MS_MAX = 2000,
    ID_BYTES = 16,
    HINTS = 1 << 16,
};

/* Queues that have failed get a part of the calls only, so that they hold up no other. */
enum { LANE_FIRST, LANE_RETRY, LANES };
static const uint32_t lane_calls_max[LANES] = {2048, 512};

struct enqueuer {
    struct cluster *cluster;
    struct net_loop *loop;
    struct net_turn turn;
    struct cluster_watcher watcher;
    struct list ready[LANES], calling;
    uint32_t calls[LANES];
    size_t jobs;
    bool is_closed;
    struct arena scratch;
    uint32_t hints[HINTS]; /* by the hash of a queue's ARN: the broker that leads it */
};

struct enqueue_job {
    struct list node;
    struct enqueuer *enqueuer;
    struct enqueue_batch *batch; /* NULL: cancelled */
    struct session_request request;
    struct net_timer pause;
    size_t done, count; /* messages before the call, and in it */
    uint32_t *hint;
    uint32_t broker, lane, pause_ms;
    bool is_calling, has_rejected;
    uint8_t id[SHA256_BYTES]; /* its source; without one, its token */
};

static void free_if_unused(struct enqueuer *e)
{
    if (e->is_closed && e->jobs == 0) {
        arena_release(&e->scratch);
        free(e);
    }
}

static void job_free(struct enqueue_job *job)
{
    net_timer_stop(job->enqueuer->loop, &job->pause);
    list_remove(&job->node);
    job->enqueuer->jobs--;
    free(job);
}

static void make_ready(struct enqueue_job *job, uint32_t lane)
{
    job->lane = lane;
    list_push(&job->enqueuer->ready[lane], &job->node);
    net_turn_schedule(job->enqueuer->loop, &job->enqueuer->turn);
}

static void on_pause_timer(struct net_timer *timer)
{
    make_ready(CONTAINER_OF(timer, struct enqueue_job, pause), LANE_RETRY);
}

/* The reason for a rejection stays. */
static void set_trouble(struct enqueue_job *job, const char *text)
{
    if (!job->has_rejected) {
        (void)snprintf(job->batch->trouble, sizeof(job->batch->trouble), "%s", text);
    }
}

static void retry(struct enqueue_job *job, const char *why)
{
    struct enqueuer *e = job->enqueuer;
    set_trouble(job, why);
    *job->hint = 0;
    struct enqueue_batch *batch = job->batch;
    if (batch->on_failed != NULL && job->done == 0) {
        enqueue_cancel(batch);
        batch->on_failed(batch);
        return;
    }
    job->pause_ms =
        (uint32_t)min_u64(max_u64(job->pause_ms * UINT64_C(2), PAUSE_MS_MIN), PAUSE_MS_MAX);
    uint64_t pause_ms = job->pause_ms / 2 + rng_next(cluster_rng(e->cluster)) % job->pause_ms;
    if (net_timer_start(e->loop, &job->pause, net_now_ms(e->loop) + pause_ms, on_pause_timer) !=
        STATUS_OK) {
        make_ready(job, LANE_RETRY);
    }
}

static void reject(struct enqueue_job *job, size_t index, const char *why)
{
    set_trouble(job, why);
    job->has_rejected = true;
    job->batch->messages[job->done + index].rejected = true;
}

/* The messages of the call are settled. */
static void go_on(struct enqueue_job *job)
{
    struct enqueue_batch *batch = job->batch;
    set_trouble(job, "");
    job->pause_ms = 0;
    job->done += job->count;
    if (job->done < batch->count) {
        make_ready(job, LANE_FIRST);
        return;
    }
    batch->job = NULL;
    job_free(job);
    batch->on_done(batch);
}

static void reject_all(struct enqueue_job *job, const char *why)
{
    for (size_t i = 0; i < job->count; i++) {
        reject(job, i, why);
    }
    go_on(job);
}

static void take_results(struct enqueue_job *job, const Weir__QueueTransferReply *reply)
{
    if (reply->rejection[0] != '\0') {
        reject_all(job, reply->rejection);
        return;
    }
    for (size_t i = 0; i < reply->n_rejected; i++) {
        if (reply->rejected[i] < job->count) {
            reject(job, reply->rejected[i], reply->reason);
        }
    }
    *job->hint = reply->leader;
    go_on(job);
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct enqueue_job *job = CONTAINER_OF(request, struct enqueue_job, request);
    struct enqueuer *e = job->enqueuer;
    job->is_calling = false;
    list_remove(&job->node);
    e->calls[job->lane]--;
    if (!list_empty(&e->ready[job->lane])) {
        net_turn_schedule(e->loop, &e->turn);
    }
    if (job->batch == NULL) {
        job_free(job);
        free_if_unused(e);
        return;
    }
    arena_reuse(&e->scratch);
    const Weir__QueueTransferReply *message =
        reply->status != STATUS_OK ? NULL
                                   : weir__queue_transfer_reply__unpack(
                                         IN_ARENA(&e->scratch), reply->body.size, reply->body.data);
    if (message != NULL) {
        take_results(job, message);
    } else {
        retry(job, reply->status != STATUS_OK ? reply->error.text : "the reply cannot be decoded");
    }
}

/* Messages of protobuf-c have no const. */
static void *unconst(const void *pointer)
{
    return (void *)(uintptr_t)pointer;
}

/* Returns its size. */
static size_t fill_entry(struct arena *arena, const struct enqueue_message *message,
                         Weir__QueueSend__Entry *entry)
{
    Weir__QueueMetadata metadata = WEIR__QUEUE_METADATA__INIT;
    metadata.attributes = message->attributes;
    metadata.n_attributes = message->attribute_count;
    metadata.trace_header = unconst(message->trace_header);
    weir__queue_send__entry__init(entry);
    entry->number = message->number;
    entry->logged_ms = message->arrival_ms;
    entry->body = (ProtobufCBinaryData){message->body.size, unconst(message->body.data)};
    entry->group = unconst(message->group);
    entry->deduplication_id = unconst(message->deduplication_id);
    size_t size = weir__queue_metadata__get_packed_size(&metadata);
    uint8_t *packed = size == 0 ? NULL : arena_take_bytes(arena, size);
    if (packed != NULL) {
        entry->metadata =
            (ProtobufCBinaryData){weir__queue_metadata__pack(&metadata, packed), packed};
    }
    return entry->body.len + entry->metadata.len + MESSAGE_OVERHEAD_BYTES;
}

/* The same messages in every attempt. False: out of memory. */
static bool fill_entries(struct enqueue_job *job, Weir__QueueSend *send)
{
    struct arena *arena = &job->enqueuer->scratch;
    size_t most = min_u64(job->batch->count - job->done, CALL_MESSAGES_MAX), bytes = 0;
    arena_reuse(arena);
    Weir__QueueSend__Entry *entries = arena_take(arena, most * sizeof(*entries));
    send->entries = arena_take(arena, most * sizeof(Weir__QueueSend__Entry *));
    for (size_t i = 0; entries != NULL && send->entries != NULL && i < most; i++) {
        bytes += fill_entry(arena, &job->batch->messages[job->done + i], &entries[i]);
        if (i > 0 && bytes > CALL_BYTES) {
            break;
        }
        send->entries[send->n_entries++] = &entries[i];
    }
    job->count = send->n_entries;
    return !arena->failed;
}

/* The queue's leader if it is known, else any living broker. NULL: none is connected. */
static struct session *choose_broker(struct enqueue_job *job)
{
    struct cluster *cluster = job->enqueuer->cluster;
    const struct route *route = cluster_metadata(cluster);
    uint32_t count = cluster_is_closing(cluster) ? 0 : route_broker_count(route), serial;
    uint64_t first = rng_next(cluster_rng(cluster)) >> 1;
    for (uint32_t i = 0; count > 0 && i <= count; i++) {
        const struct route_broker *broker =
            i == 0 ? route_broker(route, *job->hint)
                   : route_broker_at(route, (uint32_t)((first + i) % count));
        struct session *session =
            broker != NULL && broker->alive ? cluster_broker(cluster, broker->id, &serial) : NULL;
        if (session != NULL) {
            job->broker = broker->id;
            return session;
        }
    }
    return NULL;
}

static void call(struct enqueue_job *job)
{
    const struct enqueue_batch *batch = job->batch;
    uint8_t token[ID_BYTES];
    Weir__QueueSend send = WEIR__QUEUE_SEND__INIT;
    if (batch->source.shard != 0) {
        send.source = (ProtobufCBinaryData){ID_BYTES, job->id};
    } else {
        put_u64(token, get_u64(job->id));
        put_u64(token + 8, get_u64(job->id + 8) + job->done);
        send.token = (ProtobufCBinaryData){ID_BYTES, token};
    }
    Weir__QueueTransfer message = WEIR__QUEUE_TRANSFER__INIT;
    message.queue_arn = unconst(batch->queue_arn);
    message.topic_arn = unconst(batch->topic_arn);
    message.revision = batch->revision;
    message.may_send = batch->may_send;
    message.send = &send;
    struct session *session = choose_broker(job);
    enum status status = session == NULL            ? STATUS_UNAVAILABLE
                         : fill_entries(job, &send) ? STATUS_OK
                                                    : STATUS_NO_MEMORY;
    if (status == STATUS_OK) {
        status = session_call(session, RPC_QUEUE_TRANSFER,
                              (struct session_payload){.body = &message.base}, CALL_MS,
                              &job->request, on_reply);
    }
    if (status == STATUS_OK) {
        job->is_calling = true;
        job->enqueuer->calls[job->lane]++;
        list_push(&job->enqueuer->calling, &job->node);
    } else if (status == STATUS_TOO_LARGE) {
        reject_all(job, "the message is larger than any queue takes");
    } else {
        retry(job, session == NULL ? "no broker can be reached" : status_text(status));
    }
}

static void on_turn(struct net_turn *turn)
{
    struct enqueuer *e = CONTAINER_OF(turn, struct enqueuer, turn);
    for (uint32_t lane = 0; lane < LANES; lane++) {
        for (size_t left = e->jobs;
             left > 0 && e->calls[lane] < lane_calls_max[lane] && !list_empty(&e->ready[lane]);
             left--) {
            call(CONTAINER_OF(list_pop(&e->ready[lane]), struct enqueue_job, node));
        }
    }
}

/* A frozen broker keeps its connections, and would keep its calls until they time out. */
static void on_cluster_change(struct cluster_watcher *watcher)
{
    struct enqueuer *e = CONTAINER_OF(watcher, struct enqueuer, watcher);
    const struct route *route = cluster_metadata(e->cluster);
    LIST_FOR_EACH_SAFE (node, &e->calling) {
        struct enqueue_job *job = CONTAINER_OF(node, struct enqueue_job, node);
        const struct route_broker *broker = route_broker(route, job->broker);
        if (broker == NULL || !broker->alive) {
            list_remove(node);
            session_cancel(&job->request);
        }
    }
}

/* Queues store it, so it must never change. */
static void name_source(const struct enqueue_source *source, uint8_t out[SHA256_BYTES])
{
    uint8_t text[sizeof(source->subscription) + 16];
    memcpy(text, source->subscription, sizeof(source->subscription));
    put_u64(text + sizeof(source->subscription), source->shard);
    put_u64(text + sizeof(source->subscription) + 8, source->replay);
    sha256_of(bytes_of(text, sizeof(text)), out);
}

enum status enqueue_start(struct enqueuer *e, struct enqueue_batch *batch)
{
    CHECK(!e->is_closed && batch->job == NULL && batch->count > 0);
    struct enqueue_job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return STATUS_NO_MEMORY;
    }
    job->enqueuer = e;
    job->batch = batch;
    job->hint = &e->hints[crc32c(0, batch->queue_arn, strlen(batch->queue_arn)) % HINTS];
    if (batch->source.shard != 0) {
        name_source(&batch->source, job->id);
    } else {
        put_u64(job->id, rng_next(cluster_rng(e->cluster)));
        put_u64(job->id + 8, rng_next(cluster_rng(e->cluster)));
    }
    batch->job = job;
    e->jobs++;
    make_ready(job, batch->is_retry ? LANE_RETRY : LANE_FIRST);
    return STATUS_OK;
}

void enqueue_cancel(struct enqueue_batch *batch)
{
    struct enqueue_job *job = batch->job;
    batch->job = NULL;
    if (job != NULL && job->is_calling) {
        job->batch = NULL; /* its reply frees it */
    } else if (job != NULL) {
        job_free(job);
    }
}

struct enqueuer *enqueuer_open(struct cluster *cluster)
{
    struct enqueuer *e = calloc(1, sizeof(*e));
    if (e == NULL) {
        return NULL;
    }
    e->cluster = cluster;
    e->loop = cluster_loop(cluster);
    e->watcher.changed = on_cluster_change;
    list_init(&e->ready[LANE_FIRST]);
    list_init(&e->ready[LANE_RETRY]);
    list_init(&e->calling);
    net_turn_init(&e->turn, on_turn);
    cluster_watch(cluster, &e->watcher);
    return e;
}

void enqueuer_close(struct enqueuer *e)
{
    if (e == NULL) {
        return;
    }
    CHECK(e->jobs == (size_t)e->calls[LANE_FIRST] + e->calls[LANE_RETRY]);
    cluster_unwatch(&e->watcher);
    net_turn_cancel(&e->turn);
    e->is_closed = true;
    free_if_unused(e);
}
