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
    bool may_be_older; /* as sessions and windows in event time: only its task knows */
    bool is_carried;   /* `other` has other filters or aggregates: see plan_diff_carry() */
    bool
        changes_aggregates; /* only of the old plan: `other` has new ones in place of some of its own */
    uint32_t inputs;        /* bits, by their index in the plan */
    uint32_t sources;       /* the same, with those that reach it only as rows of kept state */
    /* The inputs of the tables that its rows were joined with. A rebuild needs all their records: a table keeps
     * only its present rows, and the one that was replaced a minute ago may have been put a year ago. */
    uint32_t joined_inputs;
    bool
        is_inherited; /* the rows of the table that it holds or reads pass from the old plan to the new */
    /* Only of the new plan: */
    const struct table_donor *donors; /* of op.held; NULL: none */
    uint32_t table_inputs;            /* those of `inputs` that rebuild op.held */
    bool lacks_columns, rereads;      /* in the inherited rows; so it needs the input, too */
    const struct recoding *recoding;  /* for each side of `other`; NULL: its rows fit as they are */
    const size_t *places; /* for operator_kind.carry; NULL: the aggregates are the same */
    bool has_new_table;   /* its rows have met a reference table that has changed */
    bool refeeds;         /* its current rows rebuild the operator that takes its retractions */
    bool restates; /* it emits its current rows, since an output computes other values of them */
};

static inline bool op_diff_continues(const struct op_diff *diff)
{
    return diff->other || diff->is_inherited;
}

struct diff_side {
    struct plan *plan;                /* borrowed; it has not run */
    uint32_t tables[PLAN_INPUTS_MAX]; /* checksums of their contents */
    uint32_t expired;                 /* bits of the inputs that lack records which were read */
    struct op_diff *operators;        /* as plan.operators */
    const struct lineage *lineages;   /* the same; only their hashes are valid */
};

/* Zeroed, with the plans and their tables set. Release `arena`. */
struct plan_diff {
    struct diff_side before, after;
    bool lacks_input; /* the caller's: a rebuild may lack records that kept state has */
    bool
        must_rebuild[PLAN_OPERATORS_MAX]; /* by op.number in the new plan: these count as changed */
    struct arena arena;
    size_t kept, rebuilt, dropped; /* operators with state; a carried one is kept and dropped */
    uint32_t restated;             /* bits of the new plan's outputs */
    /* For each new stream, the old one whose rows came from the same state; SIZE_MAX: none. */
    size_t streams[PLAN_STREAMS_MAX];
};

/* Without `may_keep`, all state is rebuilt. False: out of memory. */
bool plan_diff(struct plan_diff *diff, bool may_keep);

/* Whether state that no window ends, or any behind it, is rebuilt. `writes`: the rebuild writes rows, so the
 * copies of kept state must be right too. `diff` may be zeroed. */
bool plan_diff_needs_all_input(const struct plan_diff *diff, bool writes);

/* For plan_diff(), once operators are matched. */
void plan_diff_find_heirs(struct plan_diff *diff);
/* Likewise. Where `after.expired` rules out a rebuild, lets totals and other state that no window ends
 * continue with other filters or aggregates. Returns how many operators do. */
size_t plan_diff_carry(struct plan_diff *diff);
/* The old plan has its state, and the new one has not run: see table_inherit(). */
void plan_diff_inherit(const struct plan_diff *diff);
/* Both plans have their state: gives that of `own->other` the columns and aggregates of `own->op`. */
void op_diff_convert(const struct op_diff *own);

/* The new plan will only run to rebuild state: cuts off the rows that kept state will emit instead. */
void plan_diff_isolate(const struct plan_diff *diff);
