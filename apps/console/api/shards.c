/* Shards: lineage, load, hot keys, and records over time. Rates by shard are measured only for the stream
 * that a session is looking at. */
#include "apps/console/api/shared.h"
#include "apps/console/records/reading.h"
#include "base/array.h"
#include "base/hash_key.h"
#include "base/minmax.h"

enum {
    SAMPLE_MS = 500,
    SAMPLE_EVERY_MS = 1500,
    SAMPLE_STALE_MS = 30000,
    FIRST_SAMPLES_APART_MS = 400,
    KINESIS_BYTES_PER_S = 1024 * 1024,
    KINESIS_RECORDS_PER_S = 1000,
    HOT_KEYS_SHOWN = 10,
    INTERVALS = 60,
    TIMELINE_SHARDS_MAX = 128,
};

static void on_delta(const struct meter_delta *delta, void *context)
{
    struct shard_traffic *traffic = context;
    if (delta->id < traffic->count) {
        struct shard_rates *rates = &traffic->rates[delta->id];
        double seconds = figure_if(delta->elapsed_ms > 0, delta->elapsed_ms) / 1000;
        rates->in_bytes += (double)delta->counters.in_bytes / seconds;
        rates->in_records += (double)delta->counters.in_records / seconds;
        rates->out_bytes += (double)delta->counters.out_bytes / seconds;
        if (delta->counters.out_records > 0) {
            rates->iterator_age_ms =
                fmax(rates->iterator_age_ms, (double)delta->counters.iterator_age_ms);
        }
    }
}

static void take_sample(struct call *call, const struct weir_stream *stream,
                        struct shard_traffic *traffic)
{
    weir_traffic_free(traffic->previous);
    free(traffic->rates);
    traffic->previous = traffic->sample;
    traffic->sample = NULL;
    traffic->rates = calloc(stream->shard_count, sizeof(*traffic->rates));
    traffic->count = traffic->rates == NULL ? 0 : stream->shard_count;
    traffic->sampled_ms = clock_steady_ms();
    if (weir_traffic_get(call->client, stream->name,
                         call->collector->is_degraded ? SAMPLE_MS : 4 * SAMPLE_MS, &traffic->sample,
                         NULL) == WEIR_OK) {
        (void)meter_update(&traffic->meter, traffic->sample, 0, on_delta, traffic);
    }
}

/* Rates need two samples. The caller holds the lock. */
static void measure(struct call *call, const struct weir_stream *stream, bool needs_rates)
{
    struct shard_traffic *traffic = &call->session->shards;
    bool is_new =
        traffic->stream != stream->id || clock_steady_ms() > traffic->sampled_ms + SAMPLE_STALE_MS;
    if (is_new) {
        meter_release(&traffic->meter);
        weir_traffic_free(traffic->sample);
        traffic->sample = NULL;
        traffic->stream = stream->id;
    }
    if (is_new || clock_steady_ms() > traffic->sampled_ms + SAMPLE_EVERY_MS) {
        take_sample(call, stream, traffic);
    }
    if (needs_rates && traffic->previous == NULL) {
        clock_sleep_ms(FIRST_SAMPLES_APART_MS -
                       min_u64(FIRST_SAMPLES_APART_MS, clock_steady_ms() - traffic->sampled_ms));
        take_sample(call, stream, traffic);
    }
}

static void write_limits(const struct weir_traffic *sample, struct json *json)
{
    const struct weir_traffic limits = sample == NULL ? (struct weir_traffic){0} : *sample;
    json_object_begin(json, "limits");
    json_nonzero(json, "write_bytes", limits.write_bytes_limit);
    json_nonzero(json, "write_records", limits.write_records_limit);
    json_nonzero(json, "read_bytes", limits.read_bytes_limit);
    json_object_end(json);
}

void limits_write(struct call *call, const struct weir_stream *stream)
{
    LOCKED(&call->session->shards.lock);
    measure(call, stream, false);
    write_limits(call->session->shards.sample, &call->json);
}

static bool leader_has_answered(const struct weir_traffic *sample, const struct weir_shard *shard)
{
    for (uint32_t i = 0; sample != NULL && i < shard->replica_count; i++) {
        if (shard->replicas[i].leader) {
            ARRAY_SEARCH(size_t, at, sample->count,
                         sample->brokers[at].broker < shard->replicas[i].broker_id);
            return at < sample->count && sample->brokers[at].answered;
        }
    }
    return false;
}

