/* What the files of the store share. Fields belong to the home thread but where a comment says
 * otherwise. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "base/home.h"
#include "base/idmap.h"
#include "base/list.h"
#include "base/ring.h"
#include "broker/storage/log/extents.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/open_segment.h"
#include "broker/storage/log/removal.h"
#include "broker/storage/log/segment.h"
#include "broker/storage/log/worker.h"

enum {
    APPLY_BYTES_MAX = 8 * 1024 * 1024, /* in the ring before a few segments are written */
    DIRTY_SEGMENTS_MAX = 256,          /* open, written and not synced */
    DIRTY_DIRS_MAX = 64,
    SPACE_EVERY_BYTES = 16 * 1024 * 1024, /* appended between two looks at the free space */
    READ_POINTS = 8,
};

struct segment {
    uint64_t shard, base;
    uint64_t end, bytes;        /* of the log: appended, perhaps not written yet */
    uint64_t first_ms, last_ms; /* first_ms 0: damage hid it when the broker started */
    uint64_t first_ordinal_end, first_created_max_ms; /* of its first batch, known with first_ms */
    bool is_last_ms_known; /* else last_ms may be too early: broker/storage/log/expiry.c reads it */
    uint64_t written;      /* bytes of the file that hold what the log says */
    uint64_t cut_lsn;      /* of the newest OP_CUT in the queue; 0 none */
    struct segment_index index;
    struct open_segment *open; /* for readers; NULL: it is not */
    uint32_t refs;             /* operations in the queue */
    bool removed;              /* off its log; freed with the last operation */
    uint8_t *hash;             /* of a whole one, once somebody said so; NULL */
    /* The writer thread's. */
    int fd; /* -1: closed */
    bool dirty;
    uint32_t first_op, last_op; /* of the job's chain of writes, counted from 1 */
};

/* A batch that the ring, or the cache, may still hold. */
struct tail_entry {
    uint64_t base, append_ms, position, at;
    uint32_t count, epoch, crc, prev_crc, bytes;
    uint32_t keeper; /* see struct log_batch */
};

/* Those of one shard, oldest first. */
struct tail {
    struct tail_entry *entry;
    struct ring ring;
};

/* See cache.c. Position p lies at p % options.cache_bytes. */
struct cache {
    uint8_t *memory; /* NULL: not needed yet */
    uint64_t next;   /* position */
    struct task populate;
    uint64_t populated; /* bytes; constant while `is_populating` */
    bool is_populating;
};

/* Where a batch ends, and where it lies. */
struct located {
    struct log_point point;
    uint64_t segment_base, segment_bytes, last_at;
};

/* Offsets that are known to be damaged. */
struct log_hole {
    uint64_t begin, end;
};

struct recovering; /* recover.h */

struct shard_log {
    struct journal_shard journal; /* first: the id */
    struct store *store;
    struct list link;        /* store.shards */
    struct idmap_node by_id; /* store.map */
    void *owner;
    uint32_t disk_gen, promised;
    struct log_point last;
    uint64_t log_start, commit_hint, uncertain_end;
    uint64_t seal_end; /* where the log's SEAL ends, 0: it has none */
    uint64_t roll_end; /* where its newest roll batch ends (expiry.h), 0: none is known */
    uint64_t floor_gap_begin, floor_gap_end; /* see shard_log_set_floor_gap() */
    uint64_t segment_ms;    /* for about so long a segment takes batches; 0: until it is full */
    uint64_t kept_bytes;    /* see shard_log_set_kept_bytes() */
    uint32_t local_s;       /* of an archived stream; 0: it is not */
    uint32_t control_below; /* at least so many offsets right below log_start held no record */
    bool is_control_exact;  /* the offset below those held one */
    bool is_reading_age;
    bool uncertain;
    bool listed;  /* its CREATE is journaled: states of shards include it */
    bool is_read; /* readers come here */
    bool uses_reserve;

    struct epoch_pair *history;
    uint32_t history_count, history_capacity;
    uint32_t history_saved, history_saving; /* the oldest so many are in DIR/epochs; will be */

