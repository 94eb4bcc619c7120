/* Replicas that have never been made.
 *
 * A replica is made by a fence that calls it fresh, and by nothing else (docs/internals/replication.md R14),
 * and an election needs only a majority: a broker that was away then has no replica, and no
 * election may come for a long time. So a voter that has never reported is fenced again in the
 * epoch that is led, which changes nothing for the others. That it has reported is committed; from
 * then on a replica that is missing is a lost disk.
 *
 * Restored controllers do not know who has reported. They make a replica only once the leader has
 * committed its epoch: the other voters then have all that the missing one can have had. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/active/cluster/internal.h"
#include "controller/active/cluster/voters.h"
#include "controller/state/row.h"

enum { LOOK_MS = 500 };

struct made_replica {
    uint64_t shard;
    uint32_t broker, disk_gen;
};

struct replicas {
    struct buf made; /* of struct made_replica: reported in this turn, to be committed */
    uint64_t asked;  /* the last shard that a broker was fenced for to make its replica */
};

static struct replicas *own(const struct controller *c)
{
    return duty_state(c, DUTY_REPLICAS);
}

static const struct db_replica *voter_of(const struct db_shard *shard, uint32_t broker,
                                         uint32_t disk_gen)
{
    const struct db_replica *voter = db_config_voter(&shard->cfg, broker, disk_gen);
    return voter != NULL ? voter : db_config_voter(&shard->prev_cfg, broker, disk_gen);
}

bool replica_is_made(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen)
{
    const struct db_replica *voter = voter_of(shard, broker, disk_gen);
    return voter != NULL && voter->made;
}

bool replica_is_new(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen)
{
    const struct db_replica *voter = voter_of(shard, broker, disk_gen);
    return voter == NULL || (!voter->made && !voter->is_presumed);
}

/* ---- fencing them ---- */

/* A shard's part of a fence, with all that it points to. */
struct fence_item {
    Weir__FenceShard shard;
    Weir__ReplicaId self;
    struct config_message cfg, prev;
};

static void fill(struct fence_item *item, const struct db_shard *shard,
                 const struct db_replica *voter)
{
    weir__fence_shard__init(&item->shard);
    struct election_row row = election_row_of(shard);
    item->self =
        replica_message((struct replica_id){.broker = voter->broker, .disk_gen = voter->disk_gen});
    item->shard.shard = shard->id;
    item->shard.epoch = shard->epoch;
    item->shard.config = config_message(&item->cfg, &row.cfg);
    item->shard.prev_config = config_message(&item->prev, &row.prev_cfg);
    item->shard.replica = &item->self;
    item->shard.fresh = true;
}

static const struct db_replica *unmade_voter(const struct controller *c,
                                             const struct db_shard *shard,
                                             const struct client *client)
{
    bool has_committed = shard->prev_cfg.voter_count == 0 && elections_is_open(c, shard->id);
    for (uint32_t i = 0; i < client->disks.count; i++) {
        const struct db_replica *voter = voter_of(shard, client->broker, client->disks.gen[i]);
        if (voter != NULL && !voter->made && (!voter->is_presumed || has_committed)) {
            return voter;
        }
    }
    return NULL;
}

static bool can_be_made(const struct controller *c, const struct db_replica *voter)
{
    return !voter->made && disks_client(c, *voter) != NULL;
}

static bool lacks_any(const struct controller *c, const struct db_shard *shard)
{
    bool lacks = false;
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        lacks = lacks || can_be_made(c, &shard->cfg.voter[v]);
    }
    for (uint32_t v = 0; v < shard->prev_cfg.voter_count; v++) {
        lacks = lacks || can_be_made(c, &shard->prev_cfg.voter[v]);
    }
    return lacks && shard->phase == DB_SHARD_ACTIVE;
}

/* Shards that are led and lack a replica, up to a frame of them. */
struct lacking {
    const struct db_shard **shard;
    size_t count;
};

static void lacking_release(struct lacking *lacking)
{
    free(lacking->shard);
}

/* Begins behind the last one that was found: brokers that do not answer hold up no others. */
static bool find_lacking(struct controller *c, struct lacking *out)
{
    size_t shard_count = 0, first = 0;
    const struct db_shard *const *shards = watch_shards_in(c->watch, WATCH_UNMADE, &shard_count);
    while (first < shard_count && shards[first]->id <= own(c)->asked) {
        first++;
    }
    for (size_t i = 0; i < shard_count && out->count < ELECTION_FRAME_SHARDS_MAX; i++) {
        const struct db_shard *shard = shards[(first + i) % shard_count];
        if (!lacks_any(c, shard)) {
            continue;
        }
        if (out->shard == NULL) {
            out->shard = calloc(ELECTION_FRAME_SHARDS_MAX, sizeof(*out->shard));
        }
        if (out->shard == NULL) {
            return false;
        }
        out->shard[out->count++] = shard;
        own(c)->asked = shard->id;
    }
    return true;
}

