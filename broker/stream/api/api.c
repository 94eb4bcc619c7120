#include "broker/stream/api/api.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/stream_name.h"
#include "broker/stream/api/internal.h"

struct api *api_new(const struct api_options *options)
{
    struct api *api = calloc(1, sizeof(*api));
    if (api == NULL) {
        return NULL;
    }
    api->options = *options;
    list_init(&api->admission.queue);
    list_init(&api->paused_writers);
    list_init(&api->reads_queued);
    list_init(&api->reads_paced);
    list_init(&api->subscriptions);
    list_init(&api->partitions.fetches);
    list_init(&api->partitions.pausing);
    list_init(&api->partitions.finished);
    workers_init(&api->workers, options->loop);
    api->limits = limits_new();
    api->loads = loads_new();
    api->slots = slots_new();
    if (api->limits == NULL || api->loads == NULL || api->slots == NULL) {
        api_free(api);
        return NULL;
    }
    return api;
}

void api_close(struct api *api)
{
    api->closing = true;
    api_resume_puts(api); /* they are rejected */
    api_resume_writers(api);
    api_end_subscriptions(api);
    api_refuse_queued(api);
    workers_close(&api->workers);
    api_close_partitions(api);
}

void api_free(struct api *api)
{
    if (api == NULL) {
        return;
    }
    while (api->free_puts != NULL) {
        struct pending_put *p = api->free_puts;
        api->free_puts = p->next;
        free(p);
    }
    api_free_reads(api);
    idmap_clear(&api->partitions.kept);
    limits_free(api->limits);
    loads_free(api->loads);
    hot_keys_release(&api->hot_keys);
    slots_free(api->slots);
    batch_builder_release(&api->kept);
    coder_release(&api->coder);
    kafka_coder_release(&api->kafka_coder);
    batch_builder_release(&api->converting);
    buf_release(&api->converted);
    buf_release(&api->base.chunk.plain);
    buf_release(&api->base.batches);
    buf_release(&api->base.hidden);
    buf_release(&api->converting_details);
    free(api);
}

/* Who leads: what the replica heard from its leader, unless the metadata knows a later epoch. */
static const char *leader_name(const struct api *api, uint64_t id)
{
    const struct route *route = api->options.route;
    const struct route_shard *row = route_shard(route, id);
    const struct shard *shard = shards_find(api->options.shards, id);
    uint32_t broker = row == NULL ? 0 : row->leader_broker;
    if (shard != NULL) {
        struct replica_view view;
        replica_view(shard->replica, &view);
        if (view.leader.broker != 0 && (row == NULL || view.epoch >= row->epoch)) {
            broker = view.leader.broker;
        }
    }
    const struct route_broker *leader =
        broker == api->options.broker ? NULL : route_broker(route, broker);
    return leader == NULL ? "" : leader->name;
}

/* When to ask again; NULL: the caller may choose. */
static const char *wait_hint(enum status status)
{
    switch ((unsigned)status) {
    case STATUS_BUSY:
        return "wait-20";
    case STATUS_THROTTLED:
        return "wait-100";
    case STATUS_DISK_FULL:
        return "wait-1000";
    default:
        return NULL;
    }
}

void api_refuse(struct api *api, struct session_call *call, uint64_t shard, enum status status,
                const char *text)
{
    bool elsewhere = status == STATUS_NOT_LEADER || status == STATUS_UNCERTAIN ||
                     status == STATUS_NO_QUORUM || status == STATUS_IO ||
                     status == STATUS_CORRUPT || status == STATUS_UNAVAILABLE;
    const char *hint = elsewhere ? leader_name(api, shard) : wait_hint(status);
    session_reply_error(call, status, hint, "%s", text);
}

struct shard *api_shard(struct api *api, struct session_call *call, uint64_t id)
{
    if (api->closing) {
        session_reply_error(call, STATUS_CLOSING, NULL, "broker-%u is stopping",
                            api->options.broker);
        return NULL;
    }
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(id >> 32));
    bool is_hidden = stream != NULL && stream_is_ledger(stream->name) &&
                     call->method != RPC_ARCHIVE_FETCH && call->method != RPC_ARCHIVE_TELL;
    struct shard *shard = is_hidden ? NULL : shards_find(api->options.shards, id);
    /* What workers read, they pass on. The archive's workers have calls of their own. */
    bool is_passed_on = call->caller.role == RPC_ROLE_WORKER &&
                        (call->method == RPC_READ || call->method == RPC_SUBSCRIBE);
    const char *refusal = shard != NULL && is_passed_on ? shard_site_refusal(shard) : NULL;
    if (refusal != NULL) {
        api_refuse(api, call, id, STATUS_BUSY, refusal);
        return NULL;
    }
    if (shard != NULL) {
        return shard;
    }
    if (!is_hidden && route_shard(api->options.route, id) != NULL) {
        session_reply_error(call, STATUS_NOT_LEADER, leader_name(api, id),
                            "broker-%u has no replica of shard %u of stream %u",
                            api->options.broker, (uint32_t)id, (uint32_t)(id >> 32));
    } else {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no shard %u of stream %u",
                            (uint32_t)id, (uint32_t)(id >> 32));
    }
    return NULL;
}

struct session_call api_own_read(const struct api *api,
                                 void (*on_reply)(struct session_call *call,
                                                  const struct session_payload *payload,
                                                  const struct error *error, const char *hint))
{
    return (struct session_call){.caller = {.role = RPC_ROLE_BROKER, .id = api->options.broker},
                                 .method = RPC_READ,
                                 .deadline_ms = UINT64_MAX,
                                 .local = on_reply};
}

bool api_called(struct api *api, struct session_call *call)
{
    if (call->method == RPC_PUT) {
        api_put(api, call);
    } else if (call->method == RPC_READ || call->method == RPC_ARCHIVE_FETCH) {
        api_read(api, call);
    } else if (call->method == RPC_SUBSCRIBE) {
        api_subscribe(api, call);
    } else if (call->method == RPC_SUBSCRIBE_CREDIT) {
        api_subscribe_credit(api, call);
    } else if (call->method == RPC_RESOLVE) {
        api_resolve(api, call);
    } else if (call->method == RPC_LOCATE) {
        api_locate(api, call);
    } else if (call->method == RPC_DELETE_RECORDS) {
        api_delete_records(api, call);
    } else if (call->method == RPC_READ_LINK) {
        api_read_link(api, call);
    } else if (call->method == RPC_CHECK_PRODUCER) {
        api_check_producer(api, call);
    } else if (call->method == RPC_PRODUCER_MARK) {
        api_producer_mark(api, call);
    } else if (call->method == RPC_SHARD_STATUS) {
        api_shard_status(api, call);
    } else if (call->method == RPC_HISTORY) {
        api_get_history(api, call);
    } else if (call->method == RPC_HOT_KEYS) {
        api_get_hot_keys(api, call);
    } else if (call->method == RPC_ARCHIVE_TELL) {
        api_archive_tell(api, call);
    } else if (call->method == RPC_ARCHIVE_ATTACH) {
        workers_attach(&api->workers, call);
    } else {
        return false;
    }
    return true;
}
