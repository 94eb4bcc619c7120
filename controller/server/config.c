#include <stddef.h>
#include <string.h>

#include "base/address.h"
#include "base/config.h"
#include "base/door.h"
#include "controller/server/server.h"
#include "controller/state/secret/secret.h"
#include "lib/process/audit.h"
#include "lib/process/config.h"
#include "proto/net/tls_check.h"

#define KEY(name, type, field, fallback, help)                            \
    {                                                                     \
        name, type, offsetof(struct server_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("id", CONFIG_U32, id, NULL,
        "ID of this controller; must match controller-ID in its certificate"),
    KEY("data-dir", CONFIG_STRING, data_dir, NULL,
        "directory for the Raft log and metadata; created if its parent exists"),
    KEY("controllers", CONFIG_STRING, controllers, NULL,
        "advertised addresses of all controllers, including this one: "
        "1=host:port,2=host:port,3=..."),
    KEY("hold-upgrade", CONFIG_BOOL, holds_upgrade, "false",
        "after an upgrade, keep writing the earlier release's formats until weirctl upgrade finish"),
    KEY("join", CONFIG_BOOL, join, "false",
        "with an empty data directory, wait for weirctl controller add instead of creating a "
        "new cluster"),
    KEY("restore-file", CONFIG_STRING, restore_file, "",
        "backup to restore into an empty data directory; the same on all controllers"),
    KEY("restore-from-archive", CONFIG_BOOL, restore_from_archive, "false",
        "with restore-file: all brokers are lost too, so restore the shards from the archive; the "
        "same on all controllers"),
    KEY("site", CONFIG_STRING, site, "", "name of this site, for when it becomes a standby"),
    KEY("listen-host", CONFIG_STRING, listen_host, "0.0.0.0", "address to listen on"),
    KEY("listen-port", CONFIG_PORT, listen_port, "0",
        "port to listen on; 0: the port of this controller in the list of controllers"),
    KEY("ca-file", CONFIG_STRING, ca_file, NULL, "CA certificate of the cluster (PEM)"),
    KEY("cert-file", CONFIG_STRING, cert_file, NULL, "this controller's certificate (PEM)"),
    KEY("key-file", CONFIG_STRING, key_file, NULL, "private key of the certificate (PEM)"),
    KEY("certificate-check", CONFIG_DURATION, certificate_check_ms, "2s",
        "how often to check certificate files for changes and reload them; 0ms: only on SIGHUP"),
    KEY("cluster-key-file", CONFIG_STRING, cluster_key_file, "",
        "keys that encrypt secrets in the metadata: 64 hex digits per line, the first encrypts, "
        "all decrypt; the same on all controllers; required for access keys"),
    KEY("account-id", CONFIG_STRING, account_id, "000000000000",
        "12-digit account ID in ARNs; read only when the cluster is created"),
    KEY("region", CONFIG_STRING, region, "us-east-1",
        "region in ARNs and signatures; read only when the cluster is created"),
    KEY("endpoints", CONFIG_STRING, endpoints, "",
        "VPC endpoints for native clients: local addresses, without a port, that only that "
        "endpoint's clients can reach, with their aws:SourceVpce and aws:SourceVpc: "
        "vpce-1@vpc-7=10.1.0.5"),
    KEY("connections-max", CONFIG_U32, connections_max, "4096",
        "maximum open connections; 1/8 is reserved for cluster members and 1/8 for administrators"),
    KEY("source-connections", CONFIG_U32, source_connections, "0",
        "maximum connections from one address (IPv6: one /64); 0: no limit"),
    KEY("source-handshakes", CONFIG_U32, source_handshakes, "0",
        "new connections per second from one address, with a 5 s burst; 0: no limit"),
    KEY("broker-timeout", CONFIG_DURATION, broker_timeout_ms, "1s",
        "a broker is declared dead after this long without a heartbeat"),
    KEY("session-grace", CONFIG_DURATION, session_grace_ms, "300ms",
        "a disconnected broker is declared dead unless it reconnects within this time"),
    KEY("beat-every", CONFIG_DURATION, beat_every_ms, "100ms", "interval of broker heartbeats"),
    KEY("election-timeout", CONFIG_DURATION, election_timeout_ms, "500ms",
        "how long controllers wait for a heartbeat of the active one before they elect another"),
    KEY("heartbeat", CONFIG_DURATION, heartbeat_ms, "50ms", "interval of Raft heartbeats"),
    KEY("snapshot-entries", CONFIG_U32, snapshot_entries, "20000",
        "take a snapshot and compact the Raft log after this many entries"),
    KEY("snapshot-bytes", CONFIG_BYTES, snapshot_bytes, "64MiB",
        "take a snapshot and compact the Raft log after this many bytes"),
    KEY("trailing-entries", CONFIG_U32, trailing_entries, "5000",
        "log entries retained before a snapshot, for lagging controllers"),
    KEY("scaling-window", CONFIG_DURATION, scaling_window_ms, "1m",
        "a shard of an on-demand stream is split when more than half of its capacity was used "
        "for this long"),
    KEY("scaling-idle", CONFIG_DURATION, scaling_idle_ms, "6h",
        "adjacent shards are merged after together using less than a quarter of one shard's "
        "capacity for this long"),
    KEY("scaling-cooldown", CONFIG_DURATION, scaling_cooldown_ms, "1m",
        "minimum time between scaling steps of an on-demand stream"),
    KEY("scaling-shards-max", CONFIG_U32, scaling_shards_max, "200",
        "maximum open shards of an on-demand stream; 0: no automatic scaling"),
    KEY("replace-after", CONFIG_DURATION, replace_after_ms, "15m",
        "how long a broker must be dead before its replicas are rebuilt on others"),
    KEY("moves-at-once", CONFIG_U32, moves_at_once, "32", "maximum concurrent replica moves"),
    KEY("table-items-max", CONFIG_U32, table_items_max, "100000",
        "maximum items in a DynamoDB table"),
    KEY("tables-bytes", CONFIG_BYTES, tables_bytes, "256MiB",
        "maximum total size of all tables; above it, writes that add data are rejected"),
    KEY("table-writes", CONFIG_U32, table_writes, "10000", "item writes per second per table"),
    KEY("tables-writes", CONFIG_U32, tables_writes, "20000",
        "item writes per second for all tables"),
    KEY("queues-max", CONFIG_U32, queues_max, "250000", "maximum number of queues"),
    KEY("queues-bytes", CONFIG_BYTES, queues_bytes, "256MiB",
        "maximum total size of the attributes, policies and tags of all queues"),
    KEY("rejected-bytes", CONFIG_BYTES, rejected_bytes, "1GiB",
        "maximum size of the rejected records that a flow keeps of one source"),
    KEY("topics-max", CONFIG_U32, topics_max, "100000", "maximum number of topics"),
    KEY("subscriptions-max", CONFIG_U32, subscriptions_max, "12500000",
        "maximum number of subscriptions of all topics"),
    KEY("topics-bytes", CONFIG_BYTES, topics_bytes, "512MiB",
        "maximum total size of the attributes of all topics and subscriptions"),
    KEY("topic-shards", CONFIG_U32, topic_shards, "4",
        "shards of a new stream of topics, up to 64"),
    KEY("topic-retention", CONFIG_DURATION, topic_retention_ms, "24h",
        "how long a new topic without an archive keeps its messages, in whole hours"),
    KEY("public-url", CONFIG_STRING, public_url, "",
        "scheme and host of the links in topics' messages; default: those of each Subscribe"),
    KEY("compare-entries", CONFIG_U32, compare_entries, "1024",
        "log entries after which the controllers compare their states; the same on all of them"),
    KEY("test-history-divisor", CONFIG_U32, history_divisor, "1",
        "for tests only: divides the bounds on past requests, events and deleted resources; "
        "above 1, retries can apply twice and topics can lose messages"),
    KEY("lease-term", CONFIG_DURATION, lease_term_ms, "10s",
        "lease duration: a worker loses its leases after this long without a heartbeat"),
    KEY("lease-hand-over", CONFIG_DURATION, lease_hand_over_ms, "30s",
        "time limit for a worker to finish its records when its lease is reassigned"),
    KEY("lease-moves", CONFIG_U32, lease_moves, "0",
        "concurrent lease moves per application when rebalancing; 0: 2 percent of its leases, "
        "at least 4"),
    KEY("kafka-groups-max", CONFIG_U32, kafka_groups_max, "100000",
        "maximum number of Kafka groups"),
    KEY("kafka-group-members-max", CONFIG_U32, kafka_group_members, "5000",
        "maximum members of a Kafka group"),
    KEY("kafka-members-bytes", CONFIG_BYTES, kafka_members_bytes, "128MiB",
        "maximum total size of the members of all Kafka groups, with their assignments"),
    KEY("kafka-offsets-bytes", CONFIG_BYTES, kafka_offsets_bytes, "256MiB",
        "maximum total size of all committed offsets: 64 bytes each, and their metadata"),
    KEY("kafka-offsets-retention", CONFIG_DURATION, kafka_retention_ms, "168h",
        "how long offsets are kept without members or commits; at least as long as their "
        "stream's records"),
    KEY("kafka-watch-groups-after", CONFIG_DURATION, kafka_watch_after_ms, "10m",
        "health ignores a Kafka group without members that was in use for less time"),
    KEY("kafka-user-commits", CONFIG_U32, kafka_user_commits, "20000",
        "offsets that one user may commit per second; further commits wait"),
    KEY("kafka-initial-rebalance-delay", CONFIG_DURATION, kafka_initial_delay_ms, "3s",
        "how long an empty Kafka group waits for more members after the first has joined"),
    KEY("kafka-session-timeout-min", CONFIG_DURATION, kafka_session_min_ms, "6s",
        "shortest session.timeout.ms that a member may choose"),
    KEY("kafka-session-timeout-max", CONFIG_DURATION, kafka_session_max_ms, "30m",
        "longest session.timeout.ms that a member may choose"),
    AUDIT_CONFIG_KEYS,
    PROCESS_CONFIG_KEYS,
};

static const struct config_spec spec = {
    .program = "weir-controller",
    .summary = "Keeps the cluster's metadata, watches its brokers and elects leaders of shards.",
    .version = WEIR_VERSION,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

/* They are in every ARN, and the cluster would not begin with others. */
NODISCARD static enum status check_names(const struct server_config *c, struct error *error)
{
    size_t account = strlen(c->account_id), region = strlen(c->region);
    if (account != 0 && (account != 12 || strspn(c->account_id, "0123456789") != account)) {
        return error_set(error, STATUS_INVALID,
                         "account-id: '%.40s' is not 12 digits, without dashes", c->account_id);
    }
    if (region > 32 || strspn(c->region, "abcdefghijklmnopqrstuvwxyz0123456789-") != region) {
        return error_set(error, STATUS_INVALID,
                         "region: '%.80s' is not a region's name such as eu-west-1: at most 32 "
                         "characters of a-z, 0-9 and -, without quotes or a comment",
                         c->region);
    }
    return STATUS_OK;
}

NODISCARD static enum status check_topics(const struct server_config *c, struct error *error)
{
    const uint64_t hour_ms = 3600000;
    const char *url = c->public_url;
    if (c->topic_shards == 0 || c->topic_shards > 64) {
        return error_set(error, STATUS_INVALID, "topic-shards: must be between 1 and 64");
    }
    if (c->topic_retention_ms == 0 || c->topic_retention_ms % hour_ms != 0 ||
        c->topic_retention_ms > hour_ms * 24 * 365) {
        return error_set(error, STATUS_INVALID,
                         "topic-retention: must be whole hours, from 1h to 365 days");
    }
    if (url[0] != '\0' && ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
                           url[strlen(url) - 1] == '/')) {
        return error_set(error, STATUS_INVALID,
                         "public-url: must be like https://HOST:PORT, without a slash at the end");
    }
    return STATUS_OK;
}

NODISCARD static enum status check_kafka(const struct server_config *c, struct error *error)
{
    const uint64_t day_ms = UINT64_C(24) * 3600000;
    if (c->kafka_groups_max == 0 || c->kafka_group_members == 0 || c->kafka_user_commits == 0) {
        return error_set(
            error, STATUS_INVALID,
            "kafka-groups-max, kafka-group-members-max and kafka-user-commits must not be 0");
    }
    if (c->kafka_retention_ms < 1000 || c->kafka_retention_ms > 36500 * day_ms) {
        return error_set(error, STATUS_INVALID,
                         "kafka-offsets-retention: must be between 1s and 100 years");
    }
    if (c->kafka_initial_delay_ms > 60000) {
        return error_set(error, STATUS_INVALID, "kafka-initial-rebalance-delay: more than 1m");
    }
    if (c->kafka_session_min_ms < 100 || c->kafka_session_min_ms > c->kafka_session_max_ms ||
        c->kafka_session_max_ms > day_ms) {
        return error_set(error, STATUS_INVALID,
                         "kafka-session-timeout-min and kafka-session-timeout-max: must be in "
                         "this order, between 100ms and 24h");
    }
    return STATUS_OK;
}

static _Atomic bool has_restore_file;

bool server_config_has_restore_file(void)
{
    return has_restore_file;
}

static enum status check_restore(const struct server_config *c, struct error *error)
{
    if (c->join && c->restore_file[0] != '\0') {
        return error_set(
            error, STATUS_INVALID,
            "restore-file: a controller that joins gets its state from the others. To restore, "
            "remove join, and list all controllers in the key controllers of each one");
    }
    if (c->restore_from_archive && c->restore_file[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "restore-from-archive: needs restore-file, a state from weir-archivist "
                         "fetch-state");
    }
    return STATUS_OK;
}

static enum status check(const void *config, struct error *error)
{
    const struct server_config *c = config;
    has_restore_file = c->restore_file[0] != '\0';
    const struct {
        const char *name;
        uint64_t value, least;
    } times[] = {
        {"broker-timeout", c->broker_timeout_ms, 2 * c->beat_every_ms},
        {"session-grace", c->session_grace_ms, 1},
        {"beat-every", c->beat_every_ms, 10},
        {"election-timeout", c->election_timeout_ms, 2 * c->heartbeat_ms},
        {"heartbeat", c->heartbeat_ms, 1},
        {"lease-term", c->lease_term_ms, 1000},
        {"lease-hand-over", c->lease_hand_over_ms, 100},
    };
    if (c->scaling_window_ms < 500 || c->scaling_idle_ms < 1000 || c->scaling_cooldown_ms == 0) {
        return error_set(error, STATUS_INVALID,
                         "scaling-window must be 500ms or more, scaling-idle 1s or more, "
                         "scaling-cooldown above 0");
    }
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        if (times[i].value < times[i].least || times[i].value > 3600000) {
            return error_set(error, STATUS_INVALID, "%s: must be between %llums and 1h",
                             times[i].name, (unsigned long long)times[i].least);
        }
    }
    if (c->id == 0) {
        return error_set(error, STATUS_INVALID, "id: controllers count from 1");
    }
    enum status named = check_names(c, error);
    named = named == STATUS_OK ? check_topics(c, error) : named;
    named = named == STATUS_OK ? check_kafka(c, error) : named;
    named = named == STATUS_OK ? check_restore(c, error) : named;
    if (named != STATUS_OK) {
        return named;
    }
    struct doors doors;
    struct error why;
    if (doors_parse(c->endpoints, false, &doors, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "endpoints: %s", why.text);
    }
    if (c->snapshot_bytes < 1024 || c->snapshot_bytes > UINT32_MAX) {
        return error_set(error, STATUS_INVALID, "snapshot-bytes: must be between 1KiB and 4GiB");
    }
    if (c->connections_max == 0 || c->snapshot_entries == 0 || c->trailing_entries == 0) {
        return error_set(error, STATUS_INVALID,
                         "connections-max, snapshot-entries and trailing-entries must not be 0");
    }
    if (c->replace_after_ms < 1000) {
        return error_set(error, STATUS_INVALID, "replace-after: less than a second");
    }
    if (c->moves_at_once == 0 || c->moves_at_once > 1000) {
        return error_set(error, STATUS_INVALID, "moves-at-once: must be between 1 and 1000");
    }
    if (c->history_divisor == 0 || c->history_divisor > 1000) {
        return error_set(error, STATUS_INVALID, "test-history-divisor: must be between 1 and 1000");
    }
    if (c->lease_moves > 1000) {
        return error_set(error, STATUS_INVALID,
                         "lease-moves: must be between 1 and 1000, or 0 for one in 50 leases");
    }
    return process_config_check(c->certificate_check_ms, c->log_level, c->log_format, error);
}

