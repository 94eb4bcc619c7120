/* The simulated world of the archive: one stream, whose first shard may be split in two.
 *
 *     store.c        loses, delays and repeats requests
 *     brokers.c      each shard's log, with the rules of lib/archive/local.h
 *     controllers.c  the rows, with the rules of lib/archive/row.h; backups and restores
 *     cuts.c         states that wait for their records, cuts, and restores up to them
 *     ledgers.c      two ledgers in place of the stream: floors, low disks and transfers
 *     workers.c      run the real jobs on rows that may be out of date
 *     tasks.c        a stack for each job, so that it can be frozen at any request
 *     checks.c       what readers and restores must find
 *     losses.c       the store loses any subset of its objects: only what nobody has is lost
 *     main.c         what happens, and when */
#pragma once

#include <stdlib.h>
#include <ucontext.h>

#include "apps/archivist/core/job.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/list.h"
#include "base/rng.h"
#include "lib/archive/local.h"

enum {
    SHARDS = 3,
    LEDGERS = 2,
    WORKERS = 3,
    LINES = 16,
    LATE_MAX = 64,
    NEEDED_MAX = 1024,
    LOG_BATCHES = 4096,
    BATCH_BYTES = 256,
    LAG_MS = 1000,
    KEEP_MS = 8000,
    LOCAL_MS = 3000,
    CLOCKS_MS = 200,   /* a ledger's leader stamps its batches so far ahead at most */
    SLOW_FOLLOWER = 2, /* the replica that drops its batches later */
};

/* A worker's lanes. The first ones upload a shard each. */
enum { LANE_SWEEP = SHARDS, LANE_PACK, LANE_STATE, LANE_READ, LANES };

struct batch {
    struct idmap_node by_point;
    struct batch_header h;
    const struct batch *before; /* NULL: no batch, but the point at which a log begins */
    uint64_t commit_ms;         /* 0: it was never committed */
    enum survival { NO_COPY, WITHHELD_COPY, SOUND_COPY } survival; /* after the store's losses */
    bool was_read;
    uint64_t floor;           /* in a ledger: what the last snapshot up to here needs */
    const struct batch *copy; /* ditto: it deletes a message that this batch has stored; or NULL */
    uint8_t bytes[BATCH_BYTES];
};

/* Positions count batches: each of them names the point after that batch. */
struct log {
    struct batch *batches[LOG_BATCHES]; /* also those that were dropped */
    uint32_t start, commit, end;
    uint32_t installed; /* no replica has ever had what is before */
    uint32_t epoch, generation;
    uint64_t told_end;
    bool is_up, is_sealed;
};

/* What the controllers have, and what a backup has. */
struct cluster {
    uint64_t line, old_lines[LINES];
    uint32_t old_line_count, shard_count;
    bool owns_old_lines, is_from_archive;
    uint64_t lease, index, needed_index;
    struct archive_cut cuts[LINES];
    uint32_t cut_count;
    struct archive_row rows[SHARDS]; /* state 0: it has none */
};

struct object {
    struct idmap_node by_name;
    struct archive_name name;
    struct buf body; /* as the workers have written it */
    bool is_there, is_flipped, is_cut, is_withheld;
    bool is_emptied; /* with is_cut */
    /* No promise rests on it: a pack whose upload has failed, which a joined pack may hide, or a
     * piece that arrived after its line was replaced, which a restore may not list. */
    bool is_passed_over;
    uint64_t put_ms, deleted_ms;
};

struct worker {
    struct cluster known;
    uint64_t known_ms, state_ms, nonce, attempt;
    uint64_t frozen_until_ms, packed_ms, saved_ms;
    struct cluster held; /* a state that waits for its records; line 0: none does */
    uint64_t held_ms;
    uint64_t settled_ends[SHARDS];
    struct archive_tenure tenures[SHARDS];
    struct archive_swept swept[SHARDS];
    struct archive_pack_cursor cursors[SHARDS];
};

struct task {
    struct worker *worker;
    uint32_t lane;
    bool is_running, is_killed;
    struct archive_io io; /* its context is the task */
    struct archive_view view;
    struct cluster known;       /* as of its start */
    struct archive_shelf shelf; /* of LANE_PACK */
    ucontext_t context;
    void *stack;
};

struct ledger_model {
    uint64_t ahead_ms, last_ms; /* its leader's clock, and its newest append time */
    uint64_t highest_floor;     /* before a restore */
    uint64_t forced_start;      /* of its log, after the last trim on a low disk */
    uint64_t late_start;        /* of the last chain that did not begin with the log */
    uint64_t anew_ms;           /* when that chain began */
    uint64_t line_start;        /* lower offsets were there before the last restore */
    const struct batch *restored;
    bool awaits_check; /* its restore has a cut that had left no ledger out */
};

