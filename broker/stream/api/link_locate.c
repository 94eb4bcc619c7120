/* LOCATE in a partition that was split. The shard is searched in its own ordinals and epochs
 * (locate.c). Where the answer may lie further back, the link before it gets the same request. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/links.h"
#include "proto/schema/locate.pb-c.h"

enum { CHAIN_PATIENCE_MS = 25 * 1000 };

struct chain_locating {
    struct api *api;
    struct session_call *call;
    struct kafka_link link;
    Weir__Locate request; /* only its numbers are valid */
    Weir__Location own;
    uint8_t body[64]; /* six numbers */
    struct session_call in_shard;
    struct link_call previous;
};

#define LOCATE_BY(name) WEIR__LOCATE__BY__##name

static void end_locating(struct chain_locating *l, const Weir__Location *location)
{
    if (location != NULL) {
        session_reply(l->call, (struct session_payload){.body = &location->base});
    }
    arena_release(&l->previous.arena);
    free(l);
}

static bool is_earlier_epoch(const struct chain_locating *l)
{
    return l->request.by == LOCATE_BY(EPOCH_END) && l->link.index > 0 &&
           l->request.value <= l->link.epochs_before;
}

/* `own` is still in the shard's ordinals. */
static bool needs_previous(const struct chain_locating *l, const Weir__Location *own)
{
    switch ((int)l->request.by) {
    case LOCATE_BY(FIRST):
        return ordinal_is_first_ever(own->ordinal);
    case LOCATE_BY(ORDINAL):
        return l->request.value < l->link.first_offset;
    case LOCATE_BY(ARRIVAL):
    case LOCATE_BY(CREATED):
    case LOCATE_BY(CREATED_MAX):
        return true;
    default:
        return is_earlier_epoch(l);
    }
}

static bool is_better(const struct chain_locating *l, const Weir__Location *earlier)
{
    if (l->request.by == LOCATE_BY(CREATED_MAX)) {
        return earlier->found && (!l->own.found || earlier->created_ms >= l->own.created_ms);
    }
    return earlier->found || l->request.by == LOCATE_BY(FIRST);
}

static void on_previous(struct routed_call *call, const struct leader_reply *reply)
{
    struct chain_locating *l = CONTAINER_OF(call, struct chain_locating, previous.call);
    const Weir__Location *earlier =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__location__descriptor, call->arena)
            : NULL;
    if (earlier == NULL && reply->status != STATUS_NOT_FOUND) {
        /* Not with that status: NOT_LEADER, for example, would be taken for this shard's. */
        session_reply_error(l->call, STATUS_UNAVAILABLE, NULL,
                            "shard %u, which had this partition before a split: %s",
                            (uint32_t)call->shard,
                            reply->status == STATUS_OK ? "a malformed reply" : reply->text);
        end_locating(l, NULL);
    } else {
        end_locating(l, earlier != NULL && is_better(l, earlier) ? earlier : &l->own);
    }
}

static void on_own(struct session_call *call, const struct session_payload *payload,
                   const struct error *error, const char *hint)
{
    struct chain_locating *l = CONTAINER_OF(call, struct chain_locating, in_shard);
    if (error != NULL) {
        session_reply_error(l->call, error->status, hint, "%s", error->text);
        end_locating(l, NULL);
        return;
    }
    const Weir__Location *own = (const Weir__Location *)payload->body;
    l->own = *own;
    l->own.shard = l->request.shard;
    l->own.ordinal = kafka_link_offset(&l->link, own->ordinal);
    l->own.epoch = kafka_link_epoch(&l->link, own->epoch);
    if (is_earlier_epoch(l)) { /* the answer if the earlier links have expired */
        l->own.found = true;
        l->own.ordinal = l->link.first_offset;
        l->own.epoch = (uint32_t)l->request.value;
    }
    const struct route_stream *stream =
        route_stream(l->api->options.route, (uint32_t)(l->request.shard >> 32));
    struct kafka_link link, previous;
    if (!needs_previous(l, own) || !route_link_of(stream, l->request.shard, &link) ||
        !route_previous_link(stream, &link, &previous)) {
        end_locating(l, &l->own);
        return;
    }
    l->request.shard = link_shard_id(l->request.shard, &previous);
    l->request.checks_epoch = false;
    link_call_start(l->api, &l->previous, l->request.shard, RPC_LOCATE, &l->request.base,
                    l->in_shard.deadline_ms, on_previous);
}

static void locate_in_chain(struct chain_locating *l)
{
    Weir__Locate own = l->request;
    if (is_earlier_epoch(l)) {
        own.by = LOCATE_BY(NEXT); /* only to see that this broker leads */
    } else if (own.by == LOCATE_BY(EPOCH_END)) {
        own.value -= l->link.epochs_before;
    } else if (own.by == LOCATE_BY(ORDINAL)) {
        own.value = kafka_link_ordinal(&l->link, own.value);
    }
    uint64_t latest_ms = net_now_ms(l->api->options.loop) + CHAIN_PATIENCE_MS;
    l->in_shard =
        (struct session_call){.caller = l->call->caller,
                              .method = RPC_LOCATE,
                              .body = bytes_of(l->body, weir__locate__pack(&own, l->body)),
                              .deadline_ms = min_u64(l->call->deadline_ms, latest_ms),
                              .local = on_own};
    api_locate_in_shard(l->api, &l->in_shard);
}

void api_locate(struct api *api, struct session_call *call)
{
    Weir__Locate *in = weir__locate__unpack(NULL, call->body.size, call->body.data);
    const uint64_t id = in == NULL ? 0 : in->shard;
    const struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, id);
    struct kafka_link link;
    bool is_link = in != NULL && shard != NULL &&
                   route_link_of(route_stream(api->options.route, (uint32_t)(id >> 32)), id, &link);
    struct chain_locating *l = NULL;
    if (is_link && kafka_link_is_last(&link) && shard->sealed && in->by != LOCATE_BY(FIRST)) {
        api_refuse(api, call, id, STATUS_NOT_LEADER,
                   "the shard was split, and a child may have more");
    } else if (!is_link || (link.index == 0 && kafka_link_is_last(&link))) {
        api_locate_in_shard(api, call);
    } else if ((l = malloc(sizeof(*l))) == NULL) {
        api_refuse(api, call, id, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
    } else {
        *l = (struct chain_locating){.api = api, .call = call, .link = link, .request = *in};
        l->request.base = (ProtobufCMessage){.descriptor = &weir__locate__descriptor};
        locate_in_chain(l);
    }
    weir__locate__free_unpacked(in, NULL);
}
