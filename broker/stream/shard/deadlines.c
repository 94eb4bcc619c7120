/* One heap of the shards that want to be woken. An idle shard is not in it: no timer per shard. */
#include "broker/stream/shard/internal.h"

void deadline_set(struct shard *shard, uint64_t at_ms)
{
    if (at_ms == UINT64_MAX) {
        heap_remove(&shard->set->deadlines, &shard->deadline);
    } else {
        heap_put(&shard->set->deadlines, &shard->deadline, at_ms);
    }
}

uint64_t deadline_next(const struct shard *shard)
{
    uint64_t core_ms = replica_deadline(shard->replica);
    return core_ms < shard->resign_ms ? core_ms : shard->resign_ms;
}

uint64_t shards_deadline(const struct shards *set)
{
    return heap_next(&set->deadlines);
}

void shards_tick(struct shards *set)
{
    uint64_t now_ms = set->hooks.now_ms(set->hooks.context);
    /* Each at most once: a step may set a deadline that is due again. */
    for (uint32_t left = set->deadlines.count; left > 0 && shards_deadline(set) <= now_ms; left--) {
        struct shard *shard = CONTAINER_OF(set->deadlines.items[1], struct shard, deadline);
        shard_input(shard, REPLICA_TICK)->neighbours_ms = set->committed_ms;
        status_ignore(shard_step(shard, NULL), "a tick has no answer; the core keeps its deadline");
        uint64_t next_ms = deadline_next(shard);
        deadline_set(shard, next_ms <= now_ms ? now_ms + 1 : next_ms);
    }
}
