/* A lane's calls to a shard's replicas. The lane waits while the client's loop makes them. */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "lib/archive/wire.h"
#include "proto/schema/data.pb-c.h"

enum { DIAL_MS = 1000, DIAL_LOOK_MS = 20 };

struct replica_call {
    struct net_mail mail;
    struct net_timer timer;
    struct session_request request;
    struct waiter waiter;
    struct weir_client *client;
    uint64_t shard, until_ms;
    uint32_t replica;
    enum rpc_method method;
    const ProtobufCMessage *body;
    struct buf *reply, *attachment; /* appended to; NULL: not wanted */
};

static void finish(struct replica_call *call, enum status status, const char *text)
{
    struct weir_error error;
    (void)handle_error(&error, status, "%s", text);
    waiter_wake(&call->waiter, NULL, &error);
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct replica_call *call = CONTAINER_OF(request, struct replica_call, request);
    struct buf *to = call->reply != NULL ? call->reply : call->attachment;
    struct bytes part = call->reply != NULL ? reply->body : reply->attachment;
    if (reply->status != STATUS_OK) {
        finish(call, reply->status, reply->error.text);
    } else {
        finish(call, buf_append(to, part.data, part.size), "out of memory");
    }
}

/* 0: there is none. */
static uint32_t broker_of(const struct route_shard *row, uint32_t replica)
{
    if (row == NULL || replica > row->config.count) {
        return 0;
    }
    return replica == ARCHIVE_LEADER ? row->leader_broker : row->config.broker[replica - 1];
}

static void on_timer(struct net_timer *timer)
{
    struct replica_call *call = CONTAINER_OF(timer, struct replica_call, timer);
    struct cluster *cluster = call->client->cluster;
    const struct route_shard *row = route_shard(cluster_metadata(cluster), call->shard);
    uint32_t serial, broker = broker_of(row, call->replica);
    bool is_leader = call->replica == ARCHIVE_LEADER;
    uint64_t now_ms = net_now_ms(call->client->loop);
    struct session *session = broker == 0 ? NULL : cluster_replica(cluster, row, broker, &serial);
    call->until_ms = call->until_ms != 0 ? call->until_ms : now_ms + DIAL_MS;
    if (session != NULL) {
        enum status status =
            session_call(session, call->method, (struct session_payload){.body = call->body},
                         CALL_MS, &call->request, on_reply);
        if (status != STATUS_OK) {
            finish(call, status, status_text(status));
        }
    } else if (broker == 0) {
        finish(call, STATUS_UNAVAILABLE,
               is_leader ? "the shard has no leader" : "the shard lacks a replica");
    } else if (cluster_broker_trouble(cluster, broker)[0] != '\0' || now_ms >= call->until_ms ||
               net_timer_start(call->client->loop, timer, now_ms + DIAL_LOOK_MS, on_timer) !=
                   STATUS_OK) {
        finish(call, STATUS_UNAVAILABLE,
               is_leader ? "the shard's leader cannot be reached" : "a replica cannot be reached");
    }
}

static void on_mail(struct net_mail *mail)
{
    on_timer(&CONTAINER_OF(mail, struct replica_call, mail)->timer);
}

/* What a broker lacks or cannot read is not what the jobs mean by these statuses. */
static enum status call_replica(struct lane *lane, struct replica_call *call, struct error *error)
{
    struct weir_error why = {0};
    call->client = lane->worker->client;
    call->mail.run = on_mail;
    waiter_init(&call->waiter);
    net_mailbox_send(call->client->mailbox, &call->mail);
    enum status status = (enum status)waiter_wait(&call->waiter, NULL, &why);
    lane->was_denied = lane->was_denied || status == STATUS_DENIED;
    status = status == STATUS_NOT_FOUND || status == STATUS_CORRUPT ? STATUS_UNAVAILABLE
             : status == STATUS_DENIED                              ? STATUS_IO
                                                                    : status;
    return status == STATUS_OK ? status : error_set(error, status, "%s", why.text);
}

static enum status fetch(void *context, uint64_t shard, uint32_t replica, uint64_t offset,
                         uint32_t max_bytes, struct buf *out, struct error *error)
{
    Weir__Read read = WEIR__READ__INIT;
    read.shard = shard;
    read.offset = offset;
    read.max_bytes = max_bytes;
    read.is_encrypted_upload = ((const struct lane *)context)->job_is_encrypted;
    struct replica_call call = {.shard = shard,
                                .replica = replica,
                                .method = RPC_ARCHIVE_FETCH,
                                .body = &read.base,
                                .attachment = out};
    return call_replica(context, &call, error);
}

/* A fetch beyond the end returns no batches. */
static enum status extent(void *context, uint64_t shard, uint32_t replica,
                          struct archive_range *out, struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    Weir__Read read = WEIR__READ__INIT;
    read.shard = shard;
    read.offset = BATCH_OFFSET_MAX;
    struct replica_call call = {.shard = shard,
                                .replica = replica,
                                .method = RPC_ARCHIVE_FETCH,
                                .body = &read.base,
                                .reply = &body};
    enum status status = call_replica(context, &call, error);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__ReadReply *reply = weir__read_reply__unpack(NULL, body.size, body.data);
    if (reply == NULL) {
        return error_set(error, STATUS_INTERNAL, "a broker's reply cannot be decoded");
    }
    *out = (struct archive_range){.begin = reply->log_start, .end = reply->commit};
    weir__read_reply__free_unpacked(reply, NULL);
    return STATUS_OK;
}

static enum status tell(void *context, const struct archive_row *row,
                        const struct archive_tip *probe, struct archive_log *out,
                        struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(buf_release) struct buf reply = {0};
    uint64_t gaps[2 * ARCHIVE_RANGES_MAX];
    Weir__ArchiveTell message = WEIR__ARCHIVE_TELL__INIT;
    message.shard = row->shard;
    message.since_ms = row->since_ms;
    message.tip = archive_tip_message(probe != NULL ? probe : &row->tip, &arena);
    message.first = row->first.offset;
    message.first_ordinal = row->first.ordinal;
    message.gaps = gaps;
    message.n_gaps = archive_row_gaps(row, gaps);
    message.is_probe = probe != NULL || row->chain_ms == 0;
    struct replica_call call = {
        .shard = row->shard, .method = RPC_ARCHIVE_TELL, .body = &message.base, .reply = &reply};
    enum status status = message.tip == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                             : call_replica(context, &call, error);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__ArchiveLog *log = weir__archive_log__unpack(NULL, reply.size, reply.data);
    if (log == NULL) {
        return error_set(error, STATUS_INTERNAL, "a broker's reply cannot be decoded");
    }
    *out = (struct archive_log){.start = archive_tip_read(log->start),
                                .commit = log->commit,
                                .pending_bytes = log->pending_bytes,
                                .seal_end = log->seal_end,
                                .floor = log->floor,
                                .awaited_end = log->awaited_end,
                                .deleted_end = log->deleted_end,
                                .deleted_ordinal = log->deleted_ordinal,
                                .generation = log->generation,
                                .has_tip = log->has_tip,
                                .frozen_by = log->frozen_by,
                                .epoch = log->epoch,
                                .last_ms = log->last_ms};
    weir__archive_log__free_unpacked(log, NULL);
    return STATUS_OK;
}

void brokers_connect(struct archive_io *io)
{
    io->fetch = fetch;
    io->extent = extent;
    io->tell = tell;
}
