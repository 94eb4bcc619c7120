/* A shard's row: all that the controllers know of its archive, and the rules by which it changes
 * (docs/internals/archive.md). Its size does not depend on the amount of data.
 *
 * Pure and deterministic, since controllers apply these rules from their log. Times are cluster
 * time in Unix milliseconds. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum {
    ARCHIVE_HASH_BYTES = 32,
    ARCHIVE_PARENTS_MAX = 2,
    ARCHIVE_RANGES_MAX = 32,
    ARCHIVE_PRODUCERS_MAX = 1000, /* named producers whose marks survive a restore, in each shard */

    ARCHIVE_LAG_MS = 60 * 1000,
    ARCHIVE_LAG_MS_MIN = 1000,
    ARCHIVE_LAG_MS_MAX = 3600 * 1000,
    ARCHIVE_KEEP_MS = 7 * 24 * 3600 * 1000,
    ARCHIVE_KEEP_MS_OF_1_3 = 24 * 3600 * 1000, /* the default until command version 9 */
    ARCHIVE_KEEP_MS_MIN = 1000,
    ARCHIVE_KEEP_MS_MAX = 7 * 24 * 3600 * 1000,
    ARCHIVE_LOCAL_S = 24 * 3600,
    ARCHIVE_LOCAL_S_MIN = 5,
    ARCHIVE_LOCAL_S_MAX = 8760 * 3600,
    ARCHIVE_PREFIX_MAX = 512,

    ARCHIVE_RETENTION_HOURS_MAX = 87600,
    ARCHIVE_RETENTION_FOREVER = 876000, /* in hours; it fits Kinesis's 32-bit field */
};

/* A piece, a page or a head. All but `bytes` and `hash` is in its name. */
struct archive_object {
    uint64_t line; /* 0: there is none */
    uint64_t lease, attempt;
    uint64_t begin, end; /* offsets; a head has only an end */
    uint64_t bytes;
    uint8_t hash[ARCHIVE_HASH_BYTES];
};

/* Where the archive of a shard ends. */
struct archive_tip {
    uint64_t end;
    uint32_t epoch, crc, generation;      /* of the batch that ends there */
    uint64_t last_ms;                     /* its append time; 0: nothing is archived */
    uint64_t bytes, pieces;               /* since the chain began; bytes of batches only */
    bool is_sealed;                       /* that batch is a SEAL, or follows one */
    uint64_t ordinal_end, created_max_ms; /* of the last archived batch (proto/wire/batch.h) */
};

/* Where it begins for readers: at a piece or the tip, unless an operator has moved it. */
struct archive_start {
    uint64_t offset;
    uint64_t bytes, pieces; /* of the chain below it */
    uint64_t until_ms;      /* no batch of the piece there is younger; 0: not known, or no piece */
    uint64_t ordinal;       /* no record from `offset` on has a lower one */
};

enum archive_range_kind {
    ARCHIVE_LINEAGE = 1, /* offsets that a LINEAGE takes: for counting records */
    ARCHIVE_DAMAGED = 2, /* an object is missing or fails its checks: reads fail */
    ARCHIVE_GAP = 3,     /* brokers have dropped these records unarchived: uploads stop */
    ARCHIVE_FORK = 4,    /* the log does not continue the archive at `begin`: uploads stop */
    ARCHIVE_LOST = 5,    /* an operator lets readers pass what cannot be read there */
    ARCHIVE_KEYLESS = 6, /* a restored state lacks its data keys: readers pass all of it */
};

struct archive_range {
    enum archive_range_kind kind;
    uint64_t begin, end;
};

/* The row as it was at one time. What it did not reach then can never be reached again. */
struct archive_mark {
    uint64_t time_ms; /* 0: there is none */
    uint64_t lease;   /* lower ones can commit nothing any more */
    struct archive_start first;
    struct archive_object head;
};

enum archive_state {
    ARCHIVE_ACTIVE = 1,
    ARCHIVE_BEHIND = 2,    /* the controllers were restored: the store may have more (A22) */
    ARCHIVE_RESTORING = 3, /* the whole cluster was: the shard waits for its replicas (A24) */
    ARCHIVE_DROPPED = 4,   /* the shard is deleted or not archived any more: its objects go (A17) */
};

struct archive_row {
    uint64_t shard;
    uint64_t changed; /* rises with every change of any row */
    enum archive_state state;
    uint64_t lease;
    uint64_t since_ms; /* the stream's archive_since_ms; 0: it is not archived, only restored */
    uint64_t chain_ms; /* when its chain of pieces began; 0: not yet, and all below is zero */
    /* Older lines may have another shard of this number, which a restore gave up; 0: none has. */
    uint64_t first_line;
    uint64_t resumed_end; /* its tip when the last whole restore resumed it; 0: not known */
    uint64_t frozen_end;  /* where its log ended in the last planned switch; 0: there was none */
    uint32_t parent_count, parents[ARCHIVE_PARENTS_MAX]; /* shard numbers */
    struct archive_start first;
    struct archive_tip tip;
    struct archive_object head;
    struct archive_mark mark;
    uint64_t empty_ms;     /* DROPPED: when its prefix was first listed empty; 0: it was not */
    uint64_t scrub_offset; /* where the scrubber reads on */
    uint32_t range_count;
    struct archive_range ranges[ARCHIVE_RANGES_MAX];
};

