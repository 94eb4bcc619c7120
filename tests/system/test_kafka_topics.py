"""A stream becomes a Kafka topic by its switch or by CreateTopics, and the rules of streams hold for it."""
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import (AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, NewTopic,
                                   ResourcePatternType, ResourceType)

from harness import Cluster, policy, unique, wait_for
from harness.kafka_clients import Kafka, dev_kafka, record_batch

pytestmark = pytest.mark.cluster(kafka=True, controllers=1)

UNKNOWN_TOPIC, INVALID_TOPIC, DENIED, EXISTS, INVALID_CONFIG, INVALID_REQUEST, POLICY_VIOLATION, UNKNOWN_ID = 3, 17, 29, 36, 40, 42, 44, 100
TIMED_OUT, TOO_LARGE, INVALID_TIMESTAMP, SECURITY_DISABLED, INVALID_RECORD = 7, 10, 32, 54, 87
TOPIC, BROKER = 2, 4
SET, DELETE, APPEND, SUBTRACT = range(4)
FOREVER = 876000


def ctl(cluster, text):
    return cluster.run("weirctl", *text.split())


def refusal(cluster, text):
    done = cluster.run("weirctl", *text.split(), check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def describe(cluster, name):
    return cluster.json("weirctl", "stream", "describe", name)


def new_topic(name, settings=None, **more):
    configs = [{"name": key, "value": value} for key, value in (settings or {}).items()]
    return {"name": name, "num_partitions": 1, "replication_factor": -1, "assignments": [], "configs": configs} | more


def create(connection, *topics, **more):
    return connection.call("CreateTopics", topics=list(topics), timeout_ms=60000, **more).topics


def delete(connection, **topic):
    return connection.call("DeleteTopics", topics=[{"name": None} | topic], timeout_ms=60000).responses[0]


def alter(connection, name, *changes, kind=TOPIC, **more):
    configs = [{"name": key, "config_operation": operation, "value": value} for operation, key, value in changes]
    return connection.call("IncrementalAlterConfigs", resources=[{"resource_type": kind, "resource_name": name, "configs": configs}], **more).responses[0]


def described(connection, name, kind=TOPIC, keys=None):
    resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
    return connection.call("DescribeConfigs", resources=[resource], include_synonyms=True).results[0]


def settings_of(connection, name, **more):
    return {config.name: config.value for config in described(connection, name, **more).configs}


def produce(kafka, name, *values, partition=0):
    """Returns the first offset."""
    def once():
        data = [{"name": name, "partition_data": [{"index": partition, "records": record_batch(values)}]}]
        with kafka.leader(name, partition) as leader:
            result = leader.call("Produce", transactional_id=None, acks=-1, timeout_ms=30000, topic_data=data).responses[0].partition_responses[0]
        assert result.error_code in (0, UNKNOWN_TOPIC, 6)
        return result.error_code == 0 and [result.base_offset]
    return wait_for(f"{name} takes records", 60, once)[0]


def contents(kafka, name, partition=0):
    """By offset."""
    lines = kafka.kcat("-C", "-t", name, "-p", str(partition), "-o", "beginning", "-e", "-f", "%o %s\n").stdout.splitlines()
    return {int(offset): value for offset, value in map(str.split, lines)}


# ---- the switch ----

@pytest.mark.main
def test_a_topic_begins_with_the_first_record_after_the_switch(cluster, kafka, admin):
    def put(data):
        admin.kinesis.put_record(StreamName=name, Data=data, PartitionKey="k", ExplicitHashKey=str(2**128 - 1))

    name, connection = unique("orders"), kafka.connect()
    cluster.create(name, 2)
    ctl(cluster, f"shard split {name} 0")
    put(b"before")
    assert connection.topic(name).error_code == UNKNOWN_TOPIC and describe(cluster, name)["kafka"] is None
    assert "weirctl stream kafka" in create(connection, new_topic(name))[0].error_message
    ctl(cluster, f"stream kafka {name} on")
    put(b"first")
    first = describe(cluster, name)
    assert (first["retention_hours"], first["kafka"]["partition_shards"]) == (24, [2, 3, 1])
    assert [row["is_kafka_topic"] for row in cluster.json("weirctl", "stream", "list")["streams"] if row["name"] == name] == [True]
    assert contents(kafka, kafka.wait_for_topic(name), 2) == {0: "first"}
    ctl(cluster, f"stream kafka {name} on")
    assert describe(cluster, name)["kafka"] == first["kafka"]

    ctl(cluster, f"stream kafka {name} off")
    wait_for("the topic is gone", 30, lambda: connection.topic(name).error_code == UNKNOWN_TOPIC)
    put(b"between")
    ctl(cluster, f"stream kafka {name} on")
    put(b"second")
    assert describe(cluster, name)["kafka"]["topic_id"] != first["kafka"]["topic_id"]
    assert contents(kafka, kafka.wait_for_topic(name), 2) == {2: "second"}
    assert cluster.run("weir", "get", name).stdout.split() == ["before", "first", "between", "second"]


@pytest.mark.main
def test_the_shards_of_a_topic_are_not_merged(cluster, kafka, admin):
    name, kinesis = kafka.create_topic(2), admin.kinesis
    for command in "stream reshard {} 1", "shard merge {} 0 1", "stream mode {} on-demand":
        assert "is a Kafka topic" in refusal(cluster, command.format(name))
    shard, arn = "shardId-00000000000", kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamARN"]
    for call, arguments in ((kinesis.update_shard_count, {"TargetShardCount": 1, "ScalingType": "UNIFORM_SCALING"}),
                            (kinesis.merge_shards, {"ShardToMerge": shard + "0", "AdjacentShardToMerge": shard + "1"}),
                            (kinesis.update_stream_mode, {"StreamModeDetails": {"StreamMode": "ON_DEMAND"}})):
        with pytest.raises(kinesis.exceptions.ClientError, match="ValidationException.*is a Kafka topic"):
            call(StreamARN=arn, **arguments)
    ctl(cluster, f"stream kafka {name} off")
    ctl(cluster, f"stream mode {name} on-demand")
    assert "on-demand mode" in refusal(cluster, f"stream kafka {name} on")
    cluster.create("_weir_own", 1)
    assert "Weir's own" in refusal(cluster, "stream kafka _weir_own on")


# ---- CreateTopics and DeleteTopics ----

@pytest.mark.main
def test_the_topics_of_kafkas_tools_are_made_at_once(cluster, kafka):
    """They are more than may be in state CREATING together."""
    wanted = {"connect-offsets": 25, "_schemas": 1, "db.public.orders": 3, "__debezium-heartbeat.db": 1} | {f"table{i}": 1 for i in range(5)}
    clients = [AdminClient(kafka.librdkafka()) for _ in wanted]
    pending = [client.create_topics([NewTopic(name, count, 1, config={"cleanup.policy": "compact"})])[name]
               for client, (name, count) in zip(clients, wanted.items())]
    assert [future.result() for future in pending] == [None] * len(wanted)
    assert {name: describe(cluster, name)["open_shard_count"] for name in wanted} == wanted
    assert all(future.result() is None for future in clients[0].delete_topics(list(wanted)).values())


@pytest.mark.main
def test_each_topic_of_a_request_has_its_own_outcome(cluster, kafka):
    connection, name, twin = kafka.connect(), unique("made"), unique("twin")
    cases = [(new_topic(name, {"retention.ms": "5400000"}, num_partitions=-1), 0),
             (new_topic(twin), INVALID_REQUEST), (new_topic(twin), INVALID_REQUEST),
             (new_topic("x" * 129), INVALID_TOPIC), (new_topic(".."), INVALID_TOPIC), (new_topic("_weir_x"), INVALID_TOPIC),
             (new_topic("a", num_partitions=0), 37), (new_topic("b", replication_factor=4), 38),
             (new_topic("c", assignments=[{"partition_index": 0, "broker_ids": [1]}]), 39),
             (new_topic("d", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "2"}), INVALID_CONFIG),
             (new_topic("e", {"segment.ms": None}), INVALID_CONFIG)]
    for validate_only in True, False:
        results = create(connection, *(topic for topic, _ in cases), validate_only=validate_only)
        assert [result.error_code for result in results] == [code for _, code in cases]
        assert all(result.error_message for result in results[1:])
        assert connection.topic(name).error_code == (UNKNOWN_TOPIC if validate_only else 0)
    made = results[0]
    assert (made.num_partitions, made.replication_factor, made.topic_id) == (1, 3, connection.topic(name).topic_id)
    assert {config.name: config.value for config in made.configs} == settings_of(connection, name)
    assert describe(cluster, name)["retention_hours"] == 2
    assert [create(connection, new_topic(name), validate_only=dry)[0].error_code for dry in (True, False)] == [EXISTS, EXISTS]

    assert delete(connection, topic_id=made.topic_id).name == name
    (again,) = create(connection, new_topic(name))
    assert again.error_code == 0 and again.topic_id != made.topic_id and describe(cluster, name)["retention_hours"] == 168
    assert delete(connection, topic_id=made.topic_id).error_code == UNKNOWN_ID
    assert connection.call("DeleteTopics", 1, topic_names=[name], timeout_ms=0).responses[0].error_code == 0


