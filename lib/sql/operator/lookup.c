/* The join of a stream with a reference table. */
#include "lib/sql/operator/pairs.h"
#include "lib/sql/operator/reference.h"

struct lookup {
    struct op op;
    const struct join_side *left;
    size_t key_count;
    const struct reference *table;
    struct reference_index *index;
    struct pairs pairs;
};

static void lookup_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct lookup *lookup = CONTAINER_OF(op, struct lookup, op);
    const struct column *keys[GROUP_TERMS_MAX];
    uint16_t selection[BATCH_ROWS];
    expressions_run(lookup->left->keys, lookup->key_count, given, keys);
    const struct rows rows = operator_good_rows(op, given, selection);
    struct pairs *pairs = &lookup->pairs;
    EACH_ROW(&rows, r)
    {
        size_t matches = 0;
        const struct column *key = &rows.batch->columns[COLUMN_KEY];
        struct reference_search search;
        if (!reference_search(lookup->index, keys, r, &search)) {
            flow_fail(op->flow, "out of memory");
            return;
        }
        while (reference_next(lookup->index, &search, pairs->out, pairs->out->count,
                              place_of(pairs, 1))) {
            size_t at = pairs->out->count;
            put_frame(pairs, batch_time(rows.batch, r), key->cells[r], key->nulls[r]);
            batch_copy_row(rows.batch, r, pairs->out, at, COLUMN_FIRST);
            if (++pairs->out->count == BATCH_ROWS) {
                matches += pairs_flush(op, pairs);
            }
        }
        if (lookup->left->keeps && matches + pairs_flush(op, pairs) == 0) {
            put_frame(pairs, batch_time(rows.batch, r), key->cells[r], key->nulls[r]);
            batch_copy_row(rows.batch, r, pairs->out, 0, COLUMN_FIRST);
            put_nulls(pairs, 1);
            pairs->out->count = 1;
            operator_emit(op, pairs->out);
            pairs->out->count = 0;
        }
    }
    (void)pairs_flush(op, pairs);
}

static bool lookup_partition(const struct op *op, const bool *const in[2], bool *out)
{
    for (size_t i = COLUMN_FIRST; i < ((const struct lookup *)op)->left->width; i++) {
        out[COLUMN_FIRST + i] = in[0][i];
    }
    out[COLUMN_KEY] = in[0][COLUMN_KEY];
    return true;
}

static void lookup_describe(struct op *op, struct lineage *l)
{
    const struct lookup *lookup = CONTAINER_OF(op, struct lookup, op);
    lineage_pass(l, 0, COLUMN_FIRST);
    lineage_pass(l, 0, lookup->left->width);
    lineage_pass_table(l, lookup->table);
    lineage_condition(l, lookup->pairs.on);
    lineage_number(l, lookup->left->keeps);
}

static void lookup_release(struct op *op)
{
    reference_index_release(CONTAINER_OF(op, struct lookup, op)->index);
}

struct op *lookup_new(struct arena *arena, struct reference *table, const struct join_side *left,
                      struct expression **table_keys, size_t key_count, struct expression *on)
{
    static const struct operator_kind kind = {.name = "lookup",
                                              .takes_any_order = true,
                                              .rows = lookup_rows,
                                              .partition = lookup_partition,
                                              .describe = lookup_describe,
                                              .release = lookup_release};
    struct lookup *lookup = arena_take(arena, sizeof(*lookup));
    struct reference_index *index = reference_index_new(arena, table, table_keys, key_count);
    if (!lookup || !index ||
        !pairs_init(&lookup->pairs, arena, left->width, reference_width(table), on)) {
        return NULL;
    }
    lookup->op.kind = &kind;
    lookup->table = table;
    lookup->index = index;
    lookup->left = left;
    lookup->key_count = key_count;
    return &lookup->op;
}
