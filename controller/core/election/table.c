#include "controller/core/election/table.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"

struct shard *table_find(const struct election *e, uint64_t key)
{
    return (struct shard *)idmap_find(&e->by_key, key);
}

static bool grow(struct election *e)
{
    size_t capacity = e->shard_capacity == 0 ? 64 : 2 * e->shard_capacity;
    struct shard **shard = realloc(e->shard, capacity * sizeof(struct shard *));
    if (shard == NULL) {
        return false;
    }
    e->shard = shard;
    struct shard **pending = realloc(e->pending, capacity * sizeof(struct shard *));
    if (pending == NULL) {
        return false;
    }
    e->pending = pending;
    uint64_t *involved = realloc(e->involved, capacity * sizeof(*involved));
    if (involved == NULL) {
        return false;
    }
    e->involved = involved;
    e->shard_capacity = capacity;
    return true;
}

struct shard *table_add(struct election *e, uint64_t key)
{
    if (e->shard_count == e->shard_capacity && !grow(e)) {
        return NULL;
    }
    struct shard *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    s->row.shard = key;
    s->node.key = key;
    s->position = e->shard_count;
    idmap_insert(&e->by_key, &s->node);
    e->shard[e->shard_count++] = s;
    return s;
}

void table_remove(struct election *e, struct shard *s)
{
    if (s->pending != 0) {
        struct shard *moved = e->pending[--e->pending_count];
        moved->pending = s->pending;
        e->pending[s->pending - 1] = moved;
    }
    CHECK(e->shard[s->position] == s);
    struct shard *last = e->shard[--e->shard_count];
    last->position = s->position;
    e->shard[s->position] = last;
    e->involved[s->position] = e->involved[e->shard_count];
    idmap_remove(&e->by_key, &s->node);
    free(s);
}

void table_note_brokers(struct election *e, const struct shard *s)
{
    e->involved[s->position] = broker_bit(s->row.leader.broker);
    for (uint32_t i = 0; i < s->slot_count; i++) {
        e->involved[s->position] |= broker_bit(s->slot[i].id.broker);
    }
}

void table_clear(struct election *e)
{
    idmap_free_nodes(&e->by_key);
    e->shard_count = e->pending_count = e->broker_count = 0;
}

struct election *election_new(void)
{
    struct election *e = calloc(1, sizeof *e);
    if (e != NULL) {
        e->deadline_ms = UINT64_MAX;
    }
    return e;
}

void election_free(struct election *e)
{
    if (e != NULL) {
        table_clear(e);
        free(e->shard);
        free(e->involved);
        free(e->pending);
        free(e->broker);
        free(e);
    }
}

struct broker *table_broker(const struct election *e, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, e->broker_count, e->broker[at].id < id);
    return at < e->broker_count && e->broker[at].id == id ? &e->broker[at] : NULL;
}

struct broker *table_broker_add(struct election *e, uint32_t id)
{
    struct broker *known = table_broker(e, id);
    if (known != NULL) {
        return known;
    }
    if (!ARRAY_ROOM(e->broker, e->broker_count, e->broker_capacity)) {
        return NULL;
    }
    ARRAY_SEARCH(size_t, at, e->broker_count, e->broker[at].id < id);
    memmove(e->broker + at + 1, e->broker + at, (e->broker_count++ - at) * sizeof(*e->broker));
    e->broker[at] = (struct broker){.id = id};
    return &e->broker[at];
}