@pytest.mark.main
def test_quotas_and_readers_protect_a_topic_as_any_stream(cluster, kafka):
    connection, team = kafka.connect(), unique("team")
    ctl(cluster, f"team set {team} --prefix {team}- --shards 2")
    small, large = create(connection, new_topic(f"{team}-small"), new_topic(f"{team}-large", num_partitions=2))
    assert (small.error_code, large.error_code) == (0, POLICY_VIOLATION) and team in large.error_message
    ctl(cluster, f"consumer register {small.name} audit")
    result = delete(connection, name=small.name)
    assert result.error_code == POLICY_VIOLATION and "registered consumers" in result.error_message
    cluster.create(plain := unique("plain"), 1)
    assert delete(connection, name=plain).error_code == UNKNOWN_TOPIC and describe(cluster, plain)["state"] == "ACTIVE"


def test_without_controllers_topics_are_described_but_not_changed(own_cluster, own_kafka):
    name, connection = own_kafka.create_topic(), own_kafka.connect()
    own_cluster.local("kill", "controller-1")
    results = connection.call("CreateTopics", topics=[new_topic("first"), new_topic("second")], timeout_ms=0).topics
    assert [result.error_code for result in results] == [TIMED_OUT] * 2 and "cannot be reached" in results[0].error_message
    assert settings_of(connection, name)["retention.ms"] == "604800000"
    response = connection.send("CreateTopics", topics=[new_topic("first")], timeout_ms=120000)
    own_cluster.local("start", "controller-1")
    assert response().topics[0].error_code == 0