static enum status open_files(const void *config, struct error *error)
{
    const struct server_config *c = config;
    struct raft_node_server list[RAFT_NODE_SERVERS_MAX];
    uint32_t count = 0, own = 0;
    enum status status = server_list_read(c->controllers, list, &count, error);
    while (own < count && list[own].id != c->id) {
        own++;
    }
    if (status == STATUS_OK && own == count) {
        return error_set(error, STATUS_INVALID, "controllers: the list has no controller %u",
                         c->id);
    }
    if (status == STATUS_OK) {
        status = net_tls_check_server(c->ca_file, c->cert_file, c->key_file, RPC_ROLE_CONTROLLER,
                                      c->id, error);
    }
    static const uint8_t any_cluster[CLUSTER_ID_BYTES] = {0};
    struct secret_ring *ring = NULL;
    if (status == STATUS_OK) {
        status = secret_ring_open(c->cluster_key_file, any_cluster, &ring, error);
    }
    secret_ring_free(ring);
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

/* ---- the list of controllers ---- */

enum status server_list_read(const char *text, struct raft_node_server out[RAFT_NODE_SERVERS_MAX],
                             uint32_t *out_count, struct error *error)
{
    uint32_t count = 0;
    struct address list[RAFT_NODE_SERVERS_MAX];
    if (address_list("controllers", text, list, RAFT_NODE_SERVERS_MAX, &count, error) !=
        STATUS_OK) {
        return STATUS_INVALID;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct address address = list[i];
        if (address.id == 0) {
            return error_set(error, STATUS_INVALID, "controllers: '%s:%u' is not ID=HOST:PORT",
                             address.host, address.port);
        }
        uint32_t at = i; /* sorted, so that all founders write the same first entry */
        for (; at > 0 && out[at - 1].id > address.id; at--) {
            out[at] = out[at - 1];
        }
        if (at > 0 && out[at - 1].id == address.id) {
            return error_set(error, STATUS_INVALID, "controllers: %u is named twice", address.id);
        }
        out[at] = (struct raft_node_server){.id = address.id, .port = address.port};
        memcpy(out[at].host, address.host, sizeof(address.host));
    }
    if (count == 0) {
        return error_set(error, STATUS_INVALID,
                         "controllers: the list must have 1, 3 or 5 controllers, not 0");
    }
    *out_count = count;
    return STATUS_OK;
}

enum status server_list_parse(const char *text, struct raft_node_server out[RAFT_NODE_SERVERS_MAX],
                              uint32_t *out_count, struct error *error)
{
    uint32_t count = 0;
    enum status status = server_list_read(text, out, &count, error);
    if (status == STATUS_OK && count != 1 && count != 3 && count != 5) {
        return error_set(error, STATUS_INVALID,
                         "controllers: the list must have 1, 3 or 5 controllers, not %u", count);
    }
    if (status == STATUS_OK) {
        *out_count = count;
    }
    return status;
}
