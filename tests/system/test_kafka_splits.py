"""A Kafka topic grows by splits, and each partition is then a chain of shards."""
import collections
import concurrent.futures
import contextlib
import itertools
import os
import shutil
import signal
import threading
import time
from pathlib import Path

import confluent_kafka
import kafka_programs
import pytest
from archive_restore import fetch_state, lose, restore, wait_safe
from archived import archived
from confluent_kafka import KafkaError as E
from harness import Cluster, attempt, patient, unique, wait_for
from harness.kafka_clients import Kafka, batches_in, record_batch
from harness.kafka_partition import EARLIEST, LATEST, LONG_MS, MAX_TIMESTAMP, Partition
from kafka_topic import Topic
from kinesis_api import Api

GROUPS = ["loops=2", "groups-per-dir=2"]
pytestmark = pytest.mark.cluster(kafka=True, controllers=1, settings=GROUPS)
SKIP = 1 << 40


@pytest.fixture(scope="module", autouse=True)
def fixed_leaders(cluster):
    cluster.run("weirctl", "balance", "off", "all")


def ctl(cluster, text):
    return cluster.run("weirctl", *text.split())


def open_shards(cluster, topic):
    return cluster.json("weirctl", "stream", "describe", topic)["kafka"]["partition_shards"]


def split(cluster, kafka, topic, index=0):
    """Returns the partition, at its new leader."""
    shards = open_shards(cluster, topic)
    wait_for("the split", 30, lambda: attempt(lambda: ctl(cluster, f"shard split {topic} {shards[index]}"), "not ACTIVE"))
    return Partition(kafka, kafka.wait_for_topic(topic, len(shards) + 1), index)


def lead_apart(cluster, topic, *shards):
    """The first at broker-1, the second at broker-2."""
    for broker, shard in enumerate(shards, 1):
        if cluster.shards(topic)[shard]["leader"] != f"broker-{broker}":
            ctl(cluster, f"leader move {topic} {shard} broker-{broker}")


def contents(partition, offset=0, **options):
    return {record.offset: record.value for record in partition.read(offset, **options)}


def new_producer(kafka):
    with kafka.connect() as connection:
        return wait_for("a producer ID", 60, lambda: (
            reply := connection.call("InitProducerId", transactional_id=None, transaction_timeout_ms=60_000)).error_code == 0 and reply.producer_id)


def batch_of(producer, sequence, epoch=0):
    return record_batch([b"%d of %d" % (sequence, producer)], producer=(producer, epoch, sequence))


def outcome(partition, batch):
    """Its offset, or the negative of its error."""
    result = partition.send(batch)()
    return -result.error_code or result.base_offset


def commit(kafka, group, topic, offsets):
    partitions = [{"partition_index": index, "committed_offset": offset, "committed_metadata": ""} for index, offset in offsets.items()]
    with kafka.connect() as connection:
        reply = connection.call("OffsetCommit", group_id=group, member_id="", generation_id_or_member_epoch=-1,
                                topics=[{"name": topic, "partitions": partitions}])
    assert {row.error_code for row in reply.topics[0].partitions} == {0}


# ---- single requests ----

@pytest.mark.main
def test_a_partition_goes_on_through_splits(cluster, kafka):
    p, values, epochs = Partition(kafka, topic := kafka.create_topic()), {}, []
    for times in (100, 300), (200, 900), (), (400, 500):  # the third shard stays empty
        p = split(cluster, kafka, topic) if epochs else p
        for at in times:
            assert p.produce(record_batch([b"%d" % at], created_ms=at)) == len(values)
            values[len(values)] = b"%d" % at
        epochs.append(p.connection.topic(topic).partitions[0].leader_epoch)
    assert open_shards(cluster, topic) == [5, 2, 4, 6] and len(set(epochs)) == 1  # as in Kafka
    assert contents(p) == contents(p, each=1) == values and contents(p, 3) == {3: b"900", 4: b"400", 5: b"500"}
    first = p.fetch(0, wait=LONG_MS, epoch=epochs[-1])
    assert (first.log_start_offset, first.high_watermark) == (0, 6)
    assert [next(batches_in(p.fetch(offset, wait=LONG_MS).records)).leader_epoch for offset in (0, 2, 4)] == epochs[:3]
    assert (p.fetch(0, epoch=epochs[0] + 1).error_code, p.fetch(7).error_code) == (E.UNKNOWN_LEADER_EPOCH, E.OFFSET_OUT_OF_RANGE)
    assert [p.find(at) for at in (EARLIEST, LATEST, 0, 150, 350, 901, MAX_TIMESTAMP)] == [
        (0, -1), (6, -1), (0, 100), (1, 300), (3, 900), (-1, -1), (3, 900)]
    assert p.epoch_end(epochs[0]) == (epochs[0], 6)
    assert [Partition(kafka, topic, index).produce([b"new"]) for index in (1, 2, 3)] == [0, 0, 0]