    struct segment **segment; /* oldest first; the last takes appends */
    uint32_t segment_count, segment_capacity;

    struct tail tail;   /* in the ring: the log's newest batches */
    struct tail cached; /* in the cache: some may be missing between them */

    /* How far segments hold the log: written; being synced; and synced, once that is done. */
    struct located applied, syncing, durable;
    uint64_t cut_lsn; /* of the newest truncation: older writes do not move `applied` */
    bool touched;     /* on store.touched: written since the last sync began */
    struct list touched_link, syncing_link; /* syncing_link: in store.syncing, or nowhere */

    uint64_t cuts;                          /* truncations so far: reads in flight start again */
    struct located read_point[READ_POINTS]; /* where batches end, as was read lately */
    uint32_t read_point_next;
    struct log_hole *hole; /* NULL: there was none yet */
    uint32_t hole_count;
    bool has_appended, is_reading_dates;
    uint64_t undated_end;      /* `arrivals` lacks the records below */
    struct arrivals *arrivals; /* NULL: none is known */
    struct recovering *recovering;
};

enum op_type {
    OP_WRITE,     /* bytes at ring position -> segment at `at` */
    OP_CUT,       /* the segment ends at `at` */
    OP_UNLINK,    /* the segment and what belongs to it goes */
    OP_PATCH,     /* `data` (struct patch_job) is written over damage at `at`, and synced */
    OP_INDEX,     /* write the index (`data`: struct segment_index) of the segment up to `at` */
    OP_PRODUCERS, /* `data`: the table, `at`: how many bytes */
    OP_CLOSE,     /* its directory goes: forget it */
    OP_REMOVE,    /* the directory of `shard` goes */
    OP_QUARANTINE,
};

/* Something to do to files once the record that asked for it is synced. */
struct op {
    uint64_t lsn, position, at, shard;
    struct segment *segment;
    void *data;
    struct log_point point; /* OP_WRITE: after the batch. OP_CUT: where the log ends then */
    uint32_t bytes;
    enum op_type type;
    bool cached;   /* OP_WRITE: it will be read soon */
    bool bulk;     /* OP_WRITE: it may stay in `extent` */
    bool expired;  /* OP_UNLINK: it lies below the log start, so its files may go later */
    bool is_first; /* OP_PRODUCERS of an installed copy: no replay could make that table again */
    struct extent extent;
};

/* A slice of the operations for the writer thread. One at a time. */
struct apply_job {
    struct task task;
    struct store *store;
    struct op *op;
    uint32_t *next; /* the writer thread's: chains of writes to one segment */
    uint32_t count, capacity;
    bool sync; /* what is dirty goes to the syncer afterwards */
    bool in_flight;
    uint64_t position;  /* the journal below is done with, if all goes well */
    uint32_t make_file; /* a journal file to make, or UINT32_MAX */
    bool make_space;    /* ... without zeros in it */
    uint32_t move_file; /* one to move to the bulk files, or UINT32_MAX */
    uint64_t move_serial;
    atomic_bool paced;    /* nobody waits for it; the home thread may change this at any time */
    uint64_t burst_bytes; /* the writer thread's: written since its last pause */
    /* Results. */
    uint32_t done;
    enum status status, made, moved, freed;
};

/* What was written and not synced. */
struct dirty {
    struct segment *segment[DIRTY_SEGMENTS_MAX];
    uint64_t dir[DIRTY_DIRS_MAX]; /* shards with new or removed names */
    uint32_t segment_count, dir_count;
    bool shards_dir, all; /* `all`: more directories than the list holds */
    bool extents;         /* segments have new extents, and so a second file to sync */
};

/* The same, taken over by the sync, so that the writer goes on without it. Owns the descriptors. */
struct unsynced {
    int fd[DIRTY_SEGMENTS_MAX];
    uint64_t dir[DIRTY_DIRS_MAX];
    uint32_t fd_count, dir_count;
    bool shards_dir, all, extents;
};

