/* The archive's jobs: all that a worker does (docs/internals/archive.md).
 *
 * A job is a function that runs from top to bottom, and reaches the world only through its struct
 * archive_io. It has no clock, no thread and no randomness, so the simulator runs it as the worker
 * does. It may fail or be frozen at any request: it is safe to run again, and beside any other job.
 * Times are cluster time in Unix milliseconds. */
#pragma once

#include "apps/archivist/core/object.h"
#include "lib/archive/cut.h"

/* What a job knows of the cluster, as of its start. */
struct archive_view {
    uint64_t now_ms;
    uint64_t line, lag_ms, keep_ms;
    const uint64_t *old_lines; /* the newest first; borrowed */
    size_t old_line_count;
    bool owns_old_lines, is_from_archive;
    bool is_encrypted; /* new objects get names that say so */
    bool is_restoring; /* some row is BEHIND or RESTORING */
    uint64_t state_ms; /* the store has a state with all changes before this time; 0: not known */
    uint64_t local_ms, retention_ms; /* of the shard's stream */
    bool is_ledger;                  /* ditto */
    uint32_t next_key;     /* ditto: the first data key that it does not have; 0: not known */
    uint64_t encrypted_ms; /* ditto: since when its current key encrypts; 0: none does */
    uint64_t flush_ms;     /* a state waits for the records from before this time; 0: none does */
    uint64_t erased_ms;    /* packs from before this time may have erased records; 0: none does */
    uint32_t generation;   /* that this worker has claimed for a whole restore, or 0 (A31) */
    bool has_siblings;     /* the store has lines that are neither this cluster's nor old ones */
    bool defers_repair;    /* archive_advance() leaves damage to a later job */
    uint64_t packed_end;   /* how far this worker had uploaded a RESTORING shard; 0: not known */
    uint64_t cut_ms;       /* the newest cut in the store; 0: none is known */
    const struct archive_cut *restored_cuts; /* the newest first; borrowed */
    size_t restored_cut_count;
    bool is_own_log; /* the shard is Weir's own, such as a ledger, so those cuts apply to it */
};

/* The attempt for the name of a new object. */
static inline uint64_t archive_view_attempt(const struct archive_view *view, uint64_t count)
{
    return count | (view->is_encrypted ? ARCHIVE_ATTEMPT_ENCRYPTED : 0);
}

/* What a sweep leaves for the next mark. */
struct archive_swept {
    bool is_done, is_empty;
    uint64_t mark_ms; /* of the mark that it followed */
    uint64_t scrub_offset;
};

/* What a worker remembers of one of its shards. Zeroed at first; one job at a time may have it. */
struct archive_tenure {
    uint64_t line, lease; /* lease 0: it has none */
    uint64_t attempt;
    uint64_t pending_from, pending_ms; /* the append time of the batch at this offset; 0: unknown */
    uint64_t pending_bytes;
    uint64_t safe_ms;              /* all that was committed before is in pieces */
    uint64_t repair_ms, damage_ms; /* of the last repair, and of the first with these ranges */
    uint64_t ranges_hash;          /* of the ranges that it has left */
    bool is_repair_whole;          /* it has looked everywhere */
    struct archive_swept swept;
    struct archive_floor {
        uint64_t offset;          /* 0: none waits */
        uint64_t commit, seen_ms; /* of the log that had it */
    } floor;
    uint64_t followed_floor;   /* the last one that first has followed */
    uint64_t replaced_mark_ms; /* of the mark before its last one */
};

struct archive_job {
    const struct archive_io *io;
    struct archive_view view;
    struct archive_row row;        /* follows the job's changes */
    struct archive_tenure *tenure; /* NULL for jobs that need no lease */
    struct archive_job *uploads;   /* during a repair: it goes on above the tip, with this tenure */
    struct error error;            /* why it has failed */
};

/* ---- a shard's row: with the tenure ---- */

/* The next thing that an ACTIVE or DROPPED row needs: a piece, retention, a repair or a mark. Also
 * tells the leader how far the shard is archived. MORE: run it again at once. */
NODISCARD enum status archive_advance(struct archive_job *job);
/* Whether that would repair an archive of many pieces, which takes time and memory for each. */
bool archive_long_repair_is_due(const struct archive_job *job);

