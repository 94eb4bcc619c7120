/* The parts of weir-controller's main program. */
#pragma once

#include <time.h>

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/status.h"
#include "controller/raft/raft.h"
#include "controller/state/secret/secret.h"

/* ---- configuration: docs/reference/configuration.md has every key ---- */

struct server_config {
    uint32_t id;
    char *data_dir, *controllers, *listen_host, *endpoints;
    uint16_t listen_port;
    char *ca_file, *cert_file, *key_file;
    char *restore_file, *site;
    bool restore_from_archive, join, holds_upgrade;
    uint64_t certificate_check_ms;
    char *cluster_key_file, *account_id, *region;
    uint32_t connections_max;
    uint64_t broker_timeout_ms, session_grace_ms, beat_every_ms;
    uint32_t compare_entries, source_connections, source_handshakes;
    uint64_t election_timeout_ms, heartbeat_ms;
    uint32_t snapshot_entries, trailing_entries;
    uint64_t snapshot_bytes;
    uint64_t lease_term_ms, lease_hand_over_ms;
    uint32_t lease_moves;
    uint32_t history_divisor;
    uint64_t replace_after_ms;
    uint32_t moves_at_once;
    uint64_t tables_bytes, queues_bytes, rejected_bytes;
    uint32_t queues_max, topics_max, subscriptions_max, topic_shards;
    uint64_t topics_bytes, topic_retention_ms;
    char *public_url;
    uint32_t table_items_max, table_writes, tables_writes;
    uint32_t kafka_groups_max, kafka_group_members, kafka_user_commits;
    uint64_t kafka_initial_delay_ms, kafka_session_min_ms, kafka_session_max_ms;
    uint64_t kafka_members_bytes, kafka_offsets_bytes, kafka_retention_ms, kafka_watch_after_ms;
    uint64_t scaling_window_ms, scaling_idle_ms, scaling_cooldown_ms;
    uint32_t scaling_shards_max;
    char *log_level, *log_format, *metrics_listen;
    uint64_t audit_bytes;
    bool audit_stdout;
};

/* INVALID, NOT_FOUND, IO with a sentence. *out_exit: help or version was printed. */
NODISCARD enum status server_config_load(int argc, char **argv, struct server_config *out,
                                         bool *out_exit, struct error *error);
void server_config_release(struct server_config *config);

/* As of the last reading; each check of readiness reads the configuration again. */
bool server_config_has_restore_file(void);

/* What keys there are. */
struct config_spec;
const struct config_spec *server_config_spec(void);
/* Reads everything again as server_config_load() did, and takes over how the log is written and
 * nothing else. Errors as there: nothing changes. */
NODISCARD enum status server_config_reload_log(struct error *error);

/* As below, and any number of them: of a cluster that has grown. */
NODISCARD enum status server_list_read(const char *text,
                                       struct raft_node_server out[RAFT_NODE_SERVERS_MAX],
                                       uint32_t *out_count, struct error *error);

/* "1=host:port,2=host:port,3=host:port": one, three or five, which come out sorted by ID. INVALID
 * with a sentence. */
NODISCARD enum status server_list_parse(const char *text,
                                        struct raft_node_server out[RAFT_NODE_SERVERS_MAX],
                                        uint32_t *out_count, struct error *error);

/* ---- the data directory ---- */

/* Makes it when it is missing, locks it for this process (until it ends), and checks that it
 * belongs to this controller of this cluster; an empty one is marked as such. Raises the boot id,
 * durably.
 *
 * BUSY            another process uses it
 * WRONG_CLUSTER   it is another cluster's
 * WRONG_IDENTITY  it is another controller's
 * CORRUPT         it has files but no identity, or one that cannot be read
 * IO */
NODISCARD enum status server_directory_open(const char *path,
                                            const uint8_t cluster[CLUSTER_ID_BYTES], uint32_t id,
                                            uint64_t *out_boot, struct error *error);

/* Records durably that the open directory is to start anew (controller/rpc/rejoin.c). IO. */
NODISCARD enum status server_rejoin_begin(const char *path, uint64_t boot, uint64_t index,
                                          struct error *error);
/* While no controller uses the open directory: if a rejoin has begun, moves the log and the state to
 * PATH/replaced-BOOT, and sets *boot. *out_index is that of the last rejoin, or 0. IO, CORRUPT. */
NODISCARD enum status server_rejoin_finish(const char *path, uint64_t *boot, uint64_t *out_index,
                                           struct error *error);

/* ---- a backup comes back ---- */

/* Puts the state of a backup (controller/raft/backup.h) into the directory, which is ours and has
 * no log yet, and says with what Raft begins. Numbers that may have been given out after the backup
 * are jumped over. When the directory was begun with this very backup before, nothing is done but
 * to say it again. Once its log has begun, the file may be deleted or overwritten.
 * `secrets`, which may be NULL, opens a state that fetch-state has left encrypted.
 * `from_archive`: the brokers are lost too, and their shards come from the archive.
 *
 * INVALID        no backup, a newer one than this version understands, or the directory has a log;
 *                or `from_archive`, and the backup has no archive
 * CORRUPT        it is damaged
 * WRONG_CLUSTER  it is of another cluster
 * IO */
NODISCARD enum status server_restore(const char *file, const struct secret_ring *secrets,
                                     bool from_archive, const char *directory,
                                     const uint8_t cluster[CLUSTER_ID_BYTES],
                                     struct raft_node_restored *out, struct error *error);

/* The same from the archive, for a standby's takeover or drill. */
struct Weir__SiteStart;
NODISCARD enum status server_restore_for_site(const char *file, const struct Weir__SiteStart *start,
                                              const char *directory,
                                              const uint8_t cluster[CLUSTER_ID_BYTES],
                                              struct raft_node_restored *out, struct error *error);

/* When the directory was last changed before a controller first used it, in Unix time. 0: unknown. */
uint64_t server_directory_emptied_ms(const char *path);

static inline uint64_t server_file_time_ms(struct timespec time)
{
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}
