/* A ledger at its leader: the messages of many queues and their delivery state, as a function of
 * the records in one log (docs/internals/queues.md).
 *
 * Pure: it has no clock, disk or network. Inputs are the functions below, effects are the hooks,
 * and equal inputs give equal effects. One struct ledger serves one leadership (M1):
 *
 *     ledger_new()
 *     ledger_load()  for each record from the last complete snapshot to the end of the log
 *     ledger_start()
 *     any inputs, then ledger_turn(); again, and when the time that it returned has come
 *     ledger_free()  when the leadership ends, an append fails, or ledger_failure() says so
 *
 * A ledger belongs to the thread that created it, and hooks must not call it. Times are Unix
 * milliseconds of cluster time; they may jump. */
#pragma once

#include "base/arena.h"
#include "base/heap.h"
#include "base/list.h"
#include "proto/schema/queue.pb-c.h"
#include "proto/schema/queue_keys.h"

enum {
    LEDGER_ENTRIES_MAX = 1000,                 /* messages or receipts in one call */
    LEDGER_SEND_BYTES_MAX = 4 * 1024 * 1024,   /* of all entries of a send */
    LEDGER_REPLY_BYTES_MAX = 10 * 1024 * 1024, /* of bodies and metadata */
    LEDGER_TEXT_MAX = 255,                     /* bytes of a group, a deduplication id, a name */
    LEDGER_TOKEN_BYTES = 16,
    LEDGER_VISIBILITY_MS_MAX = 12 * 3600 * 1000, /* counted from the receive */
};

struct ledger;

/* Stored in ledgers and used for routing, so it never changes. 0 only for the empty name. */
uint64_t queue_group_hash(struct bytes group);

/* None of them changes what a record means, so leaders may differ. Defaults are in brackets. */
struct ledger_options {
    uint64_t seed;                   /* random: keeps clients from provoking hash collisions */
    uint32_t page_refs;              /* references or deduplication ids in a page [2,048] */
    uint32_t run_refs;               /* delayed messages that are sorted into a run [32,768] */
    uint32_t back_refs;              /* references in the backs of all lines [262,144] */
    uint32_t short_page_refs;        /* beyond that, backs this long become pages [64] */
    uint32_t aside_refs;             /* set aside or expired in one turn [16,384] */
    uint32_t record_bytes;           /* a record takes no further entry beyond this [256 KiB] */
    uint32_t snapshot_turn_bytes;    /* a snapshot begins no further part in a turn [256 KiB] */
    uint64_t snapshot_bytes;         /* of log between snapshots, at least [4 MiB] */
    uint32_t snapshot_ratio;         /* ... and so many times the last one's size [8] */
    uint32_t maintenance_ms;         /* pace of expiry, trimming and retries [1,000] */
    uint64_t carry_bytes;            /* unneeded bytes that are tolerated [128 MiB] */
    uint64_t carry_bytes_per_second; /* [64 MiB] */
    uint32_t transfer_messages;      /* in one transfer [1,000] */
    uint32_t deduplication_ms;       /* [5 minutes] */
    uint32_t noisy_messages;         /* from which a group can be held back [30] */
    uint32_t part_open_max;          /* [120,000] */
    uint32_t ledger_open_max;        /* beyond it only small parts open more [500,000] */
    uint32_t runs_max;               /* of a part [1,024] */
    uint32_t deduplication_max;      /* ids of a part [4,000,000] */
};
struct ledger_options ledger_default_options(void);

enum ledger_method {
    LEDGER_SEND,
    LEDGER_RECEIVE,
    LEDGER_SETTLE,
    LEDGER_WAIT,
    LEDGER_LOOK,
    LEDGER_ORDER,
};

/* The caller sets the first fields and zeroes the rest. The call, its request and its arena must
 * live until hooks.reply or ledger_cancel(). */
struct ledger_call {
    enum ledger_method method;
    const ProtobufCMessage *request; /* the method's; its contents are validated here */
    struct arena *arena;             /* for the reply */
    /* Of a send or an order whose token ended a batch before: the offset of that batch, and its
     * number of records. 0 records: the token is new. */
    uint64_t original_offset;
    uint32_t original_count;

