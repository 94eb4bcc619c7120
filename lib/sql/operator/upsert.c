/* It remembers the rows that it has emitted. After an update it emits the new result, and deletes the
 * keys that only the earlier generation had. */
#include "lib/sql/operator/upsert.h"

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/retraction.h"

struct upsert {
    struct op op;
    struct upsert_options options;
    struct map current; /* by key: the generation, the key's cells, the row */
    /* Rows that a later one with the same key hides: */
    struct map hidden;  /* by key and number: the row */
    struct map numbers; /* by key, row and number: nothing */
    struct expiry expiry;
    int64_t generation, last_number;
    int64_t columns_sum; /* of the rows in `current` */
    struct op **sources;
    size_t source_count;
    /* Of the present change: */
    struct hash_table touched; /* its keys but the first, which mostly is the only one */
    struct encoder pending;    /* for each: the key, whether it had a row, that or the first one */
    int64_t time;
    uint32_t origin;
    struct encoder row, key_cells;
    struct outlet outlet;
};

/* ---- the rows of the key in current.key ---- */

/* Empty: there is none. */
static struct bytes current_row(struct upsert *u)
{
    if (!map_get(&u->current) || integer_decode(&u->current.found) != u->generation) {
        return bytes_of(NULL, 0);
    }
    (void)bytes_decode(&u->current.found);
    return u->current.found.rest;
}

static void set_current_row(struct upsert *u, struct bytes row)
{
    integer_encode(map_value(&u->current), u->generation);
    bytes_encode(&u->current.value, encoded(&u->key_cells));
    raw_encode(&u->current.value, row);
    map_put(&u->current);
}

/* Sets the keys of `hidden` and `numbers`. Returns the size of the latter without the number. */
static size_t address_hidden(struct upsert *u, struct bytes row, int64_t number)
{
    raw_encode(map_key(&u->hidden), encoded(&u->current.key));
    key_encode_integer(&u->hidden.key, number);
    raw_encode(map_key(&u->numbers), encoded(&u->current.key));
    struct reader in = reader_of(row);
    for (size_t i = 0; i + 1 < u->options.width; i++) {
        struct bytes rest = in.rest;
        (void)cell_decode(&in, u->options.types[i], &(union cell){0});
        if (!u->options.reads_time[i]) {
            raw_encode(&u->numbers.key, bytes_of(rest.data, rest.size - in.rest.size));
        }
    }
    size_t prefix = u->numbers.key.buf.size;
    key_encode_integer(&u->numbers.key, number);
    return prefix;
}

static void hide_row(struct upsert *u, struct bytes row)
{
    (void)address_hidden(u, row, ++u->last_number);
    raw_encode(map_value(&u->hidden), row);
    map_put(&u->hidden);
    map_put(&u->numbers);
}

/* False: no hidden row equals it. */
static bool delete_hidden(struct upsert *u, struct bytes row)
{
    size_t prefix = address_hidden(u, row, INT64_MAX);
    if (!map_seek(&u->numbers, SEEK_BEFORE, prefix)) {
        return false;
    }
    struct reader key = reader_of(u->numbers.tree.key);
    (void)reader_take(&key, prefix);
    (void)address_hidden(u, row, key_decode_integer(&key));
    map_delete(&u->numbers);
    map_delete(&u->hidden);
    return true;
}

static void withdraw_row(struct upsert *u, struct bytes row)
{
    bool hides_rows = u->hidden.tree.count > 0;
    if (hides_rows && delete_hidden(u, row)) {
        return;
    }
    if (hides_rows && map_seek(&u->hidden, SEEK_BEFORE, u->current.key.buf.size)) {
        set_current_row(u, u->hidden.found.rest);
        (void)delete_hidden(u, u->hidden.found.rest);
    } else {
        map_delete(&u->current);
    }
}

static void forget_upserted(struct expiry *expiry, struct bytes key)
{
    struct upsert *u = CONTAINER_OF(expiry, struct upsert, expiry);
    raw_encode(map_key(&u->current), key);
    raw_encode(map_key(&u->hidden), key);
    raw_encode(map_key(&u->numbers), key);
    map_delete(&u->current);
    map_delete_range(&u->hidden);
    map_delete_range(&u->numbers);
}

/* ---- changes ---- */

/* Its time and partition key are left out, because a retraction may have others. */
static void encode_upserted(struct upsert *u, const struct batch *batch, size_t row)
{
    const struct upsert_options *o = &u->options;
    (void)encoder_reset(&u->row);
    (void)encoder_reset(&u->key_cells);
    for (size_t i = 0; i + 1 < o->width; i++) {
        const struct column *column = &batch->columns[i];
        cell_encode(&u->row, o->types[i], column->cells[row],
                    i < COLUMN_FIRST || column->nulls[row]);
    }
    for (size_t i = 0; i < o->key_count; i++) {
        const struct column *column = &batch->columns[o->keys[i]->index];
        cell_encode(&u->key_cells, o->keys[i]->type, column->cells[row], column->nulls[row]);
    }
}