def test_only_weir_dev_creates_topics_by_itself(bin_dir, kafka):
    assert kafka.connect().call("Metadata", topics=[{"name": "wished"}], allow_auto_topic_creation=True).topics[0].error_code == UNKNOWN_TOPIC
    with dev_kafka(bin_dir) as dev:
        dev.kcat("-P", "-t", "wished", stdin="hello\n")
        assert contents(dev, "wished") == {0: "hello"}
        connection = dev.connect()
        assert settings_of(connection, "1", kind=BROKER)["auto.create.topics.enable"] == "true"
        subprocess.run(["weir", "dev", "reset", "--port", dev.env["AWS_ENDPOINT_URL"].rsplit(":", 1)[1]], env=dev.env, check=True)
        wait_for("the topic is gone", 30, lambda: connection.topic("wished").error_code == UNKNOWN_TOPIC)


# ---- settings ----

@pytest.mark.main
def test_a_topic_and_its_stream_have_one_retention(cluster, kafka):
    def retention():
        stream = describe(cluster, name)
        return stream["retention_hours"], stream["retention_bytes"]

    def settled(command):
        wait_for("it is active", 30, lambda: describe(cluster, name)["state"] == "ACTIVE")
        return command

    name, connection = kafka.create_topic(2, {"retention.bytes": 3000000, "segment.ms": 5000}), kafka.connect()
    assert retention() == (168, 3 << 20)
    ctl(cluster, f"stream retention {name} 2d")
    wait_for("Kafka's clients see it", 30, lambda: settings_of(connection, name)["retention.ms"] == "172800000")
    assert alter(connection, name, (SET, "retention.ms", "-1"), (SET, "no.such", "1")).error_code == INVALID_CONFIG
    assert alter(connection, name, (SET, "retention.ms", "-1"), validate_only=True).error_code == 0
    assert alter(connection, name, (APPEND, "retention.ms", "1")).error_code == INVALID_CONFIG
    assert alter(connection, name, (APPEND, "cleanup.policy", "compact")).error_code == 0
    assert settings_of(connection, name, keys=["cleanup.policy"]) == {"cleanup.policy": "delete,compact"} and retention() == (48, 3 << 20)

    assert alter(connection, name, (SUBTRACT, "cleanup.policy", "delete")).error_code == 0
    assert retention() == (FOREVER, None)
    assert describe(cluster, name)["kafka"]["is_compacted"] and f'_bytes{{stream="{name}"}}' not in "".join(
        line for line in ctl(cluster, "metrics controller-1").stdout.splitlines() if line.startswith("weir_stream_un"))
    for command in f"stream retention {name} 2d", f"stream retention-size {name} 1GiB":
        assert "cleanup.policy=compact" in refusal(cluster, settled(command))
    ctl(cluster, f"stream kafka {name} on --unset cleanup.policy --set retention.ms=1")
    assert retention() == (1, 3 << 20)
    assert describe(cluster, name)["kafka"]["settings"] == {"retention.bytes": "3000000", "retention.ms": "3600000", "segment.ms": "5000"}
    assert not describe(cluster, name)["kafka"]["is_compacted"]


