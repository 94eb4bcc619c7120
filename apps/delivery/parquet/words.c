#include "apps/delivery/parquet/words.h"

#include <stdlib.h>

#include "base/crc32c.h"

enum { FIRST_TABLE = 1024 };

struct bytes words_at(const struct words *w, uint32_t number)
{
    const uint8_t *at = w->text.data + get_u32(w->offsets.data + 4 * (size_t)number);
    return bytes_of(at + 4, get_u32(at));
}

/* Where the text stands in the table, or would. */
static uint32_t *slot_of(const struct words *w, struct bytes text)
{
    size_t at = crc32c(0, text.data, text.size) & (w->table_size - 1);
    while (w->table[at] != 0 && !bytes_equal(words_at(w, w->table[at] - 1), text)) {
        at = (at + 1) & (w->table_size - 1);
    }
    return &w->table[at];
}

static enum status grow(struct words *w)
{
    uint32_t size = w->table_size == 0 ? FIRST_TABLE : 2 * w->table_size;
    uint32_t *table = calloc(size, sizeof(*table));
    if (table == NULL) {
        return STATUS_NO_MEMORY;
    }
    free(w->table);
    w->table = table;
    w->table_size = size;
    for (uint32_t i = 0; i < w->count; i++) {
        *slot_of(w, words_at(w, i)) = i + 1;
    }
    return STATUS_OK;
}

enum status words_add(struct words *w, struct bytes text, uint32_t *out)
{
    uint8_t offset[4], size[4];
    if (w->text.size + text.size > INT32_MAX) {
        return STATUS_TOO_LARGE;
    }
    enum status status = w->table_size < 2 * (w->count + 1) ? grow(w) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    uint32_t *slot = slot_of(w, text);
    if (*slot == 0) {
        put_u32(offset, (uint32_t)w->text.size);
        put_u32(size, (uint32_t)text.size);
        status = buf_append(&w->offsets, offset, sizeof(offset));
        status = status == STATUS_OK ? buf_append(&w->text, size, sizeof(size)) : status;
        status = status == STATUS_OK ? buf_append(&w->text, text.data, text.size) : status;
        *slot = status == STATUS_OK ? ++w->count : 0;
    }
    if (status == STATUS_OK) {
        *out = *slot - 1;
    }
    return status;
}

void words_release(struct words *w)
{
    buf_release(&w->text);
    buf_release(&w->offsets);
    free(w->table);
    *w = (struct words){0};
}
