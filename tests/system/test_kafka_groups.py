"""Kafka's groups and offsets: single requests, limits, and real consumers through the loss of controllers and brokers."""
import collections
import os
import resource
import shutil
import signal
import threading

import confluent_kafka
import pytest
from harness.base import expect_throughout, patient, wait_for
from harness.clients import policy, unique
from harness.kafka_clients import dev_kafka
from kafka import KafkaConsumer

NO_DELAY = "kafka-initial-rebalance-delay=0ms"
pytestmark = pytest.mark.cluster(kafka=True, settings=["loops=2"], controller_settings=[NO_DELAY, "kafka-session-timeout-min=500ms"])

UNKNOWN_TOPIC, TOO_LARGE, METADATA_TOO_LARGE, NOT_COORDINATOR, ILLEGAL_GENERATION, INCONSISTENT, INVALID_GROUP = 3, 10, 12, 16, 22, 23, 24
UNKNOWN_MEMBER, INVALID_SESSION, REBALANCING, COMMIT_TOO_LARGE, TOPIC_DENIED, GROUP_DENIED, POLICY_VIOLATION = 25, 26, 27, 28, 29, 30, 44
INVALID_REQUEST, NO_TRANSACTIONS, NON_EMPTY, NOT_FOUND, ID_REQUIRED, GROUP_FULL, FENCED = 42, 53, 68, 69, 79, 81, 82
JOIN_GROUP = 11
OLDEST = {"OffsetCommit": 2, "OffsetFetch": 1}


class Member:
    """With a connection of its own. `is_old`: it speaks the lowest versions."""

    def __init__(self, kafka, group, broker=1, instance=None, is_old=False):
        self.connection, self.group, self.instance, self.is_old = kafka.connect(broker), group, instance, is_old
        self.id, self.generation, self.protocol = "", -1, None

    def send(self, api, **fields):
        return self.connection.send(api, OLDEST.get(api, 0) if self.is_old else None, group_id=self.group, **fields)

    def send_as_member(self, api, **fields):
        return self.send(api, member_id=self.id, group_instance_id=self.instance, **fields)

    def begin_join(self, protocols=("range",), note=b"", session=60000, rebalance=60000, kind="consumer"):
        fields = {"session_timeout_ms": session, "rebalance_timeout_ms": rebalance, "protocol_type": kind,
                  "protocols": [{"name": name, "metadata": note} for name in protocols]}
        if not (self.id or self.instance or self.is_old):
            first = self.send_as_member("JoinGroup", **fields)()
            if first.error_code != ID_REQUIRED:
                return lambda: first
            self.id = first.member_id
        receive = self.send_as_member("JoinGroup", **fields)

        def joined():
            reply = receive()
            if reply.error_code == 0:
                self.id, self.generation, self.protocol = reply.member_id, reply.generation_id, reply.protocol_name
            return reply
        return joined

    def begin_sync(self, shares=None):
        return self.send_as_member("SyncGroup", generation_id=self.generation, protocol_type="consumer", protocol_name=self.protocol,
                                   assignments=[{"member_id": who, "assignment": share} for who, share in (shares or {}).items()])

    def lead_alone(self, **options):
        assert [m.member_id for m in self.begin_join(**options)().members] == [self.id]
        assert bytes(self.begin_sync({self.id: b"all"})().assignment) == b"all"
        return self

    def heartbeat(self):
        return self.send_as_member("Heartbeat", generation_id=self.generation)().error_code

    def leave(self):
        reply = self.send("LeaveGroup", member_id=self.id, members=[{"member_id": self.id, "group_instance_id": self.instance}])()
        return reply.error_code or (0 if self.is_old else reply.members[0].error_code)

    def begin_commit(self, topic, offsets, metadata=""):
        partitions = [{"partition_index": p, "committed_offset": offset, "committed_metadata": metadata} for p, offset in offsets.items()]
        receive = self.send_as_member("OffsetCommit", generation_id_or_member_epoch=self.generation, topics=[{"name": topic, "partitions": partitions}])
        return lambda: [p.error_code for p in receive().topics[0].partitions]

    def commit(self, topic, offset, **options):
        return self.begin_commit(topic, {0: offset}, **options)()[0]

    def fetch(self, topic):
        return self.send("OffsetFetch", topics=[{"name": topic, "partition_indexes": [0]}])()

    def committed(self, topic):
        reply = self.fetch(topic)
        assert (reply.error_code, reply.topics[0].partitions[0].error_code) == (0, 0)
        return reply.topics[0].partitions[0].committed_offset

    def all_offsets(self):
        return {(t.name, p.partition_index): p.committed_offset for t in self.send("OffsetFetch", topics=None)().topics for p in t.partitions}

    def describe(self):
        return self.connection.call("DescribeGroups", groups=[self.group], include_authorized_operations=True).groups[0]

    def delete(self):
        return self.connection.call("DeleteGroups", groups_names=[self.group]).results[0].error_code

    def wait_for_members(self, count):
        wait_for(f"the group has {count} members", 30, lambda: len(self.describe().members) == count)


