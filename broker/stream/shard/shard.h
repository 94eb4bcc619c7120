/* The shards of a broker: the shell around the replication core and the log.
 *
 * This is the only caller of replica_step() in a broker. Inputs come from the links to other
 * brokers and controllers, from puts, and from the disk; effects are carried out in order: what
 * must be durable goes into the journal and comes back as SYNCED, what is for others goes to the
 * hooks. Nothing here knows sockets.
 *
 * One home thread. Callbacks of puts and readers come from shards_turn(), never from inside the
 * call that caused them; hooks are called from inside. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/heap.h"
#include "base/list.h"
#include "base/status.h"
#include "broker/replica/replica.h"
#include "broker/storage/log/log.h"
#include "broker/stream/shard/feed.h"
#include "broker/stream/shard/producer_chain.h"
#include "broker/stream/shard/producer_table.h"
#include "broker/stream/shard/token_table.h"
#include "proto/wire/batch.h"

enum {
    SHARD_PUTS_MAX = 8192,    /* waiting for their commit; the next one gets BUSY */
    SHARD_PACE_MS_MAX = 50,   /* what producers are asked to wait when so many nearly do */
    SHARD_READERS_MAX = 1024, /* waiting for a record; the next one gets BUSY */
    SHARD_PEERS_MAX = REPLICA_MEMBERS_MAX - 1,
    SHARD_RESIGNS_MAX = 64, /* that stall, at once, then one more every SHARD_RESIGNS_EACH_MS */
    SHARD_RESIGNS_EACH_MS = 50,
    SHARD_RESIGN_MS = 1000, /* a resignation is repeated after this while its reason lasts */
};

struct shards;
struct shard;

/* Another voter of a shard, as the links see it. `node` and `link_data` are the links' own. */
struct shard_peer {
    struct list node;
    struct shard *shard;
    struct replica_id id; /* broker 0: unused */
    bool queued;          /* on a list of the links' */
    uint64_t spared_end;  /* up to here a payload was left out once: never again */
    struct feed feed;     /* the links' own, too */
    void *link_data;
};

/* How long a stream's records are kept, and where (docs/internals/archive.md). */
struct shard_retention {
    uint32_t hours;    /* 0: not known */
    uint32_t mib;      /* of each shard; 0: any size */
    uint32_t local_s;  /* it is archived, and brokers keep records for so long; 0: it is not */
    uint64_t since_ms; /* when archiving was switched on */
    bool is_unknown;   /* it may have an archive that the metadata lack */
    bool is_implied;   /* it is archived, but replicas hold all that they would without (A50) */
    bool is_ledger;    /* it trims itself, and never has a base */
};

/* A planned switch that has stopped the writes (lib/archive/handover.h). */
struct shard_handover {
    uint64_t id;    /* 0: there is none */
    bool is_frozen; /* nothing at all is appended any more */
};

