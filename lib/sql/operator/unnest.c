/* UNNEST: a row for each element of an array.
 *
 * The rows of one array share one row's budget of steps, up to the next operator with state. Where
 * they may be many, a dry run counts first, so that a row gives either all of them or one error. */
#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/nested.h"

enum { FEW_ELEMENTS = 1000 };

struct unnest {
    struct op op;
    struct expression *array;
    bool keeps_empty;
    bool has_looked, feeds_unnest;
    struct batch *out;
};

/* `position` 0: there is no element. */
static void emit(struct unnest *unnest, const struct batch *batch, size_t row, struct bytes element,
                 int64_t position)
{
    struct batch *out = unnest->out;
    struct column *added = &out->columns[out->width - 2];
    batch_copy_row(batch, row, out, out->count, 0);
    added[0].cells[out->count].text = element;
    added[1].cells[out->count].integer = position;
    added[0].nulls[out->count] = added[1].nulls[out->count] = position == 0;
    output_next(&unnest->op, out);
}

static void expand(struct unnest *unnest, const struct rows *rows, const struct column *arrays,
                   size_t r)
{
    struct json_walk walk;
    int64_t position = 0;
    (void)json_walk_begin(&walk, arrays->nulls[r] ? bytes_of("", 0) : arrays->cells[r].text,
                          rows->arena);
    while (!walk.is_object && !flow_is_halted(unnest->op.flow) && json_walk_next(&walk)) {
        emit(unnest, rows->batch, r, walk.value, ++position);
    }
    if (position == 0 && unnest->keeps_empty) {
        emit(unnest, rows->batch, r, walk.value, 0);
    }
}

/* ---- the budget ---- */

struct search {
    const struct operator_kind *kind;
    size_t visits;
    bool is_found; /* or the rows take too many ways to tell */
};

static void find_kind(struct op *op, void *context)
{
    struct search *search = context;
    search->is_found |= op->kind == search->kind || ++search->visits > FEW_ELEMENTS;
    if (!search->is_found && op->kind->takes_any_order) {
        operator_each_reader(op, find_kind, search);
    }
}

static bool may_give_many(struct unnest *unnest, struct bytes array, struct arena *arena)
{
    if (!unnest->has_looked) {
        struct search search = {.kind = unnest->op.kind};
        operator_each_reader(&unnest->op, find_kind, &search);
        unnest->feeds_unnest = search.is_found;
        unnest->has_looked = true;
    }
    struct json_walk walk;
    size_t count = 0;
    (void)json_walk_begin(&walk, array, arena);
    while (array.size / 2 > FEW_ELEMENTS && count <= FEW_ELEMENTS && json_walk_next(&walk)) {
        count++;
    }
    return unnest->feeds_unnest || count > FEW_ELEMENTS;
}

static void ignore_fault(void *context, const struct flow_fault *fault)
{
    (void)context;
    (void)fault;
}

static bool fits_budget(struct unnest *unnest, const struct rows *rows, const struct column *arrays,
                        size_t r)
{
    struct flow *flow = unnest->op.flow;
    struct budget budget = {.has_rules_1 = flow->rules == SQL_RULES_1};
    void (*report)(void *, const struct flow_fault *) = flow->fault;
    flow->fault = ignore_fault;
    flow->dry_run = &budget;
    expand(unnest, rows, arrays, r);
    output_flush(&unnest->op, unnest->out);
    flow->dry_run = NULL;
    flow->fault = report;
    return budget.excess == FAULT_NONE;
}

/* ---- the operator ---- */

static void unnest_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct unnest *unnest = CONTAINER_OF(op, struct unnest, op);
    const struct column *arrays = expression_run(unnest->array, rows);
    EACH_ROW(rows, r)
    {
        if (rows->faults->kinds[r] != FAULT_NONE) {
            continue;
        }
        struct bytes array = arrays->nulls[r] ? bytes_of("", 0) : arrays->cells[r].text;
        if (op->flow->dry_run) {
            (void)budget_spend(op->flow->dry_run, array.size / STEP_BYTES);
        } else if (may_give_many(unnest, array, rows->arena) &&
                   !fits_budget(unnest, rows, arrays, r)) {
            fault_set(rows, r, NULL, FAULT_UNNEST);
        }
    }
    uint16_t good[BATCH_ROWS];
    size_t count = operator_settle(op, rows, good);
    for (size_t i = 0; i < count; i++) {
        expand(unnest, rows, arrays, good[i]);
    }
    output_flush(op, unnest->out);
}

static void unnest_describe(struct op *op, struct lineage *l)
{
    const struct unnest *unnest = CONTAINER_OF(op, struct unnest, op);
    lineage_expressions(l, 0, &unnest->array, 1);
    lineage_number(l, unnest->keeps_empty);
    lineage_pass(l, 0, op->width);
}

struct op *unnest_new(struct arena *arena, size_t width, struct expression *array, bool keeps_empty)
{
    static const struct operator_kind kind = {.name = "UNNEST",
                                              .takes_any_order = true,
                                              .rows = unnest_rows,
                                              .describe = unnest_describe};
    struct unnest *unnest = arena_take(arena, sizeof(*unnest));
    if (!unnest) {
        return NULL;
    }
    unnest->op.kind = &kind;
    unnest->array = array;
    unnest->keeps_empty = keeps_empty;
    unnest->out = batch_new(arena, width + 2);
    return unnest->out ? &unnest->op : NULL;
}
