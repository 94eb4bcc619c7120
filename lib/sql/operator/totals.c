/* GROUP BY without a window: a group's row is emitted again whenever it changes.
 *
 * An input with retractions comes in batches that each are one change. Its successive rows of one
 * group are applied together, so no result shows a row retracted but not yet replaced. */
#include "lib/sql/operator/aggregation.h"
#include "lib/sql/operator/retraction.h"
#include "lib/sql/operator/standard.h"

struct totals {
    struct op op;
    struct aggregation aggregation;
    struct changes changes;
    struct map groups; /* by key; the mark is the number of its rows */
    struct expiry expiry;
    bool needs_old; /* to retract it, or to see whether a row has changed it */
    bool has_old;   /* the present group's last result is the next row of `out` */
};

static void open_group(struct totals *t, const struct batch *batch, size_t row)
{
    struct aggregation *g = &t->aggregation;
    expiry_visit(&t->expiry, g->terms, g->term_values, batch, row);
    expiry_write(&t->expiry);
    aggregation_key(g, map_key(&t->groups), row);
    t->has_old =
        group_load(g, &t->groups, row) && t->needs_old &&
        group_write(g, &g->group, batch_time(batch, row), g->out->count).fault == FAULT_NONE;
}

static bool is_in_group(struct totals *t, size_t row)
{
    aggregation_key(&t->aggregation, map_value(&t->groups), row);
    return bytes_equal(encoded(&t->groups.value), encoded(&t->groups.key));
}

/* Of that row of `out` and the next. */
static bool are_results_equal(const struct aggregation *g, size_t row)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct column *c = &g->out->columns[COLUMN_FIRST + g->terms->count + i];
        if (c->nulls[row] != c->nulls[row + 1] ||
            (!c->nulls[row] &&
             cell_compare(g->aggregates[i].type, c->cells[row], c->cells[row + 1]) != 0)) {
            return false;
        }
    }
    return true;
}

static void accept_row(struct batch *out, bool is_retraction, uint32_t origin)
{
    out->columns[out->width - 1].cells[out->count].integer = is_retraction;
    out->origins[out->count++] = origin;
}

/* A group without rows is retracted. Where nothing is, its last row has the results of no rows. */
static void close_group(struct totals *t, const struct batch *batch, size_t row)
{
    struct aggregation *g = &t->aggregation;
    struct batch *out = g->out;
    bool has_new = g->group.mark > 0 || (t->has_old && !t->changes.retracts);
    const struct flow_fault report =
        group_write(g, &g->group, batch_time(batch, row), out->count + t->has_old);
    if (report.fault != FAULT_NONE) {
        t->op.flow->fault(t->op.flow->context, &report);
        has_new = false;
    }
    if (g->group.mark > 0) {
        group_store(g, &t->groups);
    } else {
        group_forget(g, &g->group);
        map_delete(&t->groups);
    }
    if (t->has_old && has_new && are_results_equal(g, out->count) &&
        !(t->changes.retracts && operator_renews(&t->op))) {
        return;
    }
    if (t->has_old && t->changes.retracts) {
        accept_row(out, true, batch->origins[row]);
    } else if (t->has_old) {
        batch_copy_row(out, out->count + 1, out, out->count, 0);
    }
    if (has_new) {
        accept_row(out, false, batch->origins[row]);
    }
    if (t->changes.retracts && !t->changes.retracted) {
        t->op.flow->change_time = change_time_of(batch, t->changes.event_time, row);
        aggregation_flush(g);
        operator_end_change(&t->op);
        t->op.flow->change_time = NULL;
    } else if (out->count + 2 > BATCH_ROWS) {
        aggregation_flush(g);
    }
}

/* A row that would make a sum infinite is left out, and so is its retraction. Until then it keeps its
 * group alive. */
static void apply_change(struct aggregation *g, size_t row, bool is_retraction)
{
    if (!is_retraction) {
        g->group.mark++;
        if (group_admits(g, &g->group, row)) {
            group_add(g, &g->group, row, NULL);
        } else {
            (void)members_leave_out(g, &g->group, row, 1);
        }
    } else if (g->group.mark > 0) {
        g->group.mark--;
        if (!members_leave_out(g, &g->group, row, -1)) {
            group_retract(g, &g->group, row);
        }
    }
}

static void totals_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct totals *t = CONTAINER_OF(op, struct totals, op);
    struct aggregation *g = &t->aggregation;
    uint16_t selection[BATCH_ROWS];
    aggregation_run(g, given);
    const struct column *retracted =
        t->changes.retracted ? expression_run(t->changes.retracted, given) : NULL;
    const struct rows rows = operator_good_rows(op, given, selection);
    aggregation_prefetch(g, &t->groups, &rows);
    bool is_open = false;
    EACH_ROW(&rows, r)
    {
        if (!is_open) {
            open_group(t, rows.batch, r);
        }
        if (retracted) {
            apply_change(g, r, column_is_true(retracted, r));
        } else if (group_admits(g, &g->group, r)) {
            group_add(g, &g->group, r, NULL);
            g->group.mark++;
        } else {
            continue;
        }
        is_open = retracted && k_ + 1 < rows.count && is_in_group(t, rows.selection[k_ + 1]);
        if (!is_open) {
            close_group(t, rows.batch, r);
        }
    }
    aggregation_flush(g);
}