/* Makes durable what a finished job of the writer has written. One at a time. */
struct sync_job {
    struct task task;
    struct store *store;
    bool in_flight;
    uint64_t position; /* the journal below is done with afterwards */
    /* Filled in by the writer thread, at the end of the job before. */
    struct unsynced unsynced;
    enum status status;
};

/* See wipe.c. */
struct wipe {
    enum { WIPE_IDLE, WIPE_JOURNAL, WIPE_REMOVALS, WIPE_BULK, WIPE_SYNC } step;
    uint64_t begun, wanted; /* numbers of wipes */
    struct store_wiped done;
    uint64_t began_ms; /* of the last one, on the wall clock; 0: DIR/wiped has not been read */
    uint32_t missed;
    struct task task;
    bool in_flight; /* the task; what follows is the writer thread's meanwhile */
    uint32_t file;
    int fd;
    enum status status;
};

struct store {
    struct home home;
    struct store_options options;
    char dir[STORE_PATH_BYTES], journal_dir[STORE_PATH_BYTES];
    struct extents *extents;
    struct trash trash;
    struct removals removals;
    struct wipe wipe;
    const struct disk *disk; /* on which segments are whole */
    struct store_info info;
    struct journal_options journal_options;
    struct journal *journal;
    struct cache cache;
    int lock_fd, event_fd;
    bool has_ordinals; /* the directory's format allows batches of format 2 */
    bool has_floors;   /* ... and FLOOR batches */
    bool has_bases;    /* ... and those of compaction */
    uint64_t refusals; /* as in struct store_status */

    struct idmap map;
    struct list shards;
    uint64_t state_bytes;   /* of the STATE records of all shards */
    uint64_t surplus_bytes; /* by which they shrink when DIR/epochs is written */
    int long_histories;     /* logs whose STATE record is half full of epochs */

    struct op *op; /* operations in the order of the journal */
    struct ring ops;
    uint64_t op_bytes;                /* of OP_WRITE in it */
    uint64_t last_lsn, last_position; /* of the newest record that has an operation */
    uint32_t op_segments;             /* that it refers to */
    uint32_t op_urgent;               /* operations that give space back */
    uint64_t written, durable;
    struct apply_job job;
    struct sync_job sync;
    struct list touched, syncing; /* logs */
    bool file_refused; /* a journal file could not be made or moved: not tried again before a look
                          at the disk */
    /* Why segments wait: DISK_FULL, or BUSY, when connections had taken all descriptors or memory.
     * Retried by store_check_space(). */
    enum status stalled;
    bool room_wanted; /* somebody was told BUSY: what waits for more to write with it holds the ring
                       */

    struct disk_worker writer, syncer;
    struct disk_worker reader;        /* checks, and other small jobs */
    struct disk_worker shard_readers; /* reads and seeks, keyed by shard */
    struct open_segments open_segments;
    struct dirty dirty;    /* the writer thread's, with what follows */
    uint64_t direct_bytes; /* see struct store_options; 0 too where the filesystem refuses it */
    uint8_t *staging;      /* NULL: not needed yet */

    struct list reads;   /* on `shard_readers`, or finished and not delivered */
    struct list damaged; /* that wait for a repair */
    struct list checks;  /* struct check_log: on the reader thread */
    struct store_repairer repairer;
    bool holes_changed, holes_saving; /* DIR/damage is not what is known; ... is being written */
    bool made_room;                   /* a recovery that failed has removed files of the journal */
    bool epochs_saving, state_warned; /* see epochs.c */
    enum status out;
    bool full, stopping, closing; /* stopping: freeing space may wait for the next start */
    bool freeing_waits;           /* for descriptors or memory, until store_check_space() */
    struct disk_space space;
    uint64_t reserve_bytes, space_checked_at; /* next_position then */
};

/* Data is refused. */
static inline bool store_is_full(const struct store *store)
{
    return store->full || store->stalled == STATUS_DISK_FULL;
}

