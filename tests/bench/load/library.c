/* The loads of tests/bench/run as an application makes them: through libweir, with one handle and
 * default options. One thread puts, and shards are read in the handle's callbacks. The cluster is
 * that of the environment. The output has the form of weir_bench_load's. */
#include <inttypes.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#include <weir/weir.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/config.h"
#include "base/rng.h"
#include "tests/bench/load/latency.h"

enum { DATA_BYTES_MAX = 1024, KEY_BYTES = 4, SHARDS_MAX = 64, RECORDS_PER_PUT = 64 };

static struct options {
    char *stream;
    uint32_t record_bytes;
    uint64_t records, warm_up_ms, duration_ms;
    bool produce, consume, wait;
} options;

#define KEY(name, type, field, fallback, help)                               \
    {                                                                        \
        name, CONFIG_##type, offsetof(struct options, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("stream", STRING, stream, NULL, "name of the stream"),
    KEY("produce", BOOL, produce, "true", "write records"),
    KEY("consume", BOOL, consume, "false", "instead, read every shard from its start to its tip"),
    KEY("wait", BOOL, wait, "true", "wait for the acknowledgement of each record"),
    KEY("record-bytes", U32, record_bytes, "1024", "size of a record, from 8 to 1024"),
    KEY("records", U64, records, "0", "stop writing after this many; 0: only after the duration"),
    KEY("warm-up", DURATION, warm_up_ms, "1s", "time of writing before the measurement"),
    KEY("duration", DURATION, duration_ms, "5s", "time of writing, or longest wait for a read"),
};

static const struct config_spec spec = {
    .program = "weir_bench_library",
    .summary =
        "Prints the lines \"begin\" and \"end\" around its measurement, then the result as JSON.",
    .version = "1",
    .env_prefix = "WEIR_LOAD_",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

struct shard {
    struct weir_reader *reader;
    uint64_t records, last_number;
};

static struct weir_client *client;
static sem_t shards_read;
static uint8_t data[RECORDS_PER_PUT][DATA_BYTES_MAX]; /* each begins with its number, from 1 */
static uint64_t put_count;
static struct latency latency;

static void expect_ok(enum weir_status status, const struct weir_error *error)
{
    if (status != WEIR_OK) {
        fprintf(stderr, "%s\n", error != NULL ? error->text : weir_status_text(status));
        _Exit(1);
    }
}

static uint64_t begin_measurement(void)
{
    puts("begin");
    return clock_steady_us();
}

/* Leaves two objects open. */
static void end_measurement(uint64_t begin_us, const char *name, uint64_t records, uint64_t total)
{
    printf("end\n{\"seconds\": %.6f, \"drained\": true, \"%s\": {\"records\": %" PRIu64
           ", \"total\": %" PRIu64,
           (double)(clock_steady_us() - begin_us) / 1e6, name, records, total);
}

/* Valid until the next one with this index. */
static struct weir_record next_record(size_t index)
{
    static uint8_t key[RECORDS_PER_PUT][KEY_BYTES];
    put_u64(data[index], ++put_count);
    for (unsigned i = 0; i < KEY_BYTES; i++) {
        key[index][i] = (uint8_t)('0' + (put_count >> 6 * i) % 64);
    }
    return (struct weir_record){.key = key[index],
                                .key_size = KEY_BYTES,
                                .data = data[index],
                                .data_size = options.record_bytes};
}

static void put_and_wait(struct weir_producer *producer)
{
    struct weir_error error;
    const struct weir_record record = next_record(0);
    uint64_t sent_us = clock_steady_us();
    expect_ok(weir_put_wait(producer, &record, NULL, &error), &error);
    latency_add(&latency, clock_steady_us() - sent_us, 1);
}

static void put_many(struct weir_producer *producer)
{
    struct weir_record records[RECORDS_PER_PUT];
    size_t taken;
    for (size_t i = 0; i < RECORDS_PER_PUT; i++) {
        records[i] = next_record(i);
    }
    expect_ok(weir_put_many(producer, records, RECORDS_PER_PUT, NULL, &taken), NULL);
}

/* Returns how many it has put, once all have their outcome. */
static uint64_t put_for(struct weir_producer *producer, uint64_t duration_ms, uint64_t records)
{
    struct weir_error error;
    uint64_t first = put_count, deadline_ms = clock_steady_ms() + duration_ms;
    latency = (struct latency){0};
    while (clock_steady_ms() < deadline_ms && (records == 0 || put_count - first < records)) {
        if (options.wait) {
            put_and_wait(producer);
        } else {
            put_many(producer);
        }
    }
    expect_ok(weir_producer_flush(producer, &error), &error);
    return put_count - first;
}

static void produce(void)
{
    struct weir_producer *producer;
    struct weir_producer_stats stats;
    struct weir_error error;
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i / DATA_BYTES_MAX][i % DATA_BYTES_MAX] = (uint8_t)('0' + rng_below(&rng, 64));
    }
    expect_ok(weir_producer_open(client, options.stream, NULL, 0, &producer, &error), &error);
    (void)put_for(producer, options.warm_up_ms, 0);
    uint64_t begin_us = begin_measurement();
    uint64_t records = put_for(producer, options.duration_ms, options.records);
    weir_producer_stats(producer, &stats);
    CHECK(stats.records_failed == 0);
    end_measurement(begin_us, "acknowledged", records, put_count);
    printf(", \"repeated\": %" PRIu64 ", \"p50_ms\": %.3f, \"p99_ms\": %.3f}}\n",
           stats.records_sent - put_count,
           options.wait ? latency_percentile_ms(&latency, 0.5) : weir_latency_ms(&stats, 0.5),
           options.wait ? latency_percentile_ms(&latency, 0.99) : weir_latency_ms(&stats, 0.99));
    weir_producer_close(producer);
}

