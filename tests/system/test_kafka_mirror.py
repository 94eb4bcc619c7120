"""MirrorMaker 2 moves a real Kafka's topics and groups into Weir and out again, with the properties of docs/using/from-kafka.md."""
import contextlib
import os
import pathlib
import re

import maven
import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic
from harness import wait_for
from harness.kafka_clients import Kafka
from harness.kafka_tools import committed, java_tool
from harness.postgres import free_port

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, controller_settings=["kafka-initial-rebalance-delay=0ms"])
GUIDE = pathlib.Path(maven.TREE, "docs/using/from-kafka.md")
DAY_MS = 86400000
# If Weir refused one of these, MirrorMaker would copy no topic at all.
ODD_SETTINGS = {"max.message.bytes": "25000000", "message.timestamp.after.max.ms": str(2**63 - 1), "max.compaction.lag.ms": "60000",
                "message.timestamp.before.max.ms": str(3650 * DAY_MS), "remote.log.copy.disable": "true", "cleanup.policy": "delete"}


@contextlib.contextmanager
def real_kafka(cluster, name):
    port, controller = free_port(), free_port()
    properties = {"process.roles": "broker,controller", "node.id": 1, "controller.quorum.voters": f"1@127.0.0.1:{controller}",
                  "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "controller.listener.names": "CONTROLLER",
                  "log.dirs": os.path.join(cluster.dir, name), "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1,
                  "group.initial.rebalance.delay.ms": 0, "auto.create.topics.enable": "false", "log.cleaner.dedupe.buffer.size": 4 << 20}
    file = pathlib.Path(cluster.dir, "format.properties")
    file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()), encoding="utf-8")
    formatter = maven.Program(cluster, "kafka-broker", "kafka.tools.StorageTool", "format", "-t", "d2Vpci1taXJyb3ItdGVzdA", "-c", file)
    formatter.end()
    assert formatter.process.returncode == 0, formatter.said
    with java_tool(cluster, "kafka-broker", "kafka.Kafka", properties) as broker, Kafka(f"127.0.0.1:{port}") as clients:
        def answers():
            with contextlib.suppress(OSError), clients.connect() as connection:
                return connection.call("Metadata", 12, topics=[]).brokers
        broker.wait("Kafka serves", answers)
        yield clients


def mirror(cluster, real, weir, way_out=False):
    way_in, back = (block.replace("\\\n", "").splitlines() for block in re.findall(r"```ini\n(.*?)```", GUIDE.read_text(encoding="utf-8"), re.S))
    text = "\n".join(way_in[:-2] + back if way_out else way_in)
    for word, value in {"KAFKA_BROKERS": real.bootstrap, "WEIR_BROKERS": weir.bootstrap, "CA_FILE": weir.ca, "KEY_ID": weir.key[0],
                        "SECRET": weir.key[1]}.items():
        text = text.replace(word, value)
    properties = dict(line.split("=", 1) for line in text.splitlines() if line and not line.startswith("#"))
    if way_out:  # this Kafka has one broker
        kinds = "", "checkpoints.topic.", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage."
        properties |= {f"{kind}replication.factor": 1 for kind in kinds}
    return java_tool(cluster, "mirror", "org.apache.kafka.connect.mirror.MirrorMaker", properties)


def write(kafka, topic, partitions, count):
    producer = Producer(kafka.librdkafka())
    for number in range(count):
        producer.produce(topic, os.urandom(8).hex(), f"key-{number}", number % partitions, headers={"n": str(number)})
    assert producer.flush(60) == 0


def contents(kafka, topic):
    """Of each partition, its records."""
    with contextlib.closing(Consumer(kafka.librdkafka({"group.id": "unused", "enable.partition.eof": True, "enable.auto.commit": False}))) as consumer:
        found = {index: [] for index in consumer.list_topics(topic, 60).topics[topic].partitions}
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in found])
        ended = set()
        while ended != found.keys():
            assert (record := consumer.poll(60)) is not None
            if record.error():
                ended.add(record.partition())
            else:
                found[record.partition()].append((record.key(), record.value(), record.headers(), record.timestamp()))
        return found


