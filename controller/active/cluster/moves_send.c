/* What brokers are asked to do when replicas or leaderships move. */
#include "controller/active/cluster/internal.h"

struct learn_message {
    Weir__Learn message;
    Weir__LearnShard shard, *shards[1];
    Weir__ReplicaId id, *ids[1];
};

void moves_send_learn(const struct controller *c, uint32_t broker, const struct db_shard *row,
                      const struct db_replica *to, bool make)
{
    const struct client *client = brokers_client(c, broker);
    if (client == NULL) {
        return;
    }
    struct learn_message m;
    weir__learn__init(&m.message);
    weir__learn_shard__init(&m.shard);
    weir__replica_id__init(&m.id);
    m.shard.shard = row->id;
    m.shard.epoch = row->epoch;
    m.ids[0] = &m.id;
    m.shards[0] = &m.shard;
    m.message.shards = m.shards;
    m.message.n_shards = 1;
    if (to != NULL) {
        m.id.broker = to->broker;
        m.id.disk_gen = to->disk_gen;
        m.shard.make = make ? &m.id : NULL;
        m.shard.learners = m.ids;
        m.shard.n_learners = make ? 0 : 1;
    }
    status_ignore(
        session_send(client->session, RPC_LEARN, (struct session_payload){.body = &m.message.base}),
        "it is said again");
}

bool moves_send_handover(const struct controller *c, const struct db_shard *row, uint32_t heir)
{
    const struct client *client = brokers_client(c, row->leader.broker);
    for (uint32_t v = 0; client != NULL && v < row->cfg.voter_count; v++) {
        if (row->cfg.voter[v].broker != heir) {
            continue;
        }
        Weir__Handover message;
        Weir__HandoverShard shard, *shards[1] = {&shard};
        Weir__ReplicaId id;
        weir__handover__init(&message);
        weir__handover_shard__init(&shard);
        weir__replica_id__init(&id);
        id.broker = heir;
        id.disk_gen = row->cfg.voter[v].disk_gen;
        shard.shard = row->id;
        shard.epoch = row->epoch;
        shard.heir = &id;
        message.shards = shards;
        message.n_shards = 1;
        return session_send(client->session, RPC_HANDOVER,
                            (struct session_payload){.body = &message.base}) == STATUS_OK;
    }
    return false;
}
