"""DeleteRecords and `weirctl stream trim`: no reader gets a deleted record, and disks and the archive are freed."""
import json
import os
import re
import shutil
import time

import kafka_programs
import pytest
from archive_restore import fetch_state, lose, no_problems, restore, wait_safe
from archived import Records, archived
from confluent_kafka import KafkaError as E
from console_client import Browser
from kafka_topic import COPY, MIB, SHARD, Topic, lines
from old_programs import programs_of

from harness import policy
from harness.base import wait_for
from harness.clients import unique
from harness.kafka_clients import Kafka, record_batch, records_in

SETTINGS = "loops=2", "limit-operations=off", "limit-write-bytes=0", "limit-write-records=0"
LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
RETENTION_EVERY_S = 6
BROKERS = "broker-1", "broker-2", "broker-3"


@pytest.fixture(scope="module")
def archive(bin_dir):
    with archived(bin_dir, settings=SETTINGS, kafka=True, deliveries=1, analysts=1, console=True) as made:
        yield made


@pytest.fixture(scope="module")
def kafka(archive):
    with Kafka.of(archive.cluster) as clients:
        yield clients


def delete(kafka, name, offset, partition=0):
    """Returns the error and the low watermark."""
    with kafka.connect() as connection:
        topics = [{"name": name, "partitions": [{"partition_index": partition, "offset": offset}]}]
        result = connection.call("DeleteRecords", topics=topics, timeout_ms=25_000).topics[0].partitions[0]
    return result.error_code, result.low_watermark


def delete_before(topic, offset):
    """Afterwards `written` has only the records that stay."""
    assert delete(topic.kafka, topic.name, offset) == (0, offset)
    topic.written = [record for record in topic.written if json.loads(record[1])["n"] >= offset]


def check_readers(topic, first):
    def fetched(offset):
        result = topic.fetch(offset)
        return result.error_code in (0, E.OFFSET_OUT_OF_RANGE) and result
    assert topic.offset_at(EARLIEST) == topic.offset_at(0) == first
    assert wait_for("a Fetch", 60, lambda: fetched(first - 1)).error_code == E.OFFSET_OUT_OF_RANGE
    assert wait_for("a Fetch", 60, lambda: fetched(first)).log_start_offset == first
    assert topic.read_by_librdkafka() == [(offset, *record) for offset, record in enumerate(topic.written, first)]
    assert topic.unpacked(topic.get_records()) == topic.read_by_libweir() == topic.written


def split_first_partition(topic):
    shard = topic.cluster.json("weirctl", "stream", "describe", topic.name)["kafka"]["partition_shards"][0]
    topic.ctl("shard", "split", topic.name, str(shard))
    topic.kafka.wait_for_topic(topic.name)


def stored_bytes(topic):
    """As the leader counts them. Its files may not have all of them yet."""
    return next(row for row in topic.cluster.json("weirctl", "stream", "list")["streams"] if row["name"] == topic.name)["bytes"]


def disk_bytes(topic):
    files = Records(topic.archive, topic.name)
    return max(sum(files.segments(broker).values()) for broker in BROKERS)