static void touch_key(struct upsert *u, struct bytes old)
{
    struct bytes key = encoded(&u->current.key), ignored;
    struct reader first = reader_of(encoded(&u->pending));
    bool is_first = first.rest.size == 0;
    if (is_first || (!bytes_equal(bytes_decode(&first), key) &&
                     (u->touched.count == 0 || !hash_table_get(&u->touched, key, &ignored)))) {
        u->pending.failed |=
            !is_first && !hash_table_put(&u->touched, key, bytes_of("", 0), SIZE_MAX);
        bytes_encode(&u->pending, key);
        integer_encode(&u->pending, old.size > 0);
        bytes_encode(&u->pending, old.size > 0 ? old : encoded(&u->row));
    }
    if (u->pending.failed || u->row.failed || u->key_cells.failed) {
        flow_fail(u->op.flow, "out of memory");
    }
}

static void upsert_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    const struct upsert_options *o = &u->options;
    const struct terms terms = {.count = o->key_count, .list = o->keys};
    const struct column *keys[GROUP_TERMS_MAX];
    if (op->restates) { /* until then, its state is what the earlier version has written */
        return;
    }
    expressions_run(o->keys, o->key_count, rows, keys);
    EACH_ROW(rows, r)
    {
        expiry_visit(&u->expiry, &terms, keys, rows->batch, r);
        expiry_write(&u->expiry);
        keys_encode(map_key(&u->current), o->keys, o->key_count, keys, r);
        encode_upserted(u, rows->batch, r);
        struct bytes old = current_row(u);
        touch_key(u, old);
        u->time = batch_time(rows->batch, r);
        u->origin = rows->batch->origins[r];
        if (column_is_true(&rows->batch->columns[o->width - 1], r)) {
            withdraw_row(u, encoded(&u->row));
            continue;
        }
        if (old.size > 0) {
            hide_row(u, old);
        }
        set_current_row(u, encoded(&u->row));
    }
}

static void emit_upserted(struct upsert *u, struct bytes row, bool is_deletion)
{
    struct batch *out = u->outlet.batch;
    out->origins[out->count] = u->origin;
    out->columns[out->width - 1].cells[out->count].integer = is_deletion;
    outlet_add(&u->outlet, row, u->time);
}

/* The old row with the event time of the change. With its own, a join by event time would take it for
 * a row that never existed. The result may lie in u.row. */
static struct bytes deletion_of(struct upsert *u, struct bytes old)
{
    const struct upsert_options *o = &u->options;
    const union cell *time = u->op.flow->change_time;
    if (!time) {
        return old;
    }
    struct reader in = reader_of(old);
    (void)encoder_reset(&u->row);
    for (size_t i = 0; i + 1 < o->width; i++) {
        struct bytes rest = in.rest;
        union cell cell = {0};
        (void)cell_decode(&in, o->types[i], &cell);
        if (o->has_event_time[i] && o->types[i].kind == TYPE_TIMESTAMP &&
            cell.integer < time->integer) {
            cell_encode(&u->row, o->types[i], *time, false);
        } else {
            raw_encode(&u->row, bytes_of(rest.data, rest.size - in.rest.size));
        }
    }
    if (u->row.failed) {
        flow_fail(u->op.flow, "out of memory");
        return old;
    }
    return encoded(&u->row);
}

void operator_end_change(struct op *op)
{
    while (op && op->kind->rows != upsert_rows) {
        op = op->next;
    }
    if (!op) {
        return;
    }
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    for (struct reader in = reader_of(encoded(&u->pending));
         in.rest.size > 0 && !op->flow->failed;) {
        raw_encode(map_key(&u->current), bytes_decode(&in));
        bool had_row = integer_decode(&in) != 0;
        struct bytes old = bytes_decode(&in), row = current_row(u);
        if (!had_row || !bytes_equal(old, row)) {
            emit_upserted(u, row.size > 0 ? row : deletion_of(u, old), row.size == 0);
        }
    }
    (void)encoder_reset(&u->pending);
    hash_table_clear(&u->touched);
    outlet_flush(&u->outlet);
}

/* ---- updates ---- */

