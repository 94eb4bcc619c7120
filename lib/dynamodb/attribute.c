#include "lib/dynamodb/attribute.h"

#include <stdlib.h>

#include "base/check.h"

static const char *const kinds[ATTRIBUTE_KINDS] = {
    [ATTRIBUTE_S] = "S",       [ATTRIBUTE_N] = "N",       [ATTRIBUTE_B] = "B",
    [ATTRIBUTE_BOOL] = "BOOL", [ATTRIBUTE_NULL] = "NULL", [ATTRIBUTE_L] = "L",
    [ATTRIBUTE_M] = "M",       [ATTRIBUTE_SS] = "SS",     [ATTRIBUTE_NS] = "NS",
    [ATTRIBUTE_BS] = "BS",
};

const char *attribute_kind_name(enum attribute_kind kind)
{
    return kinds[kind];
}

enum attribute_kind attribute_kind_of(struct bytes name)
{
    enum attribute_kind kind = ATTRIBUTE_S;
    while (kind < ATTRIBUTE_KINDS && !bytes_equal(name, bytes_of_string(kinds[kind]))) {
        kind++;
    }
    return kind;
}

bool attribute_is_set(enum attribute_kind kind)
{
    return kind == ATTRIBUTE_SS || kind == ATTRIBUTE_NS || kind == ATTRIBUTE_BS;
}

enum attribute_kind attribute_member_kind(enum attribute_kind set)
{
    return set == ATTRIBUTE_SS ? ATTRIBUTE_S : set == ATTRIBUTE_NS ? ATTRIBUTE_N : ATTRIBUTE_B;
}

static bool has_items(enum attribute_kind kind)
{
    return kind == ATTRIBUTE_L || kind == ATTRIBUTE_M || attribute_is_set(kind);
}

/* ---- order ---- */