def test_what_a_mirror_copies_is_taken_and_enforced(cluster, kafka):
    settings = {"max.message.bytes": "25000000", "max.compaction.lag.ms": "1000", "remote.storage.enable": "true", "retention.ms": "-1",
                "message.timestamp.after.max.ms": "86400000", "message.timestamp.before.max.ms": "86400000", "max.decompressed.message.bytes": "1000"}
    name = kafka.create_topic(1, settings)
    produce(kafka, name, b"first")
    leader, now_ms, hour_ms = kafka.leader(name), int(time.time() * 1000), 3600000

    def outcome(value, **options):
        data = [{"name": name, "partition_data": [{"index": 0, "records": record_batch([value], **options)}]}]
        return leader.call("Produce", transactional_id=None, acks=-1, timeout_ms=30000, topic_data=data).responses[0].partition_responses[0].error_code
    assert [outcome(b"x", created_ms=now_ms + hours * hour_ms) for hours in (-25, -23, 23, 25)] == [INVALID_TIMESTAMP, 0, 0, INVALID_TIMESTAMP]
    assert [outcome(b"x" * 2000), outcome(b"x" * 2000, codec="gzip"), outcome(b"x" * (11 << 20))] == [0, INVALID_RECORD, TOO_LARGE]
    assert alter(leader, name, (SET, "segment.ms", "5000"), (DELETE, "of.a.later.kafka", None)).error_code == 0
    assert alter(leader, name, (APPEND, "cleanup.policy", "compact"), validate_only=True).error_code == 0
    assert settings_of(leader, name).items() >= (settings | {"segment.ms": "5000", "cleanup.policy": "delete"}).items()

    def is_unbounded():
        return f'weir_stream_unbounded_bytes{{stream="{name}"}}' in ctl(cluster, "metrics controller-1").stdout
    assert is_unbounded()
    assert alter(leader, name, (SET, "retention.bytes", str(1 << 40))).error_code == 0 and not is_unbounded()


def test_the_answers_for_acls_are_those_of_a_kafka_without_an_authorizer(kafka):
    admin = AdminClient(kafka.librdkafka())
    acl = ResourceType.TOPIC, "orders", ResourcePatternType.LITERAL, "User:ann", "*", AclOperation.READ, AclPermissionType.ALLOW
    assert admin.describe_acls(AclBindingFilter(*acl)).result() == []  # librdkafka drops this error
    anything = {"resource_type_filter": 1, "resource_name_filter": None, "principal_filter": None, "host_filter": None, "operation": 1, "permission_type": 1}
    assert kafka.connect().call("DescribeAcls", **anything).error_code == SECURITY_DISABLED
    for answer in *admin.create_acls([AclBinding(*acl)]).values(), *admin.delete_acls([AclBindingFilter(*acl)]).values():
        with pytest.raises(KafkaException, match="SECURITY_DISABLED.*weirctl iam"):
            answer.result()


@pytest.mark.main
def test_the_older_request_replaces_all_settings(cluster, kafka):
    def replace(settings, version=None, topic=None, **more):
        resource = {"resource_type": TOPIC, "resource_name": topic or name, "configs": new_topic(name, settings)["configs"]}
        return connection.call("AlterConfigs", version, resources=[resource], **more).responses[0].error_code

    name, connection = kafka.create_topic(1, {"retention.ms": 3600000, "segment.ms": 5000}), kafka.connect()
    refused = replace({"no.such": "1"}), replace({"segment.ms": None}), replace({}, topic="absent")
    assert refused == (INVALID_CONFIG, INVALID_REQUEST, UNKNOWN_TOPIC)
    assert replace({}, validate_only=True) == 0 and describe(cluster, name)["retention_hours"] == 1
    for version, settings in enumerate([{"segment.ms": "6000"}, {"max.message.bytes": "5000"}, {}]):
        assert replace(settings, version) == 0
        stream = describe(cluster, name)
        assert (stream["kafka"]["settings"], stream["retention_hours"]) == (settings, 168)