static void write_load(const struct shard_traffic *traffic, const struct weir_shard *shard,
                       struct json *json)
{
    struct shard_rates rates = {UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN};
    double load = UNKNOWN;
    if (shard->number < traffic->count && leader_has_answered(traffic->sample, shard) &&
        leader_has_answered(traffic->previous, shard)) {
        uint64_t bytes = traffic->sample->write_bytes_limit,
                 records = traffic->sample->write_records_limit;
        if (bytes == 0 && records == 0) {
            bytes = KINESIS_BYTES_PER_S;
            records = KINESIS_RECORDS_PER_S;
        }
        rates = traffic->rates[shard->number];
        load = fmax(rates.in_bytes / figure_if(bytes > 0, bytes),
                    rates.in_records / figure_if(records > 0, records));
    }
    json_figure(json, "in_bytes_per_s", ceil(rates.in_bytes));
    json_figure(json, "in_records_per_s", ceil(rates.in_records * 10) / 10);
    json_figure(json, "out_bytes_per_s", ceil(rates.out_bytes));
    json_figure(json, "load", round(load * 1000) / 1000);
    json_figure(json, "lag_ms", rates.out_bytes > 0 ? rates.iterator_age_ms : UNKNOWN);
}

static void write_members(struct call *call, const struct weir_stream *stream,
                          const struct weir_shard *shard, const double *partitions)
{
    struct json *json = &call->json;
    struct weir_position first = {0};
    uint64_t created_ms =
        weir_sequence_number_parse(shard->first_sequence_number, &first) == WEIR_OK
            ? first.shard_created_s * 1000
            : 0;
    json_number(json, "shard", shard->number);
    json_figure(json, "partition", partitions[shard->number]);
    json_string(json, "state", shard->state);
    json_bool(json, "open", shard->takes_records);
    json_array_begin(json, "parents");
    for (uint32_t i = 0; i < shard->parent_count; i++) {
        json_number(json, NULL, shard->parents[i]);
        created_ms = max_u64(created_ms, stream->shards[shard->parents[i]].closed_ms);
    }
    json_array_end(json);
    json_string(json, "hash_first", shard->hash_first);
    json_string(json, "hash_last", shard->hash_last);
    json_number(json, "created_ms", max_u64(created_ms, stream->created_ms));
    json_nonzero(json, "closed_ms", shard->closed_ms);
    write_load(&call->session->shards, shard, json);
    LOCKED(&call->collector->lock);
    json_nonempty(json, "leader", collector_is_led(call->collector, shard) ? shard->leader : NULL);
}

void handle_shards(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    const double *partitions = stream == NULL ? NULL : shard_partitions(call, stream);
    if (partitions == NULL) {
        return;
    }
    LOCKED(&call->session->shards.lock);
    measure(call, stream, true);
    write_limits(call->session->shards.sample, &call->json);
    json_array_begin(&call->json, "shards");
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        if (shard_has_log(&stream->shards[i])) {
            json_object_begin(&call->json, NULL);
            write_members(call, stream, &stream->shards[i], partitions);
            json_object_end(&call->json);
        }
    }
    json_array_end(&call->json);
}

void handle_shard(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, true);
    struct json *json = &call->json;
    char next[WEIR_SEQUENCE_NUMBER_BYTES];
    const double *partitions = stream == NULL ? NULL : shard_partitions(call, stream);
    if (partitions == NULL) {
        return;
    }
    const struct weir_shard *shard = &stream->shards[params_number(&call->params, "shard", 0)];
    LOCKED(&call->session->shards.lock);
    measure(call, stream, false);
    write_members(call, stream, shard, partitions);
    shard_sequence_number(shard, shard->commit, next);
    json_string(json, "id", shard->id);
    json_number(json, "epoch", shard->epoch);
    json_string(json, "first_sequence_number", shard->first_sequence_number);
    json_nonempty(json, "next_sequence_number", shard_has_offsets(shard) ? next : NULL);
    json_figure(
        json, "records",
        figure_if(shard_has_offsets(shard), weir_stream_records_from(stream, shard->number, 0)));
    json_bool(json, "records_is_upper_bound",
              weir_stream_records_is_upper_bound(stream, shard->number, 0));
    json_array_begin(json, "replicas");
    for (uint32_t i = 0; i < shard->replica_count; i++) {
        const struct weir_replica *replica = &shard->replicas[i];
        json_object_begin(json, NULL);
        json_string(json, "broker", replica->broker);
        json_string(json, "zone", replica->zone);
        json_bool(json, "leader", replica->leader);
        json_bool(json, "alive", replica->alive);
        json_bool_if(json, "in_sync", replica->known, replica->in_sync);
        json_figure(json, "lag", figure_if(replica->known, replica->lag));
        json_object_end(json);
    }
    json_array_end(json);
}

/* ---- keys ---- */

static void write_hash_key(struct bytes key, struct json *json)
{
    char text[HASH_KEY_DECIMAL_BYTES];
    hash_key_to_decimal(hash_key_of_partition_key(key), text);
    json_string(json, "hash_key", text);
}

void handle_locate(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    struct bytes key = params_bytes(&call->params, "key");
    write_hash_key(key, &call->json);
    json_array_begin(&call->json, "shards");
    for (uint32_t i = 0; stream != NULL && i < stream->shard_count; i++) {
        if (shard_has_log(&stream->shards[i]) && shard_has_key(&stream->shards[i], key)) {
            json_number(&call->json, NULL, i);
        }
    }
    json_array_end(&call->json);
}

