/* What the data path adds to the history of metrics, and the method HISTORY that reads it. */
#include "broker/api/internal.h"
#include "proto/schema/in_arena.h"

struct history *api_history(const struct api *api)
{
    return api->options.history;
}

static void record_stream(struct api *api, uint64_t shard, enum history_metric metric,
                          uint64_t value)
{
    history_record(api->options.history, (struct history_subject){shard >> 32, 0}, metric, value);
}

/* Only if the stream's enhanced monitoring has this metric. */
static void record_shard(struct api *api, uint64_t shard, enum history_metric metric,
                         uint64_t value)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    uint32_t bit = 1U << (metric - HISTORY_SHARD_INCOMING_BYTES);
    if (stream != NULL && (stream->attributes->monitoring & bit) != 0) {
        const struct history_subject subject = {stream->id, (uint32_t)shard};
        history_record(api->options.history, subject, metric, value);
    }
}

void api_record_put(struct api *api, uint64_t shard, uint64_t bytes, uint64_t records,
                    uint64_t throttled)
{
    if (records > 0) {
        record_stream(api, shard, HISTORY_INCOMING_BYTES, bytes);
        record_stream(api, shard, HISTORY_INCOMING_RECORDS, records);
        record_shard(api, shard, HISTORY_SHARD_INCOMING_BYTES, bytes);
        record_shard(api, shard, HISTORY_SHARD_INCOMING_RECORDS, records);
    }
    record_stream(api, shard, HISTORY_WRITE_EXCEEDED, throttled);
    record_shard(api, shard, HISTORY_SHARD_WRITE_EXCEEDED, throttled);
}

void api_record_read(struct api *api, const struct shard *shard, uint64_t bytes, uint64_t records,
                     bool is_native)
{
    uint64_t age_ms = shard->counters.iterator_age_ms;
    record_shard(api, shard->id, HISTORY_SHARD_OUTGOING_BYTES, bytes);
    record_shard(api, shard->id, HISTORY_SHARD_OUTGOING_RECORDS, records);
    record_shard(api, shard->id, HISTORY_SHARD_ITERATOR_AGE, age_ms);
    if (is_native) {
        record_stream(api, shard->id, HISTORY_GET_BYTES, bytes);
        record_stream(api, shard->id, HISTORY_GET_RECORDS, records);
        record_stream(api, shard->id, HISTORY_GET_ITERATOR_AGE, age_ms);
    }
}

void api_record_read_limit(struct api *api, uint64_t shard, bool is_throttled)
{
    record_stream(api, shard, HISTORY_READ_EXCEEDED, is_throttled);
    record_shard(api, shard, HISTORY_SHARD_READ_EXCEEDED, is_throttled);
    if (is_throttled) {
        record_stream(api, shard, HISTORY_GET_SUCCESS, 0);
    }
}

void api_get_history(struct api *api, struct session_call *call)
{
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const Weir__GetHistory *request =
        weir__get_history__unpack(IN_ARENA(&arena), call->body.size, call->body.data);
    Weir__History reply;
    enum status status = api->options.history == NULL ? STATUS_UNSUPPORTED : STATUS_INVALID;
    if (request != NULL && api->options.history != NULL) {
        status = history_read(api->options.history, request, &arena, &reply);
    }
    if (status == STATUS_OK) {
        session_reply(call, (struct session_payload){.body = &reply.base});
    } else {
        session_reply_error(call, status, NULL, "cannot read the history: %s", status_text(status));
    }
    arena_release(&arena);
}
