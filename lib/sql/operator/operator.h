/* Operators: rows of streams go in, rows come out, in the order of their times.
 *
 * An operator gives its results to the next one within the call that caused them. It is told two
 * things: rows, and that time has come to a moment, so that all rows before it are there. Nothing
 * else decides what it gives: no clock, no random, no order of a hash table. Pure; all operators of
 * an application belong to one thread. */
#pragma once

#include "lib/sql/operator/expression.h"
#include "lib/sql/value/rules.h"

#define TIME_NEVER INT64_MAX

struct archive;
struct expiry;
struct lineage;
struct map;
struct op;
struct pager;
struct recoding;
struct scratch;
struct split;
struct spool;
struct table_entry;
struct table_options;

/* Of what depends on records of any age (docs/using/sql.md), so much is read again
 * without a snapshot: where the number of rows depends on it, and where only their values do. */
#define REACH_OF_ROWS_MS   MS_DAY
#define REACH_OF_VALUES_MS MS_HOUR

/* How far an event time may be ahead of its row's arrival, unless the text says otherwise. */
#define CLOCK_SKEW_MS (30 * MS_SECOND)

/* A row that failed, for the error stream. */
struct flow_fault {
    const struct op *at;
    const struct expression *where; /* NULL: no expression's fault */
    enum fault fault;
    const struct batch *batch;
    size_t row;
    const char *text; /* what is wrong; NULL: `fault` says it */
    int64_t late_ms;  /* LATE_ROW: by how much; 0: it is not said */
    int64_t ahead_ms; /* INVALID_ARGUMENT: its time is so far in the future */
    bool lacks_time;  /* INVALID_ARGUMENT: what should be its time is NULL, or no time */
    bool is_result;   /* the row is a group's result, and no input of `at` */
};

/* For a process that runs several applications. Both may block, or fail the flow. */
struct flow_host {
    void (*on_work)(void *context); /* after some work, also in the middle of a record */
    /* Around a row that needs more than a trial's budget, and what follows from it. May nest. */
    void (*on_heavy_row)(void *context, bool begins);
    void *context;
};

/* The hash keys of a shard, by their highest 62 bits; `end` is not among them. Zeroed: all keys. */
#define SHARD_RANGE_END (INT64_C(1) << 62)
struct shard_range {
    int64_t first, end;
};

static inline bool shard_range_equal(struct shard_range a, struct shard_range b)
{
    return a.first == b.first && a.end == b.end;
}

/* A row that arrives behind the watermark is passed on at once and by itself, out of the order of
 * time. Each operator decides whether it comes too late. */
struct straggler {
    bool is_passing; /* all rows that are pushed now come from it */
    bool is_late;
    int64_t watermark;
};

