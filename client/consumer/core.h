/* The decisions of a consumer's worker: which leases it holds, what it reads ahead, which callback
 * of which shard runs next, what may be checkpointed, when it must stop. Pure: times come in,
 * effects go out.
 *
 *     assigned -> opened -> RUNNING
 *
 *     RUNNING --- the shard ended, which was reported and checkpointed ---> FINISHED --> gone
 *     RUNNING --- asked for, or stopping ---> DRAINING --- reported ---> RELEASED -----> gone
 *     RUNNING, DRAINING --- taken, or fenced ---------------------------> LOST --------> gone
 *
 * `opened` is checkpointed at LATEST or at a time, so that the lease begins there for good. After a
 * failure a RUNNING lease begins again from its checkpoint, and narrows the failed batch down to its
 * bad record (struct suspects).
 *
 * For one lease at most one callback is under way. Whatever comes in: call the function for it,
 * then core_next() until it has no more effects, then set a timer for core_next_ms().
 *
 * A job may wait long for a thread. So that thread asks core_may_begin() at the last moment, which
 * reads only the atomic fields. All else belongs to one thread.
 *
 * The protocol with the controllers, and who may checkpoint: proto/schema/lease.proto. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include <weir/consumer.h>

#include "base/bytes.h"
#include "base/idmap.h"
#include "base/list.h"
#include "base/status.h"

/* How far a shard is processed: everything below it. In rising order, the first three alike. */
enum mark_kind {
    MARK_OLDEST, /* nothing is checkpointed: from the oldest record, */
    MARK_NEWEST, /* from the tip, */
    MARK_TIME,   /* or from the first record at time_ms */
    MARK_AT,     /* all before `offset`, and of the record there the first `sub` user records */
    MARK_END,    /* all of a closed shard */
};
struct mark {
    enum mark_kind kind;
    uint32_t sub;
    uint64_t offset, time_ms;
};
/* Less than, equal to, greater than 0. */
int mark_compare(struct mark a, struct mark b);

static inline struct mark mark_at(uint64_t offset, uint32_t sub)
{
    return (struct mark){.kind = MARK_AT, .offset = offset, .sub = sub};
}

static inline struct mark mark_behind(const struct weir_read_record *record)
{
    return record->aggregated ? mark_at(record->position.offset, record->sub_sequence + 1)
                              : mark_at(record->position.offset + 1, 0);
}

/* Why records are missing; bits, as LeaseGap of the protocol. */
enum { GAP_EXPIRED = 1, GAP_LOST = 2 };

/* What was read at once. Its records are its owner's; these fields are set before core_fetched()
 * and the core's from then on. */
struct core_batch {
    struct list node;
    uint32_t count, taken; /* records, and those that were handed to the processor */
    uint32_t given;        /* of `taken`, to the job under way; set by the core */
    uint32_t gaps;         /* before the next record to take; set by the core */
    uint64_t fetched_ms;
    uint64_t bytes; /* of memory */
    const struct weir_read_record *records;
};

/* The records among which one made a callback fail. Each job gets half of them, and no other record.
 * Suppose that the batch of offsets 0 to 7 fails because of record 5: the next jobs are 0-3, then 4-5,
 * which fails, then 4, and then 5 alone, again and again. So the checkpoint stands right before the bad
 * record. After an outage, the first success of a single record ends the search. */
struct suspects {
    struct mark first, end;
    uint32_t count;    /* 0: there are none */
    uint32_t attempts; /* failures in a row of one record alone */
};

/* What a pending checkpoint says beside its place. */
enum { CORE_NOTE_BYTES = 256 };
struct core_note {
    uint8_t data[CORE_NOTE_BYTES];
    uint16_t size;
};

/* Somebody who waits for a checkpoint. Embedded; the core's until EFFECT_ANSWER. */
struct core_request {
    struct list node;
    struct mark mark;
    struct mark seen; /* `delivered` of the last callback that had begun at the call */
    bool last;        /* at `seen`, whatever `mark` says */
    bool prepare;     /* the first of two phases: only a pending checkpoint */
    bool commit;      /* the second: at what was prepared, whatever `mark` says */
    bool advance;     /* with `prepare`: `done` is checkpointed in the same step */
    struct mark done;
    struct core_note note; /* of `prepare` */
    enum status status;    /* with EFFECT_ANSWER */
    const char *text;      /* a sentence when it is not OK */
};

enum core_phase { CORE_RUNNING, CORE_DRAINING, CORE_RELEASED, CORE_FINISHED, CORE_LOST };
enum core_reader { READER_NONE, READER_OPENING, READER_OPEN, READER_FETCHING, READER_CLOSING };
enum core_job {
    JOB_NONE,
    JOB_INITIALISED,
    JOB_RECORDS,
    JOB_ENDED,
    JOB_SHUTDOWN,
    JOB_LOST,
    JOB_CLOSED
};

