#include "broker/stream/api/hot_keys.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "base/rng.h"

enum { COUNTERS = 64, KEY_BYTES = 1024 /* 256 characters */ };

struct counter {
    uint64_t id;             /* a hash of the key */
    uint64_t weight;         /* at least the key's bytes; 0: unused */
    uint64_t bytes, records; /* since the key got this counter */
    uint32_t key_size;
};

struct window {
    uint64_t since_ms, bytes, records, buckets[LOAD_BUCKETS];
    bool has_kafka_records; /* their producers choose a partition, so no hash key divides them */
    struct counter counters[COUNTERS];
    uint8_t keys[COUNTERS][KEY_BYTES];
};

struct hot_shard {
    uint64_t shard, asked_ms;
    struct hash_range range;
    struct rng rng;
    struct window windows[2], *current, *previous;
};

void hot_keys_release(struct hot_keys *all)
{
    while (all->count > 0) {
        free(all->shards[--all->count]);
    }
}

/* With its windows up to date; NULL: it is not sampled. Frees those that nobody asks for. */
static struct hot_shard *find(struct hot_keys *all, uint64_t shard, uint64_t now_ms)
{
    struct hot_shard *found = NULL;
    for (uint32_t i = all->count; i-- > 0;) {
        if (now_ms > all->shards[i]->asked_ms + HOT_LIFE_MS) {
            free(all->shards[i]);
            all->shards[i] = all->shards[--all->count];
        } else if (all->shards[i]->shard == shard) {
            found = all->shards[i];
        }
    }
    while (found != NULL && now_ms >= found->current->since_ms + HOT_WINDOW_MS) {
        struct window *next = found->previous;
        memset(next, 0, offsetof(struct window, keys));
        next->since_ms = found->current->since_ms + HOT_WINDOW_MS;
        found->previous = found->current;
        found->current = next;
    }
    return found;
}

/* The key's counter, or else the lightest, whose weight it inherits. */
static struct counter *counter_of(struct window *w, uint64_t id, struct bytes key)
{
    uint32_t lightest = 0;
    for (uint32_t i = 0; i < COUNTERS; i++) {
        if (w->counters[i].id == id) {
            return &w->counters[i];
        }
        lightest = w->counters[i].weight < w->counters[lightest].weight ? i : lightest;
    }
    struct counter *counter = &w->counters[lightest];
    *counter = (struct counter){
        .id = id, .weight = counter->weight, .key_size = (uint32_t)min_u64(key.size, KEY_BYTES)};
    if (key.size > 0) {
        memcpy(w->keys[lightest], key.data, counter->key_size);
    }
    return counter;
}

/* The record stands for `every` records. `place` decides its bucket; NULL: its key's hash does. */
static void sample(struct hot_shard *hot, const struct record *record, const struct hash_key *place,
                   uint32_t every)
{
    struct window *w = hot->current;
    struct hash_key hash = hash_key_of_partition_key(record->key);
    uint64_t bytes = (record->data.size + record->key.size) * every;
    if (record_has_key(record)) {
        struct counter *counter = counter_of(w, hash.low, record->key);
        counter->weight += bytes;
        counter->bytes += bytes;
        counter->records += every;
    }
    w->bytes += bytes;
    w->records += every;
    w->buckets[load_bucket_of(hot->range, place != NULL ? *place : hash)] += bytes;
}

void hot_keys_note(struct hot_keys *all, uint64_t shard, struct bytes records, uint32_t count,
                   uint64_t now_ms)
{
    struct hot_shard *hot = find(all, shard, now_ms);
    const uint32_t every = count / LOAD_SAMPLES_MAX + 1;
    struct record record;
    while (hot != NULL && records.size > 0 && record_next(&records, &record) == STATUS_OK) {
        /* At random: a fixed stride would miss keys that take turns. */
        if (rng_below(&hot->rng, every) == 0) {
            sample(hot, &record, record.has_hash_key ? &record.hash_key : NULL, every);
        }
    }
}

