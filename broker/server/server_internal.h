/* How the parts of a broker are connected (docs/decisions/0039-several-loops.md). The parts know
 * each other, not this. Private.
 *
 *     struct server       the process: controllers, ports, signals, pages. The control thread
 *     struct server_loop  an event loop: connections, the gateway, a copy of the metadata
 *     struct group        a disk: its store, shards, links and ledgers. On one of the loops
 *
 * With `loops = 1` the control thread is that loop. Else it is a further struct server_loop, without
 * groups and connections. */
#pragma once

#include <uv.h>

#include "base/lock.h"
#include "base/published.h"
#include "broker/cluster/controllers/controllers.h"
#include "broker/cluster/peers/peers.h"
#include "broker/cluster/peers/tips.h"
#include "broker/gateway/gateway.h"
#include "broker/queue/leader/ledgers.h"
#include "broker/queue/relay/relay.h"
#include "broker/server/busy.h"
#include "broker/server/counts.h"
#include "broker/server/doubts.h"
#include "broker/server/entrances.h"
#include "broker/server/erasures.h"
#include "broker/server/faults.h"
#include "broker/server/health.h"
#include "broker/server/judge.h"
#include "broker/server/key_uses.h"
#include "broker/server/leave.h"
#include "broker/server/loads.h"
#include "broker/server/mend.h"
#include "broker/server/quarantine.h"
#include "broker/server/queue_calls.h"
#include "broker/server/server.h"
#include "broker/stream/api/api.h"
#include "broker/stream/history/history.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/quota/quota.h"
#include "lib/iam/rights/journal.h"
#include "lib/process/process.h"
#include "proto/net/pool.h"

/* A session's data. Until a session needs a pipe it shares that of its group or loop. */
struct caller {
    struct server_loop *loop;
    struct group *group;    /* that it has dialled; NULL: none */
    struct session **pipes; /* by the index of the loop at the far end; NULL: it is shared */
};

struct group {
    /* Constant, and read by all loops. */
    struct server_loop *loop;
    uint32_t index;
    const char *path;
    struct route_exit exit;

    struct caller caller;
    struct store *store;
    struct data_key_fetch data_keys; /* what records are encrypted with */
    struct shards *shards;
    struct peers *peers;
    struct tips *tips;
    struct compactor *compactor;
    struct group_erasures erasures;
    struct orders orders;
    struct mend mend;
    struct api *api;
    struct ledgers *ledgers;
    struct judge judge;
    struct health health;
    struct loads loads;
    struct faults faults;
    struct quarantine quarantine;
    struct counts counts;
    PUBLISHED(Weir__BrokerBeat) beat; /* orders.beat, for the control thread */
    _Atomic uint64_t beat_synced;     /* store_synced() at that time */

    struct net_watch *disk_watch;
    struct net_turn turn;
    struct net_timer deadline, key_timer;
    uint64_t armed_ms, retention_ms; /* what `deadline` is set to; when retention runs next */
    bool out_reported;               /* the controllers know that the disk is out */
    bool has_partial_update;         /* whose rows come into force with its last part */
    bool floors_known;               /* every damaged replica knows the epoch of its shard */
};

/* Calls of catalog_sync() on a loop, which the control thread makes as one. */
struct catalog_proxy {
    struct catalog_source source;
    struct list waiting, asked; /* catalog_sync.node */
    bool is_asking;
    struct net_mail mail; /* these three travel there and back */
    struct catalog_sync sync;
    bool is_current;
};

/* The way of a loop's meter to the controllers. */
struct usage_link {
    struct net_timer timer; /* runs from the first use after a seal to the next seal */
    struct session_request request;
    uint64_t last_rows; /* of the last seal */
    bool is_asking, is_leaving;
    bool is_refused; /* some controllers are not upgraded yet */
};

struct server_loop {
    /* Constant, and read by all loops. */
    struct server *server;
    uint32_t index;
    struct net_loop *net;

    /* Copies of the control thread's (control.c). */
    struct cluster_view view;
    struct cluster_clock clock;
    struct doubts doubts; /* whether rights and keys still hold */
    uint64_t floor_version;
    uint32_t disk_gens[DISKS_MAX];
    bool has_controller;

    struct session *control_pipe; /* leads on to the active controller */
    struct catalog_proxy catalog_proxy;
    uint64_t keys_asked_ms;

