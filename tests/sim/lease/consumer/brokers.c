/* Brokers that answer RESOLVE, READ and SUBSCRIBE, over connections of limited bandwidth. */
#include <stdlib.h>

#include "proto/net/keep.h"
#include "tests/sim/lease/consumer/sim.h"

enum { HEARTBEAT_MS = 1500 };

struct call {
    struct list node;
    struct session_request *request;
    enum rpc_method method;
    union {
        Weir__Resolve resolve;
        Weir__Read read;
        Weir__Subscribe subscribe;
        Weir__SubscribeCredit credit;
    } in;
    size_t at; /* its shard */
    int64_t credit;
    uint64_t sent_ms, replied_ms;
    bool is_answered, is_cancelled;
};

struct frame {
    struct list node;
    struct call *call; /* NULL: it has ended, and the frame only takes bandwidth */
    enum status status;
    bool more;
    uint8_t body[64];
    size_t body_size, left;
    struct buf batches;
};

/* ---- the client's side ---- */

struct session *cluster_replica(struct cluster *cluster, const struct route_shard *shard,
                                uint32_t broker, uint32_t *out_serial)
{
    struct connection *connection = &((struct host *)(void *)cluster)->connection[broker - 1];
    (void)shard;
    *out_serial = broker;
    return connection->reach == REFUSED || !sim.broker[broker - 1].alive ? NULL
                                                                         : (void *)connection;
}

const char *cluster_broker_trouble(const struct cluster *cluster, uint32_t id)
{
    (void)cluster, (void)id;
    return "";
}

uint32_t session_disk_gen(const struct session *session)
{
    (void)session;
    return 0;
}

uint64_t session_receiving_ms(const struct session *session)
{
    return ((const struct connection *)(const void *)session)->receiving_ms;
}

void *session_keep(struct session *session, struct bytes *attachment)
{
    void *copy = malloc(attachment->size + 1);
    (void)session;
    if (copy != NULL && attachment->size > 0) {
        attachment->data = memcpy(copy, attachment->data, attachment->size);
    }
    return copy;
}

enum status session_call(struct session *session, enum rpc_method method,
                         struct session_payload payload, uint32_t timeout_ms,
                         struct session_request *request,
                         void (*done)(struct session_request *request,
                                      const struct session_reply *reply))
{
    struct connection *connection = (void *)session;
    struct call *call = malloc(sizeof(*call));
    CHECK(call != NULL);
    *request = (struct session_request){
        .session = session,
        .done = done,
        .deadline = rpc_deadline_after(sim.w->now_ms, timeout_ms, connection->receiving_ms)};
    *call = (struct call){.request = request,
                          .method = method,
                          .sent_ms = sim.w->now_ms,
                          .replied_ms = sim.w->now_ms};
    memcpy(&call->in, payload.body, payload.body->descriptor->sizeof_message);
    call->at = method == RPC_SUBSCRIBE_CREDIT ? 0 : world_shard(sim.w, call->in.read.shard);
    call->credit = method == RPC_SUBSCRIBE ? (int64_t)call->in.subscribe.credit : 0;
    list_push(&connection->calls, &call->node);
    return STATUS_OK;
}

static void disown_frames(struct connection *connection, const struct call *call)
{
    LIST_FOR_EACH (node, &connection->frames) {
        struct frame *frame = CONTAINER_OF(node, struct frame, node);
        frame->call = frame->call == call ? NULL : frame->call;
    }
}

void session_cancel(struct session_request *request)
{
    struct connection *connection = (void *)request->session;
    LIST_FOR_EACH (node, &connection->calls) {
        struct call *call = CONTAINER_OF(node, struct call, node);
        if (call->request == request) {
            call->is_cancelled = true;
            disown_frames(connection, call);
        }
    }
}

static void deliver(struct connection *connection, struct call *call, const struct frame *frame)
{
    struct session_request *request = call->request;
    if (!frame->more) {
        disown_frames(connection, call);
        list_remove(&call->node);
        free(call);
    }
    request->done(request, &(struct session_reply){.status = frame->status,
                                                   .hint = "",
                                                   .more = frame->more,
                                                   .body = bytes_of(frame->body, frame->body_size),
                                                   .attachment = buf_bytes(&frame->batches)});
}

/* ---- the broker's side ---- */

static void reply(struct connection *connection, struct call *call, const ProtobufCMessage *body,
                  struct frame frame)
{
    struct frame *queued = malloc(sizeof(*queued));
    CHECK(queued != NULL);
    *queued = frame;
    queued->call = call;
    queued->body_size = body != NULL ? protobuf_c_message_pack(body, queued->body) : 0;
    queued->left = frame.batches.size;
    list_push(&connection->frames, &queued->node);
    call->is_answered = !frame.more;
    call->replied_ms = sim.w->now_ms;
}

static uint64_t base_of(size_t at, uint32_t batch)
{
    return batch < sim.log[at]->batch_count ? sim.log[at]->batch[batch].base : sim.w->track[at].end;
}

