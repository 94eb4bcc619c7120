/* Completes the RANGE frames of a sliding window: see peers_new().
 *
 * Successive rows of one time are a tie. Its rows wait in a queue, and a map has the latest results of
 * each key. So the sliding window's own state is the same with and without this operator. */
#include "lib/sql/operator/internal.h"

struct peers {
    struct op op;
    struct peers_options options;
    size_t width;        /* with the results */
    struct type *queued; /* the types of the rows, but TYPE_NULL for the results in `latest` */
    struct spool rows;   /* the tie; the keys of `latest`; the row */
    struct map latest;   /* by tie, window and key: its results with peers */
    int64_t tie, tie_ms; /* the number and time of the open one */
    size_t shared[AGGREGATES_MAX], shared_count; /* the windows that have such results */
    const struct column **keys; /* of the present rows: GROUP_TERMS_MAX for each of those */
    struct encoder entry;
    struct batch *out;
    struct arena texts; /* of `out` */
};

/* Whether the column is a result with peers of the i-th shared window. */
static bool is_shared_result(const struct peers *p, size_t column, size_t i)
{
    const struct aggregate *a = &p->options.aggregates[column - p->options.width];
    return a->has_peers && a->window == p->shared[i];
}

static void hold_peer(struct peers *p, const struct batch *batch, size_t r)
{
    integer_encode(encoder_reset(&p->entry), p->tie);
    for (size_t i = 0; i < p->shared_count; i++) {
        const struct slide_window *window = &p->options.windows[p->shared[i]];
        struct encoder *key = map_key(&p->latest), *value = map_value(&p->latest);
        key_encode_integer(key, p->tie);
        key_encode_integer(key, (int64_t)i);
        keys_encode(key, window->keys, window->key_count, p->keys + i * GROUP_TERMS_MAX, r);
        for (size_t c = p->options.width; c < p->width; c++) {
            if (is_shared_result(p, c, i)) {
                const struct column *column = &batch->columns[c];
                cell_encode(value, p->options.types[c], column->cells[r], column->nulls[r]);
            }
        }
        bytes_encode(&p->entry, encoded(key));
        map_put(&p->latest);
    }
    row_encode(&p->entry, p->queued, batch, r);
    spool_append(&p->rows, &p->entry);
}

static void skip_peer_keys(const struct peers *p, struct reader *entry)
{
    for (size_t i = 0; i < p->shared_count; i++) {
        (void)bytes_decode(entry);
    }
}

/* `entry` starts with the keys. */
static void emit_peer(struct peers *p, struct reader entry)
{
    struct batch *out = p->out;
    struct reader row = entry;
    skip_peer_keys(p, &row);
    row = reader_of(arena_copy(&p->texts, row.rest));
    row_decode(&row, p->queued, p->width, out->columns, out->count);
    out->origins[out->count] = 0;
    for (size_t i = 0; i < p->shared_count; i++) {
        raw_encode(map_key(&p->latest), bytes_decode(&entry));
        if (!map_get(&p->latest)) {
            flow_fail(p->op.flow, "the state of a RANGE window is incomplete");
            return;
        }
        struct reader results = reader_of(arena_copy(&p->texts, p->latest.found.rest));
        for (size_t c = p->options.width; c < p->width; c++) {
            if (is_shared_result(p, c, i)) {
                out->columns[c].nulls[out->count] =
                    cell_decode(&results, p->options.types[c], &out->columns[c].cells[out->count]);
            }
        }
    }
    if (++out->count == BATCH_ROWS || p->texts.taken > TRIAL_TEXT_MAX) {
        output_flush_texts(&p->op, out, &p->texts);
    }
}

static void emit_closed_ties(struct peers *p)
{
    while (!p->op.flow->failed && spool_read(&p->rows, p->rows.first) &&
           integer_decode(&p->rows.found) < p->tie) {
        emit_peer(p, p->rows.found);
        spool_drop_found(&p->rows);
    }
    output_flush_texts(&p->op, p->out, &p->texts);
    map_abandon_before(&p->latest, p->tie);
}

static int64_t peers_next(struct op *op)
{
    const struct peers *p = CONTAINER_OF(op, struct peers, op);
    return p->rows.first < p->rows.end ? p->tie_ms + 1 : TIME_NEVER;
}

static void peers_time(struct op *op, int64_t now)
{
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    if (time_is_due(peers_next(op), now)) {
        p->tie++;
        emit_closed_ties(p);
    }
}

/* It emits only at the end, since the next operator may run the keys' expressions again. */
static void peers_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    uint16_t selection[BATCH_ROWS];
    for (size_t i = 0; i < p->shared_count; i++) {
        const struct slide_window *window = &p->options.windows[p->shared[i]];
        expressions_run(window->keys, window->key_count, given, p->keys + i * GROUP_TERMS_MAX);
    }
    const struct rows rows = operator_good_rows(op, given, selection);
    int64_t first_tie = p->tie;
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r);
        if (time < operator_clock(op, time)) {
            batch_copy_row(rows.batch, r, p->out, p->out->count++, 0);
        } else {
            p->tie += time != p->tie_ms && p->rows.first < p->rows.end;
            p->tie_ms = time;
            hold_peer(p, rows.batch, r);
        }
    }
    output_flush(op, p->out);
    if (p->tie != first_tie) {
        emit_closed_ties(p);
    }
}