def test_only_a_new_leader_begins_a_new_epoch(cluster, kafka):
    p, ends = Partition(kafka, topic := kafka.create_topic()), {}
    for step in "stay", "move", "split", "move", "split", "split", "move":
        shard = open_shards(cluster, topic)[0]
        if step == "move":
            broker = int(cluster.shards(topic)[shard]["leader"][-1]) % 3 + 1
            ctl(cluster, f"leader move {topic} {shard} broker-{broker}")
            p = Partition(kafka, topic).find_leader(broker)
        elif step == "split":
            p = split(cluster, kafka, topic)
        offset = p.produce([b"x"])
        ends[next(batches_in(p.fetch(offset, wait=LONG_MS).records)).leader_epoch] = offset + 1
    assert list(ends.values()) == [1, 3, 6, 7]
    assert [p.epoch_end(epoch) for epoch in ends] == list(ends.items())
    assert p.fetch(0, epoch=min(ends)).error_code == E.FENCED_LEADER_EPOCH


@pytest.mark.main
def test_a_retry_is_recognized_across_splits(cluster, kafka):
    p = Partition(kafka, topic := kafka.create_topic())
    busy, silent, fenced, late = (new_producer(kafka) for _ in range(4))
    assert [outcome(p, batch) for batch in (batch_of(busy, 0), batch_of(busy, 1), batch_of(silent, 0), batch_of(fenced, 0, 1))] == [0, 1, 2, 3]
    split(cluster, kafka, topic)
    lead_apart(cluster, topic, 0, 1)
    p = Partition(kafka, topic).find_leader(2)
    assert [outcome(p, batch_of(busy, n)) for n in (3, 0, 2, 1, 2)] == [-E.OUT_OF_ORDER_SEQUENCE_NUMBER, 0, 4, 1, 4]
    p = split(cluster, kafka, topic)
    pipelined = [p.send(batch_of(busy, n)) for n in range(5)]
    assert [result().base_offset for result in pipelined] == [0, 1, 4, 5, 6]
    assert [outcome(p, batch_of(silent, n)) for n in (0, 2, 1)] == [2, -E.OUT_OF_ORDER_SEQUENCE_NUMBER, 7]
    assert outcome(p, batch_of(fenced, 1, 0)) == -E.INVALID_PRODUCER_EPOCH
    assert outcome(p, batch_of(late, 0)) == 8
    assert len(set(contents(p).values())) == 9


@pytest.mark.main
def test_a_producer_gets_no_error_from_a_split(kafka):
    p, producer, offsets = Partition(kafka, topic := kafka.create_topic()), new_producer(kafka), []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        growth = pool.submit(kafka.grow, topic, 8)
        while not growth.done():
            offsets += [result().base_offset for result in [p.send(batch_of(producer, len(offsets) + n)) for n in range(5)]]
        growth.result()
    assert offsets == list(range(len(offsets))) == list(contents(p))


