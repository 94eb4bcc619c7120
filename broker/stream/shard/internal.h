/* What the parts of this folder offer one another. Private.
 *
 *     shards.c          the set: opening, finding, creating, dropping, the turn
 *     effects.c         stepping the core and carrying its effects out
 *     disk.c            which effects the disk holds: SYNCED
 *     deadlines.c       one heap of deadlines for all shards
 *     due.c             which shards periodic tasks visit
 *     put.c             batches of producers
 *     ordinals.c        what the next batch continues, and places that are known
 *     lookup.c          searches by ordinal, create time and epoch
 *     floor.c           which records were deleted
 *     readers.c         who waits for a commit
 *     receive.c         appends, answers, fences and grants
 *     resign.c          leaders that cannot go on
 *     move.c            learners, leaders that hand over, installed copies
 *     archive.c         what a leader is told of the archive
 *     resume.c          grants that make a log begin at the archived end
 *     spill.c           the older call tokens of a busy replica, in a file
 *     rebuild.c         the producer table of a log that was found on the disk */
#pragma once

#include "base/ring.h"
#include "broker/stream/shard/due.h"
#include "broker/stream/shard/payload_cache.h"
#include "broker/stream/shard/shard.h"
#include "proto/codec/codec.h"

/* What the journal holds once `lsn` is synced. */
struct pending_sync {
    uint64_t lsn;
    struct shard *shard;
    uint64_t seq; /* 0: the shard's DELETE */
};

/* The batches that belong to an input, for its WRITE: `parts_each` pieces for each header. */
struct input_batches {
    const struct batch_header *headers;
    const struct bytes *parts;
    uint32_t parts_each;
    struct bytes producers;            /* of an append that installs a copy */
    const struct shard_resume *resume; /* of a grant, which may install one too */
};

struct shard_archive {
    uint64_t since_ms; /* of the stream when the next five were told; 0: they are void */
    uint64_t end, first, first_ordinal; /* of the archive */
    uint64_t *gaps;                     /* ascending and disjoint */
    size_t gap_values;
    uint64_t copy_start;      /* what the core was told last */
    uint64_t floor;           /* shard_archive_raise_floor() */
    uint64_t awaited_end;     /* shard_archive_await() */
    struct log_point checked; /* the newest tip that the log was found to have */
    struct log_point start;   /* the log start's point, as it was read last */
    struct {
        uint64_t begin, end; /* these offsets hold no record */
        uint64_t final_end;  /* the batch that ends there was not listed as a control batch */
        uint64_t next_ms, pause_ms;
    } look_back;
};

/* A boundary between committed batches, and the ordinal there. */
struct shard_place {
    uint64_t offset, ordinal;
};

enum { PLACES_READ_MAX = 32 };
struct shard_places {
    uint64_t committed_end; /* `committed` is of the batch that ends there; 0: of none */
    struct batch_tally committed;
    struct shard_place start, first; /* as lookups found them last; offset UINT64_MAX: none did */
    struct shard_place read[PLACES_READ_MAX]; /* where reads have ended; offset 0: unused */
    uint32_t next_read;
};

/* Memory that every received append uses again. */
struct scratch {
    struct batch_header *headers;
    struct bytes *parts;
    struct replica_batch *batches;
    uint32_t capacity;
};

enum { REBUILDS_AT_ONCE = 4 };
struct rebuild {
    struct log_read read;
    struct shards *set;
    struct shard *shard; /* NULL: free, or its shard is gone */
    bool reading;        /* the store has `read` */
    uint64_t truncations;
    uint64_t damaged_at; /* offset of the read that failed last, +1 */
};

/* How every shard is allocated. */
struct listed_shard {
    struct shard shard;
    uint32_t due;                   /* a bit for each task */
    struct list nodes[SHARD_TASKS]; /* each on one of its task's lists */
};

struct task_lists {
    struct list due, visited;
    uint32_t due_count, left; /* left: of the current round */
};

struct shards {
    struct store *store;
    struct shards_hooks hooks;
    uint32_t broker;
    uint64_t boot;
    bool out, closing, scheduled;
    uint32_t count, leading;
    /* Leaderships that stall and may be given up: see resign.c. */
    uint32_t resigns_left;
    uint64_t committed_ms; /* when a leader here last committed */
    uint64_t resigns_ms;   /* when there was the last more to give up */