/* run.c: whether a descriptor that was just opened may stay so, although it is only a help. */
bool store_can_spare_descriptor(int fd);

/* shards.c */
struct shard_log *shard_map_get(const struct idmap *map, uint64_t shard);
NODISCARD enum status shard_log_new(struct store *store, uint64_t shard, struct shard_log **out);
void shard_log_free(struct shard_log *log);
NODISCARD enum status log_history_reserve(struct shard_log *log);
void log_history_note(struct shard_log *log, uint32_t epoch, uint64_t start);
void log_history_cut(struct shard_log *log, uint64_t end);
/* Forgets the epochs that end below log_start, but that of the batch before it. */
void log_history_trim(struct shard_log *log);
/* Older epochs, during recovery; they replace those of the history that are no newer. */
NODISCARD enum status log_history_prepend(struct shard_log *log, const struct epoch_pair *pair,
                                          uint32_t count);
void log_history_set_saved(struct shard_log *log, uint32_t count);
/* The epoch of the batch that ends there. */
uint32_t log_history_before(const struct shard_log *log, uint64_t end);
/* shard_log_records() of a log [start, end) with this history. */
struct log_records log_history_records(const struct epoch_pair *history, uint32_t count,
                                       uint64_t start, uint64_t end, uint64_t seal_end);
/* The same of a part of this log. */
struct log_records log_records_between(const struct shard_log *log, uint64_t start, uint64_t end,
                                       uint64_t seal_end);
enum status store_write_state(void *context, struct journal *journal);
uint64_t store_state_bytes(void *context);
NODISCARD enum status log_segment_new(struct shard_log *log, uint64_t base, struct segment **out);
NODISCARD enum status log_segment_reserve(struct shard_log *log);
void log_segment_free(struct segment *segment);
void log_segment_drop(struct segment *segment); /* frees it unless operations refer to it */
/* The segment with base <= offset; NULL: before the first. */
struct segment *log_segment_holding(const struct shard_log *log, uint64_t offset,
                                    uint32_t *out_index);
/* When the segment's first batch was appended, or later, where damage hides that. */
uint64_t log_segment_first_ms(const struct shard_log *log, uint32_t index);
/* The same for any key. */
uint64_t log_segment_first_key(const struct shard_log *log, uint32_t index, enum log_key key);
void log_segment_note_first(struct segment *segment, struct index_entry first);
/* For shard_log_arrivals(): of each batch that is appended, and after a truncation. */
void log_arrivals_note(struct shard_log *log, const struct batch_header *h);
void log_arrivals_cut(struct shard_log *log, uint64_t end);
/* Allocates log->arrivals. False: out of memory. */
bool log_arrivals_ensure(struct shard_log *log);

/* write.c: the writer thread */
void log_apply_run(struct task *task);
void store_dirty_close(struct store *store);
/* Whether space is still to be given back: of removed files, or in bulk files. Any thread. */
bool store_owes_space(const struct store *store);
/* Before recovery writes: gives back some of that space, and more until so many bytes are free. */
void store_make_room(struct store *store, uint64_t free_bytes);
NODISCARD enum status log_dir_remove(struct store *store, uint64_t shard);
/* `serial` makes the name unique within a boot. */
NODISCARD enum status log_dir_quarantine(struct store *store, uint64_t shard, uint64_t serial);

/* direct.c: the writer thread */
/* A descriptor to write [at, end) of the segment past the page cache, or -1: it goes through it. */
int log_direct_open(struct store *store, const struct segment *segment, uint64_t at, uint64_t end);
/* Closes direct_fd; `fd` is the segment's, for what is less than a block. Uses up the parts. */
NODISCARD enum status log_direct_write(struct store *store, int direct_fd, int fd,
                                       struct iovec *part, uint64_t at, uint64_t end);

