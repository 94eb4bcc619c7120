/* What becomes of the operators' state when one plan replaces another. An operator keeps the state of
 * one with the same lineage (operator/lineage.h). Pure. */
#pragma once

#include "lib/sql/plan/plan.h"

/* Of `reach_ms`: the state follows from the current rows of operators that keep theirs. */
enum { REACH_NONE = -1 };

struct op_diff {
    struct op *op;
    struct op *other; /* of the other plan, with the same state; NULL: none */
    /* The input that rebuilds the state; TIME_NEVER: all there ever was. */
    int64_t reach_ms;
    uint32_t inputs; /* bits, by their index in the plan */
    bool
        is_inherited; /* the rows of the table that it holds or reads pass from the old plan to the new */
    /* Only of the new plan: */
    const struct table_donor *donors; /* of op.held; NULL: none */
    uint32_t table_inputs;            /* those of `inputs` that rebuild op.held */
    bool lacks_columns, rereads;      /* in the inherited rows; so it needs the input, too */
    const struct recoding *recoding;  /* for each side of `other`; NULL: its rows fit as they are */
    bool has_new_table;               /* its rows have met a reference table that has changed */
    bool refeeds;  /* its current rows rebuild the operator that takes its retractions */
    bool restates; /* it emits its current rows, since an output computes other values of them */
};

static inline bool op_diff_continues(const struct op_diff *diff)
{
    return diff->other || diff->is_inherited;
}

struct diff_side {
    struct plan *plan;                /* borrowed; it has not run */
    uint32_t tables[PLAN_INPUTS_MAX]; /* checksums of their contents */
    struct op_diff *operators;        /* as plan.operators */
    const struct lineage *lineages;   /* the same; only their hashes are valid */
};

/* Zeroed, with the plans and their tables set. Release `arena`. */
struct plan_diff {
    struct diff_side before, after;
    bool forbids_heirs; /* workers of 1.0 will run the update */
    bool lacks_input;   /* the caller's: a rebuild may lack records that kept state has */
    bool
        must_rebuild[PLAN_OPERATORS_MAX]; /* by op.number in the new plan: these count as changed */
    struct arena arena;
    size_t kept, rebuilt, dropped; /* operators with state */
    uint32_t restated;             /* bits of the new plan's outputs */
    /* For each new stream, the old one whose rows came from the same state; SIZE_MAX: none. */
    size_t streams[PLAN_STREAMS_MAX];
};

/* Without `may_keep`, all state is rebuilt. False: out of memory. */
bool plan_diff(struct plan_diff *diff, bool may_keep);

/* For plan_diff(), once operators are matched. */
void plan_diff_find_heirs(struct plan_diff *diff);
/* The old plan has its state, and the new one has not run: see table_inherit(). */
void plan_diff_inherit(const struct plan_diff *diff);

/* The new plan will only run to rebuild state: cuts off the rows that kept state will emit instead. */
void plan_diff_isolate(const struct plan_diff *diff);