/* For a row with other columns: all but the key are NULL. */
static void emit_deleted_key(struct upsert *u, struct bytes key_cells, int64_t time)
{
    const struct upsert_options *o = &u->options;
    struct batch *out = u->outlet.batch;
    struct reader in = reader_of(key_cells);
    for (size_t i = 0; i + 1 < o->width; i++) {
        out->columns[i].nulls[0] = i != COLUMN_TIME;
    }
    for (size_t i = 0; i < o->key_count; i++) {
        row_decode(&in, &o->keys[i]->type, 1, &out->columns[o->keys[i]->index], 0);
    }
    out->columns[COLUMN_TIME].cells[0].integer = time;
    out->columns[o->width - 1].cells[0].integer = true;
    out->origins[0] = 0;
    out->count = 1;
    outlet_flush(&u->outlet);
}

static void upsert_restate(struct op *op, int64_t time)
{
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    struct map *current = &u->current;
    u->generation++;
    map_clear(&u->hidden);
    map_clear(&u->numbers);
    for (size_t i = 0; i < u->source_count; i++) {
        operator_restate(u->sources[i]);
    }
    u->time = time;
    u->origin = 0;
    for (bool has_more = map_first(current); has_more; has_more = map_next(current)) {
        if (integer_decode(&current->found) == u->generation) {
            continue;
        }
        struct bytes key_cells = bytes_decode(&current->found);
        bool is_deleted = !expiry_has_passed(&u->expiry, current->tree.key);
        if (is_deleted && u->columns_sum == u->options.columns_sum) {
            emit_upserted(u, current->found.rest, true);
        } else if (is_deleted) {
            emit_deleted_key(u, key_cells, time);
        }
        map_delete_found(current);
    }
    outlet_flush(&u->outlet);
    u->columns_sum = u->options.columns_sum;
    map_rehash(current);
}

static void upsert_describe(struct op *op, struct lineage *l)
{
    const struct upsert_options *o = &CONTAINER_OF(op, struct upsert, op)->options;
    l->state = o->identity;
    for (size_t i = 0; i < o->key_count; i++) {
        l->state = lineage_mix_type(l->state, o->keys[i]->type);
    }
    lineage_number(l, (int64_t)(l->state + o->columns_sum));
    lineage_pass(l, 0, o->width);
    l->updates = true;
}

/* ---- the operator ---- */

static void upsert_persist(struct op *op, struct archive *archive)
{
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    CHECK(u->pending.buf.size == 0);
    archive_integer(archive, &u->generation);
    archive_integer(archive, &u->last_number);
    archive_integer(archive, &u->columns_sum);
}

static void upsert_release(struct op *op)
{
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    hash_table_release(&u->touched);
    buf_release(&u->pending.buf);
    buf_release(&u->row.buf);
    buf_release(&u->key_cells.buf);
    outlet_release(&u->outlet);
}

struct op *upsert_new(struct arena *arena, const struct upsert_options *options)
{
    static const struct operator_kind kind = {.name = "output with deletions",
                                              .rows = upsert_rows,
                                              .since = since_the_start,
                                              .persist = upsert_persist,
                                              .describe = upsert_describe,
                                              .restate = upsert_restate,
                                              .release = upsert_release};
    CHECK(options->key_count <= GROUP_TERMS_MAX);
    struct upsert *u = arena_take(arena, sizeof(*u));
    if (!u || !outlet_init(&u->outlet, &u->op, arena, options->types, options->width - 1, 1)) {
        return NULL;
    }
    map_init_hashed(&u->current, &u->op);
    map_init(&u->hidden, &u->op);
    map_init(&u->numbers, &u->op);
    u->expiry = (struct expiry){.keys = &u->current, .forget = forget_upserted};
    expiry_init(&u->expiry, &u->op);
    u->op.kind = &kind;
    u->op.is_open_ended = true;
    u->options = *options;
    u->columns_sum = options->columns_sum;
    return &u->op;
}

bool upsert_find_sources(struct arena *arena, struct op *op, struct op *const *operators,
                         size_t count)
{
    struct upsert *u = CONTAINER_OF(op, struct upsert, op);
    int64_t longest_ms = 0;
    u->sources = arena_take(arena, count * sizeof(struct op *));
    for (size_t i = 0; u->sources && i < count; i++) {
        struct op *source = operators[i];
        if (source->kind->restate && operator_next_with_state(source) == op) {
            int64_t ttl_ms = source->expiries->ttl_ms > 0 ? source->expiries->ttl_ms : TIME_NEVER;
            longest_ms = ttl_ms > longest_ms ? ttl_ms : longest_ms;
            u->sources[u->source_count++] = source;
        }
    }
    (void)operator_set_ttl(op, 0, longest_ms == TIME_NEVER ? 0 : longest_ms);
    return u->sources != NULL;
}
