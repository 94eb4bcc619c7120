#include "controller/core/election/backlog.h"

#include "base/array.h"

struct deferred {
    struct heap_item item;
    struct election_effect effect;
};

static void push(struct heap *heap, const struct election_effect *effect)
{
    struct deferred *one = heap_room(heap, heap->count + 1) ? malloc(sizeof(*one)) : NULL;
    if (one != NULL) {
        *one = (struct deferred){.effect = *effect};
        heap_put(heap, &one->item, effect->shard);
    }
}

static struct election_effect pop(struct heap *heap)
{
    struct deferred *first = (struct deferred *)heap->items[1];
    struct election_effect effect = first->effect;
    heap_remove(heap, &first->item);
    free(first);
    return effect;
}

void election_backlog_exchange(struct election_backlog *backlog, struct election_effects *effects,
                               size_t most)
{
    size_t count = effects->count;
    effects->count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct election_effect effect = effects->effect[i];
        if (effect.type == ELECTION_FENCE || effect.type == ELECTION_GRANT) {
            effects->effect[effects->count++] = effect;
        } else {
            push(&backlog->by_shard, &effect);
        }
    }
    for (size_t i = 0; i < most && backlog->by_shard.count > 0 &&
                       ARRAY_ROOM(effects->effect, effects->count, effects->capacity);
         i++) {
        effects->effect[effects->count] = pop(&backlog->by_shard);
        effects->effect[effects->count++].order = i;
    }
}

void election_backlog_release(struct election_backlog *backlog)
{
    for (uint32_t i = 1; i <= backlog->by_shard.count; i++) {
        free(backlog->by_shard.items[i]);
    }
    free((void *)backlog->by_shard.items);
    *backlog = (struct election_backlog){0};
}
