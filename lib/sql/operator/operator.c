#include "lib/sql/operator/operator.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/needed.h"
#include "lib/sql/operator/temporal.h"

void flow_fail(struct flow *flow, const char *format, ...)
{
    if (!flow->failed) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(flow->reason, sizeof(flow->reason), format, arguments);
        va_end(arguments);
        flow->failed = true;
    }
}

/* A quarter of the limit stays for pages. */
bool operator_may_take(const struct op *op, size_t bytes)
{
    const struct flow *flow = op->flow;
    return !flow->scratch || flow->limit == 0 || bytes <= op->bytes ||
           flow->used - op->bytes + bytes <= flow->limit - flow->limit / 4;
}

void operator_count(struct op *op, size_t bytes)
{
    struct flow *flow = op->flow;
    flow->used += bytes - op->bytes;
    op->bytes = bytes;
    if (flow->limit == 0) {
        return;
    }
    if (flow->used + (flow->scratch ? 0 : pager_bytes(flow->pager)) > flow->limit) {
        flow_fail(flow,
                  "%s%sthe %s of line %u needs more memory than the application's limit of %zu MiB",
                  op->pump, op->pump[0] ? ": " : "", op->kind->name, op->line, flow->limit >> 20);
        return;
    }
    flow->pager->budget = flow->limit - flow->used;
    if (!pager_trim(flow->pager)) {
        operator_fail_storage(op);
    }
}

void operator_fail_storage(struct op *op)
{
    const char *error = op->flow->pager->error;
    flow_fail(op->flow, "%s%sthe %s of line %u does not fit into memory: %s", op->pump,
              op->pump[0] ? ": " : "", op->kind->name, op->line, error ? error : "out of memory");
}

void operator_time(struct op *op, int64_t now)
{
    if (op->kind->time && !op->own_time && !op->flow->failed) {
        op->kind->time(op, now);
    }
}

int64_t operator_next_time(struct op *op)
{
    return op->kind->next_time && !op->own_time ? op->kind->next_time(op) : TIME_NEVER;
}

void operator_finish(struct op *op)
{
    if (op->kind->finish && !op->flow->failed) {
        op->kind->finish(op);
    }
}

int64_t reach_of_values(struct op *op, int64_t time)
{
    (void)op;
    (void)time;
    return REACH_OF_VALUES_MS;
}

int64_t since_the_start(struct op *op, struct progress *progress)
{
    if (op->kind->next_time) {
        (void)operator_holds_back(op, progress);
    }
    return INT64_MIN;
}

void finish_by_time(struct op *op)
{
    op->kind->time(op, TIME_NEVER);
}

size_t partition_source(const struct expression *e, const bool *marked)
{
    return !e->run && !e->own.cells && marked[e->index] ? e->index : 0;
}

int64_t operator_reach(struct op *op, int64_t time)
{
    return op->kind->reach ? op->kind->reach(op, time) : 0;
}

int64_t operator_oldest_start(struct op *op, int64_t time)
{
    return op->kind->oldest_start && time_is_valid(time)
               ? op->kind->oldest_start(op, time)
               : time_before(time, operator_reach(op, time));
}

int64_t operator_since(struct op *op, struct progress *progress)
{
    if (op->kind->since) {
        int64_t since = op->kind->since(op, progress);
        return op->kind->is_clock && op->gets_stragglers ? INT64_MIN : since;
    }
    if (op->kind->takes_any_order) {
        return TIME_NEVER;
    }
    if (op->kind->next_time && operator_holds_back(op, progress) == TIME_NEVER) {
        return INT64_MIN; /* it had no row yet, and one that was added would stay */
    }
    int64_t low = progress->low;
    return low == INT64_MIN ? low : time_before(low, operator_reach(op, low));
}

bool operator_is_endless(const struct op *op)
{
    return op->is_open_ended && !op->has_moving_ends &&
           (op->expiries || op->kind->since == since_the_start);
}

int64_t operator_holds_back(struct op *op, struct progress *progress)
{
    int64_t next = op->kind->next_time(op);
    progress->low = next <= progress->low ? next - 1 : progress->low;
    return next;
}

void operator_restate(struct op *op)
{
    struct progress clock = {op->flow->now, op->flow->now};
    if (op->own_time && op->clock) {
        (void)operator_since((struct op *)(uintptr_t)op->clock, &clock);
    }
    if (op->kind->restate) {
        op->kind->restate(op, clock.low != INT64_MIN ? clock.low : 0);
    }
}

void operator_release(struct op *op)
{
    if (op->kind->release) {
        op->kind->release(op);
    }
    for (struct map *map = op->maps; map; map = map->next) {
        map_release(map);
    }
    for (struct spool *spool = op->spools; spool; spool = spool->next) {
        spool_release(spool);
    }
    for (struct expiry *expiry = op->expiries; expiry; expiry = expiry->next) {
        expiry_release(expiry);
    }
    if (op->inherited) {
        map_release(op->inherited);
        free(op->inherited);
    }
    arena_release(&op->texts);
    arena_release(&op->condition_texts);
}

