/* GROUP_RANK: the rows of one time, with their ranks by a column. */
#include "lib/sql/operator/internal.h"

struct rank_op {
    struct op op;
    struct rank_options options;
    struct map rows;   /* by the column and number of arrival: the size of the first, and the row */
    struct map ranked; /* in the order of the output: the rank and the row */
    int64_t time;
    struct outlet outlet;
};

/* Equal rows share a rank, and the next ranks are left out. */
static void rank_all(struct rank_op *rank)
{
    struct map *rows = &rank->rows;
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

static void emit_all(struct rank_op *rank)
{
    struct map *ranked = &rank->ranked;
    struct batch *out = rank->outlet.batch;
    rank_all(rank);
    for (bool has_more = map_first(ranked); has_more; has_more = map_next(ranked)) {
        out->columns[out->width - 1].cells[out->count].integer = integer_decode(&ranked->found);
        outlet_add(&rank->outlet, ranked->found.rest, rank->time);
    }
    outlet_flush(&rank->outlet);
    map_clear(ranked);
}

static void rank_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    const struct rank_options *options = &rank->options;
    const struct column *column = &rows->batch->columns[options->column];
    EACH_ROW(rows, r)
    {
        if (batch_time(rows->batch, r) != rank->time) {
            emit_all(rank);
            rank->time = batch_time(rows->batch, r);
        }
        struct encoder *key = map_key(&rank->rows);
        key_encode(key, options->types[options->column], column->cells[r], column->nulls[r]);
        if (options->descending && !column->nulls[r]) { /* NULL stays last */
            key_reverse(key, 0);
        }
        integer_encode(map_value(&rank->rows), (int64_t)key->buf.size);
        key_encode_integer(key, (int64_t)rank->rows.tree.count);
        row_encode(&rank->rows.value, options->types, rows->batch, r);
        map_put(&rank->rows);
    }
}

static int64_t rank_next(struct op *op)
{
    const struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    return rank->rows.tree.count > 0 ? rank->time + 1 : TIME_NEVER;
}

static void rank_time(struct op *op, int64_t now)
{
    if (rank_next(op) <= now) {
        emit_all(CONTAINER_OF(op, struct rank_op, op));
    }
}

static void rank_persist(struct op *op, struct archive *archive)
{
    archive_integer(archive, &CONTAINER_OF(op, struct rank_op, op)->time);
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
    outlet_release(&CONTAINER_OF(op, struct rank_op, op)->outlet);
}

struct op *rank_new(struct arena *arena, size_t width, const struct rank_options *options)
{
    static const struct operator_kind kind = {.name = "rank",
                                              .rows = rank_rows,
                                              .time = rank_time,
                                              .next_time = rank_next,
                                              .finish = finish_by_time,
                                              .persist = rank_persist,
                                              .describe = rank_describe,
                                              .release = rank_release};
    struct rank_op *rank = arena_take(arena, sizeof(*rank));
    if (!rank || !outlet_init(&rank->outlet, &rank->op, arena, options->types, width, 1)) {
        return NULL;
    }
    map_init(&rank->rows, &rank->op);
    map_init(&rank->ranked, &rank->op);
    rank->op.kind = &kind;
    rank->options = *options;
    rank->time = INT64_MIN;
    return &rank->op;
}
