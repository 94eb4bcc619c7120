/* The broker's configuration keys; docs/reference/configuration.md explains them. */
#include <stddef.h>
#include <string.h>

#include "base/address.h"
#include "base/config.h"
#include "base/limits.h"
#include "broker/server/entrances.h"
#include "broker/server/quarantine.h"
#include "broker/server/server.h"
#include "lib/process/config.h"

#define KEY(name, type, field, fallback, help)                            \
    {                                                                     \
        name, type, offsetof(struct server_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("id", CONFIG_U32, id, NULL, "number of this broker; its certificate names broker-ID"),
    KEY("data-dir", CONFIG_STRING, data_dir, NULL,
        "directory of journal and segments; made when missing, its parent must exist"),
    KEY("zone", CONFIG_STRING, zone, NULL,
        "failure domain: replicas of a shard lie in different zones"),
    KEY("controllers", CONFIG_STRING, controllers, NULL,
        "addresses of all controllers: host:port,host:port (or id=host:port)"),
    KEY("listen-host", CONFIG_STRING, listen_host, "0.0.0.0", "address to listen on"),
    KEY("listen-port", CONFIG_PORT, listen_port, "7311", "port to listen on"),
    KEY("advertised-host", CONFIG_STRING, advertised_host, "",
        "name under which others reach this broker; empty: listen-host, or the host's name"),
    KEY("advertised-port", CONFIG_PORT, advertised_port, "0",
        "port under which others reach this broker; 0: listen-port"),
    KEY("ca-file", CONFIG_STRING, ca_file, NULL, "PEM: the authority that signs the cluster"),
    KEY("cert-file", CONFIG_STRING, cert_file, NULL, "PEM: this broker's certificate"),
    KEY("key-file", CONFIG_STRING, key_file, NULL, "PEM: its key"),
    KEY("certificate-check", CONFIG_DURATION, certificate_check_ms, "1m",
        "how often these files and those of the Kinesis interface are looked at, and read again "
        "when they have changed; 0ms: only on SIGHUP"),
    KEY("segment-bytes", CONFIG_BYTES, segment_bytes, "64MiB", "size of a segment file"),
    KEY("journal-file-bytes", CONFIG_BYTES, journal_file_bytes, "64MiB", "size of a journal file"),
    KEY("journal-files", CONFIG_U32, journal_files, "8", "journal files at most, at least 3"),
    KEY("ring-bytes", CONFIG_BYTES, ring_bytes, "64MiB",
        "memory for the newest part of the journal, a power of two"),
    KEY("cache-bytes", CONFIG_STRING, cache_bytes, "auto",
        "memory for large batches that this broker leads, for readers that are behind; auto: a "
        "sixteenth of its memory, at most 256MiB, and 0 below 1GiB"),
    KEY("block-bytes", CONFIG_BYTES, block_bytes, "1MiB", "largest journal write"),
    KEY("disk-reserve", CONFIG_STRING, disk_reserve, "auto",
        "puts are refused below this much free space; auto: 2 percent, at least 4 GiB"),
    KEY("third-copy-wait", CONFIG_DURATION, third_copy_wait_ms, "3ms",
        "longest wait for the third replica before a committed put is acknowledged, 50ms at "
        "most; 0ms: no wait"),
    KEY("copy-bandwidth", CONFIG_BYTES, copy_bandwidth, "256MiB",
        "bytes a second that are read from segments to feed replicas that lag or are new; 0: no limit"),
    KEY("slow-factor", CONFIG_U32, slow_factor, "10",
        "this broker hands over its leaderships when its journal writes, or its process, are "
        "this many times slower than the others' for 10 s; 0: never"),
    KEY("scrub-period", CONFIG_DURATION, scrub_period_ms, "7d",
        "how often all stored data is read again and verified; 0ms: never"),
    KEY("scrub-rate", CONFIG_BYTES, scrub_rate, "32MiB",
        "most bytes a second that scrub-period may read; 0: no limit"),
    KEY("shutdown-handover", CONFIG_DURATION, shutdown_handover_ms, "10s",
        "longest time for handing over leaderships before the broker stops; 0ms: none"),
    KEY("shutdown-drain", CONFIG_DURATION, shutdown_drain_ms, "5s",
        "longest time after that for running requests of Kinesis clients to end; 0ms: none"),
    KEY("quarantine-after", CONFIG_DURATION, quarantine_after_ms, "10m",
        "how long the controllers must not have listed a shard before its replica goes to "
        "quarantine"),
    KEY("quarantine-keep", CONFIG_DURATION, quarantine_keep_ms, "7d",
        "how long a replica stays in quarantine before it is deleted, at least 7 days"),
    KEY("io-backend", CONFIG_STRING, io_backend, "auto",
        "how the journal is written: auto, uring, threads"),
    KEY("direct-io", CONFIG_BOOL, direct_io, "true",
        "write the journal, and segments of followers, past the page cache"),
    KEY("connections-max", CONFIG_U32, connections_max, "4096",
        "connections served at a time; an eighth is kept for the cluster's own processes, and "
        "another one for administrators"),
    KEY("source-connections", CONFIG_U32, source_connections, "0",
        "of these, connections from one address (IPv6: one /64); 0: no limit"),
    KEY("source-handshakes", CONFIG_U32, source_handshakes, "0",
        "new connections a second from one address, 5 seconds' worth at once; 0: no limit"),
    KEY("kinesis-listen-host", CONFIG_STRING, kinesis_listen_host, "",
        "address for clients of the Kinesis interface; empty: listen-host"),
    KEY("kinesis-listen-port", CONFIG_PORT, kinesis_listen_port, "0",
        "its port for HTTPS; 0: not served"),
    KEY("kinesis-cleartext-port", CONFIG_PORT, kinesis_cleartext_port, "0",
        "its port for HTTP without TLS, for networks that are trusted; 0: not served"),
    KEY("kinesis-cert-file", CONFIG_STRING, kinesis_cert_file, "",
        "PEM: the certificate chain that its clients see; empty: cert-file"),
    KEY("kinesis-key-file", CONFIG_STRING, kinesis_key_file, "", "PEM: its key"),
    KEY("kinesis-endpoints", CONFIG_STRING, kinesis_endpoints, "",
        "doors: further addresses of it for HTTPS, 8 at most, with the ids that policies call "
        "aws:SourceVpce and aws:SourceVpc: vpce-1@vpc-7=10.1.0.5:7441, vpce-2=10.2.0.5:7441"),
    KEY("kinesis-endpoint-certs", CONFIG_STRING, kinesis_endpoint_certs, "",
        "PEM files with a certificate chain and its key, of doors that have their own: "
        "vpce-1=/etc/weir/vpce-1.pem"),
    KEY("endpoints", CONFIG_STRING, endpoints, "",
        "the same for native clients: addresses of this machine, without a port, on which only "
        "the clients of that door reach it: vpce-1@vpc-7=10.1.0.5"),
    KEY("proxy-protocol-from", CONFIG_STRING, proxy_protocol_from, "",
        "load balancers before the Kinesis interface that send PROXY headers of version 2: "
        "10.0.0.0/24, 10.0.1.7"),
    KEY("kinesis-deduplicate", CONFIG_BOOL, kinesis_deduplicate, "true",
        "a put that an AWS SDK sends again is not stored again, for ten minutes"),
    KEY("kinesis-clock-skew", CONFIG_DURATION, kinesis_clock_skew_ms, "5m",
        "how far a client's clock may be off when it signs, 1 to 15 minutes"),
    KEY("neighbours", CONFIG_BOOL, neighbours, "true",
        "serve the DynamoDB, CloudWatch, STS and IAM APIs beside Kinesis, Firehose and KMS"),
    KEY("client-metrics", CONFIG_U32, client_metrics, "20000",
        "series of the metrics that clients send; 0: taken, and dropped"),
    KEY("limit-write-bytes", CONFIG_BYTES, limit_write_bytes, "1MiB",
        "bytes a second that Kinesis clients put into a shard; 0: no limit"),
    KEY("limit-write-records", CONFIG_U32, limit_write_records, "1000",
        "records a second that they put into a shard; 0: no limit"),
    KEY("limit-read-bytes", CONFIG_BYTES, limit_read_bytes, "2MiB",
        "bytes a second that their GetRecords read of a shard; 0: no limit"),
    KEY("limit-read-calls", CONFIG_U32, limit_read_calls, "5",
        "calls of GetRecords a second for a shard; 0: no limit"),
    KEY("limit-iterator-calls", CONFIG_U32, limit_iterator_calls, "5",
        "calls of GetShardIterator a second for a shard; 0: no limit"),
    KEY("limit-subscription-bytes", CONFIG_BYTES, limit_subscription_bytes, "2MiB",
        "bytes a second that a subscription of a consumer to a shard gets; 0: no limit"),
    KEY("limit-operations", CONFIG_STRING, limit_operations, "aws",
        "calls a second of other operations, at all brokers together: aws, off, or exceptions from aws: "
        "DescribeStream=20,CreateStream=0 (0: no limit)"),
    KEY("data-key-refresh", CONFIG_DURATION, data_key_refresh_ms, "5m",
        "how often a broker asks the controllers again for the keys of encrypted streams"),
    KEY("data-key-life", CONFIG_DURATION, data_key_life_ms, "1h",
        "how long a broker keeps those keys without controllers; then it stops serving "
        "encrypted streams"),
    KEY("rights-life", CONFIG_DURATION, rights_life_ms, "24h",
        "how long a broker goes by the rights of users without controllers; then it refuses "
        "them"),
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
    struct address address;
    const char *list = c->controllers;
    do {
        if (address_next(&list, &address, &why) != STATUS_OK) {
            return error_set(error, STATUS_INVALID, "controllers: %s", why.text);
        }
    } while (address.host[0] != '\0');
    if (address_check_host(c->advertised_host, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "advertised-host: %s", why.text);
    }
    return STATUS_OK;
}

NODISCARD static enum status check(const void *config, struct error *error)
{
    const struct server_config *c = config;
    enum status status = check_addresses(c, error);
    struct entrances entrances = {0};
    status = status == STATUS_OK ? entrances_read(&entrances, c, error) : status;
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
    if (c->quarantine_keep_ms < QUARANTINE_KEEP_MIN_MS) {
        return error_set(error, STATUS_INVALID, "quarantine-keep: less than 7 days");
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

static struct process_config program = {.spec = &spec, .check = check};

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
