"""Readers of a compacted topic: clients cross its gaps, and no pass removes what a delivery, SQL or a queue still needs."""
import contextlib
import json
import os
import re
from types import SimpleNamespace

import kafka_programs
import maven
import pytest
from kafka_topic import COPY, Topic
from old_programs import programs_of
from test_kafka_connect import JSON, Connect

from harness import Cluster, policy, unique, wait_for
from harness.base import expect_throughout
from harness.kafka_clients import Kafka, record_batch
from harness.kafka_partition import Partition
from harness.kafka_tools import committed, java_tool
from harness.sql import health, restart_later

LIMITS = "limit-operations=off", "limit-write-bytes=0", "limit-write-records=0"
pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=1, analysts=1, settings=LIMITS)
EAGER = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0.001}
RELEASE_1_3 = "38eb943d6"


class Table:
    """A compacted topic of one partition. `history` has the offset, key and value of all that was written."""

    def __init__(self, cluster, kafka, **settings):
        settings = EAGER | {name.replace("_", "."): value for name, value in settings.items()}
        self.topic = Topic(SimpleNamespace(cluster=cluster), kafka, *(f"{name}={value}" for name, value in settings.items()))
        self.name, self.ctl, self.history = self.topic.name, self.topic.ctl, []
        self.partition = Partition(kafka, self.name)

    def write(self, keys, deletes=False, pad=0):
        rows = [(n, key, None if deletes else json.dumps({"id": key, "n": n, "pad": os.urandom(pad).hex()}, separators=(",", ":")))
                for n, key in enumerate(keys, len(self.history))]
        assert self.partition.produce(record_batch([value and value.encode() for *_, value in rows], keys=[key.encode() for key in keys])) == rows[0][0]
        self.history += rows

    def newest(self):
        return sorted({row[1]: row for row in self.history}.values())

    def stored(self):
        return [(record.offset, record.key.decode(), record.value and record.value.decode()) for record in self.partition.read()]

    def wait_compacted(self, with_tombstones=True):
        wanted = [row for row in self.newest() if with_tombstones or row[2]]
        wait_for("only each key's newest record is left", 100, lambda: self.stored() == wanted)
        self.topic.written = [row[1:] for row in wanted]
        return wanted

    def expect_held(self, reader):
        """For a topic with a short max.compaction.lag.ms."""
        before = self.stored()
        assert len(before) > len(self.newest())
        wait_for("health names the reader", 60, lambda: re.search(
            f"topic {self.name} exceeds max.compaction.lag.ms by .*: {reader} still needs", health(self.topic.cluster)))
        assert self.stored() == before


@pytest.fixture(scope="module")
def gaps(cluster):
    """Gaps at the start, within batches, at their ends, of whole batches and of more than a Fetch, from two passes."""
    with Kafka.of(cluster) as kafka:
        table = Table(cluster, kafka)
        table.write(["hot"] * 50)
        table.write(["hot", "a", "hot", "b", "c", "hot"])
        for _ in range(6):
            table.write(["hot"] * 100, pad=2000)
        table.write([f"k{n}" for n in range(600)], pad=500)
        table.wait_compacted()
        table.write([f"k{n}" for n in range(0, 600, 3)] + ["hot"])
        table.write(["b", "hot", "hot"])
        table.wait_compacted()
        yield table


@pytest.mark.main
def test_libraries_and_the_aws_api_cross_the_gaps(gaps):
    topic = gaps.topic
    assert topic.read_by_librdkafka() == topic.read_by_kafka_python() == topic.read_by_kcat() == gaps.newest()
    assert topic.unpacked(topic.get_records()) == topic.unpacked(topic.get_records(limit=7)) == topic.unpacked(topic.subscribe()) == topic.written
    assert topic.read_by_libweir() == topic.read_by_consumer() == topic.read_by_consumer("weir", "--push") == topic.written
    assert gaps.topic.cluster.run("weir", "get", gaps.name).stderr == ""


