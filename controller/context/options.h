/* How a controller is to run, and the defaults. */
#pragma once

#include "base/door.h"
#include "base/limits.h"
#include "base/status.h"
#include "controller/core/scaling/scaling.h"
#include "controller/raft/raft.h"

struct Weir__SiteStart;
struct config_spec;
struct controller;
struct net_loop;
struct net_tls;
struct secret_ring;

enum {
    CONTROLLER_BEAT_EVERY_MS = 100,
    CONTROLLER_BROKER_TIMEOUT_MS = 1000,
    CONTROLLER_SESSION_GRACE_MS = 300,
    CONTROLLER_CONNECTIONS_MAX = 4096,
    CONTROLLER_COMPARE_ENTRIES = 1024,
    CONTROLLER_REPLACE_AFTER_MS = 15 * 60 * 1000,
    CONTROLLER_MOVES_AT_ONCE = 32,
    CONTROLLER_SCALING_WINDOW_MS = 60 * 1000,
    CONTROLLER_SCALING_IDLE_MS = 6 * 60 * 60 * 1000,
    CONTROLLER_SCALING_COOLDOWN_MS = 60 * 1000,
    CONTROLLER_TABLE_ITEMS = 100000,
    CONTROLLER_TABLES_BYTES = 256 << 20,
    CONTROLLER_TABLE_WRITES = 10000,
    CONTROLLER_TABLES_WRITES = 20000,
    CONTROLLER_REJECTED_BYTES = 1 << 30,
    CONTROLLER_QUEUES_MAX = 250000,
    CONTROLLER_QUEUES_BYTES = 256 << 20,
};

struct controller_options {
    struct net_loop *loop;
    struct net_tls *tls;               /* borrowed; its identity is ours, its cluster the cluster */
    const struct secret_ring *secrets; /* borrowed; NULL: no access keys */
    const char *account_id, *region;   /* borrowed: of a cluster that is made; NULL: defaults */
    uint64_t boot;
    uint32_t id;
    const char *dir;  /* state.db and Raft's files; must exist, and be ours alone */
    const char *host; /* to listen on */
    uint16_t port;
    struct doors doors;                             /* of native clients */
    uint32_t connections_max;                       /* 0 for the defaults above, as those below */
    uint32_t source_connections, source_handshakes; /* of one address; 0: no limit */
    const struct raft_node_server *servers;         /* the initial set, ourselves included */
    uint32_t server_count;
    bool join;                           /* as in struct raft_node_options */
    struct raft_node_restored restored;  /* ditto */
    uint64_t rejoin_index;               /* ditto */
    const struct Weir__SiteStart *start; /* borrowed: what `dir` began with, or NULL */
    const char *site;                    /* borrowed: the setting; may be NULL */
    bool holds_upgrade;                  /* see gate.h */
    uint32_t beat_every_ms, broker_timeout_ms, session_grace_ms;
    uint32_t lease_term_ms, lease_hand_over_ms, lease_moves;     /* 0: of lease.h */
    uint32_t election_ms, heartbeat_ms;                          /* 0: of raft.h */
    uint32_t snapshot_entries, snapshot_bytes, trailing_entries; /* ditto */
    uint32_t compare_entries;  /* the controllers compare their states so often; 0: the default */
    uint32_t history_divisor;  /* for tests: see db_history_bound() */
    uint64_t replace_after_ms; /* replicas of a broker that is dead for so long move; 0: 15 min */
    uint32_t moves_at_once;    /* replicas on their way; 0: the default */
    struct table_limits {
        uint64_t bytes;                /* of all tables */
        uint32_t items;                /* of a table */
        uint32_t writes, table_writes; /* a second: of all tables; of one */
    } tables;                          /* 0: the defaults */
    uint32_t queues_max;               /* ditto */
    uint64_t queues_bytes;             /* of their rows; ditto */
    uint64_t rejected_bytes;           /* of a store of rejected records; ditto */
    struct topic_options {
        uint32_t shards, retention_hours; /* of a new stream */
        uint32_t topics_max, subscriptions_max;
        uint64_t bytes;
        const char *public_url; /* borrowed; may be NULL */
    } topics;                   /* shards 0: the defaults */
    struct kafka_group_options {
        uint32_t groups_max, group_members;
        uint32_t user_commits; /* offsets a second */
        uint32_t initial_delay_ms, session_min_ms, session_max_ms;
        uint64_t members_bytes, offsets_bytes, retention_ms, watch_after_ms;
    } kafka;                    /* groups_max 0: the defaults */
    const char *metrics_listen; /* as pages_open(); NULL or empty: none */
    uint64_t audit_bytes;       /* these two as in struct audit_options */
    bool audit_stdout;
    const struct config_spec *spec;
    const void *config;             /* and the values: what is told of them to operators; or NULL */
    struct scaling_config scaling;  /* window_ms 0: the defaults above */
    uint64_t restore_file_ms;       /* when that file was last changed or moved; 0: there is none */
    uint64_t emptied_ms;            /* with that file: when `dir` was emptied or made */
    bool ignores_restore_file;      /* it is not the backup that the log began with */
    bool (*has_restore_file)(void); /* in its configuration, by now; may be NULL */
    /* The controller cannot go on: the process must end soon, with this code. */
    void (*failed)(void *data, int exit_code, const struct error *why);
    /* It must be closed, and opened with an empty log, this boot ID and this rejoin_index. May be
     * NULL. */
    void (*rejoin)(void *data, uint64_t boot, uint64_t index);
    void *data;
};
