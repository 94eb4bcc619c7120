/* A simulated world for Kafka's groups: the real coordinator, commands and database, with models of
 * the clients, their relay and the controllers' log. Time passes in steps. */
#pragma once

#include "base/list.h"
#include "base/rng.h"
#include "controller/core/coordinator/coordinator.h"
#include "controller/state/db/kafka_groups.h"

enum {
    STEP_MS = 10,
    GROUPS = 2,
    CLIENTS =
        12, /* client i is in group i % GROUPS; the last four of a group are two static pairs */
    PARTITIONS = 5, /* and one more, to which only the outsider commits */
    GENERATIONS_MAX = 1024,
    SESSION_MS = 6000,
    ID_BYTES = 32,
};

#define STREAM "orders"

/* What a client knew when it made a call. */
struct claim {
    char id[ID_BYTES];
    int32_t generation;
    uint64_t granted;   /* the number of the reply that gave it its partitions */
    uint8_t partitions; /* a bit for each */
    int64_t positions[PARTITIONS];
};

enum call_kind {
    CALL_NONE,
    CALL_JOIN,
    CALL_SYNC,
    CALL_HEARTBEAT,
    CALL_LEAVE,
    CALL_FETCH,
    CALL_COMMIT
};

struct reply {
    bool is_retry; /* no controller has answered */
    kafka_group_error error;
    struct claim claim;
    uint32_t member_count; /* of a leader's JOIN */
    char members[4 * CLIENTS][ID_BYTES];
};

struct client {
    uint32_t number, group;
    const char *instance;
    enum { CLIENT_DOWN, CLIENT_JOINS, CLIENT_SYNCS, CLIENT_FETCHES, CLIENT_CONSUMES } phase;
    enum { FLAW_NONE, FLAW_NEVER_REJOINS, FLAW_NEVER_SYNCS } flaw; /* it heartbeats all the same */
    bool requires_id, prefers_range;
    uint8_t subscription;
    char fresh_id[ID_BYTES];
    struct claim claim;
    struct reply joined;
    uint64_t wakes_ms, heartbeat_ms, commit_ms;

    /* Its one call, as the relay makes it. */
    enum call_kind call;
    uint64_t attempt;                /* a number: replies to others are dropped */
    uint64_t arrives_ms, repeats_ms; /* at the controller; 0: it has arrived, or is lost */
    uint64_t replied_ms;             /* when `reply` reaches the client; 0: there is none */
    struct reply reply;
};

struct entry {
    struct list node;
    struct buf packed; /* a CommandList */
    uint64_t applies_ms;
    uint32_t group;
    bool ends_store;
    uint32_t member_count; /* with that */
    struct client *client; /* of a commit; NULL: the outsider's */
    uint64_t attempt;
    struct claim claim;
};

struct group_facts {
    char name[8];
    uint32_t stored_members;
    struct claim reader[PARTITIONS];  /* the newest owner that has read the partition's offset */
    int64_t acknowledged[PARTITIONS]; /* the greatest offset */
    char owner[GENERATIONS_MAX][PARTITIONS][ID_BYTES]; /* an instance, or else a member */
    uint64_t roster[GENERATIONS_MAX]; /* a hash of the members that its leader got */
};

struct world {
    struct rng rng;
    uint64_t now_ms, numbers;
    bool trace, has_faults, is_ticking;
    uint32_t initial_delay_ms, rebalance_ms, slowest_log_ms;
    struct client clients[CLIENTS];
    struct group_facts groups[GROUPS];

    struct db *db;
    struct coordinator *core;    /* NULL: no controller is active */
    uint64_t active_ms;          /* when the next one is */
    struct list stores, commits; /* each keeps its order, but they overtake each other */

    uint64_t generations, committed, overtaken, failovers; /* for the summary */
    char violation[256];
};

/* main.c. Only the first violation counts. */
void violate(struct world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
void note(const struct world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* clients.c */
void client_start(struct world *w, struct client *c);
void client_step(struct world *w, struct client *c);
void client_trouble(struct world *w, struct client *c);
/* Sends a reply on its way, which may lose it. */
void client_reply(struct world *w, struct client *c, uint64_t attempt, const struct reply *reply);

/* controller.c */
void controller_open(struct world *w);
void controller_close(struct world *w);
void controller_step(struct world *w);
void controller_call(struct world *w, struct client *c);
void controller_commit_outside(struct world *w, uint32_t group);
void controller_fail(struct world *w);
/* -1: none. */
int64_t controller_offset(struct world *w, uint32_t group, uint32_t partition);

/* checks.c */
void check_join(struct world *w, const struct client *c, const Weir__KafkaGroup *group);
void check_sync(struct world *w, const struct client *c, const struct claim *claim);
void check_fetch(struct world *w, const struct client *c, const struct claim *claim);
void check_commit(struct world *w, const struct entry *applied);
/* Returns the generation. */
int32_t check_stable(struct world *w, uint32_t group);