/* ---- projection ---- */

struct project {
    struct op op;
    struct expression *const *columns;
    size_t count;
    size_t completed;          /* see project_completes_key(); 0: none */
    size_t required, deletion; /* see project_requires_key(); 0: none */
    bool retimed;
    int64_t last;    /* time that was set */
    int64_t last_in; /* of the row that set it */
    struct batch *out;
    const struct column *room; /* for those of `out` */
};

/* AS ROWTIME sorts nothing, so even a row that is a few seconds ahead makes the right ones late. Where those
 * still arrive, it is the one to go: after a right row at 10:00:00, a row that says 10:00:25 at 10:00:01. If
 * the only producer's clock is ahead, its rows pass. */
static bool overtakes_right_rows(const struct project *project, int64_t time, int64_t arrival)
{
    return project->op.ahead_ms == CLOCK_SKEW_MS && project->last_in != INT64_MIN &&
           project->last <= project->last_in && project->last_in < arrival &&
           time - arrival > MS_SECOND && time - arrival > arrival - project->last_in;
}

/* Rows whose time is before that of the row before, or too far ahead. */
static void refuse_late(struct project *project, const struct rows *rows,
                        const struct column *times)
{
    EACH_ROW(rows, r)
    {
        int64_t time = times->cells[r].integer, arrival = batch_time(rows->batch, r);
        if (times->nulls[r]) {
            fault_set(rows, r, project->columns[COLUMN_TIME], FAULT_INVALID_ARGUMENT);
        } else if ((project->op.ahead_ms > 0 && time > arrival + project->op.ahead_ms) ||
                   overtakes_right_rows(project, time, arrival)) {
            fault_set(rows, r, project->columns[COLUMN_TIME], FAULT_FUTURE);
        } else if (project->op.gets_stragglers) {
            continue; /* see emit_each() */
        } else if (time < project->last && rows->faults->kinds[r] == FAULT_NONE) {
            fault_set(rows, r, project->columns[COLUMN_TIME], FAULT_LATE_ROW);
        } else if (rows->faults->kinds[r] == FAULT_NONE) {
            project->last = time;
            project->last_in = arrival;
        }
    }
}

static void refuse_keyless(const struct project *project, const struct rows *rows)
{
    const struct column *columns = rows->batch->columns;
    EACH_ROW(rows, r)
    {
        if (columns[project->required].nulls[r] &&
            !(project->deletion && column_is_true(&columns[project->deletion], r))) {
            fault_set(rows, r, project->columns[project->required], FAULT_NO_KEY);
        }
    }
}

static void emit_each(struct project *project, const struct rows *rows,
                      const struct column *const *results, size_t count)
{
    struct op *op = &project->op;
    struct straggler outer = clock_enter(op);
    EACH_ROW(rows, r)
    {
        int64_t time = results[COLUMN_TIME]->cells[r].integer;
        const struct flow_fault fault = {.at = op,
                                         .where = project->columns[COLUMN_TIME],
                                         .fault = FAULT_LATE_ROW,
                                         .batch = rows->batch,
                                         .row = r};
        for (size_t i = 0; i < count; i++) {
            project->out->columns[i] =
                (struct column){.cells = results[i]->cells + r, .nulls = results[i]->nulls + r};
        }
        project->last = time > project->last ? time : project->last;
        if (!clock_emit(op, project->out, project->last)) {
            clock_reject(op, &outer, &fault);
        }
    }
    op->flow->straggler = outer;
}

static int64_t retimed_since(struct op *op, struct progress *progress)
{
    const struct project *project = CONTAINER_OF(op, struct project, op);
    *progress = (struct progress){project->last, project->last};
    return project->last_in;
}

static void project_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct project *project = CONTAINER_OF(op, struct project, op);
    const struct column *results[PROJECT_COLUMNS_MAX];
    uint16_t good[BATCH_ROWS];
    struct rows left = *rows;
    size_t count = project->count;
    CHECK(count > COLUMN_TIME);
    for (size_t i = 0; i < count; i++) {
        struct expression *e = project->columns[i];
        results[i] = e->run ? expression_run(e, rows) : &rows->batch->columns[e->index];
    }
    if (project->retimed) {
        refuse_late(project, rows, results[COLUMN_TIME]);
    }
    if (project->required) {
        refuse_keyless(project, rows);
    }
    if (op->faults.count > 0) {
        left.count = operator_settle(op, rows, good);
        left.selection = good;
    }
    if (project->retimed && op->gets_stragglers) {
        emit_each(project, &left, results, count);
        return;
    }
    struct batch *out = project->out;
    /* Operators only read their input, so the columns are lent where no row is left out. */
    bool is_lent = left.count == rows->batch->count;
    for (size_t i = 0; i < count; i++) {
        const struct column from = *results[i], to = is_lent ? from : project->room[i];
        out->columns[i] = to;
        for (size_t k = 0; !is_lent && k < left.count; k++) {
            to.cells[k] = from.cells[left.selection[k]];
            to.nulls[k] = from.nulls[left.selection[k]];
        }
    }
    for (size_t k = 0; k < left.count && !project->retimed; k++) {
        out->origins[k] = rows->batch->origins[left.selection[k]];
    }
    out->count = left.count;
    operator_emit(op, out);
}

