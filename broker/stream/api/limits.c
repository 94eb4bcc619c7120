#include "broker/stream/api/limits.h"

#include <stdlib.h>

#include "base/idmap.h"
#include "base/minmax.h"
#include "proto/wire/batch.h"

enum { FORGET_MS = 60 * 1000 };

/* Thousandths, so that a millisecond's share is a whole number. */
struct bucket {
    int64_t tokens;
    uint64_t rate; /* of its last use */
};

struct entry {
    struct idmap_node node; /* by shard */
    uint64_t seen_ms;
    uint64_t burst_used; /* thousandths of bytes */
    struct bucket write_bytes, write_records, read_bytes, read_calls, iterator_calls;
};

struct limits {
    struct idmap entries;
    uint64_t swept_ms;
};

struct limits *limits_new(void)
{
    return calloc(1, sizeof(struct limits));
}

void limits_free(struct limits *limits)
{
    if (limits != NULL) {
        idmap_free_nodes(&limits->entries);
        free(limits);
    }
}

static int64_t capacity(uint64_t rate)
{
    return (int64_t)(rate * 1000);
}

static void refill(struct bucket *bucket, uint64_t rate, uint64_t elapsed_ms)
{
    int64_t most = capacity(rate);
    if (bucket->tokens > most || bucket->rate == 0) {
        bucket->tokens = most; /* the rate was lowered, or there was none */
    }
    bucket->rate = rate;
    uint64_t missing = (uint64_t)(most - bucket->tokens);
    if (rate == 0 || elapsed_ms > missing / rate) {
        bucket->tokens = most;
    } else {
        bucket->tokens += (int64_t)(rate * elapsed_ms);
    }
}

/* The burst capacity that is still in use, after what has overflowed the bucket until now. */
static uint64_t burst_used_at(const struct entry *e, uint64_t now_ms)
{
    const struct bucket *bucket = &e->write_bytes;
    uint64_t missing = (uint64_t)(capacity(bucket->rate) - bucket->tokens);
    uint64_t owed = e->burst_used + missing, elapsed_ms = now_ms - e->seen_ms;
    return e->burst_used == 0 || bucket->rate == 0 || elapsed_ms > owed / bucket->rate
               ? 0
               : min_u64(e->burst_used, owed - bucket->rate * elapsed_ms);
}

static bool is_idle(const struct entry *e, uint64_t now_ms)
{
    return now_ms - e->seen_ms > FORGET_MS && e->read_bytes.tokens >= 0 &&
           burst_used_at(e, now_ms) == 0;
}

static void forget_idle(struct limits *limits, uint64_t now_ms)
{
    if (now_ms - limits->swept_ms < FORGET_MS) {
        return;
    }
    limits->swept_ms = now_ms;
    IDMAP_FOR_EACH (node, &limits->entries) {
        if (is_idle((struct entry *)node, now_ms)) {
            idmap_remove(&limits->entries, node);
            free(node);
        }
    }
}

/* The shard's buckets as of now; NULL when out of memory (then nothing is limited). */
static struct entry *find(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                          uint64_t now_ms)
{
    struct entry *e = (struct entry *)idmap_find(&limits->entries, shard);
    if (e == NULL) {
        forget_idle(limits, now_ms);
        e = calloc(1, sizeof(*e));
        if (e == NULL) {
            return NULL;
        }
        *e = (struct entry){
            .node.key = shard,
            .seen_ms = now_ms,
            .write_bytes = {capacity(rates->write_bytes), rates->write_bytes},
            .write_records = {capacity(rates->write_records), rates->write_records},
            .read_bytes = {capacity(rates->read_bytes), rates->read_bytes},
            .read_calls = {capacity(rates->read_calls), rates->read_calls},
            .iterator_calls = {capacity(rates->iterator_calls), rates->iterator_calls}};
        idmap_insert(&limits->entries, &e->node);
        return e;
    }
    uint64_t elapsed_ms = now_ms - e->seen_ms;
    if (elapsed_ms > 0) {
        e->burst_used = burst_used_at(e, now_ms);
        refill(&e->write_bytes, rates->write_bytes, elapsed_ms);
        refill(&e->write_records, rates->write_records, elapsed_ms);
        refill(&e->read_bytes, rates->read_bytes, elapsed_ms);
        refill(&e->read_calls, rates->read_calls, elapsed_ms);
        refill(&e->iterator_calls, rates->iterator_calls, elapsed_ms);
        e->seen_ms = now_ms;
    }
    return e;
}

/* Whether `cost` fits: what is larger than a full bucket fits a full one. */
static bool fits(int64_t tokens, uint64_t rate, uint64_t cost)
{
    int64_t need = (int64_t)(cost < rate ? cost : rate) * 1000;
    return rate == 0 || tokens >= need;
}