@pytest.mark.parametrize("program", [kafka_programs.java, kafka_programs.franz_go, kafka_programs.kafka_go, kafka_programs.kafkajs],
                         ids=lambda program: program.__name__)
def test_a_real_client_crosses_the_gaps(gaps, program):
    assert gaps.topic.read_by_program(program) == gaps.newest()


def test_kcl_crosses_the_gaps(cluster, gaps):
    maven.prepare("3.5.1", "Libraries.java")
    program = maven.Program(cluster, "3.5.1", "Libraries", gaps.name, 0, "polling", "fan-out", settings=["-Xmx512m", "-Dclient=3.5.1", "-Dfailover=10000"])
    try:
        for mode in "polling", "fan-out":
            program.wait(f"KCL has all by {mode}", lambda mode=mode: len(program.of(mode, "record")) >= len(gaps.newest()))
            assert [tuple(record[1:]) for record in program.of(mode, "record")] == gaps.topic.written
    finally:
        program.kill()


def test_libweir_of_1_3_reads_on(cluster, gaps):
    printed = cluster.run(os.path.join(programs_of(RELEASE_1_3), "weir"), "get", gaps.name, check=False).stdout
    assert printed.split() == [value for *_, value in gaps.newest()]


def test_new_deliveries_sql_and_queues_get_the_survivors(cluster, gaps, tmp_path):
    gaps.topic.check_delivery_and_sql(tmp_path)
    wait_for("the delivery counts only those", 60, lambda: {"read": len(gaps.newest()), "pending": 0}.items() <= (
        cluster.json("weirctl", "delivery", "describe", gaps.name).get("counts") or {}).items())
    gaps.ctl("queue", "create", f"{gaps.name}/q", "--from", "trim-horizon")
    printed = cluster.run("weir", "queue", "receive", f"{gaps.name}/q", "--count", str(len(gaps.newest())), "--wait", "30s", "--delete").stdout
    assert sorted(printed.split()) == sorted(value for *_, value in gaps.newest())
    expect_throughout(8, lambda: gaps.name not in health(cluster), lambda: health(cluster))


def held_table(cluster, kafka):
    table = Table(cluster, kafka, max_compaction_lag_ms=1000, delete_retention_ms=0)
    table.write(["stays", "goes"])
    return table


def change(table):
    table.write(["stays", "goes"])
    table.write(["goes"], deletes=True)
    table.write(["stays"])


def test_a_paused_delivery_misses_no_tombstone(cluster, kafka, tmp_path):
    table = held_table(cluster, kafka)
    table.ctl("delivery", "target", "create", table.name, "--folder", str(tmp_path))
    table.ctl("delivery", "create", table.name, "--stream", table.name, "--target", table.name, "--interval", "300ms", "--from", "trim-horizon")
    table.ctl("delivery", "pause", table.name)
    change(table)
    table.expect_held(f"delivery {table.name}")
    cluster.local("kill", "controller-1")
    cluster.local("start", "controller-1")
    table.expect_held(f"delivery {table.name}")
    table.ctl("delivery", "resume", table.name)
    table.wait_compacted(with_tombstones=False)
    wait_for("it has read every record", 60, lambda: (cluster.json("weirctl", "delivery", "describe", table.name).get("counts") or {}).get("read") == 6)
    wait_for("the finding ends", 60, lambda: table.name not in health(cluster))


