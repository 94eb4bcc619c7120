/* What controllers.c and orders.c share. Private. */
#pragma once

#include "broker/controllers/controllers.h"
#include "broker/controllers/queues.h"
#include "broker/controllers/rights.h"
#include "broker/controllers/signing.h"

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

/* Gathered in a turn: a growing array. */
struct gathered {
    void *items;
    size_t item_bytes;
    uint32_t count, capacity;
};

struct controllers {
    struct controllers_options options;
    struct controller controller[CONTROLLERS_MAX];
    uint32_t count;
    bool closing;

    struct controller *active; /* we are registered with it */
    uint32_t disk_gen;         /* of our disk, as the controllers count; 0: not known yet */
    Weir__BrokerBeat next_beat;
    uint64_t floor_version; /* of the first registration of this boot */

    struct controller *asked; /* a registration is under way there */
    struct session_request registration;
    uint32_t next;     /* whom to ask next */
    uint64_t again_ms; /* not before this time: the active one has told us to wait */

    struct session_request watch;
    struct controller *watched; /* where the watch runs */

    struct signing signing;
    struct rights_fetch rights;
    struct queue_feed queues;

    struct net_timer timer, clock_timer;
    uint64_t heard_ms; /* when a question was asked that a controller has answered, the last one */
    uint64_t beat_every_ms;
    bool none_is_active;     /* the watch said so after the last registration */
    uint64_t active_seen_ms; /* of the last heartbeat to a controller that was active; 0: none */
    uint64_t gap_until_ms;   /* for so long next_beat.controller_gap_ms stays, unless it grows */

    struct controller *fencer; /* who fenced last: reports go there */
    struct gathered reports, leadings, resignations, seals, learned, drops;
};

/* A controller says that it has become the active one: registers there. */
void controllers_summoned(struct controllers *c, struct controller *by);

/* clocks.c: asks all controllers what time it is, from now on; one that was just connected, now. */
NODISCARD enum status clocks_start(struct controllers *c);
void clocks_ask(struct controller *at);

/* orders.c. False: the message cannot be decoded. */
bool controllers_obey(struct controllers *c, struct controller *from, enum rpc_method method,
                      struct bytes body);

/* moves.c: LEARN and HANDOVER. */
bool moves_obey(struct controllers *c, enum rpc_method method, struct bytes body);

void controllers_release_gathered(struct controllers *c);
