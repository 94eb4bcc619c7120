#include "broker/gateway/leader_call.h"

#include "base/minmax.h"
#include "broker/gateway/private.h"
#include "proto/wire/call_token.h"

static void on_stalled(struct routed_call *routed, const struct leader_reply *reply)
{
    struct leader_call *call = CONTAINER_OF(routed, struct leader_call, routed);
    call->is_left = true;
    call->done(call, reply);
}

static void on_reply(struct routed_call *routed, const struct leader_reply *reply)
{
    struct leader_call *call = CONTAINER_OF(routed, struct leader_call, routed);
    struct gateway_request *r = call->r;
    if (!call->is_left) {
        call->done(call, reply);
    }
    gateway_release(r);
}

void gateway_call_leader(struct leader_call *call, const ProtobufCMessage *message,
                         struct bytes attachment)
{
    struct gateway_request *r = call->r;
    gateway_hold(r);
    if (!gateway_is_authorized(r)) {
        on_reply(&call->routed, &(struct leader_reply){.status = STATUS_INTERNAL,
                                                       .text = status_text(STATUS_INTERNAL)});
        return;
    }
    call->routed = (struct routed_call){
        .router = &r->gateway->router,
        .arena = call->arena == NULL ? &r->arena : call->arena,
        .shard = call->shard,
        .broker = call->broker,
        .kept = call->kept,
        .method = call->method,
        .deadline_ms = call->deadline_ms == 0 ? r->deadline_ms : call->deadline_ms,
        .patience_ms = call->patience_ms,
        .any_replica = call->any_replica,
        .is_retry = call->is_retry,
        .done = on_reply,
        .stalled = call->method == RPC_PUT ? on_stalled : NULL, /* its commit needs others */
    };
    routed_call_start(&call->routed, message, attachment);
}

void leader_call_resolve(struct leader_call *call, Weir__Resolve *message, Weir__PositionType type,
                         uint64_t timestamp_ms)
{
    message->shard = call->shard;
    message->type = type;
    message->timestamp_ms = timestamp_ms;
    call->method = RPC_RESOLVE;
    gateway_call_leader(call, &message->base, (struct bytes){0});
}

enum status leader_reply_offset(const struct leader_reply *reply, uint64_t *out_offset)
{
    if (reply->status != STATUS_OK) {
        return reply->status;
    }
    Weir__Position *at = weir__position__unpack(NULL, reply->body.size, reply->body.data);
    if (at == NULL) {
        return STATUS_INTERNAL;
    }
    *out_offset = at->offset;
    weir__position__free_unpacked(at, NULL);
    return STATUS_OK;
}

void leader_call_cancel(struct leader_call *call)
{
    routed_call_cancel(&call->routed);
}

bool gateway_compress(struct gateway_request *r, const struct route_stream *stream,
                      struct bytes batch, struct buf *out)
{
    enum compress_scope scope = r->options->compression;
    const Weir__StreamAttributes *a = stream->attributes;
    enum compress_scope needed = !a->encrypted    ? COMPRESS_UNENCRYPTED
                                 : a->hides_sizes ? COMPRESS_ALL
                                                  : COMPRESS_AUTO;
    return scope >= needed && compressor_pack(&r->gateway->compressor, stream->id, batch, out);
}

/* ---- retried puts ---- */

uint64_t gateway_put_began_ms(const struct gateway_request *r)
{
    const struct invocation invocation = gateway_put_invocation(r);
    if (invocation.id.size == 0) {
        return UINT64_MAX;
    }
    uint64_t oldest_ms =
        max_u64(gateway_wall_ms(r->gateway), CALL_TOKEN_LIFE_MS) - CALL_TOKEN_LIFE_MS;
    /* A first attempt may have been overtaken by its retry, or be repeated by a proxy. */
    return invocation.is_retry ? oldest_ms : max_u64(oldest_ms, r->caller.signed_ms);
}

const struct route_shard *gateway_put_shard(const struct gateway_request *r,
                                            const struct route_stream *stream, struct hash_key key,
                                            uint32_t *cursor)
{
    uint64_t began_ms = gateway_put_began_ms(r);
    for (uint32_t i = *cursor; i < stream->shard_count; i++) {
        const struct route_shard *shard = &stream->shards[i];
        if (!shard->open && route_is_closed(shard) && shard->closed_ms >= began_ms &&
            hash_range_has(shard->range, key)) {
            *cursor = i + 1;
            return shard;
        }
    }
    return route_find(stream, key);
}

/* ---- the gateway's router ---- */

void leader_calls_open(struct gateway *g)
{
    router_init(&g->router, &(struct router_options){.loop = g->options.loop,
                                                     .route = g->options.route,
                                                     .broker = g->options.broker,
                                                     .find_exit = g->options.find_exit,
                                                     .cut_off = g->options.cut_off,
                                                     .is_silent = g->options.is_silent,
                                                     .context = g->options.context});
}