def listed(kafka, **fields):
    return [group.group_id for address in kafka.addresses() for group in kafka.connect(address).call("ListGroups", **fields).groups]


@pytest.fixture
def topic(kafka):
    return kafka.create_topic(3)


# ---- the protocol ----

@pytest.mark.main
@pytest.mark.parametrize("is_old", [False, True])
def test_a_group_from_its_first_join_to_its_deletion(kafka, topic, is_old):
    group = unique("grüße *")
    a, b = Member(kafka, group, 1, is_old=is_old).lead_alone(protocols=("sticky", "range")), Member(kafka, group, 2, is_old=is_old)
    assert a.protocol == "sticky" and b.begin_join(("other",))().error_code == b.begin_join(kind="connect")().error_code == INCONSISTENT
    assert b.begin_join(session=100)().error_code == INVALID_SESSION
    joining = b.begin_join(note=b"b")
    wait_for("a rebalance", 30, lambda: a.heartbeat() == REBALANCING)
    assert a.commit(topic, 5) == 0 and a.begin_sync()().error_code == REBALANCING
    assert a.describe().group_state == "PreparingRebalance"
    led, followed = a.begin_join(("sticky", "range"), b"a")(), joining()
    assert (led.generation_id, led.protocol_name, followed.leader, followed.members) == (2, "range", a.id, [])
    assert [(m.member_id, bytes(m.metadata)) for m in led.members] == [(a.id, b"a"), (b.id, b"b")]
    assert (a.heartbeat(), a.commit(topic, 6)) == (0, REBALANCING)
    assert bytes(a.begin_sync({b.id: b"B"})().assignment) == b"" and bytes(b.begin_sync()().assignment) == b"B"
    assert b.begin_join(note=b"b")().generation_id == 2, "an unchanged follower causes no rebalance"
    told = b.describe()
    assert (told.group_state, told.protocol_data, told.members[1].client_id, told.members[1].client_host) == ("Stable", "range", "weir-test", "/127.0.0.1")
    assert listed(kafka, states_filter=["stable"]).count(group) == 1 and group not in listed(kafka, states_filter=["Empty"])
    assert (a.delete(), Member(kafka, group).commit(topic, 7), a.committed(topic)) == (NON_EMPTY, UNKNOWN_MEMBER, 5)
    assert (a.leave(), a.leave(), b.leave(), b.delete(), b.delete()) == (0, UNKNOWN_MEMBER, 0, 0, NOT_FOUND)
    assert (a.describe().group_state, a.committed(topic), a.commit(topic, 1)) == ("Dead", -1, ILLEGAL_GENERATION)


def test_timeouts_remove_who_does_not_join_sync_or_heartbeat(kafka):
    group = unique("slow")
    stuck = Member(kafka, group).lead_alone(rebalance=4000)
    mute = Member(kafka, group, 2)
    assert len(mute.begin_join(rebalance=1000)().members) == 1, "it waits through several attempts of the relay"
    assert stuck.heartbeat() == UNKNOWN_MEMBER
    wait_for("the leader that never syncs is removed", 30, lambda: mute.heartbeat() == UNKNOWN_MEMBER)
    silent = Member(kafka, group, 3)
    assert silent.begin_join(session=500)().error_code == 0
    silent.wait_for_members(0)


