/* SELECT DISTINCT within a window. */
#include "lib/sql/operator/internal.h"

struct distinct {
    struct op op;
    struct distinct_options options;
    struct edge edge;
    struct map seen;
    struct batch *out;
};

/* Forgets the rows so far if this one belongs to another window. */
static void distinct_turn(struct distinct *distinct, const struct column *const *terms,
                          int64_t time, size_t r)
{
    struct edge *edge = &distinct->edge;
    bool is_same =
        edge->terms->count == 0 ? time == edge->last : !edge_is_crossed(edge, terms, time, r);
    if (!edge->is_open || !is_same) {
        map_clear(&distinct->seen);
        edge_open(edge, terms, time, r);
    }
    edge->last = time;
}

static void distinct_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct distinct *distinct = CONTAINER_OF(op, struct distinct, op);
    const struct distinct_options *options = &distinct->options;
    const struct column *terms[GROUP_TERMS_MAX];
    expressions_run(options->window->list, options->window->count, rows, terms);
    EACH_ROW(rows, r)
    {
        if (edge_rejects(&distinct->edge, op, terms, batch_time(rows->batch, r), r)) {
            continue;
        }
        distinct_turn(distinct, terms, operator_clock(op, batch_time(rows->batch, r)), r);
        struct encoder *key = map_key(&distinct->seen);
        for (size_t i = 0; i < options->column_count; i++) {
            const struct column *column = &rows->batch->columns[options->columns[i]];
            key_encode(key, options->types[options->columns[i]], column->cells[r],
                       column->nulls[r]);
        }
        if (!map_get(&distinct->seen)) {
            map_put(&distinct->seen);
            batch_copy_row(rows->batch, r, distinct->out, distinct->out->count++, 0);
        }
    }
    output_flush(op, distinct->out);
}

static int64_t distinct_reach(struct op *op, int64_t time)
{
    return edge_reach(&CONTAINER_OF(op, struct distinct, op)->edge, time);
}

static int64_t distinct_since(struct op *op, struct progress *progress)
{
    struct edge *edge = &CONTAINER_OF(op, struct distinct, op)->edge;
    int64_t low = progress->low;
    if (op->is_open_ended) {
        return edge_since(edge);
    }
    return low == INT64_MIN ? low : time_before(low, edge_reach(edge, low));
}

static void distinct_persist(struct op *op, struct archive *archive)
{
    edge_persist(&CONTAINER_OF(op, struct distinct, op)->edge, archive);
}

static void distinct_describe(struct op *op, struct lineage *l)
{
    const struct distinct *distinct = CONTAINER_OF(op, struct distinct, op);
    lineage_terms(l, distinct->options.window);
    lineage_columns(l, distinct->options.columns, distinct->options.column_count);
    lineage_pass(l, 0, distinct->out->width);
}

static void distinct_release(struct op *op)
{
    edge_release(&CONTAINER_OF(op, struct distinct, op)->edge);
}

struct op *distinct_new(struct arena *arena, size_t width, const struct distinct_options *options)
{
    static const struct operator_kind kind = {.name = "DISTINCT",
                                              .rows = distinct_rows,
                                              .reach = distinct_reach,
                                              .since = distinct_since,
                                              .persist = distinct_persist,
                                              .describe = distinct_describe,
                                              .release = distinct_release};
    CHECK(options->window->count <= GROUP_TERMS_MAX);
    struct distinct *distinct = arena_take(arena, sizeof(*distinct));
    if (!distinct || !(distinct->out = batch_new(arena, width)) ||
        !edge_init(&distinct->edge, arena, options->window)) {
        return NULL;
    }
    map_init_hashed(&distinct->seen, &distinct->op);
    layout_add_types(&distinct->op, options->types, width);
    distinct->op.kind = &kind;
    distinct->op.is_open_ended = options->window->count > 0 && !distinct->edge.is_timed;
    distinct->options = *options;
    return &distinct->op;
}
