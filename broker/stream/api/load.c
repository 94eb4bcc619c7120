#include "broker/stream/api/load.h"

#include <stdlib.h>

#include "base/idmap.h"
#include "base/minmax.h"
#include "base/rng.h"

enum {
    AWS_WRITE_BYTES = 1024 * 1024,
    AWS_WRITE_RECORDS = 1000,
    AWS_READ_BYTES = 2 * 1024 * 1024,
    PERMILLE_MAX = 100000,
    WAKING_MS = 500,           /* see ShardLoad.is_idle */
    THROTTLING_PERMILLE = 500, /* at which the controllers split */
    HOT_KEY_PERCENT = 60,      /* a key with so much of the load cannot be helped by a split */
};

struct entry {
    struct idmap_node node; /* by shard */
    uint64_t asked_ms;
    bool has_before, is_resting;
    uint64_t bytes_before, records_before;      /* the shard's counters at `asked_ms` */
    uint64_t read_bytes;                        /* since then */
    uint64_t throttled_key, throttled_until_ms; /* the last one, folded */
    uint64_t contended_until_ms;                /* several keys were throttled */
    struct hash_range seen;                     /* from the lowest to the highest key of `total` */
    uint64_t bucket[LOAD_BUCKETS], total;
    /* The one key that may have more than half of the load (Boyer and Moore's majority vote): by
     * how much it outweighs all others. */
    struct hash_key top;
    uint64_t top_lead;
};

struct loads {
    struct idmap entries;
    struct rng rng;
};

struct loads *loads_new(void)
{
    struct loads *loads = calloc(1, sizeof(*loads));
    if (loads != NULL) {
        rng_init(&loads->rng, 1);
    }
    return loads;
}

void loads_free(struct loads *loads)
{
    if (loads != NULL) {
        idmap_free_nodes(&loads->entries);
        free(loads);
    }
}

/* NULL: out of memory. */
static struct entry *find(struct loads *loads, uint64_t shard)
{
    struct entry *e = (struct entry *)idmap_find(&loads->entries, shard);
    if (e == NULL && (e = calloc(1, sizeof(*e))) != NULL) {
        e->node.key = shard;
        idmap_insert(&loads->entries, &e->node);
    }
    return e;
}

void loads_tidy(struct loads *loads, uint64_t since_ms)
{
    IDMAP_FOR_EACH (node, &loads->entries) {
        if (((struct entry *)node)->asked_ms < since_ms) {
            idmap_remove(&loads->entries, node);
            free(node);
        }
    }
}

/* ---- places in a range ---- */

static struct hash_key minus(struct hash_key a, struct hash_key b)
{
    return (struct hash_key){.low = a.low - b.low, .high = a.high - b.high - (a.low < b.low)};
}

/* A range's buckets have (step + 1) << shift keys each; the last one may have fewer. */
struct scale {
    uint64_t step;
    uint32_t shift;
};

static struct hash_key shift_right(struct hash_key key, uint32_t shift)
{
    if (shift == 0) {
        return key;
    }
    if (shift >= 64) {
        return (struct hash_key){.low = key.high >> (shift - 64)};
    }
    return (struct hash_key){.low = key.low >> shift | key.high << (64 - shift),
                             .high = key.high >> shift};
}

static struct scale scale_of(struct hash_range range)
{
    struct hash_key width = minus(range.last, range.first);
    uint32_t shift = width.high == 0 ? 0 : 64 - (uint32_t)__builtin_clzll(width.high);
    return (struct scale){.step = shift_right(width, shift).low / LOAD_BUCKETS, .shift = shift};
}

uint32_t load_bucket_of(struct hash_range range, struct hash_key key)
{
    struct scale scale = scale_of(range);
    uint64_t at = shift_right(minus(key, range.first), scale.shift).low;
    at = scale.step == UINT64_MAX ? 0 : at / (scale.step + 1);
    return at < LOAD_BUCKETS ? (uint32_t)at : LOAD_BUCKETS - 1;
}

/* The first key of a bucket; false: the range ends before. */
static bool bucket_first(struct hash_range range, uint32_t bucket, struct hash_key *out)
{
    struct scale scale = scale_of(range);
    uint64_t steps = (scale.step + 1) * bucket; /* step + 1 <= 2^58 + 1 */
    struct hash_key distance = {.low = steps << scale.shift % 64, .high = 0};
    if (scale.shift >= 64) {
        distance = (struct hash_key){.high = steps << (scale.shift - 64)};
    } else if (scale.shift > 0) {
        distance.high = steps >> (64 - scale.shift);
    }
    struct hash_key first = {.low = range.first.low + distance.low};
    first.high = range.first.high + distance.high + (first.low < distance.low);
    *out = first;
    return hash_key_compare(minus(range.last, range.first), distance) >= 0;
}

/* ---- records ---- */

static uint64_t or_aws(uint64_t limit, uint64_t aws)
{
    return limit == 0 ? aws : limit;
}

static void note_key(struct entry *e, struct hash_range range, struct hash_key key, uint64_t weight)
{
    if (e->total == 0 || hash_key_compare(key, e->seen.first) < 0) {
        e->seen.first = key;
    }
    if (e->total == 0 || hash_key_compare(key, e->seen.last) > 0) {
        e->seen.last = key;
    }
    e->bucket[load_bucket_of(range, key)] += weight;
    e->total += weight;
    if (e->top_lead == 0 || hash_key_compare(e->top, key) == 0) {
        e->top = key;
        e->top_lead += weight;
    } else if (e->top_lead >= weight) {
        e->top_lead -= weight;
    } else {
        e->top = key;
        e->top_lead = weight - e->top_lead;
    }
}

