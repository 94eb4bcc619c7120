/* A top that has its own copy of a table gives and takes the rows in an update: see table.h. */
#include "lib/sql/operator/top.h"

void top_each_entry(struct op *op, table_entry_fn *visit, void *context)
{
    struct map *heads = &CONTAINER_OF(op, struct top, op)->heads;
    for (bool has_more = map_first(heads); has_more; has_more = map_next(heads)) {
        (void)integer_decode(&heads->found);
        (void)bytes_decode(&heads->found);
        (void)integer_decode(&heads->found);
        (void)integer_decode(&heads->found);
        visit(context, &(struct table_entry){.key = heads->tree.key, .row = heads->found.rest});
    }
}

/* As the row that arrived before all others. */
void top_adopt(void *op, const struct table_entry *entry)
{
    struct top *top = op;
    const struct top_options *o = &top->options;
    struct reader in = reader_of(entry->row);
    raw_encode(map_key(&top->heads), entry->key);
    if (map_get(&top->heads)) {
        return;
    }
    row_decode(&in, o->types, o->width, top->outlet.batch->columns, 0);
    top->batch = top->outlet.batch;
    top->row = 0;
    top->key_size = top->tie_size = entry->key.size;
    for (size_t i = 0; i < o->key_count; i++) {
        top->keys[i] = &top->batch->columns[o->keys[i]->index];
    }
    raw_encode(map_key(&top->rows), entry->key);
    key_encode_integer(&top->rows.key, 0);
    top_put_only_row(top);
    arena_reuse(&top->op.texts);
}