static void forget_group(struct expiry *expiry, struct bytes key)
{
    struct totals *t = CONTAINER_OF(expiry, struct totals, expiry);
    group_delete(&t->aggregation, &t->groups, key);
}

static void totals_restate(struct op *op, int64_t time)
{
    struct totals *t = CONTAINER_OF(op, struct totals, op);
    struct aggregation *g = &t->aggregation;
    for (bool has_more = map_first(&t->groups); has_more; has_more = map_next(&t->groups)) {
        group_decode(g, &t->groups.found);
        if (!expiry_has_passed(&t->expiry, t->groups.tree.key) &&
            group_write(g, &g->group, time, 0).fault == FAULT_NONE) {
            accept_row(g->out, false, 0);
        }
        aggregation_flush(g);
        operator_end_change(op);
    }
    map_rehash(&t->groups);
}

/* Each group gets a new id, so that its members can change places. */
static void totals_carry(struct op *op, struct op *heir, const size_t *places)
{
    struct totals *t = CONTAINER_OF(op, struct totals, op);
    struct totals *rebuilt = CONTAINER_OF(heir, struct totals, op);
    struct aggregation *old = &t->aggregation, *g = &rebuilt->aggregation;
    for (bool has_more = map_first(&t->groups); has_more; has_more = map_next(&t->groups)) {
        group_decode(old, &t->groups.found);
        raw_encode(map_key(&rebuilt->groups), t->groups.tree.key);
        const bool is_rebuilt = map_get(&rebuilt->groups);
        if (is_rebuilt) {
            group_decode(g, &rebuilt->groups.found);
        }
        struct group group = old->group;
        group.id = old->next_id++;
        group.states = g->group.states;
        for (size_t k = 0; k < g->count; k++) {
            if (places[k] != SIZE_MAX) {
                group.states[k] = old->group.states[places[k]];
                members_carry(old, &old->group, places[k], &old->members, group.id, k);
            } else if (is_rebuilt) {
                members_carry(g, &g->group, k, &old->members, group.id, k);
            } else {
                memset(&group.states[k], 0, sizeof(group.states[k]));
            }
        }
        group_forget(old, &old->group);
        raw_encode(map_key(&t->groups), t->groups.tree.key);
        group_encode(g, &group, map_value(&t->groups));
        map_put(&t->groups);
    }
}

static void totals_persist(struct op *op, struct archive *archive)
{
    archive_integer(archive, &CONTAINER_OF(op, struct totals, op)->aggregation.next_id);
}

static void totals_describe(struct op *op, struct lineage *l)
{
    const struct totals *t = CONTAINER_OF(op, struct totals, op);
    aggregation_describe(&t->aggregation, l);
    l->updates = true;
    l->retracts = t->changes.retracts;
}

static void totals_release(struct op *op)
{
    aggregation_release(&CONTAINER_OF(op, struct totals, op)->aggregation);
}

bool aggregate_can_retract(const struct aggregate *a)
{
    return a->kind <= AGGREGATE_MAX || a->kind == AGGREGATE_PERCENTILE_CONT ||
           a->kind == AGGREGATE_PERCENTILE_DISC;
}

struct op *totals_new(struct arena *arena, const struct terms *keys,
                      const struct aggregate *aggregates, size_t count, struct changes changes)
{
    static const struct operator_kind kind = {.name = "running aggregate",
                                              .rows = totals_rows,
                                              .since = since_the_start,
                                              .persist = totals_persist,
                                              .describe = totals_describe,
                                              .carry = totals_carry,
                                              .restate = totals_restate,
                                              .release = totals_release};
    struct totals *t = arena_take(arena, sizeof(*t));
    if (!t || !aggregation_init(&t->aggregation, &t->op, arena, keys, aggregates, count)) {
        return NULL;
    }
    bool counts_rows = false;
    for (size_t i = 0; i < count; i++) {
        CHECK(!changes.retracted || aggregate_can_retract(&aggregates[i]));
        counts_rows |= aggregates[i].kind == AGGREGATE_COUNT_ALL;
    }
    if (changes.retracted) {
        t->aggregation.takes_retractions = t->aggregation.has_members = true;
    }
    t->aggregation.out->width++;
    map_init_hashed(&t->groups, &t->op);
    t->expiry = (struct expiry){.keys = &t->groups, .forget = forget_group};
    expiry_init(&t->expiry, &t->op);
    t->op.kind = &kind;
    t->op.is_open_ended = true;
    t->changes = changes;
    t->needs_old = !counts_rows || changes.retracted || changes.retracts;
    return &t->op;
}
