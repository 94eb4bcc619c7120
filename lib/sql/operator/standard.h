/* The stateful operators of standard streaming SQL: event time, hopping and session windows, and
 * results that are updated. The rules of operator.h apply. Options are copied; the arrays and
 * expressions that they point to are borrowed. */
#pragma once

#include "lib/sql/operator/operator.h"

/* ---- event time ---- */

/* An input with event time. */
struct watermark_side {
    size_t width;
    const struct type *types;
    struct expression *time; /* a TIMESTAMP */
    uint32_t time_sum;       /* a checksum of its text */
    int64_t lateness_ms;     /* its watermark is so far behind its latest event time */
    int64_t idle_ms;         /* of arrival time without a row, until it is idle; 0: never */
    int64_t ahead_ms;        /* how far an event time may be ahead of its arrival; 0: any */
    int64_t future_ms;       /* as in struct event_time, to compare texts */
    struct op *next;         /* gets its rows, as side 0 */
    /* It only holds the watermark back, until it is idle. Its rows are neither kept nor passed on. */
    bool is_table;
    bool awaits_first_row; /* of a table: the watermark does not begin to rise while it is empty */
};

/* The event clock of an application. It sorts the rows of all sides by event time, which becomes
 * their ROWTIME, and drives the time of the operators with `follows_watermark`.
 *
 * The watermark is the lowest of those of the sides that are not idle. When all are idle, it advances
 * at the speed of arrival time. Rows without a time or too far ahead go to the error stream. From
 * SQL_RULES_9 on, a side with `ahead_ms` counts as no further than arrival time, so a row that is
 * a little ahead waits, and makes no other row late.
 *
 * A side follows its slowest shard (frontier.h), and a row before the watermark is a straggler. Under
 * SQL_RULES_1, a side follows its latest row, and a row before the watermark is late. */
enum { WATERMARK_SIDES_MAX = 16 };
struct op *watermark_new(struct arena *arena);
/* Sides are numbered from 0, in the order of the calls. False: the arena has failed. */
bool watermark_add_side(struct arena *arena, struct op *op, const struct watermark_side *side);

/* From now on the watermark does not pass `limit` (TIME_NEVER: none), and its delay is `extra_ms` longer.
 * This is not stored. */
void watermark_hold(struct op *op, int64_t limit, int64_t extra_ms);
/* Before the first row: it emits nothing until it is finished, so no row is late. */
void watermark_await_end(struct op *op);
/* Emits the buffered rows and closes all windows that follow it, but leaves the watermark where it is. */
void watermark_drain(struct op *op);

/* Of a join of streams, until it is restored from a snapshot: time expires no row. Those that it has by then
 * still find partners, but are not emitted without one. */
void join_freeze(struct op *op);
/* At the end of a rebuild: emits the rows that wait only because the time bound has grown. */
void join_meet_predecessor(struct op *op);

/* When the row arrived that has waited longest; TIME_NEVER: none waits. */
int64_t watermark_oldest_arrival(struct op *op);
/* The highest event time of any row so far, tables aside; INT64_MIN: there was none. */
int64_t watermark_latest(const struct op *op);

/* NULL: `op` is no watermark, or has fewer sides. */
const struct watermark_side *watermark_side_at(const struct op *op, unsigned side);

/* For tasks that have some keys each, and must have the same watermark. No side may have `idle_ms`.
 *
 * The event time of the first of these rows; INT64_MIN: it would be rejected. Changes no state. */
int64_t watermark_time_of(const struct op *op, unsigned side, const struct rows *rows);
/* Another task got a row of this time from flow.shard: the watermark moves as if it had come here. */
void watermark_observe(struct op *op, unsigned side, int64_t arrival, int64_t time);

/* Before the first row: gives the watermark among the operators of a plan its followers, and returns
 * it. NULL: there is none, or the arena has failed. It must be finished before the others. */
struct op *watermark_connect(struct arena *arena, struct op *const *operators, size_t count);

struct delay_options {
    const struct type *types;
    size_t width;
    struct expression *time;
    int64_t plus_ms, longest_ms;
};
/* Holds each row until `time` + plus_ms, which is 0 to `longest_ms` after its ROWTIME and replaces it.
 * So rows come in the order of `time`, and still follow the watermark. */
