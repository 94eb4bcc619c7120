/* What the duties of the active controller (controller/active) and the calls (controller/rpc) are
 * given: the rows and their image, the brokers' sessions, and functions that propose commands. Each
 * keeps its own state to itself.
 *
 * Thread: the loop's. */
#pragma once

#include "controller/context/gate.h"
#include "controller/context/options.h"
#include "controller/context/pipeline.h"
#include "controller/core/liveness.h"
#include "controller/state/db/db.h"
#include "controller/state/watch/watch.h"
#include "proto/net/net.h"
#include "proto/schema/control.pb-c.h"
#include "proto/schema/metadata.pb-c.h"

struct duties;
struct engine;
struct flow_tracker;
struct iam_decision;
struct rights;
struct rights_request;
struct node;

/* A session of anybody with us. Its broker fields are set once REGISTER_BROKER has succeeded. */
struct client {
    struct list node;
    struct controller *controller;
    struct session *session;
    uint32_t broker;              /* 0: not registered */
    uint32_t disk_gen;            /* of its first group */
    struct disk_set disks;        /* in service */
    struct disk_set unwell_disks; /* as the elections were told last */
    struct disk_set held_disks;   /* have reported all that they hold since a restore */
    uint64_t disks_noted_ms;      /* of its last event about an unwell disk */
    uint64_t boot;
    uint64_t dropped_up_to[DISKS_MAX]; /* DROP_SHARDS was sent up to this shard, for each disk */
    Weir__BrokerBeat *beat;            /* its last one; empty before the first */
    uint64_t beat_ms;                  /* when that came: controller_now() */
    uint64_t queues_version;           /* of the rows of queues that it has confirmed */
    const char *rejection; /* of its last registration, as in weir_controller_rejected; or NULL */
    uint64_t duplicate_ms; /* since when it has asked for the place of a running broker; or 0 */
    uint64_t stalled_ms;   /* of a controller: as in its last StateHash */
    uint64_t heard_ms;     /* controller_now() at its last call, or a controller's last message */
    struct redirects {
        uint32_t leader;
        uint64_t first_ms, last_ms;
    } redirects; /* its latest series of them (controller/rpc/reach.c) */
};

struct controller {
    struct controller_options options;
    uint8_t cluster[CLUSTER_ID_BYTES];
    bool active;
    struct db *db;
    struct watch *watch;      /* the image of the rows */
    struct liveness liveness; /* of brokers, as the active controller sees it */
    struct list clients;

    struct controller_counts {
        uint64_t elections, leaders; /* epochs begun; leaders that have opened */
        uint64_t brokers_lost;
        uint64_t leases_assigned, lease_workers_gone; /* proposed */
        uint64_t activations;
    } counts;

    struct engine *engine;      /* this folder's: engine.h */
    struct duties *duties;      /* controller/active's */
    struct flow_tracker *flows; /* controller/active/health's; flows.h */
    struct node *node;          /* controller/rpc's */
};

/* Work for many brokers or clients pauses after this time, so that Raft and heartbeats go on. */
enum { CONTROLLER_SLICE_US = 20 * 1000 };

uint64_t controller_now(const struct controller *c);
/* At the end of this turn: proposals, fences, grants, updates. */
void controller_wake(struct controller *c);
/* Asks another controller to become the active one. False: we are not, or nobody is ready. */
bool controller_yield(struct controller *c);
/* Unix milliseconds, as most of the clocks around have it: the only one that anything may follow
 * from that is kept. */
uint64_t controller_clock_ms(const struct controller *c);

/* A backup was restored, and its rows on queues, topics and keys may still be replaced by the
 * brokers' copy. Until then they are neither served nor changed. */
bool controller_awaits_escrow(const struct controller *c);

/* ---- brokers ---- */

/* The registered session of a broker; NULL. */
struct client *brokers_client(const struct controller *c, uint32_t broker);
/* What its clock shows by now; 0: it has not said. */
uint64_t broker_wall_ms(const struct client *client);
/* Whether a message of this client counts: we are active, and it is of a broker that is registered
 * with this boot id. */
bool broker_counts(const struct client *client, uint64_t boot);

/* ---- replies ---- */

void reply_message(struct session_call *call, const ProtobufCMessage *message);
void reply_empty(struct session_call *call); /* it is done, and there is nothing to say */
/* The result of a command, which is a message of `type`. INTERNAL when it is none: the request id
 * was first used for something else, whose result this is. */