def consume(kafka, topic, count):
    """The group billing reads so many records, and leaves."""
    with contextlib.closing(Consumer(kafka.librdkafka({"group.id": "billing", "auto.offset.reset": "earliest"}))) as consumer:
        consumer.subscribe([topic])
        values = []
        wait_for(f"{count} records", 120, lambda: values.extend(record.value() for record in consumer.consume(count - len(values), 1))
                 or len(values) == count)
        return sorted(values)


def settings_of(kafka, topic):
    admin = AdminClient(kafka.librdkafka())
    with contextlib.suppress(KafkaException):
        (future,) = admin.describe_configs([ConfigResource("topic", topic)]).values()
        return {name: entry.value for name, entry in future.result(120).items()}
    return {}


def values_in(partitions):
    return {value for records in partitions.values() for _, value, _, _ in records}


def test_a_team_moves_in_and_out_again(cluster, kafka):
    for folder in "kafka-broker", "mirror":
        maven.prepare(folder)
    key = cluster.json("weirctl", "key", "create", "mirror", "--policy", "WeirFullAccess")
    weir = Kafka(kafka.bootstrap, kafka.ca, (key["access_key_id"], key["secret_access_key"]))

    def follows(program, source, target):
        for topic in "orders", "odd":
            wanted = contents(source, topic)
            program.wait(f"{topic} has arrived", lambda topic=topic, wanted=wanted: contents(target, topic) == wanted, 180)

    def goes_on(target, before):
        """The group reads exactly what is new."""
        write(target, "orders", 4, 8)
        assert consume(target, "orders", 8) == sorted(values_in(contents(target, "orders")) - before)

    with real_kafka(cluster, "old") as old:
        source = AdminClient(old.librdkafka())
        for made in source.create_topics([NewTopic("orders", 3, config={"retention.ms": 30 * DAY_MS}), NewTopic("odd", 1, config=ODD_SETTINGS)]).values():
            made.result(120)
        write(old, "orders", 3, 300)
        write(old, "odd", 1, 10)
        old.connect().call("DeleteRecords", timeout_ms=30000,  # so that the offsets differ in Weir
                           topics=[{"name": "orders", "partitions": [{"partition_index": 0, "offset": 40}]}])
        consume(old, "orders", 260)
        with mirror(cluster, old, weir) as program:
            follows(program, old, kafka)
            assert settings_of(kafka, "odd").items() >= ODD_SETTINGS.items()

            longer = ConfigEntry("retention.ms", str(365 * DAY_MS), incremental_operation=AlterConfigOpType.SET)
            (altered,) = source.incremental_alter_configs([ConfigResource("topic", "orders", incremental_configs=[longer])]).values()
            altered.result(120)
            source.create_partitions([NewPartitions("orders", 4)])["orders"].result(120)
            old.leader_id("orders", 3)
            write(old, "orders", 4, 100)
            write(old, "odd", 1, 10)
            follows(program, old, kafka)
            program.wait("the retention follows", lambda: cluster.json("weirctl", "stream", "describe", "orders")["retention_hours"] == 365 * 24, 120)

            consume(old, "orders", 100)
            program.wait("the group has no lag in Weir", lambda: committed(kafka, "billing") == 360, 180)
        moved = values_in(contents(old, "orders"))
    goes_on(kafka, moved)

    cluster.run("weir", "put", "orders", "--key", "native", stdin="from another API\n")
    assert consume(kafka, "orders", 1) == [b"from another API"]
    with real_kafka(cluster, "new") as new:
        with mirror(cluster, new, weir, way_out=True) as program:
            follows(program, kafka, new)
            assert settings_of(new, "orders")["retention.ms"] == str(365 * DAY_MS)
            program.wait("the group has no lag in Kafka", lambda: committed(new, "billing") == 369, 180)
        goes_on(new, values_in(contents(kafka, "orders")))