/* sync.c: the syncer's thread, but where it says otherwise */
NODISCARD enum status store_sync_files(struct store *store);
NODISCARD enum status store_sync_file(struct store *store, int fd);
NODISCARD enum status store_sync_names(struct store *store, const char *path); /* in a directory */
/* Everything in it becomes durable: contents, then names. Closes the descriptors. */
NODISCARD enum status unsynced_sync(struct store *store, struct unsynced *unsynced);
void unsynced_close(struct store *store, struct unsynced *unsynced);
/* Home thread: what the writer left in store.sync.unsynced, up to there in the journal. */
void log_sync_start(struct store *store, uint64_t position);

/* apply.c */
NODISCARD enum status log_ops_reserve(struct store *store, uint32_t more);
void log_ops_push(struct store *store, const struct op *op); /* after log_ops_reserve() */
/* Starts a job if there is reason to, and tells the journal what may be reused. */
void log_apply_advance(struct store *store, bool all);
void log_apply_release(struct store *store);

/* read_job.c */
void log_reads_cancel(struct store *store, struct shard_log *log);
/* A batch ends there: known from now on without reading, until the log is cut. */
void log_point_note(struct shard_log *log, const struct located *at);

/* locate.c */
/* Where the batch that ends at `end` lies, in segments. Blocks. */
NODISCARD enum status log_locate_end(struct shard_log *log, uint64_t end, struct located *out);

/* What the reader thread looks at. `log` is not the reader's; NULL: deleted since. */
struct check_log {
    struct list link; /* store.checks */
    struct shard_log *log;
};

/* damage.c, check.c */
bool damage_parks(struct store *store, struct shard_log *log, enum status status, uint32_t tries);
void damage_met(struct shard_log *log, uint64_t offset);
void log_checks_cancel(struct store *store, struct shard_log *log);
void log_reads_resume(struct store *store, struct shard_log *log, bool repaired); /* read_job.c */

/* holes.c: what an earlier boot knew of. A file that is not good is not believed. */
void log_holes_load(struct store *store);
void log_hole_found(struct shard_log *log, uint64_t begin, uint64_t end); /* by recovery */
void log_holes_save(struct store *store);  /* what could not be written when it was noted */
void log_holes_close(struct store *store); /* ditto, when the threads have ended */

/* spares.c: after a look at the free space, lets the journal grow or give a file back. */
void log_spares_look(struct store *store);

/* patch.c */
struct patch_job;
NODISCARD enum status patch_write(struct store *store, const struct patch_job *job, int fd);
void patch_written(struct patch_job *job, enum status status);

/* tail.c */
struct tail_entry *tail_at(const struct tail *tail, uint32_t index);
/* Forgets what lies before position `low`: it is overwritten. */
void tail_prune(struct tail *tail, uint64_t low);
NODISCARD enum status tail_reserve(struct tail *tail, uint64_t low);
void tail_push(struct tail *tail, const struct tail_entry *entry);
void tail_cut(struct tail *tail, uint64_t end);
/* As shard_log_tail(), but their bytes.data are left to the caller. */
uint32_t tail_take(const struct tail *tail, uint64_t offset, uint64_t end, size_t max_bytes,
                   struct log_batch *out, uint32_t capacity);
/* The index of the batch that holds `offset`, or UINT32_MAX. */
uint32_t tail_find(const struct tail *tail, uint64_t offset);
void log_tail_prune(struct shard_log *log);
/* The index of the first batch of the pruned tail whose key is at least `value`, or their count. */
uint32_t log_tail_search(const struct shard_log *log, enum log_key key, uint64_t value);
/* As shard_log_find_ordinal(), in a pruned tail whose batches `bytes_at` finds. */
bool tail_find_ordinal(const struct store *store, const struct tail *tail,
                       const uint8_t *(*bytes_at)(const struct store *store, uint64_t position),
                       uint64_t ordinal, uint64_t *out_offset);

/* cache.c */
/* A copy of the batch that was just appended. Only a help: without memory there is none. */
void log_cache_put(struct shard_log *log, struct tail_entry entry, const uint8_t *bytes);
bool log_cache_find_ordinal(struct shard_log *log, uint64_t ordinal, uint64_t *out_offset);
void log_cache_release(struct store *store);
