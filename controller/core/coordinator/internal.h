/* Private to controller/core/coordinator. */
#pragma once

#include "base/heap.h"
#include "base/idmap.h"
#include "base/list.h"
#include "controller/core/coordinator/coordinator.h"
#include "controller/core/coordinator/mutant.h"

enum {
    NEW_MEMBER_MS = 5 * 60 * 1000, /* for which a first JOIN waits at most, as in Kafka */
    MEMBER_OVERHEAD_BYTES = 256,   /* what a member counts for, beside its message */
};

struct member {
    struct list node; /* in its group's members, or pending ones */
    struct idmap_node by_id, by_instance;
    struct heap_item session;
    struct group *group;
    Weir__KafkaMember *row; /* owned. While it is pending, only the ID is set */
    size_t bytes;           /* as counted */
    enum {
        MEMBER_PENDING, /* it was told its ID, and has not joined with it */
        MEMBER_NEW,     /* it is in no generation yet */
        MEMBER_JOINED,  /* it has not asked for its assignment of this generation */
        MEMBER_SYNCED,
    } phase;
    void *joining, *syncing;  /* the callers who wait; NULL */
    bool can_skip_assignment; /* says the call that is `joining` */
};

struct group {
    struct idmap_node by_name;
    struct list changed_node;     /* in the coordinator's list while it is GROUP_CHANGED */
    struct heap_item deadline;    /* EMPTY: it is let go; PREPARING: for joins; else: for syncs */
    struct list members, pending; /* the oldest first */
    struct idmap ids, instances;
    struct member *leader; /* NULL without members */
    Weir__KafkaGroup__State state;
    enum { GROUP_STORED, GROUP_CHANGED, GROUP_STORING, GROUP_STORING_CHANGED } storage;
    int32_t generation;
    uint32_t member_count, joining_count;
    size_t bytes;
    struct initial_delay { /* of a rebalance that began with an empty group */
        enum { DELAY_NONE, DELAY_RUNS, DELAY_GOES_ON /* somebody has joined meanwhile */ } state;
        uint64_t left_ms;
    } delay;
    char name[KAFKA_GROUP_NAME_BYTES];
    char protocol_type[KAFKA_GROUP_NAME_BYTES], protocol[KAFKA_GROUP_NAME_BYTES];
    char former_leader[KAFKA_MEMBER_ID_BYTES]; /* before a static leader came back */
};

struct coordinator {
    struct coordinator_limits limits;
    coordinator_answer *answer;
    uint64_t now_ms;
    struct idmap groups;
    struct list changed;
    struct heap sessions, deadlines; /* have room for all members, and all groups */
    struct coordinator_counts counts;
};

static inline struct member *member_of(struct list *node)
{
    return CONTAINER_OF(node, struct member, node);
}

static inline bool member_is_static(const struct member *m)
{
    return m->row->instance[0] != '\0';
}

/* ---- members.c. NULL and false mean not found, or out of memory, and nothing has changed. ---- */

struct member *member_by_id(const struct group *g, const char *id); /* also a pending one */
struct member *member_by_instance(const struct group *g, const char *instance);
/* The one that has both of these, and is not pending; else NULL, and *error says why. */
struct member *member_identify(const struct group *g, const char *id, const char *instance,
                               kafka_group_error *error);
/* With a copy of `row`. It has no session yet. */
struct member *member_add(struct coordinator *k, struct group *g, const Weir__KafkaMember *row,
                          bool is_pending);
/* Takes all of `row` but the assignment and the instance, which stay. */
bool member_update(struct coordinator *k, struct member *m, const Weir__KafkaMember *row);
bool member_assign(struct coordinator *k, struct member *m, ProtobufCBinaryData assignment);
/* Whoever waits gets UNKNOWN_MEMBER_ID. */
void member_remove(struct coordinator *k, struct member *m);
/* Its session begins anew. */
void member_heard(struct coordinator *k, struct member *m);

/* NULL: it does not offer that protocol. */
Weir__KafkaMember__Protocol **member_offer(const Weir__KafkaMember *row, const char *protocol);
bool members_all_offer(const struct group *g, const char *protocol);
/* The one that most members prefer, of those that all offer. Borrowed from the leader. */
const char *members_choose_protocol(const struct group *g);

/* ---- replies.c ---- */

void reply_error(struct coordinator *k, void *caller, kafka_group_error error,
                 const char *member_id);
/* These answer the member's waiting JOIN or SYNC, if there is one. */
void reply_to_join(struct coordinator *k, struct member *m, kafka_group_error error);
void reply_to_sync(struct coordinator *k, struct member *m, kafka_group_error error);
/* With all that must be stored if `is_whole`; else as coordinator_describe(). */
Weir__KafkaGroup *group_message(const struct group *g, bool with_members, bool is_whole,
                                struct arena *arena);

/* ---- groups.c ---- */

struct group *group_named(const struct coordinator *k, const char *name);
struct group *group_new(struct coordinator *k, const char *name);
/* It has to be stored before the next JOIN or SYNC is answered. */
void group_must_store(struct coordinator *k, struct group *g);

/* ---- rebalance.c ---- */

/* The greatest of its members' rebalance timeouts. */
uint64_t group_timeout_ms(const struct group *g);
/* Begins a rebalance, unless one is being prepared. */
void group_rebalance(struct coordinator *k, struct group *g);
/* Removes a member that has left or expired; the others rebalance. */
void group_dismiss(struct coordinator *k, struct member *m);
/* After any input: completes a join that waits for nobody. */
void group_advance(struct coordinator *k, struct group *g);
/* Answers the member's JOIN and SYNC, if the group's state and rows allow that by now. */
void group_release(struct coordinator *k, struct member *m);
/* The deadline of a group that is not empty has passed. */
void group_expire(struct coordinator *k, struct group *g);

/* ---- join.c ---- */

void join_group(struct coordinator *k, const Weir__KafkaMemberCall *in, void *caller);