struct shards_hooks {
    void *context;
    uint64_t (*now_ms)(void *context);  /* monotonic */
    uint64_t (*wall_ms)(void *context); /* Unix, near cluster time: what appends are stamped with */
    /* Random bytes for secrets; false when there are none. */
    bool (*random)(void *context, uint8_t *to, size_t size);
    /* There is something to send: replica_next_append() until it says NOT_FOUND. */
    void (*wake)(void *context, struct shard_peer *peer);
    /* The struct is about to go, or its session has nothing to say any more. */
    void (*forget)(void *context, struct shard_peer *peer);
    void (*answer)(void *context, const struct shard *shard, struct replica_id to,
                   const struct replica_answer *answer);
    void (*report)(void *context, const struct shard *shard, uint32_t epoch,
                   const struct replica_report *report);
    void (*leading)(void *context, const struct shard *shard, uint32_t epoch);
    /* Leader: its SEAL, which ends at `end`, is committed; `time_ms` is not before any record's. */
    void (*sealed)(void *context, const struct shard *shard, uint64_t end, uint64_t time_ms);
    /* We cannot lead this epoch on. `promised`: 0 while we still do, but commit nothing; else we
     * have stepped down, a majority has promised at least this. Repeated. `heir`: we hand over to
     * that broker, which has all of the log; 0: nobody. */
    void (*resign)(void *context, const struct shard *shard, uint32_t epoch, uint32_t promised,
                   uint32_t heir);
    /* Leads, and writes nothing before its log's holes from `offset` on are filled: all other
     * voters are to be asked, and what they lack goes to shard_absent(). Repeated. */
    void (*repair)(void *context, const struct shard *shard, uint64_t offset);
    /* Leader: this learner lags so little that it may become a voter. */
    void (*learned)(void *context, const struct shard *shard, struct replica_id learner);
    void (*dropped)(void *context, uint64_t shard);
    /* Encrypts a batch that is about to be appended, if its stream is encrypted or `must` says so:
     * then *h and *payload become what is stored (*payload is borrowed until the next call), else
     * they stay. *h has all of the leader's fields, and the salt. If it has a key_id, that
     * data key is used, and not the newest. KEY_ statuses, BUSY: it may not
     * be stored now, in clear least of all. NULL: nothing is ever encrypted. */
    enum status (*seal)(void *context, const struct shard *shard, bool must, struct batch_header *h,
                        struct bytes *payload, struct error *error);
    /* Of the shard's stream. NULL: all of it is zero. */
    struct shard_retention (*retention)(void *context, uint64_t shard);
    /* For shard_site_refusal(); may be NULL. */
    const char *(*fence)(void *context);
    /* For shard_handover(); may be NULL. */
    struct shard_handover (*handover)(void *context);
    /* For shard_skipped_end(); may be NULL. */
    uint64_t (*skipped_end)(void *context, uint64_t shard, uint64_t offset);
    /* Cluster time, Unix, by which records expire for readers; 0, or NULL: not known. */
    uint64_t (*expiry_ms)(void *context);
    /* Whether there is a session to that broker: a new leader asks. */
    bool (*is_connected)(void *context, struct replica_id peer);
    /* Call shards_turn() at the end of this turn of the loop. */
    void (*schedule)(void *context);
};

/* Data and keys of records; since the broker started. */
struct shard_counters {
    uint64_t in_bytes, in_records;   /* committed while it led */
    uint64_t out_bytes, out_records; /* read here */
    uint64_t write_exceeded;         /* records refused by a limit */
    uint64_t read_exceeded;          /* calls */
    uint64_t iterator_age_ms;        /* of the last record of the last read; 0 at the tip */
};

/* Embedded in what follows a shard's leadership and commit. `on_change` comes from inside whatever
 * changed the shard, so it may only note that: after each step of the replica, and with `is_gone`
 * before the pointer to the shard becomes invalid. */
struct shard_observer {
    void (*on_change)(struct shard_observer *observer, bool is_gone);
};

/* The newest record that a reader has asked for in vain, because it was no longer kept. From this the
 * controllers learn of a consumer that skips such records, and commits before they look at it. */
struct shard_refusal {
    uint64_t offset,
        ordinal; /* where that record ends, for each kind of reader; 0: there was none */
    uint64_t ms;
};

/* Read by everyone, written by this folder only. */
struct shard {
    struct shards *set;
    uint64_t id;
    struct shard_log *log;
    struct replica *replica;
    struct replica_log points;
    struct replica_id self;

    /* What the core said last. */
    enum replica_role role;
    bool open; /* leads, and EPOCH_START is committed (R7) */
    uint32_t epoch;
    uint64_t end, commit, log_start;
    uint64_t told_end;                  /* producers have been told of the commit up to here */
    uint32_t left_epoch, left_promised; /* stepped down from, with the controllers not knowing */
    uint32_t given_epoch;               /* last handed over to whoever is best; 0: none */
    bool is_alone;                      /* leads, and no other voter answers: see shard_alone() */
    bool is_stalled;                    /* ditto, or commits nothing */
    uint64_t alone_ms;                  /* the caller's: since when; 0: one does */
    uint64_t confirmed_ms;              /* it led at this time, for certain; 0: not known */
    uint64_t mark_end, mark_ms;         /* once this is committed, it led at that time; 0: none */
    uint64_t resign_ms;                 /* when it is said again, UINT64_MAX: nothing to say */
    uint64_t seal_end;                  /* where the log's SEAL ends, 0: it has none */
    bool sealed;                        /* ... and it is committed: no record follows, ever */