int bytes_compare(struct bytes a, struct bytes b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size == 0 ? 0 : memcmp(a.data, b.data, size);
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

static int compare_numbers(struct bytes a, struct bytes b)
{
    struct number x, y;
    bool good = number_parse(a, &x) == NULL && number_parse(b, &y) == NULL;
    return good ? number_compare(&x, &y) : bytes_compare(a, b); /* we write none that are not */
}

bool attribute_compare(const struct attribute *a, const struct attribute *b, int *out)
{
    if (a->kind != b->kind || a->kind > ATTRIBUTE_B) {
        return false;
    }
    *out = a->kind == ATTRIBUTE_N ? compare_numbers(a->bytes, b->bytes)
                                  : bytes_compare(a->bytes, b->bytes);
    return true;
}

static int by_name(const void *a, const void *b)
{
    return bytes_compare(((const struct attribute *)a)->name, ((const struct attribute *)b)->name);
}

static int by_value(const void *a, const void *b)
{
    int order = 0;
    (void)attribute_compare(a, b, &order);
    return order;
}

const struct attribute *attribute_sort(struct attribute *container)
{
    int (*compare)(const void *, const void *) =
        container->kind == ATTRIBUTE_M ? by_name : by_value;
    if (container->count > 1) {
        qsort(container->items, container->count, sizeof(*container->items), compare);
    }
    for (uint32_t i = 1; i < container->count; i++) {
        if (compare(&container->items[i - 1], &container->items[i]) == 0) {
            return &container->items[i];
        }
    }
    return NULL;
}

/* The first item that is not before `wanted`. */
static uint32_t place_of(const struct attribute *container, const struct attribute *wanted,
                         int (*compare)(const void *, const void *))
{
    uint32_t low = 0, high = container->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(&container->items[middle], wanted) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct attribute *attribute_get(const struct attribute *map, struct bytes name)
{
    const struct attribute wanted = {.name = name};
    uint32_t at = place_of(map, &wanted, by_name);
    bool found = at < map->count && bytes_equal(map->items[at].name, name);
    return found ? &map->items[at] : NULL;
}

bool attribute_equal(const struct attribute *a, const struct attribute *b)
{
    if (a->kind != b->kind) {
        return false;
    }
    if (a->kind <= ATTRIBUTE_B) {
        return bytes_equal(a->bytes, b->bytes);
    }
    if (!has_items(a->kind)) {
        return a->kind == ATTRIBUTE_NULL || a->truth == b->truth;
    }
    bool equal = a->count == b->count;
    for (uint32_t i = 0; i < a->count && equal; i++) {
        equal = bytes_equal(a->items[i].name, b->items[i].name) &&
                attribute_equal(&a->items[i], &b->items[i]);
    }
    return equal;
}

/* ---- size ---- */

static size_t digits_size(struct bytes text)
{
    struct number n;
    return number_parse(text, &n) != NULL || n.count == 0 ? 1 : (n.count + 1U) / 2 + 1 + n.negative;
}

size_t attribute_size(const struct attribute *a)
{
    size_t size = a->name.size;
    if (a->kind <= ATTRIBUTE_B) {
        return size + (a->kind == ATTRIBUTE_N ? digits_size(a->bytes) : a->bytes.size);
    }
    if (!has_items(a->kind)) {
        return size + 1;
    }
    size += attribute_is_set(a->kind) ? 0 : 3;
    for (uint32_t i = 0; i < a->count; i++) {
        size += attribute_size(&a->items[i]) + !attribute_is_set(a->kind);
    }
    return size;
}

size_t item_size(const struct attribute *item)
{
    size_t size = 0;
    for (uint32_t i = 0; i < item->count; i++) {
        size += attribute_size(&item->items[i]);
    }
    return size;
}

/* ---- changing ---- */

/* Room for one more at `at`. */
static struct attribute *insert(struct arena *arena, struct attribute *container, uint32_t at)
{
    struct attribute *items = arena_take(arena, (container->count + 1) * sizeof(*items));
    if (items == NULL) {
        return NULL;
    }
    if (container->count > 0) {
        memcpy(items, container->items, at * sizeof(*items));
        memcpy(items + at + 1, container->items + at, (container->count - at) * sizeof(*items));
    }
    container->items = items;
    container->count++;
    return &items[at];
}

void attribute_put(struct arena *arena, struct attribute *map, struct bytes name,
                   const struct attribute *value)
{
    struct attribute *to = attribute_get(map, name);
    if (to == NULL) {
        const struct attribute wanted = {.name = name};
        to = insert(arena, map, place_of(map, &wanted, by_name));
    }
    if (to != NULL) {
        *to = *value;
        to->name = name;
    }
}

void attribute_remove(struct attribute *map, struct bytes name)
{
    struct attribute *found = attribute_get(map, name);
    if (found != NULL) {
        map->count--;
        memmove(found, found + 1, (map->count - (size_t)(found - map->items)) * sizeof(*found));
    }
}

void attribute_append(struct arena *arena, struct attribute *list, const struct attribute *value)
{
    struct attribute *to = insert(arena, list, list->count);
    if (to != NULL) {
        *to = *value;
        to->name = (struct bytes){0};
    }
}

void attribute_copy(struct arena *arena, const struct attribute *from, struct attribute *out)
{
    *out = *from;
    if (!has_items(from->kind) || from->count == 0) {
        return;
    }
    out->items = arena_take(arena, from->count * sizeof(*out->items));
    if (out->items == NULL) {
        out->count = 0;
    }
    for (uint32_t i = 0; i < out->count; i++) {
        attribute_copy(arena, &from->items[i], &out->items[i]);
    }
}

void attribute_unite(struct arena *arena, const struct attribute *a, const struct attribute *b,
                     struct attribute *out)
{
    struct attribute *items = arena_take(arena, (a->count + b->count + 1) * sizeof(*items));
    uint32_t i = 0, k = 0, count = 0;
    while (items != NULL && (i < a->count || k < b->count)) {
        int order = i == a->count ? 1 : k == b->count ? -1 : by_value(&a->items[i], &b->items[k]);
        items[count++] = order <= 0 ? a->items[i] : b->items[k];
        i += order <= 0;
        k += order >= 0;
    }
    *out = *a;
    out->items = items;
    out->count = count;
}

void attribute_subtract(struct arena *arena, const struct attribute *a, const struct attribute *b,
                        struct attribute *out)
{
    struct attribute *items = arena_take(arena, (a->count + 1) * sizeof(*items));
    uint32_t count = 0;
    for (uint32_t i = 0; items != NULL && i < a->count; i++) {
        uint32_t at = place_of(b, &a->items[i], by_value);
        if (at == b->count || !attribute_equal(&b->items[at], &a->items[i])) {
            items[count++] = a->items[i];
        }
    }
    *out = *a;
    out->items = items;
    out->count = count;
}
