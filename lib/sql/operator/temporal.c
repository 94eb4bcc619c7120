/* The table's rows come as they arrive. The stream's rows have waited in the watermark, if at all, so
 * this operator keeps none of them. */
#include "lib/sql/operator/temporal.h"

#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/table_rows.h"

enum { GRACE_MS = MS_MINUTE }; /* for which a replaced version serves rows behind the watermark */

struct temporal {
    struct op op;
    struct temporal_options options;
    struct table_rows own; /* with op.table, it has only a horizon */
    int64_t joined;        /* the latest time as of which the table was read */
    struct batch *out;
    struct arena texts; /* of its rows */
    bool is_frozen;     /* see temporal_freeze() */
};

static struct table_rows *rows_of_table(struct temporal *t)
{
    return t->op.table ? table_rows_of(t->op.table) : &t->own;
}

static void raise_horizon(struct temporal *t, int64_t now)
{
    if (t->is_frozen) {
        return;
    }
    table_rows_raise_horizon(&t->own, time_before(now, t->options.lag_ms + GRACE_MS));
    if (t->op.table) {
        table_follow_horizons(t->op.table);
    }
}

/* ---- rows ---- */

/* A row of either side, whose key is encoded in the table. */
struct arrival {
    const struct batch *batch;
    size_t row;
    bool has_key; /* no part of it is NULL */
    int64_t time; /* if there are versions */
};

static void report(struct temporal *t, const struct arrival *a, enum fault fault, const char *text)
{
    const struct flow_fault report = {
        .at = &t->op, .fault = fault, .batch = a->batch, .row = a->row, .text = text};
    t->op.flow->fault(t->op.flow->context, &report);
}

static void change_table(struct temporal *t, const struct arrival *a)
{
    const struct temporal_options *o = &t->options;
    bool deletes = o->deletion && column_is_true(&a->batch->columns[o->deletion], a->row);
    if (!a->has_key) { /* no row could match it */
        if (deletes && o->is_declared && !deletes_null_key(o->key_count, a->batch, a->row)) {
            report(t, a, FAULT_INVALID_ARGUMENT, "the deletion lacks a column of the PRIMARY KEY");
        }
        return;
    }
    if (!t->op.table) {
        table_rows_change(&t->own, a->batch, a->row, a->time);
    }
    if (!o->times[TEMPORAL_TABLE]) {
        return;
    }
    if (o->watermark) {
        int64_t waiting = watermark_oldest_arrival(o->watermark);
        raise_horizon(t, waiting < a->time ? waiting : a->time);
    } else if (a->time < t->joined) {
        report(t, a, FAULT_LATE_ROW,
               "later rows were joined without this row of the table; it counts from now on");
    }
}

static void clear_table_columns(struct temporal *t, size_t row)
{
    for (size_t i = COLUMN_FIRST + t->options.sides[TEMPORAL_STREAM].width; i < t->out->width;
         i++) {
        t->out->columns[i].nulls[row] = true;
    }
}

static void flush_pairs(struct temporal *t)
{
    struct batch *out = t->out;
    uint16_t selection[BATCH_ROWS];
    const struct rows chosen = operator_choose(&t->op, t->options.on, out, selection);
    size_t count = 0;
    for (size_t row = 0, next = 0; row < out->count; row++) {
        bool matches = next < chosen.count && chosen.selection[next] == row;
        next += matches;
        if (!matches) {
            clear_table_columns(t, row);
        }
        if (matches || t->options.sides[TEMPORAL_STREAM].keeps) {
            batch_copy_row(out, row, out, count++, 0);
        }
    }
    out->count = count;
    output_flush_texts(&t->op, out, &t->texts);
}

/* `partner`: a row of the table; empty: none. */
static void add_pair(struct temporal *t, const struct arrival *a, struct bytes partner)
{
    const struct join_side *table = &t->options.sides[TEMPORAL_TABLE];
    struct batch *out = t->out, frame = *a->batch;
    frame.width = COLUMN_FIRST;
    batch_copy_row(&frame, a->row, out, out->count, 0);
    batch_copy_row(a->batch, a->row, out, out->count, COLUMN_FIRST);
    if (partner.size > 0) {
        struct reader in = reader_of(arena_copy(&t->texts, partner));
        row_decode(&in, table->types, table->width, &out->columns[out->width - table->width],
                   out->count);
    } else {
        clear_table_columns(t, out->count);
    }
    if (++out->count == BATCH_ROWS || t->texts.taken > TRIAL_TEXT_MAX) {
        flush_pairs(t);
    }
}

