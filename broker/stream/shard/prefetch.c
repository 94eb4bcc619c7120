/* A shard's state lies in a dozen allocations. When a call spreads its records over hundreds of shards,
 * each batch finds none of them in the processor's cache, and would wait for one after another. Here they
 * are fetched side by side, also for several shards. */
#include "base/prefetch.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/producer_rows.h"

enum { STEP_DEPTHS = 3, APPEND_DEPTHS = 4 };

static void prefetch_leader(const struct shard *shard)
{
    __builtin_prefetch(shard->puts.next);
    __builtin_prefetch(shard->puts.prev);
    PREFETCH_MEMBERS(shard, peers[0], peers[1]);
    PREFETCH_MEMBERS(shard, counters, counters);
}

/* Each depth reads only what the one before has asked for. */
static inline void prefetch_depth(const struct shard *shard, enum shard_use use,
                                  const uint8_t *token, unsigned depth)
{
    if (depth == 0) {
        PREFETCH_MEMBERS(shard, set, topic_epoch);
        PREFETCH_MEMBERS(shard, producers, producers_upto);
        PREFETCH_MEMBERS(shard, puts, dropped);
        __builtin_prefetch(&shard->observer);
        __builtin_prefetch(shard + 1); /* listed_shard.due */
        shard_log_prefetch(shard->log, 0);
        return;
    }
    bool leads = shard->role == REPLICA_LEADING;
    if (depth < STEP_DEPTHS) {
        replica_prefetch(shard->replica, leads, depth - 1);
    }
    if (depth == 1 && leads) {
        prefetch_leader(shard);
    }
    if (use == SHARD_STEPS) {
        return;
    }
    shard_log_prefetch(shard->log, depth);
    if (shard->producers == NULL) {
        return;
    }
    if (depth == 1) {
        PREFETCH_MEMBERS(shard->producers, time, tokens);
    } else {
        token_table_prefetch(&shard->producers->tokens, token, depth - 2);
    }
}

void shards_prefetch(struct shard *const *shards, size_t count, enum shard_use use)
{
    for (unsigned depth = 0; depth < (use == SHARD_STEPS ? STEP_DEPTHS : APPEND_DEPTHS); depth++) {
        for (size_t i = 0; i < count; i++) {
            if (shards[i] != NULL) {
                prefetch_depth(shards[i], use, NULL, depth);
            }
        }
    }
}

void shard_prefetch_put(struct shard *shard, struct bytes batch)
{
    enum { AT_TOKEN = 80 };
    const uint8_t *token = batch.size >= BATCH_HEADER_BYTES ? batch.data + AT_TOKEN : NULL;
    for (unsigned depth = 0; depth < APPEND_DEPTHS; depth++) {
        prefetch_depth(shard, SHARD_APPENDS, token, depth);
    }
}
