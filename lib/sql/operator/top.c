/* The top rows of each key.
 *
 * `rows` has them in their order: by key, terms and number of arrival. A row that has left the top
 * cannot return and is deleted, so most rows are rejected by one look at `heads`. With retractions it
 * can: then all rows are kept, and the top before a change is compared with the top after it. */
#include "lib/sql/operator/top.h"

#include "lib/sql/operator/reorder.h"
#include "lib/sql/operator/retraction.h"

static bool has_only_heads(const struct top_options *o)
{
    return o->limit == 1 && !o->window && !o->changes.retracted;
}

/* ---- rows ---- */

/* So that the changes of a key reach one shard, in their order. */
static struct bytes partition_key(struct top *top)
{
    struct bytes key = {NULL, 0};
    for (size_t i = 0; i < top->options.key_count; i++) {
        if (!top->keys[i]->nulls[top->row]) {
            key = partition_key_add(&top->op.texts, key, top->options.keys[i]->type,
                                    top->keys[i]->cells[top->row]);
        }
    }
    return key;
}

static struct encoder *encode_value(struct top *top, struct encoder *out)
{
    const struct top_options *o = &top->options;
    integer_encode(out, (int64_t)top->key_size);
    integer_encode(out, (int64_t)top->tie_size);
    for (size_t i = 0; i < o->width; i++) {
        const struct column *column = &top->batch->columns[i];
        if (i == COLUMN_KEY && !o->keeps_rows && (o->key_count > 0 || !o->window)) {
            cell_encode(out, o->types[i], (union cell){.text = partition_key(top)}, false);
        } else {
            cell_encode(out, o->types[i], column->cells[top->row], column->nulls[top->row]);
        }
    }
    return out;
}

static void put_row(struct top *top)
{
    (void)encode_value(top, map_value(&top->rows));
    map_put(&top->rows);
}

/* A rank of 0 is NULL. */
static void emit_at(struct top *top, struct bytes value, int64_t rank, bool is_retraction,
                    int64_t time)
{
    struct reader in = reader_of(value);
    struct batch *out = top->outlet.batch;
    struct column *extra = &out->columns[top->options.width];
    (void)integer_decode(&in);
    (void)integer_decode(&in);
    if (top->options.keeps_rows) {
        struct reader row = in;
        union cell own = {0};
        (void)cell_decode(&row, top->options.types[COLUMN_TIME], &own);
        time = own.integer;
    }
    extra[0].cells[out->count].integer = rank;
    extra[0].nulls[out->count] = rank == 0;
    extra[1].cells[out->count].integer = is_retraction;
    outlet_add(&top->outlet, in.rest, time);
}

/* A change that the present row has caused. */
static void emit(struct top *top, struct bytes value, int64_t rank, bool is_retraction)
{
    if (!top->options.window && (!is_retraction || top->options.changes.retracts)) {
        top->outlet.batch->origins[top->outlet.batch->count] = top->batch->origins[top->row];
        emit_at(top, value, top->options.shows_rank ? rank : 0, is_retraction,
                batch_time(top->batch, top->row));
    }
}

/* Finds the first row of the key in `heads`, and leaves the present row's key as it is. */
static bool find_first(struct top *top)
{
    return map_seek_to(&top->rows, SEEK_AT_LEAST, encoded(&top->heads.key),
                       top->heads.key.buf.size);
}

/* ---- input without retractions ---- */

/* The present row, which has been put, and the rows that it has moved down. */
static void emit_ranks(struct top *top)
{
    int64_t rank = 1;
    for (bool has_more = find_first(top); has_more; has_more = map_next(&top->rows), rank++) {
        int order = btree_compare(top->rows.tree.key, encoded(&top->rows.key));
        if (order > 0) {
            emit(top, top->rows.tree.value, rank - 1, true);
        }
        if (order >= 0) {
            emit(top, top->rows.tree.value, rank, false);
        }
    }
}

void top_put_only_row(struct top *top)
{
    struct encoder *head = map_value(&top->heads);
    integer_encode(head, 1);
    bytes_encode(head, encoded(&top->rows.key));
    raw_encode(head, encoded(encode_value(top, map_value(&top->rows))));
    map_put(&top->heads);
}

static void replace_only_row(struct top *top, bool has_old)
{
    if (has_old) {
        emit(top, top->heads.found.rest, 1, true);
    }
    top_put_only_row(top);
    emit(top, encoded(&top->rows.value), 1, false);
}

