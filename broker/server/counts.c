#include "broker/server/counts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/metrics.h"
#include "broker/stream/shard/due.h"

enum { RUNS_PER_TIDY = 60 };

static void add(struct shard_counters *to, const struct shard_counters *more)
{
    to->in_bytes += more->in_bytes;
    to->in_records += more->in_records;
    to->out_bytes += more->out_bytes;
    to->out_records += more->out_records;
    to->write_exceeded += more->write_exceeded;
    to->read_exceeded += more->read_exceeded;
}

/* NULL: too many streams, or no memory; what is counted of it is in the sum of all only. */
static struct stream_counts *counts_of(struct counts *c, uint32_t stream)
{
    ARRAY_SEARCH(uint32_t, low, c->count, c->streams[low].stream < stream);
    if (low < c->count && c->streams[low].stream == stream) {
        return &c->streams[low];
    }
    if (c->count == COUNTS_STREAMS_MAX || !ARRAY_ROOM(c->streams, c->count, c->capacity)) {
        return NULL;
    }
    struct stream_counts *grown = c->streams;
    memmove(grown + low + 1, grown + low, (c->count - low) * sizeof(*grown));
    c->count++;
    grown[low] = (struct stream_counts){.stream = stream};
    return &grown[low];
}

/* Forgets deleted streams. */
static void tidy(struct counts *c)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        if (route_stream(c->route, c->streams[i].stream) != NULL) {
            c->streams[kept++] = c->streams[i];
        }
    }
    c->count = kept;
}

void counts_run(struct counts *c)
{
    if (++c->runs % RUNS_PER_TIDY == 0) {
        tidy(c);
    }
    FOR_EACH_DUE (shard, c->shards, SHARD_TASK_COUNTS) {
        struct shard_counters more;
        shard_observe(shard, &more);
        shard->traffic.in_bytes += more.in_bytes;
        shard->traffic.out_bytes += more.out_bytes;
        shard->traffic.records += more.in_records + more.out_records;
        shard_mark(shard, SHARD_TASK_TRAFFIC);
        struct stream_counts *counts = counts_of(c, (uint32_t)(shard->id >> 32));
        if (counts != NULL) {
            add(&counts->counters, &more);
        }
        add(&c->all, &more);
    }
}

/* ---- streams and shards, under Kinesis's names ---- */

struct field {
    const char *name, *help;
    size_t offset;
};
#define FIELD(name, field, help)                           \
    {                                                      \
        name, help, offsetof(struct shard_counters, field) \
    }

static const struct field stream_fields[] = {
    FIELD("kinesis_incoming_bytes_total", in_bytes,
          "IncomingBytes: data and keys of records put into shards that are led here."),
    FIELD("kinesis_incoming_records_total", in_records, "IncomingRecords."),
    FIELD("kinesis_outgoing_bytes_total", out_bytes, "Data and keys of records read here."),
    FIELD("kinesis_outgoing_records_total", out_records, "Records read here."),
    FIELD("kinesis_write_provisioned_throughput_exceeded_total", write_exceeded,
          "WriteProvisionedThroughputExceeded: throttled records."),
    FIELD("kinesis_read_provisioned_throughput_exceeded_total", read_exceeded,
          "ReadProvisionedThroughputExceeded: throttled calls."),
};
/* In the order of the bits of StreamAttributes.monitoring (proto/schema/metadata.proto). */
static const struct field shard_fields[] = {
    FIELD("kinesis_shard_incoming_bytes_total", in_bytes, "IncomingBytes of a shard."),
    FIELD("kinesis_shard_incoming_records_total", in_records, "IncomingRecords of a shard."),
    FIELD("kinesis_shard_outgoing_bytes_total", out_bytes, "OutgoingBytes of a shard."),
    FIELD("kinesis_shard_outgoing_records_total", out_records, "OutgoingRecords of a shard."),
    FIELD("kinesis_shard_write_provisioned_throughput_exceeded_total", write_exceeded,
          "WriteProvisionedThroughputExceeded of a shard."),
    FIELD("kinesis_shard_read_provisioned_throughput_exceeded_total", read_exceeded,
          "ReadProvisionedThroughputExceeded of a shard."),
    FIELD("kinesis_shard_iterator_age_milliseconds", iterator_age_ms,
          "IteratorAgeMilliseconds of a shard: age of the last record of the last read."),
};
enum {
    STREAM_FIELDS = sizeof(stream_fields) / sizeof(stream_fields[0]),
    SHARD_FIELDS = sizeof(shard_fields) / sizeof(shard_fields[0]),
};

static double value_of(const struct shard_counters *counters, const struct field *field)
{
    return (double)*(const uint64_t *)(const void *)((const char *)counters + field->offset);
}

static void write_streams(const struct counts *c, struct metrics *m)
{
    for (uint32_t f = 0; f < STREAM_FIELDS; f++) {
        metrics_family(m, stream_fields[f].name, METRIC_COUNTER, stream_fields[f].help);
        for (uint32_t i = 0; i < c->count; i++) {
            const struct stream_counts *counts = &c->streams[i];
            const struct route_stream *stream = route_stream(c->route, counts->stream);
            if (stream != NULL) {
                metrics_put(m, value_of(&counts->counters, &stream_fields[f]), "stream",
                            stream->name, NULL);
            }
        }
    }
}

struct shard_page {
    const struct route *route;
    struct metrics *m;
    uint32_t field;
};

static void write_shard(const struct api_shard_metrics *metrics, void *context)
{
    const struct shard_page *page = context;
    const struct route_stream *stream = route_stream(page->route, (uint32_t)(metrics->shard >> 32));
    char shard[32];
    if (stream != NULL && (metrics->enabled & 1U << page->field) != 0) {
        (void)snprintf(shard, sizeof(shard), "shardId-%012u", (unsigned)metrics->shard);
        metrics_put(page->m, value_of(&metrics->counters, &shard_fields[page->field]), "stream",
                    stream->name, "shard", shard, NULL);
    }
}

static void write_shards(const struct counts *c, const struct api *api, struct metrics *m)
{
    for (uint32_t f = 0; f < SHARD_FIELDS; f++) {
        struct shard_page page = {.route = c->route, .m = m, .field = f};
        metrics_family(m, shard_fields[f].name,
                       f + 1 < SHARD_FIELDS ? METRIC_COUNTER : METRIC_GAUGE, shard_fields[f].help);
        api_metrics_each(api, write_shard, &page);
    }
}

void counts_metrics(const struct counts *c, const struct api *api, struct metrics *m)
{
    write_streams(c, m);
    write_shards(c, api, m);
}

void counts_release(struct counts *c)
{
    free(c->streams);
}