    bool waits_for_parents;  /* a child of a split or merge that is not open yet: takes no puts */
    bool was_opened;         /* shard_open_child() came: a late grant does not close it again */
    bool is_closed;          /* says the grant: it takes no puts, though its SEAL may be missing */
    uint32_t generation;     /* recovery generation, from the grant */
    uint32_t log_generation; /* of the newest batch, with last_ms */
    bool is_last_ms_known;
    uint64_t last_ms;   /* append time of the newest batch: the next one's is never below */
    uint64_t record_ms; /* ditto of the newest with records; 0: none was seen since the start */

    /* Of ordinals (broker/stream/shard/ordinals.h). */
    bool wants_ordinals; /* says the grant */
    uint64_t tally_end;  /* `tally` is of the batch that ends there; a leader's is the last */
    struct batch_tally tally;
    struct shard_places *places; /* what lookups have found; NULL: there was none */
    uint64_t first_producer_id;  /* the topic's, as of the last put. The caller's. */
    uint32_t topic_epoch;        /* ditto */
    /* The partition's first offset, as its closed links have last said, and when to ask again. Ditto. */
    uint64_t closed_first, closed_first_due_ms;
    /* As the last search below the log start has found it. The caller's. */
    uint64_t archive_first_ordinal;
    /* Until then, its partition's closed links may be losing records. The caller's. */
    uint64_t deleting_until_ms;

    struct shard_compaction *compaction; /* base.h; NULL: it has not been needed */
    bool is_compacting;                  /* a pass adds to the log's size. The caller's. */
    uint64_t compacted_ordinal;          /* as in CompactedLink. The caller's. */
    /* The base with the cut `base_end_cut` has no record from `base_end` on. The caller's. */
    uint64_t base_end, base_end_cut;

    /* Of encryption, in the epoch that we lead (broker/storage/crypt/crypt.h). */
    struct shard_salt {
        uint32_t epoch; /* 0: none yet */
        uint64_t batches, bytes;
        uint8_t salt[BATCH_SALT_BYTES];
    } salt;

    /* Right up to `producers_upto`; the rest of the log is still being read until it is built. */
    struct producer_table *producers;
    struct spill *spill; /* its older tokens; NULL: none */
    bool producers_built, is_rebuilding;
    bool is_refusing_retries; /* leads, and part of the log cannot be read: since … */
    uint64_t refusing_since_ms;
    uint64_t producers_upto;
    uint32_t producers_generation; /* of the newest batch in it */
    uint32_t generation_before;    /* of what lies below lineage_base, where the newest … */
    uint64_t lineage_base;         /* … LINEAGE in it begins; 0: none is known */
    uint64_t truncations;          /* so far: what a read brought may be gone */
    struct shard_grant *waiting_grant;
    struct shard_archive *archive; /* what workers have told this leader; NULL: nothing */

    struct shard_counters counted; /* shard_observe() has told so much of them */
    uint64_t commit_seen, seen_ms; /* the commit at an observation, and when that was */
    uint64_t commit_before;        /* at the one before */
    struct shard_refusal refusal;  /* `ms` is on the clock here */

    struct list puts, readers; /* puts by rising end */
    uint32_t put_count, reader_count;

    struct list node; /* on shards->synced while SYNCED is due */
    struct list job;  /* on shards->jobs */
    uint64_t synced_seq;
    struct heap_item deadline; /* in ms */
    bool dropped, quarantined;
    struct shard_peer peers[SHARD_PEERS_MAX];

    uint32_t saved_permille;         /* by compression, in the last backlog that a broker read */
    uint32_t kafka_saved_permille;   /* by Kafka's batches, in the last one that was converted */
    struct shard_counters counters;  /* broker/stream/api's */
    struct shard_observer *observer; /* broker/queue/leader's; NULL for the shards of streams */

    /* For retention (docs/internals/moves.md). The caller's. */
    uint32_t retention_hours;
    bool retention_lowered;
    uint64_t trimmed_minute_ms;
    uint32_t trimmed_segments;
    uint64_t trim_paced_ms; /* monotonic: what was dropped uses up the pace until then */

