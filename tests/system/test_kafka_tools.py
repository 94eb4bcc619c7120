"""Flink, Spark, rsyslog and ClickHouse read and write topics, over TLS with SCRAM, as users who may do little else."""
import json
import pathlib

import maven
import pytest
from harness import unique, wait_until
from harness.base import TREE, need_program, not_installed
from harness.iceberg import Lakehouse
from harness.kafka_tools import committed, java_tool, tool_user
from harness.running import Running

pytestmark = pytest.mark.cluster(kafka=True, controllers=1)
COUNT = 500
FIRST, SECOND, BOTH = range(COUNT), range(COUNT, 2 * COUNT), range(2 * COUNT)
CLICKHOUSE = """import json, sys, chdb.session
session = chdb.session.Session(sys.argv[1])
for line in sys.stdin:
    print(json.dumps({"result": str(session.query(json.loads(line)["do"], "CSV"))}), flush=True)"""


class Copy:
    """Two topics, and the user of a tool that copies the first to the second. Each record is {"n": NUMBER}."""

    def __init__(self, admin, kafka):
        self.cluster, self.kafka, self.group = admin.cluster, kafka, unique("group")
        self.source, self.target = kafka.create_topic(3), kafka.create_topic(2)
        self.user = tool_user(admin, kafka, self.group, read=self.source, put=self.target)

    def put(self, numbers):
        """Half by Kafka's protocol, with a key and a header, and half by Weir's."""
        self.kafka.kcat("-P", "-t", self.source, "-K", "=", "-H", "by=kcat", "-z", "lz4", stdin="".join(f'{n}={{"n":{n}}}\n' for n in numbers[::2]))
        self.cluster.run("weir", "put", self.source, "--key-field", "n", stdin="".join(f'{{"n":{n}}}\n' for n in numbers[1::2]))

    def copied(self):
        return sorted(json.loads(line)["n"] for line in self.cluster.run("weir", "get", self.target).stdout.split())


@pytest.fixture
def copy(admin, kafka):
    return Copy(admin, kafka)


def flink(copy, guarantee):
    maven.prepare("flink-kafka", "FlinkKafka.java")
    return java_tool(copy.cluster, "flink-kafka", "FlinkKafka", copy.user.java(), copy.source, copy.target, copy.group, guarantee,
                     settings=maven.OPENED)


def test_flink_copies_a_topic_while_a_broker_restarts(copy):
    copy.put(FIRST)
    with flink(copy, "AT_LEAST_ONCE") as job:
        job.wait("the first records are copied", lambda: len(copy.copied()) >= COUNT)
        broker = f"broker-{copy.kafka.leader_id(copy.target)}"
        copy.cluster.local("kill", broker)
        copy.cluster.local("start", broker)
        copy.put(SECOND)
        job.wait("a checkpoint commits all offsets", lambda: committed(copy.kafka, copy.group) == 2 * COUNT)
    assert copy.copied() == list(BOTH)


def test_flink_is_refused_transactions(copy):
    copy.put(FIRST)
    with flink(copy, "EXACTLY_ONCE") as job:
        job.wait("the job fails", lambda: job.process.poll() is not None)
    errors = pathlib.Path(job.errors).read_text(encoding="utf-8")
    assert "TransactionalIdAuthorizationException" in errors and "TimeoutException" not in errors, errors[-3000:]
    assert any("Weir has no transactions" in copy.cluster.log(f"broker-{n}") for n in (1, 2, 3))
    assert copy.copied() == []


def test_spark_copies_a_topic_over_two_runs(admin, kafka, copy):
    maven.prepare("spark-kafka", "SparkKafka.java")
    user = tool_user(admin, kafka, read="topic*", put=copy.target)  # it needs no group
    for numbers in FIRST, SECOND:
        copy.put(numbers)
        with java_tool(copy.cluster, "spark-kafka", "SparkKafka", user.java(), copy.source, copy.target,
                       pathlib.Path(copy.cluster.dir, "checkpoints"), settings=maven.SPARK_OPENED) as job:
            job.wait("both queries end", lambda job=job: job.said)
        assert job.said == [["copied", str(numbers.stop)]]
    records = kafka.kcat("-C", "-t", copy.target, "-e", "-f", r"%k %s %h\n").stdout.splitlines()
    assert sorted(records) == sorted(f'{n} {{"n":{n}}} {"" if n % 2 else "by=kcat"}' for n in BOTH)


