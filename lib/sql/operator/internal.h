/* What operators share. Private to lib/sql/operator. */
#pragma once

#include "base/check.h"
#include "base/list.h"
#include "lib/sql/operator/expiry.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/map.h"
#include "lib/sql/operator/split.h"
#include "lib/sql/operator/spool.h"

enum { PROJECT_COLUMNS_MAX = 1024 };

/* Whether its state outside of maps may have that size. If not, it must move some to a map. */
bool operator_may_take(const struct op *op, size_t bytes);
/* Fails the flow with the pager's error, or as out of memory. */
void operator_fail_storage(struct op *op);
/* Counts the bytes of its state outside of maps; fails the flow beyond the limit. */
void operator_count(struct op *op, size_t bytes);

/* Whether further rows would be pushed in vain. */
static inline bool flow_is_halted(const struct flow *flow)
{
    return flow->failed || (flow->dry_run && flow->dry_run->excess != FAULT_NONE);
}

/* The rows at which the condition is true; NULL: all. Reports those that fail. */
struct rows operator_choose(struct op *op, struct expression *condition, const struct batch *batch,
                            uint16_t *selection);

/* The two halves of operator_push(): the rows that pass `where`; and some of those. */
struct rows operator_filter(struct op *op, const struct batch *batch, uint16_t *selection);
void operator_take(struct op *op, unsigned side, const struct rows *rows);

/* Reports the rows that failed, and forgets them: the places of the others. */
size_t operator_settle(struct op *op, const struct rows *rows, uint16_t *selection);

/* The same, as rows. */
static inline struct rows operator_good_rows(struct op *op, const struct rows *rows,
                                             uint16_t *selection)
{
    struct rows good = *rows;
    if (op->faults.count > 0) {
        good.count = operator_settle(op, rows, selection);
        good.selection = selection;
    }
    return good;
}

static inline bool column_is_true(const struct column *column, size_t row)
{
    return !column->nulls[row] && column->cells[row].integer != 0;
}

static inline bool time_is_due(int64_t time, int64_t now)
{
    return time <= now && time != TIME_NEVER;
}

static inline int64_t time_earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* A result that the present straggler belongs to has been emitted. It becomes one LATE_ROW, however
 * many operators say so. */
static inline void operator_note_late(struct op *op)
{
    op->flow->straggler.is_late = true;
}

/* For a kind that is a clock. What it emits is no straggler of the clock before it, so it sets that
 * one aside, and puts it back into flow.straggler when it has handled the rows. */
struct straggler clock_enter(struct op *clock);
void clock_reject(struct op *clock, struct straggler *outer, const struct flow_fault *fault);
/* Sets `fault`, unless it is set, if `time` is more than `ahead_ms` after its row's arrival. 0: never. */
void clock_check(struct flow_fault *fault, int64_t time, int64_t ahead_ms);
/* Emits the first row of the batch, as a straggler if it is before `now`. False: it is late. */
bool clock_emit(struct op *clock, struct batch *row, int64_t now);

/* `time` is NULL in this row. */
void operator_report_no_time(struct op *op, const struct expression *time,
                             const struct batch *batch, size_t row);

void operator_emit(struct op *op, const struct batch *batch);

/* For `since` of a kind with `next_time`, which it returns: rows that it holds may come with an
 * earlier time than its input has. */
int64_t operator_holds_back(struct op *op, struct progress *progress);

/* ---- entries found by a key ---- */

/* Dense and in the order in which they were added; they move when one is added. */
struct keyed {
    size_t key_count, payload; /* bytes behind the key */
    struct type *types;
    size_t stride, count, capacity;
    uint8_t *entries;
    uint64_t *index; /* of a slot 0: free */
    size_t index_size;
    struct column *row; /* for keyed_add_cells() */
    const struct column **row_columns;
    struct arena texts; /* of keys */
    bool failed;        /* out of memory */
};

bool keyed_init(struct keyed *keyed, struct arena *arena, struct expression *const *keys,
                size_t key_count, size_t payload);
void keyed_release(struct keyed *keyed);
void keyed_clear(struct keyed *keyed);

/* Adds a value to a hash of base/hash.h. */
uint64_t hash_cell(uint64_t hash, struct type type, union cell cell);
uint64_t keyed_hash(const struct keyed *keyed, const struct column *const *columns, size_t row);

