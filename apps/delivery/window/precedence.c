#include "apps/delivery/window/precedence.h"

#include "base/array.h"
#include "base/hash.h"

/* The record before `at` waits for the checkpoint `until` of another shard. */
struct key_wait {
    struct window_mark at, until;
    uint32_t shard;
};

struct precedence_shard {
    struct window_mark noted, checkpoint;
    struct window_mark awaited; /* the highest `until` that names this shard */
    struct key_wait *waits;     /* by `at` */
    size_t wait_count, wait_capacity;
};

struct newest_change {
    struct idmap_node node; /* by the key's hash */
    struct key_change change;
};

void precedence_release(struct precedence *p)
{
    for (size_t i = 0; i < p->shard_count; i++) {
        free(p->shards[i].waits);
    }
    free(p->shards);
    idmap_free_nodes(&p->newest);
    *p = (struct precedence){0};
}

/* NULL: out of memory. */
static struct precedence_shard *shard_of(struct precedence *p, uint32_t number)
{
    while (p->shard_count <= number) {
        if (!ARRAY_ROOM(p->shards, p->shard_count, p->shard_capacity)) {
            return NULL;
        }
        p->shards[p->shard_count++] = (struct precedence_shard){0};
    }
    return &p->shards[number];
}

static void raise_mark(struct window_mark *mark, struct window_mark to)
{
    *mark = window_mark_compare(to, *mark) > 0 ? to : *mark;
}

static bool is_checkpointed(const struct precedence *p, uint32_t shard, struct window_mark at)
{
    return window_mark_compare(at, p->shards[shard].checkpoint) <= 0;
}

/* Brokers' clocks differ, so two workers may note two records in opposite orders. If both let the
 * second one wait, neither would ever be delivered. */
static bool arrived_before(struct key_change a, struct key_change b)
{
    return a.arrival_ms != b.arrival_ms ? a.arrival_ms < b.arrival_ms : a.shard < b.shard;
}

NODISCARD static enum status add_wait(struct precedence *p, struct key_change earlier,
                                      struct key_change later)
{
    struct precedence_shard *shard = &p->shards[later.shard];
    if (!ARRAY_ROOM(shard->waits, shard->wait_count, shard->wait_capacity)) {
        return STATUS_NO_MEMORY;
    }
    shard->waits[shard->wait_count++] = (struct key_wait){later.at, earlier.at, earlier.shard};
    p->wait_count++;
    raise_mark(&p->shards[earlier.shard].awaited, earlier.at);
    return STATUS_OK;
}

enum status precedence_note(struct precedence *p, struct bytes key, struct key_change change)
{
    enum status status = precedence_pass(p, change.shard, change.at);
    if (status != STATUS_OK || key.size == 0 || is_checkpointed(p, change.shard, change.at)) {
        return status;
    }
    uint64_t hash = hash_name(key);
    struct newest_change *newest = (struct newest_change *)idmap_find(&p->newest, hash);
    if (newest == NULL) {
        if ((newest = malloc(sizeof(*newest))) == NULL) {
            return STATUS_NO_MEMORY;
        }
        *newest = (struct newest_change){.node.key = hash, .change = change};
        idmap_insert(&p->newest, &newest->node);
    }
    const struct key_change earlier = newest->change;
    newest->change = change;
    bool waits = earlier.shard != change.shard && arrived_before(earlier, change) &&
                 !is_checkpointed(p, earlier.shard, earlier.at);
    return waits ? add_wait(p, earlier, change) : STATUS_OK;
}

enum status precedence_pass(struct precedence *p, uint32_t shard, struct window_mark mark)
{
    if (shard_of(p, shard) == NULL) {
        return STATUS_NO_MEMORY;
    }
    raise_mark(&p->shards[shard].noted, mark);
    return STATUS_OK;
}

enum status precedence_checkpoint(struct precedence *p, uint32_t shard, struct window_mark mark)
{
    if (shard_of(p, shard) == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (is_checkpointed(p, shard, mark)) {
        return STATUS_EXISTS;
    }
    p->shards[shard].checkpoint = mark;
    return STATUS_OK;
}

void precedence_prune(struct precedence *p)
{
    IDMAP_FOR_EACH (node, &p->newest) {
        struct newest_change *newest = (struct newest_change *)node;
        if (is_checkpointed(p, newest->change.shard, newest->change.at)) {
            idmap_remove(&p->newest, node);
            free(newest);
        }
    }
    p->wait_count = 0;
    for (size_t number = 0; number < p->shard_count; number++) {
        struct precedence_shard *shard = &p->shards[number];
        size_t kept = 0;
        for (size_t i = 0; i < shard->wait_count; i++) {
            if (!is_checkpointed(p, shard->waits[i].shard, shard->waits[i].until)) {
                shard->waits[kept++] = shard->waits[i];
            }
        }
        shard->wait_count = kept;
        p->wait_count += kept;
    }
}

enum precedence_verdict precedence_judge(const struct precedence *p, uint32_t shard,
                                         struct window_mark at, uint32_t *out_shard)
{
    if (shard >= p->shard_count || window_mark_compare(at, p->shards[shard].noted) > 0) {
        return PRECEDENCE_UNKNOWN;
    }
    const struct precedence_shard *own = &p->shards[shard];
    ARRAY_SEARCH(size_t, i, own->wait_count, window_mark_compare(own->waits[i].at, at) < 0);
    if (i == own->wait_count || window_mark_compare(own->waits[i].at, at) != 0 ||
        is_checkpointed(p, own->waits[i].shard, own->waits[i].until)) {
        return PRECEDENCE_FREE;
    }
    *out_shard = own->waits[i].shard;
    return PRECEDENCE_WAITS;
}

bool precedence_is_awaited(const struct precedence *p, uint32_t shard, struct window_mark from)
{
    return shard < p->shard_count && window_mark_compare(p->shards[shard].awaited, from) > 0;
}