def test_rsyslog_writes_a_file_to_a_topic_and_reads_it_back(admin, kafka, tmp_path):
    topic, group, lines, arrived = kafka.create_topic(3), unique("group"), tmp_path / "lines", tmp_path / "arrived"
    settings = tool_user(admin, kafka, group, read=topic, put=topic).librdkafka()
    place = f'topic="{topic}" broker={json.dumps(settings.pop("bootstrap.servers").split(","))}'
    client = [f"{name}={value}" for name, value in settings.items()]
    (tmp_path / "rsyslog.conf").write_text(f"""
        global(workDirectory="{tmp_path}")
        module(load="imfile")
        module(load="omkafka")
        module(load="imkafka")
        template(name="message" type="string" string="%rawmsg%")
        template(name="line" type="string" string="%rawmsg%\\n")
        ruleset(name="write") {{ action(type="omkafka" {place} confParam={json.dumps(client)} partitions.auto="on" template="message") }}
        ruleset(name="read") {{ action(type="omfile" file="{arrived}" template="line") }}
        input(type="imfile" file="{lines}" tag="lines" ruleset="write")
        input(type="imkafka" {place} confParam={json.dumps([*client, "auto.offset.reset=earliest"])} consumerGroup="{group}" ruleset="read")
        """, encoding="utf-8")
    for numbers in FIRST, SECOND:
        with lines.open("a", encoding="utf-8") as file:
            file.writelines(f"{n}\n" for n in numbers)
        with Running(admin.cluster.env, need_program("rsyslogd"), "-n", "-iNONE", "-f", tmp_path / "rsyslog.conf") as agent:
            wait_until(lambda numbers=numbers: committed(kafka, group) == numbers.stop, 90, lambda agent=agent: str(agent.printed), every=0.5)
            assert agent.stop() == 0
    for text in arrived.read_text(encoding="utf-8"), admin.run("weir", "get", topic).stdout:
        assert sorted(map(int, text.split())) == list(BOTH)


def test_clickhouse_reads_and_writes_with_its_kafka_engine(copy, tmp_path):
    settings = copy.user.librdkafka()
    brokers, config = settings.pop("bootstrap.servers"), tmp_path / "clickhouse.xml"
    elements = "".join("<{0}>{1}</{0}>".format(name.replace(".", "_"), value) for name, value in settings.items())
    config.write_text(f"<clickhouse><send_crash_reports><enabled>false</enabled></send_crash_reports><kafka>{elements}</kafka></clickhouse>",
                      encoding="utf-8")
    python = pathlib.Path(TREE, "build/tools/iceberg/bin/python")
    assert python.exists(), not_installed("build/tools/iceberg")
    with Lakehouse(None) as place:
        clickhouse = place.start("clickhouse", python, "-I", "-c", CLICKHOUSE, f"{tmp_path}/data?config-file={config}")
        sql = clickhouse.call
        for table, topic in ("source", copy.source), ("target", copy.target):
            sql(f"CREATE TABLE {table} (n UInt32) ENGINE = Kafka('{brokers}', '{topic}', '{copy.group}', 'JSONEachRow') "
                "SETTINGS kafka_commit_on_select = 1")
        sql("CREATE TABLE kept (n UInt32) ENGINE = MergeTree ORDER BY n")

        def read():
            """Embedded, ClickHouse feeds no materialized view from a topic."""
            sql("INSERT INTO kept SELECT n FROM source SETTINGS stream_like_engine_allow_direct_select = 1")
            return committed(copy.kafka, copy.group)

        for numbers in FIRST, SECOND:
            copy.put(numbers)
            wait_until(lambda numbers=numbers: read() == numbers.stop, 90, lambda: sql("SELECT exceptions.text FROM system.kafka_consumers"))
            sql("DETACH TABLE source")  # it leaves its group, and continues from the offsets
            sql("ATTACH TABLE source")
        assert sql("SELECT n FROM kept ORDER BY n").split() == [str(n) for n in BOTH]
        sql("INSERT INTO target SELECT n FROM kept")
    assert copy.copied() == list(BOTH)