static void read_table(struct temporal *t, const struct arrival *a)
{
    struct bytes partner = {0};
    if (a->has_key && t->options.times[TEMPORAL_STREAM] && a->time > t->joined && !t->is_frozen) {
        t->joined = a->time;
    }
    if (a->has_key && !table_rows_find(rows_of_table(t), a->time, &partner)) {
        report(t, a, FAULT_LATE_ROW, "the table no longer has its row of that time");
        return;
    }
    if (partner.size > 0 || t->options.sides[TEMPORAL_STREAM].keeps) {
        add_pair(t, a, partner);
    }
}

/* ---- the operator ---- */

static void temporal_time(struct op *op, int64_t now)
{
    struct temporal *t = CONTAINER_OF(op, struct temporal, op);
    if (t->options.times[TEMPORAL_STREAM] && !t->options.watermark && time_is_valid(now)) {
        raise_horizon(t, now);
    }
}

/* Time alone emits nothing, but it ends versions. */
static int64_t temporal_next(struct op *op)
{
    (void)op;
    return TIME_NEVER;
}

static void temporal_rows(struct op *op, unsigned side, const struct rows *given)
{
    struct temporal *t = CONTAINER_OF(op, struct temporal, op);
    const struct temporal_options *o = &t->options;
    const struct column *keys[GROUP_TERMS_MAX];
    uint16_t selection[BATCH_ROWS];
    CHECK(given->batch->width == o->sides[side].width);
    op->types = o->sides[side].types;
    op->width = o->sides[side].width;
    expressions_run(o->sides[side].keys, o->key_count, given, keys);
    const struct column *times = o->times[side] ? expression_run(o->times[side], given) : NULL;
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        struct arrival a = {rows.batch, r, true, times ? times->cells[r].integer : 0};
        for (size_t i = 0; i < o->key_count; i++) {
            a.has_key &= !keys[i]->nulls[r];
        }
        keys_encode(table_key(&rows_of_table(t)->rows), o->sides[side].keys, o->key_count, keys, r);
        if (times && (times->nulls[r] || !time_is_valid(a.time))) {
            report(t, &a, FAULT_INVALID_ARGUMENT, "the row has no time");
        } else if (side == TEMPORAL_STREAM) {
            read_table(t, &a);
            temporal_time(op, batch_time(rows.batch, r));
        } else {
            change_table(t, &a);
        }
    }
    if (t->out->count > 0) {
        flush_pairs(t);
    }
}

static bool temporal_partition(const struct op *op, const bool *const in[2], bool *out)
{
    const struct temporal_options *o = &((const struct temporal *)op)->options;
    const struct join_side *stream = &o->sides[TEMPORAL_STREAM], *table = &o->sides[TEMPORAL_TABLE];
    bool is_keyed = false;
    if (COLUMN_FIRST + stream->width + table->width > PARTITION_COLUMNS) {
        return false;
    }
    for (size_t i = 0; i < o->key_count; i++) {
        size_t key = partition_source(table->keys[i], in[TEMPORAL_TABLE]);
        if (key >= COLUMN_FIRST &&
            partition_source(stream->keys[i], in[TEMPORAL_STREAM]) >= COLUMN_FIRST) {
            out[COLUMN_FIRST + stream->width + key] = !stream->keeps;
            is_keyed = true;
        }
    }
    for (size_t i = COLUMN_FIRST; i < stream->width; i++) {
        out[COLUMN_FIRST + i] = in[TEMPORAL_STREAM][i];
    }
    out[COLUMN_KEY] = in[TEMPORAL_STREAM][COLUMN_KEY];
    return is_keyed;
}

static void temporal_split(struct op *op, struct op *from, const struct split *split)
{
    struct temporal *t = CONTAINER_OF(op, struct temporal, op);
    struct temporal *other = CONTAINER_OF(from, struct temporal, op);
    table_rows_split(&t->own, &other->own, TEMPORAL_TABLE, split);
    t->joined = other->joined > t->joined ? other->joined : t->joined;
}

