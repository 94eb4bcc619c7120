#include "lib/sql/operator/table.h"

#include "lib/sql/operator/table_rows.h"

struct table_reader {
    struct table_reader *next;
    struct op *op;
    unsigned side;
    const int64_t *horizon; /* NULL: it gets changes */
};

struct shared_table {
    struct op op;
    struct table_rows state;
    struct table_reader *readers, **end;
    struct batch *change; /* NULL: only joins read it */
};

struct table_rows *table_rows_of(struct op *op)
{
    return &CONTAINER_OF(op, struct shared_table, op)->state;
}

void table_follow_horizons(struct op *op)
{
    struct shared_table *t = CONTAINER_OF(op, struct shared_table, op);
    int64_t horizon = TIME_NEVER;
    for (const struct table_reader *reader = t->readers; reader; reader = reader->next) {
        horizon = time_earlier(horizon, *reader->horizon);
    }
    table_rows_raise_horizon(&t->state, horizon);
}

/* ---- rows ---- */

/* The row that was found becomes the first of `change`. */
static void decode_found_row(struct shared_table *t, int64_t time, uint32_t origin)
{
    struct batch *out = t->change;
    row_decode(&t->state.rows.found, t->state.options.types, out->width, out->columns, 0);
    out->columns[COLUMN_TIME].cells[0].integer = time;
    out->origins[0] = origin;
    out->count = 1;
}

/* For a change that has found no row. A key may have NULLs, but a deletion of such a key is then rather
 * a tombstone, which cannot name several columns. A join reports that itself. */
static void check_deletion(struct shared_table *t, const struct batch *batch, size_t row)
{
    const struct table_options *o = &t->state.options;
    if (!o->deletion || !column_is_true(&batch->columns[o->deletion], row)) {
        return;
    }
    bool lacks_key = false, has_join = false;
    for (size_t i = 0; i < o->key_count; i++) {
        lacks_key |= batch->columns[o->keys[i]->index].nulls[row];
    }
    for (const struct table_reader *reader = t->readers; reader; reader = reader->next) {
        has_join |= reader->horizon != NULL;
    }
    if (lacks_key && !has_join && !deletes_null_key(o->key_count, batch, row)) {
        const struct flow_fault fault = {.at = &t->op,
                                         .fault = FAULT_INVALID_ARGUMENT,
                                         .batch = batch,
                                         .row = row,
                                         .text = "the deletion lacks a column of the PRIMARY KEY"};
        t->op.flow->fault(t->op.flow->context, &fault);
    }
}

static void pass_change(struct shared_table *t, const struct batch *batch, size_t row)
{
    t->change->count = 0;
    if (map_get(&t->state.rows)) {
        decode_found_row(t, batch_time(batch, row), batch->origins[row]);
    } else {
        check_deletion(t, batch, row);
    }
    batch_copy_row(batch, row, t->change, t->change->count++, 0);
    for (const struct table_reader *reader = t->readers; reader; reader = reader->next) {
        if (!reader->horizon) {
            operator_push(reader->op, reader->side, t->change);
        }
    }
}

void table_restate(struct op *op, struct op *reader, int64_t time)
{
    struct shared_table *t = CONTAINER_OF(op, struct shared_table, op);
    struct map *rows = &t->state.rows;
    for (bool has_more = map_first(rows); has_more; has_more = map_next(rows)) {
        decode_found_row(t, time, 0);
        operator_push(reader, 0, t->change);
    }
    map_rehash(rows);
}

/* The joins report rows without a time or a key. */
static void shared_table_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct shared_table *t = CONTAINER_OF(op, struct shared_table, op);
    const struct table_options *o = &t->state.options;
    const struct column *keys[GROUP_TERMS_MAX];
    const struct column *times = o->time ? &rows->batch->columns[o->time->index] : NULL;
    CHECK(rows->batch->width == o->width);
    expressions_run(o->keys, o->key_count, rows, keys);
    EACH_ROW(rows, r)
    {
        keys_encode(table_key(&t->state.rows), o->keys, o->key_count, keys, r);
        if (t->change) {
            pass_change(t, rows->batch, r);
        }
        if (!times || (!times->nulls[r] && time_is_valid(times->cells[r].integer))) {
            table_rows_change(&t->state, rows->batch, r, times ? times->cells[r].integer : 0);
        }
    }
    for (const struct table_reader *reader = t->readers; reader; reader = reader->next) {
        const struct rows same = {rows->batch, rows->selection, rows->count, &reader->op->texts,
                                  &reader->op->faults};
        if (reader->horizon) {
            operator_take(reader->op, reader->side, &same);
        }
    }
}

/* ---- the operator ---- */

static void shared_table_readers(struct op *op, reader_fn *visit, void *context)
{
    const struct shared_table *t = CONTAINER_OF(op, struct shared_table, op);
    for (const struct table_reader *reader = t->readers; reader; reader = reader->next) {
        visit(reader->op, reader->side, context);
    }
}

/* Its readers check that the value is part of the key. */
static bool shared_table_partition(const struct op *op, const bool *const in[2], bool *out)
{
    (void)op;
    memcpy(out, in[0], PARTITION_COLUMNS * sizeof(*out));
    return true;
}

static void shared_table_split(struct op *op, struct op *from, const struct split *split)
{
    table_rows_split(table_rows_of(op), table_rows_of(from), 0, split);
}

static void shared_table_persist(struct op *op, struct archive *archive)
{
    table_rows_persist(table_rows_of(op), archive);
}

/* Its readers have the same lineage as with a copy of their own. */
static void shared_table_describe(struct op *op, struct lineage *l)
{
    lineage_hold(l, 0, op->held);
    lineage_number(l, (int64_t)(l->held.identity + l->held.time + l->held.all_columns));
    l->is_transparent = true;
}

static void shared_table_each_entry(struct op *op, table_entry_fn *visit, void *context)
{
    table_each_entry(&table_rows_of(op)->rows, op->held, visit, context);
}

static void shared_table_adopt(void *op, const struct table_entry *entry)
{
    table_rows_adopt(table_rows_of(op), entry);
}

struct op *table_new(struct arena *arena, const struct table_options *options)
{
    static const struct operator_kind kind = {.name = "table",
                                              .rows = shared_table_rows,
                                              .since = since_the_start,
                                              .readers = shared_table_readers,
                                              .partition = shared_table_partition,
                                              .split = shared_table_split,
                                              .persist = shared_table_persist,
                                              .describe = shared_table_describe,
                                              .each_entry = shared_table_each_entry,
                                              .adopt = shared_table_adopt};
    struct shared_table *t = arena_take(arena, sizeof(*t));
    if (!t) {
        return NULL;
    }
    table_rows_init(&t->state, &t->op, options);
    t->op.kind = &kind;
    t->end = &t->readers;
    return &t->op;
}

bool table_add_reader(struct arena *arena, struct op *op, struct op *reader, unsigned side,
                      const int64_t *horizon)
{
    struct shared_table *t = CONTAINER_OF(op, struct shared_table, op);
    struct table_reader *added = arena_take(arena, sizeof(*added));
    CHECK(horizon || !op->held->time);
    if (!added) {
        return false;
    }
    *added = (struct table_reader){.op = reader, .side = side, .horizon = horizon};
    *t->end = added;
    t->end = &added->next;
    t->change = t->change || horizon ? t->change : batch_new(arena, op->held->width);
    reader->table = op;
    reader->held = NULL;
    return !arena->failed;
}
