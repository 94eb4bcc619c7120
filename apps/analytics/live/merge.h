/* Shards in the order of time. Pure.
 *
 * Each shard says the time of its next record, or, while it has none, a time before which none will
 * come. The lowest one is next; when it has no record, the others wait for it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct merge_item {
    int64_t time;
    uint64_t order; /* among equal times */
    bool has_record;
    size_t place; /* in the heap; SIZE_MAX: it has ended */
};

/* A zeroed struct is empty. */
struct merge {
    struct merge_item *items;
    size_t *heap; /* numbers of items, the lowest first */
    size_t count, capacity, heap_count, heap_capacity;
};

void merge_release(struct merge *merge);

/* Its number; SIZE_MAX: out of memory. */
size_t merge_add(struct merge *merge, uint64_t order, int64_t time);
/* Times of one shard do not go back. */
void merge_set(struct merge *merge, size_t number, int64_t time, bool has_record);
void merge_end(struct merge *merge, size_t number);

/* The shard that is next; SIZE_MAX: all have ended. */
size_t merge_first(const struct merge *merge);