static void append_row(struct top *top)
{
    struct map *rows = &top->rows, *heads = &top->heads;
    raw_encode(map_key(heads), bytes_of(rows->key.buf.data, top->key_size));
    int64_t count = map_get(heads) ? integer_decode(&heads->found) : 0;
    struct bytes last = bytes_decode(&heads->found);
    bool is_full = count == top->options.limit;
    if (btree_compare(encoded(&rows->key), last) > 0) {
        if (is_full) {
            return;
        }
        last = encoded(&rows->key);
    } else if (top->options.is_final && top->op.flow->straggler.is_passing &&
               (is_full || top->options.shows_rank)) {
        operator_note_late(&top->op);
        return;
    }
    expiry_write(&top->expiry);
    if (has_only_heads(&top->options)) {
        replace_only_row(top, is_full);
        return;
    }
    put_row(top);
    if (is_full && map_seek_to(rows, SEEK_EQUAL, last, 0)) {
        emit(top, rows->tree.value, count, true);
        map_delete_found(rows);
        last = map_seek_to(rows, SEEK_BEFORE, last, 0) ? rows->tree.key : last;
    }
    integer_encode(map_value(heads), count + !is_full);
    bytes_encode(&heads->value, last);
    map_put(heads);
    if (top->options.shows_rank && !top->options.window) {
        emit_ranks(top);
    } else {
        emit(top, encoded(&rows->value), 0, false);
    }
}

/* ---- input with retractions ---- */

static void list_top(struct top *top, struct encoder *out)
{
    (void)encoder_reset(out);
    for (int64_t i = 0; i < top->options.limit && (i == 0 ? find_first(top) : map_next(&top->rows));
         i++) {
        bytes_encode(out, top->rows.tree.key);
        bytes_encode(out, top->rows.tree.value);
    }
    if (out->failed) {
        flow_fail(top->op.flow, "out of memory");
    }
}

/* The rows of `list` that `other` lacks, or has with another rank. */
static void emit_difference(struct top *top, struct bytes list, struct bytes other,
                            bool is_retraction)
{
    struct reader in = reader_of(list), others = reader_of(other);
    struct bytes other_key = {0};
    bool renews = !is_retraction && top->options.changes.retracts && operator_renews(top->op.next);
    for (int64_t rank = 1, other_rank = 0; in.rest.size > 0 && !top->op.flow->failed; rank++) {
        struct bytes key = bytes_decode(&in), value = bytes_decode(&in);
        for (; others.rest.size > 0 && btree_compare(other_key, key) < 0; other_rank++) {
            other_key = bytes_decode(&others);
            (void)bytes_decode(&others);
        }
        if (!bytes_equal(key, other_key) || (top->options.shows_rank && rank != other_rank)) {
            emit(top, value, rank, is_retraction);
        } else if (renews) {
            emit(top, value, rank, true);
            emit(top, value, rank, false);
        }
    }
}

static void end_change(struct top *top)
{
    list_top(top, &top->after);
    emit_difference(top, encoded(&top->before), encoded(&top->after), true);
    emit_difference(top, encoded(&top->after), encoded(&top->before), false);
}

void top_set_identity(struct op *op, const size_t *columns, size_t count)
{
    struct top *top = CONTAINER_OF(op, struct top, op);
    top->identity = columns;
    top->identity_count = count;
}

/* Deletes the earlier row with the present one's identity. */
static void replace_identical(struct top *top, bool is_retraction)
{
    struct map *heads = &top->heads;
    size_t key_size = heads->key.buf.size;
    for (size_t i = 0; i < top->identity_count; i++) {
        const struct column *column = &top->batch->columns[top->identity[i]];
        key_encode(&heads->key, top->options.types[top->identity[i]], column->cells[top->row],
                   column->nulls[top->row]);
    }
    if (is_retraction) {
        map_delete(heads);
    } else {
        if (map_get(heads) && map_seek_to(&top->rows, SEEK_EQUAL, heads->found.rest, 0)) {
            map_delete_found(&top->rows);
        }
        raw_encode(map_value(heads), encoded(&top->rows.key));
        map_put(heads);
    }
    heads->key.buf.size = key_size;
}

