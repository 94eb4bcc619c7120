/* Calls to a partition's closed links, and READ_LINK, by which a Fetch reads them. */
#include "broker/stream/api/links.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/fetch_read.h"
#include "broker/stream/shard/floor.h"
#include "proto/schema/compaction.pb-c.h"
#include "proto/schema/locate.pb-c.h"

void link_call_start(struct api *api, struct link_call *call, uint64_t shard,
                     enum rpc_method method, const ProtobufCMessage *message, uint64_t deadline_ms,
                     void (*done)(struct routed_call *call, const struct leader_reply *reply))
{
    uint64_t now_ms = net_now_ms(api->options.loop);
    call->call =
        (struct routed_call){.router = api->options.router,
                             .arena = &call->arena,
                             .shard = shard,
                             .method = method,
                             .deadline_ms = deadline_ms,
                             .patience_ms = (uint32_t)(deadline_ms - min_u64(now_ms, deadline_ms)),
                             .done = done};
    if (api->closing) {
        done(&call->call,
             &(struct leader_reply){.status = STATUS_CLOSING, .text = status_text(STATUS_CLOSING)});
    } else {
        routed_call_start(&call->call, message, (struct bytes){0});
    }
}

/* ---- the first offset ---- */

enum { CLOSED_FIRST_EVERY_MS = 10 * 1000 };

struct first_asking {
    struct link_call call;
    struct api *api;
    uint64_t open_shard;
    Weir__Locate message;
};

static void on_closed_first(struct routed_call *call, const struct leader_reply *reply)
{
    struct first_asking *a = CONTAINER_OF(call, struct first_asking, call.call);
    const Weir__Location *first =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__location__descriptor, call->arena)
            : NULL;
    struct shard *shard = first == NULL ? NULL : shards_find(a->api->options.shards, a->open_shard);
    if (shard != NULL) {
        shard->closed_first = first->ordinal;
    }
    arena_release(&a->call.arena);
    free(a);
}

static void ask_closed_first(struct api *api, struct shard *shard,
                             const struct kafka_link *previous)
{
    uint64_t now_ms = net_now_ms(api->options.loop);
    struct first_asking *a = now_ms < shard->closed_first_due_ms ? NULL : malloc(sizeof(*a));
    if (a == NULL) {
        return;
    }
    shard->closed_first_due_ms = now_ms + CLOSED_FIRST_EVERY_MS;
    *a = (struct first_asking){.api = api, .open_shard = shard->id, .message = WEIR__LOCATE__INIT};
    a->message.shard = link_shard_id(shard->id, previous);
    a->message.by = WEIR__LOCATE__BY__FIRST;
    link_call_start(api, &a->call, a->message.shard, RPC_LOCATE, &a->message.base,
                    shard->closed_first_due_ms, on_closed_first);
}

uint64_t links_first_offset(struct api *api, struct shard *shard, const struct kafka_link *link,
                            uint64_t first_ordinal)
{
    uint64_t first = kafka_link_offset(link, first_ordinal);
    if (link->index == 0 || !ordinal_is_first_ever(first_ordinal)) {
        return first;
    }
    const struct route_stream *stream =
        route_stream(api->options.route, (uint32_t)(shard->id >> 32));
    struct kafka_link later, earlier;
    if (route_link_of(stream, shard->id, &later)) {
        for (; route_previous_link(stream, &later, &earlier); later = earlier) {
            first = earlier.first_offset;
            ask_closed_first(api, shard, &earlier); /* only the newest, which asks the others */
        }
    }
    return max_u64(first, min_u64(shard->closed_first, link->first_offset));
}

/* ---- READ_LINK ---- */

struct link_reading {
    struct api *api;
    struct session_call *call;
    struct fetch_item item;
    Weir__CompactedLink reply; /* empty unless it is for compaction */
};

static void on_link_read(struct fetch_item *item, const struct fetch_result *result)
{
    struct link_reading *reading = CONTAINER_OF(item, struct link_reading, item);
    const struct stored_batches *batches = &result->batches;
    struct shard *shard =
        result->status == STATUS_OK ? shards_find(reading->api->options.shards, item->shard) : NULL;
    if (shard == NULL || item->ordinal < shard_deleted_ordinal(shard)) {
        enum status status = result->status != STATUS_OK ? result->status
                             : shard == NULL             ? STATUS_NOT_LEADER
                                                         : STATUS_EXPIRED;
        api_refuse(reading->api, reading->call, item->shard, status, status_text(status));
        free(reading);
        return;
    }
    struct stored_batches rest = *batches;
    struct batch_header h, last = {0};
    for (struct bytes payload; stored_batches_next(&rest, &h, &payload);) {
        last = h;
    }
    shard_note_read(shard, &last);
    bool is_kept = batches->first.size > 0;
    session_reply(reading->call,
                  (struct session_payload){.body = &reading->reply.base,
                                           .pieces = is_kept ? &batches->first : batches->more,
                                           .piece_count = is_kept ? 1 : batches->more_count});
    free(reading);
}

void api_read_link(struct api *api, struct session_call *call)
{
    Weir__ReadLink *in = weir__read_link__unpack(NULL, call->body.size, call->body.data);
    if (in == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "READ_LINK: the message cannot be decoded");
        return;
    }
    const struct shard *shard = api_shard(api, call, in->shard);
    Weir__CompactedLink reply = WEIR__COMPACTED_LINK__INIT;
    reply.ordinal_end = shard != NULL && in->for_compaction ? shard->compacted_ordinal : 0;
    if (shard != NULL && in->for_compaction &&
        (in->max_bytes == 0 || in->ordinal >= reply.ordinal_end)) {
        session_reply(call, (struct session_payload){.body = &reply.base});
    } else if (shard != NULL) {
        struct link_reading *reading = malloc(sizeof(*reading));
        if (reading != NULL) {
            *reading = (struct link_reading){.api = api,
                                             .call = call,
                                             .item = {.shard = in->shard, .ordinal = in->ordinal},
                                             .reply = reply};
        }
        const struct fetch_place place = {in->shard, min_u64(in->ordinal, INT64_MAX)};
        uint32_t max_bytes = (uint32_t)min_u64(in->max_bytes, API_READ_BYTES_MAX);
        if (reading == NULL ||
            !fetch_read_start(api, &reading->item, place, max_bytes, on_link_read)) {
            api_refuse(api, call, in->shard, STATUS_BUSY, "too many reads are under way");
            free(reading);
        }
    }
    weir__read_link__free_unpacked(in, NULL);
}