    struct pending_sync *syncs; /* a ring; lsns rise */
    struct ring sync_ring;
    struct list synced; /* shards with SYNCED due */

    struct heap deadlines; /* with room for all shards */
    struct task_lists tasks[SHARD_TASKS];

    struct list finished; /* puts to answer */
    uint64_t two_copies;  /* records that were acknowledged before the last voter had them */
    struct list woken;    /* readers */

    struct list jobs; /* shards whose table or last batch must be read */
    struct rebuild rebuilds[REBUILDS_AT_ONCE];

    struct scratch scratch;
    struct kept kept;
    struct coder coder;             /* of compressed batches that are put */
    struct replica_input input;     /* of the step under way: too large for the stack's taste */
    struct replica_effects effects; /* ditto */
};

void shards_schedule(struct shards *set);

/* effects.c: steps the core with set->input, whose type and fields the caller has filled in. */
struct replica_input *shard_input(struct shard *shard, enum replica_input_type type);
NODISCARD enum status shard_step(struct shard *shard, const struct input_batches *batches);

/* disk.c */
NODISCARD enum status syncs_reserve(struct shards *set, uint32_t more);
void syncs_push(struct shards *set, struct shard *shard, uint64_t lsn, uint64_t seq);
void syncs_done(struct shards *set, uint64_t lsn);

/* due.c */
void due_init(struct shards *set);
void due_add(struct shard *shard);
void due_remove(struct shard *shard);

/* deadlines.c */
void deadline_set(struct shard *shard, uint64_t at_ms);
uint64_t deadline_next(const struct shard *shard); /* what it has to be set to */

static inline uint32_t batch_flags_for_core(const struct batch_header *h)
{
    uint32_t flags = (h->flags & BATCH_CONTROL) != 0 ? REPLICA_BATCH_CONTROL : 0;
    flags |= h->has_ordinals ? REPLICA_BATCH_ORDINALS : 0;
    return h->control_type == BATCH_SEAL ? flags | REPLICA_BATCH_SEAL : flags;
}

/* A batch is in the log, or was found there. */
static inline void shard_note_time(struct shard *shard, const struct batch_header *h)
{
    shard->last_ms = h->append_ms > shard->last_ms ? h->append_ms : shard->last_ms;
    if ((h->flags & BATCH_CONTROL) == 0 && h->append_ms > shard->record_ms) {
        shard->record_ms = h->append_ms;
    }
}

/* ordinals.c */
/* The log ends with this batch. */
static inline void ordinals_note_last(struct shard *shard, const struct batch_header *h)
{
    shard->tally = batch_tally_of(h);
    shard->tally_end = batch_end(h);
}
/* The log was cut or installed. */
void ordinals_forget(struct shard *shard);
/* What the first batch of an epoch continues. CORRUPT, BUSY, IO: it cannot be written now. */
NODISCARD enum status ordinals_before_epoch(struct shard *shard, struct batch_tally *out);
struct shard_places *ordinals_places(struct shard *shard); /* NULL: out of memory */

/* lookup.c */
/* Corrects what the table says of Kafka's producer, whose earlier batches may have gone elsewhere: to
 * an earlier topic of this name, or to the log that a restore or a forced recovery has replaced.
 * Batches of an earlier topic in this log do not count, since the shard may have been another
 * partition then. */
NODISCARD enum status lookup_producer_in_topic(const struct shard *shard,
                                               const struct batch_header *h, enum status status,
                                               uint64_t original);

/* floor.c */
/* The offsets that end with the newest FLOOR and hold no record; zeros: there is none. */
struct floor_gap {
    uint64_t begin, end;
};
struct floor_gap floor_gap_of(const struct shard *shard);
/* The producer table may have another FLOOR than before. */
void floor_changed(struct shard *shard);

/* put.c */
/* Where the next batch goes. Errors as of shard_put(), if it cannot append now. */
NODISCARD enum status puts_next_slot(struct shard *shard, struct replica_slot *slot,
                                     struct error *error);