    struct health time; /* only its clock */
    struct judge judge;
    struct rights_journal *journal; /* which allowed requests the audit log has */
    struct key_uses key_uses;
    struct history *history;
    struct quotas *quotas; /* NULL on a control thread of its own */
    struct session_request team_loads;
    bool awaits_shares;
    struct api *api; /* without shards */
    struct meter *meter;
    struct usage_link usage;
    struct route_exit exit;
    struct router router;
    struct front *front;
    struct catalog_listener front_rows;
    struct queue_calls queue_calls;
    struct relays *relays;
    struct gateway *gateway;   /* NULL: not served here */
    struct kafka *kafka;       /* likewise; it needs the gateway */
    struct dev_port *dev_port; /* NULL in a production cluster */
    struct net_listener *listener;
    struct caller caller, *own; /* of sessions; of calls that this broker makes itself */
    struct net_timer housekeeping;
    struct busy busy;
    struct error error; /* of a visit */
    bool image_known;   /* the image is as new as our first registration, or newer */
    bool closing;
    bool is_closed; /* loop_close() has run */
};

/* An address of the AWS APIs. */
struct aws_port {
    struct server *server;
    const char *host;
    uint16_t number;
    struct net_tls *tls; /* NULL: plaintext */
    const struct door *door;
    struct net_port *port;
};

/* One of entrances.kafka. */
struct kafka_port {
    struct server *server;
    struct net_port *port;
};

struct server {
    /* Constant once it is open, and read by all loops. */
    const struct server_config *config;
    struct net_pool *pool;
    struct server_loop *loops, *control;
    struct group *groups;
    uint32_t loop_count, group_count, aws_port_count;
    struct net_tls *tls, *public_tls;
    struct entrances entrances;
    struct presence *presence;
    uint64_t boot;

    /* The control thread's, for loop_take_state(). */
    PUBLISHED(struct cluster_clock) clock;
    PUBLISHED(struct doubt) doubt;

    struct lock denials_lock;
    struct rights_journal *denials; /* which of them the audit log has */

    /* The control thread's. Loops may use it during a visit. */
    struct disks *disks;
    struct controllers *controllers;
    struct net_port *port;
    struct aws_port aws_ports[DOORS_MAX + 2];
    struct kafka_port kafka_ports[KAFKA_LISTENERS_MAX];
    struct net_reload reload; /* of the certificates */
    struct net_timer poll;
    bool told_controller, told_clock; /* the last visit said that there is one */
    struct leave leave;
    uv_signal_t term, interrupt;
    uv_signal_t hang_up; /* reads the log's settings again */
    bool has_signals, has_hang_up;
    struct process process;
    char name[NODE_NAME_BYTES];
    char advertised_host[HOST_BYTES];
    struct error failure; /* that ends the process; status OK: none */
};

/* Group i runs on loop i modulo the number of loops. NULL for both: at the ends. */
static inline struct group *loop_next_group(const struct server_loop *l, const struct group *g)
{
    const struct server *s = l->server;
    uint32_t index = g == NULL ? l->index : g->index + s->loop_count;
    return l->index < s->loop_count && index < s->group_count ? &s->groups[index] : NULL;
}

/* A loop whose variable is `g`. */
#define FOR_EACH_GROUP(l) \
    for (struct group *g = loop_next_group(l, NULL); g != NULL; g = loop_next_group(l, g))

/* ---- open.c: before there are threads, in this order ---- */

NODISCARD enum status server_open_identity(struct server *s, struct error *error);
NODISCARD enum status server_open_disks(struct server *s, struct error *error);
void server_choose_host(struct server *s);
/* A group's part of a budget of the broker; 0 stays 0. */
uint64_t server_share(const struct server *s, uint64_t budget);
struct api_limits server_api_limits(const struct server *s);

/* ---- control.c ---- */

NODISCARD enum status control_open(struct server *s, struct error *error);
/* Runs `visit` on every loop and waits, as net_pool_visit() does. */
void control_visit(struct server *s, void (*visit)(struct server_loop *l, void *context),
                   void *context);
/* Asks every group for its state, and sends a heartbeat. */
void control_beat_now(struct server *s);

/* ---- uplink.c: what loops ask of the control thread ---- */

NODISCARD enum status uplink_open(struct server_loop *l);
/* A session to the active controller, or NULL. */
struct session *uplink_controller(const struct server_loop *l);
void uplink_beat_now(struct server_loop *l);
/* As controllers_ask_keys(). */
bool uplink_ask_keys(struct server_loop *l);
/* Tells all loops which versions another broker has. */
void uplink_on_peer_versions(struct server_loop *l, const Weir__Ping *ping);

/* ---- loop.c. Whatever fails to open is closed and freed like the rest ---- */