/* A worker's long repairs take one lane for half of the time at most. Zeroed at first. */
struct archive_turns {
    uint64_t began_ms, free_ms; /* steady: when the last one began, and when the next may */
    uint64_t oldest_repair_ms;  /* the least repair_ms of the shards that wait */
    uint64_t reserved_until_ms; /* steady: that shard loses its place unless it asks again */
};

/* True: the shard whose tenure has this `repair_ms` may be repaired, and must then end its turn.
 * The least recently repaired shard goes first. `now_ms` is steady. */
bool archive_turn_take(struct archive_turns *turns, uint64_t repair_ms, uint64_t now_ms);
void archive_turn_end(struct archive_turns *turns, uint64_t now_ms);

/* The fragments in packs. A zeroed struct is empty. */
struct archive_packs {
    struct archive_pack_ref {
        struct archive_name name;
        uint64_t bytes;
    } * packs;
    size_t pack_count, pack_capacity;
    struct archive_packed {
        struct archive_fragment fragment;
        size_t pack;
    } * fragments; /* by shard and begin */
    size_t fragment_count, fragment_capacity;
    struct archive_name withheld[2]; /* the newest that are denied, or have lost batches; or "" */
    size_t withheld_count;
};
/* Only those that RESTORING rows lack, from all lines. It needs no row or tenure. */
NODISCARD enum status archive_packs_load(struct archive_job *job, struct archive_packs *out);
void archive_packs_release(struct archive_packs *packs);

/* Brings a BEHIND or RESTORING row up to the store, and ends that state (A22, A24). `packs` is only
 * read, and only for RESTORING. DENIED: it waits for a withheld pack. STALE: load them again. */
NODISCARD enum status archive_restore(struct archive_job *job, const struct archive_packs *packs);

/* ---- packs: no tenure ---- */

/* How far a worker has packed a shard. Zeroed at first. */
struct archive_pack_cursor {
    uint64_t chain_ms, end;
    uint32_t crc;
};

/* A pack while it is built. A zeroed struct is empty. */
struct archive_pack {
    struct buf fragments; /* of struct archive_fragment */
    struct buf batches;
};
void archive_pack_release(struct archive_pack *pack);

/* Adds what the job's shard has after its row and after the cursor, which moves on. The caller keeps
 * the new cursor only if the pack is written. OK: nothing that was committed is left out.
 *
 * MORE   the pack is full: write it, and call again
 * BUSY   it is for a piece: there is much, or a SEAL or a LINEAGE, or the parents are not archived */
NODISCARD enum status archive_pack_add(struct archive_job *job, struct archive_pack *pack,
                                       struct archive_pack_cursor *cursor);
/* Of its object; 0: it is empty. */
uint64_t archive_pack_bytes(const struct archive_pack *pack);
/* Uploads and empties it, whatever the result. `worker` and `attempt` make its name unique. */
NODISCARD enum status archive_pack_write(struct archive_job *job, struct archive_pack *pack,
                                         uint64_t worker, uint64_t attempt);

/* ---- a worker's own packs: no row ---- */

#ifndef ARCHIVE_JOIN_PACKS /* the simulator has fewer */
#    define ARCHIVE_JOIN_PACKS 60
#endif

/* What a worker remembers of the packs that it has written in one line. It begins zeroed but for
 * `worker`. One job at a time may have it. */
struct archive_shelf {
    uint64_t worker, line;
    uint64_t joins;                        /* the attempt of its last joined pack */
    struct archive_pack_receipt *receipts; /* by attempts */
    size_t count, capacity;
    struct archive_replacement *replacements; /* the oldest first */
    size_t replacement_count, replacement_capacity;
};
void archive_shelf_release(struct archive_shelf *shelf);

/* archive_pack_write() has succeeded, with a higher attempt than before. NO_MEMORY. */
NODISCARD enum status archive_shelf_add(struct archive_shelf *shelf, uint64_t line,
                                        uint64_t attempt, uint64_t time_ms, uint64_t bytes);
/* Whether the store has the batches of all packs from the attempt `needed` on (A19). Earlier packs are
 * forgotten after `keep`. NOT_FOUND: one is missing or has another size. */
