#include "lib/sql/operator/aggregation.h"

#include <math.h>

bool aggregation_init(struct aggregation *g, struct op *op, struct arena *arena,
                      const struct terms *terms, const struct aggregate *aggregates, size_t count)
{
    *g = (struct aggregation){.op = op, .terms = terms, .aggregates = aggregates, .count = count};
    map_init_hashed(&g->members, op);
    layout_add_expressions(op, terms->list, terms->count);
    layout_add_aggregates(op, aggregates, count);
    for (size_t i = 0; i < count; i++) {
        g->has_members |= aggregates[i].distinct || members_decide(g, &aggregates[i]);
    }
    g->term_values = arena_take(arena, (terms->count + 1) * sizeof(struct column *));
    g->arguments = arena_take(arena, (count + 1) * sizeof(struct column *));
    g->group.cells = arena_take(arena, (terms->count + 1) * sizeof(union cell));
    g->group.nulls = arena_take(arena, terms->count + 1);
    g->group.states = arena_take(arena, (count + 1) * sizeof(struct state));
    g->out = batch_new(arena, COLUMN_FIRST + terms->count + count + 1);
    if (arena->failed) {
        return false;
    }
    g->out->width--;
    return true;
}

void aggregation_release(struct aggregation *g)
{
    arena_release(&g->texts);
}

void aggregation_run(struct aggregation *g, const struct rows *rows)
{
    g->batch = rows->batch;
    expressions_run(g->terms->list, g->terms->count, rows, g->term_values);
    for (size_t i = 0; i < g->count; i++) {
        struct expression *argument = g->aggregates[i].argument;
        g->arguments[i] = argument ? expression_run(argument, rows) : NULL;
    }
}

void aggregation_key(const struct aggregation *g, struct encoder *out, size_t row)
{
    keys_encode(out, g->terms->list, g->terms->count, g->term_values, row);
}

void aggregation_prefetch(const struct aggregation *g, struct map *map, const struct rows *rows)
{
    for (size_t k = 1; k < rows->count && hash_table_is_large(&map->table); k++) {
        aggregation_key(g, map_key(map), rows->selection[k]);
        hash_table_prefetch(&map->table, encoded(&map->key));
    }
}

void aggregation_describe(const struct aggregation *g, struct lineage *l)
{
    lineage_terms(l, g->terms);
    lineage_aggregates(l, g->aggregates, g->count);
}

bool aggregation_partition(const struct aggregation *g, const bool *in, bool *out)
{
    for (size_t i = 0; i < g->terms->count; i++) {
        if (g->terms->kinds[i] == TERM_RISING) {
            return false;
        }
        out[COLUMN_FIRST + i] = g->terms->kinds[i] == TERM_KEY &&
                                partition_source(g->terms->list[i], in) >= COLUMN_FIRST;
        out[COLUMN_KEY] |= out[COLUMN_FIRST + i];
    }
    return out[COLUMN_KEY];
}

/* ---- groups as bytes ---- */

void group_begin(struct aggregation *g, size_t row)
{
    g->group.id = g->next_id++;
    g->group.mark = 0;
    for (size_t i = 0; i < g->terms->count; i++) {
        g->group.cells[i] = g->term_values[i]->cells[row];
        g->group.nulls[i] = g->term_values[i]->nulls[row];
    }
    memset(g->group.states, 0, g->count * sizeof(struct state));
}

void group_encode(const struct aggregation *g, const struct group *group, struct encoder *out)
{
    integer_encode(out, group->id);
    integer_encode(out, group->mark);
    for (size_t i = 0; i < g->terms->count; i++) {
        cell_encode(out, g->terms->list[i]->type, group->cells[i], group->nulls[i]);
    }
    for (size_t i = 0; i < g->count; i++) {
        state_encode(out, &g->aggregates[i], &group->states[i]);
    }
}

void group_decode(struct aggregation *g, struct reader *in)
{
    g->group.id = integer_decode(in);
    g->group.mark = integer_decode(in);
    for (size_t i = 0; i < g->terms->count; i++) {
        g->group.nulls[i] = cell_decode(in, g->terms->list[i]->type, &g->group.cells[i]);
    }
    for (size_t i = 0; i < g->count; i++) {
        state_decode(in, &g->aggregates[i], &g->group.states[i]);
    }
}

bool group_load(struct aggregation *g, struct map *map, size_t row)
{
    bool is_found = map_get(map);
    if (is_found) {
        group_decode(g, &map->found);
    } else {
        group_begin(g, row);
    }
    return is_found;
}

void group_store(struct aggregation *g, struct map *map)
{
    group_encode(g, &g->group, map_value(map));
    map_put(map);
}

void group_delete(struct aggregation *g, struct map *map, struct bytes key)
{
    raw_encode(map_key(map), key);
    if (map_get(map)) {
        group_decode(g, &map->found);
        group_forget(g, &g->group);
        map_delete(map);
    }
}

bool group_is_kept(struct aggregation *g, const struct aggregation *from, const struct split *split)
{
    return split_keeps_cells(split, g->op, 0, g->terms->list, g->terms->count, from->group.cells,
                             from->group.nulls);
}

/* ---- rows ---- */

