/* LIMIT: the first rows. */
#include "base/minmax.h"
#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/standard.h"

struct limit {
    struct op op;
    int64_t skipped, left; /* rows that it is yet to drop, and to emit */
    bool ends_flow;
    struct batch *out;
};

static void limit_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct limit *limit = CONTAINER_OF(op, struct limit, op);
    size_t i = min_u64((uint64_t)limit->skipped, rows->count);
    limit->skipped -= (int64_t)i;
    for (; i < rows->count && limit->left > 0; i++, limit->left--) {
        batch_copy_row(rows->batch, rows->selection[i], limit->out, limit->out->count++, 0);
    }
    output_flush(op, limit->out);
    op->flow->is_complete |= limit->ends_flow && limit->left == 0;
}

static void limit_persist(struct op *op, struct archive *archive)
{
    archive_integer(archive, &CONTAINER_OF(op, struct limit, op)->left);
}

static void limit_describe(struct op *op, struct lineage *l)
{
    const struct limit *limit = CONTAINER_OF(op, struct limit, op);
    lineage_number(l, limit->left);
    lineage_pass(l, 0, limit->out->width);
}

struct op *limit_new(struct arena *arena, size_t width, int64_t offset, int64_t count,
                     bool ends_flow)
{
    static const struct operator_kind kind = {.name = "LIMIT",
                                              .rows = limit_rows,
                                              .since = since_the_start,
                                              .persist = limit_persist,
                                              .describe = limit_describe};
    struct limit *limit = arena_take(arena, sizeof(*limit));
    if (!limit) {
        return NULL;
    }
    *limit = (struct limit){
        {.kind = &kind, .is_open_ended = true}, offset, count, ends_flow, batch_new(arena, width)};
    return limit->out ? &limit->op : NULL;
}