/* The hashes of all rows, by their places; what will be looked at is asked of memory already. */
void keyed_hash_all(const struct keyed *keyed, const struct column *const *columns,
                    const struct rows *rows, uint64_t *out);
/* The same for an entry, some rows before it is used. */
void keyed_fetch(const struct keyed *keyed, uint64_t hash);
enum { FETCH_AHEAD = 8 };
/* The payload that is most likely the key's; NULL: it has none. To fetch what that points to. */
const void *keyed_guess(const struct keyed *keyed, uint64_t hash);

/* The entry of the key in that row, made when there is none (zeroed). SIZE_MAX: out of memory. */
size_t keyed_add(struct keyed *keyed, const struct column *const *columns, size_t row,
                 uint64_t hash, bool *out_is_new);
/* The payload of a new key. NULL: out of memory. */
void *keyed_add_cells(struct keyed *keyed, union cell *cells, uint8_t *nulls);
/* SIZE_MAX: there is none. */
size_t keyed_find(const struct keyed *keyed, const struct column *const *columns, size_t row,
                  uint64_t hash);

union cell *keyed_cells(const struct keyed *keyed, size_t entry);
uint8_t *keyed_nulls(const struct keyed *keyed, size_t entry);
void *keyed_payload(const struct keyed *keyed, size_t entry);

/* Keeps the entries for which `keep` says so, in order. */
void keyed_sweep(struct keyed *keyed, bool (*keep)(void *payload, void *context), void *context);

size_t keyed_bytes(const struct keyed *keyed);
/* When so many more were added. */
size_t keyed_bytes_with(const struct keyed *keyed, size_t more);

/* ---- aggregates ---- */

/* Of one aggregate in one group. */
struct state {
    int64_t count;
    union cell value; /* sum, mean, or the chosen one */
    double rest;      /* compensation of the sum, how often a whole one wrapped, or squares */
};

/* Keeps a copy of text in `texts`; NULL: it stays borrowed. */
void aggregate_add(const struct aggregate *aggregate, struct state *state, union cell cell,
                   bool is_null, struct arena *texts);
/* False: NULL. A sum that does not fit is a fault. */
bool aggregate_result(const struct aggregate *aggregate, const struct state *state, union cell *out,
                      enum fault *fault);
/* Whether adding rounds, so that it cannot be undone: VAR, STDDEV, and SUM and AVG of DOUBLE. */
bool aggregate_rounds(const struct aggregate *aggregate);
/* The opposite of adding; COUNT, SUM and AVG. One that rounds may keep an error. */
void aggregate_remove(const struct aggregate *aggregate, struct state *state, union cell cell,
                      bool is_null);
/* Of aggregates that round: a state without its count, in the room of a cell. */
union cell aggregate_pack(const struct state *state);
/* Of aggregates that round: the state of `count` packed rows and the later ones of `rest`. */
struct state aggregate_merge(const struct aggregate *aggregate, union cell packed, int64_t count,
                             const struct state *rest);
/* Adds the state of later rows; not for DISTINCT, percentiles or LISTAGG. Text stays borrowed. */
void aggregate_combine(const struct aggregate *aggregate, struct state *state,
                       const struct state *later);
bool state_has_text(const struct aggregate *aggregate, const struct state *state);
void state_encode(struct encoder *out, const struct aggregate *aggregate,
                  const struct state *state);
void state_decode(struct reader *in, const struct aggregate *aggregate, struct state *out);

/* ---- windows that end together ---- */

/* The terms of GROUP BY or ORDER BY that end a window, and when the open one does. */
struct edge {
    const struct terms *terms;
    bool is_open;
    bool is_timed;      /* some term is */
    bool is_rising;     /* likewise */
    int64_t end;        /* TIME_NEVER: not by time */
    int64_t last;       /* time of the last row; the operator sets it */
    int64_t before;     /* of the last row before the open window; INT64_MIN: there was none */
    int64_t opened;     /* time of the open window's first row */
    int64_t earlier;    /* `before` of the first window that ended at that time */
    int64_t fell;       /* when a rising term last did; it is not saved */
    union cell *values; /* of rising terms */
    uint8_t *nulls;
    struct batch *probe;
    struct arena texts;
};
bool edge_init(struct edge *edge, struct arena *arena, const struct terms *terms);
void edge_release(struct edge *edge);
/* Whether the row belongs to another window than the open one. */
bool edge_is_crossed(const struct edge *edge, const struct column *const *terms, int64_t time,
                     size_t row);