NODISCARD enum status loop_open(struct server_loop *l, struct error *error);
/* Whether the image of the metadata has been current since the start: requests can be routed. */
bool loop_knows_metadata(struct server_loop *l);
/* Its metadata has been as new as the broker's first registration. */
bool loop_has_image(struct server_loop *l);
/* The group with this disk generation, on any loop; or NULL. */
struct group *loop_find_group(const struct server_loop *l, uint32_t disk_gen);
void loop_take_state(struct server_loop *l); /* the control thread's clock and doubts */
void loop_on_route_changed(struct server_loop *l);
/* quotas.c: after each change of the metadata, and once a second. */
void loop_update_quotas(struct server_loop *l);
void loop_report_teams(struct server_loop *l);
void loop_on_rights_changed(struct server_loop *l); /* whoever reads for long is judged again */
void loop_close(struct server_loop *l); /* answers whoever waits, and makes everything durable */
void loop_free(struct server_loop *l);

/* ---- group.c, hooks.c and ledgers.c. A context is the group ---- */

NODISCARD enum status group_open(struct group *g, struct error *error);
NODISCARD enum status group_open_ledgers(struct group *g, struct error *error);
void group_schedule(void *context); /* what was left for later is done in the next turn */
void group_confirm(void *context, struct api_tip *tip);
struct session *group_controller(void *context);
void group_serve(void *context, struct session_call *call); /* its permissions were checked */
void group_on_registered(struct group *g);
/* Touches the shards that the update is about to change. */
void group_before_update(struct group *g, const Weir__MetadataUpdate *update);
void group_on_route_changed(struct group *g);
void group_publish_beat(struct group *g);
void group_housekeep(struct group *g); /* once a second */
void group_close(struct group *g);
void group_free(struct group *g);
extern const struct shards_hooks group_shards_hooks;

/* ---- routing.c. A context is the loop ---- */

NODISCARD enum status routing_open(struct server_loop *l, struct error *error);
/* The group that has this broker's replica of a shard, as the metadata say; or NULL. */
struct group *routing_group_of(const struct server_loop *l, uint64_t shard);
/* As struct router_options has them. */
const struct route_exit *routing_find_exit(void *context, uint64_t shard, uint32_t broker);
bool routing_is_silent(void *context, uint32_t broker);
bool routing_is_cut_off(void *context);
/* As struct route_exit has it, of a group. */
struct session *routing_link(void *context, uint64_t shard, uint32_t broker,
                             enum rpc_method method);

/* ---- sessions.c and gather.c: the native protocol. The first loop opens before the others ---- */

NODISCARD enum status sessions_open(struct server_loop *l, struct error *error);
NODISCARD enum status sessions_listen(struct server *s, struct error *error);
void sessions_close(struct server_loop *l);
/* A pipe to another loop in the name of a session, or with NULL of this broker. NULL: no memory. */
struct session *sessions_pipe(struct server_loop *l, struct session *session,
                              struct server_loop *to);
/* Answers HISTORY, SHARD_STATUS or TRAFFIC for this loop, or for all. Permissions were checked. */
void gather_call(struct server_loop *l, struct session_call *call, bool all_loops);

/* ---- front.c: the AWS APIs, in this order. The first loop opens before the others ---- */

NODISCARD enum status aws_prepare(struct server *s, struct error *error);
NODISCARD enum status aws_open(struct server_loop *l, struct error *error);
NODISCARD enum status aws_listen(struct server *s, struct error *error);
void aws_stop_listening(struct server *s); /* harmless twice */
/* Answers SNS_CALL and HISTORY_ADD, after judge_call(). False: it is another method. */
bool aws_called(struct server_loop *l, struct session_call *call);

/* ---- kafka_ports.c: each after its counterpart in front.c ---- */

NODISCARD enum status kafka_ports_open(struct server_loop *l, struct error *error);
NODISCARD enum status kafka_ports_listen(struct server *s, struct error *error);
void kafka_ports_stop_listening(struct server *s); /* harmless twice */
/* For weirctl health, on the control thread. */
void kafka_ports_write_metrics(const struct server *s, struct metrics *m);

/* ---- usage.c ---- */

struct meter *loop_new_meter(struct server_loop *l); /* NULL: out of memory */
void loop_report_usage(struct server_loop *l);       /* once a second */
/* The broker is stopping. Called until it returns true: all is stored, or cannot be. */
bool loop_hand_in_usage(struct server_loop *l);

/* ---- pages.c ---- */

NODISCARD enum status server_open_pages(struct server *s, struct error *error);
void server_close_pages(struct server *s);
/* For rights_watch(); the context is the loop. */
void server_audit(void *context, const struct rights_request *request,
                  const struct iam_decision *decision);
