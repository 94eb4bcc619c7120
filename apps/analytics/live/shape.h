/* A summary of the operators that lead to an output, by which handover.c compares two versions of an
 * application. Pure. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "lib/sql/plan/diff.h"

enum { SHAPE_KEYED_MAX = 8, SHAPE_PARTS_MAX = 32 };

/* What decides when the rows of an output come, and with which times. The checksums are sums over
 * operators, so that the order of the statements does not matter. */
struct shape {
    uint32_t clocks;     /* of the expressions that set the time */
    uint32_t front;      /* of what chooses and computes the rows that reach them */
    uint32_t gates;      /* the same for windows that are opened or closed by rows */
    uint32_t withins;    /* of each clock with its WITHIN */
    uint32_t holders;    /* of operators that hold rows back, but for WITHIN */
    uint32_t keepers;    /* of other operators with state */
    uint32_t sources;    /* of the inputs' streams and formats */
    uint64_t clock_rows; /* the lineage of the clocks */
    struct op *clock;    /* the last one; NULL: it is in arrival time */
    struct op *holder;   /* the last of `holders`; NULL: it has none */
    struct op *opener;   /* the last stagger or MONOTONIC window; NULL: it has none */
    /* Sessions, stagger windows and joins: each key or row has a deadline of its own. */
    struct op *keyed[SHAPE_KEYED_MAX];
    size_t keyed_count;                   /* may exceed the array */
    uint64_t holder_order, holder_states; /* of `holders`: in the plan's order, and by lineage */
    uint64_t branches; /* of each of `holders` before a union, with its rows; 0: there is none */
    uint64_t key_filters,
        tag_filters; /* of conditions before and behind a union: see column_lineage.key */
    const struct union_part *parts[SHAPE_PARTS_MAX]; /* of its unions, in the lineages */
    size_t part_count;                               /* may exceed the array */
    int64_t within_ms, window_ms;
    int64_t first_end_ms; /* the sum of operator_kind.first_end, which shows a window's offset */
    size_t clock_count;
    size_t windows;  /* of `holders` */
    size_t delayers; /* those of them that emit each row as it came, only later */
    int64_t held_ms; /* how long rows are held by arrival time */
    bool holds_open; /* or for as long as the records want */
    /* A row that it has given may have a later time than one that it still holds. */
    bool overtakes;
    bool delays_rows;       /* some wait for a watermark, sort or join, and enter no window */
    bool has_window_starts; /* as the times of results */
    bool has_gates;         /* windows that other rows would close at other times */
    bool has_row_driven;    /* windows that only a later row closes */
    bool has_rising;        /* windows that end with a value other than time */
    bool has_rising_term;   /* the same, or with either a value or time */
    bool has_union, has_join, has_stagger, has_sort;
    bool has_errors; /* it reads the error stream */
};

/* The old version or the new one. */
struct shape_side {
    struct plan *plan;
    const struct lineage *lineages; /* as in diff_side */
    int64_t now_ms;
    uint32_t tables[OP_SUM_TABLES]; /* checksums of their declarations and contents */
};

/* Without `lineages`. `body` has the contents of the reference tables, and may be NULL. */
struct shape_side shape_side_of(struct plan *plan, const struct definition_body *body,
                                int64_t now_ms);
struct shape shape_of(const struct shape_side *side, const struct plan_output *output);

/* Sets `bit` in `marks`, by op.number, for each operator whose rows reach the output. */
void shape_mark_feeders(struct plan *plan, const struct plan_output *output, uint16_t bit,
                        uint16_t *marks);

/* The same for all outputs, each with the bit of its index. */
void shape_mark_all_feeders(struct plan *plan, uint16_t *marks);

/* The first such operator; NULL: the plan has none. */
struct op *shape_find(const struct plan *plan, bool (*is_wanted)(const struct op *op));
/* Bits of the plan's outputs that write this stream. */
uint32_t shape_outputs_to(const struct plan *plan, struct bytes target);

bool shape_is_watermark(const struct op *op); /* a plan has at most one */
bool shape_is_join(const struct op *op);      /* of two streams */
bool shape_is_stagger(const struct op *op);
/* A session or stagger window. */
bool shape_is_session(const struct op *op);
/* Those, and any other window of a GROUP BY. */
bool shape_is_window(const struct op *op);

/* Of a restored plan: the start of the oldest window that `holder` has open; TIME_NEVER: it has none. */
int64_t shape_open_since(const struct shape *shape);
/* Of any window: it holds no earlier row. TIME_NEVER: it holds none. */
int64_t shape_holds_since(struct op *op);

/* Whether two operators get the same rows, after their filters. */
bool shape_have_same_rows(const struct lineage *a, const struct lineage *b);

/* Orders `a->keyed` like `b->keyed`, where branches of a union have changed places. */
void shape_align_keyed(struct shape *a, const struct lineage *before, const struct shape *b,
                       const struct lineage *after);

/* Adds their names, types and MAPPINGs to a checksum. */
uint32_t shape_columns_sum(uint32_t sum, const struct record_column *columns, size_t count);

/* Whether a column of an input is taken from another place in the records, or read as another type. */
bool shape_has_new_mapping(const struct plan *before, const struct plan *after);

/* Whether records may move to a branch of a union that emits them earlier or later. */
bool shape_changes_branches(const struct shape *before, const struct shape *after);
/* The same, by filters behind the windows, which may therefore keep their state. */
bool shape_moves_results(const struct shape *before, const struct shape *after);

/* Whether the only clock is an ORDER BY that gets the same rows, and a shorter WITHIN. */
bool shape_shortens_within(const struct shape *before, const struct shape *after);

/* A sort or MONOTONIC window changes, or windows beside or behind others: no time divides closed results from open ones. */
bool shape_regroups(const struct shape *a, const struct shape *b);

struct shape_change {
    bool rereads, rewinds;
    bool renews;        /* the output's marks would hide rows */
    bool has_new_front; /* event time is computed from other rows or values */
    bool repeats;       /* records of rows that were given may come in further ones */
    bool adds_late_rows;
};

/* From the old shape `a` to the new one. */
struct shape_change shape_change_of(const struct shape *a, const struct shape *b,
                                    bool has_new_mapping, bool rekeys);
