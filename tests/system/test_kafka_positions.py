"""A Kafka group is one more kind of consumer in `weirctl app`, health and the metrics."""
import datetime
import json
import os
import re
import shlex
import signal
import time

import confluent_kafka
import pytest
from harness.base import expect_throughout, wait_for
from harness.clients import policy, unique
from harness.flows import finding, poll
from harness.kafka_clients import record_batch
from kafka import KafkaAdminClient, TopicPartition


SETTINGS = ["kafka-initial-rebalance-delay=0ms", "kafka-session-timeout-min=500ms"]
pytestmark = pytest.mark.cluster(kafka=True, controllers=1, settings=["loops=2"], controller_settings=SETTINGS)
OUT_OF_RANGE, UNKNOWN_TOPIC, NOT_LEADER, TOPIC_DENIED, GROUP_NOT_FOUND, ID_REQUIRED, SUBSCRIBED = 1, 3, 6, 29, 69, 79, 86


def produce(kafka, topic, values, partition=0):
    def once():
        data = [{"name": topic, "partition_data": [{"index": partition, "records": record_batch(values)}]}]
        with kafka.leader(topic, partition) as leader:
            reply = leader.call("Produce", transactional_id=None, acks=-1, timeout_ms=30000, topic_data=data)
        assert (code := reply.responses[0].partition_responses[0].error_code) in (0, NOT_LEADER)
        return code == 0
    wait_for("the batch is stored", 60, once)


