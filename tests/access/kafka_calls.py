"""Kafka's requests, and the native method for its groups."""
from harness.kafka_clients import record_batch

from .entries import KafkaRequest
from .native_calls import frames
from .resources import RECORD

TOPIC, GROUP = "{kafka_topic}", "{kafka_group}"
DESCRIBE, ALTER, DELETE = (f"kafka_{verb}Group kafka_group" for verb in ("Describe", "Alter", "Delete"))
USE = "kafka_UseOffsets kafka_topic"
TOPIC_RESOURCE, SET = 2, 0
MEMBER = {"group_id": GROUP, "member_id": "{kafka_member.member_id}", "generation_id": lambda scene: scene.kafka_member.generation_id}


def request(what, rules, fields, **more):
    return KafkaRequest(what, rules, fields=fields, is_released=False, **more)


def look(what, rules, fields, **more):
    return request(what, rules, fields, changes=False, **more)


def topic_id(scene):
    return scene.site.ask_kafka("Metadata", topics=[{"name": scene.kafka_topic.name}]).topics[0].topic_id


def records():
    yield request("Produce", "kinesis_PutRecords kafka_topic", {"acks": -1, "timeout_ms": 20000, "transactional_id": None, "topic_data": [
        {"name": TOPIC, "partition_data": [{"index": 0, "records": record_batch([RECORD.encode()])}]}]})
    yield look("Fetch", "kinesis_GetRecords kafka_topic", {"replica_id": -1, "max_wait_ms": 5000, "min_bytes": 1, "max_bytes": 1 << 20, "topics": [
        {"topic": TOPIC, "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}]}, given="kafka_record")
    for how, rule in {"": "GetShardIterator", " of a viewer": "DescribeStreamSummary"}.items():
        yield look(f"ListOffsets{how}", f"kinesis_{rule} kafka_topic",
                   {"replica_id": -1, "topics": [{"name": TOPIC, "partitions": [{"partition_index": 0, "timestamp": -1}]}]}, any_action=True)
        yield look(f"OffsetForLeaderEpoch{how}", f"kinesis_{rule} kafka_topic",
                   {"replica_id": -1, "topics": [{"topic": TOPIC, "partitions": [{"partition": 0, "leader_epoch": 1}]}]}, any_action=True)
    yield look("DescribeLogDirs", "kinesis_ListShards kafka_topic", {"topics": None}, shows=TOPIC, any_action=True)


def topics():
    for how, wanted in {"all": None, "by name": [{"name": TOPIC}], "by ID": [{"name": None, "topic_id": topic_id}]}.items():
        yield look(f"Metadata {how}", "kinesis_ListShards kafka_topic", {"topics": wanted}, shows=TOPIC if wanted is None else "", any_action=True)
    yield request("CreateTopics", "kinesis_CreateStream new_stream", {"timeout_ms": 20000, "topics": [
        {"name": "{new_stream}", "num_partitions": 1, "replication_factor": -1, "assignments": [], "configs": []}]})
    yield request("CreatePartitions", "kinesis_UpdateShardCount kafka_topic",
                  {"timeout_ms": 20000, "topics": [{"name": TOPIC, "count": 3, "assignments": None}]})
    for how, wanted in {"by name": {"name": TOPIC}, "by ID": {"name": None, "topic_id": topic_id}}.items():
        yield request(f"DeleteTopics {how}", "kinesis_DeleteStream kafka_topic", {"timeout_ms": 20000, "topics": [wanted]})
    yield request("DeleteRecords", "kinesis_DecreaseStreamRetentionPeriod kafka_topic",
                  {"timeout_ms": 20000, "topics": [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": -1}]}]}, given="kafka_record", changes=None)
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": TOPIC}
    yield look("DescribeConfigs", "kinesis_DescribeStreamSummary kafka_topic", {"resources": [resource | {"configuration_keys": None}]})
    for rule, name, text in (("IncreaseStreamRetentionPeriod", "retention.ms", "-1"),
                             ("DecreaseStreamRetentionPeriod", "retention.ms", "86400000"), ("UpdateMaxRecordSize", "max.message.bytes", "5000"),
                             ("UpdateStreamMode", "message.timestamp.type", "LogAppendTime")):
        yield request(f"IncrementalAlterConfigs {name}={text}", f"kinesis_{rule} kafka_topic",
                      {"resources": [resource | {"configs": [{"name": name, "config_operation": SET, "value": text}]}]},
                      given="weirctl stream retention {kafka_topic} 48h")
    yield request("IncrementalAlterConfigs cleanup.policy=compact",
                  "kinesis_IncreaseStreamRetentionPeriod kafka_topic; kinesis_DecreaseStreamRetentionPeriod kafka_topic",
                  {"resources": [resource | {"configs": [{"name": "cleanup.policy", "config_operation": SET, "value": "compact"}]}]})
    yield request("AlterConfigs", "kinesis_UpdateMaxRecordSize kafka_topic; kinesis_IncreaseStreamRetentionPeriod kafka_topic",
                  {"resources": [resource | {"configs": [{"name": "max.message.bytes", "value": "5000"}]}]},
                  given="weirctl stream kafka {kafka_topic} on --set retention.ms=7200000")


def groups():
    yield look("FindCoordinator", DESCRIBE, {"key": GROUP, "key_type": 0})
    yield look("DescribeGroups", DESCRIBE, {"groups": [GROUP]})
    yield look("ListGroups", DESCRIBE, {"states_filter": []}, shows=GROUP)
    for how, rule in {"": USE, " of a viewer": "kinesis_DescribeStreamSummary kafka_topic"}.items():
        yield look(f"OffsetFetch{how}", f"{DESCRIBE}; {rule}", {"group_id": GROUP, "topics": [{"name": TOPIC, "partition_indexes": [0]}]},
                   any_action=True)
        yield look(f"OffsetFetch all{how}", f"{DESCRIBE}; {rule}", {"group_id": GROUP, "topics": None}, shows=TOPIC, any_action=True)
    yield request("OffsetDelete", f"{DELETE}; {USE}", {"group_id": GROUP, "topics": [{"name": TOPIC, "partitions": [{"partition_index": 0}]}]})
    yield request("OffsetCommit", f"{ALTER}; {USE}", {"group_id": GROUP, "generation_id_or_member_epoch": -1, "member_id": "", "topics": [
        {"name": TOPIC, "partitions": [{"partition_index": 0, "committed_offset": 7, "committed_metadata": ""}]}]})
    yield request("JoinGroup", ALTER, lambda scene: scene.kafka_join)
    yield request("SyncGroup", ALTER, MEMBER | {"protocol_type": "any", "protocol_name": "a",
                                                "assignments": [{"member_id": MEMBER["member_id"], "assignment": b"all"}]})
    yield request("Heartbeat", ALTER, MEMBER, changes=None)
    yield request("LeaveGroup", ALTER, {"group_id": GROUP, "members": [{"member_id": MEMBER["member_id"], "group_instance_id": None}]})
    yield request("DeleteGroups", DELETE, {"groups_names": [GROUP]})


def native():
    def control(rules, action, fields=None, **more):
        return frames("KAFKA_GROUP_CONTROL", rules, {1: action, 2: GROUP} | (fields or {}), is_released=False, **more)
    offsets = {3: {1: TOPIC, 3: {1: 0, 2: 7}}}
    yield from control(DESCRIBE, 1, shows=GROUP)
    yield from control(DESCRIBE, 2)
    yield from control(f"{DESCRIBE}; {USE}", 3, offsets)
    yield from control(f"{DESCRIBE}; {USE}", 3, shows=TOPIC)
    yield from control(f"{ALTER}; {USE}", 4, offsets, changes=True)
    for listing in 1470, 1471, 1472:
        yield from control(DESCRIBE, listing, shows=GROUP)
    yield from control(DESCRIBE, 1473)
    yield from control(DELETE, 6, changes=True)
    yield from control(f"{DELETE}; {ALTER}", 6, {9: 1}, given="kafka_member", changes=True)
    yield from control(f"{ALTER}; {USE}", 5, offsets, changes=True)


def all_calls():
    return [*records(), *topics(), *groups(), *native()]