    /* Private. */
    struct list node;
    struct heap_item timer;
    ProtobufCMessage *reply;
    uint64_t started_ms, end, round;
    bool awaits_transfer;
};

/* A request to another part, which may be in this ledger. */
struct ledger_request {
    uint64_t from_part, cookie; /* for ledger_on_reply() */
    enum ledger_method method;  /* LEDGER_SEND or LEDGER_LOOK */
    const Weir__QueueTarget *target;
    const ProtobufCMessage *message; /* which has that target */
};

/* A place in a shard of the stream under a queue. */
struct ledger_position {
    uint64_t part; /* that asks */
    uint32_t stream, shard;
    uint64_t offset;
    uint64_t newest_ms; /* of a read at a cursor: as in struct ledger_cursor */
    bool is_reread;     /* of a message that the cursor has passed: `skips_expired` is not set */
};

struct ledger_stream_record {
    uint64_t offset, arrival_ms;
    struct bytes key, data; /* the key is empty if the record has none */
    uint64_t lost;          /* ranges before it that were skipped because of a forced recovery */
    uint32_t data_key;      /* the version that encrypted it; 0: none did */
    bool skips_expired; /* records at the position have expired. Set once, and with any status */
    bool
        may_skip_expired; /* the same, but it is not known whether they were records of the queue */
};

struct ledger_backlog {
    uint64_t records;
    bool is_upper_bound, is_estimate;
};

/* What a hook is given is valid until it returns. What it returns must stay valid until the
 * function of this header that called it returns. */
struct ledger_hooks {
    void *context;

    /* A queue's row by id, and that of a standard or FIFO queue by name; NULL: there is none. */
    const Weir__QueueRow *(*row)(void *context, uint64_t queue);
    const Weir__QueueRow *(*row_named)(void *context, const char *name);
    /* A part of the queue has had an input or a timer, so its counts may differ. May be NULL. */
    void (*on_activity)(void *context, uint64_t queue);

    /* Appends one record of less than 5 MiB at the next offset. Any prefix of the records is a
     * valid ledger, so batches may end anywhere, except as the next two hooks demand. */
    void (*append)(void *context, struct bytes record);
    /* The next `count` records are one batch with this token, of LEDGER_TOKEN_BYTES. */
    void (*begin_call)(void *context, const uint8_t *token, uint32_t count);
    /* The next record completes a snapshot: once it is in the log, loads can begin at `begin`. */
    void (*end_snapshot)(void *context, uint64_t begin);
    /* The record at an offset, committed or not.
     *   MORE       not in memory: fetch it, then call ledger_on_read(). Also asked to read ahead
     *   NOT_FOUND  no record is there, and the next cannot be before *next (preset to offset + 1)
     *   any other  it cannot be read now; calls that need it fail with this status */
    enum status (*read)(void *context, uint64_t offset, struct bytes *out, uint64_t *next);
    /* The bytes that a trim to this offset would free. It never falls as the offset rises. */
    uint64_t (*bytes_before)(void *context, uint64_t offset);
    /* Nothing below this committed offset is needed (M8). Repeated while it would free bytes. */
    void (*trim)(void *context, uint64_t offset);

    /* Have a majority confirm that we lead now, then call ledger_on_confirmed(). A round covers
     * all earlier ones. It is not asked for again. */
    void (*confirm)(void *context, uint64_t round);
    /* Ends a call. With OK `reply` is in its arena, or NULL for an order. Otherwise `reason` is a
     * constant sentence:
     *   INVALID      a malformed request
     *   UNAVAILABLE  the row is missing or does not list the part; or reads took more than 5 s
     *   EXPIRED      the part was dropped meanwhile
     *   LIMIT        a receive at the limit of open messages
     *   THROTTLED    another limit
     *   NOT_LEADER   ledger_free(): the call may or may not have taken effect
     *   any other    of a read, or NO_MEMORY */
    void (*reply)(void *context, struct ledger_call *call, enum status status,
                  ProtobufCMessage *reply, const char *reason);
    /* Sends a request. ledger_on_reply() must follow, if only with a timeout. */
    void (*request)(void *context, const struct ledger_request *request);