static void resolve(struct connection *connection, struct call *call)
{
    const Weir__Resolve *in = &call->in.resolve;
    const struct shard_log *log = sim.log[call->at];
    uint32_t batch = log->first_kept;
    while (batch < log->batch_count && (in->type == WEIR__POSITION_TYPE__POSITION_LATEST ||
                                        log->batch[batch].arrival_ms < in->timestamp_ms)) {
        batch++;
    }
    Weir__Position out = WEIR__POSITION__INIT;
    out.offset = max_u64(base_of(call->at, batch), in->offset);
    out.gapless = log->expired == 0 || log->item[log->expired - 1].offset < in->offset;
    reply(connection, call, &out.base, (struct frame){0});
}

static void read_batches(struct connection *connection, struct call *call, uint64_t *offset,
                         int64_t max_bytes, uint32_t wait_ms)
{
    const struct shard_log *log = sim.log[call->at];
    uint64_t end = sim.w->track[call->at].end;
    if (max_bytes > 0 && *offset < base_of(call->at, log->first_kept)) {
        reply(connection, call, NULL, (struct frame){.status = STATUS_EXPIRED});
        return;
    }
    if ((max_bytes <= 0 || (*offset >= end && !log->is_sealed)) &&
        sim.w->now_ms < call->replied_ms + wait_ms) {
        return;
    }
    struct frame frame = {0};
    for (uint32_t i = log->first_kept; i < log->batch_count && max_bytes > 0; i++) {
        const struct buf *bytes = &log->batch[i].bytes;
        if (frame.batches.size > 0 && frame.batches.size + bytes->size > (uint64_t)max_bytes) {
            break;
        }
        if (log->batch[i].end > *offset) {
            CHECK(buf_append(&frame.batches, bytes->data, bytes->size) == STATUS_OK);
            *offset = log->batch[i].end;
        }
    }
    if (frame.batches.size > 0 && !sim.w->quiet && once_in(200)) {
        frame.batches.data[between(0, frame.batches.size - 1)] ^= 1;
    }
    Weir__ReadReply out = WEIR__READ_REPLY__INIT;
    out.commit = end;
    out.behind_bytes = end - min_u64(end, *offset);
    out.ended = log->is_sealed && *offset >= end;
    frame.more = call->method == RPC_SUBSCRIBE && !out.ended;
    call->credit -= (int64_t)frame.batches.size;
    reply(connection, call, &out.base, frame);
}

static void serve(struct connection *connection, struct call *call)
{
    if (call->method == RPC_SUBSCRIBE_CREDIT) {
        LIST_FOR_EACH (node, &connection->calls) {
            struct call *other = CONTAINER_OF(node, struct call, node);
            if (other->method == RPC_SUBSCRIBE && other->in.subscribe.id == call->in.credit.id) {
                other->credit += (int64_t)call->in.credit.bytes;
            }
        }
        reply(connection, call, NULL, (struct frame){0});
    } else if (sim.w->track[call->at].gone_ms != 0) {
        reply(connection, call, NULL, (struct frame){.status = STATUS_NOT_FOUND});
    } else if (call->method == RPC_RESOLVE) {
        resolve(connection, call);
    } else if (call->method == RPC_READ) {
        read_batches(connection, call, &call->in.read.offset, call->in.read.max_bytes,
                     call->in.read.wait_ms);
    } else {
        read_batches(connection, call, &call->in.subscribe.offset, call->credit, HEARTBEAT_MS);
    }
}

/* ---- between them ---- */

static void transmit(struct connection *connection, size_t bytes)
{
    while (!list_empty(&connection->frames)) {
        struct frame *frame = CONTAINER_OF(connection->frames.next, struct frame, node);
        if (frame->left > bytes) {
            frame->left -= bytes;
            connection->receiving_ms += STEP_MS;
            return;
        }
        bytes -= frame->left;
        (void)list_pop(&connection->frames);
        if (frame->call != NULL) {
            deliver(connection, frame->call, frame);
        }
        buf_release(&frame->batches);
        free(frame);
    }
}

static bool is_overdue(const struct connection *connection, const struct call *call)
{
    struct rpc_deadline *deadline = &call->request->deadline;
    if (deadline->timeout_ms == 0 || sim.w->now_ms < deadline->at_ms) {
        return false;
    }
    rpc_deadline_extend(deadline, connection->receiving_ms);
    if (sim.w->now_ms >= deadline->at_ms && connection->host->disturbed_ms < call->sent_ms) {
        violate(sim.w, "T", "a call timed out on a sound connection");
    }
    return sim.w->now_ms >= deadline->at_ms;
}

void connection_turn(struct connection *connection)
{
    enum reach reach = sim.broker[connection->broker - 1].alive ? connection->reach : REFUSED;
    if (reach == REACHED) {
        transmit(connection, connection->host->bytes_per_step);
    } else {
        connection->host->disturbed_ms = sim.w->now_ms;
    }
    LIST_FOR_EACH_SAFE (node, &connection->calls) {
        struct call *call = CONTAINER_OF(node, struct call, node);
        enum status status = call->is_cancelled             ? STATUS_CANCELLED
                             : reach == REFUSED             ? STATUS_UNCERTAIN
                             : is_overdue(connection, call) ? STATUS_TIMEOUT
                                                            : STATUS_OK;
        if (status != STATUS_OK) {
            deliver(connection, call, &(struct frame){.status = status});
        } else if (reach == REACHED && !call->is_answered) {
            serve(connection, call);
        }
    }
    if (reach == REFUSED || !connection->host->is_running) {
        transmit(connection, SIZE_MAX);
    }
}