struct op *delay_new(struct arena *arena, const struct delay_options *options);

/* As given to slide_new(). */
struct peers_options {
    const struct type *types; /* of the `width` columns of its input, and its `count` results */
    size_t width, count;
    const struct slide_window *windows;
    const struct aggregate *aggregates;
};
/* Follows a sliding window. A RANGE includes a row's peers: all rows of its key and time. So this holds
 * each row until its time has passed, and gives it the results of its last peer for the aggregates with
 * `has_peers`. Stragglers pass at once. */
struct op *peers_new(struct arena *arena, const struct peers_options *options);

/* ---- windows ---- */

/* Both emit [time, key, keys…, aggregates…]; the time is the end of the window. All `keys` are
 * TERM_KEY; there may be none. */

enum { HOP_OVERLAP_MAX = 10000 }; /* size_ms / slide_ms */
struct hop_window {
    /* Windows of `size_ms` start at offset_ms + n * slide_ms; the slide is at most the size. */
    int64_t size_ms, slide_ms, offset_ms;
    /* Instead they start at offset_ms + n * size_ms, and one ends after each `slide_ms`, which
     * divides `size_ms`. */
    bool cumulates;
};
struct op *hop_new(struct arena *arena, const struct terms *keys, const struct hop_window *window,
                   const struct aggregate *aggregates, size_t count);

/* A session ends `gap_ms` after its last row. A row at exactly that time still extends it. */
struct op *session_new(struct arena *arena, const struct terms *keys, int64_t gap_ms,
                       const struct aggregate *aggregates, size_t count);
/* Of the open sessions or stagger windows; TIME_NEVER: there is none. It reads all of them. */
int64_t session_oldest_start(struct op *op);
/* With op.skips_held_rows: emits the open windows at the time of its last row. */
void stagger_close_all(struct op *op);
/* Of its windows, in milliseconds; 0: it is no stagger window. */
int64_t stagger_length(const struct op *op);

/* ---- results that are updated ---- */

/* A retraction is a row that withdraws an equal, earlier one; a BOOLEAN column marks it. An operator
 * that retracts emits the changes that one row causes as a batch of their own. */
struct changes {
    struct expression *retracted; /* that column of the input; NULL: it has no retractions */
    bool retracts;                /* a result is retracted before it is replaced */
    size_t event_time;            /* the input's column for flow.change_time; 0: none */
};

/* GROUP BY without a window. Emits [time, key, keys…, aggregates…, is_retraction] whenever a
 * group's result changes. With `retracted`, all aggregates must be aggregate_can_retract(). */
struct op *totals_new(struct arena *arena, const struct terms *keys,
                      const struct aggregate *aggregates, size_t count, struct changes changes);
bool aggregate_can_retract(const struct aggregate *aggregate);

enum ranking { RANKING_ROW_NUMBER, RANKING_RANK, RANKING_DENSE_RANK };

struct top_options {
    const struct type *types;
    size_t width;
    struct expression **keys;
    size_t key_count;
    const struct sort_term *terms; /* none: the order of arrival */
    size_t term_count;
    int64_t limit;      /* the highest rank that is emitted; at least 1 */
    bool prefers_later; /* among equal rows */
    /* With a window: the top rows of each key are emitted when it ends, in the order of the keys. */
    const struct terms *window;
    enum ranking ranking;
    /* Without: a row is emitted when it enters the top, with the time of the row that caused it. */
    bool shows_rank;  /* and again when its rank changes; else the rank is NULL */
    bool is_updating; /* a later row may replace it */
    bool keeps_rows;  /* with a window: rows keep their times and partition keys */
    bool is_final;    /* rows come in the order of their ranks: a straggler must displace none */
    struct changes changes;
    const struct table_options *table; /* whose latest rows it emits; NULL: it is another top */
};
/* The top rows of each key. Emits [the input's columns…, BIGINT rank, is_retraction]. */
struct op *top_new(struct arena *arena, const struct top_options *options);

/* The first `count` rows after `offset` others. `ends_flow`: after them it sets flow.is_complete. */
struct op *limit_new(struct arena *arena, size_t width, int64_t offset, int64_t count,
                     bool ends_flow);