struct core;

/* Embedded in the shell's lease. Read what you like; written by the core. */
struct core_lease {
    struct list node, dirty; /* core.leases; core.dirty */
    struct idmap_node by_shard, by_counter;
    uint64_t shard, counter;
    _Atomic enum core_phase phase;
    bool is_listed;              /* in a sync ... */
    _Atomic bool is_confirmed;   /* ... that was answered: only that renews it */
    _Atomic bool is_paused;      /* set by any thread; core_touch() must follow its end */
    _Atomic uint64_t revoked_ms; /* a hand-over's limit, at the earliest; 0: none */
    bool is_withdrawn;           /* EFFECT_WITHDRAW was given */
    enum core_reader reader;
    enum core_job job;     /* under way */
    struct mark stored;    /* what the controllers have */
    struct mark delivered; /* behind the records of all jobs, including `job` */
    struct {
        struct mark delivered;
        uint32_t count, batches;
        bool owed;
    } undo;                 /* of `job`, for core_declined() */
    uint32_t records_limit; /* of one callback, from their durations; 0: not measured */
    uint64_t overhead_ms;   /* what a callback takes even with few records */
    struct mark wanted;     /* to be checkpointed; `stored` when nothing is */
    struct mark sent;       /* ... on its way */
    bool sending;
    struct mark pending;        /* beside `stored`, what the controllers tell the next owner ... */
    bool has_pending, prepared; /* ... if so; it is of this run */
    struct mark preparing;      /* to be made pending, ... */
    bool to_prepare, sending_prepare; /* ... if so; `sent` is that */
    bool to_advance, sending_advance; /* ... and with it the checkpoint moves to `done` */
    struct mark done, sent_done;
    struct core_note pending_note, preparing_note, sent_note;
    uint64_t due_ms; /* no checkpoint and no opening before */
    uint64_t opened_due_ms;
    struct mark start;          /* where this run began: user records below it are left out */
    bool is_sought;             /* the program has chosen `start`, ... */
    bool to_store_start;        /* ... which is checkpointed once a broker has accepted it */
    uint64_t tip;               /* no job begins at this offset or later; UINT64_MAX: no limit */
    bool has_read_tip;          /* all below it was read */
    struct mark from;           /* where the next reader begins */
    struct mark origin;         /* where a run begins while nothing is checkpointed */
    uint32_t origin_gaps, gaps; /* before `origin`; before `from`, and in no batch yet */
    bool to_store_origin, sending_origin; /* the controllers lack `origin`; `sent` is that */
    uint64_t origin_due_ms, rewind_due_ms;
    struct mark rewind;             /* after core_rewind() */
    bool to_rewind, sending_rewind; /* the controllers lack it; `sent` is that */
    bool reopen;                    /* the reader is of no use any more */
    bool begun;                     /* JOB_INITIALISED of this run was given */
    bool owed;                      /* ... of any run: so is JOB_CLOSED */
    bool told_end, told_last, closed;
    bool over;             /* the reader has come to the shard's end */
    bool restart;          /* from `stored`, once nothing is under way */
    bool named;            /* RELEASED, and the last sync said so */
    uint32_t failures;     /* of callbacks, since one got past ... */
    struct mark failed_at; /* ... this */
    uint32_t pauses;       /* of these failures, those that narrowed nothing down */
    struct suspects suspects;
    struct mark job_first; /* of a JOB_RECORDS */
    uint32_t open_failures;
    uint64_t checkpointed_ms;
    struct list batches, dropped; /* core_batch */
    uint64_t queued_bytes, queued_records;
    uint64_t loan_bytes;            /* of memory, beyond its equal share */
    bool is_behind;                 /* its last read left records at the broker */
    struct list requests, answered; /* core_request */
    uint64_t bytes_processed;       /* ever */
    double bytes_per_s;             /* of late */
    uint64_t rate_ms, rate_bytes;   /* when it was measured last */
};

struct core_options {
    uint64_t prefetch_bytes; /* of all shards together */
    uint32_t records_max;    /* of one callback; 0: by their durations */
    bool automatic;          /* checkpoints what was processed by itself ... */
    uint32_t automatic_ms;   /* ... at most every so often */
};

enum { CORE_READ_BYTES_MAX = 1024 * 1024, CORE_READ_BYTES_MIN = 64 * 1024 };
enum { CORE_RELEASES_KEPT = 256 };

