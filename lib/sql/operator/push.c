/* Hands rows to an operator, in groups whose expressions stay within a budget (struct budget). */
#include "base/minmax.h"
#include "lib/sql/operator/internal.h"

enum {
    FLOW_TEXT_MIB_MAX = 256,
    TEXT_UNIT = 64 * 1024, /* more than an arena keeps when it is reused */
    HOST_STEPS = 4096,
};

/* 0, 1, 2, …: all rows of a batch. */
static const uint16_t *all_rows(void)
{
    static _Thread_local uint16_t all[BATCH_ROWS];
    if (all[1] == 0) {
        for (unsigned i = 0; i < BATCH_ROWS; i++) {
            all[i] = (uint16_t)i;
        }
    }
    return all;
}

/* The fault of a retraction was reported when its row came. */
static bool was_reported(const struct flow_fault *fault)
{
    const struct op *op = fault->at;
    return op->flow->rules >= SQL_RULES_2 && fault->fault != FAULT_MEMORY && op->retraction > 0 &&
           op->retraction < op->width && op->width == fault->batch->width &&
           column_is_true(&fault->batch->columns[op->retraction], fault->row);
}

size_t operator_settle(struct op *op, const struct rows *rows, uint16_t *selection)
{
    size_t count = 0;
    EACH_ROW(rows, r)
    {
        struct flow_fault fault = {.at = op,
                                   .where = rows->faults->where[r],
                                   .fault = rows->faults->kinds[r],
                                   .batch = rows->batch,
                                   .row = r};
        selection[count] = (uint16_t)r;
        count += fault.fault == FAULT_NONE;
        if (fault.fault != FAULT_NONE && !budget_is_void(&rows->faults->budget) &&
            !was_reported(&fault)) {
            op->flow->fault(op->flow->context, &fault);
        }
    }
    memset(rows->faults->kinds, 0, rows->batch->count);
    rows->faults->count = 0;
    return count;
}

void operator_report_no_time(struct op *op, const struct expression *time,
                             const struct batch *batch, size_t row)
{
    const struct flow_fault fault = {.at = op,
                                     .where = time,
                                     .fault = FAULT_INVALID_ARGUMENT,
                                     .batch = batch,
                                     .row = row,
                                     .lacks_time = true};
    op->flow->fault(op->flow->context, &fault);
}

/* What is done with each group. */
struct work {
    struct op *op;
    unsigned side;
    struct expression *condition; /* NULL: the operator takes the rows */
    uint16_t *chosen;
    size_t chosen_count;
};

/* False: the trial is void. */
static bool attempt(struct work *work, const struct rows *rows, size_t trial_text)
{
    struct op *op = work->op;
    struct flow *flow = op->flow;
    op->faults.budget =
        (struct budget){.trial_text = trial_text, .has_rules_1 = flow->rules == SQL_RULES_1};
    if (work->condition) {
        uint16_t good[BATCH_ROWS];
        work->chosen_count +=
            expression_choose(work->condition, rows, work->chosen + work->chosen_count);
        (void)operator_good_rows(op, rows, good);
    } else {
        op->kind->rows(op, work->side, rows);
    }
    if (rows->arena->failed) {
        flow_fail(flow, "out of memory");
    }
    if (rows->arena->chunks) {
        arena_reuse(rows->arena);
    }
    if (flow->dry_run && !budget_is_void(&op->faults.budget)) {
        (void)budget_spend(flow->dry_run, rows->count + op->faults.budget.steps);
    }
    flow->steps += rows->count + op->faults.budget.steps;
    if (flow->host && flow->steps >= HOST_STEPS) {
        flow->steps = 0;
        flow->host->on_work(flow->host->context);
    }
    return !budget_is_void(&op->faults.budget);
}

static void run_alone(struct work *work, const struct rows *row)
{
    const struct flow *flow = work->op->flow;
    if (flow->host) {
        flow->host->on_heavy_row(flow->host->context, true);
    }
    if (!flow->failed) {
        (void)attempt(work, row, 0);
    }
    if (flow->host) {
        flow->host->on_heavy_row(flow->host->context, false);
    }
}