@pytest.mark.parametrize("join_version", [8, 9])
def test_a_static_member_is_replaced_and_removed_by_its_instance(kafka, topic, join_version):
    group = unique("static")
    old, new = Member(kafka, group, 1, "pod").lead_alone(), Member(kafka, group, 2, "pod")
    new.connection.versions[JOIN_GROUP] = range(join_version + 1)
    reply = new.begin_join()()
    shown = reply.generation_id, reply.leader, [member.member_id for member in reply.members], reply.skip_assignment
    assert shown == ((old.generation, new.id, [new.id], True) if join_version == 9 else (old.generation, old.id, [], False))
    assert bytes(new.begin_sync()().assignment) == b"all" and new.commit(topic, 1) == 0
    assert old.heartbeat() == old.commit(topic, 2) == old.begin_join()().error_code == old.leave() == FENCED
    assert Member(kafka, group, 3, "pod").leave() == 0 and new.heartbeat() == UNKNOWN_MEMBER


def test_a_closed_connection_removes_nobody(kafka):
    group = unique("closed")
    first, second = Member(kafka, group).lead_alone(), Member(kafka, group, 2)
    second.begin_join()
    first.wait_for_members(2)
    second.connection.socket.close()
    assert len(first.begin_join()().members) == 2
    second.connection = kafka.connect(3)
    assert second.begin_join()().generation_id == first.generation


@pytest.mark.main
def test_commits_keep_their_order_and_fail_by_partition(kafka, topic):
    tool = Member(kafka, unique("tool"))
    assert [receive() for receive in [tool.begin_commit(topic, {0: offset}) for offset in range(50, 0, -1)]] == [[0]] * 50
    assert tool.begin_commit(topic, {3: 1, 1: 9, -1: 1})() == [UNKNOWN_TOPIC, 0, UNKNOWN_TOPIC]
    assert (tool.commit(topic, 7, metadata="x" * 4097), tool.commit("missing", 7)) == (METADATA_TOO_LARGE, UNKNOWN_TOPIC)
    assert tool.all_offsets() == {(topic, 0): 1, (topic, 1): 9} and tool.committed("missing") == -1
    assert set(tool.begin_commit(topic, dict.fromkeys(range(300), 0), "x" * 4096)()) == {COMMIT_TOO_LARGE}
    assert tool.send("OffsetFetch", topics=[{"name": topic, "partition_indexes": [0] * 20001}])().error_code == INVALID_REQUEST
    assert Member(kafka, "x" * 256).commit(topic, 1) == Member(kafka, "").begin_join()().error_code == INVALID_GROUP


@pytest.mark.main
def test_all_brokers_name_one_coordinator_and_refuse_transactions(kafka):
    connections = [kafka.connect(broker) for broker in (1, 2, 3)]
    found = [{c.call("FindCoordinator", key=f"group-{i}").node_id for c in connections} for i in range(30)]
    assert all(len(ids) == 1 for ids in found) and set.union(*found) == {1, 2, 3}
    refusal = connections[0].call("FindCoordinator", key="tx", key_type=1)
    assert refusal.error_code == NO_TRANSACTIONS and "no transactions" in refusal.error_message


def test_offsets_end_with_their_topic(kafka, admin):
    topic, tool = kafka.create_topic(), Member(kafka, unique("tool"))
    assert tool.commit(topic, 3) == 0
    admin.run("weirctl", "stream", "kafka", topic, "off", "--yes")
    admin.run("weirctl", "stream", "kafka", topic, "on")
    assert (tool.committed(topic), tool.all_offsets()) == (-1, {})
    wait_for("a commit to the new topic", 30, lambda: tool.commit(topic, 1) == 0)
    assert tool.all_offsets() == {(topic, 0): 1}


def test_groups_and_topics_need_their_permissions(kafka, admin, topic):
    group, other = unique("mine"), kafka.create_topic()
    assert Member(kafka, group).commit(other, 4) == Member(kafka, unique("theirs")).commit(topic, 4) == 0
    user = kafka.as_user(admin.user(policy(["kafka-cluster:DescribeGroup", "kafka-cluster:AlterGroup"], f"arn:aws:kafka:*:*:group/{group}"),
                                    policy("kinesis:GetRecords", f"arn:aws:kinesis:*:*:stream/{topic}")))
    member, stranger = Member(user, group).lead_alone(), Member(user, unique("theirs"))
    assert (member.commit(topic, 1), member.commit(other, 1), member.fetch(other).topics[0].partitions[0].error_code) == (0, TOPIC_DENIED, TOPIC_DENIED)
    assert member.all_offsets() == {(topic, 0): 1} and listed(user) == [group] and member.delete() == GROUP_DENIED
    assert {stranger.begin_join()().error_code, stranger.heartbeat(), stranger.leave(), stranger.commit(topic, 1), stranger.fetch(topic).error_code,
            stranger.describe().error_code, stranger.connection.call("FindCoordinator", key=stranger.group).error_code} == {GROUP_DENIED}


