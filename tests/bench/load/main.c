/* Options, the phases of a measurement, and its report. */
#include <inttypes.h>
#include <signal.h>

#include "base/config.h"
#include "base/minmax.h"
#include "tests/bench/load/load.h"

enum { CONNECT_MS = 30000, SUBSCRIBE_MS = 500, DRAIN_MS = 30000 };

#define KEY(name, type, field, fallback, help)                               \
    {                                                                        \
        name, CONFIG_##type, offsetof(struct options, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("protocol", STRING, protocol, NULL, "kafka, kinesis, nats, rabbitmq, reference or weir"),
    KEY("ports", STRING, ports, NULL,
        "port of each node on 127.0.0.1, separated by commas; weir: or PORT/DISK of a group"),
    KEY("stream", STRING, stream, NULL, "name of the stream"),
    KEY("shards", U32, shards, "1", "number of its shards"),
    KEY("leaders", STRING, leaders, "012",
        "a character for each shard: '0' plus its node; repeats if shorter"),
    KEY("produce", BOOL, produce, "true", "write records"),
    KEY("consume", BOOL, consume, "false", "read every shard from its start"),
    KEY("record-bytes", U32, record_bytes, "1024", "size of a record, from 64 to 1024"),
    KEY("json", BOOL, json, "false", "records hold JSON text, not random bytes"),
    KEY("lz4", BOOL, lz4, "false", "kafka: the producer compresses its batches"),
    KEY("token", STRING, token, "", "kafka: log in with it, by OAUTHBEARER"),
    KEY("batch", U32, batch, "1", "maximum number of records in a request"),
    KEY("window", U32, window, "1", "maximum number of requests in flight for a shard"),
    KEY("connections", U32, connections, "1", "producer connections to each node"),
    KEY("rate", U32, rate, "0", "records per second; 0: keep all windows full"),
    KEY("records", U64, records, "0", "stop after measuring this many; 0: only after the duration"),
    KEY("warm-up", DURATION, warm_up_ms, "1s", "time before the measurement"),
    KEY("duration", DURATION, duration_ms, "5s", "time of the measurement"),
    KEY("timeout", DURATION, timeout_ms, "20s", "time after which a request is sent again"),
    KEY("tls", BOOL, tls, "false", "use TLS, without verifying the server"),
    KEY("cert", STRING, cert, "", "weir: file with the certificate of admin"),
    KEY("key", STRING, key, "", "weir: file with its key"),
    KEY("cluster", STRING, cluster, "", "weir: the cluster's id as 32 hexadecimal digits"),
    KEY("stream-id", U32, stream_id, "0", "weir: the stream's id"),
    KEY("cbor", BOOL, cbor, "false", "kinesis: CBOR instead of JSON"),
    KEY("spread", BOOL, spread, "false",
        "kinesis: random keys spread each request over all shards; for writes, --shards is then "
        "the number of producers"),
    KEY("consumer-arn", STRING, consumer_arn, "", "kinesis: read by enhanced fan-out"),
    KEY("limit", U32, limit, "10000", "kinesis: Limit of GetRecords"),
    KEY("rereaders", U32, rereaders, "0",
        "kinesis, weir (only 1): consumers of each shard that start again at its end; every record "
        "read counts"),
    KEY("access-key", STRING, access_key, "test", "kinesis: access key id"),
    KEY("secret-key", STRING, secret_key, "test", "kinesis: secret access key"),
};