static bool project_partition(const struct op *op, const bool *const in[2], bool *out)
{
    const struct project *project = (const struct project *)op;
    for (size_t i = COLUMN_KEY; i < project->count; i++) {
        out[i] = partition_source(project->columns[i], in[0]) >=
                 (i == COLUMN_KEY ? COLUMN_KEY : COLUMN_FIRST);
    }
    out[project->count - 1] |= project->completed != 0 && in[0][project->completed];
    return true;
}

struct expression *const *project_columns(const struct op *op, size_t *out_count)
{
    const struct project *project = (const struct project *)op;
    if (op->kind->rows != project_rows || project->retimed) {
        return NULL;
    }
    *out_count = project->count;
    return project->columns;
}

void project_completes_key(struct op *op, size_t column)
{
    CONTAINER_OF(op, struct project, op)->completed = column;
}

void project_requires_key(struct op *op, size_t column, size_t deletion)
{
    struct project *project = CONTAINER_OF(op, struct project, op);
    project->required = column;
    project->deletion = deletion;
}

static void retimed_persist(struct op *op, struct archive *archive)
{
    struct project *project = CONTAINER_OF(op, struct project, op);
    archive_integer(archive, &project->last);
    archive_integer(archive, &project->last_in);
}

static void project_describe(struct op *op, struct lineage *l)
{
    const struct project *project = CONTAINER_OF(op, struct project, op);
    for (size_t i = 0; i < project->count; i++) {
        lineage_compute(l, project->columns[i]);
    }
    if (project->retimed) {
        lineage_clock(l, 0, project->columns[COLUMN_TIME]);
    }
}

struct op *project_new(struct arena *arena, struct expression *const *columns, size_t count,
                       bool retimed)
{
    static const struct operator_kind kind = {.name = "projection",
                                              .takes_any_order = true,
                                              .is_row_by_row = true,
                                              .rows = project_rows,
                                              .describe = project_describe,
                                              .partition = project_partition};
    static const struct operator_kind in_order = {.name = "projection with AS ROWTIME",
                                                  .is_clock = true,
                                                  .rows = project_rows,
                                                  .describe = project_describe,
                                                  .since = retimed_since,
                                                  .persist = retimed_persist};
    struct project *project = arena_take(arena, sizeof(*project));
    if (!project) {
        return NULL;
    }
    project->op.kind = retimed ? &in_order : &kind;
    project->columns = columns;
    project->count = count;
    project->retimed = retimed;
    project->op.sets_time = project->op.is_open_ended = retimed;
    project->last = project->last_in = INT64_MIN;
    project->out = batch_new(arena, count);
    if (!project->out) {
        return NULL;
    }
    project->room = project->out->columns;
    project->out->columns = arena_take(arena, count * sizeof(struct column));
    return project->out->columns ? &project->op : NULL;
}

/* ---- the graph ---- */

void operator_each_edge(struct op *op, reader_fn *visit, void *context)
{
    if (op->next) {
        visit(op->next, op->side, context);
    }
    if (op->kind->readers) {
        op->kind->readers(op, visit, context);
    }
}

struct op *operator_next_with_state(const struct op *op)
{
    struct op *next = op->next;
    while (next && next->kind->takes_any_order) {
        next = next->next;
    }
    return next;
}

struct visitor {
    void (*visit)(struct op *reader, void *context);
    void *context;
};

static void on_edge(struct op *reader, unsigned side, void *context)
{
    const struct visitor *visitor = context;
    (void)side;
    visitor->visit(reader, visitor->context);
}

void operator_each_reader(struct op *op, void (*visit)(struct op *reader, void *context),
                          void *context)
{
    operator_each_edge(op, on_edge, &(struct visitor){visit, context});
}

static void pass_state(struct op *op, void *context)
{
    if (!op->has_state) {
        op->has_state = true;
        operator_each_reader(op, pass_state, context);
    }
}

void operator_find_state(struct op *op)
{
    op->has_state |= !op->kind->takes_any_order;
    if (op->has_state) {
        operator_each_reader(op, pass_state, NULL);
    }
}
