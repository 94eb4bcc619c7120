/* What the files of this folder share. */
#pragma once

#include "client/cluster/cluster.h"
#include "client/cluster/log.h"
#include "proto/schema/origin.h"

enum {
    PEERS_MAX = BOOTSTRAP_MAX + 16,
    DIAL_PATIENCE_MS = 1500,  /* then another controller is tried beside */
    FIRST_DIAL_MS = 500,      /* the same, while a call has controllers left to try */
    READ_ATTEMPT_MS = 1000,   /* a question is cheap to ask again elsewhere */
    CHANGE_ATTEMPT_MS = 5000, /* a change may have work to do */
    CALL_BACKOFF_MIN_MS = 10, /* doubling */
    CALL_BACKOFF_MAX_MS = 500,
    WATCH_BACKOFF_MAX_MS = 400,
    DOUBT_EVERY_MS = 250,
    DOUBT_TIMEOUT_MS = 2500,
    BEHIND_PATIENCE_MS = 300, /* before we watch another controller than one that knows less */
    PARTS_BYTES_MAX = 256 * 1024 * 1024, /* a million shards */
};

/* A controller that we know of, by the bootstrap list or by the metadata. */
struct controller_peer {
    struct cluster *cluster;
    struct endpoint endpoint;
    uint32_t id; /* 0: not known yet */
    struct session *session;
    bool open, is_failing;
    bool is_down;     /* its session or a dial has failed since a controller was last connected */
    uint64_t process; /* of its last session */
    enum { PEER_UNKNOWN, PEER_OURS, PEER_OTHER } site; /* sites.c */
    bool is_tried;                                     /* a dial has ended */
    enum status refused; /* why it would never have us; OK when it would */
    struct list waiters;
};

struct broker_link {
    struct list node;
    struct cluster *cluster;
    uint32_t id, serial;
    uint32_t disk_gen; /* of the group; 0: any */
    struct net_link *link;
    bool open, is_failing;
    struct endpoint endpoint;
    uint64_t boot;     /* of the broker, when we last looked; 0 while it is down */
    char trouble[160]; /* why there is no session; "" while there is one */
};

struct metadata_watch {
    struct cluster *cluster;
    struct session_request request;
    struct peer_waiter waiter;
    struct net_timer retry;
    bool asking; /* `request` is under way */
    bool wants_image;
    size_t peer;
    uint32_t failures;
    uint64_t catch_up_until_ms; /* no older image is taken before; 0: none has been offered */
};

struct cluster {
    struct net_loop *loop;
    struct net_tls *tls;
    struct net_reload reload; /* takes renewed certificates and CAs */
    struct rng rng;
    const struct cluster_guard *guard; /* or NULL */
    bool closing;

    struct controller_peer *peers[PEERS_MAX];
    size_t peer_count;
    uint32_t active_hint; /* id of the controller that should be active; 0: unknown */
    struct error trouble;
    struct error rejection;     /* of our access key, since the last metadata */
    uint32_t rejected_renewals; /* net_tls_renewals() at that time */
    struct list calls;
    struct fallback *fallback;     /* or NULL */
    struct token_file *token_file; /* or NULL */

    struct { /* the one that we use (sites.c) */
        struct origin origin;
        bool is_secondary;
        bool has_moved; /* the metadata are still those of the site before */
        uint64_t patient_until_ms;
        struct net_timer search;
    } site;

    struct route *metadata;
    struct metadata_watch watch;
    struct list watchers;
    struct net_turn tell;

    struct cluster_call doubt;
    Weir__GetMetadata doubt_body;
    char doubt_stream[STREAM_NAME_MAX + 1];
    bool doubting;
    uint64_t next_doubt_ms;
    size_t doubt_peer;       /* who was asked last */
    uint64_t ahead_version;  /* a version that somebody else has */
    struct net_timer behind; /* runs while our watch has not told us of it */

    struct list brokers;
    uint32_t next_serial;
    uint32_t outage_serial; /* next_serial when a session with a controller last ended */
    _Atomic uint32_t restarts, controller_restarts;
};

/* Tells the watchers at the end of this turn. */
void cluster_changed(struct cluster *cluster);

/* controllers.c */
void controllers_open(struct cluster *cluster, const struct endpoint *bootstrap, size_t count);
void controllers_close(struct cluster *cluster);
void controllers_learn(struct cluster *cluster); /* from new metadata */
/* Whether its session is open; if not, it is dialled, and `waiter` told. */
bool controller_want(struct controller_peer *peer, struct peer_waiter *waiter);
/* Unless it has a session. */
void controller_dial(struct controller_peer *peer);
/* Those who wait for the web identity's credentials go on, if it has them or was refused. */
void controllers_on_credentials(struct cluster *cluster);
size_t controller_of_id(const struct cluster *cluster, uint32_t id); /* peer_count: none */
size_t controller_next(struct cluster *cluster, size_t peer);

/* restarts.c. Before peer->open changes. */
void restarts_on_opened(struct controller_peer *peer, uint64_t process);
void restarts_on_closed(struct controller_peer *peer);

/* sites.c */
/* Whether a session that has just opened is with the site that we use. It may make that our site. */
bool sites_admit(struct controller_peer *peer, const struct session *session);
void sites_learn(struct cluster *cluster); /* from new metadata */
void sites_close(struct cluster *cluster);

/* fallback.c. False: out of memory. */
bool fallback_open(struct cluster *cluster, const struct endpoint *brokers, size_t count);
void fallback_close(struct cluster *cluster);

/* Notes it if it is the rejection of our access key. */
void cluster_note_error(struct cluster *cluster, const struct error *error);

/* calls.c */
void calls_close(struct cluster *cluster);

/* watch.c */
void watch_open(struct cluster *cluster);
void watch_close(struct cluster *cluster);
void watch_elsewhere(struct cluster *cluster);

/* brokers.c */
void brokers_close(struct cluster *cluster);
void brokers_learn(struct cluster *cluster); /* from new metadata */
/* Why there is no session with it; "" when there is one, or nobody wanted one. */
const char *broker_trouble(const struct cluster *cluster, uint32_t id);