/* As many records as fit what the buckets have now and will get within `hold_ms`. */
static struct limits_cost take(const struct entry *e, const struct api_limits *rates,
                               struct bytes payload, uint32_t count, uint32_t hold_ms)
{
    struct limits_cost cost = {0};
    int64_t bytes = e->write_bytes.tokens + (int64_t)(rates->write_bytes * hold_ms);
    int64_t records = e->write_records.tokens + (int64_t)(rates->write_records * hold_ms);
    const uint64_t burst_max = rates->write_bytes * LIMITS_BURST_S;
    int64_t burst = capacity(burst_max) - (int64_t)e->burst_used;
    struct record record;
    while (cost.records < count && record_next(&payload, &record) == STATUS_OK) {
        uint64_t size = record.data.size + record.key.size;
        bool is_large = rates->write_bytes != 0 && size > rates->write_bytes;
        bool has_room =
            is_large ? fits(burst, burst_max, size) : fits(bytes, rates->write_bytes, size);
        if (!has_room || !fits(records, rates->write_records, 1)) {
            break;
        }
        if (is_large) {
            burst -= (int64_t)size * 1000;
            cost.burst_bytes += size;
        } else {
            bytes -= (int64_t)size * 1000;
            cost.bytes += size;
        }
        records -= 1000;
        cost.records++;
    }
    return cost;
}

/* How long the bucket will take to be paid. */
static uint32_t debt_ms(const struct bucket *bucket, uint64_t rate, uint64_t cost)
{
    int64_t left = bucket->tokens - (int64_t)cost * 1000;
    uint64_t owed = left < 0 ? (uint64_t)-left : 0;
    return rate == 0 ? 0 : (uint32_t)(owed / rate);
}

uint32_t limits_judge(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                      uint64_t now_ms, struct bytes payload, uint32_t count,
                      struct limits_cost *out_cost)
{
    *out_cost = (struct limits_cost){0};
    struct entry *e = rates->write_bytes == 0 && rates->write_records == 0
                          ? NULL
                          : find(limits, rates, shard, now_ms);
    if (e == NULL) {
        return count;
    }
    *out_cost = take(e, rates, payload, count, 0);
    if (out_cost->records < count) {
        struct limits_cost whole = take(e, rates, payload, count, LIMITS_HOLD_MS);
        if (whole.records == count) {
            uint32_t bytes_ms = debt_ms(&e->write_bytes, rates->write_bytes, whole.bytes);
            uint32_t records_ms = debt_ms(&e->write_records, rates->write_records, whole.records);
            whole.hold_ms = bytes_ms > records_ms ? bytes_ms : records_ms;
            *out_cost = whole;
        }
    }
    return (uint32_t)out_cost->records;
}

void limits_spend(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                  uint64_t now_ms, const struct limits_cost *cost)
{
    struct entry *e = cost->records == 0 ? NULL : find(limits, rates, shard, now_ms);
    if (e != NULL) {
        e->burst_used += cost->burst_bytes * 1000;
        e->write_bytes.tokens -= (int64_t)cost->bytes * 1000;
        e->write_records.tokens -= (int64_t)cost->records * 1000;
    }
}

uint64_t limits_borrow_write(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                             uint64_t now_ms, uint64_t bytes)
{
    struct entry *e = rates->write_bytes == 0 ? NULL : find(limits, rates, shard, now_ms);
    if (e == NULL) {
        return 0;
    }
    e->write_bytes.tokens -= (int64_t)bytes * 1000;
    return e->write_bytes.tokens < 0 ? (uint64_t)-e->write_bytes.tokens / rates->write_bytes : 0;
}

bool limits_may_read(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                     uint64_t now_ms, bool is_new_call)
{
    struct entry *e = rates->read_bytes == 0 && rates->read_calls == 0
                          ? NULL
                          : find(limits, rates, shard, now_ms);
    if (e == NULL || !is_new_call) {
        return true;
    }
    if (!fits(e->read_calls.tokens, rates->read_calls, 1) ||
        !fits(e->read_bytes.tokens, rates->read_bytes, 1)) {
        return false;
    }
    e->read_calls.tokens -= rates->read_calls == 0 ? 0 : 1000;
    return true;
}

void limits_spend_read(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                       uint64_t now_ms, uint64_t bytes)
{
    struct entry *e = rates->read_bytes == 0 ? NULL : find(limits, rates, shard, now_ms);
    if (e != NULL) {
        e->read_bytes.tokens -= (int64_t)bytes * 1000;
    }
}

uint64_t limits_read_debt_ms(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                             uint64_t now_ms, uint64_t bytes)
{
    const struct entry *e = rates->read_bytes == 0 ? NULL : find(limits, rates, shard, now_ms);
    return e == NULL ? 0 : debt_ms(&e->read_bytes, rates->read_bytes, bytes);
}

bool limits_may_iterate(struct limits *limits, const struct api_limits *rates, uint64_t shard,
                        uint64_t now_ms)
{
    struct entry *e = rates->iterator_calls == 0 ? NULL : find(limits, rates, shard, now_ms);
    if (e == NULL) {
        return true;
    }
    bool may = fits(e->iterator_calls.tokens, rates->iterator_calls, 1);
    e->iterator_calls.tokens -= may ? 1000 : 0;
    return may;
}