@pytest.mark.cluster(kafka=True, controllers=1, controller_settings=["broker-timeout=20s"])
def test_a_slow_leader_keeps_its_partition_in_a_split(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    p = Partition(kafka, topic := kafka.create_topic())
    pid = cluster.pid(f"broker-{p.leader}")
    with kafka.connect(p.leader % 3 + 1) as other:
        os.kill(pid, signal.SIGSTOP)
        try:
            growth = other.send("CreatePartitions", topics=[{"name": topic, "count": 2, "assignments": None}], timeout_ms=30_000)
            time.sleep(0.3)
        finally:
            os.kill(pid, signal.SIGCONT)
        assert growth().results[0].error_code == 0
    assert kafka.leader_id(kafka.wait_for_topic(topic, 2)) == p.leader
    assert p.produce([b"x"]) == 0


@pytest.mark.main
def test_what_create_partitions_refuses(cluster, kafka):
    def grow(count, name=None, **more):
        wanted = [{"name": name or topic, "count": count, "assignments": more.pop("assignments", None)}]
        return kafka.connect().call("CreatePartitions", topics=wanted, timeout_ms=30_000, **more).results[0].error_code

    topic = kafka.create_topic(2)
    assert [grow(count) for count in (2, 1, -1, 10_001)] == [E.INVALID_PARTITIONS] * 4
    assert grow(3, "absent") == E.UNKNOWN_TOPIC_OR_PART
    assert grow(3, assignments=[{"broker_ids": [1, 2, 3]}]) == E.INVALID_REPLICA_ASSIGNMENT
    assert grow(3, validate_only=True) == 0 and open_shards(cluster, topic) == [0, 1]
    assert [grow(3), grow(11)] == [0, 0] and len(open_shards(cluster, topic)) == 11
    assert [Partition(kafka, topic, index).produce([b"x"]) for index in range(11)] == [0] * 11


def test_a_topic_grows_by_hundreds(kafka):
    Partition(kafka, topic := kafka.create_topic()).produce([b"first"])
    assert contents(Partition(kafka, kafka.grow(topic, 200))) == {0: b"first"}
    assert Partition(kafka, topic, 199).produce([b"last"]) == 0


def test_automatic_topics_have_the_configured_partitions(bin_dir):
    settings = ["kafka-auto-create=true", "kafka-default-partitions=3"]
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, kafka=True, settings=settings) as cluster, Kafka.of(cluster) as kafka:
        kafka.kcat("-P", "-t", "wished", stdin="hello\n")
        assert [len(open_shards(cluster, topic)) for topic in ("wished", kafka.create_topic(-1), kafka.create_topic(2))] == [3, 3, 2]


# ---- under load ----

class Load(contextlib.ExitStack):
    """An idempotent producer and a group of librdkafka, and with `kinesis` a writer with PutRecords."""

    def __init__(self, kafka, kinesis, topic):
        super().__init__()
        self.topic, self.kinesis, self.over = topic, kinesis, threading.Event()
        self.sent, self.errors, self.acknowledged, self.consumed, self.longest_s = set(), [], {}, [], 0
        quick = {"topic.metadata.refresh.interval.ms": 500}
        self.producer = confluent_kafka.Producer(kafka.librdkafka(quick | {"enable.idempotence": True, "sticky.partitioning.linger.ms": 0}))
        self.consumer = confluent_kafka.Consumer(kafka.librdkafka(quick | {
            "group.id": unique("group"), "auto.offset.reset": "earliest", "check.crcs": True, "heartbeat.interval.ms": 500}))
        self.callback(self.consumer.close)
        self.threads = [threading.Thread(target=target) for target in [self.produce] + [self.put_records] * bool(kinesis)]
        for thread in self.threads:
            thread.start()
        self.callback(self.stop)
        self.consumer.subscribe([topic])

    def on_delivery(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.partition(), message.offset()] = message.value()
            self.longest_s = max(self.longest_s, message.latency())

    def produce(self):
        for n in itertools.takewhile(lambda _: not self.over.wait(0.002), itertools.count()):
            self.sent.add(value := b"produced %d" % n)
            self.producer.produce(self.topic, value, on_delivery=self.on_delivery)
            self.producer.poll(0)
        self.producer.flush(patient(60))

    def put_records(self):
        for n in itertools.takewhile(lambda _: not self.over.wait(0.02), itertools.count()):
            values = [b"put %d %d" % (n, key) for key in range(10)]
            results = self.kinesis.put_records(StreamName=self.topic, Records=[{"PartitionKey": value.decode(), "Data": value} for value in values])
            self.sent.update(value for value, result in zip(values, results["Records"]) if "SequenceNumber" in result)

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def wait(self, what, condition):
        def has_come():
            self.consumed += [((m.partition(), m.offset()), m.value()) for m in self.consumer.consume(10_000, 0.05) if not m.error()]
            return condition()
        wait_for(what, 90, has_come)

    def wait_for_partitions(self, count):
        """Until the group gets new records of the producer from so many."""
        start = len(self.consumed)
        self.wait(f"{count} partitions are in use", lambda: len({
            partition for (partition, _), value in self.consumed[start:] if value.startswith(b"produced")}) == count)

    def check(self, kafka, count):
        self.stop()
        log = {(index, offset): value for index in range(count) for offset, value in contents(Partition(kafka, self.topic, index)).items()}
        assert not self.errors and sorted(log.values()) == sorted(self.sent) and self.acknowledged.items() <= log.items()
        lengths = collections.Counter(index for index, _ in log)
        assert list(log) == [(index, offset) for index in range(count) for offset in range(lengths[index])]
        for index in range(count):
            numbers = [int(value.split()[1]) for place, value in log.items() if place[0] == index and value.startswith(b"produced")]
            assert numbers == sorted(numbers)
        self.wait("the group has all", lambda: len(dict(self.consumed)) >= len(log))
        assert dict(self.consumed) == log


