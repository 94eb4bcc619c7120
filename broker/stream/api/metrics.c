/* What is counted of shards, and the limits that hold for them. */
#include "base/cleanup.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/history/meter.h"
#include "proto/schema/in_arena.h"

enum { FORGET_MS = 60 * 1000 };

static bool is_on_demand(const struct route_stream *stream)
{
    return stream != NULL && stream->attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND;
}

static const struct route_stream *stream_of(const struct api *api, uint64_t shard)
{
    return route_stream(api->options.route, (uint32_t)(shard >> 32));
}

/* ---- limits ---- */

static uint64_t limit(uint64_t own, uint64_t fallback)
{
    return own == 0 ? fallback : own == UINT64_MAX ? 0 : own > UINT32_MAX ? UINT32_MAX : own;
}

struct api_limits api_limits_of(const struct api *api, uint64_t shard)
{
    struct api_limits limits = api->options.limits;
    const struct route_stream *stream = stream_of(api, shard);
    const Weir__StreamLimits *own = stream == NULL ? NULL : stream->attributes->limits;
    if (own != NULL) {
        limits.write_bytes = limit(own->write_bytes, limits.write_bytes);
        limits.write_records = limit(own->write_records, limits.write_records);
        limits.read_bytes = limit(own->read_bytes, limits.read_bytes);
        limits.read_calls = limit(own->read_calls, limits.read_calls);
        limits.iterator_calls = limit(own->iterator_calls, limits.iterator_calls);
        limits.subscription_bytes = limit(own->subscription_bytes, limits.subscription_bytes);
    }
    return limits;
}

uint32_t api_third_copy_ms(const struct api *api, uint64_t shard)
{
    const struct route_stream *stream = stream_of(api, shard);
    uint32_t own = stream == NULL ? 0 : stream->attributes->third_copy_ms;
    return own == 0                  ? api->options.third_copy_ms
           : own > THIRD_COPY_MS_MAX ? 0 /* UINT32_MAX, or what a later version may mean */
                                     : own;
}

/* ---- puts ---- */

static void note_load(struct api *api, uint64_t shard, struct load_batch batch)
{
    const struct route_shard *row =
        is_on_demand(stream_of(api, shard)) ? route_shard(api->options.route, shard) : NULL;
    if (row != NULL) {
        const struct api_limits limits = api_limits_of(api, shard);
        loads_note(api->loads, shard, row->range, net_now_ms(api->options.loop), &limits, batch);
    }
}

void api_measure_throttled(struct api *api, uint64_t shard, struct bytes records, uint32_t taken,
                           uint32_t count)
{
    struct record record;
    for (uint32_t i = 0; i < taken; i++) {
        status_ignore(record_next(&records, &record), "they were checked");
    }
    note_load(api, shard, (struct load_batch){records, count - taken, .is_throttled = true});
}

/* Firehose bills smaller steps than Kinesis, and its records have no keys of their own. */
static uint64_t payload_units_of(const struct api *api, uint64_t shard, const struct record *record)
{
    if (record->data.size + record->key.size <= BILLED_FIREHOSE_BYTES) {
        return 1;
    }
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    return stream != NULL && stream->attributes->for_firehose
               ? billed_steps(record->data.size, BILLED_FIREHOSE_BYTES)
               : billed_steps(record->data.size + record->key.size, BILLED_RECORD_BYTES);
}

void api_measure(struct api *api, struct pending_put *p)
{
    note_load(api, p->shard, (struct load_batch){.records = p->put.records, .count = p->put.count});
    struct bytes records = p->put.records;
    struct record record;
    p->bytes = p->records = p->payload_units = 0;
    while (records.size > 0 && record_next(&records, &record) == STATUS_OK) {
        p->bytes += record.data.size + record.key.size;
        p->records++;
        p->payload_units += payload_units_of(api, p->shard, &record);
    }
    if (api->hot_keys.count > 0) {
        hot_keys_note(&api->hot_keys, p->shard, p->put.records, p->put.count,
                      net_now_ms(api->options.loop));
    }
}