/* Whether the row is a straggler whose window has closed; if so, it is noted as late. */
bool edge_rejects(struct edge *edge, struct op *op, const struct column *const *terms, int64_t time,
                  size_t row);
/* How long the windows around that time are; 0: time does not end them. */
int64_t edge_reach(struct edge *edge, int64_t time);
int64_t edge_first_end(struct edge *edge);           /* see operator_kind.first_end */
int64_t edge_start(struct edge *edge, int64_t time); /* see operator_kind.oldest_start */
/* As operator_since(), for the open window. */
int64_t edge_since(struct edge *edge);
unsigned edge_compare(const struct edge *edge, const struct edge *old); /* see operator_kind */
/* Closes the window, since rows have come to `now` or, with TIME_NEVER, ended. Returns the time of
 * its results. */
int64_t edge_close(struct edge *edge, int64_t now);
/* A rebuild leaves out a row, since it is not of the old plan's open window. */
void edge_skip(struct edge *edge, int64_t time);
/* The row opens a window. */
void edge_open(struct edge *edge, const struct column *const *terms, int64_t time, size_t row);

/* The row belongs to the open window, or opens one. */
static inline void edge_enter(struct edge *edge, const struct column *const *terms, int64_t time,
                              size_t row)
{
    if (!edge->is_open) {
        edge_open(edge, terms, time, row);
    }
    edge->last = time;
}
void edge_persist(struct edge *edge, struct archive *archive);
/* For operator_kind.split. False: they have different windows open. */
bool edge_merge(struct edge *edge, const struct edge *from);
bool terms_are_timed(const struct terms *terms);

/* ---- keys ---- */

void expressions_run(struct expression *const *list, size_t count, const struct rows *rows,
                     const struct column **out);
void keys_encode(struct encoder *out, struct expression *const *list, size_t count,
                 const struct column *const *values, size_t row);
void sort_terms_run(const struct sort_term *terms, size_t count, const struct rows *rows,
                    const struct column **out);
void sort_terms_encode(struct encoder *out, const struct sort_term *terms, size_t count,
                       const struct column *const *values, size_t row);

/* Appends a value to the partition key of a result, which starts as {NULL, 0}. */
struct bytes partition_key_add(struct arena *arena, struct bytes key, struct type type,
                               union cell value);

/* For operator_kind.partition: the marked column whose value the expression has; 0: none. */
size_t partition_source(const struct expression *e, const bool *marked);

/* Add to op.layout what the encoding of its state depends on. */
void layout_add_types(struct op *op, const struct type *types, size_t count);
void layout_add_expressions(struct op *op, struct expression *const *list, size_t count);
void layout_add_aggregates(struct op *op, const struct aggregate *aggregates, size_t count);

enum { GROUP_TERMS_MAX = 64, AGGREGATES_MAX = 256 };

/* Of a kind of which only values depend on records of any age. */
int64_t reach_of_values(struct op *op, int64_t time);
/* Of a kind whose state needs all of its input. */
int64_t since_the_start(struct op *op, struct progress *progress);
/* Of a kind whose rows are all due at the end of time. */
void finish_by_time(struct op *op);

/* ---- output ---- */

/* Rows given one by one: emitted when the batch is full, and by output_flush(). */
static inline void output_next(struct op *op, struct batch *out)
{
    if (++out->count == BATCH_ROWS) {
        operator_emit(op, out);
        out->count = 0;
    }
}
static inline void output_flush(struct op *op, struct batch *out)
{
    if (out->count > 0) {
        operator_emit(op, out);
        out->count = 0;
    }
}
/* Also frees the rows' text. */
void output_flush_texts(struct op *op, struct batch *out, struct arena *texts);

/* Emits rows that were encoded with row_encode(). */
struct outlet {
    struct op *op;
    const struct type *types;
    size_t width;
    struct batch *batch;
    struct arena texts;
};
/* The batch has `extra` further columns, which the caller fills before it adds a row. */
bool outlet_init(struct outlet *outlet, struct op *op, struct arena *arena,
                 const struct type *types, size_t width, size_t extra);
void outlet_release(struct outlet *outlet);
void outlet_add(struct outlet *outlet, struct bytes row, int64_t time);
void outlet_flush(struct outlet *outlet);