    /* Since the controllers were told last, while it led. The caller's. */
    struct {
        uint64_t in_bytes, out_bytes, records;
    } traffic;
    uint32_t arrivals_round; /* in which its arrival times were reported. The caller's. */

    uint64_t unlisted_ms; /* since when the metadata do not list it; 0: they do. The caller's. */
};

/* Takes all shards that the store has. `store` and `hooks` are borrowed; broker is our id. */
NODISCARD enum status shards_open(struct store *store, const struct shards_hooks *hooks,
                                  uint32_t broker, struct shards **out);
/* Waiting puts and readers are told CLOSING, all pointers to shards are gone. Then the owner closes
 * the store, which ends the reads that are under way, and frees the set. NULL is fine. */
void shards_close(struct shards *set);
void shards_free(struct shards *set);

struct store *shards_store(const struct shards *set);
struct shard *shards_find(const struct shards *set, uint64_t id);         /* NULL: none */
struct shard *shards_next(const struct shards *set, struct shard *after); /* NULL: first */
uint32_t shards_count(const struct shards *set, uint32_t *out_leading);
/* Records that were acknowledged here before the last of their replicas had them. */
uint64_t shards_two_copies(const struct shards *set);

/* These two ask the processor for the shards' state, and change nothing. */
enum { SHARDS_PREFETCH_MAX = 8 }; /* more would push each other out of its cache */
enum shard_use {
    SHARD_STEPS,   /* an answer or a sync */
    SHARD_APPENDS, /* a batch */
};
/* For at most SHARDS_PREFETCH_MAX shards, among which may be NULL. */
void shards_prefetch(struct shard *const *shards, size_t count, enum shard_use use);
/* At a leader, which also looks for the batch's token. `batch` may be any bytes. */
void shard_prefetch_put(struct shard *shard, struct bytes batch);

/* A new, empty replica with this disk generation (R14: the controllers said that it is fresh),
 * which has promised this epoch: there may have been a replica of the shard here before. EXISTS,
 * NO_MEMORY, BUSY, IO. */
NODISCARD enum status shards_create(struct shards *set, uint64_t id, uint32_t disk_gen,
                                    uint32_t promised, struct shard **out);
/* The controllers deleted it. hooks->dropped follows once that is durable; waiting puts and readers
 * are told NOT_FOUND. The pointer is gone afterwards. IO, BUSY: it is still there. */
NODISCARD enum status shards_drop(struct shards *set, struct shard *shard);

/* Metadata do not list it (docs/internals/replication.md R16): as shards_drop(), but its files are moved to
 * quarantine, and nobody is told that it was deleted. */
NODISCARD enum status shards_quarantine(struct shards *set, struct shard *shard);

/* Dropped, and not yet durably. */
bool shards_is_dropping(const struct shards *set, uint64_t id);

/* The disk's part: call store_poll() here whenever store_event_fd() is readable. IO: the disk is
 * out, every shard refuses to write until the process is started again. */
void shards_poll(struct shards *set);
bool shards_are_out(const struct shards *set);
/* Takes the disk out of service until a restart. `what` has failed, for the log. */
void shards_fail(struct shards *set, enum status status, const char *what);
/* Says of every shard that is led here that it is not, any more: another broker is to lead. Done by
 * itself when the disk goes out; may have got lost, so the owner repeats it while that lasts. */
void shards_resign(struct shards *set);

/* Ends a turn: writes what was appended, answers puts, wakes readers. */
void shards_turn(struct shards *set);

/* When to call shards_tick(), UINT64_MAX for never. */
uint64_t shards_deadline(const struct shards *set);
void shards_tick(struct shards *set);

/* A session with the disks that match `peer` began or ended: all leaders here are told. */
void shards_peer_up(struct shards *set, struct replica_id peer, uint64_t boot);
void shards_peer_down(struct shards *set, struct replica_id peer);

/* ---- one shard ---- */

/* From the controllers. Errors as replica_step(), and IO when the disk is out. */
NODISCARD enum status shard_fence(struct shard *shard, uint32_t epoch,
                                  const struct replica_config *config);

/* The shard's epoch in the controllers' rows, at or after this boot's registration: a damaged
 * replica takes it for its promise and says nothing before. STALE: it needs none. */
NODISCARD enum status shard_floor(struct shard *shard, uint32_t epoch);

