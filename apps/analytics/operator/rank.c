/* GROUP_RANK: the rows of one time, with their ranks by a column. */
#include <stdlib.h>

#include "apps/analytics/operator/internal.h"
#include "base/array.h"

struct ranked {
    struct kept *row;
    size_t number;
    int64_t rank;
    struct type type;
    union cell value;
    bool is_null, descending;
};

struct rank_op {
    struct op op;
    struct rank_options options;
    size_t width;
    struct ranked *rows;
    size_t count, capacity, bytes;
    int64_t time;
    struct batch *out;
};

static int by_value(const void *left, const void *right)
{
    const struct ranked *a = left, *b = right;
    int order = a->is_null - b->is_null;
    if (!a->is_null && !b->is_null) {
        order = cell_compare(a->type, a->value, b->value);
        order = a->descending ? -order : order;
    }
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

static int by_number(const void *left, const void *right)
{
    const struct ranked *a = left, *b = right;
    return (a->number > b->number) - (a->number < b->number);
}

static bool are_equal(const struct ranked *a, const struct ranked *b)
{
    return a->is_null == b->is_null &&
           (a->is_null || cell_compare(a->type, a->value, b->value) == 0);
}

static void give(struct rank_op *rank)
{
    size_t count = rank->count;
    if (count == 0) {
        return;
    }
    array_sort(rank->rows, count, sizeof(*rank->rows), by_value);
    for (size_t i = 0; i < count;
         i++) { /* equal ones share the rank, and the next ones are left out */
        bool is_same = i > 0 && are_equal(&rank->rows[i - 1], &rank->rows[i]);
        rank->rows[i].rank = is_same ? rank->rows[i - 1].rank : (int64_t)i + 1;
    }
    size_t most =
        rank->options.most == 0 || rank->options.most > count ? count : rank->options.most;
    if (rank->options.order == 0) {
        array_sort(rank->rows, most, sizeof(*rank->rows), by_number);
    }
    for (size_t i = 0; i < most; i++) {
        const struct ranked *ranked = &rank->rows[rank->options.order < 0 ? most - 1 - i : i];
        kept_put(ranked->row, rank->width, rank->out, rank->out->count, 0);
        rank->out->columns[rank->width].cells[rank->out->count].integer = ranked->rank;
        output_next(&rank->op, rank->out);
    }
    output_flush(&rank->op, rank->out);
    for (size_t i = 0; i < count; i++) {
        free(rank->rows[i].row);
    }
    rank->count = rank->bytes = 0;
}

static void rank_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    EACH_ROW(rows, r)
    {
        if (batch_time(rows->batch, r) != rank->time) {
            give(rank);
            rank->time = batch_time(rows->batch, r);
        }
        if (!ARRAY_ROOM(rank->rows, rank->count, rank->capacity)) {
            flow_fail(op->flow, "out of memory");
            return;
        }
        struct kept *row = kept_new(rows->batch, r, rank->options.types);
        if (!row) {
            flow_fail(op->flow, "out of memory");
            return;
        }
        size_t column = rank->options.column;
        rank->bytes += row->bytes;
        rank->rows[rank->count] = (struct ranked){row,
                                                  rank->count,
                                                  0,
                                                  rank->options.types[column],
                                                  row->cells[column],
                                                  row->nulls[column],
                                                  rank->options.descending};
        rank->count++;
    }
    operator_count(op, rank->bytes + rank->capacity * sizeof(*rank->rows));
}

static void rank_time(struct op *op, int64_t now)
{
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    if (rank->time < now) {
        give(rank);
    }
}

static int64_t rank_next(struct op *op)
{
    const struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    return rank->count > 0 ? rank->time + 1 : TIME_NEVER;
}

static void rank_finish(struct op *op)
{
    give(CONTAINER_OF(op, struct rank_op, op));
}

static void rank_release(struct op *op)
{
    struct rank_op *rank = CONTAINER_OF(op, struct rank_op, op);
    for (size_t i = 0; i < rank->count; i++) {
        free(rank->rows[i].row);
    }
    free(rank->rows);
}

struct op *rank_new(struct arena *arena, size_t width, const struct rank_options *options)
{
    static const struct operator_kind kind = {.name = "rank",
                                              .rows = rank_rows,
                                              .time = rank_time,
                                              .next_time = rank_next,
                                              .finish = rank_finish,
                                              .release = rank_release};
    struct rank_op *rank = arena_take(arena, sizeof(*rank));
    if (!rank || !(rank->out = batch_new(arena, width + 1))) {
        return NULL;
    }
    rank->op.kind = &kind;
    rank->options = *options;
    rank->width = width;
    rank->time = INT64_MIN;
    return &rank->op;
}