static void note_throttled(struct entry *e, struct hash_key key, uint64_t now_ms)
{
    uint64_t folded = idmap_mix(key.high) ^ key.low;
    if (now_ms < e->throttled_until_ms && folded != e->throttled_key) {
        e->contended_until_ms = now_ms + LOAD_THROTTLED_MS;
    }
    e->throttled_key = folded;
    e->throttled_until_ms = now_ms + LOAD_THROTTLED_MS;
}

void loads_note(struct loads *loads, uint64_t shard, struct hash_range range, uint64_t now_ms,
                const struct api_limits *capacity, struct load_batch batch)
{
    struct entry *e = find(loads, shard);
    const uint64_t least_bytes = or_aws(capacity->write_bytes, AWS_WRITE_BYTES) /
                                 or_aws(capacity->write_records, AWS_WRITE_RECORDS);
    const uint64_t large_bytes = batch.records.size / LOAD_SAMPLES_MAX;
    struct record record;
    while (e != NULL && batch.records.size > 0 &&
           record_next(&batch.records, &record) == STATUS_OK) {
        uint64_t bytes = record.data.size + record.key.size;
        uint32_t every = bytes > large_bytes ? 1 : batch.count / LOAD_SAMPLES_MAX + 1;
        /* At random: a fixed stride would miss keys that take turns. */
        if (every > 1 && rng_below(&loads->rng, every) != 0) {
            continue;
        }
        struct hash_key key =
            record.has_hash_key ? record.hash_key : hash_key_of_partition_key(record.key);
        if (hash_range_has(range, key)) {
            note_key(e, range, key, max_u64(bytes, least_bytes) * every);
        }
        if (batch.is_throttled) {
            note_throttled(e, key, now_ms);
        }
    }
}

void loads_note_read(struct loads *loads, uint64_t shard, uint64_t bytes)
{
    struct entry *e = (struct entry *)idmap_find(&loads->entries, shard);
    if (e != NULL) {
        e->read_bytes += bytes;
    }
}

/* ---- the answer ---- */

static uint64_t permille(uint64_t amount, uint64_t elapsed_ms, uint64_t capacity)
{
    uint64_t used = amount * 1000 / elapsed_ms * 1000 / capacity;
    return used < PERMILLE_MAX ? used : PERMILLE_MAX;
}

bool load_find_split(const uint64_t buckets[LOAD_BUCKETS], uint64_t total, uint64_t top,
                     struct hash_range range, struct hash_key *out)
{
    uint64_t below = 0, best = UINT64_MAX;
    if (total == 0 || top * 100 >= total * HOT_KEY_PERCENT) {
        return false;
    }
    for (uint32_t b = 1; b < LOAD_BUCKETS; b++) {
        below += buckets[b - 1];
        uint64_t above = total - below;
        uint64_t apart = below > above ? below - above : above - below;
        struct hash_key at;
        if (apart < best && bucket_first(range, b, &at)) {
            best = apart;
            *out = at;
        }
    }
    return best != UINT64_MAX;
}

static bool choose_split(const struct entry *e, struct hash_range range, bool is_contended,
                         struct hash_key *out)
{
    if (!load_find_split(e->bucket, e->total, is_contended ? 0 : e->top_lead, range, out)) {
        return false;
    }
    if (load_bucket_of(range, e->seen.first) == load_bucket_of(range, e->seen.last)) {
        /* Explicit hash keys can be so close together that no boundary divides them. */
        *out = minus(e->seen.last, shift_right(minus(e->seen.last, e->seen.first), 1));
        return hash_key_compare(e->seen.first, e->seen.last) < 0;
    }
    /* If only one key is left in the buckets, the boundary would take nothing away from it. */
    return e->top_lead < e->total;
}

static void forget_half(struct entry *e)
{
    e->total = 0;
    for (uint32_t b = 0; b < LOAD_BUCKETS; b++) {
        e->bucket[b] /= 2;
        e->total += e->bucket[b];
    }
    e->top_lead /= 2;
}

bool loads_take(struct loads *loads, uint64_t shard, struct hash_range range, uint64_t now_ms,
                const struct shard_counters *counters, const struct api_limits *capacity,
                struct api_load *out)
{
    struct entry *e = find(loads, shard);
    if (e == NULL) {
        return false;
    }
    uint64_t bytes = counters->in_bytes - e->bytes_before, read_bytes = e->read_bytes;
    uint64_t records = counters->in_records + counters->write_exceeded - e->records_before;
    uint64_t elapsed_ms = e->is_resting ? WAKING_MS : now_ms - e->asked_ms;
    bool known = e->has_before && elapsed_ms > 0, is_contended = now_ms < e->contended_until_ms;
    e->has_before = true;
    e->is_resting = false;
    e->bytes_before += bytes;
    e->records_before += records;
    e->read_bytes = 0;
    e->asked_ms = now_ms;
    if (!known) {
        return false;
    }
    uint64_t used = is_contended ? THROTTLING_PERMILLE : 0;
    used =
        max_u64(used, permille(bytes, elapsed_ms, or_aws(capacity->write_bytes, AWS_WRITE_BYTES)));
    used = max_u64(
        used, permille(records, elapsed_ms, or_aws(capacity->write_records, AWS_WRITE_RECORDS)));
    used = max_u64(used,
                   permille(read_bytes, elapsed_ms, or_aws(capacity->read_bytes, AWS_READ_BYTES)));
    *out = (struct api_load){.shard = shard, .permille = (uint32_t)used};
    out->can_split = choose_split(e, range, is_contended, &out->split);
    forget_half(e);
    return true;
}

bool loads_rest(struct loads *loads, uint64_t shard)
{
    struct entry *e = (struct entry *)idmap_find(&loads->entries, shard);
    e->is_resting = e->total == 0;
    return e->is_resting;
}
