/* A segment that stays open between reads: its descriptor with the list of its extents, its index, and
 * where its readers are.
 *
 * The home thread takes and gives back an open segment for each task. All these tasks have the shard as
 * their key in store.shard_readers, so only one thread at a time is at the file.
 *
 * A descriptor knows the file only as far as it was written when it was opened, and those bytes change
 * only by a truncation or a repair. Either calls open_segment_forget(), as does a removal. Compaction
 * tells the descriptor itself (extents.h). */
#pragma once

#include "broker/storage/log/segment.h"
#include "broker/storage/log/worker.h"

enum {
    /* Of one store, without those that a task has at the moment. Each takes two descriptors. */
    OPEN_SEGMENTS_MAX = 256,
    OPEN_SEGMENTS_BYTES_MAX = 32 * 1024 * 1024,
    OPEN_SEGMENT_IDLE_LOOKS = 5, /* calls of store_close_idle_segments() */
    READ_MARKS = 8,
};

/* What a read has returned. The next one often begins within its last batch: GetRecords with a Limit of
 * 100 and batches of 30 gets the offsets 0 to 119, and asks for 100 next. */
struct read_mark {
    uint64_t first, end;          /* offsets; end 0: the mark is unused */
    uint64_t last_at;             /* where the last batch lies */
    struct log_point before_last; /* without its epoch */
    uint64_t asked_to;            /* the disk was asked for the bytes below */
};

struct open_segment {
    struct store *store;
    uint64_t shard, base;
    /* The home thread's. */
    struct segment *segment; /* NULL: forgotten; it is closed when its last user is done */
    struct list link;        /* open_segments.idle, while it has no users */
    uint32_t users, idle_looks;
    size_t counted_bytes; /* in open_segments.bytes */
    struct keyed_task closing;
    /* The running task's. */
    int fd;         /* -1: closed */
    uint64_t limit; /* the bytes that `fd` knows */
    bool may_stay;  /* false: the process is short of descriptors */
    struct segment_index index;
    uint64_t index_bytes; /* that `index` covers */
    struct read_mark mark[READ_MARKS];
    uint32_t next_mark;
};

struct open_segments {
    struct list idle; /* the longest unused first */
    uint32_t count;
    size_t bytes;
};

struct segment;

/* ---- the home thread ---- */

/* For one task; it opens no file yet. NULL: no memory. */
struct open_segment *open_segment_take(struct store *store, struct segment *segment);
void open_segment_give(struct open_segment *open);
/* Later tasks open the segment anew. */
void open_segment_forget(struct segment *segment);
/* Starts a task that asks the disk for the bytes [from, to), which begin with the batch at `offset`. */
void open_segment_read_ahead(struct store *store, struct segment *segment, uint64_t offset,
                             uint64_t from, uint64_t to);

/* ---- a task ---- */

/* A scan that reaches at least to the byte `wanted`, and at most to `written`, which is how far the
 * segment was written when the task was submitted. NOT_FOUND, IO ... */
NODISCARD enum status open_segment_scan(struct open_segment *open, uint64_t wanted,
                                        uint64_t written, struct segment_scan *out,
                                        bool *out_was_open);
/* Instead of segment_scan_close(). Unless `is_valid`, the next scan opens the file anew. */
void open_segment_scan_end(struct open_segment *open, struct segment_scan *scan, bool is_valid);

/* The index of the first `bytes`; NULL: damage is in the way. `is_full`: the segment is full and has no
 * more, so a missing or bad index file is replaced. */
const struct segment_index *open_segment_index(struct open_segment *open, uint64_t bytes,
                                               bool is_full);

/* The mark of a read that returned `offset` or ended there; NULL: none. */
struct read_mark *open_segment_find_mark(struct open_segment *open, uint64_t offset);
/* Notes a read that began at `offset`. */
void open_segment_mark(struct open_segment *open, uint64_t offset, const struct read_mark *mark);