void hot_keys_note_kafka(struct hot_keys *all, struct kafka_coder *coder, uint64_t shard,
                         const struct batch_header *h, struct bytes payload, uint64_t now_ms)
{
    struct hot_shard *hot = find(all, shard, now_ms);
    struct kafka_records records;
    if (hot == NULL || kafka_records_open(coder, h, payload, &records) != STATUS_OK) {
        return;
    }
    hot->current->has_kafka_records = true;
    const uint32_t every = records.count / LOAD_SAMPLES_MAX + 1;
    struct kafka_record stored;
    while (records.index < records.count && kafka_records_next(&records, &stored)) {
        if (rng_below(&hot->rng, every) == 0) {
            struct kafka_key_text text;
            const struct record record = kafka_record_convert(&stored, &text);
            sample(hot, &record, &hot->range.first, every);
        }
    }
}

/* ---- replies ---- */

struct reply {
    Weir__HotKeys__Key key[2 * COUNTERS], *keys[HOT_KEYS_MAX];
    uint64_t ids[2 * COUNTERS], buckets[LOAD_BUCKETS];
    size_t count;
    uint8_t split[HASH_KEY_BYTES];
};

static void add_window(struct reply *reply, struct window *w)
{
    for (uint32_t b = 0; b < LOAD_BUCKETS; b++) {
        reply->buckets[b] += w->buckets[b];
    }
    for (uint32_t i = 0; i < COUNTERS && w->counters[i].weight > 0; i++) {
        const struct counter *counter = &w->counters[i];
        size_t at = 0;
        while (at < reply->count && reply->ids[at] != counter->id) {
            at++;
        }
        if (at == reply->count) {
            reply->ids[reply->count++] = counter->id;
            weir__hot_keys__key__init(&reply->key[at]);
            reply->key[at].key =
                (ProtobufCBinaryData){.data = w->keys[i], .len = counter->key_size};
        }
        reply->key[at].bytes += counter->bytes;
        reply->key[at].records += counter->records;
    }
}

static int by_bytes(const void *left, const void *right)
{
    const Weir__HotKeys__Key *a = left, *b = right;
    return (a->bytes < b->bytes) - (a->bytes > b->bytes);
}

/* NULL: out of memory. */
static struct hot_shard *start(struct hot_keys *all, uint64_t shard, struct hash_range range,
                               uint64_t now_ms)
{
    struct hot_shard *hot = calloc(1, sizeof(*hot));
    if (hot != NULL) {
        hot->shard = shard;
        hot->range = range;
        hot->current = &hot->windows[0];
        hot->previous = &hot->windows[1];
        hot->current->since_ms = hot->previous->since_ms = now_ms;
        rng_init(&hot->rng, shard ^ now_ms);
        all->shards[all->count++] = hot;
    }
    return hot;
}

enum status hot_keys_read(struct hot_keys *all, uint64_t shard, struct hash_range range,
                          uint64_t now_ms, struct arena *arena, Weir__HotKeys *out)
{
    struct hot_shard *hot = find(all, shard, now_ms);
    if (hot == NULL && all->count == HOT_SHARDS_MAX) {
        return STATUS_LIMIT;
    }
    hot = hot != NULL ? hot : start(all, shard, range, now_ms);
    struct reply *reply = arena_take(arena, sizeof(*reply));
    if (hot == NULL || reply == NULL) {
        return STATUS_NO_MEMORY;
    }
    hot->asked_ms = now_ms;
    add_window(reply, hot->previous);
    add_window(reply, hot->current);
    qsort(reply->key, reply->count, sizeof(*reply->key), by_bytes);
    weir__hot_keys__init(out);
    for (out->keys = reply->keys; out->n_keys < min_u64(reply->count, HOT_KEYS_MAX);
         out->n_keys++) {
        out->keys[out->n_keys] = &reply->key[out->n_keys];
    }
    out->buckets = reply->buckets;
    out->n_buckets = LOAD_BUCKETS;
    out->bytes = hot->previous->bytes + hot->current->bytes;
    out->records = hot->previous->records + hot->current->records;
    out->sampled_ms = now_ms - hot->previous->since_ms;
    struct hash_key split;
    if (!hot->previous->has_kafka_records && !hot->current->has_kafka_records &&
        load_find_split(reply->buckets, out->bytes, reply->key[0].bytes, range, &split)) {
        hash_key_to_bytes(split, reply->split);
        out->split = (ProtobufCBinaryData){.data = reply->split, .len = HASH_KEY_BYTES};
    }
    return STATUS_OK;
}