static void run_in_groups(struct work *work, const struct rows *rows)
{
    const struct flow *flow = work->op->flow;
    /* So a chain of operators holds about twice as much as one. */
    size_t trial_text = TRIAL_TEXT_MAX - min_u64(flow->texts / 2, TRIAL_TEXT_MAX - TEXT_UNIT);
    struct rows group = *rows;
    for (size_t left = rows->count; left > 0 && !flow_is_halted(flow);) {
        if (!attempt(work, &group, trial_text)) {
            if (group.count > 1) {
                group.count = (group.count + 3) / 4;
                continue;
            }
            run_alone(work, &group);
        }
        left -= group.count;
        group.selection += group.count;
        group.count = min_u64(group.count, left);
    }
}

struct rows operator_choose(struct op *op, struct expression *condition, const struct batch *batch,
                            uint16_t *selection)
{
    struct rows rows = {batch, all_rows(), batch->count, &op->condition_texts, &op->faults};
    if (condition) {
        const struct budget outer = op->faults.budget; /* a join chooses while it takes rows */
        struct work work = {.op = op, .condition = condition, .chosen = selection};
        run_in_groups(&work, &rows);
        op->faults.budget = outer;
        rows.selection = selection;
        rows.count = work.chosen_count;
    }
    rows.arena = &op->texts;
    return rows;
}

struct rows operator_filter(struct op *op, const struct batch *batch, uint16_t *selection)
{
    if (op->rows_in == 0 && op->kind->next_time && batch->count > 0) {
        op->first_ms = operator_clock(op, batch_time(batch, 0));
    }
    op->rows_in += op->flow->dry_run ? 0 : batch->count;
    return operator_choose(op, op->where, batch, selection);
}

static void take_rows(struct op *op, unsigned side, const struct rows *rows)
{
    if (op->awaits_start || (op->flow->dry_run && !op->kind->takes_any_order)) {
        return;
    }
    if (op->flow->held_since != 0 && op->flow->held_since < op->drained_ms) {
        return;
    }
    struct work work = {.op = op, .side = side};
    if (!op->flow->straggler.is_passing || op->gets_stragglers || rows->count == 0) {
        run_in_groups(&work, rows);
    } else if (op->leader) {
        operator_note_late(op);
    } else { /* the rows of several clocks are in no order, so none is behind */
        const struct straggler outer = clock_enter(op);
        run_in_groups(&work, rows);
        op->flow->straggler = outer;
    }
}

void operator_take(struct op *op, unsigned side, const struct rows *rows)
{
    if (op->open_until_ms == 0) {
        take_rows(op, side, rows);
        return;
    }
    struct rows early = *rows; /* they are in the order of their times */
    while (early.count > 0 &&
           batch_time(rows->batch, rows->selection[early.count - 1]) >= op->open_until_ms) {
        early.count--;
        op->has_yielded = true;
    }
    take_rows(op, side, &early);
}

void operator_push(struct op *op, unsigned side, const struct batch *batch)
{
    uint16_t chosen[BATCH_ROWS];
    if (batch->count > 0 && !op->flow->failed) {
        const struct rows rows = operator_filter(op, batch, chosen);
        operator_take(op, side, &rows);
    }
}

/* They all stem from one row, since trials hold far less. */
static void refuse_rows(const struct op *op, const struct batch *batch)
{
    const struct op at = {.kind = op->kind,
                          .flow = op->flow,
                          .pump = op->pump,
                          .line = op->line,
                          .number = op->number,
                          .own_time = op->own_time || op->sets_time};
    struct flow_fault fault = {
        .at = &at,
        .fault = FAULT_TEXT,
        .batch = batch,
        .text = "the row exceeds the limit of 256 MiB of computed text in all queries together"};
    for (; fault.row < batch->count; fault.row++) {
        op->flow->fault(op->flow->context, &fault);
    }
}

void operator_emit(struct op *op, const struct batch *batch)
{
    struct flow *flow = op->flow;
    size_t held = batch->count > 0 ? op->texts.taken / TEXT_UNIT * TEXT_UNIT : 0;
    op->rows_out += flow->dry_run ? 0 : batch->count;
    flow->texts += held;
    if (flow->texts > (size_t)FLOW_TEXT_MIB_MAX << 20) {
        refuse_rows(op, batch);
    } else if (op->next) {
        operator_push(op->next, op->side, batch);
    }
    flow->texts -= held;
}