@pytest.mark.parametrize("storage", [pytest.param({}, marks=pytest.mark.main), {"encrypted": True, "is_archived": True}], ids=["plain", "archived"])
def test_no_reader_gets_a_deleted_record(archive, kafka, storage, tmp_path):
    topic = Topic(archive, kafka, **storage)
    for write in topic.write_by_put_records, topic.write_by_kcat, topic.write_by_put_records:
        write()
    kinesis, numbers = topic.admin.kinesis, [record["SequenceNumber"] for record in topic.get_records()]
    early = kinesis.get_shard_iterator(StreamName=topic.name, ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    if storage:
        topic.wait_dropped()
    for first in 7, 20, 33:  # within a batch of Weir's, between two batches, and within one of Kafka's
        delete_before(topic, first)
        check_readers(topic, first)

    def first_from(**position):
        at = position.get("iterator") or kinesis.get_shard_iterator(StreamName=topic.name, ShardId=SHARD, **position)["ShardIterator"]
        return kinesis.get_records(ShardIterator=at)["Records"][0]["SequenceNumber"]
    assert first_from(iterator=early) == first_from(ShardIteratorType="AT_TIMESTAMP", Timestamp=1) == numbers[33]
    assert first_from(ShardIteratorType="AT_SEQUENCE_NUMBER", StartingSequenceNumber=numbers[32]) == numbers[33]
    assert topic.unpacked(topic.subscribe()) == topic.read_by_consumer("weir", "--push") == topic.written
    assert topic.read_by_libweir("weir", "--tail", "1000") == topic.written
    console = Browser(archive.cluster.env["WEIR_CONSOLE_URL"], kafka.key)
    assert len(console("GET /streams/:stream/export", stream=topic.name, format="jsonl").splitlines()) == len(topic.written)
    topic.check_delivery_and_sql(tmp_path)


@pytest.mark.main
def test_answers_and_the_permission(archive, kafka):
    topic, compacted, stream = Topic(archive, kafka), Topic(archive, kafka, "cleanup.policy=compact"), unique("stream")
    archive.cluster.create(stream, 1)
    assert delete(kafka, topic.name, 0) == delete(kafka, topic.name, LATEST) == (0, 0)
    topic.write_by_put_records()
    for offset, answer in (5, (0, 5)), (5, (0, 5)), (2, (0, 5)), (21, (E.OFFSET_OUT_OF_RANGE, -1)), (-2, (E.OFFSET_OUT_OF_RANGE, -1)):
        assert delete(kafka, topic.name, offset) == answer
    assert delete(kafka, topic.name, 1, partition=1) == delete(kafka, stream, 1) == (E.UNKNOWN_TOPIC_OR_PART, -1)
    assert delete(kafka, compacted.name, LATEST) == (E.POLICY_VIOLATION, -1)
    assert "not a Kafka topic" in topic.ctl("stream", "trim", stream, "all", "--yes", check=False).stderr
    assert "cleanup.policy=compact" in topic.ctl("stream", "trim", compacted.name, "all", "--yes", check=False).stderr

    shortens = "kinesis:DecreaseStreamRetentionPeriod"
    writer, trimmer = topic.admin.user(policy(["kinesis:PutRecords", "kinesis:GetRecords"])), topic.admin.user(policy(shortens))
    assert delete(kafka.as_user(writer), topic.name, 6) == (E.TOPIC_AUTHORIZATION_FAILED, -1)
    assert shortens in writer.run("weirctl", "stream", "trim", topic.name, "6", "--yes", check=False).stderr
    assert topic.offset_at(EARLIEST) == 5
    assert delete(kafka.as_user(trimmer), topic.name, 6) == (0, 6)
    assert trimmer.run("weirctl", "stream", "trim", topic.name, "7", "--yes").stdout == "partition 0 begins at offset 7\n"
    assert delete(kafka, topic.name, LATEST) == (0, 20)
    assert (topic.offset_at(EARLIEST), topic.offset_at(MAX_TIMESTAMP), topic.get_records()) == (20, -1, [])


def test_the_command_trims_one_partition_or_all(archive, kafka):
    name = kafka.create_topic(3)
    for partition in range(3):
        kafka.kcat("-P", "-t", name, "-p", str(partition), stdin="a\nb\nc\n")

    def trim(*words):
        return [row["first_offset"] for row in archive.cluster.json("weirctl", "stream", "trim", name, *words, "--yes")["partitions"]]
    for words, text in (["2"], "give --partition"), (["4", "--partition", "1"], "after the partition's newest"), (["1", "--partition", "3"], "no partition 3"):
        assert text in archive.cluster.run("weirctl", "stream", "trim", name, *words, "--yes", check=False).stderr
    assert trim("2", "--partition", "1") == [2]
    assert sorted(archive.cluster.run("weir", "get", name).stdout.split()) == list("aabbccc")
    assert trim("all") == [3, 3, 3]
    assert archive.cluster.run("weir", "get", name).stdout == ""


def test_an_aggregate_goes_with_its_last_user_record(archive, kafka):
    topic = Topic(archive, kafka)
    topic.write_kpl_aggregate()
    topic.write_by_put_records()
    assert delete(kafka, topic.name, 19) == (0, 19)
    assert [record.offset for record in records_in(topic.fetch(19).records)] == list(range(19, 40))
    assert topic.unpacked(topic.get_records()) == topic.written
    delete_before(topic, 20)
    check_readers(topic, 20)


def test_earlier_releases_and_a_queue_get_no_deleted_record(archive, kafka):
    topic, received = Topic(archive, kafka), []
    queue = topic.admin.kinesis.create_queue(QueueName=topic.name, StreamConfigurationList=[{"StreamARN": topic.arn()}],
                                             QueueAttributes={"VisibilityTimeoutSeconds": 1})["QueueDescription"]["QueueARN"]

    def receive():
        return topic.admin.kinesis.receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"]
    topic.write_by_put_records()
    topic.write_by_kcat()
    wait_for("records are in flight, and in the queue's cache", 60, receive)
    delete_before(topic, 25)
    received += receive()
    topic.write_by_libweir()  # after the FLOOR
    wait_for("all records", 60, lambda: received.extend(receive()) or set(topic.unpacked(received)) >= set(topic.written))
    assert set(topic.unpacked(received)) == set(topic.written)
    for release in "ecd3ef3", "2ec14c71", "4891400d", "4366f038":
        printed = archive.cluster.run(os.path.join(programs_of(release), "weir"), "get", topic.name).stdout
        assert printed.split() == [value for _, value in topic.written]


@pytest.mark.parametrize("program", [kafka_programs.java, kafka_programs.franz_go, kafka_programs.kafkajs], ids=lambda program: program.__name__)
def test_real_clients_delete_and_read_on(archive, kafka, program):
    topic = Topic(archive, kafka)
    topic.write_by_librdkafka(codecs=["gzip"])
    with kafka_programs.Session(kafka, program()) as session:
        session.do("trim", topic.name)
    del topic.written[0]
    assert topic.read_by_program(program) == [(offset, *record) for offset, record in enumerate(topic.written, 1)]


def test_only_a_consumer_that_was_passed_is_reported(archive, kafka):
    topic, passed, done = Topic(archive, kafka), unique("passed"), unique("done")
    topic.write_by_put_records()
    for app, count in (passed, 5), (done, 20):
        archive.cluster.run("weir", "consume", app, topic.name, "--count", str(count))
    for offset in 10, 15, 20:
        assert delete(kafka, topic.name, offset) == (0, offset)

    def health():
        return topic.ctl("health", check=False).stdout
    wait_for("the segment is dropped", 60, lambda: 0 < stored_bytes(topic) < 500)
    wait_for("health reports the gap", 60, lambda: re.search(rf"{passed}.* has a gap", health()))
    assert done not in health() and "if they expired, and were not deleted" in " ".join(health().split())
    topic.write_by_put_records()
    again = archive.cluster.run("weir", "consume", done, topic.name, "--count", "20")
    assert again.stdout.split() == [value for _, value in topic.written[20:]] and "skipped" not in again.stderr


@pytest.mark.parametrize("kept", [0, 5])
def test_only_an_sql_application_that_was_passed_is_reported(archive, kafka, kept):
    """It resumes at a time, so no broker refuses it."""
    def copied(topic):
        return len(archive.cluster.run("weir", "get", f"{topic.name}-copy").stdout.splitlines())

    def health():
        return passed.ctl("health", check=False).stdout

    topics = done, passed = Topic(archive, kafka), Topic(archive, kafka)
    for topic in topics:
        topic.write_by_put_records()
        archive.cluster.create(f"{topic.name}-copy", 1)
        topic.ctl("sql", "create", topic.name, "-", "--from", "trim-horizon", stdin=COPY.format(topic.name))
    for topic in topics:
        wait_for("it has read all", 60, lambda topic=topic: copied(topic) == 20)
    archive.cluster.local("term", "analyst-1")
    passed.write_by_put_records()
    split_first_partition(passed)
    for topic in topics:
        assert delete(kafka, topic.name, len(topic.written) - kept)[0] == 0
        topic.write_by_put_records()
    archive.cluster.local("start", "analyst-1")
    wait_for("both go on", 60, lambda: (copied(done), copied(passed)) == (40, 40 + kept))
    wait_for("health reports the gap", 60, lambda: f"{passed.name} has a gap" in health())
    assert f"{done.name} has a gap" not in health()
    for topic in topics:
        topic.ctl("sql", "delete", topic.name, "--yes")


@pytest.mark.parametrize("groups", ["", "GROUP BY STEP(t.ROWTIME BY INTERVAL '1' DAY)"], ids=["total", "window"])
def test_an_update_that_needs_deleted_records_needs_consent(archive, kafka, groups):
    topic = Topic(archive, kafka)
    sql = f"""CREATE TABLE t (n INT) WITH ('stream' = '{topic.name}');
        CREATE STREAM s WITH ('stream' = '{topic.name}-sums') AS SELECT SUM(%s) AS n FROM t {groups};"""
    topic.write_by_put_records()
    archive.cluster.create(f"{topic.name}-sums", 1)
    topic.ctl("sql", "create", topic.name, "-", "--from", "trim-horizon", stdin=sql % "n")
    wait_for("it has read all", 60, lambda: "20 read" in topic.ctl("sql", "describe", topic.name).stdout)
    assert delete(kafka, topic.name, 10) == (0, 10)
    assert "--accept-loss" in topic.ctl("sql", "update", topic.name, "-", stdin=sql % "2 * n", check=False).stderr
    topic.ctl("sql", "delete", topic.name, "--yes")


@pytest.mark.parametrize("is_archived", [False, True])
def test_disks_and_the_archive_are_freed(archive, kafka, is_archived):
    topic = Topic(archive, kafka, "retention.ms=-1")
    if is_archived:
        topic.ctl("stream", "archive", topic.name, "--allow-clear")
    files, end = Records(archive, topic.name), 0
    for _ in range(3):  # as a job of Kafka Streams does, it always leaves the newest records
        for _ in range(60):
            end = topic.produce(record_batch([os.urandom(5000) for _ in range(10)]))[1] + 10
        assert delete(kafka, topic.name, end - 5) == (0, end - 5)
        wait_for("only this turn's 3 MB stay", 30, lambda: 2 * MIB < stored_bytes(topic) < 4 * MIB)
        time.sleep(RETENTION_EVERY_S)  # in which the segment ends
    assert [message.offset() for message in topic.messages(5)] == list(range(end - 5, end))
    assert delete(kafka, topic.name, LATEST) == (0, end)
    archive.wait("the disks are free", lambda: stored_bytes(topic) + disk_bytes(topic) < 2000)
    archive.wait("the archive is free", lambda: sum(files.objects(".piece").values()) < 1000)
    assert "archive" not in " ".join(archive.findings())
    assert topic.produce(record_batch([b"next"])) == (0, end)
    assert (topic.offset_at(EARLIEST), [record["Data"] for record in topic.get_records()]) == (end, [b"next"])


def test_the_floor_holds_through_failovers_restarts_and_new_replicas(bin_dir):
    with archived(bin_dir, settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        cluster, topic = archive.cluster, Topic(archive, kafka)
        for _ in range(30):
            topic.write_by_put_records()
        delete_before(topic, 107)
        for broker in BROKERS:
            cluster.wait_in_sync(topic.name)
            topic.ctl("leader", "move", topic.name, "0", broker)
            check_readers(topic, 107)
        for broker in BROKERS:
            cluster.local("kill", broker)
        cluster.local("start", "broker-2")  # a follower without a leader
        printed = wait_for("the follower serves", 60, lambda: cluster.run("weir", "get", topic.name, "--count", "1", "--timeout", "3s", check=False).stdout)
        assert printed.split() == [topic.written[0][1]]
        for broker in "broker-1", "broker-3":
            cluster.local("start", broker)
        cluster.wait_in_sync(topic.name)
        check_readers(topic, 107)
        cluster.local("kill", "broker-3")
        shutil.rmtree(cluster.groups("broker-3")[0])
        cluster.local("start", "broker-3")
        wait_for("the new replica leads", 90, lambda: topic.ctl("leader", "move", topic.name, "0", "broker-3", check=False).returncode == 0)
        wait_for("clients know that", 30, lambda: kafka.leader_id(topic.name) == 3)
        check_readers(topic, 107)


@pytest.mark.parametrize("is_closed", [False, True])
def test_the_floor_holds_through_a_restore(bin_dir, is_closed):
    with archived(bin_dir, keep="24h", settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        topic = Topic(archive, kafka, encrypted=True, is_archived=True)
        topic.write_by_kcat()
        topic.write_by_put_records()
        if is_closed:
            split_first_partition(topic)
        delete_before(topic, 13)
        for _ in range(1 + is_closed):  # of a closed shard, only the state after the worker's next look has the floor
            wait_safe(archive)
        lose(archive.cluster)()
        fetch_state(archive)
        restore(archive)
        topic.kafka = kafka.enter_context(Kafka.of(archive.cluster))
        topic.kafka.wait_for_topic(topic.name)
        assert (topic.offset_at(EARLIEST), topic.fetch(12).error_code) == (13, E.OFFSET_OUT_OF_RANGE)
        assert [message.value().decode() for message in topic.messages(27)] == [value for _, value in topic.written]
        assert archive.cluster.run("weir", "get", topic.name, check=False).stdout.split() == [value for _, value in topic.written]
        no_problems(archive)


def test_an_endless_topic_is_watched_until_its_disks_have_a_bound(bin_dir):
    with archived(bin_dir, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        def is_unbounded():
            metrics = archive.cluster.run("weirctl", "metrics", archive.cluster.active_controller()).stdout
            return f'weir_stream_unbounded_bytes{{stream="{name}"}}' in metrics
        archive.cluster.run("weirctl", "archive", "set", "--all", "--allow-clear")
        name = kafka.create_topic(1, {"retention.ms": -1})
        assert is_unbounded()
        archive.cluster.run("weirctl", "stream", "archive", name, "--allow-clear", "--local", "1h")
        assert not is_unbounded()


@pytest.mark.parametrize("is_archived", [False, True])
def test_a_deletion_follows_the_chain_of_a_split_partition(archive, kafka, is_archived):
    topic = Topic(archive, kafka, is_archived=is_archived)
    for link in range(3):
        if link > 0:
            split_first_partition(topic)
        kafka.kcat("-P", "-t", topic.name, "-p", "0", "-K", " ", stdin=lines(topic.next_records()))
    assert delete(kafka, topic.name, 61) == (E.OFFSET_OUT_OF_RANGE, -1)
    for first in 5, 20, 27, 45, 60:
        if first == 27:
            assert topic.ctl("stream", "trim", topic.name, "27", "--partition", "0").stdout == "partition 0 begins at offset 27\n"
        delete_before(topic, first)
        assert delete(kafka, topic.name, 1) == (0, first)
        assert (topic.offset_at(EARLIEST), topic.fetch(first - 1).error_code) == (first, E.OFFSET_OUT_OF_RANGE)
        assert topic.read_by_kcat() == [(offset, *record) for offset, record in enumerate(topic.written, first)]
        assert topic.read_by_libweir() == topic.written
    files = Records(archive, topic.name)
    archive.wait("the closed shards are free", lambda: stored_bytes(topic) < 3000 and sum(files.objects(".piece").values()) < 1000)


def test_a_fetch_tells_the_first_offset_of_a_partition_that_was_trimmed_and_then_split(archive, kafka):
    topic = Topic(archive, kafka)
    topic.write_by_put_records()
    end = topic.offset_at(LATEST)
    delete_before(topic, 7)
    split_first_partition(topic)
    wait_for("the first offset", 60, lambda: topic.fetch(end).log_start_offset == 7)
    delete_before(topic, end)
    wait_for("the next first offset", 60, lambda: topic.fetch(end).log_start_offset == end)