/* A sum that has overflowed already takes every row, since it may come back. So does an exact one
 * whose rows can be retracted. From infinity there is no way back. */
static bool overflows(const struct aggregation *g, const struct aggregate *a, struct state state,
                      union cell cell)
{
    if (!aggregate_rounds(a)) {
        int64_t sum;
        return a->kind == AGGREGATE_SUM && !g->takes_retractions && state.rest == 0 &&
               __builtin_add_overflow(state.value.integer, cell.integer, &sum);
    }
    bool was_finite = isfinite(state.rest);
    aggregate_add(a, &state, cell, false, NULL);
    return was_finite && !isfinite(state.rest);
}

const struct expression *group_overflow(struct aggregation *g, const struct group *group,
                                        size_t row)
{
    for (size_t i = 0; g->op->flow->skips_overflows && i < g->count; i++) {
        const struct aggregate *a = &g->aggregates[i];
        const struct column *argument = g->arguments[i];
        if (argument && !argument->nulls[row] &&
            overflows(g, a, group->states[i], argument->cells[row]) &&
            !(a->distinct && members_have(g, group, i, argument->cells[row]))) {
            return a->argument;
        }
    }
    return NULL;
}

bool group_admits(struct aggregation *g, const struct group *group, size_t row)
{
    const struct expression *where = group_overflow(g, group, row);
    if (where) {
        const struct flow_fault fault = {
            .at = g->op, .where = where, .fault = FAULT_OVERFLOW, .batch = g->batch, .row = row};
        g->op->flow->fault(g->op->flow->context, &fault);
    }
    return !where;
}

void group_add(struct aggregation *g, const struct group *group, size_t row, struct arena *texts)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct column *argument = g->arguments[i];
        if (!argument) {
            group->states[i].count++;
        } else if (!g->has_members || argument->nulls[row] ||
                   members_update(g, group, i, argument->cells[row], 1)) {
            aggregate_add(&g->aggregates[i], &group->states[i], argument->cells[row],
                          argument->nulls[row], texts);
        }
    }
}

void group_retract(struct aggregation *g, const struct group *group, size_t row)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct column *argument = g->arguments[i];
        if (!argument) {
            group->states[i].count--;
        } else if (!argument->nulls[row] && group->states[i].count > 0 &&
                   members_update(g, group, i, argument->cells[row], -1)) {
            aggregate_remove(&g->aggregates[i], &group->states[i], argument->cells[row], false);
        }
    }
}

void group_forget(struct aggregation *g, const struct group *group)
{
    if (g->has_members) {
        key_encode_integer(map_key(&g->members), group->id);
        map_delete_range(&g->members);
    }
}

/* ---- results ---- */

bool group_result(struct aggregation *g, const struct group *group, size_t i, union cell *out,
                  enum fault *fault)
{
    const struct aggregate *a = &g->aggregates[i];
    bool has_value = members_decide(g, a) ? members_result(g, group, i, out, fault)
                                          : aggregate_result(a, &group->states[i], out, fault);
    if (has_value && type_has_bytes(a->type)) {
        out->text = arena_copy(&g->texts, out->text);
    }
    return has_value;
}

/* The partition key of a result: what it is grouped by, but for the time. */
static struct bytes partition_key(struct aggregation *g, size_t row)
{
    struct bytes key = {NULL, 0};
    for (size_t i = 0; i < g->terms->count; i++) {
        const struct column *column = &g->out->columns[COLUMN_FIRST + i];
        if (g->terms->kinds[i] == TERM_KEY && !column->nulls[row]) {
            key = partition_key_add(&g->texts, key, g->terms->list[i]->type, column->cells[row]);
        }
    }
    return key.data ? key : bytes_of("", 0);
}

struct flow_fault group_write(struct aggregation *g, const struct group *group, int64_t time,
                              size_t row)
{
    struct flow_fault report = {.at = g->op, .batch = g->out, .row = row, .is_result = true};
    struct column *column = &g->out->columns[COLUMN_FIRST];
    for (size_t i = 0; i < g->terms->count; i++, column++) {
        column->cells[row] = group->cells[i];
        column->nulls[row] = group->nulls[i];
        if (type_has_bytes(g->terms->list[i]->type) && !group->nulls[i]) {
            column->cells[row].text = arena_copy(&g->texts, group->cells[i].text);
        }
    }
    for (size_t i = 0; i < g->count; i++, column++) {
        enum fault before = report.fault;
        column->nulls[row] = !group_result(g, group, i, &column->cells[row], &report.fault);
        report.where = report.fault != before ? g->aggregates[i].argument : report.where;
    }
    g->out->columns[COLUMN_TIME].cells[row].integer = time;
    g->out->columns[COLUMN_KEY].cells[row].text = partition_key(g, row);
    return report;
}

void group_emit(struct aggregation *g, const struct group *group, int64_t time)
{
    const struct flow_fault report = group_write(g, group, time, g->out->count);
    if (report.fault != FAULT_NONE) {
        g->op->flow->fault(g->op->flow->context, &report);
    } else if (++g->out->count == BATCH_ROWS || g->texts.taken > TRIAL_TEXT_MAX) {
        aggregation_flush(g);
    }
}

void aggregation_flush(struct aggregation *g)
{
    output_flush_texts(g->op, g->out, &g->texts);
}
