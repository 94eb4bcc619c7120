/* What the files of peers.h share. Private. */
#pragma once

#include "base/arena.h"
#include "broker/cluster/health/slow.h"
#include "broker/cluster/peers/heard.h"
#include "broker/cluster/peers/peers.h"
#include "proto/schema/data.pb-c.h"

enum { ANSWERS_MAX = 512 /* gathered for one frame; then it is sent at once */ };

struct pending_answer {
    uint64_t shard;
    uint32_t disk_gen;
    struct replica_answer answer;
};

/* One frame of answers under construction; one for all peers. */
struct answer_frame {
    Weir__ShardAnswer shard[ANSWERS_MAX], *shards[ANSWERS_MAX];
    Weir__HistoryPair pair[REPLICA_HISTORY_SENT], *pairs[REPLICA_HISTORY_SENT];
};

/* Queues have their own, so that a backlog of a stream delays no receive. */
enum lane_id { LANE_READS, LANE_RECEIVES, LANE_COPIES, LANES };

struct lane {
    struct peer *peer;
    struct net_link *link; /* from its first use until the peer's session ends */
    uint64_t awaited_ms;   /* users wait for it until then; UINT64_MAX while it is open */
};

/* The shards whose copies a follower has not acknowledged yet. */
struct copy_window {
    struct copied_shard {
        uint64_t shard, sent_ms;
        struct replica_id to;
    } shards[COPY_SHARDS_MAX];
    uint32_t count;
    uint64_t bytes;
    bool is_stale; /* answers or time may have freed some */
};

/* A link that we dial. */
struct peer {
    struct peers *peers;
    struct replica_id id;  /* disk generation 0: a broker link */
    struct net_link *link; /* NULL: the metadata do not list the broker or the disk */
    char host[HOST_BYTES];
    uint16_t port;
    struct session *session; /* while it is open */
    bool carries_appends;    /* false: a broker link that is only for pings */
    struct lane lanes[LANES];

    /* Liveness. */
    struct pings pings;
    struct link_state state;
    bool was_used;                  /* since the last tick */
    uint32_t lacking, lacking_told; /* its part of Ping.lacking: now, and as presence has it */
    uint64_t failing_ms;            /* since when no connection to it opens; 0: one did */
    uint64_t stalled_ms[2]; /* when its pings last timed out, and the time before; 0: never */
    char unreached[PEER_WHY_BYTES]; /* why, once that has lasted; else "" */

    /* Leader to follower. */
    struct list ready;  /* shard_peer.node: may have something to send */
    struct list behind; /* ditto: must be read from segments first */
    struct list copies; /* ditto: waits for the lane for copies, or for room in its window */
    struct copy_window window;
    uint32_t reads;
    uint64_t complain_ms; /* when a read that failed may be told again */
};

/* A session on which a group of leaders sends appends to us. */
struct incoming {
    struct replica_id id;
    struct session *session;
    struct pending_answer *answers;
    uint32_t answer_count;
};

/* One frame under construction; one for all peers. */
struct append_frame {
    uint32_t shard_count, piece_count;
    size_t bytes;
    Weir__ShardAppend shard[FRAME_SHARDS_MAX], *shards[FRAME_SHARDS_MAX];
    struct shard_peer *to[FRAME_SHARDS_MAX];
    uint64_t upto[FRAME_SHARDS_MAX];
    struct bytes pieces[FRAME_PIECES_MAX];
    struct log_batch batches[FRAME_PIECES_MAX];
};

/* A received frame, or what is left of one, that waits for room in the journal. */
struct backlog {
    struct list node;
    uint32_t broker;
    uint64_t boot;
    size_t first_shard, first_byte; /* where to go on */
    struct bytes body, attachment;  /* behind this struct */
};

struct peers {
    struct peers_options options;
    struct peer **peer; /* rising ids */
    uint32_t count, capacity;
    struct incoming *incoming;
    uint32_t incoming_count, incoming_capacity;
    struct group_health health; /* ours, as presence has it */
    struct net_timer timer;
    bool is_idle; /* the timer skips ticks */
    bool closing;
    struct append_frame frame, single; /* for many shards; for an install or a copy */
    struct answer_frame answers;
    struct arena packed;  /* of the frame that is being sent */
    struct arena message; /* the one that is being received */
    struct list backlogs;
    size_t backlog_bytes;
    uint64_t held_until_ms; /* appends wait for peers_on_registered(), at most until then */
    struct list catch_ups;  /* all that the store has; appends.c */
    struct net_timer copy_timer;
    uint32_t lacking;   /* shards that we lead and that lack a replica */
    uint64_t stall_ms;  /* the latest that the timer was since it was asked for */
    uint32_t alone;     /* shards led here of which no other voter is heard */
    uint32_t missing;   /* a broker that has such a replica; 0: none */
    bool has_seen_stop; /* since peers_take_suspicion() */
};

/* The link that carries appends to that disk, or NULL. */
struct peer *peers_find(const struct peers *peers, struct replica_id disk);
/* The link with exactly this id, not dialled yet if it is new. NULL: out of memory. */
struct peer *peers_find_or_add(struct peers *peers, struct replica_id id);

/* What peers_link() goes by, dialled if it is new; or NULL. */
struct peer *peers_use(struct peers *peers, struct replica_id to);
/* One more connection to the peer's address. NULL: out of memory. */
struct net_link *peer_dial(const struct peer *peer, const struct session_handlers *handlers,
                           void *data);
void peer_refuse_call(struct session *session, struct session_call *call);

/* lanes.c */
void peer_open_lane(struct peer *peer, enum lane_id id);
/* NULL while it opens. If it does not, the peer's own session. */
struct session *peer_lane(struct peer *peer, enum lane_id id);
void peer_close_lanes(struct peer *peer);

/* pings.c */
NODISCARD enum status peers_start_pings(struct peers *peers);
void peer_note_use(struct peer *peer); /* it is checked at the next tick */
void peer_ping(struct peer *peer);
void peer_publish(struct peer *peer); /* after its state has changed */
void peer_on_pong(struct peer *peer, struct bytes body);
void peers_on_ping(struct peers *peers, struct session *session, struct bytes body);
/* Whether the other side has responded lately. */
bool peer_is_responsive(const struct peer *peer);

/* whole.c: counts what we lead and what it lacks, for all peers. */
void peers_count_lacking(struct peers *peers);

/* alone.c: which leaders here no follower answers; shard_alone(). */
void peers_find_alone(struct peers *peers);

/* appends.c */
void peer_send_appends(struct peer *peer);
void peer_next_behind(struct peer *peer);
void peer_resume_copies(struct peer *peer); /* there may be room for them now */
void peers_copy_stop(struct peers *peers);
void peer_drop_ready(struct peer *peer); /* its session is gone */

/* receive.c */
void peers_receive_append(struct peers *peers, struct session *session, uint32_t broker,
                          uint64_t boot, struct bytes body, struct bytes attachment);
void peers_receive_answers(struct peers *peers, uint32_t broker, uint64_t boot, struct bytes body);
/* An Append or AppendAnswers. Valid until the next call. */
struct session_payload peers_pack(struct peers *peers, const ProtobufCMessage *list);
void peers_send_answers(struct peers *peers, struct incoming *peer);
