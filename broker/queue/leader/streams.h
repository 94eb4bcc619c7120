/* What streams.c, cursors.c, backlog.c and expired.c share. Private. */
#pragma once

#include "broker/queue/leader/internal.h"

#define HOUR_MS (UINT64_C(3600) * 1000)

struct offset_span {
    uint64_t begin, end;
};

/* One shard of a stream, as one part reads it. */
struct source {
    uint64_t part, shard;
    uint64_t start_ms, created_ms; /* of the queue */
    struct cache_log cached;

    uint64_t floor;      /* the queue has nothing below this offset ... */
    bool is_floor_stale; /* ... and perhaps nothing for long above it */
    uint64_t read_to;    /* the highest offset that a read has reached ... */
    uint64_t tip_ms;     /* ... and when that was the tip; 0: it was not */
    uint64_t first,
        first_ms; /* the shard's first offset as of the last reply, and when that came */
    bool is_asking_first;
    uint64_t end;    /* of a closed shard; UINT64_MAX: not known */
    bool is_awaited; /* the core was told that there is nothing */

    struct offset_span move;    /* of the cursor, until the next tick stores it */
    struct offset_span control; /* control batches that were read at the cursor */
    struct offset_span
        resolved;             /* no record lies between a replica's `records_end` and its floor */
    bool is_resolved_exact;   /* and a record ends there */
    bool had_cursor;          /* when a read found the shard deleted, until the next tick */
    uint64_t deleted_end;     /* what lies below cannot come back */
    uint64_t reported_floor;  /* expired records below it have been reported */
    uint64_t expired_unseen;  /* uncached offsets that expired since the last report or receive */
    uint32_t retention_hours; /* by which the floor was found */

    uint64_t commit, *gaps; /* base/gaps.h */
    size_t gap_values;
    bool has_gaps;        /* only its leader lists them, and it has answered the last call */
    uint64_t local_start; /* what lies below is only in the archive */
    struct archived_gaps {
        struct offset_span listed;
        struct buf spans; /* the control batches in there, as ascending struct offset_span */
        uint64_t retry_ms;
        bool is_listing;
    } archived;
    uint64_t resolved_us, measured_us; /* when the last such call that has ended began */
    uint64_t floor_until_us; /* from then on, the search for the floor has failed or is overdue */

    uint64_t cursor;          /* when the part was last counted */
    uint64_t rolled_back_end; /* the shard's end, while that is below the cursor; else 0 */
    struct passed_records {
        uint64_t end, newest_ms; /* all below `end` had arrived by then; time 0: nothing */
    } passed, unchecked; /* by the cursor or by reads; what that was before the shard's new epoch */
    uint64_t epoch;
    bool knows_cursor; /* the time that the ledger has stored was taken for a check */

    enum status failure;
    uint64_t failed_ms;
    char reason[200];   /* of the failure; empty once a read has succeeded */
    bool is_reading[2]; /* below read_to, and from there on */
    bool is_polling, is_resolving, is_measuring, is_checking;
};

/* Makes it if need be. SEALED: the shard is gone, or is another part's. NOT_FOUND: it is not open
 * yet. UNAVAILABLE: the stream or the part is not known. NO_MEMORY. */
NODISCARD enum status source_find(struct leadership *l, uint64_t part, uint32_t shard,
                                  struct source **out);
/* Whether the shard has been asked for its size since then; if not, it is. */
bool source_is_measured(struct leadership *l, struct source *source, uint64_t since_us);
/* Has the core ask again, if it was told that there is nothing. */
void source_notify(struct leadership *l, struct source *source);
/* A read at a cursor got SEALED from source_find(). */
void source_note_deleted(struct leadership *l, const struct ledger_position *position);
/* The queue's start, or what had expired when the stream's retention was raised. */
uint64_t source_earliest_ms(struct leadership *l, const struct source *source);

/* ---- backlog.c ---- */

/* Whether the control batches of the archived backlog are known, or cannot be had now. If not, they
 * are asked for. Not from a hook of the core. */
bool backlog_is_listed(struct leadership *l, struct source *source);
/* The records from `offset` on. */
uint64_t backlog_count(const struct source *source, uint64_t offset);

/* ---- expired.c ---- */

/* These two prepare `source->move`. */
void expired_note_control(struct leadership *l, struct source *source,
                          const struct ledger_position *position);
void expired_note_start(struct leadership *l, struct source *source,
                        const struct ledger_position *position, uint64_t offset);
/* Says in *out whether the floor has newly passed records at or after the position. */
void expired_report(struct leadership *l, struct source *source,
                    const struct ledger_position *position, struct ledger_stream_record *out);
/* Moves the cursor of a new queue to the floor, which was just resolved. Not from a hook. */
void expired_store_start(struct leadership *l, struct source *source);
/* The shard is deleted: ends its cursor, and reports what may have been ahead. Not from a hook. */
void expired_end_shard(struct leadership *l, struct source *source);