    /* The first record that a shard still has at or after a position.
     *   MORE       as for `read`
     *   NOT_FOUND  there is none yet: while the part has waits, ledger_on_change() when there is
     *   SEALED     there never will be one: the shard has ended or no longer exists
     *   any other  as for `read` */
    enum status (*read_stream)(void *context, const struct ledger_position *position,
                               struct ledger_stream_record *out);
    /* The number of records at or after a position, as far as it is known. */
    struct ledger_backlog (*stream_backlog)(void *context, const struct ledger_position *position);
    /* The stream's retention; 0: unknown. */
    uint64_t (*stream_retention_ms)(void *context, uint32_t stream);

    /* The label of the key that stores a part's messages, or over a stream that of a data key.
     * ANY_KEY: it is not known. NULL: nothing needs a permission. */
    void (*key_label)(void *context, uint64_t part, uint32_t data_key, char out[KEY_LABEL_BYTES]);
};

/* ---- life cycle ---- */

/* The load will begin at offset `from`: that of the newest end_snapshot whose record is in the
 * log, or any lower one, such as the log start. Options and hooks are copied. NULL: no memory. */
struct ledger *ledger_new(const struct ledger_options *options, const struct ledger_hooks *hooks,
                          uint64_t from);
/* Applies a record; offsets rise, and may have gaps. Accepts any bytes and calls no hook.
 * CORRUPT, UNSUPPORTED (a newer format), NO_MEMORY: the ledger has failed. */
NODISCARD enum status ledger_load(struct ledger *ledger, uint64_t offset, struct bytes record);
/* Whether the load so far knows every part: it began at offset 0, or has met a complete snapshot. */
bool ledger_is_whole(const struct ledger *ledger);
/* The log ends at `end`, which is not 0; all of it is committed, and the rows are known.
 * CORRUPT: the load began after offset 0 and met no complete snapshot. */
NODISCARD enum status ledger_start(struct ledger *ledger, uint64_t now_ms, uint64_t end);
/* NULL, or why the ledger has stopped. It then appends nothing more, and must be freed. */
const struct error *ledger_failure(const struct ledger *ledger);
/* Ends all calls with NOT_LEADER. NULL is fine. */
void ledger_free(struct ledger *ledger);

/* ---- inputs, after ledger_start() ---- */

/* The caller has compared row versions, and rejects sends itself when the disk is full.
 * hooks.reply comes once, perhaps before this returns. */
void ledger_call(struct ledger *ledger, uint64_t now_ms, struct ledger_call *call);
/* Forgets a call that has no reply yet, and will get none. What it has done stays done. */
void ledger_cancel(struct ledger *ledger, struct ledger_call *call);

/* All records below `end` are committed. */
void ledger_on_commit(struct ledger *ledger, uint64_t end);
void ledger_on_confirmed(struct ledger *ledger, uint64_t round);
/* A read that returned MORE has ended, well or not. */
void ledger_on_read(struct ledger *ledger);
/* `reply` is borrowed, and NULL unless the status is OK. EXPIRED: the queue or part that was asked
 * is gone for certain. After other errors the request is repeated. Stale replies are ignored. */
void ledger_on_reply(struct ledger *ledger, uint64_t now_ms, uint64_t from_part, uint64_t cookie,
                     enum status status, const ProtobufCMessage *reply);
/* A part's row has changed, or its stream has new records. Unknown parts are ignored. A part closes
 * by itself, here or at its next call, when its layout is not the newest. */
void ledger_on_change(struct ledger *ledger, uint64_t part);
/* A cursor of the part skips records of its stream: counts one of its `lost_ranges`. */
void ledger_on_gap(struct ledger *ledger, uint64_t now_ms, uint64_t part);
/* The same for `possible_gaps`. */
void ledger_on_possible_gap(struct ledger *ledger, uint64_t now_ms, uint64_t part);