/* Equal terms are sorted by the rest of the row, so that a retraction finds it at once. */
static void change_row(struct top *top, bool is_retraction, bool is_first)
{
    struct map *rows = &top->rows;
    struct bytes key = bytes_of(rows->key.buf.data, top->key_size);
    if (is_first || !bytes_equal(key, encoded(&top->heads.key))) {
        if (!is_first) {
            end_change(top);
        }
        raw_encode(map_key(&top->heads), key);
        list_top(top, &top->before);
    }
    for (size_t i = COLUMN_FIRST; i < top->options.width; i++) {
        const struct column *column = &top->batch->columns[i];
        if (i != top->options.changes.retracted->index && top->options.types[i].kind != TYPE_NULL) {
            key_encode(&rows->key, top->options.types[i], column->cells[top->row],
                       column->nulls[top->row]);
        }
    }
    size_t prefix = rows->key.buf.size;
    key_encode_integer(&rows->key, top->arrivals);
    if (top->identity_count > 0) {
        replace_identical(top, is_retraction);
    }
    if (!is_retraction) {
        put_row(top);
    } else if (map_seek(rows, SEEK_BEFORE, prefix)) {
        map_delete_found(rows);
    }
}

/* ---- all rows of a key ---- */

static void forget_key(struct expiry *expiry, struct bytes key)
{
    struct top *top = CONTAINER_OF(expiry, struct top, expiry);
    raw_encode(map_key(&top->heads), key);
    if (top->options.changes.retracted) {
        map_delete_range(&top->heads);
    } else {
        map_delete(&top->heads);
    }
    raw_encode(map_key(&top->rows), key);
    map_delete_range(&top->rows);
}

static void visit_key(struct top *top, size_t row)
{
    const struct terms keys = {.count = top->options.key_count, .list = top->options.keys};
    expiry_visit(&top->expiry, &keys, top->keys, top->batch, row);
}

static void top_restate(struct op *op, int64_t time)
{
    struct top *top = CONTAINER_OF(op, struct top, op);
    struct map *map = has_only_heads(&top->options) ? &top->heads : &top->rows;
    struct encoder *last_key = map_key(map);
    int64_t rank = 0;
    if (op->table) {
        table_restate(op->table, op, time);
    }
    for (bool has_more = map_first(map); has_more; has_more = map_next(map)) {
        if (map == &top->heads) {
            (void)integer_decode(&map->found);
            (void)bytes_decode(&map->found);
        }
        struct bytes value = map->found.rest;
        struct bytes key = bytes_of(map->tree.key.data, (size_t)integer_decode(&map->found));
        rank = bytes_equal(key, encoded(last_key)) ? rank + 1 : 1;
        raw_encode(encoder_reset(last_key), key);
        if (rank <= top->options.limit && !expiry_has_passed(&top->expiry, key)) {
            top->outlet.batch->origins[0] = 0;
            emit_at(top, value, top->options.shows_rank ? rank : 0, false, time);
            outlet_flush(&top->outlet);
            operator_end_change(op);
        }
    }
    map_rehash(map);
}

/* Passes on what this row of the batch has changed. */
static void finish_change(struct top *top, size_t row)
{
    top->op.flow->change_time = change_time_of(top->batch, top->options.changes.event_time, row);
    outlet_flush(&top->outlet);
    operator_end_change(&top->op);
    top->op.flow->change_time = NULL;
}

/* ---- the latest rows of a table ---- */

/* With op.table, it has no rows of its own. */
static void emit_table_change(struct top *top)
{
    for (top->row = 0; top->row < top->batch->count; top->row++) {
        emit(top, encoded(encode_value(top, map_value(&top->rows))), 1,
             top->row + 1 < top->batch->count);
    }
    finish_change(top, top->batch->count - 1);
}

/* ---- windows ---- */