void handle_hot_keys(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    struct weir_hot_keys *hot = NULL;
    struct json *json = &call->json;
    if (stream == NULL ||
        !call_ok(call, weir_hot_keys_get(call->client, stream->name,
                                         (uint32_t)params_number(&call->params, "shard", 0),
                                         call_left_ms(call), &hot, &call->error))) {
        return;
    }
    json_number(json, "sampled_ms", hot->sampled_ms);
    json_number(json, "records", hot->records);
    json_number(json, "bytes", hot->bytes);
    json_array_begin(json, "keys");
    for (size_t i = 0; i < hot->count && i < HOT_KEYS_SHOWN; i++) {
        struct bytes key = bytes_of(hot->keys[i].key, hot->keys[i].key_size);
        json_object_begin(json, NULL);
        json_text(json, "key", key);
        json_figure(json, "share", (double)hot->keys[i].bytes / (double)max_u64(hot->bytes, 1));
        write_hash_key(key, json);
        json_object_end(json);
    }
    json_array_end(json);
    json_array_begin(json, "buckets");
    for (size_t i = 0; i < WEIR_HOT_BUCKETS; i++) {
        json_number(json, NULL, hot->buckets[i]);
    }
    json_array_end(json);
    json_nonempty(json, "split_at", hot->split);
    weir_hot_keys_free(hot);
}

/* ---- the timeline ---- */

struct timeline {
    uint64_t times_ms[INTERVALS + 1], counts[INTERVALS];
    uint64_t stored, covered; /* the records of all shards, and of those that were asked */
    bool is_inexact;
};

static bool add_shard(struct call *call, const struct weir_stream *stream, uint32_t shard,
                      struct timeline *timeline)
{
    uint64_t offsets[INTERVALS + 1];
    if (clock_steady_ms() >= call->deadline_ms ||
        weir_offsets_get(call->client, stream->name, shard, timeline->times_ms, INTERVALS + 1,
                         call_left_ms(call), offsets, NULL) != WEIR_OK) {
        return false;
    }
    for (size_t i = 0; i < INTERVALS; i++) {
        uint64_t later = weir_stream_records_from(stream, shard, offsets[i + 1]);
        timeline->counts[i] +=
            max_u64(weir_stream_records_from(stream, shard, offsets[i]), later) - later;
        timeline->is_inexact |= weir_stream_records_is_upper_bound(stream, shard, offsets[i]);
    }
    return true;
}

/* Of many shards, evenly spaced ones stand for the rest. */
static void add_shards(struct call *call, const struct weir_stream *stream,
                       struct timeline *timeline)
{
    uint32_t filled = 0, seen = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        filled += weir_stream_records_from(stream, i, 0) > 0;
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        uint64_t records = weir_stream_records_from(stream, i, 0);
        if (!shard_is_wanted(call, stream, i)) {
            continue;
        }
        timeline->is_inexact |= !shard_has_offsets(&stream->shards[i]);
        timeline->stored += records;
        if (records > 0 && seen++ % ((filled - 1) / TIMELINE_SHARDS_MAX + 1) == 0 &&
            add_shard(call, stream, i, timeline)) {
            timeline->covered += records;
        }
    }
}

void handle_timeline(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, true);
    struct timeline timeline = {0};
    if (stream == NULL ||
        !call_require(call, ACCESS_kinesis_GetShardIterator, "stream", stream->name)) {
        return;
    }
    uint64_t kept_ms = min_u64(call->as_of_ms, (uint64_t)stream->retention_hours * HOUR_MS);
    uint64_t oldest_ms = max_u64(stream->created_ms, call->as_of_ms - kept_ms);
    uint64_t from_ms = params_number(&call->params, "from_ms", oldest_ms);
    uint64_t to_ms =
        max_u64(params_number(&call->params, "to_ms", clock_unix_ms() + 1), from_ms + 1);
    uint64_t step_ms = (to_ms - from_ms + INTERVALS - 1) / INTERVALS;
    for (size_t i = 0; i <= INTERVALS; i++) {
        timeline.times_ms[i] = min_u64(from_ms + i * step_ms, to_ms);
    }
    add_shards(call, stream, &timeline);
    bool is_complete = !timeline.is_inexact && timeline.covered == timeline.stored;
    json_number(&call->json, "from_ms", from_ms);
    json_number(&call->json, "step_ms", step_ms);
    json_bool(&call->json, "complete", is_complete);
    json_array_begin(&call->json, "counts");
    for (size_t i = 0; i < INTERVALS && (is_complete || timeline.covered > 0); i++) {
        json_figure(&call->json, NULL,
                    round((double)timeline.counts[i] * (double)timeline.stored /
                          (double)max_u64(timeline.covered, 1)));
    }
    json_array_end(&call->json);
}
