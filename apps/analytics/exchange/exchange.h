/* The exchange carries rows from the tasks that read and parse records to those that run the plan.
 * Pure: pieces are handed in and out as bytes. One thread for each sender or lane.
 *
 * Each pair of a reader and a writer has a lane, which is one shard of an internal stream. A lane
 * carries blocks. A block has everything that arrived in a span of time, so an empty one tells how
 * far time has come. A reader that restarts repeats spans, and the writer skips what it has had.
 * A span that is missing is a gap: the exchange is then replaced, since the inputs still have it.
 *
 *     piece   format, from, until, size of the block, offset in it, bytes
 *     block   items in the order of time, input and shard
 *     item    SOURCE time, input, shard, shard ID       of the items that follow
 *             RANGE  first, end                         of that shard, for its watermark
 *             ROWS   key, sequence number, typed rows   of one record
 *             RECORD key, sequence number, data         one with errors, which the writer reports
 *             PARSED key, sequence number, data, typed rows and errors
 *                                                       the same, if it cannot be read from `data` alone
 *             POSITION offset, sub-sequence, size       of the next record; since format 3
 *             UNREADABLE kind, reason                   of that record, where several writers get no errors
 *             EVENT  side of the watermark, time        of a row that went to another writer
 *
 * An EVENT is sent for each row whose event time is the highest so far of its RANGE in its
 * millisecond of arrival. No other row can raise the watermark.
 *
 * Of several writers, none sees every record. So each gets its share of the counts ahead of a block:
 * time, records and errors of each millisecond. Their pieces span 0 to 0, which release 1.0 skips.
 *
 * Values are encoded as in operator/codec.h. */
#pragma once

#include "apps/analytics/exchange/moments.h"
#include "lib/sql/task/task.h"

enum { EXCHANGE_PIECE_BYTES = 512 * 1024 };
enum exchange_item {
    ITEM_SOURCE,
    ITEM_ROWS,
    ITEM_RECORD,
    ITEM_EVENT,
    ITEM_RANGE,
    ITEM_PARSED,
    ITEM_POSITION,
    ITEM_UNREADABLE
};
enum { PARSED_MALFORMED = -1, PARSED_COERCION = -2 }; /* in place of a row's number of columns */

/* ---- a reader's side ---- */

/* All is borrowed until sender_free(). */
struct sender_options {
    struct plan *plan; /* is changed, and must get no rows from anybody else */
    uint32_t writers;
    const uint64_t *keys; /* plan/partition.h; unused with one writer */
    int64_t from_ms;      /* no record is older */
    size_t piece_bytes;
    void (*on_piece)(void *context, uint32_t writer, struct bytes piece); /* borrowed */
    void *context;
    bool sends_counts; /* to several writers; a single one counts for itself */
};

struct sender;
struct sender *sender_new(const struct sender_options *options); /* NULL: out of memory */
void sender_free(struct sender *sender);                         /* NULL is fine */

/* Records come in the order of time, input and shard. */
void sender_put(struct sender *sender, size_t input, uint32_t shard,
                const struct task_record *record);
/* All records before `until_ms` were put, and none after it: gives each lane a block. False: memory
 * has run out, now or before. */
bool sender_flush(struct sender *sender, int64_t until_ms);

size_t sender_buffered(const struct sender *sender); /* bytes */
/* Errors count here only if no writer sees them. */
struct task_counts sender_counts(const struct sender *sender);
/* The static name of the last error of format since the previous call, or NULL. */
const char *sender_take_error(struct sender *sender);

/* ---- a writer's side ---- */

/* A record that its reader could not read, or not wholly. Borrowed for the call. */
struct lane_unreadable {
    size_t input;
    uint32_t shard;
    int64_t time_ms;
    struct record_position position;
    const char *name;
    struct bytes reason;
};

/* Zeroed but for `plan` and `time_ms`, from which rows are wanted, it is ready. */
struct lane {
    const struct plan *plan;
    int64_t time_ms; /* of `record`; else one before which nothing more comes */
    bool has_record;
    struct task_record record; /* valid until lane_settle() after the next lane_advance() */
    size_t input;
    uint32_t shard;
    struct moments *moments; /* gets each of the reader's counts once; may be NULL */
    void (*on_unreadable)(void *context, const struct lane_unreadable *record); /* may be NULL */
    void *context;
    /* Private: */
    struct record_position position; /* of the next record */
    size_t size;                     /* of the whole block */
    int64_t counted_ms;              /* the time of the latest of those */
    struct buf block;
    int64_t from_ms, until_ms;
    struct reader items;
    struct bytes parsed; /* the rows and errors of a `record` from ITEM_PARSED */
    struct buf *used;    /* blocks from which rows may still borrow */
    size_t used_count, used_capacity;
};
void lane_release(struct lane *lane);

/* The next piece, which is copied. Only while the lane has no record.
 *   OUT_OF_ORDER  there is a gap
 *   CORRUPT, UNSUPPORTED (of a newer release), NO_MEMORY */
NODISCARD enum status lane_add(struct lane *lane, struct bytes piece);
/* Moves on from `record`. CORRUPT, NO_MEMORY. */
NODISCARD enum status lane_advance(struct lane *lane);
/* The task was settled: frees the blocks of earlier records. */
void lane_settle(struct lane *lane);