void api_note_kafka_keys(struct api *api, uint64_t shard, const struct batch_header *h,
                         struct bytes payload)
{
    if (api->hot_keys.count > 0) {
        hot_keys_note_kafka(&api->hot_keys, &api->kafka_coder, shard, h, payload,
                            net_now_ms(api->options.loop));
    }
}

/* ---- what others ask ---- */

void api_get_hot_keys(struct api *api, struct session_call *call)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const Weir__GetHotKeys *in =
        weir__get_hot_keys__unpack(IN_ARENA(&arena), call->body.size, call->body.data);
    const struct shard *shard = api_shard(api, call, in == NULL ? 0 : in->shard);
    if (shard == NULL) {
        return;
    }
    const struct route_shard *row = route_shard(api->options.route, shard->id);
    Weir__HotKeys reply;
    enum status status = row == NULL || shard->role != REPLICA_LEADING
                             ? STATUS_NOT_LEADER
                             : hot_keys_read(&api->hot_keys, shard->id, row->range,
                                             net_now_ms(api->options.loop), &arena, &reply);
    if (status == STATUS_OK) {
        session_reply(call, (struct session_payload){.body = &reply.base});
    } else {
        api_refuse(api, call, shard->id, status,
                   status == STATUS_LIMIT
                       ? "this broker samples too many shards: try again in a minute"
                       : status_text(status));
    }
}

void api_stats(const struct api *api, struct api_stats *out)
{
    *out = (struct api_stats){.committed = api->committed,
                              .put_bytes = api->admission.received_bytes,
                              .put_saved_bytes = api->admission.saved_bytes,
                              .puts_delayed = api->admission.delayed,
                              .referred_reads = api->referred_reads,
                              .reading = api->reading,
                              .subscriptions = api->subscription_count,
                              .archive_workers = api->workers.attached_count,
                              .archive_reads = api->workers.reads,
                              .archive_failures = api->workers.failures};
    LIST_FOR_EACH (node, &api->reads_queued) {
        out->reads_queued++;
    }
}

void api_metrics_each(const struct api *api,
                      void (*visit)(const struct api_shard_metrics *metrics, void *context),
                      void *context)
{
    struct shards *set = api->options.shards;
    for (struct shard *shard = shards_next(set, NULL); shard != NULL;
         shard = shards_next(set, shard)) {
        const struct route_stream *stream = stream_of(api, shard->id);
        if (stream != NULL && stream->attributes->monitoring != 0) {
            const struct api_shard_metrics metrics = {.shard = shard->id,
                                                      .enabled = stream->attributes->monitoring,
                                                      .counters = shard->counters};
            visit(&metrics, context);
        }
    }
}

uint32_t api_loads(struct api *api, uint64_t *cursor, struct api_load *out, uint32_t capacity)
{
    struct shards *set = api->options.shards;
    uint64_t now_ms = net_now_ms(api->options.loop);
    uint32_t count = 0;
    struct shard *shard =
        (*cursor == 0 ? shards_first_due : shards_next_due)(set, SHARD_TASK_SCALING);
    for (; shard != NULL; shard = shards_next_due(set, SHARD_TASK_SCALING)) {
        const struct route_shard *row = route_shard(api->options.route, shard->id);
        if (row == NULL || !row->open || !shard->open || !is_on_demand(stream_of(api, shard->id))) {
            continue;
        }
        const struct api_limits limits = api_limits_of(api, shard->id);
        struct api_load *load = &out[count];
        bool is_known =
            loads_take(api->loads, shard->id, row->range, now_ms, &shard->counters, &limits, load);
        load->is_idle = is_known && load->permille == 0 && loads_rest(api->loads, shard->id);
        if (!load->is_idle) {
            shard_mark(shard, SHARD_TASK_SCALING);
        }
        count += is_known;
        if (count == capacity) {
            *cursor = shard->id;
            return count;
        }
    }
    *cursor = 0;
    return count;
}

void api_tidy_loads(struct api *api, uint64_t since_ms)
{
    loads_tidy(api->loads, since_ms > FORGET_MS ? since_ms - FORGET_MS : 0);
}
