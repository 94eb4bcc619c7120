#include "lib/record/map_keys.h"

#include <string.h>

#include "base/array.h"

struct key {
    struct bytes value;
    struct cell *cell;
    size_t position;
};

static int compare_keys(const void *left, const void *right)
{
    const struct key *a = left, *b = right;
    if (a->value.size != b->value.size) {
        return a->value.size < b->value.size ? -1 : 1;
    }
    int order = memcmp(a->value.data, b->value.data, a->value.size);
    return order != 0 ? order : a->position < b->position ? -1 : 1;
}

enum status map_drop_repeated_keys(const struct column *column, struct cell *map,
                                   struct arena *arena)
{
    enum column_type type = column->children[0].type;
    bool is_text = type == COLUMN_STRING || type == COLUMN_BINARY;
    struct key *keys = arena_take(arena, map->count * sizeof(*keys));
    if (keys == NULL) {
        return STATUS_NO_MEMORY;
    }
    struct cell *key = map->first;
    for (size_t i = 0; i < map->count; i++, key = key->next->next) {
        struct bytes number = bytes_of(&key->decimal, sizeof(key->decimal)); /* it was zeroed */
        keys[i] = (struct key){.value = is_text ? key->text : number, .cell = key, .position = i};
    }
    array_sort(keys, map->count, sizeof(*keys), compare_keys);
    for (size_t i = 1; i < map->count; i++) {
        keys[i - 1].cell->is_set = !bytes_equal(keys[i - 1].value, keys[i].value);
    }
    for (struct cell **link = &map->first; *link != NULL;) {
        if ((*link)->is_set) {
            link = &(*link)->next->next;
        } else {
            *link = (*link)->next->next;
            map->count--;
        }
    }
    return STATUS_OK;
}