static void temporal_persist(struct op *op, struct archive *archive)
{
    struct temporal *t = CONTAINER_OF(op, struct temporal, op);
    table_rows_persist(&t->own, archive);
    archive_integer(archive, &t->joined);
}

/* Its state does not depend on which rows the stream has. */
static void temporal_describe(struct op *op, struct lineage *l)
{
    const struct temporal_options *o = &CONTAINER_OF(op, struct temporal, op)->options;
    const struct join_side *stream = &o->sides[TEMPORAL_STREAM], *table = &o->sides[TEMPORAL_TABLE];
    const struct row_lineage *changes = &l->in[TEMPORAL_TABLE];
    uint64_t inputs = l->signature;
    l->signature = changes->hash + (o->deletion ? lineage_read(changes, o->deletion) : 0);
    lineage_expressions(l, TEMPORAL_TABLE, table->keys, o->key_count);
    lineage_clock(l, TEMPORAL_TABLE, o->times[TEMPORAL_TABLE]);
    lineage_clock(l, TEMPORAL_STREAM, o->times[TEMPORAL_STREAM]);
    if (op->held) {
        lineage_hold(l, TEMPORAL_TABLE, op->held);
        lineage_store(l, TEMPORAL_TABLE, table->types, table->width);
    }
    l->state = l->signature + (op->table != NULL);
    l->signature += inputs;
    lineage_expressions(l, TEMPORAL_STREAM, stream->keys, o->key_count);
    lineage_number(l, stream->keeps);
    lineage_pass(l, TEMPORAL_STREAM, COLUMN_FIRST);
    lineage_pass(l, TEMPORAL_STREAM, stream->width);
    lineage_pass(l, TEMPORAL_TABLE, table->width);
    lineage_condition(l, o->on);
}

static void temporal_recode(struct op *op, const struct recoding *sides)
{
    struct map *rows = &CONTAINER_OF(op, struct temporal, op)->own.rows;
    for (bool has_more = map_first(rows); has_more; has_more = map_next(rows)) {
        if (rows->found.rest.size > 0) {
            raw_encode(map_key(rows), rows->tree.key);
            row_recode(map_value(rows), rows->found.rest, &sides[TEMPORAL_TABLE]);
            map_put(rows);
        }
    }
}

static void temporal_each_entry(struct op *op, table_entry_fn *visit, void *context)
{
    table_each_entry(&CONTAINER_OF(op, struct temporal, op)->own.rows, op->held, visit, context);
}

static void temporal_adopt(void *op, const struct table_entry *entry)
{
    table_rows_adopt(&((struct temporal *)op)->own, entry);
}

static void temporal_release(struct op *op)
{
    arena_release(&CONTAINER_OF(op, struct temporal, op)->texts);
}

struct op *temporal_new(struct arena *arena, const struct temporal_options *options)
{
    static const struct operator_kind kind = {.name = "join with a table",
                                              .takes_stragglers = true,
                                              .rows = temporal_rows,
                                              .time = temporal_time,
                                              .next_time = temporal_next,
                                              .since = since_the_start,
                                              .partition = temporal_partition,
                                              .split = temporal_split,
                                              .persist = temporal_persist,
                                              .describe = temporal_describe,
                                              .recode = temporal_recode,
                                              .each_entry = temporal_each_entry,
                                              .adopt = temporal_adopt,
                                              .release = temporal_release};
    const struct join_side *table = &options->sides[TEMPORAL_TABLE];
    struct temporal *t = arena_take(arena, sizeof(*t));
    if (!t) {
        return NULL;
    }
    const struct table_options held = {table->types,      table->width,
                                       table->keys,       options->key_count,
                                       options->deletion, options->times[TEMPORAL_TABLE]};
    table_rows_init(&t->own, &t->op, &held);
    t->op.kind = &kind;
    t->options = *options;
    t->joined = INT64_MIN;
    t->out = batch_new(arena, COLUMN_FIRST + options->sides[TEMPORAL_STREAM].width + table->width);
    return t->out ? &t->op : NULL;
}

const int64_t *temporal_horizon(struct op *op)
{
    return &CONTAINER_OF(op, struct temporal, op)->own.horizon;
}

void temporal_freeze(struct op *op)
{
    CONTAINER_OF(op, struct temporal, op)->is_frozen = true;
}

bool operator_is_temporal(const struct op *op)
{
    return op->kind->rows == temporal_rows;
}
