#include <stdlib.h>

#include "apps/analytics/operator/internal.h"

struct kept *kept_new(const struct batch *batch, size_t row, const struct type *types)
{
    size_t bytes = sizeof(struct kept) + batch->width * (sizeof(union cell) + 1);
    for (size_t i = 0; i < batch->width; i++) {
        const struct column *column = &batch->columns[i];
        bytes += type_has_bytes(types[i]) && !column->nulls[row] ? column->cells[row].text.size : 0;
    }
    struct kept *kept = malloc(bytes);
    if (!kept) {
        return NULL;
    }
    *kept = (struct kept){.time = batch_time(batch, row), .bytes = bytes};
    kept->nulls = (uint8_t *)(kept->cells + batch->width);
    uint8_t *text = kept->nulls + batch->width;
    for (size_t i = 0; i < batch->width; i++) {
        const struct column *column = &batch->columns[i];
        union cell *cell = &kept->cells[i];
        *cell = column->cells[row];
        kept->nulls[i] = column->nulls[row];
        if (type_has_bytes(types[i]) && !kept->nulls[i]) {
            if (cell->text.size > 0) {
                memcpy(text, cell->text.data, cell->text.size);
            }
            cell->text.data = text;
            text += cell->text.size;
        }
    }
    return kept;
}

void kept_put(const struct kept *kept, size_t width, struct batch *out, size_t row, size_t at)
{
    for (size_t i = 0; i < width; i++) {
        out->columns[at + i].cells[row] = kept->cells[i];
        out->columns[at + i].nulls[row] = kept->nulls[i];
    }
}

/* ---- by key ---- */

bool shelf_init(struct shelf *shelf, struct arena *arena, const struct type *types, size_t width,
                const struct type *keys, size_t key_count)
{
    *shelf = (struct shelf){.types = types, .width = width, .key_count = key_count};
    return keyed_init(&shelf->keyed, arena, keys, key_count, sizeof(struct drawer));
}

void shelf_release(struct shelf *shelf)
{
    while (shelf->oldest) {
        struct kept *next = shelf->oldest->next;
        free(shelf->oldest);
        shelf->oldest = next;
    }
    keyed_release(&shelf->keyed);
}

static struct drawer *drawer_of(const struct shelf *shelf, size_t entry)
{
    return keyed_payload(&shelf->keyed, entry);
}

struct kept *shelf_add(struct shelf *shelf, const struct batch *batch, size_t row,
                       const struct column *const *keys)
{
    bool is_new;
    size_t entry =
        keyed_add(&shelf->keyed, keys, row, keyed_hash(&shelf->keyed, keys, row), &is_new);
    struct kept *kept = entry == SIZE_MAX ? NULL : kept_new(batch, row, shelf->types);
    if (!kept) {
        return NULL;
    }
    struct drawer *drawer = drawer_of(shelf, entry);
    kept->entry = (uint32_t)entry;
    *(drawer->last ? &drawer->last->chain : &drawer->first) = kept;
    drawer->last = kept;
    *(shelf->youngest ? &shelf->youngest->next : &shelf->oldest) = kept;
    shelf->youngest = kept;
    shelf->count++;
    shelf->bytes += kept->bytes;
    return kept;
}

struct kept *shelf_find(const struct shelf *shelf, const struct column *const *keys, size_t row)
{
    for (size_t i = 0; i < shelf->key_count; i++) {
        if (keys[i]->nulls[row]) {
            return NULL;
        }
    }
    size_t entry = keyed_find(&shelf->keyed, keys, row, keyed_hash(&shelf->keyed, keys, row));
    return entry == SIZE_MAX ? NULL : drawer_of(shelf, entry)->first;
}

static bool is_filled(void *payload, void *context)
{
    (void)context;
    const struct drawer *drawer = payload;
    return drawer->first != NULL;
}

void shelf_drop_oldest(struct shelf *shelf)
{
    struct kept *kept = shelf->oldest;
    struct drawer *drawer = drawer_of(shelf, kept->entry);
    drawer->first = kept->chain;
    drawer->last = drawer->first ? drawer->last : NULL;
    shelf->oldest = kept->next;
    shelf->youngest = shelf->oldest ? shelf->youngest : NULL;
    shelf->count--;
    shelf->bytes -= kept->bytes;
    free(kept);
    if (shelf->keyed.count > 1024 && shelf->keyed.count > shelf->count * 2) {
        keyed_sweep(&shelf->keyed, is_filled, NULL);
        for (size_t i = 0; i < shelf->keyed.count; i++) {
            for (struct kept *row = drawer_of(shelf, i)->first; row; row = row->chain) {
                row->entry = (uint32_t)i;
            }
        }
    }
}

size_t shelf_bytes(const struct shelf *shelf)
{
    return shelf->bytes + keyed_bytes(&shelf->keyed);
}
