"""Compaction between real brokers: every reader gets the newest record of each key, as it was written."""
import os
import random
import time
import types

import confluent_kafka
import pytest
from archived import Records, archived
from confluent_kafka import KafkaError as E
from kafka_topic import SHARD, Topic

from harness import Cluster, attempt
from harness.base import expect_throughout, patient, wait_for
from harness.clients import unique
from harness.flows import restart_later
from harness.kafka_clients import CODECS, Kafka, batches_in, records_in

EARLIEST, LATEST = -2, -1
BROKERS = "broker-1", "broker-2", "broker-3"
SOON = "max.compaction.lag.ms=1000"
HELD = "min.compaction.lag.ms=3600000"


@pytest.fixture(scope="module")
def archive(bin_dir):
    with archived(bin_dir, settings=("loops=2", "limit-operations=off"), kafka=True) as made:
        yield made


@pytest.fixture(scope="module")
def kafka(archive):
    with Kafka.of(archive.cluster) as clients:
        yield clients


class Compacted(Topic):
    """`history` has the key and value of each offset of partition 0."""

    def __init__(self, archive, kafka, *settings, **storage):
        super().__init__(archive, kafka, *dict(s.split("=")[:1] + [s] for s in ("cleanup.policy=compact", *settings)).values(), **storage)
        self.history = {}

    def write(self, records, codec="none"):
        errors = []
        producer = confluent_kafka.Producer(self.kafka.librdkafka({"compression.type": codec, "enable.idempotence": True, "message.max.bytes": 1 << 20}))
        for key, value in records:
            producer.produce(self.name, value, key, 0, headers=[("h", key)], on_delivery=lambda error, message, record=(key, value):
                             errors.append(error) if error else self.history.update({message.offset(): record}))
        assert producer.flush(patient(90)) == 0 and not errors

    def newest(self):
        return sorted({key: offset for offset, (key, _) in sorted(self.history.items())}.values())

    def read(self, offset=0):
        """By single Fetches. Each must get on, and only the last may have a batch without records."""
        found, end = [], max(self.history) + 1
        while offset < end:
            result = wait_for("a Fetch", 60, lambda offset=offset: self.try_fetch(offset))
            batches = list(batches_in(result.records))
            assert all(list(batch) for batch in batches)
            records = [record for record in records_in(result.records) if record.offset >= offset]
            assert records
            found += records
            offset = records[-1].offset + 1
        assert all((r.key, r.value) == self.history[r.offset] for r in found if r.offset < end)
        return found

    def try_fetch(self, offset):
        try:
            result = self.fetch(offset)
        except (OSError, AssertionError):  # its broker is away
            return None
        assert result.error_code != E.OFFSET_OUT_OF_RANGE
        return result.error_code == 0 and result.records and result

    def offsets(self, offset=0):
        return [record.offset for record in self.read(offset)]

    def check_table(self):
        assert set(self.newest()) <= set(self.offsets())

    def wait_compacted(self, first=0):
        wait_for("the compaction", 120, lambda: self.offsets(first) == [offset for offset in self.newest() if offset >= first])

    def log_starts(self):
        files = Records(self.archive, self.name)
        return [files.log_starts(broker).get(0, 0) for broker in BROKERS]