def test_the_older_request_keeps_a_retention_that_was_set_as_the_stream_s(cluster, kafka):
    name = unique("stream")
    for command in f"create {name}", f"retention {name} 30d", f"kafka {name} on":
        ctl(cluster, f"stream {command}")
    resource = {"resource_type": TOPIC, "resource_name": kafka.wait_for_topic(name), "configs": [{"name": "segment.ms", "value": "5000"}]}
    assert kafka.connect().call("AlterConfigs", resources=[resource]).responses[0].error_code == 0
    assert describe(cluster, name)["retention_hours"] == 30 * 24


@pytest.mark.main
@pytest.mark.parametrize(("before", "named", "hours"), [
    ({"retention.ms": -1}, {"segment.ms": "5000"}, FOREVER),
    ({"cleanup.policy": "compact"}, {"segment.ms": "5000"}, FOREVER),
    ({"cleanup.policy": "compact", "retention.ms": -1}, {"retention.ms": "3600000"}, FOREVER),
    ({"cleanup.policy": "compact", "retention.ms": 720 * 3600000}, {"cleanup.policy": "delete"}, 720),
    ({"retention.ms": -1}, {"retention.ms": "3600000"}, 1)])
def test_a_setting_that_the_older_request_omits_never_shortens_the_retention(cluster, kafka, before, named, hours):
    name = kafka.create_topic(1, before)
    resource = {"resource_type": TOPIC, "resource_name": name, "configs": new_topic(name, named)["configs"]}
    assert kafka.connect().call("AlterConfigs", resources=[resource]).responses[0].error_code == 0
    assert describe(cluster, name)["retention_hours"] == hours


@pytest.mark.main
def test_brokers_show_their_defaults(kafka):
    connection = kafka.connect()
    shown = settings_of(connection, "1", kind=BROKER)
    assert {"inter.broker.protocol.version": "3.0", "auto.create.topics.enable": "false", "log.cleanup.policy": "delete"}.items() <= shown.items()
    assert described(connection, "99", BROKER).error_code == INVALID_REQUEST
    assert described(connection, "absent").error_code == UNKNOWN_TOPIC
    assert alter(connection, "1", (SET, "num.partitions", "2"), kind=BROKER).error_code == INVALID_REQUEST


def test_each_change_needs_its_kinesis_action(kafka, admin):
    name = kafka.create_topic()
    user = kafka.as_user(admin.user(policy("kinesis:IncreaseStreamRetentionPeriod")))
    connection = wait_for("the key is known", 30, lambda: (made := user.connect(log_in=False)).log_in(user.key).error_code == 0 and made)
    wait_for("the policy is known", 30, lambda: alter(connection, name, (SET, "cleanup.policy", "")).error_code == 0)
    for change in (DELETE, "cleanup.policy", None), (SET, "cleanup.policy", "compact"), (SET, "max.message.bytes", "5"), (SET, "segment.ms", "5"):
        assert alter(connection, name, change).error_code == DENIED
    topic_id = kafka.connect().topic(name).topic_id
    results = create(connection, new_topic("mine"))[0], delete(connection, name=name), delete(connection, topic_id=topic_id), described(connection, name)
    assert [result.error_code for result in results] == [DENIED] * 4


def test_a_retention_waits_unchanged_while_a_topic_is_compact(cluster, kafka, admin):
    name = kafka.create_topic()
    ctl(cluster, f"stream retention {name} 30d")
    ctl(cluster, f"stream kafka {name} on --set cleanup.policy=compact")
    connection = kafka.as_user(admin.user(policy("kinesis:IncreaseStreamRetentionPeriod"))).connect()
    wait_for("the policy is known", 30, lambda: alter(connection, name, (SET, "cleanup.policy", "compact")).error_code == 0)
    assert alter(connection, name, (SET, "retention.ms", "1")).error_code == DENIED
    ctl(cluster, f"stream kafka {name} on --unset cleanup.policy")
    assert describe(cluster, name)["retention_hours"] == 30 * 24