static void close_window(struct top *top, int64_t now)
{
    struct map *rows = &top->rows;
    enum ranking ranking = top->options.ranking;
    int64_t time = edge_close(&top->edge, now), number = 0, rank = 0;
    struct encoder *last_key = map_key(rows), *last_tie = map_value(rows);
    for (bool has_more = map_first(rows); has_more; has_more = map_next(rows)) {
        struct reader whole = reader_of(rows->tree.key);
        struct bytes key = reader_take(&whole, (size_t)integer_decode(&rows->found));
        struct bytes tie = reader_take(&whole, (size_t)integer_decode(&rows->found) - key.size);
        if (!bytes_equal(key, encoded(last_key))) {
            number = rank = 0;
        }
        if (++number == 1 || ranking == RANKING_ROW_NUMBER ||
            !bytes_equal(tie, encoded(last_tie))) {
            rank = ranking == RANKING_DENSE_RANK ? rank + 1 : number;
        }
        raw_encode(encoder_reset(last_key), key);
        raw_encode(encoder_reset(last_tie), tie);
        if (rank <= top->options.limit) {
            emit_at(top, rows->tree.value, rank, false, time);
        }
    }
    outlet_flush(&top->outlet);
    map_clear(rows);
    map_clear(&top->heads);
}

/* False: the row is late. ORDER BY takes a straggler that is later than all rows so far. */
static bool enter_window(struct top *top, const struct column *const *terms, size_t row)
{
    struct edge *edge = &top->edge;
    int64_t time = batch_time(top->batch, row);
    if (!edge->terms->keeps_time || time <= edge->last) {
        if (edge_rejects(edge, &top->op, terms, time, row)) {
            return false;
        }
        time = operator_clock(&top->op, time);
    }
    if (edge->is_open && edge_is_crossed(edge, terms, time, row)) {
        close_window(top, time);
    }
    edge_enter(edge, terms, time, row);
    return true;
}

static void top_time(struct op *op, int64_t now)
{
    struct top *top = CONTAINER_OF(op, struct top, op);
    if (top->edge.is_open && top->edge.end <= now) {
        close_window(top, now);
    }
}

/* ---- the operator ---- */

static void add_row(struct top *top)
{
    const struct top_options *o = &top->options;
    key_encode_integer(&top->rows.key, o->prefers_later ? -top->arrivals : top->arrivals);
    if (o->window && (o->ranking != RANKING_ROW_NUMBER || o->limit == INT64_MAX)) {
        put_row(top);
    } else {
        append_row(top);
    }
    if (o->changes.retracts) {
        finish_change(top, top->row);
    }
}

static void top_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct top *top = CONTAINER_OF(op, struct top, op);
    const struct top_options *o = &top->options;
    const struct column **keys = top->keys, *terms[GROUP_TERMS_MAX], *window[GROUP_TERMS_MAX];
    uint16_t selection[BATCH_ROWS];
    expressions_run(o->keys, o->key_count, given, keys);
    sort_terms_run(o->terms, o->term_count, given, terms);
    expressions_run(top->edge.terms->list, top->edge.terms->count, given, window);
    const struct column *retracted =
        o->changes.retracted ? expression_run(o->changes.retracted, given) : NULL;
    const struct rows rows = operator_good_rows(op, given, selection);
    top->batch = rows.batch;
    if (op->table) {
        emit_table_change(top);
        return;
    }
    for (size_t i = 0; retracted && i < rows.count; i++) { /* nothing expires within a change */
        visit_key(top, rows.selection[i]);
        expiry_write(&top->expiry);
    }
    EACH_ROW(&rows, r)
    {
        if (o->window && !enter_window(top, window, r)) {
            continue;
        }
        visit_key(top, r);
        top->row = r;
        top->arrivals++;
        keys_encode(map_key(&top->rows), o->keys, o->key_count, keys, r);
        top->key_size = top->rows.key.buf.size;
        sort_terms_encode(&top->rows.key, o->terms, o->term_count, terms, r);
        top->tie_size = top->rows.key.buf.size;
        if (retracted) {
            change_row(top, column_is_true(retracted, r), k_ == 0);
        } else {
            add_row(top);
        }
    }
    if (retracted && rows.count > 0) {
        end_change(top);
    }
    top_time(op, operator_clock(op, INT64_MIN));
    outlet_flush(&top->outlet);
}

static void top_persist(struct op *op, struct archive *archive)
{
    struct top *top = CONTAINER_OF(op, struct top, op);
    archive_integer(archive, &top->arrivals);
    edge_persist(&top->edge, archive);
}

/* With other columns, a table may accept other records. State that has counted its rows is then rebuilt
 * from them, unless that would rebuild the results of a join. */
static bool rebuilds_readers(const struct top *top)
{
    const struct op *reader = top->op.next;
    while (reader && !reader->held) {
        reader = reader->next;
    }
    return top->options.table && top->options.changes.retracts && !reader;
}

