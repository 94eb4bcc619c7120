/* The link to the controllers.
 *
 * The broker dials all of them, registers with the active one, beats to it, watches the metadata
 * there, and obeys fences, grants and drops from any of them: those are sent only after they are
 * committed (R1), and what is late is void (R17). Without controllers everything else goes on with
 * the last image.
 *
 *     addresses.c      where the controllers are
 *     clocks.c         what time it is at the controllers
 *     controllers.c    links, registration, beats, the watch
 *     orders.h         the part of each group
 *     seen.h           the origin of the metadata, on every disk
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/cluster/controllers/data_keys.h"
#include "broker/cluster/controllers/orders.h"
#include "broker/cluster/controllers/view.h"
#include "broker/cluster/health/clock.h"
#include "broker/cluster/peers/peers.h"
#include "broker/gateway/keys/keys.h"
#include "broker/storage/disks/disks.h"
#include "broker/stream/shard/shard.h"
#include "lib/iam/rights/rights.h"
#include "proto/net/net.h"
#include "proto/route/route.h"
#include "proto/schema/control.pb-c.h"

enum {
    CONTROLLERS_MAX = 16,
    BEAT_EVERY_MS = 100,
    SEEK_EVERY_MS = 100,
    CONTROLLER_HEARD_MS = 2 * CLUSTER_CLOCK_EVERY_MS, /* one that answers is heard for so long */
};

struct controllers_options {
    struct net_loop *loop;
    struct net_tls *tls;
    uint64_t boot;
    uint32_t broker;
    uint8_t process[DISK_ID_BYTES]; /* random: of this process */
    const char *zone, *host;        /* as others reach us */
    uint16_t port;
    const char *kafka_listeners; /* as in struct route_broker; may be NULL */
    uint32_t protocols;          /* as in BrokerBeat */
    struct disks *disks;
    struct presence *presence;
    struct cluster_view view; /* this thread's; only `writer` changes it */
    struct view_writer writer;
    struct cluster_clock *clock; /* is told what the controllers' clocks say */
    bool needs_verifiers;        /* it takes SCRAM logins */
    void *context;
    /* For orders_obey() of every group, in the order of the calls. */
    void (*on_order)(void *context, enum rpc_method method, struct bytes body);
    /* The time for disks_note_beat(). */
    void (*before_beat)(void *context);
    /* A registration is done, and `disks` has the disk generations. */
    void (*registered)(void *context);
    /* The controllers refuse this broker for good: the process must end with this sentence.
 * STALE: another start would be refused too. */
    void (*refused)(void *context, const struct error *why);
    /* Its site has started over, and has given up the metadata that its disks belong to. May be NULL. */
    void (*given_up)(void *context, const char *hint);
};

struct controllers;

/* `addresses`: "host:port,host:port". INVALID with a sentence. On NO_MEMORY *out may be set: then
 * it is to be closed and freed like one that is open. */
NODISCARD enum status controllers_open(const struct controllers_options *options,
                                       const char *addresses, struct controllers **out,
                                       struct error *error);
void controllers_close(struct controllers *c);
void controllers_free(struct controllers *c); /* after the loop's objects are gone */

/* Metadata from this version on have every epoch that was fenced before this boot; 0 while not yet
 * registered. */
uint64_t controllers_floor_version(const struct controllers *c);

/* A session to the active controller, or NULL while none is known. */
struct session *controllers_session(const struct controllers *c);

/* Whether one is active, or we are connected to enough of them to elect one. */
bool controllers_can_decide(const struct controllers *c);

/* When a question was asked that any controller has answered, the last one; 0: none has. */
uint64_t controllers_heard_ms(const struct controllers *c);

/* Whether a controller tells us of every change of the metadata. */
bool controllers_is_watching(const struct controllers *c);

/* Fetches access keys because one is unknown: signing_ask(). */
bool controllers_ask_keys(struct controllers *c);

/* Something that should not wait for the next beat: a lost peer, a disk that is out. */
void controllers_beat_now(struct controllers *c);

/* Before a stop: raises and reports the disks' stamps, so that earlier copies are rejected. Call it
 * until it returns true, which it does at once without an active controller. */
bool controllers_send_final_stamps(struct controllers *c);