def test_the_tags_of_a_deleted_topic_allow_no_new_one(kafka, admin):
    name = kafka.create_topic()
    admin.kinesis.add_tags_to_stream(StreamName=name, Tags={"team": "ours"})
    connection = kafka.as_user(admin.user(policy("kinesis:*", Condition={"StringEquals": {"aws:ResourceTag/team": "ours"}}))).connect()
    wait_for("the tag is known", 30, lambda: connection.topic(name).error_code == 0)
    deleted = connection.send("DeleteTopics", topics=[{"name": name}], timeout_ms=60000)
    created = connection.send("CreateTopics", topics=[new_topic(name)], timeout_ms=60000)
    assert (deleted().responses[0].error_code, created().topics[0].error_code) == (0, DENIED)


# ---- restores and upgrades ----

def test_a_restored_backup_gives_no_offset_two_contents(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    cluster.create("switched", 1)
    for name in "kept", "replaced", "ended":
        produce(kafka, kafka.create_topic(name=name), b"old")
    ctl(cluster, f"controller backup --out {cluster.dir}/backup")
    for command in ("kafka switched on --set retention.ms=-1", "kafka ended off", "kafka replaced off", "reshard replaced 2", "kafka replaced on"):
        ctl(cluster, f"stream {command}")
    kafka.create_topic(name="later")
    names = "kept", "switched", "replaced", "later"
    for name in names:
        produce(kafka, kafka.wait_for_topic(name), b"new")
    before = {name: (describe(cluster, name)["kafka"], contents(kafka, name)) for name in names}

    cluster.local("kill", "controller-1")
    shutil.rmtree(Path(cluster.dir, "controller-1", "data"))
    with Path(cluster.dir, "controller-1", "config").open("a", encoding="utf-8") as config:
        config.write(f"restore-file = {cluster.dir}/backup\n")
    cluster.local("start", "controller-1")
    wait_for("the brokers' copy is taken", 90, lambda: cluster.run("weirctl", "stream", "describe", "later", check=False).returncode == 0)
    for name, (topic, records) in before.items():
        wait_for(f"{name} is the same topic", 60, lambda name=name, topic=topic: describe(cluster, name)["kafka"] == topic)
        offset = produce(kafka, kafka.wait_for_topic(name), b"restored")
        assert offset == len(records) and contents(kafka, name) == records | {offset: "restored"}
    assert describe(cluster, "ended")["kafka"] is None and describe(cluster, "switched")["retention_hours"] == FOREVER


def test_a_topic_that_comes_back_from_the_archive_has_a_new_id(bin_dir, tmp_path):
    def safe_until():
        asked, status = time.time(), cluster.json("weirctl", "archive", "status")
        return asked - status["lag_ms"] / 1000 if status["state_bytes"] else 0

    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=1, kafka=True) as cluster, Kafka.of(cluster) as kafka:
        produce(kafka, name := kafka.create_topic(), b"a", b"b")
        for command in f"delivery target create store --folder {tmp_path}", "archive set --target store --lag 1s", f"stream archive {name} --allow-clear":
            ctl(cluster, command)
        assert "is archived" in refusal(cluster, f"stream kafka {name} on --set retention.bytes=5")
        before = describe(cluster, name)["kafka"]["topic_id"]
        now = time.time()
        wait_for("they are archived", 30, lambda: safe_until() > now)
        ctl(cluster, f"stream delete {name}")
        ctl(cluster, f"archive undo {name}")
        assert describe(cluster, name)["kafka"]["topic_id"] != before
        offset = produce(kafka, kafka.wait_for_topic(name), b"c")
        assert offset >= 2**40 and contents(kafka, name) == {0: "a", 1: "b", offset: "c"}


def test_the_first_topic_and_queue_do_not_wait_for_a_broker_of_this_release(bin_dir):
    with Cluster(bin_dir, controllers=1, brokers=4, deliveries=0, analysts=0, archivists=0) as cluster:
        cluster.create("orders", 1)
        cluster.local("kill", "broker-4")
        cluster.local("term", "controller-1")
        cluster.local("start", "controller-1")  # which has then never seen broker-4
        wait_for("it is switched on", 30, lambda: cluster.run("weirctl", "stream", "kafka", "orders", "on", check=False).returncode == 0)
        cluster.run("weir", "queue", "create", "jobs")
