#include "broker/stream/shard/token_filter.h"

#include <stdlib.h>

#include "broker/stream/shard/token_table.h"

enum { FILTER_BUCKETS = 1 << 14 };

struct token_filter {
    uint32_t start[FILTER_BUCKETS + 1]; /* of each bucket in `entries` */
    uint32_t entries[];                 /* 26 more bits of the hash, above the slot */
};

/* 40 bits. A token is a hash, but queues choose the shard by it, so some of its bits are fixed. */
static uint64_t filter_hash(const uint8_t *token)
{
    return get_u64(token) * UINT64_C(0x9e3779b97f4a7c15) >> 24;
}

static uint32_t filter_bucket(const uint8_t *token)
{
    return (uint32_t)(filter_hash(token) % FILTER_BUCKETS);
}

static uint32_t filter_entry(const uint8_t *token, uint32_t slot)
{
    return (uint32_t)(filter_hash(token) / FILTER_BUCKETS) * TOKEN_FILTER_SLOTS + slot;
}

static int compare_filter_keys(const void *a, const void *b)
{
    const uint64_t *left = a, *right = b;
    return *left < *right ? -1 : *left > *right;
}

struct token_filter *token_filter_with(const struct token_filter *old, uint64_t kept, uint32_t slot,
                                       struct bytes tokens)
{
    size_t count = tokens.size / TOKEN_ENCODED_BYTES;
    size_t most = count + (old != NULL ? old->start[FILTER_BUCKETS] : 0);
    uint64_t *keys = malloc(count * sizeof(*keys));
    struct token_filter *filter = malloc(sizeof(*filter) + most * sizeof(uint32_t));
    if (keys == NULL || filter == NULL) {
        free(keys);
        free(filter);
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        const uint8_t *token = tokens.data + i * TOKEN_ENCODED_BYTES;
        keys[i] = (uint64_t)filter_bucket(token) << 32 | filter_entry(token, slot);
    }
    qsort(keys, count, sizeof(*keys), compare_filter_keys);

    uint32_t used = 0, from = 0, key = 0;
    for (uint32_t bucket = 0; bucket < FILTER_BUCKETS; bucket++) {
        filter->start[bucket] = used;
        for (; old != NULL && from < old->start[bucket + 1]; from++) {
            if ((kept >> old->entries[from] % TOKEN_FILTER_SLOTS & 1) != 0) {
                filter->entries[used++] = old->entries[from];
            }
        }
        for (; key < count && keys[key] >> 32 == bucket; key++) {
            if (key == 0 || keys[key] != keys[key - 1]) {
                filter->entries[used++] = (uint32_t)keys[key];
            }
        }
    }
    filter->start[FILTER_BUCKETS] = used;
    free(keys);
    return filter;
}

uint64_t token_filter_slots(const struct token_filter *filter, const uint8_t *token)
{
    if (filter == NULL) {
        return 0;
    }
    uint32_t bucket = filter_bucket(token), wanted = filter_entry(token, 0);
    uint64_t slots = 0;
    for (uint32_t i = filter->start[bucket]; i < filter->start[bucket + 1]; i++) {
        uint32_t slot = filter->entries[i] ^ wanted;
        if (slot < TOKEN_FILTER_SLOTS) {
            slots |= UINT64_C(1) << slot;
        }
    }
    return slots;
}