def test_stopped_sql_misses_no_tombstone(cluster, kafka):
    def totals():
        return [json.loads(line)["n"] for line in cluster.run("weir", "get", f"{table.name}-sum").stdout.splitlines()]
    table = held_table(cluster, kafka)
    sql = f"""CREATE TABLE t (id STRING, n INT %s) WITH ('stream' = '{table.name}');
        CREATE STREAM s WITH ('stream' = '{table.name}-sum') AS SELECT SUM(%s) AS n FROM t;"""
    keyed = ", PRIMARY KEY (id) NOT ENFORCED"
    cluster.create(f"{table.name}-sum", 1)
    table.ctl("sql", "create", table.name, "-", "--from", "trim-horizon", stdin=sql % (keyed, "n"))
    wait_for("the first sum", 60, lambda: totals()[-1:] == [0 + 1])
    cluster.local("kill", "analyst-1")
    change(table)
    table.expect_held(f"SQL application {table.name}")
    cluster.local("start", "analyst-1")
    table.wait_compacted(with_tombstones=False)
    assert totals()[-1] == 5
    cluster.local("kill", "analyst-1")
    cluster.local("start", "analyst-1")
    table.write(["new"])
    wait_for("its state has outlived a crash", 60, lambda: totals()[-1] == 5 + 6)
    table.ctl("sql", "update", table.name, "-", stdin=sql % (keyed, "2 * n"))
    wait_for("the table's rows are enough for an update", 60, lambda: totals()[-1] == 2 * (5 + 6))

    table.ctl("sql", "delete", table.name, "--yes")
    table.ctl("sql", "create", table.name, "-", "--from", "trim-horizon", stdin=sql % ("", "n"))
    wait_for("a sum of all records", 60, lambda: totals()[-1] == 5 + 6)
    refused = table.ctl("sql", "update", table.name, "-", stdin=sql % ("", "2 * n"), check=False).stderr
    assert "compacted" in refused and "--accept-loss" in refused
    table.ctl("sql", "delete", table.name, "--yes")


def test_a_queue_holds_what_it_has_not_deleted(cluster, kafka):
    def receive(*options):
        return cluster.run("weir", "queue", "receive", queue, "--count", "6", "--wait", "30s", *options).stdout.splitlines()
    table = held_table(cluster, kafka)
    queue = f"{table.name}/q"
    table.ctl("queue", "create", queue, "--from", "trim-horizon", "--visibility", "15s")
    change(table)
    table.expect_held(f"queue {queue}")
    assert len(receive("--no-delete")) == 6
    expect_throughout(12, lambda: table.stored() == table.history, "messages in flight were removed")
    assert len(receive("--delete")) == 6
    table.wait_compacted(with_tombstones=False)


def test_a_dead_letter_holds_nothing_and_is_never_another_record(cluster, kafka):
    def receive(*options):
        return cluster.run("weir", "queue", "receive", queue, *options).stdout.splitlines()
    table = held_table(cluster, kafka)
    queue = f"{table.name}/q"
    table.ctl("queue", "create", queue, "--from", "trim-horizon", "--visibility", "1s", "--receives", "1")
    assert len(receive("--count", "2", "--wait", "30s", "--no-delete")) == 2
    assert receive("--wait", "3s", "--delete") == []
    table.write(["stays"])
    assert receive("--count", "1", "--wait", "30s", "--delete") == [table.history[2][2]]
    table.wait_compacted()
    assert table.history[1][2] in (dead := receive("--dead", "--wait", "3s", "--delete")) and table.history[2][2] not in dead


def test_readers_of_a_grown_topic_hold_its_closed_shard_and_let_it_go(cluster, kafka, tmp_path):
    table = held_table(cluster, kafka)
    queue = f"{table.name}/q"
    table.ctl("queue", "create", queue, "--from", "trim-horizon")
    table.ctl("delivery", "target", "create", table.name, "--folder", str(tmp_path))
    table.ctl("delivery", "create", table.name, "--stream", table.name, "--target", table.name, "--interval", "300ms", "--from", "trim-horizon")
    cluster.create(f"{table.name}-copy", 1)
    table.ctl("sql", "create", table.name, "-", "--from", "trim-horizon", stdin=COPY.format(table.name))
    table.write(["stays", "goes"])
    kafka.grow(table.name, 2)
    table.partition.find_leader()
    table.write(["stays", "new", "new"])
    wait_for("only the queue holds it", 150, lambda: f"queue {queue} still needs" in health(cluster))
    assert table.stored() == table.history
    assert len(cluster.run("weir", "queue", "receive", queue, "--count", "7", "--wait", "30s", "--delete").stdout.split()) == 7
    table.wait_compacted()
    assert len(cluster.run("weir", "get", f"{table.name}-copy").stdout.split()) == 7
    wait_for("no reader lags", 60, lambda: table.name not in health(cluster) and {"read": 7, "pending": 0}.items() <= (
        cluster.json("weirctl", "delivery", "describe", table.name).get("counts") or {}).items())
    table.ctl("sql", "delete", table.name, "--yes")


