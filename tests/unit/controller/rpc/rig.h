/* One real controller on a real loop, with brokers and clients that the test plays over loopback.
 *
 * Its monotonic clock advances only while nothing is under way, and by at most one heartbeat at a
 * time. So after rig_run_ms(), what was due earlier has happened, however busy the machine is. */
#pragma once

#include "controller/rpc/rpc.h"
#include "proto/net/net.h"
#include "proto/schema/metadata.pb-c.h"
#include "tests/unit/proto/net/certs.h"

enum { RIG_BROKERS = 6, RIG_BODY_MAX = 1 << 20 };

struct rig;

/* A broker that the test plays: registers, beats, answers fences and grants. */
struct rig_broker {
    struct rig *rig;
    uint32_t id;
    uint64_t boot;
    struct net_tls *tls;
    struct session *session; /* NULL: none open */
    struct net_timer beat;
    uint32_t disk_gen, reset; /* reports this broker as reset, unless 0 */
    uint32_t granted_epoch;   /* of the last closed shard */
    unsigned fences, grants, fresh, drops;
    bool mute;        /* neither beats nor answers */
    bool keep_drops;  /* does not confirm deletions */
    bool mute_fences; /* beats, but answers no fence */
    enum status why;  /* of the last session's end */
};

/* What a call gave. */
struct rig_reply {
    enum status status;
    char text[ERROR_TEXT_BYTES], hint[NODE_NAME_BYTES];
    uint8_t body[RIG_BODY_MAX];
    size_t size;
    unsigned parts;
    bool done;
};

struct rig {
    char dir[64];
    struct certs certs;
    struct net_loop *loop;
    struct net_tls *tls, *user_tls;
    struct controller *controller;
    uint16_t port;
    uint32_t id;                           /* the controller's */
    uint64_t beat_ms;                      /* how often brokers beat */
    uint64_t idle_us;                      /* the real time when the clock last advanced */
    char *zone;                            /* of all brokers; NULL: each has its own */
    uint64_t ahead_ms;                     /* of the brokers' clocks */
    bool is_patient;                       /* silent brokers do not die */
    uint32_t seals_from;                   /* shards of streams with lower ids are not closed */
    struct secret_ring *secrets;           /* from the next restart on; the test's */
    struct raft_node_restored restored;    /* with which the log began */
    unsigned resume_points, closed_grants; /* in all grants so far */
    struct session *user;                  /* an admin's */
    bool user_open;
    struct rig_broker broker[RIG_BROKERS + 1]; /* by id */
    struct rig_reply reply;                    /* of the last call */
    struct session_request request;
};

/* Of a test: *state is a rig that is open. */
int rig_setup(void **state);
int rig_teardown(void **state); /* frees rig->secrets, too */

void rig_open(struct rig *rig);
void rig_close(struct rig *rig);
/* The controller, on the same directory; is_patient from then on. */
void rig_restart(struct rig *rig);
/* The same on a copy of its state, as with restore-from-archive. */
void rig_restore_from_archive(struct rig *rig);
/* Instead of rig_open(): a controller that runs in a process of its own. The caller has set certs,
 * loop, user_tls, id and port; rig_part() ends the sessions alone. */
void rig_meet(struct rig *rig);
void rig_part(struct rig *rig);

/* Runs the loop until what() is true, or fails the test after five minutes. */
void rig_until(struct rig *rig, bool (*what)(struct rig *rig));
void rig_run_ms(struct rig *rig, uint64_t ms);

/* Connects broker `id` with this boot id, and registers it in a zone of its own. */
void rig_broker_up(struct rig *rig, uint32_t id, uint64_t boot);
/* The second half: what the controller says to its registration. */
enum status rig_broker_register(struct rig *rig, uint32_t id);
void rig_broker_connect(struct rig *rig, uint32_t id, uint64_t boot);
void rig_broker_close(struct rig *rig, uint32_t id);
void rig_three_up(struct rig *rig); /* brokers 1 to 3, with boot id 10 */

/* A call of the admin's (or on `session`); the reply is in rig->reply. */
enum status rig_call(struct rig *rig, enum rpc_method method, const ProtobufCMessage *body);
enum status rig_call_on(struct rig *rig, struct session *session, enum rpc_method method,
                        const ProtobufCMessage *body);

/* The whole image; to be freed. `stale`: as the asked controller knows it. */
Weir__MetadataUpdate *rig_metadata(struct rig *rig, bool stale);
/* Entries of the controllers' log that are applied. */
uint64_t rig_log_end(struct rig *rig);
uint32_t rig_alive(struct rig *rig); /* brokers that are, as the metadata say */
