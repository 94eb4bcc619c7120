"""A Kafka topic of one partition, with a writer and a reader of every kind."""
import hashlib
import json
from pathlib import Path

import confluent_kafka
import kafka_programs
from archived import Records, offset_of
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from harness import Administrator, attempt
from harness.base import patient, wait_for
from harness.clients import unique
from harness.kafka_clients import CODECS

SHARD = "shardId-000000000000"
MIB = 1 << 20
COPY = """CREATE INPUT i (k VARCHAR METADATA FROM 'partition-key', "n" INTEGER) FROM STREAM '{0}' FORMAT JSON;
    CREATE STREAM o WITH ('stream' = '{0}-copy') AS SELECT STREAM k, "n" FROM i;"""


def field(number, data):
    """Of protobuf."""
    size = len(data)
    return bytes([number << 3 | 2]) + (bytes([size]) if size < 128 else bytes([size & 127 | 128, size >> 7])) + data


class Topic:
    """Of one partition. `written` has the keys and values of all that was written, as text."""

    def __init__(self, archive, kafka, *settings, encrypted=False, is_archived=False):
        self.archive, self.cluster, self.kafka, self.name = archive, archive.cluster, kafka, unique("topic")
        self.admin, self.written, self.aggregates = Administrator(self.cluster), [], {}
        self.cluster.create(self.name, 1)
        if encrypted:
            self.ctl("stream", "encrypt", self.name)
        if is_archived:
            self.ctl("stream", "archive", self.name, "--local", "5s", "--allow-clear")
        self.switch_on(*settings)

    def ctl(self, *arguments, **options):
        return self.cluster.run("weirctl", *arguments, **options)

    def switch_on(self, *settings):
        self.ctl("stream", "kafka", self.name, "on", *(word for setting in settings for word in ("--set", setting)))
        self.kafka.wait_for_topic(self.name)

    def wait_dropped(self):
        """Until no broker has what was written so far."""
        files = Records(self.archive, self.name)
        last = offset_of(self.cluster.run("weir", "get", self.name, "--tail", "1", "--format", "%s").stdout)
        self.archive.wait("brokers drop the records", lambda: all(files.log_starts(f"broker-{i}").get(0, 0) > last for i in (1, 2, 3)))

    def next_records(self, key=None):
        first = len(self.written)
        self.written += [(key or f"k{n}", f'{{"n":{n},"pad":"{"ab" * 30}"}}') for n in range(first, first + 20)]
        return self.written[first:]

    # ---- writers ----

    def produce(self, batch):
        """Returns the error and the offset."""
        with self.kafka.leader(self.name) as connection:
            data = [{"name": self.name, "partition_data": [{"index": 0, "records": batch}]}]
            result = connection.call("Produce", acks=-1, timeout_ms=60000, topic_data=data).responses[0].partition_responses[0]
        return result.error_code, result.base_offset

    def write_by_librdkafka(self, records=None, codecs=CODECS):
        for codec in codecs:
            errors, producer = [], confluent_kafka.Producer(self.kafka.librdkafka({"compression.type": codec}))
            for key, value in records or self.next_records():
                producer.produce(self.name, value, key, headers=[("h", b"x")], on_delivery=lambda error, _, errors=errors: errors.append(error))
            assert producer.flush(patient(60)) == 0 and not any(errors)

    def write_by_kafka_python(self):
        for codec in CODECS:
            producer = KafkaProducer(**self.kafka.kafka_python(compression_type=None if codec == "none" else codec, linger_ms=50))
            for sent in [producer.send(self.name, value.encode(), key.encode()) for key, value in self.next_records()]:
                sent.get(patient(60))
            producer.close()

    def write_by_kcat(self):
        self.kafka.kcat("-P", "-t", self.name, "-K", " ", "-z", "lz4", stdin=lines(self.next_records()))

    def write_by_program(self, program, codecs=CODECS):
        with kafka_programs.Session(self.kafka, program()) as session:
            for codec in codecs:
                session.do("write", self.name, codec, *(word for record in self.next_records() for word in record))

    def write_by_put_records(self):
        records = [{"PartitionKey": key, "Data": value} for key, value in self.next_records()]
        assert self.admin.kinesis.put_records(StreamName=self.name, Records=records)["FailedRecordCount"] == 0

    def write_kpl_aggregate(self):
        records = self.next_records()
        body = b"".join(field(1, key.encode()) for key, _ in records)
        body += b"".join(field(3, bytes([8, i]) + field(3, value.encode())) for i, (_, value) in enumerate(records))
        data = b"\xf3\x89\x9a\xc2" + body + hashlib.md5(body).digest()
        self.aggregates[data] = records
        self.admin.kinesis.put_record(StreamName=self.name, PartitionKey="a", Data=data)

    def write_by_libweir(self, weir="weir"):
        for options in (), ("--compression", "zstd"):
            self.cluster.run(weir, "put", self.name, "--key", "k", *options, stdin=lines([value] for _, value in self.next_records("k")))

    # ---- Kafka's readers, which also give offsets ----

    def messages(self, count, offset=confluent_kafka.OFFSET_BEGINNING):
        consumer, found = confluent_kafka.Consumer(self.kafka.librdkafka({"group.id": "none", "enable.auto.commit": False})), []
        consumer.assign([confluent_kafka.TopicPartition(self.name, 0, offset)])
        wait_for(f"{count} records", 60, lambda: found.extend(consumer.consume(count - len(found), 0.2)) or len(found) == count)
        consumer.close()
        assert [message.error() for message in found] == [None] * count
        return found

    def read_by_librdkafka(self):
        return [(m.offset(), m.key().decode(), m.value().decode()) for m in self.messages(len(self.written))]

    def read_by_kafka_python(self):
        consumer = KafkaConsumer(**self.kafka.kafka_python(auto_offset_reset="earliest", consumer_timeout_ms=patient(60) * 1000))
        consumer.assign([TopicPartition(self.name, 0)])
        found = [(r.offset, r.key.decode(), r.value.decode()) for _, r in zip(self.written, consumer)]
        consumer.close()
        return found

    def read_by_kcat(self):
        return numbered_rows(self.kafka.kcat("-C", "-t", self.name, "-e", "-f", r"%o %k %s\n").stdout)

    def read_by_program(self, program):
        return numbered_rows(kafka_programs.run(self.kafka, program, "read", self.name, len(self.written)))

    def fetch(self, offset):
        partitions = [{"partition": 0, "current_leader_epoch": -1, "fetch_offset": offset, "partition_max_bytes": MIB}]
        with self.kafka.leader(self.name) as connection:
            return connection.call("Fetch", 11, replica_id=-1, max_wait_ms=100, min_bytes=1, max_bytes=MIB, session_epoch=-1, rack_id="",
                                   forgotten_topics_data=[], topics=[{"topic": self.name, "partitions": partitions}]).responses[0].partitions[0]

    def offset_at(self, time_ms):
        def ask():
            topics = [{"name": self.name, "partitions": [{"partition_index": 0, "current_leader_epoch": -1, "timestamp": time_ms}]}]
            with self.kafka.leader(self.name) as connection:
                found = connection.call("ListOffsets", replica_id=-1, topics=topics).topics[0].partitions[0]
            return found.error_code == 0 and found
        return wait_for("ListOffsets", 60, ask).offset

    # ---- other readers ----

    def get_records(self, limit=10000, broker=0):
        kinesis, records = self.admin.client("kinesis", broker=broker), []
        at = kinesis.get_shard_iterator(StreamName=self.name, ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
        while at:
            page = kinesis.get_records(ShardIterator=at, Limit=limit)
            assert len(page["Records"]) <= limit and sum(len(record["Data"]) for record in page["Records"]) <= 10 * MIB
            records += page["Records"]
            at = page["MillisBehindLatest"] and page["NextShardIterator"]
        numbers = [int(record["SequenceNumber"]) for record in records]
        assert numbers == sorted(set(numbers))
        return records

    def arn(self):
        return self.admin.kinesis.describe_stream_summary(StreamName=self.name)["StreamDescriptionSummary"]["StreamARN"]

    def subscribe(self, broker=0):
        kinesis, records = self.admin.client("kinesis", broker=broker), []
        arn = kinesis.register_stream_consumer(StreamARN=self.arn(), ConsumerName=unique("c"))["Consumer"]["ConsumerARN"]
        events = wait_for("the consumer is active", 30, lambda: attempt(
            kinesis.subscribe_to_shard, "ResourceInUse", ConsumerARN=arn, ShardId=SHARD, StartingPosition={"Type": "TRIM_HORIZON"}))["EventStream"]
        for event in (event["SubscribeToShardEvent"] for event in events):
            records += event["Records"]
            if records and event["MillisBehindLatest"] == 0:
                break
        events.close()
        return records

    def unpacked(self, records):
        return [user for r in records for user in self.aggregates.get(r["Data"]) or [(r["PartitionKey"], r["Data"].decode())]]

    def read_by_libweir(self, weir="weir", *options):
        text = self.cluster.run(weir, "get", self.name, "--deaggregate", "--format", r"%k %v\n", *options).stdout
        return [tuple(line.split()) for line in text.splitlines()]

    def read_by_consumer(self, weir="weir", *options):
        text = self.cluster.run(weir, "consume", unique("app"), self.name, "--json", "--count", str(len(self.written)), *options).stdout
        return [(row["partition_key"], row["data"]) for row in map(json.loads, text.splitlines())]

    def check_delivery_and_sql(self, folder):
        self.ctl("delivery", "target", "create", self.name, "--folder", str(folder))
        self.ctl("delivery", "create", self.name, "--stream", self.name, "--target", self.name, "--interval", "300ms", "--from", "trim-horizon")
        self.cluster.create(f"{self.name}-copy", 1)
        self.ctl("sql", "create", self.name, "-", "--from", "trim-horizon", stdin=COPY.format(self.name))

        def complete(rows):
            return len(rows) >= len(self.written) and rows
        delivered = wait_for("the delivery", 60, lambda: complete([
            line for path in sorted(Path(folder).rglob("*")) if path.is_file() and path.suffix != ".part" for line in path.read_text().split()]))
        assert sorted(delivered) == sorted(value for _, value in self.written)
        copied = wait_for("SQL", 60, lambda: complete(self.cluster.run("weir", "get", f"{self.name}-copy").stdout.splitlines()))
        assert [tuple(json.loads(line).values()) for line in copied] == [(key, json.loads(value)["n"]) for key, value in self.written]


def lines(rows):
    return "".join(" ".join(row) + "\n" for row in rows)


def numbered_rows(text):
    return [(int(offset), key, value) for offset, key, value in map(str.split, text.splitlines())]


def numbered(records):
    return [(offset, *record) for offset, record in enumerate(records)]
