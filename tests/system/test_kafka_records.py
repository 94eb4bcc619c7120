"""A topic is one stream: what any client writes, every client reads, also encrypted and from the archive."""
import base64
import hashlib
import json
import os
import time

import confluent_kafka
import kafka_programs
import pytest
from archive_restore import fetch_state, lose, no_problems, restore, wait_safe
from archived import PREFIX, Records, archived
from console_client import Browser, Live
from kafka_topic import MIB, SHARD, Topic, numbered
from old_programs import programs_of

from harness.base import wait_for
from harness.kafka_clients import CODECS, Kafka, record_batch, records_in
from harness.queue_load import metric

SETTINGS = "loops=2", "limit-operations=off", "limit-write-bytes=0", "limit-write-records=0"


@pytest.fixture(scope="module")
def archive(bin_dir):
    with archived(bin_dir, keep="24h", settings=SETTINGS, kafka=True, deliveries=1, analysts=1, console=True) as made:
        yield made


@pytest.fixture(scope="module")
def kafka(archive):
    with Kafka.of(archive.cluster) as clients:
        yield clients


STORAGE = [{}, {"encrypted": True}, {"is_archived": True}, {"encrypted": True, "is_archived": True}]


def name_of(storage):
    return "-".join(storage) or "plain"


@pytest.mark.parametrize("storage", [*STORAGE[:-1], pytest.param(STORAGE[-1], marks=pytest.mark.main)], ids=name_of)
def test_every_reader_gets_what_every_writer_wrote(archive, kafka, storage, tmp_path):
    topic = Topic(archive, kafka, **storage)
    for write in (topic.write_by_librdkafka, topic.write_by_put_records, topic.write_by_kafka_python, topic.write_kpl_aggregate,
                  topic.write_by_libweir, topic.write_by_kcat):
        write()
    if "is_archived" in storage:
        topic.wait_dropped()
        topic.write_by_kcat()
    for read in topic.read_by_librdkafka, topic.read_by_kafka_python, topic.read_by_kcat:
        assert read() == numbered(topic.written)
    for records in topic.get_records(), topic.get_records(limit=7), topic.subscribe():
        assert topic.unpacked(records) == topic.written
        assert {record.get("EncryptionType") for record in records} == {"KMS" if "encrypted" in storage else None}
    assert topic.read_by_libweir() == topic.read_by_consumer() == topic.read_by_consumer("weir", "--push") == topic.written
    assert topic.read_by_libweir("weir", "--tail", "3") == topic.written[-3:]
    detailed = archive.cluster.run("weir", "get", topic.name, "--deaggregate", "--format", "%o %C %K %h\n").stdout
    assert detailed == kafka.kcat("-C", "-t", topic.name, "-e", "-f", "%o %T %k %h\n").stdout
    topic.check_delivery_and_sql(tmp_path)


@pytest.mark.parametrize("storage", STORAGE, ids=name_of)
def test_java_go_javascript_and_earlier_releases(archive, kafka, storage, tmp_path):
    topic, earlier = Topic(archive, kafka, **storage), [os.path.join(programs_of(release), "weir") for release in ("2ec14c71", "4891400d")]
    topic.write_by_program(kafka_programs.java)
    topic.write_by_program(kafka_programs.franz_go)
    if "is_archived" in storage:
        topic.wait_dropped()
    topic.write_by_program(kafka_programs.kafkajs, CODECS[:2])
    for weir in earlier:
        topic.write_by_libweir(weir)
    for write in topic.write_by_librdkafka, topic.write_by_kafka_python, topic.write_by_put_records, topic.write_kpl_aggregate:
        write()
    for program in kafka_programs.java, kafka_programs.franz_go:
        assert topic.read_by_program(program) == numbered(topic.written)
    for read in topic.read_by_librdkafka, topic.read_by_kafka_python, topic.read_by_kcat:
        assert read() == numbered(topic.written)
    for weir in earlier:
        assert topic.read_by_libweir(weir) == topic.read_by_consumer(weir, "--push") == topic.written
    assert topic.unpacked(topic.get_records()) == topic.written
    topic.check_delivery_and_sql(tmp_path)


@pytest.mark.parametrize("storage", [STORAGE[0], STORAGE[-1]], ids=name_of)
def test_kafkajs_reads_what_is_uncompressed_or_gzip(archive, kafka, storage):
    topic = Topic(archive, kafka, **storage)
    for program in kafka_programs.java, kafka_programs.franz_go, kafka_programs.kafkajs:
        topic.write_by_program(program, CODECS[:2])
    topic.write_by_librdkafka(codecs=CODECS[:2])
    for write in topic.write_by_put_records, topic.write_kpl_aggregate, topic.write_by_libweir:
        write()
    if "is_archived" in storage:
        topic.wait_dropped()
    assert topic.read_by_program(kafka_programs.kafkajs) == numbered(topic.written)