NODISCARD enum status archive_shelf_check(struct archive_job *job, struct archive_shelf *shelf,
                                          uint64_t needed);
/* Joins packs into one, if enough have gathered (A62). MORE: call it again. */
NODISCARD enum status archive_shelf_join(struct archive_job *job, struct archive_shelf *shelf);
/* Deletes what one joined pack has replaced, if that was long enough ago (A64). MORE: call it again. */
NODISCARD enum status archive_shelf_sweep(struct archive_job *job, struct archive_shelf *shelf);

/* ---- deleting and scrubbing: no tenure ---- */

/* Compares the shard's tree with a listing, and reports what is missing. */
NODISCARD enum status archive_audit(struct archive_job *job);
/* Whether what the row's mark does not reach may be deleted now (A16). */
bool archive_sweep_is_due(const struct archive_row *row, const struct archive_view *view);
/* Deletes that, checks the rest, and reports what is damaged. *out is for the tenure. */
NODISCARD enum status archive_sweep(struct archive_job *job, struct archive_swept *out);
/* For each change of a row from `old` to `row`: the end of its newest mark that a state in the store
 * is known to have (A18). `carried` is the result at the previous change, or 0. */
uint64_t archive_carry_settled_end(const struct archive_row *old, const struct archive_row *row,
                                   uint64_t state_ms, uint64_t carried);
/* Deletes the packs, states and cuts that no restore needs. It needs no row. */
NODISCARD enum status archive_sweep_cluster(struct archive_job *job);

/* ---- cuts: no row ---- */

/* Says that all logs are in the store up to `time_ms`, and that a state with at least this `index` has
 * all changes that belong to them (A60). `is_ahead`: a stuck shard is left out. */
NODISCARD enum status archive_cut_write(struct archive_job *job, uint64_t time_ms, uint64_t index,
                                        bool is_ahead);
/* Whether a restore from `state` can use the cut of that name, and should prefer it to `than`, which
 * may be "". Pure. */
bool archive_cut_is_better(const char *name, const char *than, const char *state);

/* ---- reading: no tenure ---- */

struct archive_reading {
    uint64_t offset, time_ms, ordinal_end, created_max_ms; /* in: as in struct archive_goal, ... */
    uint32_t epoch;                                        /* ... and so is this */
    uint32_t max_bytes;                                    /* in; 0: only seek */
    uint64_t next;           /* after the batches; of a seek where that batch begins */
    uint64_t behind_bytes;   /* from there to the tip */
    uint64_t control_before; /* of a seek: as in ArchiveReadReply */
    bool follows_record;
    struct archive_range damage;
};

/* Appends whole, checked batches, at least one. A LINEAGE stands for a lost range.
 *
 * EXPIRED   the offset is below the row's first; never of a seek
 * MORE      the row has nothing that late: it may be out of date
 * CORRUPT   an object is missing or damaged: `damage` is for archive_report() */
NODISCARD enum status archive_read(struct archive_job *job, struct archive_reading *reading,
                                   struct buf *out);

/* Appends the control batches from *offset to the end of a piece or an epoch, as pairs of uint64_t
 * (base/gaps.h), and moves *offset there. Passes what has expired or is known as damaged.
 * The first can begin below *offset. MORE: the row ends before it. */
NODISCARD enum status archive_list_gaps(struct archive_job *job, uint64_t *offset, struct buf *out);

/* Raises the alarm for a range, unless the row has it already. It leaves job->error as it is. */
void archive_report(struct archive_job *job, struct archive_range range);

/* ---- objects: no row ---- */

/* Uploads it, reads it back, and compares. */
NODISCARD enum status archive_put(struct archive_job *job, const char *name, struct bytes body);

/* ---- erasures (docs/internals/erasure.md): without a row ---- */

/* Borrowed. */
struct archive_erased {
    const uint32_t *streams;
    size_t stream_count;
    /* No object may have a batch of the shard below this offset; 0: it is none of theirs. */
    uint64_t (*below)(const void *context, uint64_t shard);
    const void *context;
    uint64_t time_ms; /* from then on no worker reads such a batch */
};

/* OK: no piece and no pack of any line has one. EXISTS: job->error names one that may. */
NODISCARD enum status archive_find_remains(struct archive_job *job,
                                           const struct archive_erased *erased);
