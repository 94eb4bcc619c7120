/* What the elections know: shards by key, brokers by id. Private to the folder. Order of traversal
 * is the order of arrival, so that equal inputs give equal effects. */
#pragma once

#include "base/idmap.h"
#include "controller/core/election/election.h"
#include "controller/core/election/mutant.h"

enum { SLOTS_MAX = 2 * REPLICA_VOTERS_MAX };

/* A voter of cfg or prev_cfg, and what it answered to the fence of the row's epoch. */
struct slot {
    struct replica_id id;
    bool replied, certain, restarted;
    bool stale; /* of an earlier fence: only a mutant counts those */
    bool asked; /* a fence is out to the session that its broker has now */
    uint32_t last_epoch, commit_epoch, holes;
    uint64_t end, boot, holes_end, commit_hint;
};

enum waiting {
    WAITING_NOTHING,
    WAITING_COMMIT,    /* a proposal is under way */
    WAITING_REPORTS,   /* ELECTING: fences are out */
    WAITING_PREFERRED, /* ELECTING: there is a quorum, and the preferred leader may reply soon */
    WAITING_OPENED,    /* ACTIVE: a grant is out */
};

struct shard {
    struct idmap_node node; /* in election.by_key */
    size_t position;        /* in election.shard */
    struct election_row row;
    uint32_t want_epoch; /* > row.epoch: an election of that number is wanted */
    bool opened;         /* ACTIVE_OK of row.epoch has come */
    size_t pending;      /* its position in election.pending + 1; 0: it is not there */
    enum waiting waiting;
    uint64_t due_ms; /* when what we wait for is asked for again */
    uint64_t proposed_ms;
    uint64_t await_all_ms; /* until when its quorum waits for all voters; 0: it does not */
    uint32_t resends;
    uint32_t leader; /* the broker that is counted as leading it, chosen or committed; 0: none */
    uint32_t avoid;  /* the broker that resigned: should not win this election; 0: none */
    uint32_t heir;   /* the broker that it named: wins among equal logs; 0: none */
    uint32_t
        resigned_by; /* whose resignation of stalling counted last, and until when it is kept */
    uint64_t resign_ms;
    uint32_t slot_count;
    struct slot slot[SLOTS_MAX];
};

struct broker {
    uint32_t id;
    struct disk_set disks, unfit_disks;
    uint64_t boot; /* of the session that is or was up */
    bool up, down; /* neither: not heard of yet since activation */
    uint32_t leading;
    bool unfit; /* should lead nothing if others can */
};

struct election {
    bool active;
    uint64_t deadline_ms;
    struct shard **shard; /* dense; a deleted one is replaced by the last */
    uint64_t *involved;   /* for each of them: broker_bit() of its leader and its slots */
    size_t shard_count, shard_capacity;
    struct idmap by_key;
    struct shard **pending; /* those that wait for something, at most shard_capacity */
    size_t pending_count;
    struct broker *broker; /* ascending by id */
    size_t broker_count, broker_capacity;
};

struct shard *table_find(const struct election *e, uint64_t key);
/* NULL: out of memory. */
struct shard *table_add(struct election *e, uint64_t key);
void table_remove(struct election *e, struct shard *s);
/* After its row or its slots have changed. */
void table_note_brokers(struct election *e, const struct shard *s);
/* Forgets all shards and brokers; keeps the memory of the tables. */
void table_clear(struct election *e);

struct broker *table_broker(const struct election *e, uint32_t id); /* NULL: never heard of */
struct broker *table_broker_add(struct election *e, uint32_t id);   /* NULL: out of memory */

/* Brokers may share one. */
static inline uint64_t broker_bit(uint32_t id)
{
    return UINT64_C(1) << id % 64;
}

static inline bool same_replica(struct replica_id a, struct replica_id b)
{
    return a.broker == b.broker && (a.disk_gen == b.disk_gen || MUTANT(AMNESIAC_VOTES));
}

/* choice.c: R4 and R5. */
void slots_reset(struct shard *s);
struct slot *slot_of(struct shard *s, struct replica_id id);
bool config_has(const struct replica_config *cfg, struct replica_id id);
/* `without`: as if that broker had not replied; 0: nobody. */
bool quorum_replied(const struct shard *s, uint32_t without);
/* Whom to grant row.epoch to; NULL when nobody who is up can have it. */
const struct slot *choose_leader(const struct election *e, const struct shard *s, uint32_t without);
/* Instead of `best`, whose log has holes, one that has none and as good a claim without it. */
const struct slot *choose_whole(const struct election *e, const struct shard *s,
                                const struct slot *best);
/* Whether a hole of its log lies above what everybody else who replied has, and somebody is silent.
 */
bool lacks_copies(const struct shard *s, const struct slot *best);
/* Whether a certain reply holds committed records that `log` lacks. */
bool lacks_commits(const struct shard *s, const struct slot *log);
/* Whether to wait for a voter that may hold what a restarted one has lost. Sets await_all_ms. */
bool awaits_all_voters(const struct election *e, struct shard *s, uint64_t now_ms);
/* The voter's broker, when a message would reach that very replica; else NULL. */
const struct broker *reachable(const struct election *e, struct replica_id id);
/* Whether an election may help a leader that cannot reach a majority, which says so again and again
 * while it lasts. Notes that it was heard. */
bool hears_stalled(const struct election *e, struct shard *s, uint64_t now_ms, uint32_t broker);
/* Whether what was asked and answered for `old` counts no more for `row`. */
bool starts_afresh(const struct election_row *old, const struct election_row *row);
