#include "controller/rpc/lost.h"

#include <stdlib.h>

#include "base/array.h"
#include "controller/active/cluster/cluster.h"
#include "controller/rpc/internal.h"

enum { ALL_REACHED = 256 }; /* more do not fit into a beat */

/* Who is there, ascending, and whom each of them reaches. */
struct reach {
    uint32_t *id;
    size_t count;
    bool *reaches; /* [from * count + to] */
};

/* reach->count: it is away. */
static size_t index_of(const struct reach *reach, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, reach->count, reach->id[at] < id);
    return at < reach->count && reach->id[at] == id ? at : reach->count;
}

static void note_beat(struct reach *reach, size_t from, const Weir__BrokerBeat *beat)
{
    bool *row = reach->reaches + from * reach->count;
    for (size_t to = 0; to < reach->count; to++) {
        row[to] = to == from || beat->n_reachable >= ALL_REACHED;
    }
    for (size_t i = 0; i < beat->n_reachable; i++) {
        size_t to = index_of(reach, beat->reachable[i]);
        if (to < reach->count) {
            row[to] = true;
        }
    }
}

static bool reach_init(struct reach *reach, const struct controller *c)
{
    size_t all = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &all);
    *reach = (struct reach){.id = calloc(all + 1, sizeof(*reach->id))};
    for (size_t i = 0; reach->id != NULL && i < all; i++) {
        if (rows[i].alive && brokers_client(c, rows[i].id) != NULL) {
            reach->id[reach->count++] = rows[i].id;
        }
    }
    reach->reaches = calloc(reach->count * reach->count + 1, sizeof(*reach->reaches));
    if (reach->id == NULL || reach->reaches == NULL) {
        return false;
    }
    for (size_t i = 0; i < reach->count; i++) {
        note_beat(reach, i, brokers_client(c, reach->id[i])->beat);
    }
    return true;
}

static bool may_commit(const struct controller *c, const struct reach *reach,
                       const struct db_shard *shard)
{
    struct copies copies;
    struct risk risk;
    if (copies_assess(c, shard, &copies, &risk, &(struct error){0}) != STATUS_OK) {
        return true; /* the status shows who is awaited */
    }
    if (risk.level >= RISK_STOPPED) {
        return false;
    }
    size_t voter[REPLICA_VOTERS_MAX];
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        voter[v] = !copy_is_running(copies.state[v]) ? reach->count
                                                     : index_of(reach, shard->cfg.voter[v].broker);
    }
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        uint32_t reached = 0;
        for (uint32_t w = 0; voter[v] < reach->count && w < shard->cfg.voter_count; w++) {
            reached +=
                voter[w] < reach->count && reach->reaches[voter[v] * reach->count + voter[w]];
        }
        if (2 * reached > shard->cfg.voter_count) {
            return true;
        }
    }
    return false;
}

uint32_t lost_shards(const struct controller *c, const struct db_shard *const *shard, size_t count)
{
    struct reach reach;
    uint32_t lost = 0;
    bool is_known = reach_init(&reach, c);
    for (size_t i = 0; is_known && i < count; i++) {
        lost += shard[i]->phase != DB_SHARD_DELETED && !may_commit(c, &reach, shard[i]);
    }
    free(reach.id);
    free(reach.reaches);
    return lost;
}
