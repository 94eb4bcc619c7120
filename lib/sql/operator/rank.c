/* GROUP_RANK: the rows of one time, with their ranks by a column. */
#include "lib/sql/operator/internal.h"

/* The rows of one time. */
struct tie {
    struct map rows; /* by the column and number of arrival: the size of the first, and the row */
    int64_t time;
};

struct rank_op {
    struct op op;
    struct rank_options options;
    struct tie open;
    struct tie behind; /* stragglers of an earlier time; empty between two batches */
    struct map ranked; /* in the order of the output: the rank and the row */
    int64_t emitted;   /* the latest time that was ranked */
    struct outlet outlet;
};

/* Equal rows share a rank, and the next ranks are left out. */
static void rank_all(struct rank_op *rank, struct map *rows)
{
    int order = rank->options.order;
    int64_t place = 0, shared = 0;
    struct encoder *last = map_key(rows);
    for (bool has_more = map_first(rows); has_more;
         has_more = (size_t)place != rank->options.most && map_next(rows)) {
        struct reader key = reader_of(rows->tree.key);
        struct bytes value = reader_take(&key, (size_t)integer_decode(&rows->found));
        place++;
        shared = bytes_equal(value, encoded(last)) ? shared : place;
        raw_encode(encoder_reset(last), value);
        key_encode_integer(map_key(&rank->ranked),
                           order ? order * place : key_decode_integer(&key));
        integer_encode(map_value(&rank->ranked), shared);
        raw_encode(&rank->ranked.value, rows->found.rest);
        map_put(&rank->ranked);
    }
    map_clear(rows);
}

static void emit_all(struct rank_op *rank, struct tie *tie)
{
    struct map *ranked = &rank->ranked;
    struct batch *out = rank->outlet.batch;
    rank_all(rank, &tie->rows);
    for (bool has_more = map_first(ranked); has_more; has_more = map_next(ranked)) {
        out->columns[out->width - 1].cells[out->count].integer = integer_decode(&ranked->found);
        outlet_add(&rank->outlet, ranked->found.rest, tie->time);
        rank->emitted = tie->time;
    }
    outlet_flush(&rank->outlet);
    map_clear(ranked);
}

static int64_t rank_next(struct op *op)
{
    const struct tie *open = &CONTAINER_OF(op, struct rank_op, op)->open;
    return open->rows.tree.count > 0 ? open->time + 1 : TIME_NEVER;
}

static void rank_time(struct op *op, int64_t now)
{
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    if (rank_next(op) <= now) {
        emit_all(rank, &rank->open);
    }
}

static void rank_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    const struct rank_options *options = &rank->options;
    const struct column *column = &rows->batch->columns[options->column];
    EACH_ROW(rows, r)
    {
        int64_t time = batch_time(rows->batch, r);
        struct tie *tie = time < operator_clock(op, time) ? &rank->behind : &rank->open;
        if (time != tie->time) {
            emit_all(rank, tie);
            tie->time = time;
        }
        if (tie == &rank->behind && time <= rank->emitted) {
            operator_note_late(op);
            continue;
        }
        struct encoder *key = map_key(&tie->rows);
        key_encode(key, options->types[options->column], column->cells[r], column->nulls[r]);
        if (options->descending && !column->nulls[r]) { /* NULL stays last */
            key_reverse(key, 0);
        }
        integer_encode(map_value(&tie->rows), (int64_t)key->buf.size);
        key_encode_integer(key, (int64_t)tie->rows.tree.count);
        row_encode(&tie->rows.value, options->types, rows->batch, r);
        map_put(&tie->rows);
    }
    emit_all(rank, &rank->behind);
}

static int64_t rank_since(struct op *op, struct progress *progress)
{
    if (operator_holds_back(op, progress) == TIME_NEVER || op->gets_stragglers) {
        return INT64_MIN;
    }
    return progress->low;
}

static void rank_persist(struct op *op, struct archive *archive)
{
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    archive_integer(archive, &rank->open.time);
    if (archive->version >= 2) {
        archive_integer(archive, &rank->emitted);
    } else {
        rank->emitted = rank->open.time;
    }
}

static void rank_describe(struct op *op, struct lineage *l)
{
    const struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    lineage_number(l, (int64_t)rank->options.column);
    lineage_number(l, rank->options.descending);
    lineage_number(l, rank->options.order);
    lineage_number(l, (int64_t)rank->options.most);
    lineage_columns(l, NULL, rank->outlet.width);
}

static void rank_release(struct op *op)
{
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    map_release(&rank->behind.rows);
    outlet_release(&rank->outlet);
}

struct op *rank_new(struct arena *arena, size_t width, const struct rank_options *options)
{
    static const struct operator_kind kind = {.name = "rank",
                                              .takes_stragglers = true,
                                              .rows = rank_rows,
                                              .time = rank_time,
                                              .next_time = rank_next,
                                              .finish = finish_by_time,
                                              .since = rank_since,
                                              .persist = rank_persist,
                                              .describe = rank_describe,
                                              .release = rank_release};
    struct rank_op *rank = arena_take(arena, sizeof(*rank));
    if (!rank || !outlet_init(&rank->outlet, &rank->op, arena, options->types, width, 1)) {
        return NULL;
    }
    map_init(&rank->open.rows, &rank->op);
    map_init(&rank->ranked, &rank->op);
    rank->op.kind = &kind;
    rank->options = *options;
    rank->behind.rows.op = &rank->op;
    rank->open.time = rank->emitted = INT64_MIN;
    return &rank->op;
}