/* What comes in costs no more with many leases than with few: only ticks and syncs look at all. */
struct core {
    struct core_options options;
    struct list leases, dirty;
    struct idmap by_shard, by_counter; /* their memory goes with the last lease */
    uint32_t lease_count, behind_count;
    uint64_t lent_bytes;                   /* the leases' loan_bytes */
    uint64_t queued_records, queued_bytes; /* of all leases */
    uint64_t due_ms;                       /* no lease wants to be looked at before, by itself */
    bool joined;                           /* the controllers know this incarnation */
    bool syncing, sync_again;
    uint64_t sync_sent_ms, sync_at_ms, term_ms; /* term_ms is 0 before the first join */
    _Atomic uint64_t sure_until_ms;
    _Atomic bool is_paused;     /* set by any thread; core_touch_all() must follow its end */
    _Atomic uint32_t gather_ms; /* likewise after any change: weir_consumer_gather() */
    _Atomic bool is_stop_asked; /* set by any thread; core_stop() must follow */
    uint32_t sync_failures;
    bool stopping, leaving, stopped;
    bool leave_sent, left; /* the last sync says it; it was answered, or nobody will */
    uint64_t stop_by_ms;
    enum status failed; /* why it ended by itself; OK: it did not */
    const char *failed_text;
    bool must_leave; /* it has failed, and one last sync has yet to free its leases */

    uint64_t released[CORE_RELEASES_KEPT]; /* a ring of the counters that were released last */
    uint64_t release_count;                /* ever */
};

enum core_effect_kind {
    EFFECT_SYNC,  /* send LEASE_SYNC: core_sync_sent(), later core_synced() or core_sync_failed() */
    EFFECT_OPEN,  /* a reader at lease->from: core_opened() or core_open_failed() */
    EFFECT_FETCH, /* core_fetched(), core_fetched_nothing(), core_ended() or core_fetch_failed() */
    EFFECT_CLOSE, /* the reader; a fetch under way is answered nevertheless */
    EFFECT_RUN,   /* the callback for `job`: core_processed() or core_declined() */
    EFFECT_WITHDRAW, /* the lease is ending: decline its job if it waits, and give up an opening */
    EFFECT_DROP,     /* free `batch` */
    EFFECT_CHECKPOINT, /* lease->sent, with sending_prepare as the pending one (and sent_done, with
                        * sending_advance), with sending_origin as the origin: core_checkpointed() */
    EFFECT_ANSWER,     /* `request` is its owner's again */
    EFFECT_FREE,       /* the lease is gone: free it */
    EFFECT_STOPPED,    /* the last effect; core->failed says why */
};
struct core_effect {
    enum core_effect_kind kind;
    struct core_lease *lease;
    enum core_job job;
    struct core_batch *batch;
    uint32_t first, count; /* JOB_RECORDS: of the batch, and on into those behind it: see `given` */
    bool hand_over;        /* JOB_SHUTDOWN: another worker wants it; false: this one stops */
    struct core_request *request;
};

void core_init(struct core *core, const struct core_options *options);

/* False: nothing to do now. */
bool core_next(struct core *core, uint64_t now, struct core_effect *out);
uint64_t core_next_ms(const struct core *core, uint64_t now);
/* A timer that core_next_ms() asked for. */
void core_tick(struct core *core, uint64_t now);

/* Looks at the lease, or at all, with the next core_next(). */
void core_touch(struct core *core, struct core_lease *lease);
void core_touch_all(struct core *core);

/* How much a reader should read at once, so that all of them keep within their budget. A batch
 * may take twice that in memory, and the reader as much again. */
uint32_t core_read_bytes(const struct core *core, const struct core_lease *lease);

/* ---- the controllers ---- */

/* Whether the lease belongs into the lists of a sync. */
bool core_holds(const struct core_lease *lease);
void core_sync_sent(struct core *core, uint64_t now);
/* A lease that was assigned. False: not taken: it is known, or an earlier tenure of its shard has
 * not ended here; the controllers will say it again. A counter that was released here begins as
 * CORE_RELEASED, and gets no callback. */
bool core_assigned(struct core *core, struct core_lease *lease, uint64_t shard, uint64_t counter,
                   struct mark checkpoint, uint64_t now);
/* ... and beside its checkpoint there was a pending one. Right after core_assigned(). */
void core_assigned_pending(struct core_lease *lease, struct mark pending, struct bytes note);
/* Likewise, the fields of LeaseAssigned for a shard without a checkpoint. */
void core_assigned_start(struct core_lease *lease, struct mark origin, uint32_t gaps,
                         uint64_t begins_ms);
