/* The broker's configuration keys; docs/reference/configuration.md explains them. */
#include <stddef.h>
#include <string.h>

#include "base/address.h"
#include "base/config.h"
#include "base/limits.h"
#include "base/minmax.h"
#include "broker/cluster/controllers/controllers.h"
#include "broker/server/entrances.h"
#include "broker/server/quarantine.h"
#include "broker/server/server.h"
#include "broker/stream/history/history.h"
#include "lib/process/audit.h"
#include "lib/process/config.h"
#include "lib/process/memory.h"
#include "proto/net/stream.h"
#include "proto/net/tls_check.h"

#define KEY(name, type, field, fallback, help)                            \
    {                                                                     \
        name, type, offsetof(struct server_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("id", CONFIG_U32, id, NULL, "ID of this broker; must match broker-ID in its certificate"),
    KEY("data-dir", CONFIG_STRING, data_dir, NULL,
        "directory for the journal and segments, or one per disk, separated by commas; created if "
        "its parent exists"),
    KEY("groups-per-dir", CONFIG_STRING, groups_per_dir, "1",
        "groups of replicas in each data directory, each with its own journal and on one event loop; auto: a new directory on a fast disk gets up to one per loop, and an existing one keeps its groups"),
    KEY("loops", CONFIG_STRING, loops, "1",
        "event loops, 1 to 64; auto: one per core that the process may use, and at most one per 256MiB of memory"),
    KEY("zone", CONFIG_STRING, zone, NULL,
        "failure domain; a shard's replicas are placed in different zones"),
    KEY("controllers", CONFIG_STRING, controllers, NULL,
        "addresses of all controllers: host:port,host:port (or id=host:port)"),
    KEY("listen-host", CONFIG_STRING, listen_host, "0.0.0.0", "address to listen on"),
    KEY("listen-port", CONFIG_PORT, listen_port, "7311", "port to listen on"),
    KEY("advertised-host", CONFIG_STRING, advertised_host, "",
        "host name that clients and peers connect to; empty: listen-host, or the machine's name"),
    KEY("advertised-port", CONFIG_PORT, advertised_port, "0",
        "port that clients and peers connect to; 0: listen-port"),
    KEY("ca-file", CONFIG_STRING, ca_file, NULL, "CA certificate of the cluster (PEM)"),
    KEY("cert-file", CONFIG_STRING, cert_file, NULL, "this broker's certificate (PEM)"),
    KEY("key-file", CONFIG_STRING, key_file, NULL, "private key of the certificate (PEM)"),
    KEY("certificate-check", CONFIG_DURATION, certificate_check_ms, "2s",
        "how often to check certificate files for changes and reload them; 0ms: only on SIGHUP"),
    KEY("segment-bytes", CONFIG_BYTES, segment_bytes, "64MiB", "size of a segment file"),
    KEY("journal-file-bytes", CONFIG_BYTES, journal_file_bytes, "64MiB", "size of a journal file"),
    KEY("journal-files", CONFIG_U32, journal_files, "8",
        "maximum number of journal files, at least 3"),
    KEY("ring-bytes", CONFIG_BYTES, ring_bytes, "64MiB",
        "memory for the newest part of the journal, a power of two"),
    KEY("cache-bytes", CONFIG_STRING, cache_bytes, "auto",
        "leader's cache of large batches for lagging readers; auto: 1/16 of memory, at most "
        "256MiB per loop, and 0 with less than 1GiB"),
    KEY("metrics-history", CONFIG_DURATION, metrics_history_ms, "24h",
        "how long metrics stay in memory for CloudWatch and the console, from 1m to 24h"),
    KEY("queue-cache-bytes", CONFIG_BYTES, queue_cache_bytes, "64MiB",
        "Cache of decrypted messages for the queues led here; at least 1MiB"),
    KEY("queue-memory", CONFIG_STRING, queue_memory, "auto",
        "Memory for the state of the queues led here, beyond which the largest are throttled; "
        "auto: 1/4 of memory"),
    KEY("block-bytes", CONFIG_BYTES, block_bytes, "0",
        "largest journal write; 0: 1/16 of the ring or a journal file, between 1MiB and 4MiB"),
    KEY("disk-reserve", CONFIG_STRING, disk_reserve, "auto",
        "puts are rejected below this much free space; auto: 2 percent, at least 4 GiB"),
    KEY("third-copy-wait", CONFIG_DURATION, third_copy_wait_ms, "3ms",
        "longest wait for the third replica before a committed put is acknowledged, 50ms at "
        "most; 0ms: no wait"),
    KEY("copy-bandwidth", CONFIG_BYTES, copy_bandwidth, "256MiB",
        "bytes per second read from segments for new or lagging replicas; 0: no limit"),
    KEY("slow-factor", CONFIG_U32, slow_factor, "10",
        "transfer leadership away when this broker's journal writes or event loop are this many "
        "times slower than its peers' for 10 s; 0: never"),
    KEY("scrub-period", CONFIG_DURATION, scrub_period_ms, "7d",
        "how often all stored data is read again and verified; 0ms: never"),
    KEY("scrub-rate", CONFIG_BYTES, scrub_rate, "32MiB",
        "maximum bytes per second that the scrubber reads; 0: no limit"),
    KEY("shutdown-handover", CONFIG_DURATION, shutdown_handover_ms, "10s",
        "time limit for transferring leadership at shutdown; 0ms: no transfer"),
    KEY("shutdown-drain", CONFIG_DURATION, shutdown_drain_ms, "5s",
        "time limit for AWS API and Kafka requests to finish at shutdown; 0ms: no wait"),
    KEY("quarantine-after", CONFIG_DURATION, quarantine_after_ms, "10m",
        "how long a replica must be missing from the metadata before it is quarantined"),
    KEY("quarantine-keep", CONFIG_DURATION, quarantine_keep_ms, "7d",
        "how long a replica stays in quarantine before it is deleted, at least 7 days"),
    KEY("io-backend", CONFIG_STRING, io_backend, "auto",
        "how the journal is written: auto, uring, threads"),
    KEY("direct-io", CONFIG_BOOL, direct_io, "true",
        "bypass the page cache when writing the journal and followers' segments"),
    KEY("connections-max", CONFIG_U32, connections_max, "4096",
        "maximum open connections; 1/8 is reserved for cluster members and 1/8 for administrators"),
    KEY("source-connections", CONFIG_U32, source_connections, "0",
        "maximum connections from one address (IPv6: one /64); 0: no limit"),
    KEY("source-handshakes", CONFIG_U32, source_handshakes, "0",
        "new connections per second from one address, with a 5 s burst; 0: no limit"),
    KEY("kinesis-listen-host", CONFIG_STRING, kinesis_listen_host, "",
        "address of the AWS APIs; empty: listen-host"),
    KEY("kinesis-listen-port", CONFIG_PORT, kinesis_listen_port, "0",
        "HTTPS port of the AWS APIs; 0: disabled"),
    KEY("kinesis-cleartext-port", CONFIG_PORT, kinesis_cleartext_port, "0",
        "plaintext HTTP port of the AWS APIs, for trusted networks; 0: disabled"),
    KEY("kinesis-cert-file", CONFIG_STRING, kinesis_cert_file, "",
        "certificate chain of the AWS APIs (PEM); empty: cert-file"),
    KEY("kinesis-key-file", CONFIG_STRING, kinesis_key_file, "",
        "private key of the certificate (PEM)"),
    KEY("kinesis-endpoints", CONFIG_STRING, kinesis_endpoints, "",
        "VPC endpoints: up to 8 more HTTPS addresses of the AWS APIs, with their aws:SourceVpce "
        "and aws:SourceVpc: vpce-1@vpc-7=10.1.0.5:7441, vpce-2=10.2.0.5:7441"),
    KEY("kinesis-endpoint-certs", CONFIG_STRING, kinesis_endpoint_certs, "",
        "certificate chain and key (one PEM file) of each VPC endpoint that has its own: "
        "vpce-1=/etc/weir/vpce-1.pem"),
    KEY("endpoints", CONFIG_STRING, endpoints, "",
        "VPC endpoints for native clients: local addresses, without a port, that only that "
        "endpoint's clients can reach, with their aws:SourceVpce and aws:SourceVpc: "
        "vpce-1@vpc-7=10.1.0.5"),
    KEY("proxy-protocol-from", CONFIG_STRING, proxy_protocol_from, "",
        "load balancers that send PROXY protocol headers to the AWS APIs and Kafka's ports: "
        "10.0.0.0/24, 10.0.1.7"),
    KEY("kinesis-deduplicate", CONFIG_BOOL, kinesis_deduplicate, "true",
        "deduplicate puts that an AWS SDK retries within ten minutes"),
    KEY("kinesis-compression", CONFIG_STRING, kinesis_compression, "auto",
        "streams whose records from the Kinesis and Firehose APIs are stored compressed: all, "
        "unencrypted, none, or auto: those that are unencrypted or were encrypted before 2.0"),
    KEY("kinesis-local-reads", CONFIG_BOOL, kinesis_local_reads, "true",
        "serve large GetRecords and fan-out reads from this broker's replica instead of the leader's"),
    KEY("kinesis-clock-skew", CONFIG_DURATION, kinesis_clock_skew_ms, "5m",
        "clock skew allowed in request signatures, 1 to 15 minutes"),
    KEY("kafka-listen-host", CONFIG_STRING, kafka_listen_host, "",
        "address of Kafka's protocol; empty: listen-host"),
    KEY("kafka-listen-port", CONFIG_PORT, kafka_listen_port, "0",
        "port of Kafka's protocol with TLS and SASL, which has the certificate of the AWS APIs; "
        "0: disabled"),
    KEY("kafka-cleartext-port", CONFIG_PORT, kafka_cleartext_port, "0",
        "port of Kafka's protocol with SASL but without TLS, for trusted networks; 0: disabled"),
    KEY("kafka-endpoints", CONFIG_STRING, kafka_endpoints, "",
        "VPC endpoints: up to 8 more TLS addresses of Kafka's protocol, written as in "
        "kinesis-endpoints"),
    KEY("kafka-advertised", CONFIG_STRING, kafka_advertised, "",
        "where Kafka's clients reach this broker: HOST or HOST:PORT, or by listener, as in "
        "tls=HOST:PORT, cleartext=HOST, vpce-1=HOST; empty: advertised-host, and an endpoint's "
        "own address"),
    KEY("kafka-auto-create", CONFIG_BOOL, kafka_auto_create, "false",
        "create a topic when a Kafka client asks for one that does not exist"),
    KEY("kafka-default-partitions", CONFIG_U32, kafka_default_partitions, "1",
        "partitions of a topic that is created automatically, or without a number of them"),
    KEY("kafka-idle-timeout", CONFIG_DURATION, kafka_idle_ms, "10m",
        "how long a Kafka client's connection stays open without requests, at least 1s"),
    KEY("sqs-url-base", CONFIG_STRING, sqs_url_base, "",
        "Scheme and host of queue URLs, behind a proxy that ends TLS; empty: those of the request"),
    KEY("dev-forward", CONFIG_STRING, dev_forward, "",
        "set by weir dev --forward; any other cluster rejects it"),
    KEY("neighbours", CONFIG_BOOL, neighbours, "true",
        "serve the DynamoDB, CloudWatch, STS and IAM APIs beside Kinesis, Firehose and KMS"),
    KEY("client-metrics", CONFIG_U32, client_metrics, "20000",
        "maximum series of client metrics (PutMetricData); 0: accept and discard them"),
    KEY("limit-write-bytes", CONFIG_BYTES, limit_write_bytes, "1MiB",
        "write throughput of a shard for Kinesis clients, in bytes per second; 0: no limit"),
    KEY("limit-write-records", CONFIG_U32, limit_write_records, "1000",
        "write throughput of a shard for Kinesis clients, in records per second; 0: no limit"),
    KEY("limit-read-bytes", CONFIG_BYTES, limit_read_bytes, "2MiB",
        "GetRecords throughput of a shard, in bytes per second; 0: no limit"),
    KEY("limit-read-calls", CONFIG_U32, limit_read_calls, "5",
        "GetRecords calls per second per shard; 0: no limit"),
    KEY("limit-iterator-calls", CONFIG_U32, limit_iterator_calls, "5",
        "GetShardIterator calls per second per shard; 0: no limit"),
    KEY("limit-subscription-bytes", CONFIG_BYTES, limit_subscription_bytes, "2MiB",
        "enhanced fan-out bytes per second per consumer and shard; 0: no limit"),
    KEY("limit-operations", CONFIG_STRING, limit_operations, "aws",
        "cluster-wide calls per second of other operations: aws, off, or overrides of AWS's "
        "quotas: DescribeStream=20,CreateStream=0 (0: no limit)"),
    KEY("data-key-refresh", CONFIG_DURATION, data_key_refresh_ms, "5m",
        "how often to refresh the data keys of encrypted streams from the controllers"),
    KEY("data-key-life", CONFIG_DURATION, data_key_life_ms, "1h",
        "how long cached data keys stay valid without controllers; after that, encrypted "
        "streams are unavailable"),
    KEY("rights-life", CONFIG_DURATION, rights_life_ms, "24h",
        "how long cached permissions stay valid without controllers; after that, users are denied"),
    AUDIT_CONFIG_KEYS,
    PROCESS_CONFIG_KEYS,
};

static const struct config_spec spec = {
    .program = "weir-broker",
    .summary = "Serves the shards of streams and replicates them.",
    .version = WEIR_VERSION,
    .env_taken = "kinesis-endpoints", /* clients find brokers by it */
    .env_instead = "kinesis-doors",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

/* Else it would serve nobody, and not know it. */
NODISCARD static enum status check_addresses(const struct server_config *c, struct error *error)
{
    struct error why;
    struct address list[CONTROLLERS_MAX];
    uint32_t count;
    if (address_list("controllers", c->controllers, list, CONTROLLERS_MAX, &count, error) !=
        STATUS_OK) {
        return STATUS_INVALID;
    }
    if (address_check_host(c->advertised_host, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "advertised-host: %s", why.text);
    }
    if (c->sqs_url_base[0] != '\0' && strncmp(c->sqs_url_base, "http://", 7) != 0 &&
        strncmp(c->sqs_url_base, "https://", 8) != 0) {
        return error_set(error, STATUS_INVALID,
                         "sqs-url-base: must begin with http:// or https://");
    }
    return STATUS_OK;
}

uint32_t server_config_loops(const struct server_config *config)
{
    enum { MEMORY_PER_LOOP = 256 << 20 };
    uint32_t count = 0;
    struct error why;
    if (strcmp(config->loops, "auto") == 0) {
        /* Small containers on large machines often have no CPU limit. */
        uint64_t affordable = max_u64(process_memory_bytes("") / MEMORY_PER_LOOP, 1);
        return (uint32_t)min_u64(min_u64(process_cores(""), affordable), SERVER_LOOPS_MAX);
    }
    bool is_number = config_value_parse(CONFIG_U32, config->loops, &count, &why) == STATUS_OK;
    return is_number && count <= SERVER_LOOPS_MAX ? count : 0;
}

uint32_t server_config_groups(const struct server_config *config)
{
    uint32_t count = 1;
    struct error why;
    bool is_valid =
        strcmp(config->groups_per_dir, "auto") == 0 ||
        config_value_parse(CONFIG_U32, config->groups_per_dir, &count, &why) == STATUS_OK;
    return is_valid && count <= DISKS_MAX ? count : 0;
}

NODISCARD static enum status check_threads(const struct server_config *c, struct error *error)
{
    if (server_config_loops(c) == 0) {
        return error_set(error, STATUS_INVALID, "loops: '%s' is not auto or a number from 1 to %d",
                         c->loops, SERVER_LOOPS_MAX);
    }
    if (server_config_groups(c) == 0) {
        return error_set(error, STATUS_INVALID,
                         "groups-per-dir: '%s' is not auto or a number from 1 to %d",
                         c->groups_per_dir, DISKS_MAX);
    }
    return STATUS_OK;
}

NODISCARD static enum status check_compression(const struct server_config *c, struct error *error)
{
    const char *scope = c->kinesis_compression;
    if (strcmp(scope, "auto") != 0 && strcmp(scope, "all") != 0 &&
        strcmp(scope, "unencrypted") != 0 && strcmp(scope, "none") != 0) {
        return error_set(error, STATUS_INVALID,
                         "kinesis-compression: '%s' is not auto, all, unencrypted or none", scope);
    }
    return STATUS_OK;
}

NODISCARD static enum status check_retentions(const struct server_config *c, struct error *error)
{
    if (c->metrics_history_ms < HISTORY_MINUTE_MS ||
        c->metrics_history_ms > (uint64_t)HISTORY_MINUTES * HISTORY_MINUTE_MS) {
        return error_set(error, STATUS_INVALID, "metrics-history: must be between 1m and 24h");
    }
    if (c->quarantine_keep_ms < QUARANTINE_KEEP_MIN_MS) {
        return error_set(error, STATUS_INVALID, "quarantine-keep: less than 7 days");
    }
    if (c->kafka_idle_ms < 1000) {
        return error_set(error, STATUS_INVALID, "kafka-idle-timeout: less than a second");
    }
    if (c->kafka_default_partitions < 1 || c->kafka_default_partitions > SHARDS_PER_STREAM_MAX) {
        return error_set(error, STATUS_INVALID, "kafka-default-partitions: a topic has 1 to %d",
                         SHARDS_PER_STREAM_MAX);
    }
    return STATUS_OK;
}

NODISCARD static enum status check(const void *config, struct error *error)
{
    const struct server_config *c = config;
    enum status status = check_addresses(c, error);
    struct entrances entrances = {0};
    status = status == STATUS_OK ? check_threads(c, error) : status;
    status = status == STATUS_OK ? check_compression(c, error) : status;
    status = status == STATUS_OK ? check_retentions(c, error) : status;
    status =
        status == STATUS_OK ? entrances_read(&entrances, c, c->advertised_host, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (c->id == 0) {
        return error_set(error, STATUS_INVALID, "id: brokers count from 1");
    }
    if (c->connections_max == 0) {
        return error_set(error, STATUS_INVALID, "connections-max: must not be 0");
    }
    if (strcmp(c->io_backend, "auto") != 0 && strcmp(c->io_backend, "uring") != 0 &&
        strcmp(c->io_backend, "threads") != 0) {
        return error_set(error, STATUS_INVALID, "io-backend: '%s' is not auto, uring or threads",
                         c->io_backend);
    }
    if (c->ring_bytes == 0 || (c->ring_bytes & (c->ring_bytes - 1)) != 0) {
        return error_set(error, STATUS_INVALID, "ring-bytes: not a power of two");
    }
    if ((c->kinesis_cert_file[0] == '\0') != (c->kinesis_key_file[0] == '\0')) {
        return error_set(error, STATUS_INVALID,
                         "kinesis-cert-file and kinesis-key-file: one does not go without the "
                         "other");
    }
    if (c->kinesis_clock_skew_ms < 60 * 1000 || c->kinesis_clock_skew_ms > 15 * 60 * 1000) {
        return error_set(error, STATUS_INVALID, "kinesis-clock-skew: not 1 to 15 minutes");
    }
    if (c->limit_write_bytes > UINT32_MAX || c->limit_read_bytes > UINT32_MAX ||
        c->limit_subscription_bytes > UINT32_MAX) {
        return error_set(error, STATUS_INVALID,
                         "limit-write-bytes, limit-read-bytes, limit-subscription-bytes: too "
                         "large");
    }
    if (c->third_copy_wait_ms > THIRD_COPY_MS_MAX) {
        return error_set(error, STATUS_INVALID, "third-copy-wait: more than %d ms",
                         THIRD_COPY_MS_MAX);
    }
    if (c->copy_bandwidth != 0 && c->copy_bandwidth < 1024 * 1024) {
        return error_set(error, STATUS_INVALID, "copy-bandwidth: less than 1 MiB; 0 is no limit");
    }
    if (c->slow_factor == 1) {
        return error_set(error, STATUS_INVALID,
                         "slow-factor: 1 would call half of the brokers slow; at least 2, or 0");
    }
    if ((c->scrub_period_ms != 0 && c->scrub_period_ms < 1000) ||
        (c->scrub_rate != 0 && c->scrub_rate < 64 * 1024)) {
        return error_set(error, STATUS_INVALID,
                         "scrub-period: less than a second, or scrub-rate: less than 64 KiB");
    }
    if (c->quarantine_after_ms < 1000) {
        return error_set(error, STATUS_INVALID, "quarantine-after: less than a second");
    }
    if (c->data_key_refresh_ms < 1000 || c->data_key_life_ms < c->data_key_refresh_ms) {
        return error_set(error, STATUS_INVALID,
                         "data-key-refresh: less than a second, or more than data-key-life");
    }
    if (c->rights_life_ms < 10 * 1000) {
        return error_set(error, STATUS_INVALID, "rights-life: less than ten seconds");
    }
    if (c->block_bytes > UINT32_MAX) {
        return error_set(error, STATUS_INVALID, "block-bytes: too large");
    }
    return process_config_check(c->certificate_check_ms, c->log_level, c->log_format, error);
}

static enum status open_files(const void *config, struct error *error)
{
    const struct server_config *c = config;
    struct net_tls *tls = NULL;
    enum status status =
        net_tls_check_server(c->ca_file, c->cert_file, c->key_file, RPC_ROLE_BROKER, c->id, error);
    if (status == STATUS_OK && (c->kinesis_listen_port != 0 || c->kafka_listen_port != 0) &&
        c->kinesis_cert_file[0] != '\0') {
        status = net_tls_open_public(c->kinesis_cert_file, c->kinesis_key_file, &tls, error);
    }
    net_tls_close(tls);
    return status;
}

static struct process_config program = {.spec = &spec,
                                        .check = check,
                                        .open_files = open_files,
                                        .config_bytes = sizeof(struct server_config)};

enum status server_config_load(int argc, char **argv, struct server_config *out, bool *out_exit,
                               struct error *error)
{
    return process_config_load(&program, argc, argv, out, out_exit, error);
}

void server_config_release(struct server_config *config)
{
    config_release(&spec, config);
}

const struct config_spec *server_config_spec(void)
{
    return &spec;
}

enum status server_config_reload_log(struct error *error)
{
    struct server_config again = {0};
    return process_config_again(&program, &again, error); /* the check sets the log */
}