@pytest.mark.main
def test_any_key_becomes_a_partition_key_and_a_tombstone_empty_data(archive, kafka):
    topic, long = Topic(archive, kafka), b"x" * 257
    keys = {None: "", b"": "", "größe".encode(): "größe", b"\xff\0": "base64:" + base64.b64encode(b"\xff\0").decode(),
            long: "sha256:" + hashlib.sha256(long).hexdigest()}
    records = [(key, value) for key in keys for value in (None, b"v")]
    topic.write_by_librdkafka(records, ["gzip"])
    wanted = [(keys[key], value or b"") for key, value in records]
    assert [(record.get("PartitionKey", ""), record["Data"]) for record in topic.get_records()] == wanted
    rows = map(json.loads, archive.cluster.run("weir", "get", topic.name, "--json").stdout.splitlines())
    assert [(row["partition_key"] or "", row["data"].encode()) for row in rows] == wanted
    assert [(message.key(), message.value()) for message in topic.messages(len(records))] == records


def test_the_largest_batches_pass_encryption_the_archive_and_every_reader(archive, kafka):
    topic = Topic(archive, kafka, f"max.message.bytes={10 * MIB}", encrypted=True, is_archived=True)
    large = [os.urandom(5 * MIB).hex().encode()[:-74], b"a" * (10 * MIB - 2), b"b" * (2 * MIB - 24)]
    assert len(record_batch(large[:1])) == 10 * MIB
    assert topic.produce(record_batch(large[:1])) == (0, 0)
    assert topic.produce(record_batch(large[1:], "zstd", created_ms=1)) == (0, 1)
    too_large = confluent_kafka.KafkaError.MSG_SIZE_TOO_LARGE, -1
    assert topic.produce(record_batch([large[1], large[2] + b"b"], "lz4", created_ms=1)) == too_large
    assert topic.produce(record_batch([large[1] + b"a"], "gzip")) == too_large
    small = [b"%d" % n for n in range(70000)]
    assert topic.produce(record_batch(small, "snappy")) == (0, 3)
    digests = [hashlib.md5(value).digest() for value in large + small]
    for step in lambda: None, topic.wait_dropped:
        step()
        printed = archive.cluster.run(os.path.join(programs_of("2ec14c71"), "weir"), "get", topic.name).stdout.encode().split()
        for values in printed, [r["Data"] for r in topic.get_records()], [m.value() for m in topic.messages(len(digests))]:
            assert [hashlib.md5(value).digest() for value in values] == digests
    assert [hashlib.md5(record["Data"]).digest() for record in topic.subscribe()] == digests


def test_a_follower_converts_a_referred_read(archive, kafka):
    topic, values = Topic(archive, kafka, encrypted=True), [os.urandom(500) for _ in range(1500)]
    assert topic.produce(record_batch(values, "lz4")) == (0, 0)
    archive.cluster.wait_in_sync(topic.name)
    follower = kafka.leader_id(topic.name) % 3
    for read in lambda: topic.get_records(333, follower), lambda: topic.subscribe(follower):
        def is_served_by_the_follower(read=read):  # which may have to fetch the key first
            before = metric(archive.cluster, "weir_referred_reads_total")[follower]
            assert [record["Data"] for record in read()] == values
            return metric(archive.cluster, "weir_referred_reads_total")[follower] > before
        wait_for("a read is referred", 30, is_served_by_the_follower)


