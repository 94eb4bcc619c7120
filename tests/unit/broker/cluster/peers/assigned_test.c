/* Broker 1 has lost its disk 1, and now has disk 2. */
#include "broker/cluster/peers/assigned.h"

#include "tests/support/test.h"

struct voters {
    Weir__ReplicaConfig config;
    Weir__ReplicaId ids[REPLICAS_PER_SHARD], *pointers[REPLICAS_PER_SHARD];
};

/* `first`, and the first disks of brokers 2 and 3. NULL for broker 0. */
static Weir__ReplicaConfig *config_with(struct voters *v, struct replica_id first)
{
    weir__replica_config__init(&v->config);
    for (uint32_t i = 0; i < REPLICAS_PER_SHARD; i++) {
        weir__replica_id__init(&v->ids[i]);
        v->ids[i].broker = i == 0 ? first.broker : i + 1;
        v->ids[i].disk_gen = i == 0 ? first.disk_gen : 1;
        v->pointers[i] = &v->ids[i];
    }
    v->config.voters = v->pointers;
    v->config.n_voters = REPLICAS_PER_SHARD;
    return first.broker == 0 ? NULL : &v->config;
}

/* Why broker 1 is not ready, or "", if the only shard has this voter now, and had that one. */
static const char *unready(struct replica_id now, struct replica_id before)
{
    char name[] = "orders", host[] = "localhost", why[200];
    uint8_t cluster[CLUSTER_ID_BYTES] = {1}, key[HASH_KEY_BYTES] = {};
    Weir__Address address = WEIR__ADDRESS__INIT;
    address.host = host;
    address.port = 1;
    Weir__BrokerInfo broker[4], *brokers[4];
    for (uint32_t i = 0; i < 4; i++) {
        weir__broker_info__init(&broker[i]);
        broker[i].id = i + 1;
        broker[i].address = &address;
        broker[i].disk_gen = i == 0 ? 2 : 1;
        broker[i].alive = true;
        brokers[i] = &broker[i];
    }
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams[] = {&stream};
    stream.id = 1;
    stream.name = name;
    stream.shard_count = 1;
    struct voters current, previous;
    Weir__ShardInfo shard = WEIR__SHARD_INFO__INIT, *shards[] = {&shard};
    shard.stream = 1;
    shard.hash_first = shard.hash_last = (ProtobufCBinaryData){sizeof(key), key};
    shard.config = config_with(&current, now);
    shard.prev_config = config_with(&previous, before);
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    update.full = true;
    update.version = 1;
    update.cluster = (ProtobufCBinaryData){sizeof(cluster), cluster};
    update.brokers = brokers;
    update.n_brokers = 4;
    update.streams = streams;
    update.n_streams = 1;
    update.shards = shards;
    update.n_shards = 1;
    struct route *route = route_new(NULL);
    assert_int_equal(route_apply(route, &update, NULL), STATUS_OK);
    const char *code = assigned_unready(route, 1, why, sizeof(why));
    route_free(route);
    return code == NULL ? "" : code;
}

static const struct replica_id nobody, lost = {.broker = 1, .disk_gen = 1},
                                       rebuilt = {.broker = 1, .disk_gen = 2},
                                       elsewhere = {.broker = 4, .disk_gen = 1};

TEST(a_broker_is_rebuilding_until_no_configuration_has_its_lost_disk)
{
    assert_string_equal(unready(lost, nobody), "rebuilding");
    assert_string_equal(unready(rebuilt, lost), "rebuilding");
    assert_string_equal(unready(elsewhere, lost), "rebuilding");
    assert_string_equal(unready(rebuilt, nobody), "");
    assert_string_equal(unready(elsewhere, nobody), "");
}

TEST(a_move_between_working_disks_is_no_rebuild)
{
    assert_string_equal(unready(elsewhere, rebuilt), "");
    assert_string_equal(unready(rebuilt, elsewhere), "");
}
