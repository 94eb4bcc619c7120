/* Between the rows of batches and the keys and values of maps. */
#include "lib/sql/operator/internal.h"

void expressions_run(struct expression *const *list, size_t count, const struct rows *rows,
                     const struct column **out)
{
    for (size_t i = 0; i < count; i++) {
        out[i] = expression_run(list[i], rows);
    }
}

void keys_encode(struct encoder *out, struct expression *const *list, size_t count,
                 const struct column *const *values, size_t row)
{
    for (size_t i = 0; i < count; i++) {
        key_encode(out, list[i]->type, values[i]->cells[row], values[i]->nulls[row]);
    }
}

void sort_terms_run(const struct sort_term *terms, size_t count, const struct rows *rows,
                    const struct column **out)
{
    for (size_t i = 0; i < count; i++) {
        out[i] = expression_run(terms[i].value, rows);
    }
}

void sort_terms_encode(struct encoder *out, const struct sort_term *terms, size_t count,
                       const struct column *const *values, size_t row)
{
    for (size_t i = 0; i < count; i++) {
        size_t from = out->buf.size;
        bool is_null = values[i]->nulls[row];
        key_encode(out, terms[i].value->type, values[i]->cells[row], is_null);
        if (terms[i].descending != (is_null && terms[i].is_null_least)) {
            key_reverse(out, from);
        }
    }
}

struct bytes partition_key_add(struct arena *arena, struct bytes key, struct type type,
                               union cell value)
{
    char room[CELL_TEXT_BYTES];
    struct bytes text = cell_text(type, value, room);
    if (!key.data) {
        return type_has_bytes(type) ? text : arena_copy(arena, text);
    }
    uint8_t *both = arena_take_bytes(arena, key.size + 1 + text.size);
    if (!both) {
        return key;
    }
    memcpy(both, key.data, key.size);
    both[key.size] = '|';
    if (text.size > 0) {
        memcpy(both + key.size + 1, text.data, text.size);
    }
    return bytes_of(both, key.size + 1 + text.size);
}

void output_flush_texts(struct op *op, struct batch *out, struct arena *texts)
{
    if (texts->failed) {
        flow_fail(op->flow, "out of memory");
    }
    output_flush(op, out);
    arena_reuse(texts);
}

bool outlet_init(struct outlet *outlet, struct op *op, struct arena *arena,
                 const struct type *types, size_t width, size_t extra)
{
    *outlet = (struct outlet){op, types, width, batch_new(arena, width + extra), {0}};
    layout_add_types(op, types, width);
    return outlet->batch != NULL;
}

void outlet_release(struct outlet *outlet)
{
    arena_release(&outlet->texts);
}

void outlet_add(struct outlet *outlet, struct bytes row, int64_t time)
{
    struct batch *batch = outlet->batch;
    struct reader in = reader_of(arena_copy(&outlet->texts, row));
    row_decode(&in, outlet->types, outlet->width, batch->columns, batch->count);
    batch->columns[COLUMN_TIME].cells[batch->count].integer = time;
    batch->columns[COLUMN_TIME].nulls[batch->count] = false;
    if (++batch->count == BATCH_ROWS || outlet->texts.taken > TRIAL_TEXT_MAX) {
        outlet_flush(outlet);
    }
}

void outlet_flush(struct outlet *outlet)
{
    if (outlet->batch->count > 0) {
        output_flush_texts(outlet->op, outlet->batch, &outlet->texts);
    }
}
