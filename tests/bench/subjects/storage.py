"""Compaction and erasure, and reading what they leave. The cost is that of all processes; Python's clients of Kafka and AWS are left out."""
import functools
import time

from cluster import expect, patient, wait_until

from harness.wheel import install_wheel

from . import data
from .world import ALL, Row, World

world = functools.partial(World, kafka=True, console=True)


def by_kafka(w, topic, count):
    import confluent_kafka
    with confluent_kafka.Consumer(w.kafka.librdkafka({"group.id": "bench", "enable.auto.commit": False})) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        expect(len(consumer.consume(count, patient(60))) == count, "Kafka's consumer lacks records")


def by_aws(w, stream, count):
    iterator = w.aws.kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    while count > 0:
        page = w.aws.kinesis.get_records(ShardIterator=iterator)
        expect(page["Records"] or page["MillisBehindLatest"], "GetRecords lacks records")
        count, iterator = count - len(page["Records"]), page["NextShardIterator"]


def by_python(w, stream, count):
    def connect():
        install_wheel(w.cluster.bin, w.dir)
        import weir
        env = w.cluster.env
        return w.enter_context(weir.Client(env["WEIR_BOOTSTRAP"], ca_file=env["WEIR_CA"], cert_file=env["WEIR_CERT"], key_file=env["WEIR_KEY"]))

    client, began = w.once("python", connect), time.process_time()
    with client.reader(stream, follow=False) as reader:
        expect(sum(1 for _ in reader) == count, "Python's reader has other records")
    w.commands_cpu += time.process_time() - began


def by_command(w, stream, count):
    w.run("get", stream, lines=count)


def by_console(w, stream, count):
    count = min(count, 10000)
    expect(w.browser("GET /streams/:stream/export", stream=stream, format="jsonl", limit=count).count(b"\n") == count, "the export lacks records")


READERS = {"Kafka": by_kafka, "AWS": by_aws, "Python": by_python, "command": by_command, "console": by_console}


def reads(w, name, stream, pairs):
    """Beside a topic that has only ever had these records, which are still in memory and not compressed."""
    plain = w.kafka.create_topic()
    w.produce(plain, pairs)
    for interface, read in READERS.items():
        read(w, plain, len(pairs))
        cost, floor = (w.least(functools.partial(read, w, one, len(pairs)), ("broker", "console")) for one in (stream, plain))
        yield Row(name, interface, cost, "a plain topic", floor)


def compaction(w, records):
    def compact():
        w.run("stream", "kafka", topic, "on", "--set", "min.compaction.lag.ms=0", "--set", "max.compaction.lag.ms=1000")
        wait_until(lambda: first() == newest[0][1], 120, "the topic is not compacted", every=0.5)

    def first():
        return w.cluster.run("weir", "get", topic, "-n", "1").stdout.encode().rstrip()

    pairs, topic = data.keyed_scans(records), w.kafka.create_topic(settings={"cleanup.policy": "compact", "min.compaction.lag.ms": 3600000})
    pairs = [(pairs[-1][0], b"replaced"), *pairs]
    last = {key: at for at, (key, _) in enumerate(pairs)}
    newest = [pairs[at] for at in sorted(last.values())]
    floor = w.cost(lambda: w.produce(topic, pairs), ALL)
    yield Row("a pass of compaction", "Kafka", w.cost(compact, ALL), "producing the records", floor)
    yield from reads(w, "reading a compacted topic", topic, newest)


def erasure(w, records):
    pairs, topic = data.keyed_scans(records), w.kafka.create_topic()
    keys = {key for key, _ in pairs[::100]}
    floor = w.cost(lambda: w.produce(topic, pairs), ALL)
    path = w.file([key.encode() for key in keys])
    cost = w.cost(lambda: w.run("stream", "erase", topic, "--keys", path, "--yes", "--wait", "unreadable"), ALL)
    yield Row("an erasure, until it is unreadable", "command", cost, "producing the records", floor)
    yield from reads(w, "reading after an erasure", topic, [pair for pair in pairs if pair[0] not in keys])


FUNCTIONS = compaction, erasure