static weir_records_fn on_records;

static void get_records(struct shard *shard)
{
    expect_ok(
        weir_reader_get_async(shard->reader, (uint32_t)options.duration_ms, on_records, shard),
        NULL);
}

static void on_records(struct weir_records *got, const struct weir_error *error, void *context)
{
    struct shard *shard = context;
    expect_ok(error->status, error);
    for (size_t i = 0; i < got->count; i++) {
        const struct weir_read_record *record = &got->records[i];
        CHECK(record->data_size == options.record_bytes);
        CHECK(get_u64(record->data) > shard->last_number);
        shard->last_number = get_u64(record->data);
    }
    shard->records += got->count;
    if (got->count > 0 && !got->at_tip) {
        get_records(shard);
    } else {
        CHECK(sem_post(&shards_read) == 0);
    }
    weir_records_free(got);
}

static void on_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct shard *shard = context;
    expect_ok(error->status, error);
    shard->reader = reader;
    get_records(shard);
}

static void consume(void)
{
    static struct shard shards[SHARDS_MAX];
    const struct weir_reader_options from_start = {.from = WEIR_TRIM_HORIZON};
    struct weir_stream *stream;
    struct weir_error error;
    expect_ok(weir_stream_describe(client, options.stream, false, 0, &stream, &error), &error);
    CHECK(stream->shard_count <= SHARDS_MAX && sem_init(&shards_read, 0, 0) == 0);
    uint64_t begin_us = begin_measurement(), records = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        expect_ok(weir_reader_open_async(client, options.stream, i, &from_start, 0, on_opened,
                                         &shards[i]),
                  NULL);
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        CHECK(sem_wait(&shards_read) == 0);
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        weir_reader_close(shards[i].reader);
        records += shards[i].records;
    }
    end_measurement(begin_us, "received", records, records);
    puts("}}");
    weir_stream_free(stream);
}

int main(int argc, char **argv)
{
    enum config_action action;
    struct error problem;
    if (config_load(&spec, &argc, argv, &options, &action, &problem) != STATUS_OK) {
        fprintf(stderr, "%s\n", problem.text);
        return 2;
    }
    if (action == CONFIG_EXIT) {
        return 0;
    }
    CHECK(options.produce != options.consume);
    CHECK(options.record_bytes >= sizeof(put_count) && options.record_bytes <= DATA_BYTES_MAX);
    setlinebuf(stdout);
    struct weir_options cluster;
    struct weir_error error;
    expect_ok(weir_options_from_env(&cluster, &error), &error);
    expect_ok(weir_client_open(&cluster, &client, &error), &error);
    if (options.produce) {
        produce();
    } else {
        consume();
    }
    weir_client_close(client);
    return 0;
}