# ---- limits ----

@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=["kafka-initial-rebalance-delay=2s"])
def test_a_group_larger_than_a_command_and_a_frame_outlives_its_controller(own_cluster, own_kafka):
    members = [Member(own_kafka, "large", i % 3 + 1) for i in range(12)]
    notes = [bytes([i]) * 450_000 for i in range(12)]
    assert Member(own_kafka, "large").begin_join(note=b"x" * 600_000)().error_code == TOO_LARGE
    joins = [member.begin_join(note=note) for member, note in zip(members, notes, strict=True)]
    replies = [joined() for joined in joins]
    (led,) = (reply for reply in replies if reply.members)
    assert led.generation_id == 1 and sorted(bytes(m.metadata) for m in led.members) == notes, "the initial delay gathers them"
    shares = {member.id: note[:400_000] for member, note in zip(members, notes, strict=True)}
    assert members[replies.index(led)].begin_sync(shares)().error_code == 0
    own_cluster.local("kill", "controller-1")
    own_cluster.local("start", "controller-1")
    wait_for("a heartbeat", 60, lambda: members[0].heartbeat() == 0)
    assert {member.id: bytes(member.begin_sync()().assignment) for member in members} == shares
    assert {m.member_id: bytes(m.member_assignment) for m in members[0].describe().members} == shares


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=[
    NO_DELAY, "kafka-groups-max=2", "kafka-group-members-max=1", "kafka-offsets-bytes=1KiB", "kafka-user-commits=10"])
def test_limits(own_cluster, own_kafka):
    topic, tool, member = own_kafka.create_topic(20), Member(own_kafka, "a"), Member(own_kafka, "b").lead_alone()
    assert tool.begin_commit(topic, dict.fromkeys(range(17), 1))() == [0] * 16 + [COMMIT_TOO_LARGE]
    assert [tool.begin_commit(topic, dict.fromkeys(range(16), offset))() for offset in (2, 3)] == [[0] * 16] * 2
    assert "\nweir_kafka_commits_throttled_total 0\n" not in own_cluster.run("weirctl", "metrics", "controller-1").stdout
    assert Member(own_kafka, "b").begin_join()().error_code == GROUP_FULL
    assert Member(own_kafka, "c").begin_join()().error_code == Member(own_kafka, "c").commit(topic, 1) == POLICY_VIOLATION
    health = own_cluster.run("weirctl", "health", check=False).stdout
    assert "kafka-groups-max" in health and "kafka-offsets-bytes" in health
    assert tool.delete() == member.commit(topic, 1) == Member(own_kafka, "c").commit(topic, 1) == 0


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=[NO_DELAY, "kafka-user-commits=200"])
def test_offsets_that_have_not_moved_are_not_charged(own_cluster, own_kafka):
    topic, member, offsets = own_kafka.create_topic(40), Member(own_kafka, "billing").lead_alone(), dict.fromkeys(range(40), 0)
    for partition in range(40):
        offsets[partition] += 1
        assert member.begin_commit(topic, offsets)() == [0] * 40
    assert "\nweir_kafka_commits_throttled_total 0\n" in own_cluster.run("weirctl", "metrics", "controller-1").stdout
    assert member.begin_commit(topic, {0: 1, 40: 1, 39: 0, 20: 1})() == [0, UNKNOWN_TOPIC, 0, 0]
    assert member.all_offsets() == {(topic, partition): int(partition != 39) for partition in range(40)}

    assert member.commit(topic, 1, metadata="new") == 0 and member.fetch(topic).topics[0].partitions[0].metadata == "new"
    twice = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": at, "committed_metadata": "new"}]} for at in (7, 1)]
    member.send_as_member("OffsetCommit", generation_id_or_member_epoch=member.generation, topics=twice)()
    assert member.committed(topic) == 1
    member.generation -= 1
    assert member.commit(topic, 1, metadata="new") == ILLEGAL_GENERATION


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=[NO_DELAY, "kafka-offsets-retention=1s"])
def test_only_what_is_abandoned_expires(own_cluster, own_kafka):
    kept, deleted = own_kafka.create_topic(), own_kafka.create_topic()
    assert Member(own_kafka, "reader").commit(kept, 1) == Member(own_kafka, "orphan").commit(deleted, 1) == 0
    assert Member(own_kafka, "left").lead_alone().leave() == 0
    Member(own_kafka, "busy").lead_alone()
    own_cluster.run("weirctl", "stream", "delete", deleted)
    wait_for("two groups expire", 30, lambda: sorted(listed(own_kafka)) == ["busy", "reader"])
    assert Member(own_kafka, "reader").committed(kept) == 1, "offsets stay as long as records"