/* Where a recovered shard goes on (A21, A24). */
struct shard_resume {
    struct log_point point;   /* end 0: there is none */
    uint32_t generation;      /* of the batch that ends there */
    struct batch_tally tally; /* ditto */
    struct bytes producers;   /* batch headers, oldest first; borrowed for the call */
};

struct shard_grant {
    uint32_t epoch, generation;
    bool waits_for_parents, is_closed;
    bool has_ordinals; /* the epoch belongs to a topic of Kafka */
    struct shard_resume resume;
    struct replica_id replica;
    uint64_t boot;
    struct replica_config config;
    struct replica_config previous; /* while it is still possible; no voters: it is not */
};
NODISCARD enum status shard_grant(struct shard *shard, const struct shard_grant *grant);

/* The controllers want the shard closed: appends SEAL, or tells again that it is committed
 * (hooks->sealed). NOT_LEADER; else as replica_step(): they ask again. */
NODISCARD enum status shard_seal(struct shard *shard);

/* Leader of `epoch`: these and no others are its learners (hooks->learned). Errors as
 * replica_step(): the controllers ask again. */
NODISCARD enum status shard_learn(struct shard *shard, uint32_t epoch,
                                  const struct replica_config *learners);

/* Leader: lets `heir` lead; broker 0: whichever voter has most of the log. Puts get BUSY until that
 * is done (hooks->resign), a second at most. BUSY: nobody is near enough; NOT_FOUND, NOT_LEADER
 * (with broker 0 also if it was handed over before and came back: the others leave, too). */
NODISCARD enum status shard_hand_over(struct shard *shard, struct replica_id heir);
/* The next shard_hand_over() to broker 0 resigns again, as if it were the first. */
void shard_forget_hand_over(struct shard *shard);

/* Leader: for REPLICA_STALL_MS no other voter has answered anything, or one does again. While that
 * lasts puts get NO_QUORUM at once, those that wait UNCERTAIN, and the controllers are told
 * (hooks->resign): they have another one lead, if they see a majority. */
void shard_alone(struct shard *shard, bool alone);

/* What is known of damage in its log has changed (shard_log_holes()), or something can be read
 * again that could not be. */
void shard_damaged(struct shard *shard);

/* A voter that has durably promised `promised` does not have the batch at `offset`. `gone`: it had
 * something there, of `gone_epoch`, and has trimmed it, up to log_start, or it is damaged, too. */
struct shard_absence {
    struct replica_id from;
    uint64_t offset, log_start;
    uint32_t promised, gone_epoch;
    bool gone;
};
void shard_absent(struct shard *shard, const struct shard_absence *absence);

/* Leader: others confirmed that it led at `at_ms` (docs/internals/replication.md, "Tips"). */
void shard_confirmed(struct shard *shard, uint64_t at_ms);

/* All parents are sealed (docs/internals/replication.md I12): puts may come. */
void shard_open_child(struct shard *shard);

/* From a leader. `head` has everything but the batches, which are `data`: they are checked (both
 * CRCs, their shard, the chain) before the core sees them. With head->install `data` is the
 * leader's producer table at head->prev, or nothing. CORRUPT  the data is damaged or no chain:
 * nothing changed BUSY     the journal is full for the moment: try again after shards_poll() Else
 * as replica_step(). Below the disk reserve it goes on without the batches. */
NODISCARD enum status shard_receive(struct shard *shard, const struct replica_append *head,
                                    struct bytes data);
/* From a follower. */
NODISCARD enum status shard_answered(struct shard *shard, struct replica_id from,
                                     const struct replica_answer *answer);

/* Leader: drop what lies below `offset`. */
NODISCARD enum status shard_retain(struct shard *shard, uint64_t offset);

/* Cluster time, Unix milliseconds; 0: it is not known. */
uint64_t shard_cluster_ms(const struct shard *shard);
/* Records that were appended before this time, in Unix milliseconds, have expired, whether or not
 * their segment has been dropped. 0: the retention or the time is not known, so none has. */
uint64_t shard_horizon_ms(const struct shard *shard);

/* If known damage keeps its table of producers from being read, the table goes on without those
 * batches. A retry of one of them is then stored again. */