void reply_result(struct session_call *call, struct bytes body,
                  const ProtobufCMessageDescriptor *type);
void reply_malformed(struct session_call *call);
void reply_no_memory(struct session_call *call);
void reply_not_active(const struct controller *c, struct session_call *call);
/* Returns false, and replies with an error, if the cluster has no cluster key. */
bool has_cluster_key(const struct controller *c, struct session_call *call);
/* Returns NULL, and replies with an error, if the stream has no such shard. */
const struct db_shard *shard_for_call(const struct controller *c, struct session_call *call,
                                      const char *stream_name, uint32_t shard);

/* ---- commands ---- */

/* One with its kind: COMMAND(RESHARD, reshard, &message). */
#define COMMAND(KIND, field, message)                                \
    (Weir__Command)                                                  \
    {                                                                \
        .base = PROTOBUF_C_MESSAGE_INIT(&weir__command__descriptor), \
        .kind_case = WEIR__COMMAND__KIND_##KIND, .field = (message)  \
    }

typedef void command_answer(struct controller *c, struct session_call *call, struct bytes body);

/* Gives the command our time and submits it, as pipeline_submit() does; it is proposed at the end of
 * this turn. */
NODISCARD enum status command_submit(struct controller *c, Weir__Command *command, uint32_t weight,
                                     struct pipeline_request *request,
                                     void (*done)(struct pipeline_request *request,
                                                  const struct db_result *result));
/* Submits a command whose reply the caller of `call` waits for: `answer` turns the body of an OK
 * result into the reply. `weight` is about how many rows it touches. Whatever goes wrong is answered
 * here. */
void command_for_call(struct controller *c, struct session_call *call, Weir__Command *command,
                      uint32_t weight, command_answer *answer);
/* The same; `observe`, unless it is NULL, sees the result first, whatever its status. */
typedef void command_observer(struct controller *c, const struct db_result *result);
void command_for_call_observed(struct controller *c, struct session_call *call,
                               Weir__Command *command, uint32_t weight, command_answer *answer,
                               command_observer *observe);
/* A command of our own, whose loss is made good by asking again later: so it is lost, too, while
 * a member does not know it. */
void command_of_ours(struct controller *c, Weir__Command *command, uint32_t weight);
/* Says in the command who wants it, once every controller knows how to read that. Valid until the
 * call has been handled. */
void command_sign(struct controller *c, Weir__Command *command);
/* Something that no command of its own says, for the events. */
void command_note(struct controller *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Why commands of this version have to wait, for an older member or for the end of a hold; false:
 * they need not. Logged once. */
bool command_is_held_back(struct controller *c, uint32_t version, char out[GATE_TEXT_BYTES]);
/* Whether any was submitted, and is not answered yet. */
bool commands_are_under_way(const struct controller *c);
/* Whether commands of this version may be proposed: see gate_holder(). Logs nothing. */
bool command_version_is_known(const struct controller *c, uint32_t version);
/* The replicated state says that all members have reached this version. */
void command_version_reach(struct controller *c, uint32_t version);

/* ---- who may do what ---- */

/* The rights of the newest version that this controller has applied; version 0: there are none yet.
 * Borrowed until the next entry is applied. */
struct rights *rights_now(struct controller *c);
/* Whether the caller may do anything with a stream. `attributes` may be NULL. */
bool rights_see(struct controller *c, const struct session_call *call, const char *stream,
                const Weir__StreamAttributes *attributes);
/* Passes an update on, with what the caller may see. Ledgers go to brokers, and to administrators
 * who have asked for them. */
enum status rights_emit(struct controller *c, struct session_call *call, bool wants_ledgers,
                        const Weir__MetadataUpdate *update,
                        enum status (*emit)(void *context, const Weir__MetadataUpdate *update));

/* ---- watchers of the metadata ---- */

/* Whether every broker that watches here has been sent all that is committed. */
bool watchers_have_all(const struct controller *c);
/* Visits the call of each. The visitor must not end it. */
void watchers_each(struct controller *c,
                   void (*visit)(struct controller *c, const struct session_call *call));

/* The present members, whether they vote or not. options.servers has only those of the
 * configuration file, which a membership change leaves as it is. */
const struct gate *controller_members(const struct controller *c);
