/* When Kafka's offsets expire, and how they are counted. tests/sim/coordinator has their fencing. */
#include "controller/state/command/kafka_groups.h"

#include "controller/state/command/command.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

#define DAY_MS (UINT64_C(24) * 3600 * 1000)

static char group_name[] = "billing";

static void apply(struct db *db, uint64_t day, Weir__CmdKafkaGroups *groups)
{
    uint8_t packed[512];
    Weir__Command command = WEIR__COMMAND__INIT, *commands = &command;
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    struct command_results results;
    struct error error;
    command.kind_case = WEIR__COMMAND__KIND_KAFKA_GROUPS;
    command.kafka_groups = groups;
    command.time_ms = day * DAY_MS;
    list.commands = &commands;
    list.n_commands = 1;
    size_t size = weir__command_list__pack(&list, packed);
    assert_int_equal(
        command_apply(db, db_meta(db)->applied_index + 1, bytes_of(packed, size), &results, &error),
        STATUS_OK);
    assert_int_equal(results.result[0].status, STATUS_OK);
    command_results_release(&results);
}

/* The stream "orders" is a topic of two partitions with this ID. */
static void put_topic(struct db *db, uint8_t id, uint32_t retention_days)
{
    const struct db_stream stream = {.id = 1,
                                     .name = "orders",
                                     .state = DB_STREAM_ACTIVE,
                                     .retention_hours = retention_days * 24};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    struct error error;
    topic.id = (ProtobufCBinaryData){.len = 1, .data = &id};
    topic.shards = (uint32_t[]){0, 1};
    topic.n_shards = 2;
    attributes.kafka = &topic;
    db_begin(db);
    db_cluster_set(db, (const uint8_t[CLUSTER_ID_BYTES]){1});
    db_stream_put(db, &stream);
    db_attributes_put(db, stream.id, &attributes);
    assert_int_equal(db_commit(db, db_meta(db)->applied_index + 1, 0, &error), STATUS_OK);
}

/* NULL for `metadata` removes the offset. */
static void commit(struct db *db, uint64_t day, int32_t index, const char *metadata)
{
    Weir__KafkaOffsets__Partition partition = WEIR__KAFKA_OFFSETS__PARTITION__INIT;
    Weir__KafkaOffsets topic = WEIR__KAFKA_OFFSETS__INIT;
    Weir__KafkaCommit in = WEIR__KAFKA_COMMIT__INIT;
    Weir__CmdKafkaGroups groups = WEIR__CMD_KAFKA_GROUPS__INIT;
    partition.index = index;
    partition.metadata.data = (uint8_t *)(uintptr_t)metadata;
    partition.metadata.len = metadata == NULL ? 0 : strlen(metadata);
    topic.stream = (char[]){"orders"};
    topic.partitions = (Weir__KafkaOffsets__Partition *[]){&partition};
    in.topics = (Weir__KafkaOffsets *[]){&topic};
    groups.commits = (Weir__KafkaCommit *[]){&in};
    topic.n_partitions = in.n_topics = groups.n_commits = groups.groups_max = 1;
    in.group = group_name;
    in.generation = -1;
    in.removes = metadata == NULL;
    groups.offsets_bytes_max = 1000;
    apply(db, day, &groups);
}

static void store(struct db *db, uint64_t day, bool has_member)
{
    Weir__KafkaMember member = WEIR__KAFKA_MEMBER__INIT;
    Weir__KafkaGroup group = WEIR__KAFKA_GROUP__INIT;
    Weir__CmdKafkaGroups__Store in = WEIR__CMD_KAFKA_GROUPS__STORE__INIT;
    Weir__CmdKafkaGroups groups = WEIR__CMD_KAFKA_GROUPS__INIT;
    member.id = group.name = group_name;
    group.members = (Weir__KafkaMember *[]){&member};
    group.n_members = group.member_count = has_member;
    in.group = &group;
    groups.store = &in;
    apply(db, day, &groups);
}

/* After an expiry of seven days: how many offsets without metadata are left; -1: no group. */
static int offsets_on(struct db *db, uint64_t day)
{
    Weir__CmdKafkaGroups__Expiry expiry = WEIR__CMD_KAFKA_GROUPS__EXPIRY__INIT;
    Weir__CmdKafkaGroups groups = WEIR__CMD_KAFKA_GROUPS__INIT;
    struct db_kafka_group row;
    assert_true(db_kafka_group_get(db, group_name, &row));
    bool is_due = command_kafka_has_expired(db, &row, day * DAY_MS, 7 * DAY_MS);
    expiry.group = group_name;
    expiry.retention_ms = 7 * DAY_MS;
    groups.expiry = &expiry;
    apply(db, day, &groups);
    const struct db_kafka_totals totals = db_kafka_totals(db);
    assert_int_equal(is_due, totals.groups == 0 || totals.offset_bytes != row.offset_bytes);
    return totals.groups == 0 ? -1 : (int)(totals.offset_bytes / KAFKA_OFFSET_BYTES);
}

TEST_IN(script_set_up, script_tear_down, an_offset_expires_a_week_after_its_commit)
{
    struct db *db = ((struct script *)*state)->db;
    put_topic(db, 1, 1);
    commit(db, 100, 0, "");
    commit(db, 103, 1, "");
    assert_int_equal(offsets_on(db, 107), 2);
    assert_int_equal(offsets_on(db, 108), 1);
    assert_int_equal(offsets_on(db, 111), -1);
}

TEST_IN(script_set_up, script_tear_down, offsets_outlive_members_and_records)
{
    struct db *db = ((struct script *)*state)->db;
    put_topic(db, 1, 30);
    commit(db, 100, 0, "");
    store(db, 101, true);
    assert_int_equal(offsets_on(db, 200), 1);
    store(db, 200, false);
    assert_int_equal(db_kafka_totals(db).member_bytes, 0);
    assert_int_equal(offsets_on(db, 230), 1);
    assert_int_equal(offsets_on(db, 231), -1);
}

TEST_IN(script_set_up, script_tear_down, offsets_of_a_former_topic_go_at_once)
{
    struct db *db = ((struct script *)*state)->db;
    put_topic(db, 1, 1);
    commit(db, 100, 0, "");
    commit(db, 100, 1, "");
    put_topic(db, 2, 1);
    commit(db, 100, 1, "");
    store(db, 100, true);
    assert_int_equal(offsets_on(db, 100), 1);
}

TEST_IN(script_set_up, script_tear_down, the_totals_follow_replacements_and_removals)
{
    struct db *db = ((struct script *)*state)->db;
    put_topic(db, 1, 1);
    commit(db, 100, 0, "long note");
    commit(db, 100, 0, "note");
    commit(db, 100, 1, "");
    assert_int_equal(db_kafka_totals(db).offset_bytes, 2 * KAFKA_OFFSET_BYTES + 4);
    commit(db, 100, 0, NULL);
    commit(db, 100, 0, NULL);
    assert_int_equal(db_kafka_totals(db).offset_bytes, KAFKA_OFFSET_BYTES);
}