def test_health_names_a_replica_that_compaction_waits_for(cluster, kafka):
    table = held_table(cluster, kafka)
    follower = f"broker-{next(n for n in (2, 3) if n != table.partition.leader)}"
    cluster.local("term", follower)
    try:
        wait_for("the finding", 90, lambda: table.write(["stays"]) or re.search(f"topic {table.name} exceeds .*: a replica is down", health(cluster)))
    finally:
        cluster.local("start", follower)
    table.partition.find_leader()
    table.wait_compacted()


def test_sql_takes_an_old_compacted_topic_for_a_whole_table(own_cluster, own_kafka, monkeypatch):
    def total():
        return [json.loads(line)["n"] for line in own_cluster.run("weir", "get", "sum").stdout.splitlines()][-1:]
    table = Table(own_cluster, own_kafka)
    table.write(["a", "b", "a", "b"])
    table.wait_compacted()
    restart_later(own_cluster, monkeypatch, "+3h")
    sql = f"""CREATE TABLE t (id STRING, n INT, PRIMARY KEY (id) NOT ENFORCED) WITH ('stream' = '{table.name}');
        CREATE STREAM s WITH ('stream' = 'sum') AS SELECT SUM(%s) AS n FROM t;"""
    own_cluster.create("sum", 1)
    table.ctl("sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "n")
    wait_for("the sum", 60, lambda: total() == [2 + 3])
    table.ctl("sql", "update", "a", "-", stdin=sql % "2 * n")
    wait_for("the new sum", 60, lambda: total() == [2 * (2 + 3)])


def test_health_names_a_consumer_that_may_miss_a_tombstone(cluster, kafka):
    table, app = held_table(cluster, kafka), unique("app")
    cluster.run("weir", "consume", app, table.name, "--count", "2")
    change(table)
    table.wait_compacted(with_tombstones=False)
    wait_for("the finding", 120, lambda: re.search(f"{app} is .* behind in topic {table.name}.* may miss tombstones", health(cluster)))
    assert cluster.run("weir", "consume", app, table.name, "--count", "1").stdout.split() == [table.history[-1][2]]
    wait_for("the finding ends", 60, lambda: "may miss tombstones" not in health(cluster))


def has_one_record_for_each_key(kafka, topic):
    records = Partition(kafka, kafka.wait_for_topic(topic)).read()
    return 0 < len(records) == len({record.key for record in records}) and records[-1].offset >= len(records)


def test_kafka_streams_restores_its_state(cluster, kafka, tmp_path):
    def run(records, wanted):
        Partition(kafka, source).produce(record_batch([value.encode() for _, value in records], keys=[key.encode() for key, _ in records]))
        with java_tool(cluster, "kafka-streams", "StreamsCounts", properties, source) as program:
            program.wait("all is counted", lambda: len(program.of("streams", "count")) >= len(records))
            assert dict(program.of("streams", "count")) == wanted
            program.wait("it has committed", lambda: committed(kafka, app) == Partition(kafka, source).list(-1).offset)
    maven.prepare("kafka-streams", "StreamsCounts.java")
    app, source = unique("app"), kafka.create_topic()
    properties = kafka.java() | {"application.id": app, "state.dir": tmp_path, "commit.interval.ms": 200, "group.instance.id": "only"}
    run([(f"k{n % 3}", "v") for n in range(3000)] + [("k2", "reset"), ("k1", "v")], {"k0": "1000", "k1": "1001", "k2": "null"})
    wait_for("the changelog is compacted", 60, lambda: has_one_record_for_each_key(kafka, f"{app}-counts-changelog"))
    run([(f"k{n}", "v") for n in range(3)], {"k0": "1001", "k1": "1002", "k2": "1"})


def test_connect_restores_its_offsets(admin, kafka, tmp_path):
    def append(worker, count):
        with source.open("a") as file:
            file.write(f"line-{count}\n")
        worker.wait("the offset is stored", lambda: [entry["offset"]["position"] for entry in (
            connect.rest("GET", "/connectors/file/offsets") or {}).get("offsets", [])] == [source.stat().st_size])
    maven.prepare("debezium")
    connect, source, target = Connect(admin, kafka, None), tmp_path / "lines", kafka.create_topic(name="connect-lines")
    for kind in "config", "offset", "status":
        kafka.create_topic(1, EAGER, f"connect-{kind}")
    source.touch()
    with connect.worker() as worker:
        worker.wait("the connector is accepted", lambda: connect.rest("PUT", "/connectors/file/config", {
            "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "file": str(source), "topic": target,
            "value.converter": JSON, "value.converter.schemas.enable": "false"}))
        for count in range(3):
            append(worker, count)
    wait_for("the offsets are compacted", 60, lambda: has_one_record_for_each_key(kafka, "connect-offset"))
    with connect.worker() as worker:
        append(worker, 3)
    assert [json.loads(record.value) for record in Partition(kafka, target).read()] == [f"line-{count}" for count in range(4)]


def test_an_upgrade_compacts_nothing_until_somebody_asks(bin_dir):
    with Cluster(programs_of(RELEASE_1_3), controllers=1, deliveries=0, analysts=0, kafka=True) as cluster, contextlib.ExitStack() as stack:
        kafka = stack.enter_context(Kafka.of(cluster))
        old = asked, timed, kept = [Table(cluster, kafka, cleanup_policy=value) for value in ("compact", "compact", "compact,delete")]
        for table in old:
            change(table)
        cluster.upgrade(bin_dir, finishes=False)
        assert "upgrade" in asked.ctl("stream", "compact", asked.name, "--yes", check=False).stderr
        cluster.finish_upgrade()
        kafka = stack.enter_context(Kafka.of(cluster))
        for table in old:
            table.partition = Partition(kafka, kafka.wait_for_topic(table.name))
            table.ctl("stream", "kafka", table.name, "on", "--set", "segment.ms=500", "--set", f"cleanup.policy=compact{',delete' * (table is kept)}")
        new = Table(cluster, kafka)
        change(new)
        new.wait_compacted()
        expect_throughout(5, lambda: all(table.stored() == table.history for table in old), "an old topic was compacted")
        assert re.search(r"not compacted \(nor are 2 more\).*weirctl stream compact topic", health(cluster), re.S)
        assert "weirctl stream compact" in asked.ctl("stream", "describe", asked.name).stdout

        manager = new.topic.admin.user(policy(["kinesis:UpdateStreamMode", "kinesis:IncreaseStreamRetentionPeriod"]))
        assert "DecreaseStreamRetentionPeriod" in manager.run("weirctl", "stream", "compact", asked.name, "--yes", check=False).stderr
        assert "lacks compact" in asked.ctl("stream", "compact", kafka.create_topic(), "--yes", check=False).stderr
        asked.ctl("stream", "compact", asked.name, "--yes")
        timed.ctl("stream", "kafka", timed.name, "on", "--set", "max.compaction.lag.ms=1000", "--yes")
        asked.wait_compacted()
        timed.wait_compacted()
        assert kept.stored() == kept.history and f"weirctl stream compact {kept.name}" in health(cluster)
        kept.ctl("stream", "kafka", kept.name, "on", "--set", "cleanup.policy=delete", "--set", "retention.ms=-1")
        assert "not compacted" not in health(cluster)
