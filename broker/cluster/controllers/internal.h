/* What controllers.c and orders.c share. Private. */
#pragma once

#include "broker/cluster/controllers/controllers.h"
#include "broker/cluster/controllers/escrow.h"
#include "broker/cluster/controllers/queues.h"
#include "broker/cluster/controllers/rights.h"
#include "broker/cluster/controllers/seen.h"
#include "broker/cluster/controllers/signing.h"

struct controller {
    struct controllers *all;
    char host[HOST_BYTES];
    uint16_t port;
    struct net_link *link;
    struct session *session; /* while it is open */
    struct session_request time;
    bool time_asked;
    uint64_t time_asked_ms;
};

struct controllers {
    struct controllers_options options;
    struct controller controller[CONTROLLERS_MAX];
    uint32_t count;
    bool closing;
    uint64_t opened_ms;
    struct seen seen;
    struct error rejection; /* why we wait for other controllers, or for another process to end */

    struct controller *active; /* we are registered with it */
    uint64_t beat_sequence;
    uint64_t floor_version; /* of the first registration of this boot */

    struct controller *asked; /* a registration is under way there */
    struct session_request registration;
    uint32_t next;     /* whom to ask next */
    uint64_t again_ms; /* not before this time: the active one has told us to wait */

    struct session_request watch;
    struct controller *watched; /* where the watch runs */
    bool has_skipped;           /* an update of that watch was not applied */

    struct signing signing;
    struct rights_fetch rights;
    struct queue_feed queues;
    struct escrow escrow;

    struct net_timer timer, clock_timer;
    uint64_t heard_ms; /* when a question was asked that a controller has answered, the last one */
    uint64_t beat_every_ms;
    bool none_is_active;     /* the watch said so after the last registration */
    uint64_t active_seen_ms; /* of the last heartbeat to a controller that was active; 0: none */
    uint64_t gap_ms;         /* BrokerBeat.controller_gap_ms */
    uint64_t gap_until_ms;   /* for so long it stays, unless it grows */
};

/* False: out of memory. */
bool controllers_open_link(struct controllers *c, struct controller *at);

/* addresses.c: takes the configured list. INVALID with a sentence. */
NODISCARD enum status addresses_parse(struct controllers *c, const char *text, struct error *error);
/* Dials the controllers that have joined. */
void addresses_learn(struct controllers *c, const Weir__MetadataUpdate *update);
/* Dials those of the last run, if none responds after a start. */
void addresses_recall(struct controllers *c);

/* clocks.c: asks all controllers what time it is, from now on; one that was just connected, now. */
NODISCARD enum status clocks_start(struct controllers *c);
void clocks_ask(struct controller *at);
bool clocks_hear_active(
    const struct controllers *c);               /* one is active, and one has answered lately */
void clocks_measure_gap(struct controllers *c); /* before each heartbeat */

/* orders.c: whether an order means this group's disk. `id` may be NULL. */
bool orders_is_ours(const struct orders *o, const Weir__ReplicaId *id);

/* moves.c: LEARN and HANDOVER. False: the message cannot be decoded. */
bool moves_obey(struct orders *o, enum rpc_method method, struct bytes body);