void shard_producers_skip_hole(struct shard *shard);
/* If the offset is damaged here and an administrator has given it up, the end of that range. Else 0. */
uint64_t shard_skipped_end(const struct shard *shard, uint64_t offset);

/* Leader: appends a roll batch (broker/storage/log/expiry.h). NOT_LEADER; SEALED; BUSY, NO_QUORUM,
 * IO: not now. */
NODISCARD enum status shard_append_roll(struct shard *shard);

struct shard_retention shard_retention(const struct shard *shard);

/* The producer table that a copy which begins at `base` takes along. BUSY, NO_MEMORY: ask again
 * later, as the table may still be rebuilding. Other errors: there is none. */
NODISCARD enum status shard_producers_at(struct shard *shard, uint64_t base, struct buf *out);

/* ---- watching ---- */

/* About once a second: what was counted since the last call (of iterator_age_ms the newest), and
 * which commit all replicas should reach soon. */
void shard_observe(struct shard *shard, struct shard_counters *out);

/* Notes a refusal. Its `ms` is ignored. */
void shard_note_refusal(struct shard *shard, struct shard_refusal refusal);
/* What was noted; `ms` is how long ago. */
struct shard_refusal shard_last_refusal(const struct shard *shard);
/* Where a record ends that is no longer kept; 0: none is known to. shard_first() does not tell that,
 * because only control batches may lie between it and a reader. */
uint64_t shard_removed_end(const struct shard *shard);

/* What a leader says of its replicas. Whole: it is open, and no voter lags. */
struct shard_lack {
    bool whole;
    uint32_t missing; /* the broker of a voter that is away or behind; 0: none is */
    uint32_t count;   /* of the voters */
    uint64_t behind;  /* records that the last of the voters lacks of what is committed now */
    uint64_t lag_ms;  /* for so long a committed record has been on less than all of them */
    struct replica_id voters[REPLICA_MEMBERS_MAX]; /* all of them but ourselves */
    uint64_t lag[REPLICA_MEMBERS_MAX];             /* records that each lacks of the log's end */
};
void shard_lack(const struct shard *shard, struct shard_lack *out);
/* Whether it is not connected, or lacks what was observed as committed at least half a second ago.
 * So distance alone makes no follower lag. */
bool shard_member_lags(const struct shard *shard, const struct replica_member_view *member);

/* Whether a read or write of its file of call tokens has failed in the last ten minutes. */
bool shard_token_file_has_failed(const struct shard *shard);

/* The number of records at offsets [from, to) of its log and its archive, without control batches. */
uint64_t shard_count_records(const struct shard *shard, uint64_t from, uint64_t to);
/* Its gaps (base/gaps.h): returns the number of elements. `capacity` is at least 4. */
size_t shard_list_gaps(const struct shard *shard, uint64_t *out, size_t capacity);

/* ---- puts ---- */

/* Of an open leader: whether it writes batches of format 2. */
static inline bool shard_has_ordinals(const struct shard *shard)
{
    return shard->tally.has_ordinals;
}

/* Embedded in what waits for it. */
struct shard_put {
    struct list node;
    struct shard *shard;
    uint64_t base_offset, end, append_ms;
    uint32_t generation, count; /* records */
    struct bytes records;       /* decompressed, in clear: until the next put anywhere */
    bool encrypt;               /* in: the stream is encrypted, whatever the metadata here say */
    bool is_own;                /* in: a ledger's records, which pass the fence: its calls do not */
    bool checked;               /* in: the caller has checked payload and records of this batch */
    struct bytes opened;        /* in: ... which are these, if the batch is compressed */
    uint32_t keeper;            /* in: a broker that has the batch in struct kept; 0: none */
    uint32_t third_ms;          /* in: once committed it waits so long at most for its last copy */
    uint32_t ordinals;          /* its user records, if shard_has_ordinals() */
    /* In: the shard's hash keys, by which those are counted. NULL: not known. */
    const struct hash_range *range;
    bool
        is_in_sequence; /* in: an unknown producer goes on from an earlier shard of the partition */
    bool has_created_ms; /* in: else their create time is the append time */
    uint64_t created_ms; /* in: the greatest of their create times, at most INT64_MAX */
    uint64_t ordinal;    /* of the first of them */
    uint32_t pace_ms;    /* once done: the producer should send nothing for so long */
    bool duplicate;      /* it was in the log already; base_offset is the original's, append_ms 0 */
    enum status status;
    /* OK: committed. UNCERTAIN: leadership was lost, it may or may not survive. NOT_FOUND: the
     * shard was deleted. CLOSING. */
    void (*done)(struct shard_put *put);
};