# ---- faults ----

def test_a_failover_rebalances_nobody_and_a_join_waits_through_it(own_cluster, own_kafka):
    topic = own_kafka.create_topic()
    steady, static = Member(own_kafka, "steady").lead_alone(), Member(own_kafka, "static", 2, "pod").lead_alone()
    Member(own_kafka, "silent", 3).lead_alone(session=6000)
    first, second = Member(own_kafka, "moving").lead_alone(), Member(own_kafka, "moving", 2, is_old=True)
    successor = Member(own_kafka, "static", 3, "pod")
    assert successor.begin_join()().error_code == steady.commit(topic, 5) == 0
    joining = second.begin_join(session=600000)
    first.wait_for_members(2)
    frozen = own_cluster.pid(own_cluster.active_controller())
    os.kill(frozen, signal.SIGSTOP)
    try:
        wait_for("another controller", 60, lambda: steady.heartbeat() == 0)
        assert (steady.committed(topic), steady.commit(topic, 6), successor.heartbeat(), static.heartbeat()) == (5, 0, 0, FENCED)
        wait_for("the join has been repeated", 30, lambda: first.heartbeat() == REBALANCING)
        assert len(first.begin_join()().members) == 2 and joining().generation_id == first.generation
        Member(own_kafka, "silent").wait_for_members(0)
    finally:
        os.kill(frozen, signal.SIGCONT)
    expect_throughout(1, lambda: steady.heartbeat() == 0, "the group has rebalanced")


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=[NO_DELAY])
def test_without_controllers_nothing_looks_uncommitted_and_a_backup_has_the_offsets(own_cluster, own_kafka):
    topic, member = own_kafka.create_topic(), Member(own_kafka, "g").lead_alone()
    old = Member(own_kafka, "g", 2, is_old=True)
    assert member.commit(topic, 5) == 0
    own_cluster.run("weirctl", "controller", "backup", "--out", f"{own_cluster.dir}/backup")
    own_cluster.local("kill", "controller-1")
    waiting = old.send("OffsetFetch", topics=[{"name": topic, "partition_indexes": [0]}])
    assert member.fetch(topic).error_code == waiting().topics[0].partitions[0].error_code == NOT_COORDINATOR
    shutil.rmtree(f"{own_cluster.dir}/controller-1/data")
    with open(f"{own_cluster.dir}/controller-1/config", "a", encoding="utf-8") as config:
        config.write(f"restore-file = {own_cluster.dir}/backup\n")
    own_cluster.local("start", "controller-1")
    wait_for("the restored group", 60, lambda: member.heartbeat() == 0)
    assert member.committed(topic) == 5


def test_a_stopping_broker_sends_waiting_members_elsewhere(own_cluster, own_kafka):
    first = Member(own_kafka, "g").lead_alone()
    joining = Member(own_kafka, "g", 2).begin_join()
    first.wait_for_members(2)
    own_cluster.local("term", "broker-2")
    assert joining().error_code == NOT_COORDINATOR