struct batch_slot puts_fill_slot(const struct shard *shard, const struct replica_slot *slot);
/* Appends the batch for that slot. On OK `put` waits for its commit. */
NODISCARD enum status puts_propose(struct shard *shard, const struct replica_slot *slot,
                                   const struct bytes *parts, uint32_t part_count,
                                   const struct batch_header *h, struct shard_put *put);
void puts_committed(struct shard *shard, uint64_t end);
/* Answers those below `end`; all voters have what lies below `copied`. */
void puts_acknowledge(struct shard *shard, uint64_t end, uint64_t copied);
void puts_fail(struct shard *shard, enum status status);
/* EPOCH_START of the epoch that we were granted. */
void shard_start_epoch(struct shard *shard, uint32_t epoch);

/* As shard_append_roll(), but also behind a SEAL. */
NODISCARD enum status puts_append_roll(struct shard *shard);

/* SEAL, as the core asked for it, or to repeat a committed one. */
void shard_append_seal(struct shard *shard, uint32_t epoch);

/* readers.c */
void readers_wake(struct shard *shard, uint64_t commit, enum status status);

/* resign.c: at STEP_DOWN, and after each step. */
void resign_stepped_down(struct shard *shard, uint32_t epoch);
void resign_check(struct shard *shard, const struct replica_outline *view);

/* archive.c */
/* NULL: nothing was told, or it is void. */
const struct shard_archive *archive_told(const struct shard *shard);
void archive_forget(struct shard *shard);
/* No offset from there to the log start holds a record. */
uint64_t archive_records_end(const struct shard *shard);

/* resume.c */
/* Whether the grant should wait for the producer table, as an install would keep that. */
bool resume_needs_producers(const struct shard *shard, const struct shard_resume *resume);
/* Before the grant's step: restores what a log that ends at the point may not know. */
void resume_prepare(struct shard *shard, const struct shard_resume *resume);
/* The core installs the log at the point; shard->commit is still the old log's. */
void resume_installed(struct shard *shard, const struct shard_resume *resume);

/* receive.c: shard_grant() of one that may have waited for the producer table. */
NODISCARD enum status shard_take_grant(struct shard *shard, const struct shard_grant *grant,
                                       bool has_waited);

/* rebuild.c */
void rebuild_queue(struct shard *shard, bool first);
void rebuild_forget(struct shard *shard);
void rebuild_pump(struct shards *set); /* starts what waits */
/* The last batch is known to be damaged: when it was appended is not to be had before the core has
 * seen to it, so that a grant must not wait. */
bool rebuild_awaits_repair(const struct shard *shard);
void rebuild_give_grant(struct shard *shard); /* the one that waits, if any */
/* Takes the batches above `end` out of the table, and out of the spilled tokens. */
void producers_cut(struct shard *shard, uint64_t end);
/* The log has these batches now, or ends at `end`. */
void producers_wrote(struct shard *shard, const struct batch_header *h, bool rolled);
void producers_truncated(struct shard *shard, uint64_t end);
/* The log begins at `start` now, and the table is as it should be there. */
void producers_begin_at(struct shard *shard, uint64_t start);
/* The log begins at `start` now; what producers wrote before is in `table`, or unknown. */
void producers_installed(struct shard *shard, uint64_t start, struct bytes table);

/* put.c: encrypts the batch where its stream wants that; `head` is its header anew. */
NODISCARD enum status puts_encrypt(struct shard *shard, bool must, struct batch_header *h,
                                   struct bytes *payload, uint8_t *head, struct error *error);

/* Proposes a whole control batch for whose commit nobody waits. */
NODISCARD enum status puts_propose_control(struct shard *shard, const struct replica_slot *slot,
                                           const struct bytes *batch, const struct batch_header *h);

/* base.c: the offsets without records that end with the newest batch of compaction. */
struct floor_gap base_gap_of(const struct shard *shard);
/* For each batch of the log in its order, on every replica. */
void base_note_batch(struct shard *shard, const struct batch_header *h);
/* The log was cut or replaced, or the shard goes. */
void base_forget(struct shard *shard);
