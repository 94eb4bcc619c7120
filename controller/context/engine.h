/* What keeps a controller running: its Raft node, the way of commands into the log, those who watch
 * it. For this folder and controller/rpc; duties get none of it.
 *
 * Thread: the loop's. */
#pragma once

#include "controller/context/context.h"

/* A call that would change the rights while another change is on its way into the log. It is
 * dispatched anew when its turn comes, so it is authorized and checked by the rights of that time. */
struct deferred_call {
    struct list node;
    struct session_call *call;
    uint64_t until_ms; /* later, it gets BUSY */
    size_t size;
    uint8_t body[];
};

#define RIGHTS_BUSY_TEXT "too many changes of permissions at a time: try again"

struct engine {
    struct controller *controller;
    char *state_path;
    struct raft_node_server server[RAFT_NODE_SERVERS_MAX]; /* ours, for options.servers */
    struct raft_node *raft;
    uint32_t leader; /* 0: unknown */
    bool
        is_leader; /* and has applied the whole log; it is active once it has migrated the metadata */
    bool closing;

    struct gate gate;       /* which commands every member knows */
    uint32_t gate_reported; /* the member whose holding back was logged; 0: none */
    struct pipeline pipeline;

    struct rights *rights;        /* users and policies: rights_now() */
    uint64_t rights_ring_version; /* of the keys among them */
    uint64_t rights_keys_since;   /* rights_keys_since() */
    struct key_pair *key_pairs;   /* controller/gateway/key_pairs.h */
    struct verifiers *verifiers;  /* controller/gateway/verifiers.h */
    struct client nobody;         /* of sessions that are not open yet */

    bool is_changing_rights;
    struct list deferred; /* oldest first */
    size_t deferred_count;

    struct list watchers;
    struct net_timer watch_timer; /* watchers.c */
    bool image_changed;           /* watchers have something to hear */
    struct net_turn turn;         /* flushes what the turn has gathered */

    char name[NODE_NAME_BYTES]; /* "controller-1" */
    char by[DB_EVENT_BY_BYTES]; /* who asks, while a call is handled; "": we ourselves */
};

void watchers_flush(struct controller *c);
void watchers_close(struct controller *c);