static void top_describe(struct op *op, struct lineage *l)
{
    const struct top *top = CONTAINER_OF(op, struct top, op);
    const struct top_options *o = &top->options;
    lineage_terms(l, top->edge.terms);
    lineage_expressions(l, 0, o->keys, o->key_count);
    lineage_sort_terms(l, o->terms, o->term_count);
    lineage_number(l, o->limit);
    lineage_number(l, o->prefers_later);
    lineage_number(l, o->ranking);
    /* Else no stored row is emitted again, or the rows are those of a table and can be converted. */
    if (o->is_updating || !has_only_heads(o) || rebuilds_readers(top)) {
        lineage_columns(l, NULL, o->width);
    }
    if (op->held) {
        lineage_hold(l, 0, op->held);
    }
    if (o->table) {
        l->state = l->signature + l->held.all_columns;
    }
    lineage_pass(l, 0, o->width);
    if (o->window) {
        lineage_mark_keys(l, 0, 0);
    }
    l->updates = o->is_updating || o->table;
    l->retracts = o->changes.retracts;
}

static void top_release(struct op *op)
{
    struct top *top = CONTAINER_OF(op, struct top, op);
    edge_release(&top->edge);
    outlet_release(&top->outlet);
    buf_release(&top->before.buf);
    buf_release(&top->after.buf);
}

#define WINDOW_KIND(text)                                                                        \
    {                                                                                            \
        .name = (text), .takes_stragglers = true, .rows = top_rows, .time = top_time,            \
        .next_time = top_next, .finish = finish_by_time, .reach = top_reach, .since = top_since, \
        .persist = top_persist, .describe = top_describe, .release = top_release,                \
        .first_end = top_first_end, .oldest_start = top_start, .compare = top_compare            \
    }

struct op *top_new(struct arena *arena, const struct top_options *options)
{
    static const struct operator_kind windowed = WINDOW_KIND("top of a window");
    static const struct operator_kind running = {.name = "running top",
                                                 .rows = top_rows,
                                                 .since = since_the_start,
                                                 .restate = top_restate,
                                                 .each_entry = top_each_entry,
                                                 .adopt = top_adopt,
                                                 .persist = top_persist,
                                                 .describe = top_describe,
                                                 .release = top_release};
    static const struct terms no_window;
    CHECK(options->limit > 0);
    CHECK(options->term_count <= GROUP_TERMS_MAX);
    CHECK(!options->window || !options->changes.retracted);
    struct top *top = arena_take(arena, sizeof(*top));
    if (!top || !edge_init(&top->edge, arena, options->window ? options->window : &no_window) ||
        !outlet_init(&top->outlet, &top->op, arena, options->types, options->width, 2)) {
        return NULL;
    }
    map_init(&top->rows, &top->op);
    map_init_hashed(&top->heads, &top->op);
    layout_add_expressions(&top->op, options->keys, options->key_count);
    top->op.kind = options->window ? &windowed : &running;
    top->op.is_open_ended = !top->edge.is_timed;
    top->op.has_moving_ends = top->edge.is_rising;
    if (!options->window) {
        bool uses_rows = !has_only_heads(options);
        top->expiry = (struct expiry){.keys = uses_rows ? &top->rows : &top->heads,
                                      .has_prefixes = uses_rows,
                                      .forget = forget_key};
        expiry_init(&top->expiry, &top->op);
    }
    top->op.held = options->table;
    top->options = *options;
    top->keys = arena_take(arena, (options->key_count + 1) * sizeof(struct column *));
    return top->keys ? &top->op : NULL;
}

/* ORDER BY is the top of a window without a key or a limit, and without the two further columns. */
struct op *sort_new(struct arena *arena, const struct type *types, size_t width,
                    const struct terms *first, const struct sort_term *terms, size_t count,
                    int64_t within_ms)
{
    static const struct operator_kind kind = WINDOW_KIND("ORDER BY");
    const struct top_options options = {.types = types,
                                        .width = width,
                                        .terms = terms,
                                        .term_count = count,
                                        .limit = INT64_MAX,
                                        .window = first};
    if (within_ms > 0) {
        return within_new(arena, &options, within_ms);
    }
    struct op *op = top_new(arena, &options);
    if (op) {
        op->kind = &kind;
        CONTAINER_OF(op, struct top, op)->outlet.batch->width = width;
    }
    return op;
}