struct world {
    struct rng rng;
    uint64_t seed, now_ms, retention_ms;
    bool has_trace, is_quiet;
    bool keeps_all;  /* workers are told that nothing expires, so no new garbage is made */
    bool has_losses; /* losses.c checks the reads */
    bool denies_deletes;
    bool has_long_repairs; /* shards upload during them */
    bool has_cuts;         /* the stream is one of Weir's own */
    bool has_ledgers;
    uint32_t fault_odds; /* one request in so many goes wrong */

    struct idmap objects, batches;
    struct late_request {
        struct object *object;
        bool is_put;
    } late[LATE_MAX];
    uint32_t late_count;
    uint64_t store_away_until_ms;
    uint64_t damaged_shard, damaged_begin, damaged_end; /* what the damaged piece had */

    struct log logs[SHARDS];
    struct ledger_model ledgers[LEDGERS];
    uint64_t newest_cut_ms; /* in the store, of this line */
    struct cluster cluster, backup;
    struct archive_change late_change; /* kind 0: none */
    uint64_t state_index, state_ms;    /* of the newest state in the store */
    uint32_t restores;

    /* For the checks. */
    const struct batch *promised[SHARDS]; /* a worker has reported it as safe; or NULL */
    uint64_t highest_first[SHARDS], restored_end[SHARDS];
    bool was_seal_archived;
    uint64_t safe_ms[SHARDS]; /* the latest that a worker has reported in this line */
    uint64_t cut_ms;          /* of the last whole restore; 0: it had none */
    struct needed_change {
        uint64_t line, index, time_ms;
    } needed[NEEDED_MAX];
    uint32_t needed_count;

    struct worker workers[WORKERS];
    struct task tasks[WORKERS][LANES];
};

/* What must happen for the checks to mean anything. */
enum situation {
    SEEN_PIECE,
    SEEN_DEEP_TREE,
    SEEN_FENCE,
    SEEN_EXPIRY,
    SEEN_NEW_CHAIN,
    SEEN_LATE_REQUEST,
    SEEN_READ,
    SEEN_RECOVERY_AT_TIP,
    SEEN_ADOPTION,
    SEEN_RESTORED_PACK,
    SEEN_REPAIR,
    SEEN_SKIP,
    SEEN_SURVIVOR,
    SEEN_LOSS,
    SEEN_FULL_ROW,
    SEEN_CUT_OFF,
    SEEN_JOIN,
    SEEN_REPLACED_SWEPT,
    SEEN_FLOOR,
    SEEN_LEDGER_ANEW,
    SEEN_RESTORED_TRANSFER,
    SITUATIONS
};

extern struct world world;
extern uint64_t seen[SITUATIONS];

static inline uint64_t shard_id(uint32_t number)
{
    return UINT64_C(1) << 32 | number;
}

static inline bool once_in(uint64_t odds)
{
    return rng_once_in(&world.rng, odds) != 0;
}

static inline bool is_expired(const struct batch *batch)
{
    if (world.has_ledgers) {
        uint32_t shard = (uint32_t)batch->h.shard;
        const struct log *log = &world.logs[shard];
        return batch_end(&batch->h) <=
               max_u64(world.ledgers[shard].highest_floor, log->batches[log->commit]->floor);
    }
    return batch->h.append_ms + world.retention_ms < world.now_ms;
}

/* ---- main.c ---- */

__attribute__((format(printf, 1, 2))) void note(const char *format, ...);
__attribute__((format(printf, 1, 2), noreturn)) void fail(const char *format, ...);
/* Runs a worker for several times `keep`. */
void settle(void);
/* Lets all jobs end, and all late requests arrive. */
void end_faults(void);

/* ---- losses.c ---- */

/* Ends a seed whose faults have ended. */
void losses_run(void);

/* ---- tasks.c. The context of an io is a task, or NULL for the checks, whose requests never fail ---- */

/* Runs it until it waits or ends. One that is not running begins with worker_run(). */
void task_step(struct task *task);
/* All its requests fail from now on, until it has ended. */
void task_kill(struct task *task);
/* Before a request: others may go first. False: it is not carried out, and *error is set. */
bool task_send(struct task *task, struct error *error);
/* After it: others may go first, and the response may be lost. */
enum status task_receive(struct task *task, enum status status, struct error *error);
/* Whether this request is held up, and carried out at any later time. */
bool task_is_delayed(const struct task *task);