/* All zero at first. */
struct ledger_conditions {
    uint64_t keep_ms;            /* how long deleted messages are kept for replay */
    bool clock_confirmed;        /* without it nothing expires */
    bool disk_low;               /* keep_ms is ignored, and trims come sooner */
    bool disk_full;              /* nothing is carried */
    bool memory_low;             /* the larger parts reject sends and first receives */
    bool congested;              /* appends are backed up: snapshots, carrying and redrives pause */
    uint64_t memory_share_bytes; /* with memory_low: "larger" means above this */
    /* Cluster time when the clock was checked, and the broker's own time then. A confirmation holds
     * only near the first. 0: it holds at any time. */
    uint64_t checked_ms, own_clock_ms;
    /* What is needed below it is only in the archive, and is carried (A53). 0 without an archive. */
    uint64_t log_start;
};
void ledger_set_conditions(struct ledger *ledger, const struct ledger_conditions *conditions);

/* Deletes a part with all its messages. Unknown parts are ignored. */
void ledger_drop(struct ledger *ledger, uint64_t part);
/* M16: the messages of a dormant part do not expire, are not carried, and hold no trim back. No record
 * says so, so each leadership is told before its first turn. Unknown parts are ignored. */
void ledger_set_dormant(struct ledger *ledger, uint64_t part, bool is_dormant);

struct ledger_redrive {
    uint64_t task;        /* not 0, and higher for each later task of the queue */
    uint64_t destination; /* a queue; 0: the source of each message */
    uint32_t interval_us; /* between two messages of this part; 0: no limit */
    bool cancel;
};
/* Starts or cancels a task. Repeating it is harmless, also after the task has ended. */
void ledger_redrive(struct ledger *ledger, uint64_t now_ms, uint64_t queue, uint64_t part,
                    const struct ledger_redrive *order);

struct ledger_cursor {
    uint32_t shard;
    uint64_t offset;
    uint64_t newest_ms; /* arrival of the record before it; 0: not known. Set by the ledger */
};
/* All existing shards that belong to a part of a queue over a stream, by rising number. Those
 * above every shard that it ever had get a cursor at `offset`. Repeating it is harmless. */
void ledger_add_cursors(struct ledger *ledger, uint64_t now_ms, uint64_t queue, uint64_t part,
                        const struct ledger_cursor *cursors, size_t count);
/* Moves a cursor that is still at `from` to `to.offset`. No record of the queue lies between. */
void ledger_move_cursor(struct ledger *ledger, uint64_t now_ms, uint64_t part, uint64_t from,
                        struct ledger_cursor to);
/* Removes the cursor of a shard that no longer exists, and gives its offset. False: there is none. */
bool ledger_end_cursor(struct ledger *ledger, uint64_t now_ms, uint64_t part, uint32_t shard,
                       uint64_t *out_offset);

/* Does a bounded amount of what is due: wake-ups, pages, transfers, expiry, snapshots, trims.
 * Returns when to call it again at the latest; now_ms or less: in the next turn of the loop. */
uint64_t ledger_turn(struct ledger *ledger, uint64_t now_ms);

/* ---- observing: all of it includes what is not committed yet ---- */

/* Since the part came into memory. It leaves after an hour without calls if it stores nothing. */
struct ledger_counters {
    uint64_t calls, receives, empty_receives;
    uint64_t sent, sent_bytes, received, deleted, expired, dead_lettered, deduplicated;
    uint64_t lost_ranges;                    /* of the stream */
    uint64_t dropped_ms;                     /* when that or `expired` last rose */
    uint64_t possible_gaps, possible_gap_ms; /* that may have held no record; when that last rose */
};

enum ledger_redrive_state {
    LEDGER_REDRIVE_NONE,
    LEDGER_REDRIVE_RUNNING,
    LEDGER_REDRIVE_COMPLETED,
    LEDGER_REDRIVE_CANCELLED,
    LEDGER_REDRIVE_NO_DESTINATION, /* failed: that queue does not exist */
    LEDGER_REDRIVE_NO_SOURCE,      /* failed: a message is no dead letter, so it has no source */
};

