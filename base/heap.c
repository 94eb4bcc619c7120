#include "base/heap.h"

#include <stdlib.h>

#include "base/check.h"

bool heap_room(struct heap *heap, uint32_t count)
{
    enum { FIRST = 16 };
    if (count < heap->capacity) { /* index 0 is never used */
        return true;
    }
    uint32_t capacity = heap->capacity == 0 ? FIRST : heap->capacity;
    while (capacity <= count) {
        capacity *= 2;
    }
    struct heap_item **grown = realloc(heap->items, capacity * sizeof(struct heap_item *));
    if (grown == NULL) {
        return false;
    }
    heap->items = grown;
    heap->capacity = capacity;
    return true;
}

static void place(struct heap *heap, uint32_t index, struct heap_item *item)
{
    heap->items[index] = item;
    item->index = index;
}

/* Moves the item at `index` to where its time belongs. */
static void settle(struct heap *heap, uint32_t index, struct heap_item *item)
{
    while (index > 1 && item->at < heap->items[index / 2]->at) {
        place(heap, index, heap->items[index / 2]);
        index /= 2;
    }
    for (uint32_t child; (child = 2 * index) <= heap->count; index = child) {
        child += child < heap->count && heap->items[child + 1]->at < heap->items[child]->at;
        if (item->at <= heap->items[child]->at) {
            break;
        }
        place(heap, index, heap->items[child]);
    }
    place(heap, index, item);
}

void heap_put(struct heap *heap, struct heap_item *item, uint64_t at)
{
    if (item->index == 0) {
        CHECK(heap->count + 1 < heap->capacity);
        item->index = ++heap->count;
        heap->items[item->index] = item;
    } else if (item->at == at) {
        return;
    }
    CHECK(heap->items[item->index] == item);
    item->at = at;
    settle(heap, item->index, item);
}

void heap_remove(struct heap *heap, struct heap_item *item)
{
    uint32_t index = item->index;
    if (index == 0) {
        return;
    }
    CHECK(heap->items[index] == item);
    item->index = 0;
    struct heap_item *last = heap->items[heap->count--];
    if (last != item) {
        settle(heap, index, last);
    }
}

uint64_t heap_next(const struct heap *heap)
{
    return heap->count == 0 ? UINT64_MAX : heap->items[1]->at;
}