class Consumers:
    """Three of librdkafka, which commit after each poll."""

    def __init__(self, kafka, topic):
        self.seen, self.acknowledged, self.assignments, self.failures = set(), collections.defaultdict(int), [], []
        self.stopping = threading.Event()
        settings = kafka.librdkafka({"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False, "heartbeat.interval.ms": 300,
                                     "session.timeout.ms": 120000, "fetch.wait.max.ms": 100, "partition.assignment.strategy": "cooperative-sticky"})
        self.shares = [0] * 3  # only a consumer's own thread may ask it
        self.threads = [threading.Thread(target=self.consume, args=(i, confluent_kafka.Consumer(settings), topic), daemon=True) for i in range(3)]
        for thread in self.threads:
            thread.start()

    def consume(self, number, client, topic):
        client.subscribe([topic], on_assign=lambda *_: self.assignments.append(1), on_lost=lambda *_: self.failures.append("lost"))
        while not self.stopping.is_set():
            self.shares[number] = len(client.assignment())
            for message in client.consume(20, 0.1):
                if message.error():
                    continue
                if message.offset() < self.acknowledged[message.partition()]:
                    self.failures.append(f"offset {message.offset()} came again")
                self.seen.add(int(message.value()))
                while not self.stopping.is_set():
                    try:
                        client.commit(message, asynchronous=False)
                    except confluent_kafka.KafkaException:
                        continue
                    self.acknowledged[message.partition()] = message.offset() + 1
                    break
        client.close()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(patient(60))


def test_real_consumers_go_on_through_kills_of_the_controller_and_their_broker(own_cluster, own_kafka):
    topic, sent = own_kafka.create_topic(6), 0
    producer = confluent_kafka.Producer(own_kafka.librdkafka({"enable.idempotence": True}))
    consumers = Consumers(own_kafka, topic)
    try:
        wait_for("two partitions each", 60, lambda: consumers.shares == [2, 2, 2])
        coordinator, assignments = f"broker-{own_kafka.connect().call('FindCoordinator', key='g').node_id}", len(consumers.assignments)
        for victim in None, coordinator, None:
            for number in range(sent, sent + 300):
                producer.produce(topic, b"%d" % number, partition=number % 6)
            sent += 300
            wait_for("commits are under way", 60, lambda sent=sent: len(consumers.seen) > sent - 280)
            name = victim or own_cluster.active_controller()
            own_cluster.local("kill", name)
            wait_for(f"all is committed without {name}", 90, lambda sent=sent: sum(consumers.acknowledged.values()) == sent)
            own_cluster.local("start", name)
        assert (consumers.seen, consumers.failures, len(consumers.assignments)) == (set(range(sent)), [], assignments)
    finally:
        consumers.stop()
    for partition in range(6):
        producer.produce(topic, b"last", partition=partition)
    assert producer.flush(patient(30)) == 0
    other = KafkaConsumer(topic, **own_kafka.kafka_python(group_id="g", auto_offset_reset="earliest", consumer_timeout_ms=patient(60000)))
    assert [next(other).value for _ in range(6)] == [b"last"] * 6
    other.close()


def test_more_members_wait_than_a_broker_holds_calls_for(cluster):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with dev_kafka(cluster.bin) as kafka:
        leader = Member(kafka, "g").lead_alone(session=600000, rebalance=600000)
        members = [Member(kafka, "g", is_old=True) for _ in range(2100)]
        joins = [member.begin_join(session=600000) for member in members]
        leader.wait_for_members(2101)
        assert len(leader.begin_join()().members) == 2101
        assert {joined().generation_id for joined in joins} == {2}
        syncs = [member.begin_sync() for member in members]
        assert leader.begin_sync({member.id: member.id.encode() for member in members})().error_code == 0
        assert [bytes(synced().assignment).decode() for synced in syncs] == [member.id for member in members]


def test_weir_dev_reset_deletes_pages_of_groups_with_their_members(cluster):
    with dev_kafka(cluster.bin) as kafka:
        member, tool, topic = Member(kafka, "g").lead_alone(), Member(kafka, ""), kafka.create_topic()
        names = [f"tool-{i}" for i in range(1100)]
        for name in names:
            tool.group = name
            assert tool.commit(topic, 1) == 0
        assert sorted(listed(kafka)) == sorted(["g", *names])
        cluster.run("weir", "dev", "reset", env=kafka.env)
        assert (listed(kafka), member.heartbeat()) == ([], UNKNOWN_MEMBER)
