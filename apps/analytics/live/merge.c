#include "apps/analytics/live/merge.h"

#include "base/array.h"

void merge_release(struct merge *merge)
{
    free(merge->items);
    free(merge->heap);
    *merge = (struct merge){0};
}

/* A record at a time comes before the promise that none is earlier. */
static bool is_before(const struct merge *merge, size_t a, size_t b)
{
    const struct merge_item *left = &merge->items[merge->heap[a]];
    const struct merge_item *right = &merge->items[merge->heap[b]];
    return left->time != right->time ? left->time < right->time : left->order < right->order;
}

static void swap(struct merge *merge, size_t a, size_t b)
{
    size_t kept = merge->heap[a];
    merge->heap[a] = merge->heap[b];
    merge->heap[b] = kept;
    merge->items[merge->heap[a]].place = a;
    merge->items[merge->heap[b]].place = b;
}

static void settle(struct merge *merge, size_t at)
{
    while (at > 0 && is_before(merge, at, (at - 1) / 2)) {
        swap(merge, at, (at - 1) / 2);
        at = (at - 1) / 2;
    }
    for (;;) {
        size_t least = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < merge->heap_count; child++) {
            least = is_before(merge, child, least) ? child : least;
        }
        if (least == at) {
            return;
        }
        swap(merge, at, least);
        at = least;
    }
}

size_t merge_add(struct merge *merge, uint64_t order, int64_t time)
{
    if (!ARRAY_ROOM(merge->items, merge->count, merge->capacity) ||
        !ARRAY_ROOM(merge->heap, merge->heap_count, merge->heap_capacity)) {
        return SIZE_MAX;
    }
    size_t number = merge->count++;
    merge->items[number] = (struct merge_item){time, order, false, merge->heap_count};
    merge->heap[merge->heap_count++] = number;
    settle(merge, merge->heap_count - 1);
    return number;
}

void merge_set(struct merge *merge, size_t number, int64_t time, bool has_record)
{
    struct merge_item *item = &merge->items[number];
    item->time = time > item->time ? time : item->time;
    item->has_record = has_record;
    if (item->place != SIZE_MAX) {
        settle(merge, item->place);
    }
}

void merge_end(struct merge *merge, size_t number)
{
    size_t place = merge->items[number].place;
    if (place == SIZE_MAX) {
        return;
    }
    swap(merge, place, --merge->heap_count);
    merge->items[number].place = SIZE_MAX;
    if (place < merge->heap_count) {
        settle(merge, place);
    }
}

size_t merge_first(const struct merge *merge)
{
    return merge->heap_count > 0 ? merge->heap[0] : SIZE_MAX;
}