struct ledger_part {
    uint64_t id, queue;
    const char *name; /* valid until the next input */
    Weir__QueueRow__Kind kind;
    uint32_t layout, retention_s;
    uint64_t messages, bytes; /* in any state; without what cursors have not reached */
    uint32_t open, runs, waits;
    uint32_t cursors, next_shard; /* that have not ended; 1 + the highest shard it ever had, or 0 */
    uint64_t closed_ms;           /* 0: it takes sends */
    uint64_t used_ms, oldest_ms;  /* its last call; no message is older */
    bool drained;                 /* closed, and without messages or cursors */
    bool committed;               /* its closing, cursors, redrive state and being drained are */
    bool is_empty;                /* it has no messages, and that is committed */
    bool is_dormant;              /* then `messages`, `bytes` and `open` are 0 */
    char *const *foreign_keys; /* labels, valid until the next input; a new leader may lack some */
    uint32_t foreign_key_count;
    uint64_t transfer_ms;     /* when its oldest unfinished transfer began; 0: none */
    uint64_t transfer_number; /* of the first message of that one */
    const char *limit;        /* a constant sentence that says why it is throttled; or NULL */
    uint64_t redrive_task, redrive_moved, redrive_total;
    enum ledger_redrive_state redrive_state;
    struct ledger_counters counters;
};
/* Both take constant time. false: no such part is in memory, so it is empty and not closed. */
bool ledger_find_part(const struct ledger *ledger, uint64_t part, struct ledger_part *out);
/* The part after `after`, which must still be there; 0: the first. false: there are no more. */
bool ledger_next_part(const struct ledger *ledger, uint64_t after, struct ledger_part *out);

/* The parts from which release 1.0 has moved messages that this one may still have. *index begins
 * at 0. Returns 0 after the last. */
uint64_t ledger_next_old_source(const struct ledger *ledger, uint64_t part, uint32_t *index);
/* Reads the part's messages in the coming turns, and adds their contexts to its `foreign_keys`.
 * A leader does that once. False: it is done. */
bool ledger_search_contexts(struct ledger *ledger, uint64_t part);

/* False: the part has no cursor in that shard. */
bool ledger_find_cursor(const struct ledger *ledger, uint64_t part, uint32_t shard,
                        struct ledger_cursor *out);

/* Periodic reports skip idle parts. A part is watched until ledger_rest(), and again after any input
 * that concerns it. This is ledger_next_part() among the watched ones. */
bool ledger_next_watched(const struct ledger *ledger, uint64_t after, struct ledger_part *out);
/* At the latest, the first turn from `until_ms` on watches it again. false: it has work, and stays. */
bool ledger_rest(struct ledger *ledger, uint64_t part, uint64_t until_ms);
/* Watches the `count` parts that have rested longest. */
void ledger_watch_resting(struct ledger *ledger, uint32_t count);

/* For metrics: as a look at COUNTS without details, but it estimates pages that are not in memory.
 * Its time is proportional to the part's memory. */
void ledger_count(struct ledger *ledger, uint64_t now_ms, uint64_t part, Weir__QueueCounts *out);

struct ledger_stats {
    uint64_t end; /* the offset of the next record */
    uint64_t parts, open;
    uint64_t live_bytes, memory_bytes;
    uint64_t needed_from, kept_from; /* offsets: for the last snapshot; for replay, or `end` */
    uint64_t floor;                  /* nothing below this committed offset is needed (M8) */
    uint64_t dormant_floor;          /* except by dormant parts from here on; or UINT64_MAX */
    uint64_t carried_bytes, snapshots, snapshot_bytes; /* the last is the newest one's size */
};
void ledger_stats(const struct ledger *ledger, struct ledger_stats *out);

struct ledger_excess {
    uint64_t parts, bytes;
};
/* Adds the parts that have more memory than this share, and what they have above it. */
void ledger_add_excess(const struct ledger *ledger, uint64_t share_bytes,
                       struct ledger_excess *sum);

/* A hash of all that records determine: equal for any two ledgers that have applied the same log up
 * to the same offset, wherever their loads began. Also during a load. Slow; for tests. */
uint64_t ledger_digest(struct ledger *ledger);