@pytest.mark.parametrize("encrypted", [False, True])
def test_a_topic_grows_under_load_in_all_three_ways(cluster, kafka, admin, encrypted):
    def when_active(call, **arguments):
        wait_for("the stream is active", 30, lambda: admin.kinesis.describe_stream_summary(StreamName=topic)[
            "StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE")
        call(StreamName=topic, **arguments)

    topic = kafka.create_topic(2)
    if encrypted:
        when_active(admin.kinesis.start_stream_encryption, EncryptionType="KMS", KeyId="alias/aws/kinesis")
    with Load(kafka, admin.kinesis, topic) as load:
        load.wait_for_partitions(2)
        load.longest_s = 0
        when_active(admin.kinesis.split_shard, ShardToSplit="shardId-000000000001", NewStartingHashKey=str(7 << 125))
        load.wait_for_partitions(3)
        when_active(admin.kinesis.update_shard_count, TargetShardCount=5, ScalingType="UNIFORM_SCALING")
        load.wait_for_partitions(5)
        print(f"the slowest record of three splits took {load.longest_s:.3f} s")
        kafka.grow(topic, 12)
        load.wait_for_partitions(12)
        load.check(kafka, 12)
    assert sorted(cluster.run("weir", "get", topic, "--quiet").stdout.encode().splitlines()) == sorted(load.sent)
    assert sorted(record["Data"] for records in Api(cluster).read_family(topic).values() for record in records) == sorted(load.sent)


def test_a_topic_grows_while_servers_crash(bin_dir):
    with Cluster(bin_dir, deliveries=0, analysts=0, kafka=True) as cluster, Kafka.of(cluster) as kafka:
        topic = kafka.create_topic(2)
        with Load(kafka, None, topic) as load:
            load.wait_for_partitions(2)
            for count, victim in (5, "broker-2"), (9, cluster.active_controller()), (14, "broker-3"):
                with kafka.connect() as connection:
                    connection.send("CreatePartitions", topics=[{"name": topic, "count": count, "assignments": None}], timeout_ms=30_000)
                    wait_for("the splits begin", 30, lambda count=count: (
                        stream := cluster.json("weirctl", "stream", "describe", topic))["state"] == "UPDATING"
                        or len(stream["kafka"]["partition_shards"]) == count)
                cluster.local("kill", victim)
                load.wait_for_partitions(count)
                cluster.local("start", victim)
                cluster.wait_in_sync(topic)
            load.check(kafka, 14)


@pytest.mark.parametrize("client", ["java", "franz_go", "kafkajs"])
def test_other_clients_write_and_read_across_a_split(cluster, kafka, client):
    def got(member):
        return [(int(record[1]), record[3]) for record in session.of(member, "got") if record[0] == "0"]

    topic, wanted = kafka.create_topic(), []
    with kafka_programs.Session(kafka, getattr(kafka_programs, client)()) as session:
        session.do("join", "early", topic, unique("group"))
        for n in range(3):
            p = split(cluster, kafka, topic) if n else Partition(kafka, topic)
            wanted.append((p.produce([b"v%d" % n]), f"v{n}"))
            session.wait("the member follows", lambda: got("early") == wanted)
        session.do("write", topic, "none", *(word for n in range(30) for word in (f"k{n}", "spread")))
        session.do("join", "late", topic, unique("group"))
        session.wait("a new group has all", lambda: len(session.of("late", "got")) >= 33)
        assert got("late")[:3] == wanted and {record[0] for record in session.of("late", "got")} == {"0", "1", "2"}

        sent = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            splits = pool.submit(lambda: [split(cluster, kafka, topic, n % 3) for n in range(12)])
            while not splits.done():
                sent += (values := [f"during{len(sent) + n}" for n in range(2000)])
                session.do("write", topic, "none", *(word for value in values for word in (value, value)))
            splits.result()
    assert sorted(value for value in cluster.run("weir", "get", topic, "--quiet").stdout.split() if value.startswith("during")) == sorted(sent)


# ---- what goes by partitions ----

def test_a_group_is_behind_in_closed_shards(cluster, kafka):
    def lags():
        return [(row["partition"], row["lag_records"]) for row in cluster.json("weirctl", "app", "describe", group, "--kafka")["leases"]]

    def reset(*place):
        cluster.run("weirctl", "app", "reset", group, "--kafka", *place, "--yes")
        return kafka.connect().call("OffsetFetch", group_id=group, topics=[{"name": topic, "partition_indexes": [0]}]).topics[0].partitions[0].committed_offset

    group, p = unique("group"), Partition(kafka, topic := kafka.create_topic())
    p.produce([b"a", b"b", b"c"])
    commit(kafka, group, topic, {0: 1})
    split(cluster, kafka, topic).produce([b"d", b"e"])
    commit(kafka, group, topic, {1: 0})
    assert lags() == [(0, 4), (1, 0)]
    wait_for("the controllers agree", 30, lambda: [
        row["records_behind"] for row in cluster.json("weirctl", "app", "list", "--kafka")["applications"] if row["application"] == group] == [4])
    numbers = cluster.run("weir", "get", topic, "--quiet", "--format", r"%s\n").stdout.split()
    assert [reset("--from", *place) for place in (["latest"], ["earliest"], [numbers[4]], [numbers[2]], ["1h"])] == [5, 0, 4, 2, 0]
    assert reset("--partition", "0", "--from", "offset", "2") == 2
    split(cluster, kafka, topic)
    cluster.run("weirctl", "app", "undo", group, "--kafka", "--yes")
    assert lags()[0] == (0, 5)


def test_records_are_deleted_along_the_chain(cluster, kafka):
    def delete(offset):
        wanted = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
        return p.connection.call("DeleteRecords", topics=wanted, timeout_ms=20_000).topics[0].partitions[0].low_watermark

    p = Partition(kafka, topic := kafka.create_topic())
    for link in range(3):
        p = split(cluster, kafka, topic) if link else p
        p.produce([b"%d" % n for n in range(3 * link, 3 * link + 3)])
    for first in 1, 3, 5, 7, 9:
        assert delete(first) == p.find(EARLIEST)[0] == first and list(contents(p, first)) == list(range(first, 9))
        assert {p.fetch(offset, wait=LONG_MS).error_code for offset in range(first)} == {E.OFFSET_OUT_OF_RANGE}
        assert cluster.run("weir", "get", topic, "--quiet").stdout.split() == [str(n) for n in range(first, 9)]


def test_a_partition_begins_with_its_child_when_the_parent_has_expired(cluster, kafka):
    p = Partition(kafka, topic := kafka.create_topic(1, {"retention.bytes": 1 << 20}))
    producer = new_producer(kafka)
    p.produce(batch_of(producer, 0))
    p = split(cluster, kafka, topic)

    def is_gone():
        p.produce([bytes(500_000)])
        return p.fetch(0, wait=LONG_MS).error_code == E.OFFSET_OUT_OF_RANGE
    wait_for("the parent expires", 120, is_gone)
    first = p.find(EARLIEST)[0]
    assert first >= 1 and p.fetch(first, wait=LONG_MS).error_code == 0
    wait_for("the parent is deleted, and the first epoch begins with the child", 120, lambda: p.epoch_end(0) == (0, 1))
    assert outcome(p, batch_of(producer, 1)) == p.find(LATEST)[0] - 1


# ---- archives, restores and upgrades ----

def test_closed_shards_are_read_from_the_archive_and_come_back_from_it(bin_dir):
    with archived(bin_dir, kafka=True, settings=GROUPS, keep="24h") as archive, Kafka.of(archive.cluster) as kafka:
        cluster, records = archive.cluster, archive.create("old", key="alias/aws/kinesis")
        wait_for("the switch", 30, lambda: attempt(lambda: ctl(cluster, "stream kafka old on"), "not ACTIVE"))
        records.put(1000)
        split(cluster, kafka, "old")
        records.put(1000)
        records.wait_dropped()
        p = Partition(kafka, "old")
        before = contents(p)
        assert list(before) == list(range(len(before))) and len(before) + len(contents(Partition(kafka, "old", 1))) == 2000
        assert [p.find(at)[0] for at in (EARLIEST, 1)] == [0, 0]
        records.check()

        p = split(cluster, kafka, "old")  # its new shard has no record when it is restored
        now = time.time()
        archive.wait("all is archived", lambda: time.time() - archive.status()["lag_ms"] / 1000 > now + 1)
        ctl(cluster, "stream delete old")
        ctl(cluster, "archive undo old")
        p = Partition(kafka, kafka.wait_for_topic("old", 3))
        offset = p.produce([b"restored"])
        assert offset >= SKIP and p.find(EARLIEST)[0] == 0 and contents(p) == before | {offset: b"restored"}


def test_a_whole_cluster_comes_back_with_its_partitions(bin_dir):
    with archived(bin_dir, kafka=True, keep="24h") as archive, Kafka.of(archive.cluster) as kafka:
        cluster, names = archive.cluster, [Topic(archive, kafka, is_archived=kept).name for kept in (True, False)]
        for name in names:
            Partition(kafka, name).produce([b"parent"])
            split(cluster, kafka, name).produce([b"child"])
        wait_safe(archive)
        cluster.local("kill", "archivist-1")
        lost = [Partition(kafka, name).produce([b"lost"]) for name in names]
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        kafka = kafka.enter_context(Kafka.of(cluster))
        for name, highest, kept in zip(names, lost, ({0: b"parent", 1: b"child"}, {})):
            p = Partition(kafka, kafka.wait_for_topic(name, 2))
            offset = p.produce([b"new"])
            assert offset > highest and contents(p, p.find(EARLIEST)[0]) == kept | {offset: b"new"}
            assert split(cluster, kafka, name).produce([b"next"]) == offset + 1


def test_consumers_deliveries_and_sql_follow_a_split(bin_dir, tmp_path):
    with archived(bin_dir, kafka=True, deliveries=1, analysts=1) as archive, Kafka.of(archive.cluster) as kafka:
        topic = Topic(archive, kafka)
        for turn in range(3):
            if turn:
                split(archive.cluster, kafka, topic.name)
            topic.written.append(("key", f'{{"n":{turn}}}'))
            kafka.kcat("-P", "-t", topic.name, "-p", "0", "-K", " ", stdin=" ".join(topic.written[-1]) + "\n")
        assert topic.read_by_consumer() == topic.written
        topic.check_delivery_and_sql(tmp_path)


def test_a_backup_from_before_the_splits(own_cluster, own_kafka):
    cluster, kafka = own_cluster, own_kafka
    producer, p = new_producer(kafka), Partition(kafka, topic := kafka.create_topic())
    p.produce(batch_of(producer, 0))
    ctl(cluster, f"controller backup --out {cluster.dir}/backup")
    Partition(kafka, kafka.grow(topic, 4)).produce(batch_of(producer, 1))
    shards = open_shards(cluster, topic)
    kafka.create_topic(name="later")
    Partition(kafka, "later").produce([b"after the brokers' copy"])

    cluster.local("kill", "controller-1")
    shutil.rmtree(Path(cluster.dir, "controller-1", "data"))
    with Path(cluster.dir, "controller-1", "config").open("a", encoding="utf-8") as config:
        config.write(f"restore-file = {cluster.dir}/backup\n")
    cluster.local("start", "controller-1")
    wait_for("the brokers' copy is taken", 90, lambda: cluster.run("weirctl", "stream", "describe", "later", check=False).returncode == 0)
    wait_for("it has its partitions", 60, lambda: open_shards(cluster, topic) == shards)
    p = Partition(kafka, kafka.wait_for_topic(topic, 4))
    assert [wait_for("the batch", 30, lambda n=n: (result := p.send(batch_of(producer, n))()).error_code == 0 and result).base_offset
            for n in range(3)] == [0, 1, 2]
    assert list(contents(Partition(kafka, kafka.grow(topic, 8)))) == [0, 1, 2]
