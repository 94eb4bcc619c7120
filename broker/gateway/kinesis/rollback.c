/* Checks a client's position against the shard's log, which may have been rolled back since
 * (docs/decisions/0128-kinesis-positions-after-a-rollback.md).
 *
 *     READ the offset before it --- missing or newer ---> RESOLVE the first newer record */
#include "base/minmax.h"
#include "broker/gateway/kinesis/internal.h"

enum { LEARN_MS = 500 };

#define BEYOND_ANY_LOG ((UINT64_C(1) << 48) - 1)

static void prepare_call(struct gateway_request *r, struct position_check *check,
                         void (*done)(struct leader_call *, const struct leader_reply *))
{
    check->call = (struct leader_call){.r = r,
                                       .shard = check->shard,
                                       .deadline_ms = check->is_fresh || check->may_defer
                                                          ? gateway_now_ms(r->gateway) + LEARN_MS
                                                          : 0,
                                       .done = done,
                                       .owner = check};
}

static void send_read(struct gateway_request *r, struct position_check *check, uint64_t offset,
                      void (*done)(struct leader_call *, const struct leader_reply *))
{
    weir__read__init(&check->read);
    check->read.shard = check->shard;
    check->read.offset = offset;
    check->read.max_bytes = 1;
    check->read.uncounted = true;
    prepare_call(r, check, done);
    check->call.method = RPC_READ;
    check->call.any_replica = true;
    gateway_call_leader(&check->call, &check->read.base, (struct bytes){0});
}

static void defer_or_reject(struct gateway_request *r, struct position_check *check,
                            enum status status)
{
    if (check->may_defer) {
        check->is_deferred = true;
        check->done(r, check);
    } else {
        gateway_reject_status(r, status, NULL);
    }
}

/* A record that can no longer be read must not block those after it. */
static void on_read_failed(struct gateway_request *r, struct position_check *check,
                           enum status status)
{
    if (check->is_fresh || status == STATUS_EXPIRED || status == STATUS_CORRUPT ||
        status == STATUS_DENIED || status == STATUS_NOT_FOUND ||
        (status_is_of_key(status) && status != STATUS_KEY_UNAVAILABLE)) {
        check->done(r, check);
    } else {
        defer_or_reject(r, check, status);
    }
}

static void on_first_newer(struct leader_call *call, const struct leader_reply *reply)
{
    struct position_check *check = call->owner;
    uint64_t offset = 0;
    enum status status = leader_reply_offset(reply, &offset);
    if (status == STATUS_INVALID) {
        gateway_reject(call->r, EXCEPTION_INVALID_ARGUMENT,
                       "The position is beyond the end of shard %u, which may have been rolled "
                       "back. Read again from a timestamp.",
                       (uint32_t)check->shard);
    } else if (status != STATUS_OK) {
        defer_or_reject(call->r, check, status);
    } else {
        check->offset = min_u64(check->offset, offset);
        check->done(call->r, check);
    }
}

static void on_last_batch(struct leader_call *call, const struct leader_reply *reply)
{
    struct gateway_request *r = call->r;
    struct position_check *check = call->owner;
    struct batch_header h = {0};
    if (reply->status != STATUS_OK) {
        on_read_failed(r, check, reply->status);
        return;
    }
    bool is_found =
        reply->piece_count > 0 && batch_header_decode(reply->pieces[0], &h) == STATUS_OK;
    if (is_found && check->newest_s == 0) {
        check->newest_s = h.append_ms / 1000;
    }
    if (check->is_fresh || (is_found && h.append_ms / 1000 <= check->newest_s)) {
        check->done(r, check);
        return;
    }
    /* Only the leader can tell a rollback from a replica that lags. */
    weir__resolve__init(&check->resolve);
    check->resolve.offset = check->offset;
    prepare_call(r, check, on_first_newer);
    leader_call_resolve(&check->call, &check->resolve,
                        check->newest_s == 0 ? WEIR__POSITION_TYPE__POSITION_AT_OFFSET
                                             : WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP,
                        (check->newest_s + 1) * 1000);
}

/* The check reads nothing from the archive, whose outage must not stop readers of newer records. */
static void on_log_start(struct leader_call *call, const struct leader_reply *reply)
{
    struct position_check *check = call->owner;
    if (reply->status != STATUS_OK) {
        on_read_failed(call->r, check, reply->status);
        return;
    }
    Weir__ReadReply *message = weir__read_reply__unpack(NULL, reply->body.size, reply->body.data);
    if (message == NULL) {
        on_read_failed(call->r, check, STATUS_INTERNAL);
        return;
    }
    bool is_local = check->offset > message->log_start;
    weir__read_reply__free_unpacked(message, NULL);
    if (is_local) {
        send_read(call->r, check, check->offset - 1, on_last_batch);
    } else {
        check->done(call->r, check);
    }
}

void position_check_start(struct gateway_request *r, struct position_check *check)
{
    const struct route_stream *stream =
        route_stream(r->options->route, (uint32_t)(check->shard >> 32));
    if (check->offset == 0 || stream == NULL) {
        check->done(r, check);
    } else if (stream->attributes->archive_local_s != 0) {
        send_read(r, check, BEYOND_ANY_LOG, on_log_start);
    } else {
        send_read(r, check, check->offset - 1, on_last_batch);
    }
}
