/* What the data path adds to the history of metrics, and the method HISTORY that reads it. */
#include "base/stream_name.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/history/meter.h"
#include "proto/schema/in_arena.h"

struct history *api_history(const struct api *api)
{
    return api->options.history;
}

struct meter *api_meter(const struct api *api)
{
    return api->options.meter;
}

#define SAME(ours, theirs) \
    static_assert((int)HISTORY_##ours == (int)WEIR__TRAFFIC_METRIC__##theirs, "clients know it")
SAME(INCOMING_BYTES, IN_BYTES);
SAME(INCOMING_RECORDS, IN_RECORDS);
SAME(WRITE_EXCEEDED, THROTTLED_RECORDS);
SAME(READ_EXCEEDED, THROTTLED_READS);
SAME(EVENT_BEHIND, FAN_OUT_BEHIND);
SAME(OUT_BYTES, OUT_BYTES);
SAME(OUT_RECORDS, OUT_RECORDS);
SAME(OUT_AGE, ITERATOR_AGE);
#define SAME_NAME(name) \
    static_assert((int)HISTORY_##name == (int)WEIR__MESSAGE_METRIC__##name, "clients know it")
SAME_NAME(QUEUE_VISIBLE);
SAME_NAME(QUEUE_IN_FLIGHT);
SAME_NAME(QUEUE_DELAYED);
SAME_NAME(QUEUE_AGE);
SAME_NAME(QUEUE_SENT);
SAME_NAME(QUEUE_RECEIVED);
SAME_NAME(QUEUE_DELETED);
SAME_NAME(TOPIC_PUBLISHED);
SAME_NAME(TOPIC_PUBLISHED_BYTES);
SAME_NAME(TOPIC_DELIVERED);
SAME_NAME(TOPIC_FAILED);
SAME_NAME(TOPIC_FILTERED);
SAME_NAME(TOPIC_DEAD_LETTERS);

/* Where the samples of a shard go. */
struct recorder {
    struct history *history;
    uint64_t shard;
    uint32_t monitoring; /* the stream's enhanced monitoring */
    bool is_in_totals;
};

static struct recorder recorder_of(const struct api *api, uint64_t shard)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    return (struct recorder){.history = api->options.history,
                             .shard = shard,
                             .monitoring = stream == NULL ? 0 : stream->attributes->monitoring,
                             .is_in_totals = stream != NULL && !stream_is_internal(stream->name)};
}

static void record_stream(const struct recorder *r, enum history_metric metric, uint64_t value)
{
    history_record(r->history, (struct history_subject){r->shard >> 32, 0}, metric, value);
}

/* For the stream and the cluster, and for the shard if that is monitored. */
static void record(const struct recorder *r, enum history_metric of_stream,
                   enum history_metric of_shard, uint64_t value)
{
    record_stream(r, of_stream, value);
    if (r->is_in_totals && value > 0) {
        history_record(r->history, (struct history_subject){0}, of_stream, value);
    }
    if ((r->monitoring & 1U << (of_shard - HISTORY_SHARD_INCOMING_BYTES)) != 0) {
        history_record(r->history, (struct history_subject){r->shard >> 32, (uint32_t)r->shard},
                       of_shard, value);
    }
}

void api_record_put(struct api *api, uint64_t shard, uint64_t bytes, uint64_t records,
                    uint64_t throttled)
{
    const struct recorder r = recorder_of(api, shard);
    if (records > 0) {
        meter_put(api->options.meter, USAGE_KIND(STREAM), shard >> 32, bytes, records);
        record(&r, HISTORY_INCOMING_BYTES, HISTORY_SHARD_INCOMING_BYTES, bytes);
        record(&r, HISTORY_INCOMING_RECORDS, HISTORY_SHARD_INCOMING_RECORDS, records);
    }
    record(&r, HISTORY_WRITE_EXCEEDED, HISTORY_SHARD_WRITE_EXCEEDED, throttled);
}

void api_record_read(struct api *api, const struct shard *shard, uint64_t bytes, uint64_t records,
                     bool is_native)
{
    const struct recorder r = recorder_of(api, shard->id);
    uint64_t age_ms = shard->counters.iterator_age_ms;
    record(&r, HISTORY_OUT_BYTES, HISTORY_SHARD_OUTGOING_BYTES, bytes);
    record(&r, HISTORY_OUT_RECORDS, HISTORY_SHARD_OUTGOING_RECORDS, records);
    record(&r, HISTORY_OUT_AGE, HISTORY_SHARD_ITERATOR_AGE, age_ms);
    if (is_native) {
        record_stream(&r, HISTORY_GET_BYTES, bytes);
        record_stream(&r, HISTORY_GET_RECORDS, records);
        record_stream(&r, HISTORY_GET_ITERATOR_AGE, age_ms);
    }
}

void api_record_read_limit(struct api *api, uint64_t shard, bool is_throttled)
{
    const struct recorder r = recorder_of(api, shard);
    record(&r, HISTORY_READ_EXCEEDED, HISTORY_SHARD_READ_EXCEEDED, is_throttled);
    if (is_throttled) {
        record_stream(&r, HISTORY_GET_SUCCESS, 0);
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