static int64_t peers_reach(struct op *op, int64_t time)
{
    (void)op;
    (void)time;
    return 1;
}

static int64_t peers_since(struct op *op, struct progress *progress)
{
    (void)operator_holds_back(op, progress);
    return progress->low;
}

/* The sliding window has checked the keys. */
static bool peers_partition(const struct op *op, const bool *const in[2], bool *out)
{
    memcpy(out, in[0], ((const struct peers *)op)->options.width * sizeof(*out));
    return true;
}

/* Only the rows of the open tie wait. Here it has the number 0. */
static void peers_split(struct op *op, struct op *from, const struct split *split)
{
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    struct peers *other = CONTAINER_OF(from, struct peers, op);
    for (struct spool *rows = &other->rows; spool_read(rows, rows->first); spool_drop_found(rows)) {
        bool is_kept = true;
        (void)integer_decode(&rows->found);
        integer_encode(encoder_reset(&p->entry), 0);
        for (size_t i = 0; is_kept && i < p->shared_count; i++) {
            const struct slide_window *window = &p->options.windows[p->shared[i]];
            struct reader key = reader_of(bytes_decode(&rows->found));
            raw_encode(map_key(&other->latest), key.rest);
            (void)key_decode_integer(&key);
            key_encode_integer(map_key(&p->latest), 0);
            raw_encode(&p->latest.key, key.rest);
            (void)key_decode_integer(&key);
            is_kept = split_keeps_key(split, op, 0, window->keys, window->key_count, &key);
            if (is_kept && map_get(&other->latest)) {
                raw_encode(map_value(&p->latest), other->latest.found.rest);
                map_put(&p->latest);
            }
            bytes_encode(&p->entry, encoded(&p->latest.key));
        }
        if (is_kept) {
            raw_encode(&p->entry, rows->found.rest);
            spool_append(&p->rows, &p->entry);
            p->tie_ms = other->tie_ms;
        }
    }
}

static void peers_persist(struct op *op, struct archive *archive)
{
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    archive_integer(archive, &p->tie);
    archive_integer(archive, &p->tie_ms);
}

static void peers_describe(struct op *op, struct lineage *l)
{
    const struct peers *p = CONTAINER_OF(op, struct peers, op);
    for (size_t i = 0; i < p->options.count; i++) {
        lineage_number(l, p->options.aggregates[i].has_peers);
    }
    lineage_store(l, 0, p->queued, p->width);
    lineage_pass(l, 0, p->width);
    lineage_mark_keys(l, 0, 1);
}

static void peers_recode(struct op *op, const struct recoding *sides)
{
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    struct spool *rows = &p->rows;
    for (int64_t end = rows->end; rows->first < end && spool_read(rows, rows->first);) {
        struct bytes all = rows->found.rest;
        (void)integer_decode(&rows->found);
        skip_peer_keys(p, &rows->found);
        raw_encode(encoder_reset(&p->entry), bytes_of(all.data, all.size - rows->found.rest.size));
        row_recode(&p->entry, rows->found.rest, sides);
        spool_drop_found(rows);
        spool_append(rows, &p->entry);
    }
}

static void peers_release(struct op *op)
{
    struct peers *p = CONTAINER_OF(op, struct peers, op);
    buf_release(&p->entry.buf);
    arena_release(&p->texts);
}

struct op *peers_new(struct arena *arena, const struct peers_options *options)
{
    static const struct operator_kind kind = {.name = "wait for rows of the same time",
                                              .takes_stragglers = true,
                                              .is_told_first = true,
                                              .rows = peers_rows,
                                              .time = peers_time,
                                              .next_time = peers_next,
                                              .finish = finish_by_time,
                                              .reach = peers_reach,
                                              .since = peers_since,
                                              .partition = peers_partition,
                                              .split = peers_split,
                                              .persist = peers_persist,
                                              .describe = peers_describe,
                                              .recode = peers_recode,
                                              .release = peers_release};
    size_t width = options->width + options->count;
    struct peers *p = arena_take(arena, sizeof(*p));
    if (!p || !(p->out = batch_new(arena, width)) ||
        !(p->queued = arena_take(arena, width * sizeof(*p->queued)))) {
        return NULL;
    }
    memcpy(p->queued, options->types, width * sizeof(*p->queued));
    bool is_listed[AGGREGATES_MAX] = {0};
    for (size_t i = 0; i < options->count; i++) {
        const struct aggregate *a = &options->aggregates[i];
        if (a->has_peers) {
            p->queued[options->width + i] = type_of(TYPE_NULL);
            p->shared[p->shared_count] = a->window;
            p->shared_count += !is_listed[a->window];
            is_listed[a->window] = true;
        }
    }
    p->keys = arena_take(arena, p->shared_count * GROUP_TERMS_MAX * sizeof(struct column *));
    p->op.kind = &kind;
    p->options = *options;
    p->width = width;
    map_init_hashed(&p->latest, &p->op);
    spool_init(&p->rows, &p->op);
    layout_add_types(&p->op, p->queued, width);
    return p->keys ? &p->op : NULL;
}