/* What the operators of an application share. */
struct flow {
    enum sql_rules rules;         /* of its plan */
    bool skips_overflows;         /* a row that would overflow a sum is left out */
    const struct flow_host *host; /* NULL: none */
    uint64_t steps;               /* since host.on_work */
    size_t texts;                 /* bytes that operators hold while the next ones run */
    size_t used, limit;           /* bytes of state: outside of the pager, and in all */
    struct pager *pager;
    struct scratch *scratch; /* for windows that need more; NULL: they fail */
    bool failed;             /* it cannot go on, because of `reason` */
    char reason[256];
    bool is_complete;      /* a LIMIT was reached: no further row will be emitted */
    bool has_late_rows;    /* since the task started */
    uint32_t clock_resets; /* as in plan_given */
    bool has_runs;         /* see operator_takes_runs() */
    int64_t now; /* where rows come one by one: the time of arrival that is being handled */
    struct shard_range shard; /* and where the record is from */
    struct straggler straggler;
    /* The rows that are pushed now have records that an op.predecessor still held. */
    bool is_overdue;
    int64_t drained_ms; /* the latest op.drained_ms */
    int64_t held_since; /* arrival of the row that the watermark pushes, if before that; else 0 */
    /* The event time of the row that causes the retractions which are pushed now; NULL: unknown. */
    const union cell *change_time;
    /* Set while rows are pushed only to count their steps: they reach no state and no output. */
    struct budget *dry_run;
    void (*fault)(void *context, const struct flow_fault *fault);
    /* Rows that arrive at a stream which somebody outside wants. */
    void (*output)(void *context, size_t stream, const struct batch *batch);
    void *context;
};
void flow_fail(struct flow *flow, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* How far the rows are that pass some place: those so far had at most the time `high`, and those to
 * come have at least `low`. INT64_MIN: no row has come, and any time may. */
struct progress {
    int64_t low, high;
};

/* `time` less `ms`, where INT64_MIN stays what it is. */
static inline int64_t time_before(int64_t time, int64_t ms)
{
    return time < INT64_MIN + ms ? INT64_MIN : time - ms;
}

enum { PARTITION_COLUMNS = 4096 }; /* the size of the arrays of operator_kind.partition */

typedef void reader_fn(struct op *reader, unsigned side, void *context);

typedef void table_entry_fn(void *context, const struct table_entry *entry);

/* Bits for how the rows that a rebuilt operator holds may differ from those that the old plan's holds. */
enum mismatch {
    MISMATCH_CLOSED = 1,   /* it has emitted some that the old one holds */
    MISMATCH_REOPENED = 2, /* it holds some that the old one has emitted */
    MISMATCH_PAIRED = 4,   /* it has paired some that wait for a partner in the old one */
    /* The state does not show it, but it is possible if this one has got fewer rows, or more: */
    MISMATCH_IF_FEWER = 8,
    MISMATCH_IF_MORE = 16,
};

struct operator_kind {
    const char *name;      /* part of the layout of snapshots */
    bool takes_any_order;  /* what a row gives depends on no other row */
    bool is_row_by_row;    /* and is at most one row, of the same time */
    bool takes_stragglers; /* although it holds rows back; the other kinds must take them */
    /* It emits the rows of one millisecond in the next. So it is told that time before the others, whose
     * results would overtake them, unless op.follows_holder. */
    bool is_told_first;
    bool is_clock; /* the rows that it gives do not follow the clock of those that it gets */
    /* Runs all its expressions, then operator_settle(), and only then changes its state: the rows of
     * a void trial come again. */
    void (*rows)(struct op *op, unsigned side, const struct rows *rows);
    void (*time)(struct op *op, int64_t now); /* NULL: it holds nothing back */
    int64_t (*next_time)(struct op *op);      /* when `time` would give rows by itself */
    void (*finish)(struct op *op);            /* the input has ended: what no time would end */
    /* How long before `time` rows begin to matter for what comes later; NULL: not at all. */
    int64_t (*reach)(struct op *op, int64_t time);
    /* The end of a window near time 0, which shows their offset; NULL or 0: they have no fixed ends. */
    int64_t (*first_end)(struct op *op);
    /* The start of the oldest window that has `time`; NULL: its windows have no fixed starts. */
    int64_t (*oldest_start)(struct op *op, int64_t time);
    /* As operator_since(); NULL: it follows from `reach` and `next_time`. */
    int64_t (*since)(struct op *op, struct progress *progress);
    /* Those that get its rows, other than `next`; NULL: none. */
    void (*readers)(struct op *op, reader_fn *visit, void *context);
    /* Whether its input may be spread over tasks by a value: rows with different values never affect
     * each other, and `reach` rebuilds its state exactly. `in` marks the columns of each side that are
     * this value (COLUMN_KEY: that contain it); it marks those of its output in `out`, which is zeroed.
     * NULL: it may not. */
    bool (*partition)(const struct op *op, const bool *const in[2], bool *out);
    /* With `partition` and state: adds what split.h keeps of that of `from`, which is this operator in another
     * task. Afterwards `from` is unusable, and this one can only get more such state, or be saved. */
    void (*split)(struct op *op, struct op *from, const struct split *split);
    void (*prepare)(struct op *op); /* completes its maps for a snapshot; NULL: they always are */
    /* Saves or restores its state outside of maps and spools. NULL only with takes_any_order. */
    void (*persist)(struct op *op, struct archive *archive);
    /* See lineage.h. NULL: no update keeps its state, nor that of the operators behind it. */
    void (*describe)(struct op *op, struct lineage *l);
    /* Rewrites the rows of lineage_store(). Afterwards it can only be saved. NULL: it cannot. */
    void (*recode)(struct op *op, const struct recoding *sides);
    /* Gives its groups the aggregates of `heir`, which has the same keys. `places` has, for each of those,
     * its own that continues, or SIZE_MAX for the state in `heir`. Afterwards it can only be saved. */
    void (*carry)(struct op *op, struct op *heir, const size_t *places);
    /* If its results are updated: emits the current ones, in the order of their keys. */
    void (*restate)(struct op *op, int64_t time);
    /* With op.held: lists the table's rows by key and time; adds one that it lacks, as the context. */
    void (*each_entry)(struct op *op, table_entry_fn *visit, void *context);
    table_entry_fn *adopt;
    /* Of a clock that holds rows: advances it to at least this event time. */
    void (*advance)(struct op *op, int64_t time);
    /* Bits of enum mismatch, against one of its kind that has had the same records. NULL: `next_time` or,
     * for a clock, `since` says what it holds. */
    unsigned (*compare)(struct op *op, struct op *old);
    void (*release)(struct op *op);
};

/* Identifies a part of a SELECT. */
enum { OP_SUM_TABLES = 32 };
struct op_sum {
    uint32_t text;   /* checksum of what is written */
    uint32_t tables; /* the reference tables that it reads, as bits by their index in the plan */
};

struct op {
    const struct operator_kind *kind;
    struct flow *flow;
    const char *pump; /* for messages and the error stream */
    uint32_t line;    /* in the SQL text */
    struct op *next;
    unsigned side;            /* of `next` */
    struct expression *where; /* rows where it is not true are left out; NULL: none */
    bool own_time;            /* its rows have times of their own: only they make time go on */
    bool follows_watermark;   /* with own_time: the watermark makes its time go on, too */
    bool gets_stragglers;     /* else one that reaches it is late */
    bool has_state;           /* it, or one that gives it rows, does not take any order */
    bool sets_time;           /* the rows that it gives have times of their own */
    bool is_open_ended;       /* what it keeps may be of any age: only operator_since() knows */
    bool has_moving_ends;     /* with other rows, its windows would end at other times */
    bool awaits_partners;     /* an outer join with a time bound */
    bool waits_for_time;      /* once it was told a time, rows of that time make it give none */
    bool follows_holder; /* some operator before it emits rows by time, and is not told first */
    /* Of AS ROWTIME or WITHIN: */
    bool expects_past;    /* its times are not meant to be ahead of arrival */
    int64_t ahead_ms;     /* how far they may be; 0: any */
    bool is_second_clock; /* its rows have an event time already, on which its own does not rest */
    /* The planner's, of a stream: */
    bool has_row_times;       /* not all of its rows have the end of a window as their time */
    const struct op *clock;   /* who set the times of its rows; NULL: they are times of arrival */
    const struct op *leader;  /* the clock whose stragglers it may get; NULL: none */
    struct op *next_follower; /* links a clock, and those that it leads which have `next_time` */
    /* The planner's, to compare two texts; checksums of what is written: */
    uint32_t time_sum; /* the time that it sets, or what ends its windows if `reach` does not say */
    struct op_sum filter;     /* what decides which rows pass: joins, WHERE, HAVING */
    struct op_sum columns;    /* what the projection of a SELECT computes */
    bool gives_window_starts; /* the time that it sets is that of its GROUP BY */
    bool is_union;            /* its SELECT has another one beside it */
    size_t number;            /* its index in a finished plan */
    const struct type *types; /* of the rows that come in, for the error stream; NULL: unknown */
    size_t width;
    size_t retraction; /* the column that marks retractions among them; 0: none */
    const bool *shown; /* which of them the error stream shows; NULL: all */
    size_t rows_in, rows_out;
    int64_t first_ms; /* of a window, once `rows_in` counts a row: the time of the first */
    /* Of what handles the rows: */
    struct arena texts; /* of the present batch */
    struct arena condition_texts;
    struct faults faults;
    size_t bytes; /* as it was last counted */
    struct map *maps;
    struct spool *spools;
    struct expiry *expiries;
    bool refeeds, restates; /* is yet to, after an update: see plan/diff.h */
    uint32_t layout;        /* checksum of the types in its state */
    /* Of a table that changes (table.h); each may be NULL: */
    const struct table_options *held; /* its state is that table */
    struct op *table;                 /* or it reads the state of this one */
    struct map *inherited;            /* the rows of table_inherit(); owned */
    /* While an update rebuilds it: the old plan's operator of the same kind, with its last state, and
     * the time that this had reached. Results that it had closed are not opened again. NULL: none. */
    struct op *predecessor;
    int64_t predecessor_ms;
    /* Whichever rows it gets, a clock ends at predecessor_ms, and open windows stay open. */
    bool meets_predecessor;
    bool skips_closed_rows; /* those of the windows that the predecessor has closed */
    bool skips_held_rows; /* the others instead; no stagger window then ends after predecessor_ms */
    /* In a rebuild, it ignores rows from this event time on, which would close a window that the old plan
     * holds. That plan has rejected them. 0: none. */
    int64_t open_until_ms;
    bool has_yielded; /* for these reasons, it has ignored a row or moved the end of a window */
    /* It ignores the rows that the watermark has held since before this time, because an update has
     * drained them for its outputs. 0: none. */
    int64_t drained_ms;
    bool awaits_start; /* it ignores its rows, which are read only to fill the windows of others */
    int64_t whole_ms; /* a session that begins earlier may lack rows, and is not emitted; 0: none */
};

/* How far time has come when it gets a row of this time. Unlike the times of rows, it never falls. */
static inline int64_t operator_clock(const struct op *op, int64_t time)
{
    const struct straggler *straggler = &op->flow->straggler;
    return straggler->is_passing && straggler->watermark > time ? straggler->watermark : time;
}

/* Operators are allocated in the plan's arena. NULL from any *_new(): it has failed. */

/* The rows, which need not outlive the call. */
void operator_push(struct op *op, unsigned side, const struct batch *batch);
void operator_time(struct op *op, int64_t now);
int64_t operator_next_time(struct op *op);
void operator_finish(struct op *op);
int64_t operator_reach(struct op *op, int64_t time);
/* No earlier row matters for what it emits after `time`. At 9:00, that is midnight for the window of a day. */
int64_t operator_oldest_start(struct op *op, int64_t time);
/* A time T such that its state is rebuilt by its input from the first row of T or later on, whatever
 * earlier rows lack or are added. INT64_MIN: it needs all; TIME_NEVER: none. `progress` is that of its
 * input, and becomes that of its output. Only between two records. */
int64_t operator_since(struct op *op, struct progress *progress);
/* Whether no window ends its state, as with totals, tables and joins without a bound. */
bool operator_is_endless(const struct op *op);
void operator_release(struct op *op);
/* Calls `visit` with each operator that gets its rows. */
void operator_each_reader(struct op *op, void (*visit)(struct op *reader, void *context),
                          void *context);
/* The same, with the side at which it gets them. */
void operator_each_edge(struct op *op, reader_fn *visit, void *context);
/* The first one with state that its rows reach before any stream; NULL: none. */
struct op *operator_next_with_state(const struct op *op);
/* Saves its state, or restores that of a new operator. Only between two records. */
void operator_persist(struct op *op, struct archive *archive);
/* State of the side's rows expires after so much arrival time; 0: never. False: it has none that could. */
bool operator_set_ttl(struct op *op, unsigned side, int64_t ttl_ms);
/* Emits its current results at the arrival time flow.now. */
void operator_restate(struct op *op);
/* Extends a checksum that is equal for plans whose states are encoded alike. */
uint32_t operator_layout(const struct op *op, uint32_t checksum);
/* Where ways meet, the order of rows must not depend on where batches end. True: the rows of an input
 * that have the same time may still come together, as a run, since the ways part only where each row
 * stands for one record. If that holds for all inputs, set flow.has_runs. `watermark` may be NULL. */
bool operator_takes_runs(struct op *input, const struct op *watermark);
/* Sets has_state, and passes it on to all that get its rows. */
void operator_find_state(struct op *op);

/* ---- the kinds ---- */

/* Computes columns; the first two are the row's time and key. `retimed`: the time was set by the
 * query; rows that go back are late. */
struct op *project_new(struct arena *arena, struct expression *const *columns, size_t count,
                       bool retimed);

/* An in-application stream: gives its rows to all that read it, and to flow.output if `index` is
 * not SIZE_MAX. */
struct op *stream_op_new(struct arena *arena, size_t index);
bool stream_op_subscribe(struct arena *arena, struct op *stream, struct op *reader, unsigned side);
void stream_op_export(struct op *op, size_t index);
/* Rows in which the column `time` is NULL become errors. Needs op.width. False: out of memory. */
bool stream_op_require_time(struct arena *arena, struct op *op, const struct expression *time);

/* The numbers are part of the layout of snapshots. */
enum aggregate_kind {
    AGGREGATE_COUNT_ALL,
    AGGREGATE_COUNT,
    AGGREGATE_SUM,
    AGGREGATE_AVG,
    AGGREGATE_MIN,
    AGGREGATE_MAX,
    AGGREGATE_VAR_POP,
    AGGREGATE_VAR_SAMP,
    AGGREGATE_STDDEV_POP,
    AGGREGATE_STDDEV_SAMP,
    AGGREGATE_FIRST,
    AGGREGATE_LAST,
    /* not over sliding windows of a bounded extent: */
    AGGREGATE_PERCENTILE_CONT, /* of DOUBLE */
    AGGREGATE_PERCENTILE_DISC, /* of DOUBLE */
    AGGREGATE_LISTAGG,         /* of text */
    /* only over sliding windows: */
    AGGREGATE_NTH,
    AGGREGATE_LAG,
    AGGREGATE_EXP_AVG,
};
struct aggregate {
    enum aggregate_kind kind;
    struct expression *argument; /* NULL: COUNT(*) */
    struct type type;            /* of the result */
    bool distinct, ignores_nulls;
    bool has_peers;               /* of sliding ones: see peers_new() */
    size_t window;                /* of sliding ones: which */
    int64_t parameter;            /* NTH, LAG: n; EXP_AVG: half-life in ms */
    struct expression *otherwise; /* LAG: where there is no such row */
    double fraction;              /* percentiles: 0 to 1 */
    struct bytes separator;       /* LISTAGG */
};

/* How a term of GROUP BY or ORDER BY ends a window. */
enum term {
    TERM_KEY,    /* not at all */
    TERM_TIMED,  /* depends on ROWTIME only and never falls: its end can be computed */
    TERM_RISING, /* the author says that it rises: ends when another value comes */
};
struct terms {
    size_t count;
    struct expression **list;
    struct expression **probes; /* the timed ones again: they are run on times to come */
    enum term *kinds;
    bool keeps_time; /* the only timed term is ROWTIME itself: results keep it */
    /* The rows are results of windows, and those at a window's end belong to it: so it is over a
     * millisecond later than the time of its own results. */
    bool includes_end;
};

/* GROUP BY. Gives [time, key, terms…, aggregates…]; the time is the end of the window. If no term
 * ends windows, the input's end does. Without terms it then gives a row even if it got none. */
struct op *group_new(struct arena *arena, const struct terms *terms,
                     const struct aggregate *aggregates, size_t count);
/* WINDOWED BY STAGGER: a window for each key, from its first row on. The same columns. */
struct op *stagger_new(struct arena *arena, const struct terms *keys, int64_t length_ms,
                       const struct aggregate *aggregates, size_t count);

/* Sliding windows. Gives the columns of its input and one for each aggregate, a row for each row. */
struct slide_window {
    bool is_rows;
    /* Ms or rows before the present one. TIME_NEVER: all, with the aggregates of GROUP BY. */
    int64_t extent;
    struct expression **keys;
    size_t key_count;
};
struct op *slide_new(struct arena *arena, size_t width, const struct slide_window *windows,
                     size_t window_count, const struct aggregate *aggregates, size_t count);

/* A pair meets further rows only while each of its parts is in its own window. */
struct join_part {
    const struct join_part *next;
    size_t time_column;
    int64_t extent_ms;
};

/* Joins. Both give [time, key, all columns of the left side, all of the right]; sides are 0 and 1.
 * Keys are pairs of expressions that must be equal; `on` is over the joined columns, NULL: true. */
struct join_side {
    size_t width;
    const struct type *types; /* of its columns */
    int64_t extent_ms;        /* of its window; 0: the present time only; TIME_NEVER: no end */
    struct expression **keys;
    bool keeps;                    /* rows without a partner come with NULLs */
    const struct join_part *parts; /* of a side that is a join of windows itself; NULL: none */
};
struct op *join_new(struct arena *arena, const struct join_side sides[2], size_t key_count,
                    struct expression *on);

/* In front of a join whose sides have different clocks: holds each row until the other side has come
 * to its time, and gives it to the same side of `next`. */
struct op *align_new(struct arena *arena, const struct join_side sides[2]);

/* A reference table. Rows are added before the first push. */
struct reference;
struct reference *reference_new(struct arena *arena, const struct type *types, size_t width);
bool reference_add(struct reference *table, const struct batch *rows); /* false: out of memory */
void reference_release(struct reference *table);
struct op *lookup_new(struct arena *arena, struct reference *table, const struct join_side *left,
                      struct expression **table_keys, size_t key_count, struct expression *on);

/* ORDER BY: rows are held until the first term changes. With `within_ms` that term is a time, which
 * becomes the row's: a row is held until one has come that is so much later, and is late if one has
 * come that is more than that. */
struct sort_term {
    struct expression *value;
    bool descending;
    bool is_null_least; /* else NULL is the largest value */
};
struct op *sort_new(struct arena *arena, const struct type *types, size_t width,
                    const struct terms *first, const struct sort_term *terms, size_t count,
                    int64_t within_ms);

/* DISTINCT: rows whose `columns` equal those of an earlier row of the same window are left out.
 * Without terms, a window is the rows of one time. */
struct distinct_options {
    const struct terms *window;
    const size_t *columns;
    size_t column_count;
    const struct type *types; /* of all columns */
};
struct op *distinct_new(struct arena *arena, size_t width, const struct distinct_options *options);

/* RANDOM_CUT_FOREST: adds ANOMALY_SCORE and, if it `explains`, ANOMALY_EXPLANATION. */
struct anomaly_options {
    size_t trees, sample, shingle;
    int64_t decay;
    const size_t *columns; /* that are looked at; numbers */
    const struct bytes *names;
    size_t column_count;
    const struct type *types; /* of all columns */
    bool explains;
    uint64_t seed;
};
struct op *anomaly_new(struct arena *arena, size_t width, const struct anomaly_options *options);

/* Where many of the last `window` points lie together; adds HOTSPOTS_RESULT. */
struct hotspot_options {
    size_t window, minimum;
    double radius;
    const size_t *columns;
    size_t column_count;
    const struct type *types;
};
struct op *hotspots_new(struct arena *arena, size_t width, const struct hotspot_options *options);

/* GROUP_RANK: adds the rank of each row among those of the same time. */
struct rank_options {
    size_t column;
    bool descending; /* the highest is first */
    int order; /* of the rows that come out: 0 as they came, 1 by rank, -1 from the last rank on */
    size_t most; /* rows of a time; 0: all */
    const struct type *types;
};
struct op *rank_new(struct arena *arena, size_t width, const struct rank_options *options);