def updates(turn, keys=60, size=40):
    """Each batch keeps its middle, and loses both ends."""
    names = [*(f"hot-{i}" for i in range(keys // 2)), f"once-{turn}", *(f"hot-{i}" for i in range(keys // 2, keys))]
    return [(name.encode(), f"{turn}-{os.urandom(size // 2).hex()}".encode()) for name in names]


@pytest.mark.parametrize("encrypted", [pytest.param(False, marks=pytest.mark.main), True], ids=["plain", "encrypted"])
def test_every_reader_gets_the_same_records(archive, kafka, encrypted):
    topic = Compacted(archive, kafka, HELD, SOON, encrypted=encrypted)
    for turn, codec in enumerate(CODECS):
        topic.write(updates(turn), codec)
    records = [{"PartitionKey": key.decode(), "Data": value} for key, value in updates("put", 20)]
    assert topic.admin.kinesis.put_records(StreamName=topic.name, Records=records)["FailedRecordCount"] == 0
    topic.history.update(enumerate(((r["PartitionKey"].encode(), r["Data"]) for r in records), len(topic.history)))
    topic.write(updates("last", 10))
    stored, fetched = topic.get_records(), topic.read()
    assert len(stored) == len(fetched) == len(topic.history)

    topic.switch_on("min.compaction.lag.ms=0")
    topic.wait_compacted()
    wait_for("the logs are trimmed", 60, lambda: min(topic.log_starts()) > len(topic.history))
    newest = topic.newest()
    assert [(r.timestamp, r.headers) for r in topic.read()] == [(fetched[i].timestamp, fetched[i].headers) for i in newest]
    for start in 1, 30, 31, newest[-1]:
        assert topic.offsets(start) == [offset for offset in newest if offset >= start]
    assert (topic.offset_at(EARLIEST), topic.fetch(0).log_start_offset, topic.offset_at(LATEST)) == (0, 0, len(topic.history))
    for created_ms in {record.timestamp for record in fetched[::50]}:
        assert topic.offset_at(created_ms) == next(i for i in newest if fetched[i].timestamp >= created_ms)

    kept = [stored[i] for i in newest]
    assert topic.get_records(7, broker=1) == topic.get_records(broker=2) == topic.subscribe() == kept
    topic.written = topic.unpacked(kept)
    assert topic.read_by_libweir() == topic.read_by_consumer() == topic.read_by_consumer("weir", "--push") == topic.written
    for position, first in ({"ShardIteratorType": "AT_SEQUENCE_NUMBER", "StartingSequenceNumber": stored[40]["SequenceNumber"]}, kept[1]), \
            ({"ShardIteratorType": "AT_TIMESTAMP", "Timestamp": 1}, kept[0]):
        at = topic.admin.kinesis.get_shard_iterator(StreamName=topic.name, ShardId=SHARD, **position)["ShardIterator"]
        assert topic.admin.kinesis.get_records(ShardIterator=at)["Records"][0] == first
    marker = topic.history[newest[0]][1]
    files = [path for broker in BROKERS for path in archive.cluster.paths(broker, f"shards/{Records(archive, topic.name).id}-*/*.log")]
    assert not (encrypted and any(marker in open(path, "rb").read() for path in files))


def test_records_stay_under_their_own_keys(archive, kafka):
    topic, aliases = Compacted(archive, kafka, HELD, SOON), [f"alias/{unique('key')}" for _ in range(2)]
    topic.write([*updates("clear"), (b"large", os.urandom(100_000))])
    for alias in aliases:
        topic.ctl("keyring", "create", "--alias", alias)
        topic.ctl("stream", "encrypt", topic.name, "--key", alias)
        topic.write(updates(alias))
    stored = topic.get_records()
    topic.switch_on("min.compaction.lag.ms=0")
    topic.wait_compacted()
    assert topic.get_records() == [stored[i] for i in topic.newest()]
    assert [record.get("EncryptionType") == "KMS" for record in topic.get_records()[:4]] == [False, False, True, True]

    def read_from(index):
        at = topic.admin.kinesis.get_shard_iterator(
            StreamName=topic.name, ShardId=SHARD, ShardIteratorType="AT_SEQUENCE_NUMBER", StartingSequenceNumber=stored[index]["SequenceNumber"])
        return topic.admin.kinesis.get_records(ShardIterator=at["ShardIterator"], Limit=1)["Records"]
    topic.ctl("keyring", "disable", aliases[0])
    wait_for("the key is disabled", 60, lambda: not attempt(read_from, "KMSDisabled", index=topic.newest()[2]))
    assert read_from(topic.newest()[3]) == [stored[topic.newest()[3]]]

    # A pass stops at that key. It appends the chunk before it only once, and goes on when the key is back.
    files = Records(archive, topic.name)
    topic.write(updates("later"))
    wait_for("the pass fails", 60, lambda: any(f"compaction: shard {topic.name}/" in archive.cluster.log(broker) for broker in BROKERS))
    time.sleep(1)
    size = files.segments("broker-1")
    expect_throughout(8, lambda: sum(files.segments("broker-1").values()) <= sum(size.values()) + 8000, "failing passes fill the log")
    topic.ctl("keyring", "enable", aliases[0])
    topic.wait_compacted()


def test_a_large_table_through_crashes(archive, kafka):
    """Its base has many chunks, and leaders die at any moment of a pass."""
    topic, cluster, chosen = Compacted(archive, kafka, SOON), archive.cluster, random.Random(1)
    topic.write([(b"key-%d" % i, os.urandom(1000)) for i in range(6000)] + [(b"large", os.urandom(900_000))])
    for turn in range(4):
        topic.write([(b"key-%d" % chosen.randrange(6000), os.urandom(1000)) for _ in range(1500)], CODECS[turn])
        time.sleep(chosen.uniform(1, 4))
        leader = f"broker-{kafka.leader_id(topic.name)}"
        cluster.local("kill", leader)
        cluster.local("start", leader)
        topic.check_table()
    topic.wait_compacted()
    for broker in BROKERS:
        cluster.local("kill", broker)
    cluster.local("up")
    assert topic.offsets() == topic.newest()
    assert [record["Data"] for record in topic.get_records()] == [topic.history[offset][1] for offset in topic.newest()]
    wait_for("the logs are trimmed", 90, lambda: min(topic.log_starts()) > max(topic.history))
    topic.write([(b"key-0", b"last")])  # the chunks of a leader that died in the last pass go with the next one
    files, live = Records(archive, topic.name), sum(len(topic.history[offset][1]) for offset in topic.newest())
    wait_for("the disks are freed", 90, lambda: all(sum(files.segments(broker).values()) < 1.2 * live for broker in BROKERS))


def test_nothing_is_trimmed_while_a_replica_lacks_the_base(archive, kafka):
    topic, cluster = Compacted(archive, kafka, HELD, SOON), archive.cluster
    topic.write(updates(0) + updates(1))
    away = next(broker for broker in reversed(BROKERS) if broker != f"broker-{kafka.leader_id(topic.name)}")
    cluster.local("kill", away)
    try:
        topic.ctl("stream", "kafka", topic.name, "on", "--set", "min.compaction.lag.ms=0")
        topic.wait_compacted()
        expect_throughout(4, lambda: topic.log_starts() == [0, 0, 0], "a log was trimmed")
    finally:
        cluster.local("start", away)
    wait_for("the logs are trimmed", 90, lambda: min(topic.log_starts()) > len(topic.history))
    assert topic.offsets() == topic.newest()


def test_deleting_records_from_a_base(archive, kafka):
    topic = Compacted(archive, kafka, "cleanup.policy=compact,delete", SOON)
    for turn in range(3):
        topic.write(updates(turn))
    topic.wait_compacted()
    for first in 40, 100:  # both follow removed records
        with kafka.connect() as connection:
            wanted = [{"name": topic.name, "partitions": [{"partition_index": 0, "offset": first}]}]
            result = connection.call("DeleteRecords", topics=wanted, timeout_ms=25_000).topics[0].partitions[0]
        assert (result.error_code, result.low_watermark) == (0, first)
        topic.write(updates(first, 10))
        topic.wait_compacted(first)
        assert topic.offset_at(EARLIEST) == first and topic.fetch(first - 1).error_code == E.OFFSET_OUT_OF_RANGE
        assert [record["Data"] for record in topic.get_records()] == [topic.history[i][1] for i in topic.newest() if i >= first]


def test_a_closed_link_loses_all_that_its_child_replaces(archive, kafka):
    topic = Compacted(archive, kafka, SOON)
    topic.write([(b"stays", b"1"), (b"a", b"1"), (b"b", b"1")])
    kafka.grow(topic.name, 2)
    topic.write([(b"a", b"2"), (b"b", b"2"), (b"a", b"3")])
    topic.wait_compacted()
    assert [topic.offsets(start) for start in (1, 3)] == [[4, 5]] * 2
    topic.write([(b"stays", b"no more")])
    topic.wait_compacted()
    assert topic.offset_at(EARLIEST) == 0


def test_an_aggregate_keeps_the_tombstones_of_its_keys(archive, kafka):
    topic = Compacted(archive, kafka, SOON, "delete.retention.ms=0")
    topic.write_kpl_aggregate()
    topic.history.update(enumerate((key.encode(), value.encode()) for key, value in topic.written))
    for turn in range(3):
        topic.write([(b"other", b"old")] + [(b"k3", None)] * (turn == 0) + [(b"other", b"new")])
        wait_for("a pass", 120, lambda: [record.key for record in topic.read()].count(b"other") == 1)
    assert [record.value for record in topic.read() if record.key == b"k3"][-1] is None


def test_a_full_segment_starts_a_pass(archive, kafka):
    topic = Compacted(archive, kafka, f"segment.bytes={1 << 20}")
    topic.write([(b"key-%d" % i, os.urandom(1000)) for i in range(500)] * 4)
    wait_for("a pass", 60, lambda: len(topic.offsets()) < len(topic.history))
    topic.check_table()


def test_a_limit_by_size_counts_no_copy(archive, kafka):
    """The table fits into retention.bytes, but not twice."""
    topic = Compacted(archive, kafka, "cleanup.policy=compact,delete", f"retention.bytes={4 << 20}", SOON)
    topic.write([(b"key-%d" % i, os.urandom(1000)) for i in range(3000)])
    for turn in range(3):
        topic.write(updates(turn))
        topic.wait_compacted()
    for _ in range(3):
        topic.write([(os.urandom(8).hex().encode(), os.urandom(1000)) for _ in range(3000)])
    assert topic.offsets(max(topic.history) - 3000) == list(range(max(topic.history) - 3000, max(topic.history) + 1))


def test_the_records_of_a_base_expire_by_their_own_times(bin_dir, monkeypatch):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, kafka=True) as cluster, Kafka.of(cluster) as kafka:
        topic = Compacted(types.SimpleNamespace(cluster=cluster), kafka, "cleanup.policy=compact,delete", "retention.ms=7200000", SOON,
                          "message.timestamp.after.max.ms=36000000")
        topic.write([(b"expires", b"1"), (b"key", b"1")])
        restart_later(cluster, monkeypatch, 1)
        topic.write([(b"key", b"2"), (b"stays", b"1"), (b"key", b"3")])
        topic.wait_compacted()
        assert topic.offsets() == [0, 3, 4]
        restart_later(cluster, monkeypatch, 2.5)
        for _ in range(2):  # before and after a pass has left the expired record out
            wait_for("the expiry", 60, lambda: topic.offset_at(EARLIEST) > 0)
            assert topic.offset_at(EARLIEST) <= 3 and topic.fetch(0).error_code == E.OFFSET_OUT_OF_RANGE
            assert topic.offsets(2)[0] == 3
            topic.write([(b"key", b"4"), (b"key", b"5")])
            topic.wait_compacted(2)
        restart_later(cluster, monkeypatch, 6)
        wait_for("all has expired", 60, lambda: topic.offset_at(EARLIEST) == len(topic.history))
        wait_for("the disks are freed", 120, lambda: not any(
            b"stays" in open(path, "rb").read() for broker in BROKERS for path in cluster.paths(broker, "shards/*/*.log")))