/* All but TAKE, DAMAGE and REPAIRED need the row's lease, and its head as `previous`. DAMAGE names
 * the lease of the row by which it was found. */
enum archive_change_kind {
    ARCHIVE_TAKE = 1,   /* raises the lease, which fences whoever had it */
    ARCHIVE_BEGIN = 2,  /* a chain begins at `tip`; an earlier one must have expired whole (A8) */
    ARCHIVE_COMMIT = 3, /* `head` and `tip`; `range` if its piece ends with a LINEAGE */
    ARCHIVE_EXPIRE = 4, /* `first`; `time_ms` is the append time of the last batch below it */
    ARCHIVE_MARK = 5,   /* a sweep is done: `scrub_offset`, `is_empty`. Raises the lease */
    ARCHIVE_ADOPT = 6, /* `head`, if one was found, with `tip`, `first` and its chain's `time_ms` */
    ARCHIVE_RESUME = 7,   /* RESTORING ends: the controllers give the shard replicas at the tip */
    ARCHIVE_DAMAGE = 8,   /* `range`: DAMAGED, GAP or FORK */
    ARCHIVE_REPAIRED = 9, /* that `range` is sound again */
    ARCHIVE_JUMP = 10,    /* the archive goes on at `tip`, after a GAP that was given up */
    ARCHIVE_TRIM = 11,    /* offset and ordinal of `first`: what lies below them was deleted */
};

struct archive_change {
    enum archive_change_kind kind;
    uint64_t shard, line, lease;
    struct archive_object previous, head;
    struct archive_tip tip;
    struct archive_start first;
    uint64_t time_ms, scrub_offset;
    bool is_empty;              /* the shard has no objects */
    bool is_floor;              /* EXPIRE: the leader needs nothing below `first` (A51) */
    struct archive_range range; /* of RESUME: KEYLESS, from `time_ms` on */
    uint32_t generation;        /* RESUME: the one that the worker has claimed for the line, or 0 */
    bool has_siblings;          /* RESUME: the store has the line of another restore */
};

/* What the rules need of the cluster's other state. */
struct archive_context {
    uint64_t line, now_ms, keep_ms;
    uint64_t retention_ms; /* of the shard's stream */
    uint64_t new_lease;    /* above every lease of this line, also of rows that were removed */
    bool repairs_lost;     /* REPAIRED also takes LOST ranges: since command 5 */
    bool is_ledger;        /* its chain may begin anew at any time (A52) */
};

/* Applies a worker's change; `changed` is left to the caller. Otherwise the row stays as it is:
 *
 * FENCED   the line, the lease or the head is not the row's (A4)
 * INVALID  the change does not fit the row or its state
 * LIMIT    the row has no room for another range */
NODISCARD enum status archive_row_apply(struct archive_row *row,
                                        const struct archive_change *change,
                                        const struct archive_context *context, struct error *error);

/* Whether applying it drops records because of their age, so that cluster time must be confirmed. */
bool archive_change_needs_clock(const struct archive_row *row, const struct archive_change *change);

/* A17: its prefix was listed empty twice, far enough apart, so the row can be removed. */
bool archive_row_is_finished(const struct archive_row *row, uint64_t keep_ms);

/* Nothing of it is needed any more. `new_lease` as in the context. */
void archive_row_drop(struct archive_row *row, uint64_t new_lease);

/* Archiving is switched on: for a zeroed row with its shard and parents, or a dropped one. */
void archive_row_start(struct archive_row *row, uint64_t since_ms, uint64_t new_lease);

/* Comes before archive_row_restore() in a new line. An unfinished restore may have written
 * the head before it had read the older lines to their ends, so the next one must list them all. */
void archive_row_forget_resume(struct archive_row *row);
/* The controllers were restored from a backup; `is_whole`: and the brokers are lost, too. */
void archive_row_restore(struct archive_row *row, bool is_whole);

/* A21: a forced recovery fences all uploads. True: the survivor must have the row's tip, or be
 * installed there. */
bool archive_row_recover(struct archive_row *row, uint64_t new_lease);

/* DAMAGED and GAP ranges become LOST. Returns how many there were. */
uint32_t archive_row_skip(struct archive_row *row);

/* Gives up all below an offset, which is above first and at most the tip. */
void archive_row_trim(struct archive_row *row, uint64_t offset);
/* How many records that would give up at most; with offset 0, archive_row_skip(). */
uint64_t archive_row_count_skip(const struct archive_row *row, uint64_t offset);

/* The range of that kind that holds the offset, or NULL. */
const struct archive_range *archive_row_range(const struct archive_row *row,
                                              enum archive_range_kind kind, uint64_t offset);

/* Writes its LINEAGE, LOST and KEYLESS ranges as base/gaps.h has them. Returns the number of elements. */
uint32_t archive_row_gaps(const struct archive_row *row, uint64_t out[2 * ARCHIVE_RANGES_MAX]);

/* Whether both have the same name. */
bool archive_object_is(const struct archive_object *a, const struct archive_object *b);
