/* The links between one group of this broker and the groups that it shares shards with.
 *
 * A leader sends APPENDs on a session that it dialled, and the answers come back on the same one.
 * Appends of many shards travel in one frame, gathered at the end of each turn of the loop; so do
 * answers.
 *
 * The first group has a *broker link* to every other broker, for pings (presence.h). If that broker
 * has one group, the link carries the first group's appends too. Everything else uses *disk links*,
 * which name a disk generation in their HELLO and are dialled at their first use.
 *
 * What may be large takes a *lane*: a further connection of the link. There is one for forwarded
 * reads, one for receives from queues, and one for copies to followers that catch up.
 *
 *     peers.c      links
 *     lanes.c      their lanes
 *     pings.c      liveness
 *     appends.c    leader: gathering and sending
 *     receive.c    follower: taking appends apart; leader: taking answers
 *     whole.c      whether all replicas of what lies here are where they should be
 *
 * One home thread, that of the loop. */
#pragma once

#include "base/list.h"
#include "broker/cluster/peers/assigned.h"
#include "broker/cluster/peers/presence.h"
#include "broker/stream/shard/shard.h"
#include "proto/net/net.h"
#include "proto/route/route.h"
#include "proto/schema/data.pb-c.h"

enum {
    PEER_SILENT_MS = 3000, /* then the session is dialled anew: TCP alone would wait for minutes */
    REGISTRATION_WAIT_MS = 5000,

    FRAME_SHARDS_MAX = 512,
    FRAME_BYTES = 256 * 1024,           /* of batches in one frame; one batch may be larger */
    FRAME_PIECES_MAX = 4096,            /* batches in one frame */
    PEER_QUEUE_BYTES = 8 * 1024 * 1024, /* waiting in a session: then sending pauses */
    PEER_READS_MAX = 4,                 /* segment reads at a time for one slow follower */
    PEER_READ_BYTES = 1024 * 1024,
    COPY_WINDOW_BYTES = 16 * 1024 * 1024, /* sent to a peer as copies, and not acknowledged */
    COPY_SHARDS_MAX = 128,                /* to which those belong */
    BACKLOG_BYTES_MAX = 64 * 1024 * 1024, /* appends that wait for room in the journal */
};

struct peers_options {
    struct net_loop *loop;
    struct net_tls *tls;
    uint64_t boot;
    uint32_t broker;
    uint32_t group;            /* its index; only group 0 calls the callbacks after `schedule` */
    struct presence *presence; /* shared by all groups */
    const struct route *route;
    struct shards *shards;
    uint64_t copy_bytes; /* per second of all groups, for followers that lag; 0: no limit */
    void *context;
    /* End of turn, please: peers_turn(). */
    void (*schedule)(void *context);
    /* A session to a broker was reset or refused, or such a one is back. */
    void (*reset_changed)(void *context);
    /* What goes with each ping, and what came with one (broker/gateway/kinesis/calls.h). */
    size_t (*tell_calls)(void *context, Weir__CallCount ***out);
    void (*hear_calls)(void *context, uint32_t broker, uint64_t boot, Weir__CallCount *const *list,
                       size_t count);
    /* The versions of rights, keys and the catalog that we have, and those that a broker has. */
    void (*fill_versions)(void *context, Weir__Ping *ping);
    void (*on_versions)(void *context, const Weir__Ping *ping);
};

struct peers;

struct peers *peers_new(const struct peers_options *options);
/* Closes all links; call it while the loop still runs. Then peers_free(), after the loop's objects
 * are gone. */
void peers_close(struct peers *peers);
void peers_free(struct peers *peers);

/* The route has changed: follows its brokers, addresses and disks. */
void peers_sync(struct peers *peers);

/* From struct shards_hooks. */
void peers_wake(struct peers *peers, struct shard_peer *to);
void peers_forget(struct peers *peers, struct shard_peer *to);
void peers_answer(struct peers *peers, const struct shard *shard, struct replica_id to,
                  const struct replica_answer *answer);
/* The session to the group of that disk, which may be another group of this broker. NULL until it is
 * open; the first call dials it. Disk generation 0: any group of that broker. */
struct session *peers_link(struct peers *peers, struct replica_id to);
/* The same for a call of that method, which takes a lane if its reply may be large. */
struct session *peers_link_for(struct peers *peers, struct replica_id to, enum rpc_method method);

/* The listener's: a broker's session to us. */
void peers_incoming_opened(struct peers *peers, struct session *session);
void peers_incoming_closed(struct peers *peers, struct session *session);
void peers_incoming(struct peers *peers, struct session *session, enum rpc_method method,
                    struct bytes body, struct bytes attachment);

/* Sends what the turn has gathered. */
void peers_turn(struct peers *peers);
/* Appends that waited for room in the journal. */
void peers_drain(struct peers *peers);
/* The controllers have accepted our disk. Appends wait for this, because an old copy of the disk
 * must acknowledge nothing; but only for REGISTRATION_WAIT_MS, since the controllers may be down. */
void peers_on_registered(struct peers *peers);

/* As in presence.h, at the loop's time. */
bool peers_is_heard(const struct peers *peers, uint32_t broker);
bool peers_wall_ms(const struct peers *peers, uint32_t broker, uint64_t *out_ms);
struct peer_disk peers_disk(const struct peers *peers, struct replica_id disk);

/* How slow we are, for the PONGs; how slow those are that are heard, at most `capacity`. */
void peers_set_figures(struct peers *peers, const struct slow_figures *figures);
size_t peers_figures(const struct peers *peers, struct slow_figures *out, size_t capacity);
/* The latest that our timer was since this was asked last. */
uint64_t peers_take_stall_us(struct peers *peers);

/* Appends of leaders that wait for room in the journal here. */
size_t peers_backlog_bytes(const struct peers *peers);

/* Shards that we lead and that are not whole (broker/stream/shard/shard.h), as the last pings
 * told. */
uint32_t peers_lacking(const struct peers *peers);

/* assigned_copies() of a shard that is assigned to this group, with what its replica here knows. */
void peers_copies(const struct peers *peers, const struct route_shard *row, struct copies *out);
/* Whether a follower lags, or a replica has halted or lost its leader since the last call. */
bool peers_take_suspicion(struct peers *peers);

/* The replicas on this group's disk that have halted (R12) while another broker leads their shard. */
uint32_t peers_halted(const struct peers *peers, uint32_t disk_gen);
/* A broker, perhaps this one, that has a voter of this group's shards on a full disk; 0: none. */
uint32_t peers_full_broker(const struct peers *peers, uint32_t disk_gen);

/* Whether every shard that is assigned to this group's disk has an open leader and all its replicas,
 * as far as we and its leader know: then this broker may be stopped without a shard being down to
 * one. Else `why` has a sentence. */
bool peers_are_whole(const struct peers *peers, uint32_t disk_gen, char *why, size_t size);

struct broken_link {
    uint32_t broker;
    const char *why; /* borrowed for this turn of the loop */
};
/* Of the first group: at most `capacity` live brokers to which no connection has worked for seconds. */
size_t peers_broken_links(const struct peers *peers, struct broken_link *out, size_t capacity);