static const struct config_spec spec = {
    .program = "weir_bench_load",
    .summary =
        "Prints the lines \"begin\" and \"end\" around its measurement, then the result as JSON.",
    .version = "1",
    .env_prefix = "WEIR_LOAD_",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

struct options options;
const struct driver *driver;
struct progress acknowledged, received;
static uint64_t begin_us = UINT64_MAX, end_us = UINT64_MAX;

void progress_add(struct progress *progress, uint32_t shard, uint64_t created_us, uint32_t count)
{
    uint64_t now_us = clock_steady_us(), gap_from_us = max_u64(progress->last_us[shard], begin_us);
    if (now_us >= begin_us && now_us < end_us) {
        latency_add(&progress->latency, now_us - created_us, count);
    }
    if (gap_from_us < min_u64(now_us, end_us)) {
        progress->longest_gap_us = max_u64(progress->longest_gap_us, now_us - gap_from_us);
    }
    progress->total += count;
    progress->last_us[shard] = now_us;
}

uint32_t initial_leader(uint32_t shard)
{
    return (uint32_t)(options.leaders[shard % strlen(options.leaders)] - '0') % node_count;
}

static bool has_all_records(void)
{
    const struct progress *progress = options.produce ? &acknowledged : &received;
    return options.records > 0 && progress->latency.count >= options.records;
}

static bool is_drained(void)
{
    return producer_is_drained() && (!options.consume || received.total >= acknowledged.total);
}

/* False: the time ran out. `is_done` may be NULL. */
static bool run_until(bool (*is_done)(void), uint64_t limit_ms)
{
    uint64_t deadline_ms = clock_steady_ms() + limit_ms;
    while (is_done == NULL || !is_done()) {
        if (clock_steady_ms() >= deadline_ms) {
            return false;
        }
        connections_poll(producer_step());
    }
    return true;
}

static void print_progress(const char *name, const struct progress *progress)
{
    printf(", \"%s\": {\"total\": %" PRIu64 ", \"repeated\": %" PRIu64 ", \"records\": %" PRIu64,
           name, progress->total, progress->repeated, progress->latency.count);
    printf(", \"p50_ms\": %.3f, \"p99_ms\": %.3f, \"gap_ms\": %.1f}",
           latency_percentile_ms(&progress->latency, 0.5),
           latency_percentile_ms(&progress->latency, 0.99),
           (double)progress->longest_gap_us / 1000);
}

static int measure(void)
{
    connections_init();
    if (options.consume) {
        consumer_init();
    }
    if (options.produce) {
        producer_init();
    }
    if (!run_until(connections_are_ready, CONNECT_MS)) {
        fprintf(stderr, "cannot connect to the ports %s\n", options.ports);
        return 1;
    }
    connections_subscribe();
    if (options.produce || options.rereaders > 0) {
        if (options.produce) {
            (void)run_until(NULL, options.consume ? SUBSCRIBE_MS : 0);
            producer_start();
        }
        (void)run_until(NULL, options.warm_up_ms);
    }
    puts("begin");
    begin_us = clock_steady_us();
    (void)run_until(has_all_records, options.duration_ms);
    end_us = clock_steady_us();
    puts("end");
    producer_stop();
    bool drained = run_until(is_drained, DRAIN_MS);
    printf("{\"seconds\": %.6f, \"drained\": %s", (double)(end_us - begin_us) / 1e6,
           drained ? "true" : "false");
    print_progress("acknowledged", &acknowledged);
    print_progress("received", &received);
    puts("}");
    return 0;
}

int main(int argc, char **argv)
{
    static const struct driver *const drivers[] = {&kafka_driver,     &kinesis_driver,
                                                   &nats_driver,      &rabbitmq_driver,
                                                   &reference_driver, &weir_driver};
    enum config_action action;
    struct error error;
    if (config_load(&spec, &argc, argv, &options, &action, &error) != STATUS_OK) {
        fprintf(stderr, "%s\n", error.text);
        return 2;
    }
    if (action == CONFIG_EXIT) {
        return 0;
    }
    for (size_t i = 0; i < sizeof(drivers) / sizeof(drivers[0]); i++) {
        driver = strcmp(drivers[i]->protocol, options.protocol) == 0 ? drivers[i] : driver;
    }
    if (driver == NULL) {
        fprintf(stderr, "unknown protocol %s\n", options.protocol);
        return 2;
    }
    CHECK(options.shards <= SHARDS_MAX && options.window <= WINDOW_MAX);
    CHECK(options.record_bytes >= DATA_BYTES_MIN && options.record_bytes <= DATA_BYTES_MAX);
    signal(SIGPIPE, SIG_IGN);
    setlinebuf(stdout);
    return measure();
}
