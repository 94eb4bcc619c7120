"""Kafka's readers: Fetch, ListOffsets and OffsetForLeaderEpoch, and LOCATE for tools."""
import contextlib
import hashlib
import os
import pathlib
import re
import shutil
import signal
import time
import uuid

import confluent_kafka
import kafka as kafka_python
import pytest
from archived import archived, offset_of
from confluent_kafka import KafkaError as E
from harness import attempt, policy, unique, wait_for
from harness.kafka_clients import CODECS, Kafka, record_batch, records_in
from harness.kafka_partition import EARLIEST, LATEST, LONG_MS, MAX_TIMESTAMP, MIB, Partition, fetch, offsets_in, results, start_fetch
from kafka.record import MemoryRecords
from kafka.record.default_records import DefaultRecordBatchBuilder
from wire import Wire, field

GROUPS = ["loops=2", "groups-per-dir=2"]
pytestmark = pytest.mark.cluster(kafka=True, controllers=1, settings=GROUPS)

KIB = 1 << 10


@pytest.fixture(scope="module", autouse=True)
def fixed_leaders(cluster):
    cluster.run("weirctl", "balance", "off", "all")


def numbered(count, first=0):
    return [b"%d" % n for n in range(first, first + count)]


def timed_batch(times, codec="none"):
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), False, -1, -1, -1, 1 << 30)
    for delta, at in enumerate(times):
        builder.append(delta, at, None, b"x" * 200, [])
    return bytes(builder.build())


def aggregate(*records):
    """A KPL record of (key, data)."""
    message = b"".join(field(1, key) for key, _ in records) + b"".join(field(3, field(1, n) + field(3, data)) for n, (_, data) in enumerate(records))
    return b"\xf3\x89\x9a\xc2" + message + hashlib.md5(message).digest()


def lead_at(cluster, kafka, topic, broker=1):
    """All its partitions, on one connection."""
    for number, shard in enumerate(cluster.shards(topic)):
        if shard["leader"] != f"broker-{broker}":
            cluster.run("weirctl", "leader", "move", topic, str(number), f"broker-{broker}")
    connection = kafka.connect(broker)
    partitions = [Partition(kafka, topic, index, connection) for index in range(len(cluster.shards(topic)))]
    wait_for("it leads them", 30, lambda: all(partition.list(LATEST).error_code == 0 for partition in partitions))
    return partitions


