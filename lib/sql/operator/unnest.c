/* UNNEST: a row for each element of an array. */
#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/nested.h"

struct unnest {
    struct op op;
    struct expression *array;
    bool keeps_empty;
    struct batch *out;
};

/* `position` 0: there is no element. */
static void emit(struct unnest *unnest, const struct batch *batch, size_t row, struct bytes element,
                 int64_t position)
{
    struct batch *out = unnest->out;
    struct column *added = &out->columns[out->width - 2];
    batch_copy_row(batch, row, out, out->count, 0);
    added[0].cells[out->count].text = element;
    added[1].cells[out->count].integer = position;
    added[0].nulls[out->count] = added[1].nulls[out->count] = position == 0;
    output_next(&unnest->op, out);
}

static void unnest_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct unnest *unnest = CONTAINER_OF(op, struct unnest, op);
    const struct column *arrays = expression_run(unnest->array, rows);
    uint16_t good[BATCH_ROWS];
    size_t count = operator_settle(op, rows, good);
    for (size_t i = 0; i < count; i++) {
        size_t r = good[i];
        struct json_walk walk;
        int64_t position = 0;
        (void)json_walk_begin(&walk, arrays->nulls[r] ? bytes_of("", 0) : arrays->cells[r].text,
                              rows->arena);
        while (!walk.is_object && json_walk_next(&walk)) {
            emit(unnest, rows->batch, r, walk.value, ++position);
        }
        if (position == 0 && unnest->keeps_empty) {
            emit(unnest, rows->batch, r, walk.value, 0);
        }
    }
    output_flush(op, unnest->out);
}

static void unnest_describe(struct op *op, struct lineage *l)
{
    const struct unnest *unnest = CONTAINER_OF(op, struct unnest, op);
    lineage_expressions(l, 0, &unnest->array, 1);
    lineage_number(l, unnest->keeps_empty);
    lineage_pass(l, 0, op->width);
}

struct op *unnest_new(struct arena *arena, size_t width, struct expression *array, bool keeps_empty)
{
    static const struct operator_kind kind = {.name = "UNNEST",
                                              .takes_any_order = true,
                                              .rows = unnest_rows,
                                              .describe = unnest_describe};
    struct unnest *unnest = arena_take(arena, sizeof(*unnest));
    if (!unnest) {
        return NULL;
    }
    unnest->op.kind = &kind;
    unnest->array = array;
    unnest->keeps_empty = keeps_empty;
    unnest->out = batch_new(arena, width + 2);
    return unnest->out ? &unnest->op : NULL;
}
