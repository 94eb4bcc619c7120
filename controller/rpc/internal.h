/* Private to controller/rpc: what a controller has beside what its parts share. */
#pragma once

#include "controller/context/calls.h"
#include "controller/context/engine.h"
#include "controller/rpc/agreement.h"
#include "controller/rpc/judge.h"
#include "controller/rpc/rpc.h"
#include "controller/rpc/trust.h"
#include "lib/iam/rights/journal.h"
#include "lib/process/process.h"
#include "lib/risk/risk.h"

enum { TABLE_RATES = 256 };
enum backup_slot { BACKUP_FOR_ADMINS, BACKUP_FOR_WORKERS, BACKUP_SLOTS };

enum { REACH_CLIENT_SLOTS = 16384 };

struct deletion_wait {
    uint64_t asked_ms; /* cluster time: for the records from before */
    uint64_t until_ms; /* controller_now() */
};

struct node {
    struct controller *controller;
    struct trust trust;
    struct net_timer members_timer;
    bool was_stalled, was_slow; /* its disk, at its last tick */
    struct reach_rounds {
        uint64_t round;
        uint32_t rounds_behind;     /* in a row in which far more brokers reached another voter */
        uint32_t rounds_missed;     /* in a row in which a client reached only another voter */
        uint32_t first_missed;      /* the slot of that client in the first of those rounds */
        uint64_t reported_until_ms; /* if we become active before then, it was for a client */
        uint64_t stays_until_ms;    /* before then we do not hand over for a client */
        uint32_t heard_until[REACH_CLIENT_SLOTS]; /* a round, by a hash of the caller's process */
    } reach;
    struct net_listener *listener;
    struct process process;         /* its pages and what operators ask of it */
    struct rights_journal *journal; /* what of all decisions its audit log has */
    char name[NODE_NAME_BYTES];

    struct backup_copy *backup[BACKUP_SLOTS]; /* NULL: none was asked for */
    struct checkpoint *checkpoint;            /* under way on another thread, or NULL */
    uint32_t checkpointed_pages;              /* of the database's log, after the last one */
    struct net_timer gather_timer;            /* set while entries wait for their commit */
    struct net_timer rest_timer;              /* set while writes of items wait for more */

    struct table_traffic {
        uint64_t second, count; /* of writes, in this second of the monotonic clock */
        struct table_rate {
            uint64_t table, second, count;
        } rate[TABLE_RATES]; /* those of one table; two that fall together share one */
        uint64_t writes, throttled;
    } tables;

    struct deletions {
        struct list held;
        struct net_timer timer; /* set while any is held */
        struct deletion_wait last;
        uint64_t proposed_ms; /* controller_now(), at the last one */
    } deletions;

    struct signing_key_job *signing_key_job; /* under way on another thread, or NULL */

    struct site_stage {
        uint64_t transfer, offset; /* of the state that is arriving */
        uint64_t staged_id;        /* of the start that this controller is ready for, or 0 */
        uint64_t revoked_look_ms;  /* when the file site-revoked is read next; UINT64_MAX: never */
        struct site_check *check;  /* under way on another thread, or NULL */
    } site;

    struct agreement agreement; /* on what the state is */
    struct hash_job *hash_job;  /* under way on another thread, or NULL */
    struct net_timer hashes_timer;
    bool expects_children; /* held_shards.c: brokers have some that the escrow may bring back */
    uint64_t differs_at;   /* the last index whose difference was logged */
};

/* dispatch.c: what a session says, by calls.def. */
void dispatch_call(struct session *session, struct session_call *call);
void dispatch_deferred(struct controller *c); /* those whose turn has come */
void dispatch_message(struct session *session, enum rpc_method method, struct bytes body,
                      struct bytes attachment);

/* deletions.c: as command_for_call(), for a command that deletes the stream `name`. It first waits a
 * few seconds at most for the stream's records to be archived. */
void deletions_propose(struct controller *c, struct session_call *call, Weir__Command *command,
                       const char *name, uint32_t weight, command_answer *answer);
void deletions_close(struct controller *c);

bool backup_under_way(const struct controller *c);
void backup_release(struct controller *c);
/* Behind a commit of state.db. */
void checkpoint_when_due(struct controller *c);

/* gather.c: as command_apply(), but writes of items may reach the file some seconds later. */
NODISCARD enum status gather_apply(struct controller *c, const struct raft_node_command *command,
                                   struct command_results *out, struct error *error);
/* Commits them: before another connection reads the file. A failure is in db_error(). */
void gather_end(struct controller *c);
/* As that, but a failure ends the controller. False then: the file lacks entries. */
NODISCARD bool gather_end_or_fail(struct controller *c);
void gather_close(struct controller *c);

/* ---- the other controllers ---- */

/* Commands wait for members of older versions. */
void members_gate_init(struct controller *c);
/* Another controller has opened a session to us. */
void members_heard(struct controller *c, const struct session *session);
/* The set of controllers is another one: watchers hear of it. */
void members_changed(void *data);
/* One that controller `id` has opened to us; NULL. */
struct session *members_session(void *data, uint32_t id);
/* OFFLINE: not connected, or silent on an open connection. BEHIND: its disk hangs. Else CURRENT. */
enum copy_state members_state(const struct controller *c,
                              const struct raft_node_server_status *server);
/* Tells a controller that it is none any more. */
void members_refuse(struct controller *c, struct session *session);
/* From now on addresses are recorded, members rejoin, and a hanging disk is reported. NO_MEMORY. */
NODISCARD enum status members_start(struct controller *c);
/* rejoin.c: the active controller's next step for each member that it does not trust. */
void rejoin_advance(struct controller *c, const struct raft_node_status *raft);
/* reach.c: hands over if brokers or clients cannot reach us. Call it several times a second. */
void reach_check(struct controller *c, const struct raft_node_status *raft);
void reach_note_call(struct controller *c, const struct session *session);
/* As reply_not_active(), and notes a client that keeps coming back. */
void reach_redirect(struct controller *c, struct session_call *call);
void reach_write_metrics(const struct controller *c, struct metrics *m);

/* CORRUPT: this directory was found to differ. */
NODISCARD enum status hashes_open(struct controller *c, struct error *error);
/* An entry has been applied; `before` is the index that was applied before it. */
void hashes_applied(struct controller *c, uint64_t before);
/* From now on the others are told our newest digest and our first cluster key. NO_MEMORY. */
NODISCARD enum status hashes_start(struct controller *c);
/* Tells them now, also whether our disk hangs. */
void hashes_send(struct controller *c);

/* site_stage.c: the process starts over, and these do not return, if it is ready for a start that the
 * settings show as decided, or with which another controller has begun. */
void site_stage_look(struct controller *c);
void site_stage_greet(struct controller *c, const struct session *session);

/* tables.c */
void tables_metrics(const struct controller *c, struct metrics *m);

/* metrics.c: opens the process's pages. Errors as process_open(). */
NODISCARD enum status observe_open(struct controller *c, struct error *error);