class Readers(contextlib.ExitStack):
    """librdkafka and kafka-python, each on partition 0 from its start."""

    def __init__(self, kafka, topic):
        super().__init__()
        self.first = confluent_kafka.Consumer(kafka.librdkafka({"group.id": "none", "enable.auto.commit": False, "check.crcs": True,
                                                                "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100}))
        self.first.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        self.second = kafka_python.KafkaConsumer(**kafka.kafka_python(auto_offset_reset="earliest", enable_auto_commit=False, fetch_max_wait_ms=100))
        self.second.assign([kafka_python.TopicPartition(topic, 0)])
        self.callback(self.first.close)
        self.callback(self.second.close)
        self.got = [], []

    def wait_for(self, wanted):
        """Until both have exactly these (offset, value)."""
        def have_enough():
            self.got[0].extend((message.offset(), message.value()) for message in self.first.consume(10_000, 0.1) if not message.error())
            self.got[1].extend((record.offset, record.value) for records in self.second.poll(100, 10_000).values() for record in records)
            return all(len(got) >= len(wanted) for got in self.got)
        wait_for(f"{len(wanted)} records", 90, have_enough)
        assert self.got == (wanted, wanted)


def switch(cluster, kafka, stream, state="on"):
    cluster.run("weirctl", "stream", "kafka", stream, state, *(["--yes"] if state == "off" else []))
    return kafka.wait_for_topic(stream) if state == "on" else stream


# ---- what readers get ----

@pytest.mark.main
def test_other_records_are_converted(cluster, admin, kafka):
    p = Partition(kafka, kafka.create_topic())
    p.produce([aggregate((b"a", b"stays"), (b"b", b"whole"))])
    admin.kinesis.put_records(StreamName=p.topic, Records=[
        {"PartitionKey": "größe", "Data": b"plain"}, {"PartitionKey": "k", "Data": b""},
        {"PartitionKey": "k", "Data": aggregate((b"one", b"1"), (b"two", b""), (b"three", b"3"))}])
    cluster.run("weir", "put", p.topic, "--key", "n", "--aggregate", "--compression", "zstd", stdin="".join(f"{n:0100}\n" for n in range(500)))
    wanted = [(None, aggregate((b"a", b"stays"), (b"b", b"whole"))), ("größe".encode(), b"plain"), (b"k", b""), (b"one", b"1"), (b"two", b""),
              (b"three", b"3"), *((b"n", b"%0100d" % n) for n in range(500))]
    found = p.read()
    assert [(r.offset, r.key, r.value, r.headers) for r in found] == [(n, *record, []) for n, record in enumerate(wanted)]
    start = admin.kinesis.get_shard_iterator(StreamName=p.topic, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    arrival = admin.kinesis.get_records(ShardIterator=start["ShardIterator"], Limit=2)["Records"][1]["ApproximateArrivalTimestamp"]
    assert (found[1].timestamp, found[1].timestamp_type) == (round(arrival.timestamp() * 1000), 0)
    assert offsets_in(p.fetch(4, each=1))[0] == 4
    assert p.find(found[-1].timestamp) == next((r.offset, r.timestamp) for r in found if r.timestamp >= found[-1].timestamp)
    with Readers(kafka, p.topic) as readers:
        readers.wait_for([(r.offset, r.value) for r in found])


def test_records_of_an_aggregate_that_belong_elsewhere_have_no_offset(admin, kafka):
    p = Partition(kafka, kafka.create_topic(2))
    here, there = ([key for key in numbered(20) if (hashlib.md5(key).digest()[0] < 128) == is_here] for is_here in (True, False))
    for keys in there[:2], [here[0], there[0], here[1]], there[:1], here[2:3]:
        admin.kinesis.put_record(StreamName=p.topic, PartitionKey="k", ExplicitHashKey="0", Data=aggregate(*((key, b"v") for key in keys)))
    assert [(r.offset, r.key) for r in p.read(each=1)] == list(enumerate(here[:3]))
    assert [r.key for r in p.read(2)] == here[2:3]


def test_an_aggregate_that_grows_is_returned_in_parts(admin, kafka):
    p, key = Partition(kafka, kafka.create_topic()), b"k" * 250
    message = field(1, key) + field(3, field(1, 0) + field(3, b"v")) * 20_000
    admin.kinesis.put_record(StreamName=p.topic, PartitionKey="k", Data=b"\xf3\x89\x9a\xc2" + message + hashlib.md5(message).digest())
    assert len(p.fetch(0, each=1).records) <= MIB
    assert [(r.offset, r.key) for r in p.read()] == [(n, key) for n in range(20_000)]


@pytest.mark.main
def test_a_batch_goes_out_as_it_came(kafka):
    p = Partition(kafka, kafka.create_topic())
    batches = [record_batch([b"%d" % n * 300 for n in range(20)], codec) for codec in CODECS]
    for batch in batches:
        p.produce(batch)
    epoch = p.list(LATEST).leader_epoch.to_bytes(4, "big")
    for version in 4, 12:
        assert bytes(p.fetch(0, version=version).records) == b"".join(
            (20 * n).to_bytes(8, "big") + batch[8:12] + epoch + batch[16:] for n, batch in enumerate(batches))


def test_append_times(admin, kafka):
    p, before = Partition(kafka, kafka.create_topic(settings={"message.timestamp.type": "LogAppendTime"})), int(time.time() * 1000) - 60_000
    p.produce(timed_batch([5, 7], "gzip"))
    admin.kinesis.put_record(StreamName=p.topic, PartitionKey="k", Data=b"native")
    found = p.read()
    assert [(r.timestamp_type, r.timestamp > before) for r in found] == [(1, True)] * 3
    assert p.find(8) == (0, found[0].timestamp)


# ---- limits and waits ----

@pytest.mark.main
def test_room_goes_to_partitions_in_their_order(cluster, kafka):
    partitions, size = lead_at(cluster, kafka, kafka.create_topic(6)), len(record_batch([b"x" * 1000]))
    for p in partitions * 3:
        p.produce([b"x" * 1000])

    def counts(order, **options):
        return [len(offsets_in(result)) for result in fetch(p.connection, *(p.at(0) for p in order), **options)]
    for first in range(6):
        order = partitions[first:] + partitions[:first]
        assert counts(order, most=7 * size) == [3, 3, 1, 0, 0, 0]
        assert counts(order, most=5 * size, each=2 * size) == [2, 2, 1, 0, 0, 0]
        assert counts(order, most=1) == counts(order, each=0) == [1, 0, 0, 0, 0, 0]
    assert [len(offsets_in(r)) for r in fetch(p.connection, partitions[0].at(3), partitions[1].at(0), partitions[2].at(0), each=1)] == [0, 1, 0]


@pytest.mark.main
def test_min_bytes_counts_all_partitions(cluster, kafka):
    partitions = lead_at(cluster, kafka, kafka.create_topic(6))
    waiting = start_fetch(kafka.connect(1), *(p.at(0) for p in partitions), wait=LONG_MS, least=6000)
    for p in partitions:
        p.produce([b"x" * 1000])
    assert [(offsets_in(result), result.high_watermark) for result in results(waiting())] == [([0], 1)] * 6
    assert offsets_in(p.fetch(0, wait=200, least=6000)) == [0]
    p.produce([b"x" * 1000])
    assert offsets_in(p.fetch(0, wait=LONG_MS, least=1500, each=1500)) == [0]


def test_one_of_hundreds_wakes_a_fetch(cluster, kafka):
    topic, connection = kafka.create_topic(300), kafka.connect(1)
    led = [p.partition_index for p in connection.topic(topic).partitions if p.leader_id == 1]
    wait_for("all are open", 60, lambda: not any(r.error_code for r in fetch(connection, *((topic, index, 0) for index in led))))
    for count, index in enumerate(led[::20]):
        waiting = start_fetch(connection, *((topic, i, int(i in led[::20][:count])) for i in led), wait=LONG_MS)
        Partition(kafka, topic, index).produce([b"now"])
        assert [r.partition_index for r in results(waiting()) if offsets_in(r)] == [index]
    start_fetch(connection, *((topic, index, 0) for index in led[1:20]), wait=LONG_MS)
    connection.socket.close()
    cluster.run("weirctl", "stream", "delete", topic, "--yes")


@pytest.mark.main
def test_errors(cluster, kafka):
    p = Partition(kafka, kafka.create_topic())
    p.produce(numbered(3))
    epoch, plain = p.list(LATEST).leader_epoch, unique("plain")
    cluster.create(plain, 1)
    asked = fetch(p.connection, p.at(4), p.at(-1), (p.topic, 1, 0), ("missing", 0, 0), (plain, 0, 0), p.at(3), wait=LONG_MS)
    assert [(r.error_code, r.high_watermark) for r in asked] == [(E.OFFSET_OUT_OF_RANGE, -1)] * 2 + [(E.UNKNOWN_TOPIC_OR_PART, -1)] * 3 + [(0, 3)]
    for wrong, error in (epoch - 1, E.FENCED_LEADER_EPOCH), (epoch + 1, E.UNKNOWN_LEADER_EPOCH):
        assert p.fetch(0, epoch=wrong, wait=LONG_MS).error_code == p.list(LATEST, epoch=wrong).error_code == error
    follower = Partition(kafka, p.topic, connection=kafka.connect(p.leader % 3 + 1))
    assert follower.fetch(0, wait=LONG_MS).error_code == follower.list(EARLIEST).error_code == E.NOT_LEADER_FOR_PARTITION
    assert start_fetch(p.connection, p.at(0), session_id=7, session_epoch=1)().error_code == E.FETCH_SESSION_ID_NOT_FOUND
    assert start_fetch(p.connection, p.at(0), session_id=0, session_epoch=0)().session_id == 0
    assert p.list(MAX_TIMESTAMP, 6).error_code == p.list(-4).error_code == E.UNSUPPORTED_VERSION
    twice = [{"name": p.topic, "partitions": [{"partition_index": 0, "timestamp": LATEST}] * 2}]
    assert [r.error_code for r in p.connection.call("ListOffsets", replica_id=-1, topics=twice).topics[0].partitions] == [E.INVALID_REQUEST] * 2
    assert [p.epoch_end(e) for e in (epoch, epoch + 1, -1)] == [(epoch, 3), (-1, -1), (-1, -1)]


def test_only_the_streams_own_limit_holds_and_reads_are_counted(cluster, kafka):
    p = Partition(kafka, kafka.create_topic())
    for _ in range(8):
        p.produce([b"x" * 100_000] * 9)
    responses = [start_fetch(p.connection, p.at(0), wait=LONG_MS, each=8 * MIB, most=8 * MIB)() for _ in range(2)]
    assert [response.throttle_time_ms for response in responses] == [0, 0]
    sent = sum(len(record.value) for response in responses for record in records_in(results(response)[0].records))

    def read_bytes():
        rows = attempt(lambda: cluster.json("weirctl", "usage", "--from", "1d")["rows"]) or []
        return sum(row.get("read_bytes", 0) for row in rows if row["name"] == p.topic)
    wait_for("usage", 60, lambda: read_bytes() == sent > 0)
    cluster.run("weirctl", "stream", "limits", p.topic, "--read-bytes", "300KiB")
    response = wait_for("the limit", 30, lambda: (r := start_fetch(p.connection, p.at(0), wait=LONG_MS)()).throttle_time_ms and r)
    assert offsets_in(results(response)[0]) == list(range(9))


# ---- seeks ----

@pytest.mark.main
def test_seeks_by_create_time(kafka):
    p = Partition(kafka, kafka.create_topic())
    assert [p.find(at) for at in (EARLIEST, LATEST, MAX_TIMESTAMP, 0)] == [(0, -1), (0, -1), (-1, -1), (-1, -1)]
    times = [[30, 10, 50], [20, 40], [45, 70, 60, 70], [5], [80, 90, 90]]
    for codec, batch in zip(CODECS, times):
        p.produce(timed_batch(batch, codec))
    times = sum(times, [])
    for at in 0, 10, 31, 50, 51, 70, 71, 81, 90, 91:
        assert p.find(at) == next(((n, time) for n, time in enumerate(times) if time >= at), (-1, -1))
    p.produce(timed_batch([1]))
    assert p.find(MAX_TIMESTAMP) == (11, 90)


def test_tools_translate_offsets_times_and_sequence_numbers(cluster, admin, kafka):
    p, plain = Partition(kafka, kafka.create_topic()), unique("plain")
    cluster.create(plain, 1)
    p.produce(timed_batch([100, 200]))
    time.sleep(0.01)
    number = admin.kinesis.put_record(StreamName=p.topic, PartitionKey="k", Data=aggregate((b"a", b"0"), (b"b", b"1")))["SequenceNumber"]
    arrival = p.read(2)[0].timestamp
    port = re.search(r"^listen-port = (\d+)$", pathlib.Path(cluster.dir, f"broker-{p.leader}", "config").read_text(), re.M)[1]
    cluster_id = uuid.UUID(re.search("uuid=(.*)", pathlib.Path(cluster.dir, "cluster").read_text())[1]).bytes

    def locate(by, value=0, sub_sequence=0, stream=p.topic):
        """(found, ordinal, offset, sub_sequence)"""
        shard = cluster.json("weirctl", "stream", "describe", stream)["id"] << 32
        by = ("FIRST", "NEXT", "ORDINAL", "OFFSET", "ARRIVAL", "CREATED").index(by)
        with contextlib.closing(Wire(int(port), cluster.env, cluster=cluster_id)) as wire:
            status, body = wire.call(1420, field(1, shard) + field(2, by) + field(3, value) + field(4, sub_sequence))
        numbers = [sum((byte & 127) << 7 * n for n, byte in enumerate(one)) for one in re.findall(rb"[\x80-\xff]*[\0-\x7f]", body)]
        return tuple(dict(zip(numbers[::2], numbers[1::2])).get(n << 3, 0) for n in (1, 2, 3, 4)) if status == "OK" else status
    at = offset_of(number)
    assert [locate("FIRST")[1], locate("NEXT"), locate("ORDINAL", 4)] == [0, (0, 4, at + 1, 0), (0, 4, at + 1, 0)]
    assert locate("ORDINAL", 3) == locate("OFFSET", at, 1) == (1, 3, at, 1)
    assert locate("OFFSET", at) == locate("ARRIVAL", arrival) == locate("CREATED", 201) == (1, 2, at, 0)
    assert locate("OFFSET", 0) == locate("ARRIVAL", 0) == (1, 0, at - 2, 0)
    assert locate("ARRIVAL", arrival + 1) == locate("OFFSET", at, 2) == locate("NEXT")
    assert locate("FIRST", stream=plain) == "UNSUPPORTED"


# ---- where a topic begins ----

@pytest.mark.main
def test_a_topic_begins_at_the_switch(cluster, kafka):
    stream = unique("switched")
    cluster.create(stream, 1)
    cluster.run("weir", "put", stream, stdin="before\n")
    p = Partition(kafka, switch(cluster, kafka, stream))
    assert [p.find(at) for at in (EARLIEST, LATEST, 0)] == [(0, -1), (0, -1), (-1, -1)]
    p.produce(timed_batch([900, 901]))
    assert [(r.offset, r.timestamp) for r in p.read()] == [(0, 900), (1, 901)]
    switch(cluster, kafka, stream, "off")
    wait_for("the topic is gone", 30, lambda: p.fetch(0).error_code == E.UNKNOWN_TOPIC_OR_PART)
    cluster.run("weir", "put", stream, stdin="between\n")
    p = Partition(kafka, switch(cluster, kafka, stream))
    assert (p.fetch(3).log_start_offset, p.produce(timed_batch([5, 7, 6]))) == (3, 3)
    assert [p.find(at) for at in (EARLIEST, 0, 6, 8, MAX_TIMESTAMP)] == [(3, -1), (3, 5), (4, 7), (-1, -1), (4, 7)]
    assert [p.fetch(offset).error_code for offset in (0, 2, 3)] == [E.OFFSET_OUT_OF_RANGE] * 2 + [0]
    assert p.epoch_end(1) == (1, 3)


def test_trimming(cluster, kafka):
    p = Partition(kafka, kafka.create_topic())
    cluster.run("weirctl", "stream", "retention-size", p.topic, "1MiB")
    p.produce(timed_batch([9000]))
    for n in range(1, 100):
        p.produce(record_batch([os.urandom(32 * KIB)], created_ms=n))
    wait_for("old records are gone", 60, lambda: p.fetch(100).log_start_offset > 50)
    time.sleep(3)  # nothing shows that the last trim has been made
    first = p.find(EARLIEST)[0]
    assert (p.fetch(first - 1).error_code, p.fetch(first).log_start_offset) == (E.OFFSET_OUT_OF_RANGE, first)
    assert [p.find(at) for at in (0, 95, 100, MAX_TIMESTAMP)] == [(first, first), (95, 95), (-1, -1), (99, 99)]
    with Readers(kafka, p.topic) as readers:
        readers.wait_for([(r.offset, r.value) for r in p.read(first)])


# ---- permissions ----

def test_a_waiting_fetch_is_decided_again(admin, kafka):
    p, user = Partition(kafka, kafka.create_topic()), admin.user(policy("kinesis:*"))
    clients = kafka.as_user(user)
    probe = Partition(clients, p.topic)
    waiting = start_fetch(clients.connect(p.leader), p.at(0), wait=LONG_MS)
    admin.iam.put_user_policy(UserName=user.name, PolicyName="no", PolicyDocument=policy("kinesis:GetRecords", effect="Deny"))
    wait_for("the denial", 30, lambda: probe.fetch(0).error_code == E.TOPIC_AUTHORIZATION_FAILED)
    p.produce([b"secret"])
    (result,) = results(waiting())
    assert (result.error_code, bytes(result.records)) == (E.TOPIC_AUTHORIZATION_FAILED, b"")


def test_records_need_the_key_that_they_were_written_under(cluster, admin, kafka):
    old, new = (admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    (p,), (other,) = (lead_at(cluster, kafka, kafka.create_topic()) for _ in range(2))
    other.produce([b"other"])
    for key in old, new:
        admin.kinesis.start_stream_encryption(StreamName=p.topic, EncryptionType="KMS", KeyId=key)
        wait_for("it is active", 30, lambda: admin.kinesis.describe_stream_summary(StreamName=p.topic)["StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE")
        p.produce([key.encode()])
    assert [r.value.decode() for r in p.read()] == [old, new]
    newcomer = Partition(kafka.as_user(admin.user(policy("kinesis:*"), policy("kms:*", new))), p.topic)
    assert (newcomer.fetch(0).error_code, offsets_in(newcomer.fetch(1))) == (E.TOPIC_AUTHORIZATION_FAILED, [1])
    admin.kms.disable_key(KeyId=old)
    wait_for("the key is disabled", 60, lambda: p.fetch(0).error_code == E.KAFKA_STORAGE_ERROR)
    failed, served = fetch(p.connection, p.at(0), other.at(0), wait=LONG_MS)
    assert (failed.error_code, offsets_in(served), offsets_in(p.fetch(1)), p.find(EARLIEST)[0]) == (E.KAFKA_STORAGE_ERROR, [0], [1], 0)
    assert p.fetch(0, version=5).error_code == E.NOT_LEADER_FOR_PARTITION


# ---- faults ----

@pytest.mark.cluster(kafka=True, controllers=1, settings=[*GROUPS, "segment-bytes=1MiB"])
def test_failovers(own_cluster):
    own_cluster.run("weirctl", "balance", "off", "all")
    with Kafka.of(own_cluster) as kafka:
        p, ends, wanted = Partition(kafka, kafka.create_topic()), {}, []
        with Readers(kafka, p.topic) as readers:
            for how in "kill", "term", "kill":
                for _ in range(30):
                    values = [os.urandom(5 * KIB) for _ in range(10)]
                    wanted += enumerate(values, p.produce(values))
                ends[p.list(LATEST).leader_epoch] = len(wanted)
                readers.wait_for(wanted)
                old = p.leader
                own_cluster.local(how, f"broker-{old}")
                p.find_leader(asked=old % 3 + 1)
                own_cluster.local("start", f"broker-{old}")
                own_cluster.wait_in_sync(p.topic)
                p.find_leader(asked=old % 3 + 1)
            wanted.append((p.produce([b"last"]), b"last"))
            readers.wait_for(list(enumerate(value for _, value in wanted)))
        assert [(r.offset, r.value) for r in p.read(each=200 * KIB)] == wanted
        assert {epoch: p.epoch_end(epoch) for epoch in ends} == {epoch: (epoch, end) for epoch, end in ends.items()}
        assert [p.list(EARLIEST).leader_epoch, p.list(0).leader_epoch] == [min(ends)] * 2
        waiting = start_fetch(p.connection, p.at(len(wanted)), wait=LONG_MS)
        own_cluster.run("weirctl", "leader", "move", p.topic, "0", f"broker-{p.leader % 3 + 1}")
        assert results(waiting())[0].error_code == E.NOT_LEADER_FOR_PARTITION


@pytest.mark.cluster(kafka=True, controllers=1)
def test_a_leader_alone_tells_no_tip(own_cluster):
    with Kafka.of(own_cluster) as kafka:
        p = Partition(kafka, kafka.create_topic())
        p.produce(numbered(3))
        for broker in {1, 2, 3} - {p.leader}:
            own_cluster.local("kill", f"broker-{broker}")
        assert {p.fetch(4).error_code, p.list(LATEST).error_code, p.list(2**62).error_code} == {E.NOT_LEADER_FOR_PARTITION}


@pytest.mark.cluster(kafka=True, controllers=1)
def test_readers_cross_what_a_forced_recovery_has_lost(own_cluster):
    own_cluster.run("weirctl", "balance", "off", "all")
    with Kafka.of(own_cluster) as kafka:
        p = Partition(kafka, kafka.create_topic())
        wanted, epoch = [(p.produce([b"before"]), b"before")], p.list(LATEST).leader_epoch
        own_cluster.wait_in_sync(p.topic)
        with Readers(kafka, p.topic) as readers:
            readers.wait_for(wanted)
            lost = [f"broker-{broker}" for broker in {1, 2, 3} - {p.leader}]
            for name in lost:
                own_cluster.local("kill", name)
            for name in lost:
                shutil.rmtree(own_cluster.groups(name)[0])
                own_cluster.local("start", name)
            recover = "weirctl", "shard", "force-recover", p.topic, "0", "--survivor", f"broker-{p.leader}", "--accept-loss"
            wait_for("the recovery is accepted", 60, lambda: attempt(lambda: own_cluster.run(*recover), "may come back"))
            wait_for("three replicas", 60, lambda: len(own_cluster.shards(p.topic)[0]["replicas"]) == 3)
            own_cluster.wait_in_sync(p.topic)
            end = p.find_leader().find(LATEST)[0]
            assert end > 1 << 39
            for offset in 1, 2, end - 1:
                empty = MemoryRecords(bytes(p.fetch(offset).records)).next_batch()
                assert (list(empty), empty.next_offset) == ([], end)
            assert p.epoch_end(epoch) == (epoch, 1)
            wanted.append((p.produce([b"after"]), b"after"))
            readers.wait_for(wanted)
        with Readers(kafka, p.topic) as readers:
            readers.wait_for([(0, b"before"), (end, b"after")])


@pytest.mark.cluster(kafka=True, controllers=1)
def test_damage_on_all_replicas_delays_no_other_partition(own_cluster):
    own_cluster.run("weirctl", "balance", "off", "all")
    with Kafka.of(own_cluster) as kafka:
        p, other = lead_at(own_cluster, kafka, kafka.create_topic(2))
        for value in b"first", b"damaged" * 20, b"third":
            p.produce([value])
        other.produce([b"other"])
        own_cluster.wait_in_sync(p.topic)
        brokers = "broker-1", "broker-2", "broker-3"
        for name in brokers:
            own_cluster.local("term", name)
        for name in brokers:
            own_cluster.local("start", name)
        wait_for("the brokers are back", 60, lambda: attempt(lambda: own_cluster.wait_in_sync(p.topic) or True))
        for name in brokers:
            for path in own_cluster.paths(name, "shards/**/*.log"):
                with open(path, "r+b") as file:
                    if (at := file.read().find(b"damaged")) >= 0:
                        os.pwrite(file.fileno(), b"DAMAGED", at)
        p, other = lead_at(own_cluster, kafka, p.topic)

        def is_reported():
            failed, served = fetch(p.connection, p.at(1), other.at(0), wait=LONG_MS)
            assert (failed.error_code in (0, E.KAFKA_STORAGE_ERROR), bytes(failed.records), offsets_in(served)) == (True, b"", [0])
            return failed.error_code
        wait_for("the damage is reported", 60, is_reported)
        wait_for("it is given up", 60, lambda: own_cluster.run("weirctl", "shard", "skip", p.topic, "0", "--accept-loss", check=False).returncode == 0)
        with Readers(kafka, p.topic) as readers:
            readers.wait_for([(0, b"first"), (2, b"third")])


def test_the_archive(bin_dir):
    with archived(bin_dir, kafka=True, settings=GROUPS, keep="24h") as archive, Kafka.of(archive.cluster) as kafka:
        cluster, records = archive.cluster, archive.create("old")
        cluster.run("weirctl", "balance", "off", "all")
        records.put(10)
        switch(cluster, kafka, "old")
        records.put(5)
        switch(cluster, kafka, "old", "off")
        (p,), (busy,) = lead_at(cluster, kafka, switch(cluster, kafka, "old")), lead_at(cluster, kafka, kafka.create_topic())
        for n, codec in enumerate(CODECS * 4):
            p.produce(timed_batch(range(100 * n, 100 * n + 100), codec))
        records.put(3000)
        records.wait_dropped()
        p.produce([b"local"])
        busy.produce([b"always"])
        assert [p.find(at) for at in (EARLIEST, 0, 1234)] == [(5, -1), (5, 0), (1239, 1234)]
        assert [p.fetch(offset, wait=LONG_MS).error_code for offset in (0, 4, 5)] == [E.OFFSET_OUT_OF_RANGE] * 2 + [0]
        found = p.read(5, each=100 * KIB)
        assert [r.offset for r in found] == list(range(5, 5006)) and found[2000].value.decode() == records.line(15)
        with Readers(kafka, "old") as readers:
            readers.wait_for([(r.offset, r.value) for r in found])

        def beside_busy(offset):
            old, served = fetch(p.connection, p.at(offset), busy.at(0), wait=LONG_MS)
            assert offsets_in(served) == [0]
            return old
        os.kill(cluster.pid("archivist-1"), signal.SIGSTOP)
        try:
            assert offsets_in(beside_busy(505)) == []
            wait_for("the read fails", 30, lambda: beside_busy(505).error_code == E.KAFKA_STORAGE_ERROR)
        finally:
            os.kill(cluster.pid("archivist-1"), signal.SIGCONT)
        assert wait_for("the read ends", 60, lambda: records_in(beside_busy(605).records))[0].offset == 605
        cluster.local("kill", "archivist-1")
        wait_for("no worker", 30, lambda: p.fetch(705, wait=LONG_MS).error_code == E.KAFKA_STORAGE_ERROR)
        assert p.list(EARLIEST).error_code == E.KAFKA_STORAGE_ERROR
