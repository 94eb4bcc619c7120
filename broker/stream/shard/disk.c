/* Which effects the disk holds: the journal syncs records of all shards in one order, each shard's
 * core counts its own. */
#include "base/trace.h"
#include "broker/stream/shard/internal.h"

enum status syncs_reserve(struct shards *set, uint32_t more)
{
    return RING_ROOM(&set->sync_ring, set->syncs, more, 1024) ? STATUS_OK : STATUS_NO_MEMORY;
}

void syncs_push(struct shards *set, struct shard *shard, uint64_t lsn, uint64_t seq)
{
    set->syncs[ring_push(&set->sync_ring)] =
        (struct pending_sync){.lsn = lsn, .shard = shard, .seq = seq};
}

static void shard_is_gone(struct shards *set, struct shard *shard)
{
    list_remove(&shard->node);
    uint64_t id = shard->id;
    bool deleted = !shard->quarantined;
    free(shard);
    if (deleted) {
        set->hooks.dropped(set->hooks.context, id);
    }
}

static void prefetch_synced(const struct shards *set)
{
    struct shard *shards[SHARDS_PREFETCH_MAX];
    size_t count = 0;
    for (struct list *node = set->synced.next; node != &set->synced && count < SHARDS_PREFETCH_MAX;
         node = node->next) {
        shards[count++] = CONTAINER_OF(node, struct shard, node);
    }
    shards_prefetch(shards, count, SHARD_STEPS);
}

/* One SYNCED for each shard, however many of its records the sync covered. */
void syncs_done(struct shards *set, uint64_t lsn)
{
    while (set->sync_ring.count > 0 && set->syncs[set->sync_ring.first].lsn <= lsn) {
        struct pending_sync done = set->syncs[set->sync_ring.first];
        ring_pop(&set->sync_ring);
        if (done.seq == 0) {
            shard_is_gone(set, done.shard);
            continue;
        }
        done.shard->synced_seq = done.seq;
        if (list_empty(&done.shard->node) && !done.shard->dropped) {
            list_push(&set->synced, &done.shard->node);
        }
    }
    for (size_t i = 0; !list_empty(&set->synced); i++) {
        if (i % SHARDS_PREFETCH_MAX == 0) {
            prefetch_synced(set);
        }
        struct shard *shard = CONTAINER_OF(list_pop(&set->synced), struct shard, node);
        shard_input(shard, REPLICA_SYNCED)->seq = shard->synced_seq;
        status_ignore(shard_step(shard, NULL), "STALE: the replica is halted");
    }
}

void shards_fail(struct shards *set, enum status status, const char *what)
{
    if (set->out) {
        return;
    }
    set->out = true;
    trace(TRACE_ERROR, "shards",
          "the disk has failed (%s: %s): nothing new is read or written there until the broker is "
          "restarted",
          what, status_text(status));
    /* What waits may still be committed by the others' disks, but nobody here will hear of it. */
    for (struct shard *shard = shards_next(set, NULL); shard != NULL;
         shard = shards_next(set, shard)) {
        puts_fail(shard, STATUS_UNCERTAIN);
        readers_wake(shard, UINT64_MAX, STATUS_NOT_LEADER);
    }
    shards_resign(set);
    shards_schedule(set);
}

void shards_poll(struct shards *set)
{
    uint64_t lsn = store_synced(set->store);
    enum status status = store_poll(set->store, &lsn);
    if (status != STATUS_OK) {
        shards_fail(set, status, "journal");
    }
    if (!set->out) {
        syncs_done(set, lsn);
    }
    shards_schedule(set);
}