/* Why the cluster takes no writes and deletes nothing (proto/schema/site_rules.h); NULL: it does. */
const char *shard_site_refusal(const struct shard *shard);
struct shard_handover shard_handover(const struct shard *shard);

/* Appends a producer's batch. On OK `done` follows; on anything else it does not, and *error has
 * the sentence. `batch` is copied before it returns.
 *
 *     NOT_LEADER, NO_QUORUM, BUSY, DISK_FULL      not now
 *     IO                                          the disk is out
 *     SEALED                                      not in the log, and never will be
 *     INVALID, CORRUPT, UNSUPPORTED, TOO_LARGE    the batch
 *     KEY_...                                     encryption
 *     OUT_OF_ORDER, PRODUCER_FENCED, UNKNOWN_PRODUCER    docs/internals/replication.md, "Retries" */
NODISCARD enum status shard_put(struct shard *shard, struct bytes batch, struct shard_put *put,
                                struct error *error);

/* The same for a verified batch with CODEC_KAFKA, if shard_has_ordinals() or its producer is named.
 * Each of its records is one
 * user record. */
NODISCARD enum status shard_put_kafka(struct shard *shard, const struct batch_header *h,
                                      struct bytes payload, struct shard_put *put,
                                      struct error *error);

/* Whether the batch is a retry. OK: it is new. EXISTS: *out is its original. BUSY: that is not known
 * yet; ask again. Other errors as of producer_table_check(). */
NODISCARD enum status shard_find_original(const struct shard *shard, const struct batch_header *h,
                                          struct token_batch *out);

/* Of a batch with CODEC_KAFKA and a producer ID. BUSY: ask again. */
NODISCARD enum status shard_producer_verdict(struct shard *shard, const struct batch_header *h,
                                             enum producer_verdict *out);

/* How many records of the batch the log has, when this is a retry: the first ones, if the rest was
 * refused. 0: it is new, as far as is known. */
uint32_t shard_has(const struct shard *shard, const struct batch_header *h);

/* How far a producer is, as of what is committed. NOT_FOUND: it is not known. NOT_LEADER; BUSY:
 * ask again. */
NODISCARD enum status shard_producer(struct shard *shard, uint64_t id, struct producer_newest *out);

/* ---- readers ---- */

/* Waits until offset < commit, or the shard has ended; embedded, zeroed before its first use.
 * `woken` comes once. */
struct shard_reader {
    struct list node;
    struct shard *shard; /* while it waits, else NULL */
    bool pending;        /* `woken` will come */
    uint64_t offset;
    enum status status; /* OK, NOT_FOUND: deleted, INTERNAL: halted, CLOSING */
    void (*woken)(struct shard_reader *reader);
};
/* BUSY: too many wait. The offset must not be below the commit. */
NODISCARD enum status shard_wait(struct shard *shard, struct shard_reader *reader);
void shard_wait_cancel(struct shard_reader *reader); /* harmless when it is not waiting */

/* Append time of the newest committed record as far as we know, 0 if unknown. */
uint64_t shard_newest_ms(const struct shard *shard);

/* Of an open leader: a time before which no further record will have arrived, Unix milliseconds; 0:
 * there is something uncommitted, or it is not certain that it still leads. */
uint64_t shard_promise(struct shard *shard);

/* Tells the core what was sent to a peer and moves its deadline. */
/* An append of one batch without its payload, which should be in shards_kept(). Where it is not,
 * the leader hears that it was lost, and sends it whole. As shard_receive(); CORRUPT: not a header.
 */
NODISCARD enum status shard_receive_header(struct shard *shard, const struct replica_append *head,
                                           struct bytes header);

/* Batches that this broker has sent to other leaders. */
struct kept *shards_kept(struct shards *set);

void shard_sent(struct shard_peer *peer, uint64_t upto, uint64_t bytes);
