/* What server.c, open.c, hooks.c, front.c and pages.c share: they connect the parts of a broker.
 * The parts know each other, not this. Private. */
#pragma once

#include <uv.h>

#include "broker/api/api.h"
#include "broker/controllers/controllers.h"
#include "broker/gateway/gateway.h"
#include "broker/history/history.h"
#include "broker/peers/peers.h"
#include "broker/peers/tips.h"
#include "broker/server/counts.h"
#include "broker/server/doubts.h"
#include "broker/server/entrances.h"
#include "broker/server/health.h"
#include "broker/server/judge.h"
#include "broker/server/leave.h"
#include "broker/server/ledgers.h"
#include "broker/server/loads.h"
#include "broker/server/mend.h"
#include "broker/server/quarantine.h"
#include "broker/server/queue_calls.h"
#include "broker/server/server.h"
#include "lib/iam/rights/journal.h"
#include "lib/process/process.h"

struct server {
    const struct server_config *config;
    struct net_loop *loop;
    struct net_tls *tls;
    struct net_reload reload; /* of the certificates */
    struct disks *disks;
    struct presence *presence;
    struct cluster_clock clock;
    struct orders orders;
    struct store *store;
    struct route *route;
    struct keys *keys;               /* what signatures are checked with */
    struct data_key_fetch data_keys; /* what records are encrypted with */
    struct shards *shards;
    struct peers *peers;
    struct tips *tips;
    struct controllers *controllers;
    struct mend mend;
    struct api *api;
    struct rights *rights;      /* who may do what */
    struct doubts doubts;       /* whether that still holds */
    struct judge judge;         /* ... and what native clients may */
    struct gateway *gateway;    /* NULL: not served here */
    struct net_tls *public_tls; /* its certificate */
    struct entrances entrances; /* besides, with names */
    struct router router;
    struct ledgers *ledgers;
    struct relays *relays;
    struct catalog *catalog; /* the rows of queues */
    struct front *front;
    struct catalog_listener front_rows;
    struct queue_calls queue_calls;
    struct net_listener *listener;
    struct net_watch *disk_watch;

    struct net_turn turn;
    struct net_timer deadline, housekeeping;
    struct leave leave;
    uint64_t armed_ms, retention_ms; /* what `deadline` is set to; when retention runs next */
    struct loads loads;
    uv_signal_t term, interrupt;
    uv_signal_t hang_up; /* reads the log's settings again */
    bool has_signals, has_hang_up;
    bool closing;
    bool out_reported; /* the controllers know that the disk is out */
    bool image_known;  /* the image is as new as our first registration, or newer */
    bool floors_known; /* every damaged replica knows the epoch of its shard */
    struct quarantine quarantine;
    struct counts counts;
    struct history *history;
    struct process process;
    struct rights_journal *journal; /* what of all decisions its audit log has */
    char name[NODE_NAME_BYTES];
    struct health health;
    char advertised_host[HOST_BYTES];
    uint64_t boot;
    struct error refused; /* status OK: nobody has */
};

/* open.c, in this order. On failure server_close() cleans up. */
NODISCARD enum status server_open_identity(struct server *s, struct error *error);
NODISCARD enum status server_open_store(struct server *s, struct error *error);
void server_trace_store(struct server *s); /* also notes the boot id */
void server_choose_host(struct server *s);
void server_check_space(struct server *s);   /* of its disk; once a second */
void server_connect_parts(struct server *s); /* what runs by itself gets what it needs */
void server_rights_changed(void *context);   /* whoever reads for long is judged again */

/* server.c: what was left for later is done in the next turn. The context is the server. */
void server_schedule(void *context);

/* Passes a call whose permissions were checked to the part that serves its method. */
void server_serve(struct server *s, struct session_call *call);

/* routing.c. The last two as struct router_options has them, with the server as their context. */
NODISCARD enum status server_open_routing(struct server *s, struct error *error);
struct session *server_broker_session(void *context, uint32_t broker);
bool server_is_cut_off(void *context);

/* hooks.c; their context is the server. */
extern const struct shards_hooks server_shards_hooks;

/* pages.c: serves the pages where the configuration says so. */
NODISCARD enum status server_open_pages(struct server *s, struct error *error);
void server_close_pages(struct server *s);

/* front.c: the Kinesis interface, where the configuration wants it. */
/* Whether the image of the metadata has been current since the start: requests can be routed. */
bool server_knows_metadata(struct server *s);
NODISCARD enum status server_open_front(struct server *s, struct error *error);
/* As struct peers_options has them. */
size_t server_tell_calls(void *context, Weir__CallCount ***out);
void server_hear_calls(void *context, uint32_t broker, uint64_t boot, Weir__CallCount *const *list,
                       size_t count);