def fetch_error(leader, topic, offset):
    asked = [{"topic": topic, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
    return leader.call("Fetch", replica_id=-1, max_wait_ms=5000, min_bytes=1, max_bytes=1 << 20, topics=asked).responses[0].partitions[0].error_code


class Group:
    """One member, or somebody who commits from outside."""

    def __init__(self, kafka, name=None):
        self.connection, self.name, self.member, self.generation = kafka.connect(), name or unique("group"), "", -1

    def call(self, api, **fields):
        return self.connection.call(api, group_id=self.name, **fields)

    def join(self, topic, partitions=(0,), note=b""):
        fields = {"session_timeout_ms": 600000, "rebalance_timeout_ms": 60000, "protocol_type": "consumer", "group_instance_id": None,
                  "protocols": [{"name": "range", "metadata": note}]}
        while (reply := self.call("JoinGroup", member_id=self.member, **fields)).error_code == ID_REQUIRED:
            self.member = reply.member_id
        self.generation = reply.generation_id
        share = b"\0\0\0\0\0\1" + len(topic).to_bytes(2, "big") + topic.encode() + b"".join(n.to_bytes(4, "big") for n in (len(partitions), *partitions))
        assert self.call("SyncGroup", member_id=self.member, group_instance_id=None, generation_id=self.generation, protocol_type="consumer",
                         protocol_name="range", assignments=[{"member_id": self.member, "assignment": share}]).error_code == 0
        return self

    def leave(self):
        assert self.call("LeaveGroup", members=[{"member_id": self.member, "group_instance_id": None}]).error_code == 0
        self.member, self.generation = "", -1
        return self

    def commit(self, topic, *offsets):
        partitions = [{"partition_index": p, "committed_offset": at, "committed_metadata": ""} for p, at in enumerate(offsets) if at is not None]
        reply = self.call("OffsetCommit", member_id=self.member, group_instance_id=None, generation_id_or_member_epoch=self.generation,
                          topics=[{"name": topic, "partitions": partitions}])
        assert {p.error_code for p in reply.topics[0].partitions} == {0}
        return self

    def offsets(self, topic, count=1):
        reply = self.call("OffsetFetch", topics=[{"name": topic, "partition_indexes": list(range(count))}])
        return [p.committed_offset for p in reply.topics[0].partitions]


def app(cluster, *words, env=None):
    return json.loads(cluster.run("weirctl", "app", *words, "--json", env=env).stdout)


def refusal(cluster, *words, env=None):
    done = cluster.run("weirctl", "app", *words, check=False, env=env)
    assert done.returncode != 0, done.stdout
    return done.stderr


def listed(cluster, name, env=None):
    return next((row for row in app(cluster, "list", "--kafka", env=env)["applications"] if row["application"] == name), None)


def lags(cluster, name):
    return [(row["offset"], row["lag_records"]) for row in app(cluster, "describe", name, "--kafka")["leases"]]


def metric(cluster, family, name):
    text = cluster.run("weirctl", "metrics", cluster.active_controller()).stdout
    return [float(value) for value in re.findall(rf'^{family}{{(?:application="|flow="kafka/){name}".*kind="kafka".*}} (\S+)$', text, re.MULTILINE)]


@pytest.mark.main
def test_a_real_consumer_is_listed_described_and_reset(cluster, kafka):
    topic, name = kafka.create_topic(2), unique("group")
    produce(kafka, topic, [b"a", b"b", b"c"])
    settings = kafka.librdkafka({"group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False, "client.id": "billing"})

    def read_one():
        consumer = confluent_kafka.Consumer(settings)
        consumer.subscribe([topic])
        record = wait_for("a record", 60, lambda: [found] if (found := consumer.poll(1)) is not None else None)[0]
        consumer.commit(record, asynchronous=False)
        return consumer, record.value()
    consumer, _ = read_one()
    described = app(cluster, "describe", name)
    (member,) = described["workers"]
    assert (described["kind"], described["state"], member["client_id"], member["leases"]) == ("kafka", "Stable", "billing", 2)
    assert [(row["partition"], row["owner"], row["offset"], row["lag_records"]) for row in described["leases"]] == [
        (0, member["worker"], 1, 2), (1, member["worker"], None, None)]
    assert described["leases"][0]["lag_ms"] > 0
    assert member["worker"] in cluster.run("weirctl", "app", "describe", name).stdout
    poll("the list has the lag", 30, lambda: listed(cluster, name)["records_behind"] == 2)
    assert metric(cluster, "weir_application_behind_records", name) == metric(cluster, "weir_lease_behind_records", name) == [2]
    assert cluster.json("weirctl", "stream", "describe", topic)["kafka_groups"] == [name]

    for words in ("reset", name, "--from", "latest"), ("skip", name, "--partition", "0"), ("delete", name), ("remove-stream", name, topic):
        assert "has members" in refusal(cluster, *words)
    assert app(cluster, "reset", name, "--from", "latest", "--dry-run")["skipped"] == 2
    consumer.close()
    assert app(cluster, "skip", name, "--partition", "0")["offset"] == 1
    consumer, value = read_one()
    consumer.close()
    assert (value, lags(cluster, name)[0]) == (b"c", (3, 0))
    assert app(cluster, "delete", name)["deleted"] == 1
    assert listed(cluster, name) is None


def test_resets_and_their_undoing(cluster, kafka):
    topic, other = kafka.create_topic(2), kafka.create_topic()
    produce(kafka, topic, [b"0", b"1", b"2"])
    time.sleep(0.01)
    between = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    time.sleep(0.01)
    produce(kafka, topic, [b"3", b"4"])
    produce(kafka, topic, [b"0"], partition=1)
    produce(kafka, other, [b"0", b"1"])
    group = Group(kafka).commit(topic, 1).commit(other, 1)

    def after(*words):
        app(cluster, words[0], group.name, *words[1:])
        return group.offsets(topic, 2) + group.offsets(other)
    assert "no event" in refusal(cluster, "undo", group.name)
    plan = app(cluster, "reset", group.name, "--from", "trim-horizon", "--dry-run")
    assert [(row["partition"], row["old"], row["new"], row["repeated"]) for row in plan["leases"]] == [
        (0, "offset 1", "offset 0", 1), (1, "none", "offset 0", 1), (0, "offset 1", "offset 0", 1)]
    assert after("reset", "--from", "latest") == [5, 1, 2]
    assert after("undo") == [1, -1, 1]
    assert after("undo") == [5, 1, 2]
    assert after("reset", "--from", between, "--stream", topic) == [3, 0, 2]
    assert after("reset", "--from", "offset", "4", "--stream", topic, "--partition", "0") == [4, 0, 2]
    second = [json.loads(line) for line in cluster.run("weir", "get", topic, "--shard", "0", "--json").stdout.splitlines()][1]["sequence_number"]
    assert after("reset", "--from", "after-sequence", second, "--stream", topic) == [2, 0, 2]
    assert app(cluster, "skip", group.name, "--stream", topic, "--partition", "0", "--dry-run")["offset"] == 2
    assert after("remove-stream", other) == [2, 0, -1]
    assert after("undo") == [2, 0, 2]
    assert after("undo", "--from", "1h") == [1, -1, 1]

    assert "beyond the end" in refusal(cluster, "reset", group.name, "--from", "offset", "6", "--stream", topic, "--partition", "0")
    assert "--partition" in refusal(cluster, "reset", group.name, "--from", "offset", "1", "--stream", topic)
    assert "--stream" in refusal(cluster, "skip", group.name, "--partition", "0")
    assert "no such partition" in refusal(cluster, "skip", group.name, "--partition", "7")
    assert "no committed offset" in refusal(cluster, "skip", group.name, "--partition", "1")
    assert "has no offsets in" in refusal(cluster, "reset", group.name, "--from", "latest", "--stream", "missing")
    assert "does not exist" in refusal(cluster, "describe", "missing", "--kafka")
    after("reset", "--from", "latest")
    assert "no record waits" in refusal(cluster, "skip", group.name, "--partition", "1")
    assert f"Kafka group {group.name} had 2 offsets set" in cluster.run("weirctl", "events").stdout


def test_partitions_are_not_shard_numbers_and_aggregates_count(cluster, kafka):
    topic = unique("topic")
    cluster.create(topic, 1)
    cluster.run("weir", "put", topic, stdin="before\n")
    cluster.run("weirctl", "shard", "split", topic, "0")
    cluster.run("weirctl", "stream", "kafka", topic, "on")
    group = Group(kafka).commit(kafka.wait_for_topic(topic), 0, 0)
    cluster.run("weir", "put", topic, "--key", "k", "--aggregate", stdin="x\n" * 50)
    rows = app(cluster, "describe", group.name)["leases"]
    assert [(row["partition"], int(row["shard"][-3:])) for row in rows] == [(0, 1), (1, 2)]
    (full,) = (row["partition"] for row in rows if row["lag_records"] == 50)
    app(cluster, "skip", group.name, "--shard", str(full + 1))
    assert lags(cluster, group.name)[full] == (1, 49)
    poll("the controller agrees", 30, lambda: listed(cluster, group.name)["records_behind"] == 49)


def test_names(cluster, kafka):
    topic, name = kafka.create_topic(), unique("twin")
    produce(kafka, topic, [b"a", b"b", b"c"])
    cluster.run("weir", "consume", name, topic, "--count", "1")
    twin = Group(kafka, name).commit(topic, 3)
    assert sorted(row["kind"] for row in app(cluster, "list")["applications"] if row["application"] == name) == ["kafka", "weir"]
    assert "--kafka" in cluster.run("weirctl", "app", "reset", name, "--from", "trim-horizon").stderr
    assert twin.offsets(topic) == [3]
    assert "no event" in refusal(cluster, "undo", name, "--kafka")
    app(cluster, "reset", name, "--kafka", "--from", "offset", "2")
    app(cluster, "delete", name)
    assert twin.offsets(topic) == [2]

    for odd in "ü" * 127 + "!", 'a "b"/c\\ $(x)\n\x1b[2J':
        group = Group(kafka, odd).commit(topic, 1)
        assert app(cluster, "describe", odd)["application"] == listed(cluster, odd)["application"] == odd
        for words in ("app", "describe", odd), ("app", "list"), ("stream", "describe", topic):
            assert "\x1b" not in cluster.run("weirctl", *words).stdout
        app(cluster, "reset", odd, "--from", "latest")
        assert group.offsets(topic) == [3]
        app(cluster, "delete", odd)
    assert "255 bytes" in refusal(cluster, "describe", "x" * 256, "--kafka")


def test_permissions_and_the_audit_trail(cluster, admin, kafka):
    topic, secret = kafka.create_topic(), kafka.create_topic()
    produce(kafka, topic, [b"a", b"b"])
    group, hidden = Group(kafka).commit(topic, 1).commit(secret, 0), Group(kafka).commit(topic, 1)
    looks = policy("kafka-cluster:DescribeGroup", f"arn:aws:kafka:*:*:group/{group.name}")
    viewer = admin.user(looks, policy("kinesis:DescribeStream", f"arn:aws:kinesis:*:*:stream/{topic}"))
    mover = admin.user(looks, policy(["kafka-cluster:AlterGroup"]), policy("kinesis:*", f"arn:aws:kinesis:*:*:stream/{topic}"))
    poll("both keys work", 30, lambda: all(cluster.run("weirctl", "app", "list", "--kafka", env=user.env, check=False).returncode == 0
                                           and listed(cluster, group.name, user.env) for user in (viewer, mover)))
    assert listed(cluster, hidden.name, viewer.env) is None
    assert listed(cluster, group.name, viewer.env)["streams"] == [topic]
    assert "DescribeGroup" in refusal(cluster, "describe", hidden.name, "--kafka", env=viewer.env)
    poll("it gets the controller's figures", 30,
         lambda: [row["lag_records"] for row in app(cluster, "describe", group.name, "--kafka", env=viewer.env)["leases"]] == [1])
    refusal(cluster, "reset", group.name, "--kafka", "--from", "latest", env=viewer.env)
    assert "AlterGroup" in refusal(cluster, "remove-stream", group.name, topic, "--kafka", env=viewer.env)
    assert "DeleteGroup" in refusal(cluster, "delete", group.name, "--kafka", env=mover.env)
    assert group.offsets(topic) == [1]
    poll("the brokers know the key", 30,
         lambda: cluster.run("weirctl", "app", "reset", group.name, "--kafka", "--from", "latest", env=mover.env, check=False).returncode == 0)
    assert group.offsets(topic) + group.offsets(secret) == [2, 0]
    assert any(mover.name in line and group.name in line for line in cluster.run("weirctl", "events").stdout.splitlines())
    app(cluster, "reset", hidden.name, "--kafka", "--from", "latest")
    seen = cluster.run("weirctl", "events", env=viewer.env).stdout
    assert group.name in seen and hidden.name not in seen

    def trail():
        return cluster.run("weirctl", "audit", "--json", "--key", mover.key[0], check=False).stdout
    poll("the trail has the reset and the denial", 30, lambda: "AlterGroup" in (text := trail()) and "DeleteGroup" in text)


def test_a_viewer_can_export_lags_and_sizes_and_reads_no_record(cluster, admin, kafka):
    topic, secret = kafka.create_topic(2), kafka.create_topic()
    produce(kafka, topic, [os.urandom(100_000)] * 3)
    group = Group(kafka).commit(topic, 1).commit(secret, 0)
    user = admin.user(policy("kinesis:*", f"arn:aws:kinesis:*:*:stream/{secret}", effect="Deny"))
    admin.run("weirctl", "iam", "attach", user.name, "WeirViewer")
    viewer = kafka.as_user(user)
    exporter = KafkaAdminClient(**viewer.kafka_python())
    first = TopicPartition(topic, 0)
    poll("it gets the group's offsets", 30,
         lambda: {at: stored.offset for at, stored in exporter.list_group_offsets(group.name)[group.name].items()} == {first: 1})
    exporter.close()
    leader = viewer.leader(topic)

    def end_of(name):
        asked = [{"name": name, "partitions": [{"partition_index": 0, "timestamp": -1}]}]
        answer = leader.call("ListOffsets", replica_id=-1, topics=asked).topics[0].partitions[0]
        return answer.error_code, answer.offset
    assert (end_of(topic), end_of(secret)[0], fetch_error(leader, topic, 0)) == ((0, 3), TOPIC_DENIED, TOPIC_DENIED)

    def sizes(broker, topics):
        (folder,) = viewer.connect(broker).call("DescribeLogDirs", topics=topics).results
        return {(found.name, p.partition_index): p.partition_size // 100_000 for found in folder.topics for p in found.partitions
                if found.name in (topic, secret)}
    for broker in 1, 2, 3:
        wait_for("the replica has its size", 30, lambda broker=broker: sizes(broker, None) == {(topic, 0): 3, (topic, 1): 0})
    assert sizes(1, [{"topic": name, "partitions": [0, 0, 5]} for name in (topic, secret, "missing")]) == {(topic, 0): 3}
    poll("the alert can see it", 30, lambda: metric(cluster, "weir_application_stream_behind_seconds", group.join(topic).name))


def test_offsets_are_deleted_unless_members_read_them(cluster, kafka):
    read, left = kafka.create_topic(), kafka.create_topic(2)
    group = Group(kafka).join(read).commit(read, 1).commit(left, 2, 3)

    def delete(who, **topics):
        reply = who.call("OffsetDelete", topics=[{"name": name, "partitions": [{"partition_index": p} for p in which]} for name, which in topics.items()])
        return reply.error_code or [p.error_code for topic in reply.topics for p in topic.partitions]
    assert delete(group, **{read: [0], "missing": [0], left: [1, 7]}) == [SUBSCRIBED, UNKNOWN_TOPIC, 0, UNKNOWN_TOPIC]
    assert group.offsets(read) + group.offsets(left, 2) == [1, 2, -1]
    assert delete(group.leave(), **{read: [0]}) == [0] and group.offsets(read) == [-1]
    app(cluster, "undo", group.name)
    assert group.offsets(read) == [1]
    assert delete(Group(kafka), **{read: [0]}) == GROUP_NOT_FOUND


def test_a_partition_with_records_and_no_owner_is_a_finding(cluster, kafka):
    topic = kafka.create_topic(3)
    produce(kafka, topic, [b"a", b"b"], partition=1)
    group = Group(kafka).join(topic, partitions=(0,))
    found = poll("health names it", 60, lambda: finding(cluster, "app_idle", group.name))
    assert "1 of 3 partitions: 2 records wait" in found["what"] and "rebalance" in found["what_to_do"]
    assert [bool(row["stuck"]) for row in app(cluster, "describe", group.name)["leases"]] == [False, True, False]
    group.join(topic, partitions=(0, 1, 2), note=b"all")
    poll("an owner ends the finding", 30, lambda: not finding(cluster, "app_idle", group.name))


def delete_records(leader, topic, offset):
    deleted = leader.call("DeleteRecords", timeout_ms=30000, topics=[{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}])
    assert deleted.topics[0].partitions[0].error_code == 0


def gaps(cluster):
    return set(re.findall(r"(\w+) has a gap", cluster.run("weirctl", "health", "--timeout", "30s", check=False).stdout))


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=["broker-timeout=20s"])
def test_a_consumer_that_skips_records_at_a_follower_has_a_gap(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    topic = kafka.create_topic()
    produce(kafka, topic, [b"x"] * 100)
    cluster.wait_in_sync(topic)
    cluster.run("weir", "consume", "resumed", topic, "--count", "30")
    poll("it has been sampled", 30, lambda: re.search(
        r'^weir_flow_waiting{flow="app/resumed".* 70$', cluster.run("weirctl", "metrics", "controller-1").stdout, re.MULTILINE))
    pid = cluster.pid(f"broker-{kafka.leader_id(topic)}")
    delete_records(kafka.leader(topic), topic, 50)
    os.kill(pid, signal.SIGSTOP)
    try:
        cluster.run("weir", "consume", "resumed", topic, "--count", "10")
    finally:
        os.kill(pid, signal.SIGCONT)
    poll("health reports it", 60, lambda: gaps(cluster) == {"resumed"})


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=SETTINGS)
def test_only_the_consumers_that_a_deletion_passes_have_a_gap(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    topic = kafka.create_topic()
    for _ in range(10):
        produce(kafka, topic, [b"x"] * 10)
    for name, count in ("early", 10), ("resumed", 30), ("done", 100):
        cluster.run("weir", "consume", name, topic, "--count", str(count))
    Group(kafka, "stopped").commit(topic, 20)
    quick, purging = (Group(kafka, name).join(topic).commit(topic, 10) for name in ("quick", "purging"))
    poll("they have been sampled", 30, lambda: metric(cluster, "weir_flow_waiting", "purging") == [90])
    leader = kafka.leader(topic)

    purging.commit(topic, 50)  # as Kafka Streams does it
    time.sleep(1.1)  # a commit in the second before a refusal may be that of the refused reader
    delete_records(leader, topic, 50)
    assert fetch_error(leader, topic, 15) == OUT_OF_RANGE
    quick.commit(topic, 51)
    cluster.run("weir", "consume", "resumed", topic, "--count", "10", check=False)

    poll("health reports those that were passed", 60, lambda: gaps(cluster) >= {"early", "resumed", "stopped", "quick"})
    assert gaps(cluster) == {"early", "resumed", "stopped", "quick"}

    cluster.run("weirctl", "acknowledge", "kafka")
    cluster.run("weirctl", "acknowledge", "app")
    cluster.local("restart", "controller-1")
    poll("the next controller has the lags", 60, lambda: metric(cluster, "weir_flow_waiting", "purging") == [50])
    expect_throughout(5, lambda: not gaps(cluster), "an acknowledged loss is reported again")
    Group(kafka, "new").commit(topic, 0)
    poll("a loss that no controller has seen happen", 60, lambda: gaps(cluster) == {"new"})


def test_short_lived_groups_are_only_listed(cluster, kafka):
    topic = kafka.create_topic()
    produce(kafka, topic, [b"a"])
    many = Group(kafka)
    for number in range(1100):
        many.name = f"console-consumer-{number}"
        many.commit(topic, 0)
    short = Group(kafka).join(topic).commit(topic, 0).leave()
    live = Group(kafka).join(topic).commit(topic, 0)
    poll("the live one is a flow", 30, lambda: metric(cluster, "weir_flow_waiting", live.name) == [1])
    assert metric(cluster, "weir_application_behind_records", short.name) == [1]
    for family in "weir_flow_waiting", "weir_lease_behind_seconds":
        assert metric(cluster, family, short.name) == metric(cluster, family, r"console-consumer-\d+") == []
    assert not app(cluster, "describe", short.name)["watched"]
    assert sum(row["application"].startswith("console-consumer-") for row in app(cluster, "list")["applications"]) == 1100
    live.leave()


@pytest.mark.cluster(kafka=True, controller_settings=[*SETTINGS, "kafka-watch-groups-after=0s"])
def test_health(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    topic, former, small = kafka.create_topic(), kafka.create_topic(), kafka.create_topic()
    cluster.run("weirctl", "stream", "retention-size", small, "1MiB")
    for name in topic, former:
        produce(kafka, name, [b"a", b"b"])
    stuck = Group(kafka, "stuck").join(topic).commit(topic, 1)
    Group(kafka, "idle").join(topic).commit(topic, 2)
    Group(kafka, "gone $(x)").join(topic).commit(topic, 0).leave()
    Group(kafka, "moved").join(topic).commit(topic, 2).commit(former, 0)
    Group(kafka, "late").commit(small, 0)
    restless = Group(kafka, "restless")

    def found(code, name, seconds=90, meanwhile=lambda: None):
        def look():
            meanwhile()
            return finding(cluster, code, f"Kafka group {name} ")
        return poll(f"{code} of {name}", seconds, look)
    found("group_rebalancing", "restless", 120, lambda: restless.join(topic, note=os.urandom(8)))
    assert metric(cluster, "weir_flow_unhealthy", "restless") == [1]
    gone = found("app_idle", "gone $(x)")
    assert gone["subject"] == {"kind": "group", "name": "gone $(x)"}
    assert "no member reads it" in cluster.run(*shlex.split(gone["command"])).stdout
    cluster.run(*shlex.split(found("app_idle", "moved")["what_to_do"].split(": ")[-1]))
    poll("the removal ends the finding", 30, lambda: not finding(cluster, "app_idle", "moved"))

    def fill():
        produce(kafka, small, [os.urandom(512 * 1024)])
    found("records_expiring", "late", 120, fill)
    found("flow_dropping", "late", 120, fill)
    assert stuck.member[:20] in found("flow_stalled", "stuck", 150)["what"]
    assert "has not moved" in app(cluster, "describe", "stuck")["leases"][0]["stuck"]
    assert "group idle" not in cluster.run("weirctl", "health", "--timeout", "30s", check=False).stdout

    age_ms = listed(cluster, "stuck")["ms_behind"]
    produce(kafka, topic, [b"new"])
    cluster.local("kill", cluster.active_controller())
    poll("the next controller knows the age", 60,
         lambda: (listed(cluster, "stuck")["ms_behind"] or 0) >= age_ms and listed(cluster, "stuck")["records_behind"] == 2)
    assert listed(cluster, "idle")["records_behind"] == 1
    stuck.commit(topic, 3)
    assert app(cluster, "delete", "stuck", "--force")["deleted"] == 1


def test_an_idle_group_has_no_lag_after_elections(cluster, kafka):
    topic = kafka.create_topic()
    produce(kafka, topic, [b"a", b"b"])
    group = Group(kafka).commit(topic, 2)
    cluster.local("restart", f"broker-{kafka.leader_id(topic)}")
    cluster.wait_in_sync(topic)
    (row,) = app(cluster, "describe", group.name)["leases"]
    assert (row["lag_records"], row["lag_ms"]) == (0, 0)
    poll("nor at the controller", 30, lambda: metric(cluster, "weir_application_behind_records", group.name) == [0])
    cluster.run("weirctl", "stream", "delete", topic)
    assert listed(cluster, group.name)["streams"] == []
