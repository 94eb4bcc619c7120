/* The rows that a sliding window keeps of each key. Private to slide.c.
 *
 * While they fit, the rings of a window are arrays in a hash table. Otherwise all of them are in a
 * map, which spills; they return when they have shrunk. The functions here hide which it is. */
#pragma once

#include "lib/sql/operator/internal.h"

/* The candidates of one MIN or MAX: numbers of rows, at the places [first, last). */
struct rank {
    uint64_t *rows;
    uint64_t first, last;
    size_t capacity; /* a power of two */
};

/* A row of a ring: its time, the cells of the arguments, and a byte for each that is NULL. All lies
 * together, because each row of the stream looks at other rings, which are in no cache. */
struct past {
    int64_t time;
    union cell cells[];
};

/* Of one sum. One that rounds has only the rows from ring.split on in `state`. */
struct sum {
    struct state state;
    int64_t older; /* rows before ring.split that are not NULL */
};

struct ring {
    uint8_t *rows;
    uint64_t first, last; /* numbers of the rows that are in */
    uint64_t split;       /* rows before it hold, for each sum that rounds, that of [row, split) */
    size_t capacity;      /* a power of two */
    int64_t last_time;
    int64_t written_ms; /* the arrival time of that row; only with a TTL */
};                      /* its sums and ranks lie behind it */

/* A window of the query. */
struct span {
    struct op *op;
    const struct slide_window *window;
    const struct expiry *expiry; /* of a window of ROWS; the owner sets it */
    const struct aggregate *aggregates;
    size_t *places;  /* of their arguments in a row; those without one have none */
    size_t *offsets; /* of their sums or ranks in a ring */
    size_t count, cells, stride;
    bool has_text;
    int64_t keys, swept; /* how many there are, and were after the last sweep */
    /* In memory: */
    struct keyed keyed;    /* the payload: struct ring */
    size_t bytes, counted; /* of rings; and of all, when the operator was last told */
    /* In the map: */
    bool is_stored;
    struct map map;
    size_t key_size;                       /* of the open ring's key, with which the map's starts */
    union cell key_cells[GROUP_TERMS_MAX]; /* the values of that key */
    uint8_t key_nulls[GROUP_TERMS_MAX];
    struct encoder name; /* the same, encoded */
    struct ring *open;
    struct past *loaded;
    uint64_t loaded_row; /* UINT64_MAX: none */
    uint64_t retry_at;   /* entries, at which memory is tried again */
};

static inline bool is_ranked(const struct aggregate *a)
{
    return a->kind == AGGREGATE_MIN || a->kind == AGGREGATE_MAX;
}

/* COUNT(*) is the size of the ring. */
static inline bool is_summed(const struct aggregate *a)
{
    return a->kind <= AGGREGATE_STDDEV_SAMP && !is_ranked(a) && a->kind != AGGREGATE_COUNT_ALL;
}

/* Of a window of time: how long rows matter. A straggler may be behind by the window's length. */
static inline int64_t span_reach(const struct span *span)
{
    return span->window->extent * (span->op->gets_stragglers ? 2 : 1);
}

/* False: the arena has failed. */
bool span_init(struct span *span, struct op *op, struct arena *arena,
               const struct slide_window *window, const struct aggregate *aggregates, size_t count);
void span_release(struct span *span);
/* Counts its memory, and moves the rings if need be. No ring is open. */
void span_settle(struct span *span);
void span_persist(struct span *span, struct archive *archive);
void span_split(struct span *span, struct span *from, const struct split *split);

/* The ring of the key in that row; one is open at a time. NULL: out of memory. */
struct ring *ring_open(struct span *span, const struct column *const *keys, size_t row,
                       uint64_t hash);
/* The time of that key's last row; INT64_MIN: it has none. No ring is open. */
int64_t ring_last_time(struct span *span, const struct column *const *keys, size_t row,
                       uint64_t hash);
static inline bool ring_has_expired(const struct span *span, const struct ring *ring)
{
    const struct expiry *expiry = span->expiry;
    int64_t limit = expiry->now - expiry->ttl_ms;
    return expiry->ttl_ms > 0 && ring->written_ms <= limit && expiry->since_ms <= limit;
}
/* From time to time it also drops the keys whose rows have all left or expired. */
void ring_close(struct span *span, struct ring *ring);

/* A new last row, to be filled and then given to ring_keep(), which copies its text. Both fail when
 * out of memory. */
struct past *ring_extend(struct span *span, struct ring *ring);
bool ring_keep(struct span *span, struct ring *ring, struct past *past);
void ring_drop_first(struct span *span, struct ring *ring);

struct past *past_load(struct span *span, uint64_t row);
/* Valid until the next use of the span. */
static inline struct past *past_at(struct span *span, const struct ring *ring, uint64_t row)
{
    if (span->is_stored) {
        return past_load(span, row);
    }
    return (struct past *)(void *)(ring->rows + (row & (ring->capacity - 1)) * span->stride);
}
/* After a change of what past_at() returned. */
void past_changed(struct span *span, const struct ring *ring, uint64_t row);

static inline uint8_t *nulls_of(const struct span *span, struct past *past)
{
    return (uint8_t *)(past->cells + span->cells);
}

/* The functions below are for the i-th aggregate, which has an argument, a sum or a rank. */

static inline union cell *cell_at(struct span *span, const struct ring *ring, uint64_t row,
                                  size_t i, bool *out_is_null)
{
    struct past *past = past_at(span, ring, row);
    *out_is_null = nulls_of(span, past)[span->places[i]];
    return &past->cells[span->places[i]];
}

static inline struct sum *sum_of(const struct span *span, struct ring *ring, size_t i)
{
    return (void *)((uint8_t *)ring + span->offsets[i]);
}

static inline struct rank *rank_of(const struct span *span, struct ring *ring, size_t i)
{
    return (void *)((uint8_t *)ring + span->offsets[i]);
}

/* The row at one end; UINT64_MAX: there is none. */
uint64_t rank_peek(struct span *span, struct ring *ring, size_t i, bool is_last);
void rank_pop(struct span *span, struct ring *ring, size_t i, bool is_last);
bool rank_push(struct span *span, struct ring *ring, size_t i, uint64_t row);
