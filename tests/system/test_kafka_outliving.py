"""Running producers go on when their topic is made again, as they do with Kafka."""
import contextlib

import pytest
from confluent_kafka import KafkaError as E
from kafka_producers import LIBRARIES, command_of
from kafka_programs import Session

from harness import wait_for
from harness.kafka_clients import record_batch

pytestmark = pytest.mark.cluster(kafka=True, controllers=1)


def delete_and_create(cluster, kafka, topic, partitions):
    cluster.run("weirctl", "stream", "delete", topic, "--yes")
    kafka.create_topic(partitions, name=topic)


def switch_and_reshard(cluster, kafka, topic, partitions):
    cluster.run("weirctl", "stream", "kafka", topic, "off", "--yes")
    cluster.run("weirctl", "stream", "reshard", topic, str(partitions))
    cluster.run("weirctl", "stream", "kafka", topic, "on")
    kafka.wait_for_topic(topic)


def test_eight_libraries_outlive_their_topic(cluster, kafka):
    topic = kafka.create_topic(2)
    with contextlib.ExitStack() as stack:
        sessions = {library: stack.enter_context(Session(kafka, command_of(library))) for library in LIBRARIES}
        for turn, change in enumerate((None, delete_and_create, switch_and_reshard)):
            if change:
                change(cluster, kafka, topic, 2 + turn)
            sent = [(library, n % 2, f"{library}-{turn}-{n}") for library in LIBRARIES for n in range(10)]
            answers = {value: sessions[library].ask("send", topic, partition, value)[-1] for library, partition, value in sent}
            assert {value: answer for value, answer in answers.items() if answer != "ok sent"} == {}
            for partition in range(2):
                stored = kafka.kcat("-C", "-t", topic, "-p", str(partition), "-e").stdout.split()
                assert stored == [value for _, to, value in sent if to == partition]


class Producer:
    def __init__(self, kafka, topic):
        self.kafka, self.topic, connection = kafka, topic, kafka.connect()
        self.id = wait_for("an ID", 30, lambda: max(
            connection.call("InitProducerId", transactional_id=None, producer_id=-1, producer_epoch=-1).producer_id, 0))

    def send(self, sequence, partition=0):
        """Returns the error and the offset."""
        data = [{"name": self.topic, "partition_data": [{"index": partition, "records": record_batch([b"v"], producer=(self.id, 0, sequence))}]}]
        with self.kafka.leader(self.topic, partition) as connection:
            result = connection.call("Produce", acks=-1, timeout_ms=30_000, topic_data=data).responses[0].partition_responses[0]
        return result.error_code, result.base_offset


@pytest.mark.main
@pytest.mark.parametrize("change", [delete_and_create, switch_and_reshard])
def test_an_older_producer_goes_on_with_its_sequence(cluster, kafka, change):
    topic = kafka.create_topic()
    producer = Producer(kafka, topic)
    assert [producer.send(sequence) for sequence in (0, 1)] == [(0, 0), (0, 1)]
    change(cluster, kafka, topic, 3)
    assert [producer.send(sequence) for sequence in (2, 3, 3, 5)] == [(0, 0), (0, 1), (0, 1), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)]
    assert Producer(kafka, topic).send(1) == (E.UNKNOWN_PRODUCER_ID, -1)  # a younger one must not overtake its first batch


def test_a_shard_that_becomes_another_partition_takes_no_batch_for_a_retry(cluster, kafka):
    topic = kafka.create_topic(2)
    producer = Producer(kafka, topic)
    assert [producer.send(sequence, 1) for sequence in range(3)] == [(0, 0), (0, 1), (0, 2)]
    cluster.run("weirctl", "stream", "kafka", topic, "off", "--yes")
    cluster.run("weirctl", "shard", "split", topic, "0")
    cluster.run("weirctl", "stream", "kafka", topic, "on")  # shard 1 is partition 2 now
    kafka.wait_for_topic(topic)
    assert [producer.send(sequence, 2) for sequence in (0, 2, 1, 1)] == [(0, 3), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1), (0, 4), (0, 4)]
    assert producer.send(3, 1) == (0, 0)
