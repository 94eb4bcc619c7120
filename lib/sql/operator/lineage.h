/* Lineage: hashes of how rows and their values derive from the inputs, whatever they are called in the
 * text. Operators of two plans with the same `state` hash have the same state after the same input.
 *
 * Each kind describes itself with the functions below, and plan/diff.h walks the plans. The hashes
 * hold only within one process. Pure; for operators that have not run. */
#pragma once

#include "lib/sql/operator/codec.h"
#include "lib/sql/operator/standard.h"

struct column_lineage {
    uint64_t hash;
    uint64_t shape; /* of a nested column of an input: it does not matter to its members */
    /* How it derives from the keys of a window's results, or from the branch of a union; 0: it does not.
     * A condition on it chooses records, as one before the window would. */
    uint64_t key;
    bool is_from_table, is_literal;
    bool is_tag; /* `key` stems from a constant that tells the branches of a union apart */
    bool is_unread, is_absent;    /* of an input: no query names it; and it stays NULL */
    struct stored_column *stored; /* where the value was last stored; NULL: nowhere */
};

struct stored_column {
    struct column_lineage value;
    bool is_read; /* after it was stored */
};

/* Which records some rows cover, in a form that shows a change of single conditions. */
struct selection {
    uint64_t source;     /* of all else that decides it */
    uint64_t conditions; /* the sum of the hashes of those that are joined by AND */
};

struct union_part {
    const struct union_part *next;
    uint64_t hash;
    struct selection selection;
};

/* Of the rows that pass from one operator to another. */
struct row_lineage {
    uint64_t hash;   /* of which rows they are; 0: none come */
    uint64_t states; /* of the operators with state that they have passed */
    uint64_t tables; /* of the contents of the reference tables that they have met */
    uint64_t ttls;   /* of the TTLs of the operators that they have passed */
    struct selection selection;
    bool has_retractions;
    bool is_partial; /* some of their records have expired, so a rebuild lacks those */
    struct column_lineage *columns; /* further ones are results of the operator with hash `maker` */
    size_t count;
    uint64_t maker;
    size_t key_width; /* so many of those results are the time and the keys of a window */
    uint64_t window;  /* of its keys and length */
    const struct union_part *parts; /* NULL: they are no union */
};

struct stored_rows {
    const struct type *types;
    struct stored_column *columns;
    size_t width;
};

/* Of op.held. */
struct held_lineage {
    uint64_t identity; /* of its changes, their key and what deletes a row; 0: it holds no table */
    uint64_t time;     /* of its versions; 0: it has none */
    uint64_t all_columns;
    struct column_lineage *columns; /* their hashes include type and shape */
    size_t width, time_column;
    unsigned side;
};

/* What the operators of a plan share. */
struct lineage_plan {
    struct arena *arena;
    struct lineage *operators; /* by op.number */
    struct table_lineage {
        const struct reference *reference;
        struct row_lineage rows;
    } * tables;
    uint64_t shapes[UINT8_MAX + 1]; /* hashes, by the number in type_json() */
    uint32_t clock_resets;          /* as in plan_given */
    bool counts_delays;             /* see lineage_delay() */
};

/* Of one operator. */
struct lineage {
    const struct lineage_plan *plan;
    struct row_lineage in[WATERMARK_SIDES_MAX], out;
    size_t capacity; /* of out.columns */
    uint64_t signature;
    uint64_t state;       /* the same, unless the kind sets it because its state depends on less */
    uint64_t own;         /* the part of `signature` that its kind describes, without its input */
    uint64_t *aggregates; /* of the last lineage_aggregates(), each by itself */
    size_t aggregate_count;
    uint64_t terms, times[WATERMARK_SIDES_MAX]; /* of lineage_terms() and lineage_clock() alone */
    struct column_lineage filter;               /* its WHERE */
    struct stored_rows stored[WATERMARK_SIDES_MAX];
    bool updates,
        retracts; /* the kind sets these: its rows replace earlier ones, and withdraw them */
    bool has_forwarded;
    bool is_transparent; /* the kind sets it: its readers see its input */
    struct held_lineage held;
};

uint64_t lineage_mix(uint64_t hash, uint64_t number);
uint64_t lineage_mix_text(uint64_t hash, struct bytes text);
/* By how its values are encoded, so a wider type is the same. */
uint64_t lineage_mix_type(uint64_t hash, struct type type);
/* The hash of a column, which now counts as read. */
uint64_t lineage_read(const struct row_lineage *rows, size_t column);
/* Describes an operator whose inputs are complete, and adds its rows to those of its readers. */
void lineage_trace(const struct lineage_plan *plan, struct op *op);

/* ---- what decides an operator's state and rows; of side 0, unless one is named ---- */

void lineage_number(struct lineage *l, int64_t number);
/* A number that the state does not depend on, but that decides when rows leave it. */
void lineage_delay(struct lineage *l, int64_t number);
void lineage_columns(struct lineage *l, const size_t *places, size_t count); /* NULL: the first */
/* An expression may be NULL. */
void lineage_expressions(struct lineage *l, unsigned side, struct expression *const *list,
                         size_t count);
/* Event time. If a reference table has a part in it, other contents are another clock. */
void lineage_clock(struct lineage *l, unsigned side, const struct expression *time);
void lineage_terms(struct lineage *l, const struct terms *terms);
void lineage_sort_terms(struct lineage *l, const struct sort_term *terms, size_t count);
void lineage_aggregates(struct lineage *l, const struct aggregate *aggregates, size_t count);
/* A condition over the columns that it emits, once those are described. */
void lineage_condition(struct lineage *l, const struct expression *condition);
/* It stores the side's rows with row_encode(). Only the columns that are read later matter. */
void lineage_store(struct lineage *l, unsigned side, const struct type *types, size_t width);
/* Sets `held`, and counts none of the table's other columns as read. */
void lineage_hold(struct lineage *l, unsigned side, const struct table_options *table);

/* ---- the columns that it emits, in their order; its own results follow by themselves ---- */

void lineage_pass(struct lineage *l, unsigned side, size_t width);
void lineage_compute(struct lineage *l, const struct expression *e);
void lineage_pass_table(struct lineage *l, const struct reference *table);
/* After those, for an operator that emits its rows later: they, and its first `results`, are keys. */
void lineage_mark_keys(struct lineage *l, size_t results, int64_t length_ms);
/* Instead, and last: the side's rows go to a reader of their own. */
void lineage_forward(struct lineage *l, unsigned side, struct op *reader, unsigned reader_side);

/* ---- stored rows for another plan ---- */

struct recoding {
    const struct stored_rows *from, *to;
    size_t *places;      /* in `from`, of each column of `to`; SIZE_MAX: it becomes NULL */
    struct bytes *cells; /* room for those of `from` */
};
void row_recode(struct encoder *out, struct bytes row, const struct recoding *recoding);
