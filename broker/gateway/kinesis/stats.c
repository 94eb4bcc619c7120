#include "broker/gateway/kinesis/stats.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"

struct stream_stats *stats_stream(struct stats *stats, uint32_t stream)
{
    ARRAY_SEARCH(uint32_t, low, stats->count, stats->stream[low].stream < stream);
    if (low < stats->count && stats->stream[low].stream == stream) {
        return &stats->stream[low];
    }
    struct stream_stats *grown =
        stats->count == STATS_STREAMS_MAX
            ? NULL
            : realloc(stats->stream, (stats->count + (size_t)1) * sizeof(*grown));
    if (grown == NULL) {
        return &stats->rest;
    }
    stats->stream = grown;
    memmove(grown + low + 1, grown + low, (stats->count - low) * sizeof(*grown));
    stats->count++;
    grown[low] = (struct stream_stats){.stream = stream};
    return &grown[low];
}

/* ---- pages ---- */

static const struct {
    const char *name;
    enum metric_type type;
    size_t offset;
    const char *help;
} fields[] = {
    {"kinesis_put_record_bytes_total", METRIC_COUNTER, offsetof(struct stream_stats, put_bytes),
     "PutRecord.Bytes."},
    {"kinesis_put_record_success_total", METRIC_COUNTER, offsetof(struct stream_stats, put_success),
     "PutRecord.Success: requests."},
    {"kinesis_put_record_latency_milliseconds_total", METRIC_COUNTER,
     offsetof(struct stream_stats, put_ms),
     "PutRecord.Latency: the sum; divide by kinesis_put_record_success_total."},
    {"kinesis_put_records_bytes_total", METRIC_COUNTER, offsetof(struct stream_stats, puts_bytes),
     "PutRecords.Bytes."},
    {"kinesis_put_records_success_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_success),
     "PutRecords.Success: requests with at least one record stored."},
    {"kinesis_put_records_latency_milliseconds_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_ms),
     "PutRecords.Latency: the sum over responses with status 200."},
    {"kinesis_put_records_total_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_records), "PutRecords.TotalRecords."},
    {"kinesis_put_records_successful_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_ok), "PutRecords.SuccessfulRecords."},
    {"kinesis_put_records_failed_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_failed),
     "PutRecords.FailedRecords: rejected because of an error."},
    {"kinesis_put_records_throttled_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, puts_throttled),
     "PutRecords.ThrottledRecords: rejected by a limit."},
    {"kinesis_get_records_bytes_total", METRIC_COUNTER, offsetof(struct stream_stats, get_bytes),
     "GetRecords.Bytes."},
    {"kinesis_get_records_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, get_records), "GetRecords.Records."},
    {"kinesis_get_records_success_total", METRIC_COUNTER,
     offsetof(struct stream_stats, get_success), "GetRecords.Success: requests."},
    {"kinesis_get_records_latency_milliseconds_total", METRIC_COUNTER,
     offsetof(struct stream_stats, get_ms),
     "GetRecords.Latency: the sum; divide by kinesis_get_records_success_total."},
    {"kinesis_get_records_iterator_age_milliseconds", METRIC_GAUGE,
     offsetof(struct stream_stats, get_age_ms),
     "GetRecords.IteratorAgeMilliseconds of the last response."},
    {"kinesis_subscribe_to_shard_success_total", METRIC_COUNTER,
     offsetof(struct stream_stats, subscribe_success),
     "SubscribeToShard.Success: subscriptions that began."},
    {"kinesis_subscribe_to_shard_rate_exceeded_total", METRIC_COUNTER,
     offsetof(struct stream_stats, subscribe_exceeded),
     "SubscribeToShard.RateExceeded: throttled, or another subscription is active."},
    {"kinesis_subscribe_to_shard_event_success_total", METRIC_COUNTER,
     offsetof(struct stream_stats, event_success), "SubscribeToShardEvent.Success: events."},
    {"kinesis_subscribe_to_shard_event_bytes_total", METRIC_COUNTER,
     offsetof(struct stream_stats, event_bytes), "SubscribeToShardEvent.Bytes."},
    {"kinesis_subscribe_to_shard_event_records_total", METRIC_COUNTER,
     offsetof(struct stream_stats, event_records), "SubscribeToShardEvent.Records."},
    {"kinesis_subscribe_to_shard_event_millis_behind_latest", METRIC_GAUGE,
     offsetof(struct stream_stats, event_behind_ms),
     "SubscribeToShardEvent.MillisBehindLatest of the last event."},
};

enum { FIELDS = sizeof(fields) / sizeof(fields[0]) };

void stats_write(struct stats *stats, const struct route *route, struct metrics *m)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < stats->count; i++) {
        if (route_stream(route, stats->stream[i].stream) != NULL) {
            stats->stream[kept++] = stats->stream[i];
        }
    }
    stats->count = kept;
    for (uint32_t f = 0; f < FIELDS; f++) {
        metrics_family(m, fields[f].name, fields[f].type, fields[f].help);
        for (uint32_t i = 0; i < stats->count; i++) {
            const void *field = (const char *)&stats->stream[i] + fields[f].offset;
            metrics_put(m, (double)*(const uint64_t *)field, "stream",
                        route_stream(route, stats->stream[i].stream)->name, NULL);
        }
    }
}

void stats_release(struct stats *stats)
{
    free(stats->stream);
}
