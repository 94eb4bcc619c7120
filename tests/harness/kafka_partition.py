"""Single requests about one partition of a Kafka topic."""
import contextlib

from kafka.record import MemoryRecords

from .base import wait_for
from .kafka_clients import record_batch, records_in

MIB = 1 << 20
LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
LONG_MS = 600_000  # a Fetch that waits this long fails the test


def start_fetch(connection, *wanted, wait=0, least=1, most=MIB, each=MIB, epoch=-1, version=None, **more):
    """`wanted` are (topic, partition, offset). Returns a function that waits for the response."""
    topics = [{"topic": topic, "partitions": [{"partition": partition, "fetch_offset": offset, "partition_max_bytes": each, "current_leader_epoch": epoch}]}
              for topic, partition, offset in wanted]
    return connection.send("Fetch", version, replica_id=-1, max_wait_ms=wait, min_bytes=least, max_bytes=most, topics=topics, **more)


def results(response):
    return [partition for topic in response.responses for partition in topic.partitions]


def fetch(connection, *wanted, **options):
    return results(start_fetch(connection, *wanted, **options)())


def offsets_in(result):
    assert result.error_code == 0
    return [record.offset for record in records_in(result.records)]


class Partition:
    """Single requests to its leader."""

    def __init__(self, kafka, topic, index=0, connection=None):
        self.kafka, self.topic, self.index, self.connection = kafka, topic, index, connection
        if connection is None:
            self.find_leader()

    def find_leader(self, asked=1):
        def is_served():
            self.leader = self.kafka.leader_id(self.topic, self.index, asked)
            with contextlib.suppress(ConnectionError):
                self.connection = self.kafka.connect(self.leader)
                return self.list(LATEST).error_code == 0
        wait_for("the leader serves", 60, is_served)
        return self

    def at(self, offset):
        return self.topic, self.index, offset

    def send(self, batch):
        """Returns a function that waits for the partition's result."""
        data = [{"name": self.topic, "partition_data": [{"index": self.index, "records": batch if isinstance(batch, bytes) else record_batch(batch)}]}]
        response = self.connection.send("Produce", transactional_id=None, acks=-1, timeout_ms=30_000, topic_data=data)
        return lambda: response().responses[0].partition_responses[0]

    def produce(self, batch):
        result = self.send(batch)()
        assert result.error_code == 0
        return result.base_offset

    def fetch(self, offset, **options):
        return fetch(self.connection, self.at(offset), **options)[0]

    def read(self, offset=0, **options):
        """The records from there to the high watermark."""
        found, end = [], self.list(LATEST).offset
        while offset < end:
            result = self.fetch(offset, wait=LONG_MS, **options)
            assert result.error_code == 0
            found += [record for record in records_in(result.records) if record.offset >= offset]
            offset = list(iter(MemoryRecords(bytes(result.records)).next_batch, None))[-1].next_offset
        return found

    def list(self, timestamp, version=None, epoch=-1):
        topics = [{"name": self.topic, "partitions": [{"partition_index": self.index, "timestamp": timestamp, "current_leader_epoch": epoch}]}]
        return self.connection.call("ListOffsets", version, replica_id=-1, topics=topics).topics[0].partitions[0]

    def find(self, timestamp):
        result = self.list(timestamp)
        assert result.error_code == 0
        return result.offset, result.timestamp

    def epoch_end(self, epoch):
        topics = [{"topic": self.topic, "partitions": [{"partition": self.index, "current_leader_epoch": -1, "leader_epoch": epoch}]}]
        result = self.connection.call("OffsetForLeaderEpoch", replica_id=-1, topics=topics).topics[0].partitions[0]
        assert result.error_code == 0
        return result.leader_epoch, result.end_offset