/* ---- store.c ---- */

void store_connect(struct archive_io *io);
struct object *store_find(const char *name); /* NULL: it was never written */
void store_deliver_late(void);
/* Removes an object of a shard's tree, or flips a byte of it. False: there is none. */
bool store_damage(void);
/* The byte that is flipped, or the first that is cut off. */
static inline uint64_t store_weak_byte(const struct object *object)
{
    return object->is_emptied || object->body.size == 0 ? 0
                                                        : object->by_name.key % object->body.size;
}
void store_release(void);

/* ---- brokers.c ---- */

void brokers_connect(struct archive_io *io);
/* The batch or the beginning of a log that ends there; or NULL. */
struct batch *batch_at(uint64_t shard, uint64_t end, uint32_t crc);
/* The position of the first batch that ends above `offset`, or commit + 1. */
uint32_t log_find(const struct log *log, uint64_t offset);
uint32_t log_start_of(const struct log *log, uint32_t replica);
void log_create(uint32_t shard);
void log_append(uint32_t shard);
void log_commit(uint32_t shard);
void log_seal(uint32_t shard);
void log_elect(uint32_t shard);
void log_trim(uint32_t shard);
/* Only one replica is left, which may be behind (A21). */
void log_recover(uint32_t shard);
/* New replicas at the row's tip (A24). */
void log_resume(const struct archive_row *row);
void brokers_release(void);

/* ---- controllers.c ---- */

void controllers_connect(struct archive_io *io);
void controllers_begin(void);
void controllers_deliver_late(void);
/* After a command of the controllers' own. */
void controllers_changed(struct archive_row *row);
void controllers_split(void);
bool controllers_know_line(uint64_t line);
bool controllers_are_restoring(const struct cluster *cluster);
void controllers_restore_backup(void);
/* Brokers and controllers are lost. False: the store has no state. */
bool controllers_restore_all(void);
enum status controllers_put_state(struct task *task, const struct cluster *copy, uint64_t time_ms,
                                  struct error *error);
enum status controllers_save_state(struct task *task, struct error *error);

/* ---- cuts.c ---- */

/* After a change that a cut needs in its state. */
void cuts_note_change(void);
/* One turn of LANE_STATE. */
void cuts_run(struct task *task);
/* Adds the cut that fetch-state chooses to `backup`, which is the state of that name. */
void cuts_choose(const char *state, struct cluster *backup);
void cuts_check_restored(const struct archive_row *row, const struct batch *tip);

/* ---- ledgers.c ---- */

void ledgers_begin(void);
/* In every fourth seed, lines take turns. One writes no second cut, so that its restore gives much up.
 * The next gets no messages, so that it ends below the offsets that were given up. */
enum ledger_turn { TURN_ORDINARY, TURN_WITHOUT_CUTS, TURN_IDLE };
enum ledger_turn ledgers_turn(void);
/* Now and then a snapshot or a transfer. */
void ledger_run(uint32_t shard);
void ledger_trim(uint32_t shard);
uint64_t ledger_append_ms(uint32_t shard);
void ledger_check_change(const struct archive_change *change, const struct archive_row *before);
/* False when no line is left, and between a chain that begins anew and the next state: a restore may
 * report the gap as damage. */
bool ledgers_may_be_lost(void);
/* The cluster is lost, and its cut is chosen. */
void ledgers_note_loss(void);
void ledger_check_restored(const struct archive_row *row, const struct batch *tip);

/* ---- workers.c ---- */

void worker_start(struct worker *worker);
void worker_set_row(struct worker *worker, uint32_t shard, const struct archive_row *row);
void worker_sync(struct worker *worker);
void worker_run(struct task *task);
void io_connect(struct archive_io *io, struct task *task);
struct archive_view view_of(const struct cluster *cluster, uint64_t now_ms);

/* ---- checks.c ---- */

/* A1, A2, A6: of whatever a worker writes. */
void check_upload(const char *name, struct bytes body);
/* A18: of whatever a worker deletes. */
void check_deletion(const char *name);
void check_row(const struct archive_row *before, const struct archive_row *after);
/* All that the shard had committed before this time is to survive a restore. */
void check_promise(uint32_t shard, uint64_t safe_ms);
void check_restored(const struct archive_row *row, const struct batch *tip);
/* As a broker serves a reader, with a worker's job. */
void check_read(struct archive_job *job);
/* Reads all of a shard from the true row. */
void check_shard(uint32_t shard);
/* After a quiet time: nothing is behind or damaged, and the store has no garbage. */
void check_settled(void);