/* Likewise, what failed at an earlier owner. Ignored unless it is ahead of the checkpoint. */
void core_assigned_suspects(struct core_lease *lease, struct suspects suspects);
void core_lost(struct core *core, uint64_t counter);
void core_hand_over(struct core *core, uint64_t counter, uint64_t within_ms, uint64_t now);
/* The rest of the reply, last. */
void core_synced(struct core *core, uint64_t now, uint64_t term_ms, uint64_t next_ms);
/* `text` must live on. */
void core_sync_failed(struct core *core, uint64_t now, enum status status, const char *text);

/* ---- reading ---- */

/* `offset`: where it begins, a record or the tip. */
void core_opened(struct core *core, struct core_lease *lease, uint64_t offset, uint64_t now);
/* Before core_opened(): has the controllers remember where a start at TRIM_HORIZON began, so that a
 * later owner notices what expires before the first checkpoint. */
void core_store_origin(struct core_lease *lease);
/* The shard was rolled back to `offset`. Stores a checkpoint that is not above it, which drops a
 * prepared one, and then loses the lease. The controllers assign it again. Until they accept that
 * checkpoint, the lease is neither read nor released, and other checkpoints fail. */
void core_rewind(struct core *core, struct core_lease *lease, uint64_t offset);
void core_open_failed(struct core *core, struct core_lease *lease, uint64_t now);
/* Records are missing before what is read next. Before core_opened(), core_fetched(), core_ended(). */
void core_note_gaps(struct core_lease *lease, uint32_t gaps);
/* Whether the broker has more than a read brought: it sizes the next reads. Before core_fetched(). */
void core_note_demand(struct core *core, struct core_lease *lease, bool is_behind);
/* `next`: the offset behind all that was read. */
void core_fetched(struct core *core, struct core_lease *lease, struct core_batch *batch,
                  uint64_t next);
void core_fetched_nothing(struct core *core, struct core_lease *lease);
void core_ended(struct core *core, struct core_lease *lease);
/* The reader is of no use any more: it is closed, and another opened where it was. */
void core_fetch_failed(struct core *core, struct core_lease *lease, uint64_t now);

/* ---- processing ---- */

/* Any thread. */
enum weir_lease_state core_state(const struct core *core, const struct core_lease *lease,
                                 uint64_t now);
bool core_may_begin(const struct core *core, const struct core_lease *lease, enum core_job job,
                    uint64_t now);
/* Until when its records wait for more; 0: they do not. */
uint64_t core_gathers_until(const struct core *core, const struct core_lease *lease);
/* This run begins at `mark`. During JOB_INITIALISED. */
void core_seek(struct core *core, struct core_lease *lease, struct mark mark);
/* Sets lease->tip; all below the offset `read` has come. True: all below the tip is processed. */
bool core_reach(struct core *core, struct core_lease *lease, uint64_t tip, uint64_t read);
/* The job's callback was not called. It is offered again if it is still due. */
void core_declined(struct core *core, struct core_lease *lease);
/* How long the callback of a JOB_RECORDS took. Before core_processed(). */
void core_timed(struct core_lease *lease, uint64_t took_ms);
/* How often the job's record has failed alone before this job. Negative: the job under way is no
 * JOB_RECORDS with exactly one record. */
int64_t core_earlier_attempts(const struct core_lease *lease);
/* Whether the controllers are to hear of the suspects. Those of an earlier owner are left out while
 * the program gets on with records before them, as after a reset: its callback does not fail. */
bool core_reports_suspects(const struct core_lease *lease);
/* The callback of a JOB_RECORDS has failed, and its one record is stored elsewhere: the lease begins
 * again behind the record. In place of core_processed(), and only with options.automatic. */
void core_passed(struct core *core, struct core_lease *lease, uint64_t now);
/* The callback has returned; `good` false: begin again at the checkpoint, after a pause. */
void core_processed(struct core *core, struct core_lease *lease, bool good, uint64_t now);

/* FENCED    the lease is lost
 * INVALID   beyond what was handed over, before what is checkpointed, the end of a shard that has
 *           not been told to have ended; prepared while the core checkpoints by itself; committed
 *           and not prepared
 * Everything else: as the controllers answer, as EFFECT_ANSWER. */
void core_checkpoint(struct core *core, struct core_lease *lease, struct core_request *request,
                     uint64_t now);
void core_checkpointed(struct core *core, struct core_lease *lease, enum status status,
                       uint64_t now);

/* Hands everything over, and leaves; at `by_ms` whatever is still under way. */
void core_stop(struct core *core, uint64_t now, uint64_t by_ms);
/* Ends at once, without a word to the controllers. */
void core_fail(struct core *core, enum status status, const char *text);
/* The worker lacks a permission. Ends with DENIED, and frees its leases for the other workers as soon
 * as no callback runs any more. */
void core_denied(struct core *core, const char *text);