def test_read_limits_count_decompressed_bytes(archive, kafka):
    topic = Topic(archive, kafka)
    assert topic.produce(record_batch([b"a" * 1000] * 5000, "zstd")) == (0, 0)
    topic.ctl("stream", "limits", topic.name, "--read-bytes", "64KiB")
    kinesis = topic.admin.client("kinesis", attempts=1)
    at = kinesis.get_shard_iterator(StreamName=topic.name, ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    assert len(kinesis.get_records(ShardIterator=at)["Records"]) == 5000
    with pytest.raises(kinesis.exceptions.ProvisionedThroughputExceededException):
        kinesis.get_records(ShardIterator=at)


def test_a_queue_over_a_topic(archive, kafka):
    topic, received = Topic(archive, kafka), []
    kinesis = topic.admin.kinesis
    queue = kinesis.create_queue(QueueName=topic.name, StreamConfigurationList=[{"StreamARN": topic.arn()}],
                                 QueueAttributes={"VisibilityTimeoutSeconds": 3600})["QueueDescription"]["QueueARN"]
    topic.write_by_librdkafka()
    wait_for("all records", 60, lambda: received.extend(
        kinesis.receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"]) or len(received) >= len(topic.written))
    assert sorted(topic.unpacked(received)) == sorted(topic.written)


def test_the_console_finds_a_key_in_every_partition_and_calls_it_hot(archive, kafka):
    topic, console = kafka.create_topic(4), Browser(archive.cluster.env["WEIR_CONSOLE_URL"], kafka.key)
    console("GET /streams/:stream/hot-keys", stream=topic, shard=0)
    for partition in range(4):
        kafka.kcat("-P", "-t", topic, "-p", str(partition), "-K", " ", "-z", "snappy", stdin="hot value\n" * 9 + "odd value\n")
    hottest = console("GET /streams/:stream/hot-keys", stream=topic, shard=0)["keys"][0]
    assert (hottest["key"], round(hottest["share"], 2)) == ("hot", 0.9)
    with Live(console) as live:
        assert sorted(row["shard"] for row in live.finish("searches", stream=topic, key="odd")[0]) == [0, 1, 2, 3]
    assert archive.cluster.run("weir", "get", topic, "--key", "odd").stdout == "value\n" * 4
    assert len(console("GET /streams/:stream/export", stream=topic, format="jsonl").splitlines()) == 40


def test_seeks_reach_the_archive_and_pass_what_came_before_the_topic(archive, kafka):
    topic, at = Topic(archive, kafka, is_archived=True), int(time.time() * 1000) - 3600_000
    assert topic.produce(record_batch([b"earlier"] * 5, created_ms=at)) == (0, 0)
    topic.ctl("stream", "kafka", topic.name, "off", "--yes")
    topic.write_by_put_records()
    topic.switch_on()
    first, times = topic.offset_at(-1), [int(time.time() * 1000) + 1000 * n for n in (10, 30, 20, 40)]
    for n, created_ms in enumerate(times):
        assert topic.produce(record_batch([os.urandom(40000)] * 2, "gzip", created_ms=created_ms)) == (0, first + 2 * n)
    topic.wait_dropped()
    assert topic.offset_at(-2) == first
    wanted = {at: 0, times[0]: 0, times[2]: 2, times[1] + 1: 6}
    assert {time_ms: topic.offset_at(time_ms) - first for time_ms in wanted} == wanted
    assert topic.offset_at(times[3] + 1) == -1
    for n in range(8):
        (message,) = topic.messages(1, first + n)
        assert (message.offset(), message.timestamp()[1]) == (first + n, times[n // 2])
    assert len(topic.get_records()) == 5 + 20 + 8


def test_a_missing_piece_is_an_error_until_it_is_given_up(archive, kafka):
    topic = Topic(archive, kafka, is_archived=True)
    for n in range(3):
        assert topic.produce(record_batch([b"piece %d" % n] * 2)) == (0, 2 * n)
        topic.wait_dropped()
    (middle,) = (name for name in Records(archive, topic.name).objects(".piece") if b"piece 1" in archive.plaintext(name))
    archive.cluster.local("term", "archivist-1")
    for name in middle, *(name for name in archive.store.sizes(PREFIX) if "/packs/" in name):
        archive.store.delete(name)
    archive.cluster.local("start", "archivist-1")
    archive.wait("the fetch fails", lambda: topic.fetch(2).error_code == confluent_kafka.KafkaError.KAFKA_STORAGE_ERROR)
    archive.wait("the damage is known", lambda: archive.status()["problems"])
    topic.ctl("archive", "skip", topic.name, "0", "--accept-loss")
    assert [message.offset() for message in topic.messages(4)] == [0, 1, 4, 5]
    assert [record["Data"] for record in topic.get_records()] == [b"piece 0"] * 2 + [b"piece 2"] * 2


def test_no_offset_has_two_contents_after_a_restore(bin_dir):
    with archived(bin_dir, keep="24h", settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        kept, lost = Topic(archive, kafka, encrypted=True, is_archived=True), Topic(archive, kafka)
        highest, wanted = {kept: 0, lost: 0}, []
        for turn in range(2):
            for topic in kept, lost:
                error, offset = topic.produce(record_batch([b"safe %d" % turn] * 3, "zstd"))
                assert error == 0 and offset >= highest[topic]
                wanted += [(offset + n, b"safe %d" % turn) for n in range(3) if topic is kept]
                assert [(r.offset, r.value) for r in records_in(topic.fetch(offset).records)][0] == (offset, b"safe %d" % turn)
            wait_safe(archive)
            line = archive.status()["line"]
            archive.cluster.local("kill", "archivist-1")
            highest = {topic: topic.produce(record_batch([b"lost"] * 1000))[1] + 1000 for topic in (kept, lost)}
            lose(archive.cluster)()
            fetch_state(archive, "--line", line)
            restore(archive)
            kafka = kafka.enter_context(Kafka.of(archive.cluster))
            for topic in kept, lost:
                topic.kafka = kafka
                kafka.wait_for_topic(topic.name)
        for topic in kept, lost:
            error, offset = topic.produce(record_batch([b"new"]))
            assert error == 0 and offset >= highest[topic] > 1000
            wanted = [*wanted, (offset, b"new")] if topic is kept else [(offset, b"new")]
            assert [(message.offset(), message.value()) for message in topic.messages(len(wanted))] == wanted
            assert archive.cluster.run("weir", "get", topic.name, check=False).stdout.encode().splitlines() == [value for _, value in wanted]
        no_problems(archive)