static void fence_lacking(const struct controller *c, const struct client *client,
                          const struct lacking *lacking)
{
    AUTO(free_pointer) struct fence_item *items = calloc(lacking->count, sizeof(*items));
    AUTO(free_pointer)
    Weir__FenceShard **pointers = calloc(lacking->count, sizeof(Weir__FenceShard *));
    size_t count = 0;
    for (size_t i = 0; items != NULL && pointers != NULL && i < lacking->count; i++) {
        const struct db_replica *voter = unmade_voter(c, lacking->shard[i], client);
        if (voter != NULL) {
            fill(&items[count], lacking->shard[i], voter);
            pointers[count] = &items[count].shard;
            count++;
        }
    }
    Weir__Fence fence = WEIR__FENCE__INIT;
    fence.controller = c->options.id;
    fence.n_shards = count;
    fence.shards = pointers;
    if (count > 0) {
        status_ignore(
            session_send(client->session, RPC_FENCE, (struct session_payload){.body = &fence.base}),
            "it is fenced again");
    }
}

static uint64_t tick(struct controller *c)
{
    AUTO(lacking_release) struct lacking lacking = {0};
    bool again = !find_lacking(c, &lacking) || lacking.count > 0;
    for (size_t i = 0; lacking.count > 0 && i < c->liveness.count; i++) {
        const struct liveness_broker *broker = &c->liveness.broker[i];
        if (broker->here) {
            fence_lacking(c, broker->session, &lacking);
        }
    }
    return again ? controller_now(c) + LOOK_MS : 0;
}

void replicas_look_again(struct controller *c)
{
    duty_by(c, DUTY_REPLICAS, controller_now(c) + LOOK_MS);
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->shards.count > 0) {
        replicas_look_again(c);
    }
}

/* ---- noting that they are there ---- */

void replicas_reported(struct controller *c, uint64_t shard, struct db_replica replica)
{
    const struct db_shard *row = watch_shard(c->watch, shard);
    if (row == NULL || row->phase != DB_SHARD_ACTIVE) {
        return; /* an election notes its own replies */
    }
    const struct db_replica *voter = voter_of(row, replica.broker, replica.disk_gen);
    struct made_replica made = {
        .shard = shard, .broker = replica.broker, .disk_gen = replica.disk_gen};
    if (voter != NULL && !voter->made) {
        status_ignore(buf_append(&own(c)->made, &made, sizeof(made)), "it is fenced again");
        controller_wake(c);
    }
}

static void flush(struct controller *c)
{
    struct buf *reported = &own(c)->made;
    size_t count = reported->size / sizeof(struct made_replica);
    if (count == 0) {
        return;
    }
    const struct made_replica *made = (const struct made_replica *)(const void *)reported->data;
    AUTO(free_pointer)
    Weir__CmdReplicasMade__Replica *items = calloc(count, sizeof(*items));
    AUTO(free_pointer) Weir__ReplicaId *replicas = calloc(count, sizeof(*replicas));
    AUTO(free_pointer)
    Weir__CmdReplicasMade__Replica **pointers =
        calloc(count, sizeof(Weir__CmdReplicasMade__Replica *));
    if (items == NULL || replicas == NULL || pointers == NULL) {
        reported->size = 0;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        weir__cmd_replicas_made__replica__init(&items[i]);
        weir__replica_id__init(&replicas[i]);
        replicas[i].broker = made[i].broker;
        replicas[i].disk_gen = made[i].disk_gen;
        items[i].shard = made[i].shard;
        items[i].replica = &replicas[i];
        pointers[i] = &items[i];
    }
    Weir__CmdReplicasMade all = WEIR__CMD_REPLICAS_MADE__INIT;
    all.n_replicas = count;
    all.replicas = pointers;
    command_of_ours(c, &COMMAND(REPLICAS_MADE, replicas_made, &all), (uint32_t)count);
    reported->size = 0;
}

static void end(struct controller *c)
{
    own(c)->made.size = 0;
}

static void release(struct controller *c)
{
    buf_release(&own(c)->made);
}

const struct duty replicas_duty = {
    .state_bytes = sizeof(struct replicas),
    .release = release,
    .tick = tick,
    .applied = applied,
    .flush = flush,
    .end = end,
};
